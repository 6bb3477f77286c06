//! Reads whole keys of Headcount, with their deadlines, to write them to Redis.

use super::redis_writer::MemberExpiry;
use crate::remote::{CommandBatch, CommandRunner, RemoteError, is_lasting, unexpected};
use crate::transfer::{MEMBERS_MAX, read_command, value_of_reply};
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
    /// The key has changed between two commands, so Headcount will report it again.
    Changing,
    /// Members have their deadlines only if Redis can expire them.
    Found(KeyHeader, Value),
}

/// Reads keys of the selected database, and calls `take` with pieces that fit into memory, each
/// with the index of its first name.
pub(crate) fn read_keys<E: From<RemoteError>>(
    runner: &mut dyn CommandRunner,
    names: &[Vec<u8>],
    expiry: MemberExpiry,
    mut take: impl FnMut(usize, Vec<KeyRead>) -> Result<(), E>,
) -> Result<(), E> {
    let headers = read_headers(runner, names)?;
    let (mut first, mut bytes) = (0, 0);
    for (at, header) in headers.iter().enumerate() {
        bytes += header.bytes;
        if bytes >= PIECE_BYTES || at + 1 == headers.len() {
            let mut keys = read_values(runner, &names[first..=at], &headers[first..=at])?;
            read_member_deadlines(runner, &names[first..=at], &mut keys, expiry)?;
            take(first, keys)?;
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
    let commands = headers.iter().zip(names).map(|(header, name)| read_command(&header.kind, name));
    let key = |(header, reply): (&KeyHeader, Reply)| match value_of_reply(&header.kind, reply) {
        Err(Reply::Error(text)) if is_lasting(&text) => Err(unexpected(&Reply::Error(text))),
        // Redis has no limits.
        _ if ["none", "limit"].contains(&&*header.kind) => Ok(KeyRead::Missing),
        Ok(value) if value.rdb_elements().next().is_some() => {
            Ok(KeyRead::Found(header.clone(), value))
        }
        _ => Ok(KeyRead::Changing),
    };
    headers.iter().zip(CommandBatch::from_iter(commands).run(runner)?).map(key).collect()
}

fn read_member_deadlines(
    runner: &mut dyn CommandRunner,
    names: &[Vec<u8>],
    keys: &mut [KeyRead],
    expiry: MemberExpiry,
) -> Result<(), RemoteError> {
    let (mut questions, mut members_of_keys) = (CommandBatch::default(), Vec::new());
    for (name, key) in names.iter().zip(keys) {
        let KeyRead::Found(_, value) = key else { continue };
        let Some(commands) = expiry.commands_for(value) else { continue };
        let members: Vec<(&Vec<u8>, &mut Option<u64>)> = match value {
            Value::Set(members) => members.iter_mut().map(|(name, at)| (&*name, at)).collect(),
            Value::Hash(fields) => fields.iter_mut().map(|(name, _, at)| (&*name, at)).collect(),
            _ => continue,
        };
        for chunk in members.chunks(MEMBERS_MAX) {
            questions.push((), &commands.get(chunk.iter().map(|(it, _)| it.to_vec())).words(name));
        }
        members_of_keys.push(members);
    }
    let chunks = members_of_keys.iter_mut().flat_map(|members| members.chunks_mut(MEMBERS_MAX));
    for (chunk, reply) in chunks.zip(questions.run(runner)?) {
        let Reply::Array(times) = reply else { continue };
        for ((_, deadline), time) in chunk.iter_mut().zip(times) {
            if let Reply::Integer(at_ms) = time {
                **deadline = u64::try_from(at_ms).ok();
            }
        }
    }
    Ok(())
}
