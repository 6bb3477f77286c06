//! Errors of the command line and the configuration.

use std::fmt;
use std::io;
use std::path::PathBuf;

use headcount_config::Line;

/// Origin of a line of configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ConfigSource {
    /// The file named on the command line.
    File,
    Included(PathBuf),
    Stdin,
    Flags,
}

impl fmt::Display for ConfigSource {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ConfigSource::File => out.write_str("the configuration file"),
            ConfigSource::Included(path) => write!(out, "the included file '{}'", path.display()),
            ConfigSource::Stdin => out.write_str("the configuration from standard input"),
            ConfigSource::Flags => out.write_str("the command line"),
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
    "\n*** FATAL CONFIG FILE ERROR (Headcount {version}) ***\nReading {location}\n>>> '{line}'\n{reason}",
    version = env!("CARGO_PKG_VERSION"),
    line = self.location.line
)]
pub struct BadLine {
    pub(crate) location: LocatedLine,
    pub(crate) reason: String,
}

/// A line of configuration and its location.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct LocatedLine {
    source: ConfigSource,
    /// Line number, starting from 1.
    number: usize,
    /// The line's text, in which secrets are redacted.
    line: String,
}

impl LocatedLine {
    pub(crate) fn of(source: &ConfigSource, line: &Line<'_>, shown: String) -> LocatedLine {
        LocatedLine { source: source.clone(), number: line.number, line: shown }
    }

    pub(crate) fn refuse(self, reason: String) -> CliError {
        CliError::Line(Box::new(BadLine { location: self, reason }))
    }
}

/// The line number is omitted for flags, because the user never sees the lines into which they are
/// converted.
impl fmt::Display for LocatedLine {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let LocatedLine { source, number, .. } = self;
        match source {
            ConfigSource::Flags => write!(out, "{source}"),
            _ => write!(out, "{source}, at line {number}"),
        }
    }
}
