//! The command line, which follows redis-server: `headcount [file] [--directive value …] [-]`.
//!
//! Flags are converted into lines of redis.conf and read after the file, so a flag has the same
//! meaning and the same error messages as the corresponding line.

mod backup;
mod error;
mod flags;
mod help;
mod import;
mod key_map;
mod load;
mod login;
mod migrate;
mod ping;
mod rebalance;
mod redis_url;
mod scale;
mod status;
mod target;
mod usage;
mod walk;

use std::ffi::{OsStr, OsString};
use std::io::{self, Read};
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

pub use backup::RestoreOptions;
pub use error::{CliError, Source};
pub use help::wrap;
pub use import::ImportOptions;
pub use key_map::KeyMap;
pub use login::Login;
pub use migrate::{ExportOptions, MigrateOptions};
pub use rebalance::RebalanceOptions;
pub use scale::{PlannedNode, ScaleOptions, ScalePhase};
pub use status::StatusOptions;
pub use target::Target;

use headcount_config::{Config, plain_text};
use load::Loader;

/// Action that the command line requests.
#[derive(Clone, Debug, PartialEq)]
pub enum Invocation {
    /// Run the server. The path is the absolute path of its configuration file, for CONFIG REWRITE.
    Serve(Box<Config>, Option<PathBuf>),
    /// Check that a running server serves clients.
    Ping(Login),
    /// Show the problems, nodes and moves of a cluster.
    Status(Box<StatusOptions>),
    /// Write data files of Redis or Valkey to a running server.
    Import(Box<ImportOptions>),
    /// Write all keys of a running server to standard output.
    Dump(Box<Login>),
    /// Write a backup that `Dump` has created to a running server.
    Restore(Box<RestoreOptions>),
    /// Copy the data of a running Redis or Valkey to a running server, and then its changes.
    Follow(Box<MigrateOptions>),
    /// Find keys that differ between a Redis or Valkey and a running server.
    Compare(Box<MigrateOptions>),
    /// Write all keys of a running server to standard output, as an RDB file.
    Export(Box<ExportOptions>),
    /// Spread the keys of a cluster over its groups.
    Rebalance(Box<RebalanceOptions>),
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
    let arguments: Vec<OsString> = arguments.into_iter().collect();
    let words: Vec<&[u8]> = arguments.iter().map(|argument| argument.as_bytes()).collect();
    if let [command, options @ ..] = words.as_slice()
        // With a value, `-h` names a host, as in redis-cli.
        && (options.contains(&&b"--help"[..]) || options == [b"-h"])
        && let Some(text) = help::of(command)
    {
        return Ok(Invocation::Help(text));
    }
    match words.as_slice() {
        [b"--help" | b"-h", ..] => Ok(Invocation::Help(help())),
        [b"help"] | [b"help", b"help" | b"--help"] => {
            Ok(Invocation::Help(help::overview() + ABOUT_DIRECTIVES))
        }
        [b"help", name] => {
            help::of(name).map(Invocation::Help).ok_or_else(|| help::unknown(&[name]))
        }
        [b"help", words @ ..] => Err(help::unknown(words)),
        [b"--version" | b"-v", ..] => Ok(Invocation::Version),
        [b"ping", options @ ..] => ping::parse(options).map(Invocation::Ping),
        [b"status", options @ ..] => {
            status::parse(options).map(|options| Invocation::Status(Box::new(options)))
        }
        [b"import", arguments @ ..] => {
            import::parse(arguments).map(|options| Invocation::Import(Box::new(options)))
        }
        [b"dump", arguments @ ..] => {
            backup::parse_dump(arguments).map(|login| Invocation::Dump(Box::new(login)))
        }
        [b"restore", arguments @ ..] => {
            backup::parse_restore(arguments).map(|options| Invocation::Restore(Box::new(options)))
        }
        [b"follow", arguments @ ..] => {
            migrate::parse_follow(arguments).map(|options| Invocation::Follow(Box::new(options)))
        }
        [b"compare", arguments @ ..] => {
            migrate::parse_compare(arguments).map(|options| Invocation::Compare(Box::new(options)))
        }
        [b"export", arguments @ ..] => {
            migrate::parse_export(arguments).map(|options| Invocation::Export(Box::new(options)))
        }
        [b"rebalance", arguments @ ..] => {
            rebalance::parse(arguments).map(|options| Invocation::Rebalance(Box::new(options)))
        }
        [b"scale", arguments @ ..] => scale::parse(arguments).map(Box::new).map(Invocation::Scale),
        [b"check", path] => Ok(Invocation::Check(path_of(path))),
        [b"check", ..] => Err(usage::wrong("check needs one directory or file", usage::CHECK)),
        [b"repair", arguments @ ..] => parse_repair(arguments),
        words => serve(words, stdin),
    }
}

fn parse_repair(arguments: &[&[u8]]) -> Result<Invocation, CliError> {
    match arguments {
        // The directory would be created under the name of the option.
        [_, option] if option.starts_with(b"--") => {
            let problem = format!("unknown option '{}'", option.escape_ascii());
            Err(usage::wrong(&problem, usage::REPAIR))
        }
        [from, into] => Ok(Invocation::Repair { from: path_of(from), into: path_of(into) }),
        _ => {
            let problem = "repair needs two directories: the damaged one, and one to create";
            Err(usage::wrong(problem, usage::REPAIR))
        }
    }
}

fn path_of(word: &[u8]) -> PathBuf {
    OsStr::from_bytes(word).into()
}

fn serve(words: &[&[u8]], mut stdin: impl Read) -> Result<Invocation, CliError> {
    let plan = flags::plan(words);
    let mut loader = Loader::default();
    let file = plan.file.map(absolute).transpose()?;
    if let Some(path) = &file {
        loader.load_file(path)?;
    }
    if plan.reads_stdin {
        let mut text = Vec::new();
        stdin.read_to_end(&mut text).map_err(CliError::Stdin)?;
        loader.load_text(&plain_text(text), &Source::Stdin)?;
    }
    loader.load_text(plan.lines.as_bytes(), &Source::Flags)?;
    Ok(Invocation::Serve(Box::new(loader.finish()?), file))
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
    format!("{}{ABOUT_FLAGS}{}", help::overview(), headcount_config::flags_help())
}

/// The last line of `headcount help`, which leaves out the long list of directives.
const ABOUT_DIRECTIVES: &str = "`headcount --help` also lists the directives of the server.\n";

/// Introduction to the list of directives in `--help`.
const ABOUT_FLAGS: &str = "
Every directive of redis.conf is also a flag. The file is read first, then standard input (-), then
the flags; the last value wins.
";
