//! Looks up a request's command, and refuses requests that cannot run.

use crate::Args;
use crate::registry::{self, CommandEntry};
use headcount_config::Config;
use headcount_node::{Disk, Node};
use headcount_resp::KnownError;

/// Maximum number of bytes that Redis quotes from a request.
const QUOTED_MAX_BYTES: usize = 128;

pub(crate) const OUT_OF_MEMORY: &str = "OOM command not allowed when used memory > 'maxmemory'.";
/// Redis's text, including its advice.
const SNAPSHOT_FAILED: &str = "MISCONF Redis is configured to save RDB snapshots, but it's currently \
    unable to persist to disk. Commands that may modify the data set are disabled, because this \
    instance is configured to report errors during writes if RDB snapshotting fails \
    (stop-writes-on-bgsave-error option). Please check the Redis logs for details about the RDB error.";

/// The reply to a request that runs no command.
pub(crate) enum Refusal {
    /// The error's text, beginning with its code and without line ends.
    Error(Vec<u8>),
    /// The first line of an HTTP request: a browser may have been tricked into connecting
    /// (cross-protocol scripting).
    Attack,
}

/// Returns the command of a request after checking the number of arguments. The previous command
/// `last` is tried first, because pipelines often repeat it. A refusal comes with the command, if
/// that exists.
pub(crate) fn resolve(
    args: Args<'_>,
    last: Option<&'static CommandEntry>,
) -> Result<&'static CommandEntry, (Option<&'static CommandEntry>, Refusal)> {
    let name = args.get(0).unwrap_or_default();
    let entry = match last {
        Some(last) if is_named(last, name) => last,
        _ => find(name, args)?,
    };
    if fits(entry.command.arity, args.len()) {
        Ok(entry)
    } else {
        let text = format!("ERR wrong number of arguments for '{}' command", entry.full_name);
        Err((Some(entry), Refusal::Error(text.into_bytes())))
    }
}

/// Returns the error that writes currently get, if the node refuses them. This takes no locks of
/// keys.
pub fn write_refusal(node: &Node) -> Option<String> {
    let config = node.config();
    if node.is_out_of_memory() {
        return Some(OUT_OF_MEMORY.to_owned());
    }
    misconf(node.disk()?, &config)
}

/// Returns the MISCONF error if disk failures currently forbid writes.
pub(crate) fn misconf(disk: &Disk, config: &Config) -> Option<String> {
    if disk.lacks_snapshot(config) {
        return Some(SNAPSHOT_FAILED.to_owned());
    }
    let failure = disk.refusal()?;
    Some(format!("MISCONF Errors writing to the AOF file: {failure}"))
}

/// Whether `name` alone identifies `entry`.
fn is_named(entry: &CommandEntry, name: &[u8]) -> bool {
    entry.has_own_name() && entry.called.as_bytes().eq_ignore_ascii_case(name)
}

fn find(
    name: &[u8],
    args: Args<'_>,
) -> Result<&'static CommandEntry, (Option<&'static CommandEntry>, Refusal)> {
    let Some(entry) = registry::find(name) else {
        return Err((None, unknown_command(name, args)));
    };
    if entry.command.subcommands.is_empty() {
        return Ok(entry);
    }
    // Without a subcommand, the container's own arity decides whether the request is valid.
    let Some(word) = args.get(1) else { return Ok(entry) };
    let unknown = || (None, unknown_subcommand(entry.command.name, word));
    entry.subcommand(word).ok_or_else(unknown)
}

/// Whether a request with `given` words satisfies a command's arity.
pub(crate) fn fits(arity: i16, given: usize) -> bool {
    let wanted = usize::from(arity.unsigned_abs());
    if arity < 0 { given >= wanted } else { given == wanted }
}

fn unknown_command(name: &[u8], args: Args<'_>) -> Refusal {
    if name.eq_ignore_ascii_case(b"host:") || name.eq_ignore_ascii_case(b"post") {
        return Refusal::Attack;
    }
    let mut quoted = Vec::new();
    for word in args.iter().skip(1) {
        if quoted.len() >= QUOTED_MAX_BYTES {
            break;
        }
        let room = QUOTED_MAX_BYTES - quoted.len();
        quoted.push(b'\'');
        quoted.extend_from_slice(cut(word, room));
        quoted.extend_from_slice(b"' ");
    }
    let name = cut(name, QUOTED_MAX_BYTES);
    let advice = advice(name).unwrap_or_default().as_bytes();
    let start = KnownError::UnknownCommand.text().as_bytes();
    error(&[start, name, b"', with args beginning with: ", &quoted, advice])
}

/// What to use instead of a command that tools and scripts for Redis send.
fn advice(name: &[u8]) -> Option<&'static str> {
    const ADVICE: [(&str, &str); 3] = [
        (
            "sync",
            "(there are no replicas; `headcount export > dump.rdb` does what redis-cli --rdb does)",
        ),
        (
            "psync",
            "(there are no replicas; `headcount export > dump.rdb` does what redis-cli --rdb does)",
        ),
        ("migrate", "(DUMP here and RESTORE there copy a key, `headcount export` all keys)"),
    ];
    let is_meant = |(known, _): &&(&str, _)| name.eq_ignore_ascii_case(known.as_bytes());
    ADVICE.iter().find(is_meant).map(|(_, advice)| *advice)
}

