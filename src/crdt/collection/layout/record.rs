//! The record of one member, in a packed collection or in a block of a table.
//!
//! | bytes | contents |
//! |---|---|
//! | 1, or 4 | length of what follows: one byte, or [`LONG`] and three bytes |
//! | 1 or 4 | length of the name, and the flag [`BARE`] |
//! | | the name, which [`position::shorten`] has shortened in a sequence |
//! | | the dots and the value ([`body`]) |

use super::body::{self, PackedDot, PackedHeader, RecordBody, tag_of};
use crate::collection::member::Member;
use crate::collection::{Structured, Value};
use crate::position;
use either::Either;
use headcount_base::{Name, Stamp};
use std::ops::Range;

/// The first byte of a length that follows in three more bytes.
pub(in crate::collection) const LONG: u8 = u8::MAX;
/// The flag in the length of a short name that says that the record leaves out its only dot: the
/// first replica wrote the member when it created the collection.
const BARE: u8 = 0x80;
/// The maximum length of a record of a type that packs long members.
const LONG_MAX: usize = 15 << 20;
/// The maximum length of a name in a record.
const NAME_MAX: usize = 1 << 10;

/// The bytes of one member, without their length prefix.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PackedRecord<'a>(pub(in crate::collection) &'a [u8]);

/// The byte range of a record whose length prefix is at `at`.
#[inline(always)]
pub(in crate::collection) fn part_at(bytes: &[u8], at: usize) -> Range<usize> {
    if bytes[at] != LONG {
        return at + 1..at + 1 + bytes[at] as usize;
    }
    at + 4..at + 4 + u32::from_le_bytes([bytes[at + 1], bytes[at + 2], bytes[at + 3], 0]) as usize
}

/// The byte range of the name in a record.
#[inline(always)]
fn name_in(record: &[u8]) -> Range<usize> {
    if record[0] == LONG { part_at(record, 0) } else { 1..1 + usize::from(record[0] & !BARE) }
}

/// Writes the length of all that follows `at`, where a byte is reserved for it. A length from
/// `long` on takes four bytes.
#[inline]
fn put_len(out: &mut Vec<u8>, at: usize, long: u8) {
    let len = out.len() - at - 1;
    out[at] = u8::try_from(len).ok().filter(|len| *len < long).unwrap_or(LONG);
    if out[at] == LONG {
        out.splice(at + 1..at + 1, len.to_le_bytes().into_iter().take(3));
    }
}

impl<'a> PackedRecord<'a> {
    /// The record that begins at `at` in a block, and where it ends.
    #[inline(always)]
    pub(in crate::collection) fn at(block: &'a [u8], at: usize) -> (PackedRecord<'a>, usize) {
        let Range { start, end } = part_at(block, at);
        (PackedRecord(&block[start..end]), end)
    }

    #[inline(always)]
    pub(crate) fn name(&self) -> &'a [u8] {
        &self.0[name_in(self.0)]
    }

    #[inline(always)]
    pub(crate) fn body(&self) -> RecordBody<'a> {
        let name = name_in(self.0);
        let (body, name) = (&self.0[name.end..], &self.0[name]);
        match (BARE..LONG).contains(&self.0[0]) {
            true => RecordBody(&[], body, name),
            false => RecordBody(body, &[], name),
        }
    }

    /// Whether the record has this name, as it is packed.
    #[inline(always)]
    pub(in crate::collection) fn is_named(&self, name: &[u8]) -> bool {
        let known = self.name();
        // Names mostly have a common prefix, and differ in their last bytes.
        let is_alike = match (known.last_chunk::<8>(), name.last_chunk()) {
            (Some(one), Some(other)) => one == other,
            _ => known.last() == name.last(),
        };
        is_alike && known == name
    }

    /// The member's name, with the parts restored that [`position::shorten`] has left out.
    pub(crate) fn full_name<V: Value>(&self, header: &PackedHeader) -> Either<&'a [u8], Name> {
        if V::IS_SEQUENCE {
            Either::Right(position::restore(self.name(), self.body().latest(header)))
        } else {
            Either::Left(self.name())
        }
    }

    pub(crate) fn member<V: Value>(&self, header: &PackedHeader) -> Member<V> {
        self.body().member(header)
    }

    /// The length of the record in its block.
    pub(crate) fn len(&self) -> usize {
        self.0.len() + if self.0.len() < usize::from(LONG) { 1 } else { 4 }
    }
}

