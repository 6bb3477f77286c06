//! Errors of `headcount demo`.

use crate::cli::CliError;
use std::io;
use std::process::ExitStatus;

/// Reason why the demo, or one of its keys, has failed. The text is shown to the user.
#[derive(Debug, thiserror::Error)]
pub enum DemoError {
    #[error(transparent)]
    Flags(#[from] CliError),
    #[error("After `--`, the demo takes flags of the server, such as --events-prefix online")]
    NotFlags,
    #[error("The demo chooses `{0}` for its nodes. `headcount help demo` lists its own options")]
    Reserved(&'static str),
    #[error(
        "Cannot use three ports from {first} on: {error}. Choose others by {option}, or 0 for free ones"
    )]
    Ports { option: &'static str, first: u16, error: io::Error },
    #[error("Node {number} has ended ({status}). Its last message: {message}")]
    Ended { number: usize, status: ExitStatus, message: String },
    #[error("Node {number} is not ready: {reason}")]
    NotReady { number: usize, reason: String },
    #[error("Node {number} refuses the demo, which uses the default user: {reason}")]
    Refused { number: usize, reason: String },
    #[error("Cannot run the demo: {0}")]
    System(#[from] io::Error),
}
