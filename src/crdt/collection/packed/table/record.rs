//! The record format of one member in a table.
//!
//! | bytes | contents |
//! |---|---|
//! | 1 | the mark: eight bits of the name's hash |
//! | 1 or 2 | length of what follows |
//! | 1 or 2, then the name | length of the name |
//! | 1 | index of the first dot's replica, flags, and the kind of the value |
//! | 0 or 1 | the index, if it is too large for the byte before |
//! | 1–13 | the dot's stamp, relative to that of the table |
//! | 0–10 | the dot's deadline, relative to its stamp |
//! | | further dots in the same way |
//! | | the value ([`Packer`]) |

use super::super::super::Value;
use super::super::super::dots::{Dot, DotState, Dots};
use super::super::super::member::Member;
use super::super::record::{PackedHeader, put_stamp, read_stamp, tag_of};
use super::super::{PackedValue, Packer, Unpacker};
use headcount_base::Tag;
use headcount_base::codec::{Reader, put_signed};
use std::ops::Range;

/// The maximum length of a record. Longer members are stored unpacked, so that they are not moved
/// whenever their block changes.
const MAX_LEN: usize = 1 << 10;
/// The estimated length of a record without its name.
const REST_BYTES: usize = 32;

const REPLICA_MASK: u8 = 0b1111;
/// The value of the replica bits that says that the index is in the next byte.
const FAR_REPLICA: u8 = REPLICA_MASK;
const HAS_DEADLINE: u8 = 1 << 4;
const HAS_MORE_DOTS: u8 = 1 << 5;
/// The two highest bits of the first dot hold the kind of the value.
const KIND_SHIFT: u32 = 6;

/// The bytes of a member after its mark and its length.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TableRecord<'a>(&'a [u8]);

/// Eight bits of a name's hash that do not select its block. A search compares them before the
/// name.
pub(super) fn mark_of(hash: u64) -> u8 {
    (hash >> 56) as u8
}

/// The byte range of a part of at most [`MAX_LEN`] bytes, whose length prefix is at `at`.
#[inline]
fn part_at(bytes: &[u8], at: usize) -> Range<usize> {
    let len = bytes[at] as usize;
    if len < 0x80 {
        return at + 1..at + 1 + len;
    }
    let len = len & 0x7f | (bytes[at + 1] as usize) << 7;
    at + 2..at + 2 + len
}

/// Writes the length of a part at `at`, where a byte is reserved for it. [`part_at`] reads it.
fn put_len(out: &mut Vec<u8>, at: usize, len: usize) {
    out[at] = len as u8;
    if len >= 0x80 {
        out[at] |= 0x80;
        out.insert(at + 1, (len >> 7) as u8);
    }
}

impl<'a> TableRecord<'a> {
    /// The record that begins at `at` in a block, and where it ends.
    #[inline]
    pub(super) fn at(block: &'a [u8], at: usize) -> (TableRecord<'a>, usize) {
        let span = part_at(block, at + 1);
        (TableRecord(&block[span.start..span.end]), span.end)
    }

    /// Finds a record by its name. The mark ([`mark_of`]) spares most comparisons of names.
    #[inline]
    pub(super) fn find(
        block: &[u8],
        mark: u8,
        is_it: impl Fn(&[u8]) -> bool,
    ) -> Option<Range<usize>> {
        let (mut at, len) = (0, block.len());
        while at < len {
            let end = part_at(block, at + 1).end;
            if block[at] == mark && is_it(TableRecord::at(block, at).0.name()) {
                return Some(at..end);
            }
            at = end;
        }
        None
    }