fn unknown_subcommand(container: &str, word: &[u8]) -> Refusal {
    let upper = container.to_ascii_uppercase();
    let word = cut(word, QUOTED_MAX_BYTES);
    error(&[b"ERR unknown subcommand '", word, b"'. Try ", upper.as_bytes(), b" HELP."])
}

/// Truncates a string as C's `printf` does: at the first NUL, and to at most `max` bytes.
fn cut(text: &[u8], max: usize) -> &[u8] {
    let end = memchr::memchr(0, text).unwrap_or(text.len());
    &text[..end.min(max)]
}

/// Creates an error reply, in which line ends must be replaced.
fn error(parts: &[&[u8]]) -> Refusal {
    let mut text = parts.concat();
    text.iter_mut().filter(|byte| matches!(**byte, b'\r' | b'\n')).for_each(|byte| *byte = b' ');
    Refusal::Error(text)
}

/// The error of a node whose memory is full. It names the members for which garbage waits.
pub(crate) fn out_of_memory(node: &Node) -> String {
    match node
        .garbage_waits_for()
        .iter()
        .map(|node| format!("{node:08x}"))
        .collect::<Vec<_>>()
        .join(", ")
    {
        names if names.is_empty() => OUT_OF_MEMORY.to_owned(),
        names => format!("{OUT_OF_MEMORY} Deleted and expired data waits for node {names}."),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::args::tests::Request;

    fn refused(words: &[&[u8]]) -> String {
        let request = Request::new(words.iter());
        match resolve(request.args(), None) {
            Err((_, Refusal::Error(text))) => String::from_utf8_lossy(&text).into_owned(),
            Err((_, Refusal::Attack)) => "attack".to_owned(),
            Ok(entry) => format!("ran {}", entry.full_name),
        }
    }

    // The expected texts are those of Redis 7.0.15.
    #[test]
    fn unknown_commands_are_named() {
        assert_eq!(
            refused(&[b"foo", b"a\r\nb", b"c"]),
            "ERR unknown command 'foo', with args beginning with: 'a  b' 'c' "
        );
        assert_eq!(
            refused(&[b"fo\0o", b"a\0b", b"d"]),
            "ERR unknown command 'fo', with args beginning with: 'a' 'd' "
        );
        assert_eq!(refused(&[b""]), "ERR unknown command '', with args beginning with: ");
        assert_eq!(
            refused(&[b"client|id"]),
            "ERR unknown command 'client|id', with args beginning with: "
        );
        assert_eq!(refused(&[b"Host:", b"x"]), "attack");
        assert_eq!(refused(&[b"post", b"/"]), "attack");
        let migrate = refused(&[b"MIGRATE", b"host"]);
        assert!(
            migrate
                .starts_with("ERR unknown command 'MIGRATE', with args beginning with: 'host' (")
        );
        assert!(refused(&[b"sync"]).contains("headcount export"));
    }

    #[test]
    fn what_is_quoted_is_cut() {
        let (f, a, b) = ([b'f'; 200], [b'a'; 70], [b'b'; 100]);
        assert_eq!(
            refused(&[&f, &a, &b, b"c"]),
            format!(
                "ERR unknown command '{}', with args beginning with: '{}' '{}' ",
                "f".repeat(128),
                "a".repeat(70),
                "b".repeat(55)
            )
        );
        assert_eq!(
            refused(&[b"f", &[b'a'; 128], b"b"]),
            format!("ERR unknown command 'f', with args beginning with: '{}' ", "a".repeat(128))
        );
        assert_eq!(
            refused(&[b"f", &[b'a'; 125], b"bbb"]),
            format!("ERR unknown command 'f', with args beginning with: '{}' ", "a".repeat(125))
        );
        assert_eq!(
            refused(&[b"client", &f]),
            format!("ERR unknown subcommand '{}'. Try CLIENT HELP.", "f".repeat(128))
        );
    }

    #[test]
    fn arity_names_the_subcommand() {
        assert_eq!(refused(&[b"GET"]), "ERR wrong number of arguments for 'get' command");
        assert_eq!(refused(&[b"get", b"a"]), "ran get");
        assert_eq!(
            refused(&[b"ClIent", b"iD", b"x"]),
            "ERR wrong number of arguments for 'client|id' command"
        );
        assert_eq!(refused(&[b"client"]), "ERR wrong number of arguments for 'client' command");
        assert_eq!(refused(&[b"client", b"id"]), "ran client|id");
    }

    #[test]
    fn the_last_command_is_not_taken_for_another() {
        let last = registry::find(b"get");
        let request = Request::new(["SET", "key", "value"].iter());
        let found = resolve(request.args(), last).ok().map(|entry| entry.command.name);
        assert_eq!(found, Some("set"));
    }
}
