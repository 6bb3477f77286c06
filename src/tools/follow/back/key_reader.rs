//! Reads whole keys of Headcount, with their deadlines, to write them to Redis.

use super::redis_writer::{Form, MemberDeadlines};
use crate::remote::{Link, RemoteError, is_lasting, unexpected};
use crate::transfer::{Content, MEMBERS, pipeline, read_command};
use headcount_client::Reply;
use headcount_node::clock::unix_ms;
use headcount_rdb::{Value, value_and_state};
use std::collections::BTreeMap;

/// Approximate memory of the values that are read at once.
const PIECE_BYTES: u64 = 16 << 20;

/// A key as users see it.
pub struct WholeKey {
    pub kind: String,
    /// As a Unix time.
    pub deadline_ms: Option<u64>,
    /// Remaining time, or -1 for ever.
    left_ms: i64,
    value: Reply,
    /// Members and fields by their deadlines, if Redis can have them.
    pub ends: BTreeMap<u64, Vec<Vec<u8>>>,
}

impl WholeKey {
    /// Returns what can be compared with a key of Redis.
    pub fn content(&self) -> Content {
        Content::of(&self.kind, &self.value, self.left_ms)
    }

    /// Returns the value in the form of Redis's files, or `None` if it is of no known type.
    pub fn value(&self) -> Option<Value<'_>> {
        let items = match &self.value {
            Reply::Bulk(payload) if self.kind == "stream" => {
                return value_and_state(payload).map(|(value, _)| Value::EncodedStream(value));
            }
            Reply::Bulk(text) => return Some(Value::Text(text)),
            Reply::Array(items) if !items.is_empty() => texts(items),
            _ => return None,
        };
        match self.kind.as_str() {
            "list" => Some(Value::List(items)),
            "set" => Some(Value::Set(items)),
            "hash" => Some(Value::Hash(items)),
            "zset" => {
                let score = |text: &[u8]| std::str::from_utf8(text).ok()?.parse().ok();
                let pairs = items.as_chunks::<2>().0.iter();
                let pairs = pairs.filter_map(|[member, text]| Some((*member, score(text)?)));
                Some(Value::Scored(pairs.collect()))
            }
            _ => None,
        }
    }
}

fn texts(items: &[Reply]) -> Vec<&[u8]> {
    let texts = items.iter().filter_map(|item| match item {
        Reply::Bulk(text) => Some(&text[..]),
        _ => None,
    });
    texts.collect()
}

/// What was read of a name.
pub enum Found {
    Missing,
    /// The key has changed between two commands, so it will be announced again.
    Changing,
    Key(WholeKey),
}

struct Head {
    kind: String,
    deadline_ms: Option<u64>,
    left_ms: i64,
    bytes: u64,
}

/// Reads keys of the selected database, and passes them on in pieces that fit into memory, each
/// with the index of its first name.
pub fn read_keys<E: From<RemoteError>>(
    link: &mut dyn Link,
    names: &[Vec<u8>],
    deadlines: MemberDeadlines,
    mut take: impl FnMut(usize, Vec<Found>) -> Result<(), E>,
) -> Result<(), E> {
    let heads = heads(link, names)?;
    let (mut first, mut bytes) = (0, 0);
    for (at, head) in heads.iter().enumerate() {
        bytes += head.bytes;
        if bytes >= PIECE_BYTES || at + 1 == heads.len() {
            let piece = first..=at;
            let (names, heads) = (names.get(piece.clone()), heads.get(piece));
            let piece = values(link, names.unwrap_or_default(), heads.unwrap_or_default());
            take(first, with_ends(link, names.unwrap_or_default(), piece?, deadlines)?)?;
            (first, bytes) = (at + 1, 0);
        }
    }
    Ok(())
}

