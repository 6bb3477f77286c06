//! What the subcommands share that work on a running server: the connection to another process or
//! to the node of this one, pipelining, SCAN, and progress output.

mod all_keys;
mod command_runner;
mod connect;
mod error;
mod existence;
mod health;
mod moments;
mod pipeline;
mod progress;
mod scan;
mod voters;

pub(crate) use all_keys::{AllKeys, has_all_keys};
pub(crate) use command_runner::{CommandRunner, ask, call, call_for_text, config_value, info};
pub use connect::ping;
pub(crate) use connect::{connect, connect_for_info, connect_redis};
pub use error::RemoteError;
pub(crate) use existence::{existence, is_database_empty};
pub(crate) use headcount_node::health::text::grouped;
pub(crate) use health::{check_release, overview};
pub(crate) use moments::{MOMENT_PAUSE, MOMENT_TIMEOUT, read_moment, read_moments};
pub(crate) use pipeline::{
    CommandBatch, CommandWords, JoinedArguments, Pipeline, ask_each, receive,
};
pub(crate) use progress::{ProgressMeter, bar};
pub(crate) use scan::{
    KeyPage, Pages, bulk_strings, databases, libraries, scan_all, select, unexpected,
};
pub(crate) use voters::{ListedVoter, voters};

use headcount_base::number::parse_u64;
use headcount_resp::ErrorCode;
use std::io::{self, Write};

/// Default of `proto-max-bulk-len` in Redis, for servers that do not report theirs.
const ARGUMENT_BYTES_MAX: usize = 512 << 20;
/// Maximum number of bytes of a key's name that are shown.
const NAME_BYTES: usize = 128;

/// Returns the maximum length of an argument in bytes. The server closes the connection if one is
/// longer.
pub(crate) fn longest_argument(runner: &mut dyn CommandRunner) -> Result<usize, RemoteError> {
    let bytes = config_value(runner, "proto-max-bulk-len")?.and_then(|digits| parse_u64(&digits));
    Ok(bytes.and_then(|bytes| usize::try_from(bytes).ok()).unwrap_or(ARGUMENT_BYTES_MAX))
}

/// Whether an error concerns the server rather than one key, so that further commands fail too.
pub(crate) fn is_lasting(error: &[u8]) -> bool {
    use ErrorCode::*;
    let is_local = |code| matches!(code, OutOfMemory | Misconfigured | ReadOnly | Loading | NoAuth);
    let is_of_peers = |code| matches!(code, ClusterDown | Unavailable | OutcomeUnknown);
    ErrorCode::of(error).is_some_and(|code| is_local(code) || is_of_peers(code))
}

/// Formats a key's name for display. It is shortened, and control characters are escaped so that
/// the terminal does not interpret them.
pub(crate) fn shown(key: &[u8]) -> String {
    let start = key.get(..NAME_BYTES).unwrap_or(key);
    let dots = if start.len() < key.len() { "…" } else { "" };
    format!("'{}{dots}'", start.escape_ascii())
}

/// Formats a number of keys, as in `1 key` or `2,000 keys`.
pub(crate) fn keys(count: u64) -> String {
    format!("{} {}", grouped(count), if count == 1 { "key" } else { "keys" })
}

/// Prints a line about the progress. The work continues even if standard output is closed.
pub(crate) fn say(line: &str) {
    let _ = writeln!(io::stdout(), "{line}");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_cut_and_escaped() {
        assert_eq!(shown(b"a\nb"), "'a\\nb'");
        assert_eq!(shown(&[b'x'; 200]), format!("'{}…'", "x".repeat(NAME_BYTES)));
    }

    #[test]
    fn thousands_are_told_apart() {
        assert_eq!([0, 999, 1_000, 1_234_567].map(grouped), ["0", "999", "1,000", "1,234,567"]);
    }
}