#[derive(Clone)]
pub(in crate::collection) struct PackedRecords<'a> {
    pub(in crate::collection) block: &'a [u8],
    /// The offset of the next record.
    pub(in crate::collection) at: usize,
    pub(in crate::collection) left: usize,
}

impl<'a> Iterator for PackedRecords<'a> {
    type Item = PackedRecord<'a>;

    #[inline(always)]
    fn next(&mut self) -> Option<PackedRecord<'a>> {
        self.left = self.left.checked_sub(1)?;
        let (record, end) = PackedRecord::at(self.block, self.at);
        self.at = end;
        Some(record)
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.left, Some(self.left))
    }
}

impl ExactSizeIterator for PackedRecords<'_> {}

/// Appends a record to a packed collection. `name` is already shortened, if it is a position,
/// and `body` appends the body. Returns `None` if `body` does or if the record is too long. The
/// caller must then discard the appended bytes.
pub(in crate::collection) fn append_with<V: Value, R>(
    out: &mut Vec<u8>,
    name: &[u8],
    body: impl FnOnce(&mut Vec<u8>) -> Option<R>,
) -> Option<R> {
    append_up_to(max_len::<V>(), out, name, |out| out.extend_from_slice(name), body)
}

/// Like [`append_with`], for a member and its full name.
pub(in crate::collection) fn append<V: Value>(
    out: &mut Vec<u8>,
    name: &[u8],
    member: &Member<V>,
    header: &PackedHeader,
) -> Option<()> {
    let pack_name = |out: &mut Vec<u8>| {
        if V::IS_SEQUENCE {
            position::shorten(name, tag_of(member.dots()), out);
        } else {
            out.extend_from_slice(name);
        }
    };
    append_up_to(max_len::<V>(), out, name, pack_name, |out| {
        body::append(out, name, member, header)
    })
}

/// Applies [`RecordBody::renew`] to the short record at `at` in a block. Returns the record's new
/// length, and the byte range in the block that `out` has to replace.
#[inline(always)]
pub(super) fn renew(
    block: &[u8],
    at: usize,
    out: &mut Vec<u8>,
    new: (PackedDot, Stamp),
    check: impl FnMut(u16, &[u8], bool) -> Option<()>,
) -> Option<(u8, Range<usize>)> {
    let (record, end) = (block[at] != LONG).then(|| PackedRecord::at(block, at))?;
    let body = record.body();
    let (old, body_at) = (body.renew(out, new, check)?, end - body.0.len());
    let len =
        u8::try_from(record.0.len() + out.len() - old.len()).ok().filter(|len| *len < LONG)?;
    Some((len, body_at + old.start..body_at + old.end))
}

/// The maximum length of a record in a packed collection.
fn max_len<V: Value>() -> usize {
    if V::PACKS_LONG_MEMBERS { LONG_MAX } else { usize::from(LONG) - 1 }
}

/// Like [`append_with`], for a record of at most `max` bytes. `put_name` appends the name.
pub(in crate::collection) fn append_up_to<R>(
    max: usize,
    out: &mut Vec<u8>,
    name: &[u8],
    put_name: impl FnOnce(&mut Vec<u8>),
    body: impl FnOnce(&mut Vec<u8>) -> Option<R>,
) -> Option<R> {
    let begin = (name.len() <= NAME_MAX).then_some(out.len())?;
    out.extend_from_slice(&[0, 0]);
    put_name(out);
    put_len(out, begin + 1, LONG - BARE);
    let body_at = out.len();
    let result = body(out)?;
    if out[body_at..].starts_with(&[0, 0]) && out[begin + 1] != LONG {
        out[begin + 1] |= BARE;
        out.drain(body_at..body_at + 2);
    }
    (out.len() - begin - 1 <= max).then(|| put_len(out, begin, LONG))?;
    Some(result)
}
