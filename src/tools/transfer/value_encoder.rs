//! Turns the elements of a value into the commands that create it in Headcount, Redis or Valkey.

use super::stream_commands::stream_commands;
use headcount_rdb::{Element, Kind};
use std::collections::BTreeMap;
use std::mem;

/// Maximum number of members in one command.
pub(crate) const MEMBERS_MAX: usize = 512;
/// Size of the arguments at which a command for a large collection is complete.
const CHUNK_BYTES: usize = 64 * 1024;

/// A command for one key, without the name of that key.
#[derive(Clone, Debug)]
pub(crate) struct KeyCommand {
    /// The words before the key, such as `XGROUP CREATE`.
    pub(crate) name: &'static str,
    pub(crate) args: Vec<Vec<u8>>,
    /// Number of members, fields or stream entries that the command adds.
    pub(crate) members: u64,
}

impl KeyCommand {
    pub(crate) fn new(
        name: &'static str,
        args: impl IntoIterator<Item = impl Into<Vec<u8>>>,
    ) -> KeyCommand {
        KeyCommand { name, args: args.into_iter().map(Into::into).collect(), members: 0 }
    }

    /// Returns the whole command for a key.
    pub(crate) fn words<'w>(&'w self, key: &'w [u8]) -> Vec<&'w [u8]> {
        let name = self.name.split(' ').map(str::as_bytes);
        name.chain([key]).chain(self.args.iter().map(Vec::as_slice)).collect()
    }
}

/// A part of a value, which is ready to be sent.
#[derive(Default)]
pub(crate) struct ValueChunk {
    pub(crate) commands: Vec<KeyCommand>,
    /// The members that the commands add and that expire, by their Unix times in milliseconds.
    pub(crate) expiring: BTreeMap<i64, Vec<Vec<u8>>>,
}

/// Encodes one value, of which it keeps at most one chunk in memory.
pub(crate) struct ValueEncoder {
    /// The command that collects elements. Streams have commands of their own for each element.
    collecting: KeyCommand,
    expiring: BTreeMap<i64, Vec<Vec<u8>>>,
    bytes: usize,
    has_stream: bool,
}

impl ValueEncoder {
    pub(crate) fn new(kind: Kind) -> ValueEncoder {
        let name = match kind {
            Kind::String => "SET",
            Kind::Hash | Kind::TimedHash => "HSET",
            Kind::SortedSet => "ZADD",
            Kind::List => "RPUSH",
            _ => "SADD",
        };
        let collecting = KeyCommand { name, args: Vec::new(), members: 0 };
        ValueEncoder { collecting, expiring: BTreeMap::new(), bytes: 0, has_stream: false }
    }

    /// Adds an element, and returns the commands that are complete, which may be none.
    pub(crate) fn push(&mut self, element: Element<'_>) -> ValueChunk {
        if let Element::Stream(element) = element {
            let commands = stream_commands(element, self.has_stream);
            self.has_stream |= !commands.is_empty();
            return ValueChunk { commands, ..ValueChunk::default() };
        }
        let known = self.collecting.args.len();
        push_arguments(element, &mut self.collecting.args);
        self.bytes += self.collecting.args[known..].iter().map(Vec::len).sum::<usize>();
        self.collecting.members += 1;
        if let Some(at_ms) = element.deadline_ms() {
            self.expiring.entry(at_ms).or_default().push(element.name().to_vec());
        }
        let is_full = self.collecting.members >= MEMBERS_MAX as u64 || self.bytes >= CHUNK_BYTES;
        if is_full { self.flush() } else { ValueChunk::default() }
    }

    /// Whether [`ValueEncoder::push`] holds back no element.
    pub(crate) fn is_empty(&self) -> bool {
        self.collecting.members == 0
    }

