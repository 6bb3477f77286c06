//! Reads whole keys of Headcount, with their deadlines, to write them to Redis.
//!
//! A stream is read by DUMP, in the layout of Redis 7.0. So Redis does not get the idempotency
//! tokens of XADD.

use crate::remote::{CommandBatch, CommandRunner, RemoteError, is_lasting, unexpected};
use crate::transfer::{decode_dump, read_command, value_of_reply};
use headcount_client::Reply;
use headcount_node::clock::unix_ms;
use headcount_store::Value;

/// Approximate memory of the values that are read at once.
const PIECE_BYTES: u64 = 16 << 20;

/// What is known of a key before its value is read.
#[derive(Clone)]
pub(crate) struct KeyHeader {
    /// The reply of TYPE.
    pub(crate) kind: String,
    pub(crate) expires_at_ms: Option<u64>,
    /// The reply of PTTL.
    pub(crate) ttl_ms: i64,
    bytes: u64,
}

pub(crate) enum KeyRead {
    Missing,
    /// Redis has no limits.
    Limit,
    /// The key has changed between two commands, so Headcount will report it again.
    Changing,
    Found(KeyHeader, Value),
}

/// Reads keys of the selected database, and calls `take` with pieces that fit into memory, each
/// with the index of its first name.
pub(crate) fn read_keys<E: From<RemoteError>>(
    runner: &mut dyn CommandRunner,
    names: &[Vec<u8>],
    mut take: impl FnMut(usize, Vec<KeyRead>) -> Result<(), E>,
) -> Result<(), E> {
    let headers = read_headers(runner, names)?;
    let (mut first, mut bytes) = (0, 0);
    for (at, header) in headers.iter().enumerate() {
        bytes += header.bytes;
        if bytes >= PIECE_BYTES || at + 1 == headers.len() {
            take(first, read_values(runner, &names[first..=at], &headers[first..=at])?)?;
            (first, bytes) = (at + 1, 0);
        }
    }
    Ok(())
}

fn read_headers(
    runner: &mut dyn CommandRunner,
    names: &[Vec<u8>],
) -> Result<Vec<KeyHeader>, RemoteError> {
    const QUESTIONS: [&[&[u8]]; 4] =
        [&[b"TYPE"], &[b"PEXPIRETIME"], &[b"PTTL"], &[b"MEMORY", b"USAGE"]];
    let commands = names.iter().flat_map(|name| QUESTIONS.map(|it| [it, &[name]].concat()));
    let header = |replies: &[Reply; 4]| match replies {
        [Reply::Simple(kind), deadline, Reply::Integer(ttl_ms), bytes] => Ok(KeyHeader {
            kind: String::from_utf8_lossy(kind).into_owned(),
            expires_at_ms: match deadline {
                Reply::Integer(at_ms) => u64::try_from(*at_ms).ok(),
                // Linearizable keys only have PTTL.
                _ => u64::try_from(*ttl_ms).ok().map(|ttl_ms| unix_ms() + ttl_ms),
            },
            ttl_ms: *ttl_ms,
            // The user may not be allowed to run MEMORY.
            bytes: if let Reply::Integer(bytes) = bytes { bytes.unsigned_abs() } else { 0 },
        }),
        [kind, ..] => Err(unexpected(kind)),
    };
    CommandBatch::from_iter(commands).run(runner)?.as_chunks().0.iter().map(header).collect()
}

fn read_values(
    runner: &mut dyn CommandRunner,
    names: &[Vec<u8>],
    headers: &[KeyHeader],
) -> Result<Vec<KeyRead>, RemoteError> {
    // Only DUMP has the deadlines of members.
    let is_dumped = |header: &KeyHeader| ["set", "hash", "zset"].contains(&&*header.kind);
    let commands = headers.iter().zip(names).map(|(header, name)| match is_dumped(header) {
        true => vec![b"DUMP", &name[..]],
        false => read_command(&header.kind, name),
    });
    let replies = CommandBatch::from_iter(commands).run(runner)?;
    let key = |((header, name), reply): ((&KeyHeader, &Vec<u8>), Reply)| {
        let value = match reply {
            // The type of the key does not matter to DUMP, so no change explains its error.
            Reply::Error(ref text) if is_lasting(text) || is_dumped(header) => {
                return Err(unexpected(&reply));
            }
            _ if header.kind == "none" => return Ok(KeyRead::Missing),
            _ if header.kind == "limit" => return Ok(KeyRead::Limit),
            Reply::Bulk(dump) if is_dumped(header) => {
                let payload = decode_dump(&dump)?;
                Value::of_state(name, payload.state, payload.read_ms.get())
            }
            reply => value_of_reply(&header.kind, reply).ok(),
        };
        let value = value.filter(|value| value.rdb_elements().next().is_some());
        Ok(value.map_or(KeyRead::Changing, |value| KeyRead::Found(header.clone(), value)))
    };
    headers.iter().zip(names).zip(replies).map(key).collect()
}
