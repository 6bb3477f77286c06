//! The command line. Subcommands are parsed by clap. The server's own arguments follow
//! redis-server: `headcount [file] [--directive value …] [-]`.
//!
//! The server's flags are converted into lines of redis.conf and read after the file, so a flag has
//! the same meaning and the same error messages as the corresponding line.

mod error;
mod flags;
mod key_map;
mod load;
mod login;
mod options;
mod process_list;
mod redis_url;
mod subcommands;
mod syntax;
mod values;
mod wildcards;

use std::ffi::OsString;
use std::io::{self, Read};
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

pub use error::CliError;
pub(crate) use error::ConfigSource;
pub(crate) use key_map::KeyMap;
pub(crate) use login::PASSWORD_VARIABLE;
pub use login::{Login, ServerAddress};
pub(crate) use options::{
    ContainerOptions, DemoOptions, DumpOptions, ExistingKeys, ExportOptions, ImportOptions,
    LeaveOptions, MigrateOptions, PlannedNode, RebalanceOptions, RestoreOptions, ScaleOptions,
    ScalePhase, StatusOptions,
};
pub use process_list::hide_secrets;
pub use syntax::command;

use clap::Subcommand as _;
use headcount_config::{Config, plain_text};
use load::Loader;
use subcommands::Subcommand;

/// Action that the command line requests.
#[derive(Clone, Debug, PartialEq)]
pub enum Invocation {
    /// Run the server. The path is the absolute path of its configuration file, for CONFIG REWRITE.
    Serve(Box<Config>, Option<PathBuf>),
    /// Run three nodes to try out.
    Demo(DemoOptions),
    /// Run the command of a container.
    Container(ContainerOptions),
    /// Check the server of the container that has this volume.
    Healthcheck(PathBuf),
    /// Check that a running server serves clients.
    Ping(Login),
    /// Show the problems, nodes and moves of a cluster.
    Status(Box<StatusOptions>),
    /// Write data files of Redis or Valkey to a running server.
    Import(Box<ImportOptions>),
    /// Write all keys of a running server to standard output.
    Dump(Box<DumpOptions>),
    /// Write a backup that `headcount dump` has created to a running server.
    Restore(Box<RestoreOptions>),
    /// Copy the data of a running Redis or Valkey to a running server, and then its changes.
    Follow(Box<MigrateOptions>),
    /// Find keys that differ between a Redis or Valkey and a running server.
    Compare(Box<MigrateOptions>),
    /// Write all keys of a running server to standard output, as an RDB file.
    Export(Box<ExportOptions>),
    /// Spread the keys of a cluster over its groups.
    Rebalance(Box<RebalanceOptions>),
    /// Take a running node out of its cluster.
    Leave(Box<LeaveOptions>),
    /// Fit a cluster to the nodes that an orchestrator runs.
    Scale(Box<ScaleOptions>),
    /// Check a log directory or a backup, and describe its content.
    Check(PathBuf),
    /// Copy the intact parts of a log to another directory.
    Repair { from: PathBuf, into: PathBuf },
    /// Print this text.
    Help(String),
    /// Print `version()`.
    Version,
}

/// Parses the arguments, which do not include the program's name. Reads the configuration files
/// that they name, and `stdin` if they contain `-`.
///
/// # Errors
/// Fails if the arguments or the configuration are invalid or cannot be read. The caller should
/// print the error to standard error and exit with code 1.
pub fn parse(
    arguments: impl IntoIterator<Item = OsString>,
    stdin: impl Read,
) -> Result<Invocation, CliError> {
    parse_with_defaults(&arguments.into_iter().collect::<Vec<_>>(), "", stdin)
}

/// Like [`parse`], but a server reads the lines of `defaults` before all other configuration.
pub(crate) fn parse_with_defaults(
    arguments: &[OsString],
    defaults: &str,
    stdin: impl Read,
) -> Result<Invocation, CliError> {
    let words: Vec<&[u8]> = arguments.iter().map(|argument| argument.as_bytes()).collect();
    let first = arguments.first().and_then(|word| word.to_str());
    let subcommand = first.filter(|word| Subcommand::has_subcommand(word));
    match (words.as_slice(), subcommand) {
        ([b"--help" | b"-h", ..], _) => Ok(Invocation::Help(help())),
        ([b"--version" | b"-v", ..], _) => Ok(Invocation::Version),
        ([b"help"] | [b"help", b"help" | b"--help"], _) => {
            Ok(Invocation::Help(format!("{}{ABOUT_DIRECTIVES}", command().render_help())))
        }
        ([b"help", words @ ..], _) => syntax::help(words),
        ([_, words @ ..], Some(name)) => syntax::parse(name, words),
        (words, _) => serve(words, defaults, stdin),
    }
}

fn serve(words: &[&[u8]], defaults: &str, mut stdin: impl Read) -> Result<Invocation, CliError> {
    let server = flags::interpret(words);
    let mut loader = Loader::default();
    loader.load_text(defaults.as_bytes(), &ConfigSource::Flags)?;
    let file = server.file.map(absolute).transpose()?;
    if let Some(path) = &file {
        loader.load_file(path)?;
    }
    if server.reads_stdin {
        let mut text = Vec::new();
        stdin.read_to_end(&mut text).map_err(CliError::Stdin)?;
        loader.load_text(&plain_text(text), &ConfigSource::Stdin)?;
    }
    let flag_warnings = wildcards::check(&server.lines)?;
    loader.load_text(server.lines.as_bytes(), &ConfigSource::Flags)?;
    let mut config = loader.finish()?;
    config.process.flag_warnings = flag_warnings;
    Ok(Invocation::Serve(Box::new(config), file))
}

/// Makes a path absolute, because CONFIG REWRITE needs the file after the working directory has
/// changed.
fn absolute(path: &Path) -> Result<PathBuf, CliError> {
    let open = |error: io::Error| CliError::Open { path: path.to_owned(), error };
    std::path::absolute(path).map_err(open)
}

/// Returns the text of `--version`.
pub fn version() -> String {
    format!("Headcount server v={}", env!("CARGO_PKG_VERSION"))
}

/// Returns the text of `--help`.
pub fn help() -> String {
    format!("{}{ABOUT_FLAGS}{}", command().render_help(), headcount_config::flags_help())
}

/// The last line of `headcount help`, which leaves out the long list of directives.
const ABOUT_DIRECTIVES: &str = "`headcount --help` also lists the directives of the server.\n";

/// Introduction to the list of directives in `--help`.
const ABOUT_FLAGS: &str = "
Every directive of redis.conf is also a flag. The file is read first, then standard input (-), then
the flags; the last value wins.
";

#[cfg(test)]
mod tests;