    /// Returns the command for the elements that [`ValueEncoder::push`] has held back, if any.
    pub(crate) fn flush(&mut self) -> ValueChunk {
        let KeyCommand { name, args, members } = &mut self.collecting;
        let command = KeyCommand { name, args: mem::take(args), members: mem::take(members) };
        self.bytes = 0;
        let commands = if command.members > 0 { vec![command] } else { Vec::new() };
        ValueChunk { commands, expiring: mem::take(&mut self.expiring) }
    }
}

/// Appends the arguments by which SET, RPUSH, SADD, HSET or ZADD adds an element.
pub(crate) fn push_arguments(element: Element<'_>, args: &mut Vec<Vec<u8>>) {
    match element {
        Element::Text(string) | Element::Member { member: string, .. } => args.push(string.into()),
        Element::Field { name, value, .. } => args.extend([name.into(), value.into()]),
        Element::Scored { member, score, .. } => args.extend([digits_of(score), member.into()]),
        Element::Stream(_) => {}
    }
}

/// Returns digits that parse to the same number. Integers are the quickest to write and to parse.
fn digits_of(score: f64) -> Vec<u8> {
    let integer = score as i64;
    match (integer as f64).to_bits() == score.to_bits() {
        true => itoa::Buffer::new().format(integer).into(),
        false => format!("{score:e}").into(),
    }
}

/// Redis's commands for the expiry times of the members of one type.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ExpiryCommands {
    set: &'static str,
    get: &'static str,
    keyword: &'static str,
}

impl ExpiryCommands {
    /// The commands for hashes, since Redis 7.4 and Valkey 9.
    pub(crate) const HASH: ExpiryCommands =
        ExpiryCommands { set: "HPEXPIREAT", get: "HPEXPIRETIME", keyword: "FIELDS" };
    /// The commands for sets, since Redis 8.12.
    pub(crate) const SET: ExpiryCommands =
        ExpiryCommands { set: "SPEXPIREAT", get: "SPEXPIRETIME", keyword: "MEMBERS" };

    /// Returns the command that asks for the expiry times of members.
    pub(crate) fn get(self, members: impl ExactSizeIterator<Item = Vec<u8>>) -> KeyCommand {
        let head = [self.keyword.into(), members.len().to_string().into()];
        KeyCommand::new(self.get, head.into_iter().chain(members))
    }

    /// Returns the command that gives members an expiry time, at most the latest that Redis takes.
    pub(crate) fn set(self, at_ms: i64, members: &[Vec<u8>]) -> KeyCommand {
        let at_ms = at_ms.min(headcount_command::LATEST_MEMBER_DEADLINE_MS.cast_signed());
        let mut command = KeyCommand { name: self.set, ..self.get(members.iter().cloned()) };
        command.args.insert(0, at_ms.to_string().into());
        command
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_digits_of_a_score_parse_to_the_same_bits() {
        for score in [0.0, -0.0, 7.0, -0.5, 2f64.powi(63), -2f64.powi(63), 1e300, f64::INFINITY] {
            let digits = String::from_utf8(digits_of(score)).expect("digits");
            assert_eq!(digits.parse().map(f64::to_bits), Ok(score.to_bits()), "{digits}");
        }
    }

    #[test]
    fn a_large_collection_is_sent_in_chunks_with_their_own_expiry_times() {
        let (mut encoder, mut chunks) = (ValueEncoder::new(Kind::TimedSet), Vec::new());
        for at_ms in 0..=MEMBERS_MAX as i64 {
            chunks.push(encoder.push(Element::Member { member: b"m", deadline_ms: Some(at_ms) }));
        }
        chunks.extend([encoder.flush(), encoder.flush()]);
        chunks.retain(|chunk| !chunk.commands.is_empty());
        let sizes = chunks.iter().map(|chunk| (chunk.commands[0].args.len(), chunk.expiring.len()));
        assert_eq!(sizes.collect::<Vec<_>>(), [(MEMBERS_MAX, MEMBERS_MAX), (1, 1)]);
    }
}