fn heads(link: &mut dyn Link, names: &[Vec<u8>]) -> Result<Vec<Head>, RemoteError> {
    let ask = |name| {
        [
            vec![&b"TYPE"[..], name],
            vec![&b"PEXPIRETIME"[..], name],
            vec![&b"PTTL"[..], name],
            vec![&b"MEMORY"[..], b"USAGE", name],
        ]
    };
    let commands: Vec<Vec<&[u8]>> = names.iter().flat_map(|name| ask(name)).collect();
    let replies = pipeline(link, &commands)?;
    let head = |replies: &[Reply; 4]| match replies {
        [Reply::Simple(kind), deadline, Reply::Integer(left_ms), bytes] => Ok(Head {
            kind: String::from_utf8_lossy(kind).into_owned(),
            deadline_ms: match deadline {
                Reply::Integer(deadline_ms) => u64::try_from(*deadline_ms).ok(),
                // Linearizable keys only have PTTL.
                _ => u64::try_from(*left_ms).ok().map(|left_ms| unix_ms() + left_ms),
            },
            left_ms: *left_ms,
            // The user may not be allowed to run MEMORY.
            bytes: match bytes {
                Reply::Integer(bytes) => bytes.unsigned_abs(),
                _ => 0,
            },
        }),
        [kind, ..] => Err(unexpected(kind)),
    };
    replies.as_chunks::<4>().0.iter().map(head).collect()
}

fn values(
    link: &mut dyn Link,
    names: &[Vec<u8>],
    heads: &[Head],
) -> Result<Vec<Found>, RemoteError> {
    let commands: Vec<Vec<&[u8]>> =
        heads.iter().zip(names).map(|(head, name)| read_command(&head.kind, name)).collect();
    let key = |(head, value): (&Head, Reply)| match value {
        // Redis has no limits.
        _ if ["none", "limit"].contains(&&*head.kind) => Found::Missing,
        Reply::Null | Reply::Error(_) => Found::Changing,
        value => Found::Key(WholeKey {
            kind: head.kind.clone(),
            deadline_ms: head.deadline_ms,
            left_ms: head.left_ms,
            value,
            ends: BTreeMap::new(),
        }),
    };
    let replies = pipeline(link, &commands)?;
    match replies.iter().find(|reply| matches!(reply, Reply::Error(text) if is_lasting(text))) {
        Some(failure) => Err(unexpected(failure)),
        None => Ok(heads.iter().zip(replies).map(key).collect()),
    }
}

/// A question for the deadlines of some members.
struct Question<'k> {
    /// Index of the key.
    at: usize,
    form: Form,
    count: String,
    members: Vec<&'k [u8]>,
}

impl Question<'_> {
    fn command<'q>(&'q self, names: &'q [Vec<u8>]) -> Vec<&'q [u8]> {
        let name = names.get(self.at).map(Vec::as_slice).unwrap_or_default();
        let mut command = vec![self.form.ask, name, self.form.word, self.count.as_bytes()];
        command.extend(&self.members);
        command
    }
}

/// Adds the deadlines of members and fields.
fn with_ends(
    link: &mut dyn Link,
    names: &[Vec<u8>],
    mut keys: Vec<Found>,
    deadlines: MemberDeadlines,
) -> Result<Vec<Found>, RemoteError> {
    let mut asked = Vec::new();
    for (at, key) in keys.iter().enumerate() {
        let Found::Key(key) = key else { continue };
        let (Some(form), Reply::Array(items)) = (deadlines.of(&key.kind), &key.value) else {
            continue;
        };
        let step = if key.kind == "hash" { 2 } else { 1 };
        let members: Vec<&[u8]> = texts(items).into_iter().step_by(step).collect();
        for members in members.chunks(MEMBERS) {
            let count = members.len().to_string();
            asked.push(Question { at, form, count, members: members.to_vec() });
        }
    }
    let commands: Vec<Vec<&[u8]>> = asked.iter().map(|question| question.command(names)).collect();
    let replies = pipeline(link, &commands)?;
    let mut ends = Vec::new();
    for (question, reply) in asked.iter().zip(replies) {
        let Reply::Array(times) = reply else { continue };
        for (member, time) in question.members.iter().zip(times) {
            if let Reply::Integer(at_ms @ 0..) = time {
                ends.push((question.at, at_ms.unsigned_abs(), member.to_vec()));
            }
        }
    }
    for (at, at_ms, member) in ends {
        if let Some(Found::Key(key)) = keys.get_mut(at) {
            key.ends.entry(at_ms).or_default().push(member);
        }
    }
    Ok(keys)
}
