//! The rules by which replies of Headcount and Redis count as equal.

use std::collections::BTreeSet;
use std::time::Duration;

use headcount_client::{Client, Reply};
use headcount_crdt::hll;

use super::Command;
use crate::support::print;
use crate::topology::keys::name;

/// Returns the elements of all pages of a scan as one sorted array without duplicates, or the first
/// reply that is not a page.
pub fn pages(client: &mut Client, command: &Command, cursor_at: usize) -> Reply {
    let mut command = command.clone();
    let mut all = BTreeSet::new();
    for _ in 0..10_000 {
        let reply =
            client.call(&command).unwrap_or_else(|error| Reply::Error(error.to_string().into()));
        let Reply::Array(page) = &reply else { return reply };
        let [Reply::Bulk(cursor), items @ Reply::Array(_)] = &page[..] else { return reply };
        all.extend(members(&normal(&command, items)));
        if cursor == b"0" {
            return Reply::Array(all.into_iter().map(Reply::Bulk).collect());
        }
        command[cursor_at].clone_from(cursor);
    }
    Reply::Error(b"the scan does not end".to_vec())
}

/// Returns the position of the cursor if the command is a scan.
pub fn cursor_position(command: &Command) -> Option<usize> {
    match name(command).as_str() {
        "SCAN" => Some(1),
        "SSCAN" | "HSCAN" | "ZSCAN" => Some(2),
        _ => None,
    }
}

/// Whether two replies count as equal. The servers may have got the same command up to `lag` apart.
pub fn equal(command: &Command, ours: &Reply, theirs: &Reply, lag: Duration) -> bool {
    ours == theirs
        || normal(command, ours) == normal(command, theirs)
        || close(command, ours, theirs, lag)
}

/// Returns the reply without permitted differences, such as the order of sets and the names of
/// encodings.
fn normal(command: &Command, reply: &Reply) -> Reply {
    match (name(command).as_str(), reply) {
        (
            "SMEMBERS" | "SUNION" | "SINTER" | "SDIFF" | "KEYS" | "HKEYS" | "HVALS",
            Reply::Array(_),
        ) => Reply::Array(sorted(reply)),
        ("HGETALL", Reply::Array(words)) => {
            let mut pairs: Vec<&[Reply]> = words.chunks(2).collect();
            pairs.sort_by_key(|pair| format!("{pair:?}"));
            Reply::Array(pairs.concat())
        }
        ("HGETALL", Reply::Map(pairs)) => {
            let mut pairs = pairs.clone();
            pairs.sort_by_key(|pair| format!("{pair:?}"));
            Reply::Map(pairs)
        }
        (_, Reply::Set(_)) => Reply::Set(sorted(reply)),
        // Redis 7.2 stores small sets and lists as listpacks, and Redis 7.0 as hash tables and
        // quicklists. SORT turns a small sorted set into a skiplist in Redis, but not in Headcount.
        ("OBJECT", Reply::Bulk(encoding))
            if matches!(
                &encoding[..],
                b"listpack" | b"hashtable" | b"intset" | b"quicklist" | b"skiplist"
            ) =>
        {
            Reply::Bulk(b"an aggregate's".to_vec())
        }
        // Headcount has only one zero. Redis keeps -0 in skiplists, into which SORT turns sorted
        // sets.
        (name, Reply::Bulk(score)) if name.starts_with('Z') && score == b"-0" => {
            Reply::Bulk(b"0".to_vec())
        }
        (name, Reply::Array(items)) if name.starts_with('Z') => {
            Reply::Array(items.iter().map(|item| normal(command, item)).collect())
        }
        // With a log a HyperLogLog stays sparse for as long as possible.
        // tests/server/commands/hyperloglog.rs compares the bytes.
        (_, Reply::Bulk(text)) => match hll::ranks(text) {
            Ok(ranks) => Reply::Bulk(ranks.to_vec()),
            Err(_) => reply.clone(),
        },
        _ => reply.clone(),
    }
}

fn sorted(reply: &Reply) -> Vec<Reply> {
    let mut sorted = members(reply);
    sorted.sort();
    sorted.into_iter().map(Reply::Bulk).collect()
}

/// Whether both replies are remaining times or deadlines that differ by no more than `lag` and
/// rounding.
fn close(command: &Command, ours: &Reply, theirs: &Reply, lag: Duration) -> bool {
    let tolerance = match name(command).as_str() {
        "TTL" | "EXPIRETIME" => lag.as_secs() + 2,
        "PTTL" | "PEXPIRETIME" => lag.as_millis() as u64 + 1_000,
        _ => return false,
    };
    let (ours, theirs) = (number(ours), number(theirs));
    ours >= 0 && theirs >= 0 && ours.abs_diff(theirs) <= tolerance
}

pub fn text(word: &[u8]) -> String {
    String::from_utf8_lossy(word).into_owned()
}

pub fn number(reply: &Reply) -> i64 {
    if let Reply::Integer(number) = reply { *number } else { i64::MIN }
}

/// Returns the strings in a reply: its items, or the reply itself.
pub fn members(reply: &Reply) -> Vec<Vec<u8>> {
    match reply {
        Reply::Bulk(member) => vec![member.clone()],
        Reply::Array(items) | Reply::Set(items) => items.iter().flat_map(members).collect(),
        _ => Vec::new(),
    }
}

/// Returns a command as one would type it into redis-cli.
pub fn typed(command: &Command) -> String {
    command.iter().map(|word| as_typed(word)).collect::<Vec<_>>().join(" ")
}

/// Returns a word as one would type it into redis-cli.
fn as_typed(word: &[u8]) -> String {
    let plain = |byte: &u8| byte.is_ascii_graphic() && !matches!(byte, b'"' | b'\'' | b'\\');
    if !word.is_empty() && word.iter().all(plain) { text(word) } else { print::quoted(word) }
}
