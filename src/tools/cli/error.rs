//! Errors of the command line and the configuration.

use std::fmt;
use std::io;
use std::path::PathBuf;

use headcount_config::Line;

/// Origin of a line of configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Source {
    /// The file named on the command line.
    File,
    Included(PathBuf),
    Stdin,
    Flags,
}

impl fmt::Display for Source {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Source::File => out.write_str("the configuration file"),
            Source::Included(path) => write!(out, "the included file '{}'", path.display()),
            Source::Stdin => out.write_str("the configuration from standard input"),
            Source::Flags => out.write_str("the command line"),
        }
    }
}

/// Reason why the command line was refused. The text is shown to the user.
#[derive(Debug, thiserror::Error)]
pub enum CliError {
    /// An invalid line of configuration. Flags are converted into such lines too.
    #[error(transparent)]
    Line(Box<BadLine>),
    #[error(
        "Fatal error, can't open config file '{}': {error}. (headcount --help lists flags and subcommands)",
        path.display()
    )]
    Open { path: PathBuf, error: io::Error },
    #[error("Fatal error, can't read the configuration from standard input: {0}")]
    Stdin(io::Error),
    /// Invalid arguments of a subcommand.
    #[error("{0}")]
    Usage(String),
}

/// An invalid line of configuration, formatted as in redis-server.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "\n*** FATAL CONFIG FILE ERROR (Headcount {version}) ***\nReading {place}\n>>> '{line}'\n{reason}",
    version = env!("CARGO_PKG_VERSION"),
    line = self.place.line
)]
pub struct BadLine {
    pub place: Place,
    pub reason: String,
}

/// A line of configuration and its location.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Place {
    source: Source,
    /// Line number, starting from 1.
    number: usize,
    /// The line's text, in which secrets are redacted.
    line: String,
}

impl Place {
    pub fn of(source: &Source, line: &Line<'_>, shown: String) -> Place {
        Place { source: source.clone(), number: line.number, line: shown }
    }

    pub fn refuse(self, reason: String) -> CliError {
        CliError::Line(Box::new(BadLine { place: self, reason }))
    }
}

/// The line number is omitted for flags, because the user never sees the lines into which they are
/// converted.
impl fmt::Display for Place {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Place { source, number, .. } = self;
        match source {
            Source::Flags => write!(out, "{source}"),
            _ => write!(out, "{source}, at line {number}"),
        }
    }
}