    #[inline]
    pub(crate) fn name(self) -> &'a [u8] {
        let span = part_at(self.0, 0);
        &self.0[span.start..span.end]
    }

    /// The value, without the dots before it.
    pub(crate) fn value(self) -> PackedValue<'a> {
        let first = part_at(self.0, 0).end;
        let (mut at, mut head) = (first, self.0[first]);
        loop {
            at += if head & REPLICA_MASK == FAR_REPLICA { 2 } else { 1 };
            // A stamp that equals the table's base is one varint, and any other stamp is two.
            let stamp_numbers = if self.0[at] == 0 { 1 } else { 2 };
            for _ in 0..stamp_numbers + (head & HAS_DEADLINE) / HAS_DEADLINE {
                while self.0[at] >= 0x80 {
                    at += 1;
                }
                at += 1;
            }
            if head & HAS_MORE_DOTS == 0 {
                return PackedValue { kind: self.0[first] >> KIND_SHIFT, bytes: &self.0[at..] };
            }
            head = self.0[at];
        }
    }

    /// Decodes the dots, and returns them with an [`Unpacker`] for the value.
    pub(crate) fn parts(self, header: &'a PackedHeader) -> (Dots, Unpacker<'a>) {
        let mut reader = self.after_name();
        let first = reader.byte().unwrap_or_default();
        let dot = read_dot(&mut reader, first, header);
        // Nearly all members have a single dot.
        let (mut dots, mut latest) = (Dots::One(dot), Tag::new(dot.stamp, dot.replica));
        if first & HAS_MORE_DOTS != 0 {
            let mut head = first;
            while head & HAS_MORE_DOTS != 0 {
                head = reader.byte().unwrap_or_default();
                dots.push(read_dot(&mut reader, head, header));
            }
            latest = tag_of(&dots);
        }
        let value = PackedValue { kind: first >> KIND_SHIFT, bytes: reader.rest() };
        (dots, Unpacker::new(value, latest, header))
    }

    pub(crate) fn member<V: Value>(self, header: &PackedHeader) -> Member<V> {
        let (dots, value) = self.parts(header);
        Member::new(dots, V::unpack(&value))
    }

    fn after_name(self) -> Reader<'a> {
        Reader::new(&self.0[part_at(self.0, 0).end..])
    }
}

/// Reads the rest of a dot that begins with `head`.
fn read_dot(reader: &mut Reader<'_>, head: u8, header: &PackedHeader) -> Dot {
    let mut index = head & REPLICA_MASK;
    if index == FAR_REPLICA {
        index = reader.byte().unwrap_or_default();
    }
    let stamp = read_stamp(reader, header.base);
    let deadline = (head & HAS_DEADLINE != 0)
        .then(|| stamp.ms().wrapping_add_signed(reader.signed().unwrap_or_default()));
    Dot::new(header.replica(index), stamp, DotState::Live(deadline))
}

/// Encodes the record of a member, including its mark and its length. Returns `None` if the record
/// would be too long, or if the member has a dead dot or a value without a packed form.
pub(super) fn encode<V: Value>(
    mark: u8,
    name: &[u8],
    member: &Member<V>,
    header: &mut PackedHeader,
) -> Option<Vec<u8>> {
    if name.len() > MAX_LEN {
        return None;
    }
    let mut out = Vec::with_capacity(REST_BYTES + name.len());
    out.extend_from_slice(&[mark, 0, 0]);
    put_len(&mut out, 2, name.len());
    out.extend_from_slice(name);
    let (first, last) = (out.len(), member.dots().len().checked_sub(1)?);
    for (at, dot) in member.dots().iter().enumerate() {
        let DotState::Live(deadline) = dot.state() else { return None };
        let index = header.index_for(dot.replica)?;
        let mut head = index.min(FAR_REPLICA);
        head |= if deadline.is_some() { HAS_DEADLINE } else { 0 };
        head |= if at < last { HAS_MORE_DOTS } else { 0 };
        out.push(head);
        if index >= FAR_REPLICA {
            out.push(index);
        }
        put_stamp(&mut out, dot.stamp, header.base);
        if let Some(at_ms) = deadline {
            put_signed(&mut out, at_ms.wrapping_sub(dot.stamp.ms()) as i64);
        }
    }
    let latest = tag_of(member.dots());
    let kind = member.value.pack(&mut Packer::new(&mut out, latest, header))?;
    out[first] |= kind << KIND_SHIFT;
    let len = out.len() - 2;
    put_len(&mut out, 1, len);
    (len <= MAX_LEN).then_some(out)
}
