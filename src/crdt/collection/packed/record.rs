//! The record format of one member in a packed collection.
//!
//! | bytes | contents |
//! |---|---|
//! | 1, or 5 | length of what follows; [`LONG`] and four bytes in a long record |
//! | 1, then the name | length of the name, as [`Value::pack_name`] writes it |
//! | 1 | index of the first dot's replica, flags, and the kind of the value |
//! | 1–13 | the dot's stamp, relative to that of the collection |
//! | 0–10 | the dot's deadline, relative to its stamp |
//! | | further dots in the same way |
//! | | the value ([`super::value`]) |
//!
//! Trailing zeros of a record without a value are left out, so a member of a set may be just its
//! name.
//!
//! If this node has incremented the value since the last delta, the record also holds the earlier
//! value, the baseline. The value is then preceded by its length, and followed by the kind and the
//! bytes of the baseline.

use super::super::Value;
use super::super::dots::{Dot, DotState, Dots};
use super::super::member::Member;
use super::value::{PackedValue, Packer, Unpacker};
use either::Either;
use headcount_base::codec::{Reader, put_signed, put_varint};
use headcount_base::{Name, Replica, Stamp, Tag};
use smallvec::SmallVec;

const REPLICA_MASK: u8 = 0b111;
const HAS_DEADLINE: u8 = 1 << 3;
const HAS_MORE_DOTS: u8 = 1 << 4;
/// The flag in the first dot that says that the record has a baseline.
const HAS_BASELINE: u8 = 1 << 5;
/// The two highest bits of the first dot hold the kind of the value.
const KIND_SHIFT: u32 = 6;

/// The first byte of a long record, whose length follows in four bytes
/// ([`Value::PACKS_LONG_MEMBERS`]).
const LONG: u8 = u8::MAX;
/// The maximum length of a long record.
const LONG_MAX: usize = 15 << 20;

/// The parts of the collection's header that its records refer to.
#[derive(Clone, Debug, Default)]
pub(crate) struct PackedHeader {
    /// The stamp to which the stamps in the records are relative.
    pub(crate) base: Stamp,
    pub(crate) replicas: SmallVec<[Replica; 2]>,
}

/// The bytes of one member, without their length prefix.
#[derive(Clone, Copy)]
pub(super) struct PackedRecord<'a>(&'a [u8]);

/// The dot and the kind of the value in a record with a single dot and no baseline.
pub(super) struct SimpleHead {
    /// The index of the replica that wrote the member.
    pub(crate) by: u8,
    pub(crate) stamp: Stamp,
    pub(crate) deadline_ms: Option<u64>,
    pub(crate) kind: u8,
}

/// A record without its name.
struct RecordParts<'a> {
    dots: Dots,
    value: PackedValue<'a>,
    baseline: Option<PackedValue<'a>>,
}

impl<'a> PackedRecord<'a> {
    #[inline]
    pub(crate) fn name(&self) -> &'a [u8] {
        let (len, rest) = self.0.split_first().unwrap_or((&0, &[]));
        rest.get(..usize::from(*len)).unwrap_or_default()
    }

    /// The member's name, with the parts restored that [`Value::pack_name`] has left out.
    pub(crate) fn full_name<V: Value>(&self, header: &PackedHeader) -> Either<&'a [u8], Name> {
        V::unpack_name(self.name(), || self.latest(header))
    }

    /// The tag of the latest dot.
    fn latest(&self, header: &PackedHeader) -> Tag {
        let (mut reader, mut latest) = (self.after_name(), Tag::default());
        loop {
            let head = reader.byte().unwrap_or_default();
            let stamp = read_stamp(&mut reader, header.base);
            latest = latest.max(Tag::new(stamp, header.replica(head & REPLICA_MASK)));
            if head & HAS_MORE_DOTS == 0 {
                return latest;
            }
            read_deadline(&mut reader, head, stamp);
        }
    }

    /// The length of the record in its block.
    pub(crate) fn len(&self) -> usize {
        length_bytes(self.0.len()) + self.0.len()
    }

    #[inline]
    pub(crate) fn value(&self) -> PackedValue<'a> {
        let mut reader = self.after_name();
        let first = reader.byte().unwrap_or_default();
        let mut head = first;
        loop {
            skip_stamp(&mut reader);
            if head & HAS_DEADLINE != 0 {
                let _ = reader.varint();
            }
            if head & HAS_MORE_DOTS == 0 {
                return values(first, reader).0;
            }
            head = reader.byte().unwrap_or_default();
        }
    }

    /// Decodes the dot and the value, if the record has a single dot and no baseline. `base` is the
    /// stamp of the collection.
    #[inline]
    pub(crate) fn simple(&self, base: Stamp) -> Option<(SimpleHead, PackedValue<'a>)> {
        let mut reader = self.after_name();
        let head = reader.byte().unwrap_or_default();
        if head & (HAS_MORE_DOTS | HAS_BASELINE) != 0 {
            return None;
        }
        let stamp = read_stamp(&mut reader, base);
        let deadline_ms = read_deadline(&mut reader, head, stamp);
        let (by, kind) = (head & REPLICA_MASK, head >> KIND_SHIFT);
        let value = PackedValue { kind, bytes: reader.rest() };
        Some((SimpleHead { by, stamp, deadline_ms, kind }, value))
    }

    /// Whether one of `replicas` has written the member after `since`. `replicas` is a mask with a
    /// bit for each index.
    pub(crate) fn is_written_after(&self, since: Stamp, replicas: u8, base: Stamp) -> bool {
        let mut reader = self.after_name();
        loop {
            let head = reader.byte().unwrap_or_default();
            let stamp = read_stamp(&mut reader, base);
            if replicas & 1 << (head & REPLICA_MASK) != 0 && stamp > since {
                return true;
            }
            if head & HAS_MORE_DOTS == 0 {
                return false;
            }
            read_deadline(&mut reader, head, stamp);
        }
    }

    /// The member's expiry time, if it has one.
    pub(crate) fn deadline_ms<V: Value>(&self, header: &PackedHeader) -> Option<u64> {
        Member::new(self.parts(header).dots, V::default()).deadline_ms()
    }

    pub(crate) fn member<V: Value>(&self, header: &PackedHeader) -> Member<V> {
        let RecordParts { dots, value, .. } = self.parts(header);
        let latest = tag_of(&dots);
        Member::new(dots, V::unpack(&Unpacker { value, latest, header }))
    }

    /// The value before this node's unsent increments, if the record stores that baseline.
    pub(crate) fn baseline<V: Value>(&self, header: &PackedHeader) -> Option<V> {
        let value = self.parts(header).baseline?;
        Some(V::unpack(&Unpacker { value, latest: Tag::default(), header }))
    }

    /// The baseline to store when this node increments the value: the existing one, or else the
    /// current value.
    pub(crate) fn next_baseline(&self, header: &PackedHeader) -> PackedValue<'a> {
        let parts = self.parts(header);
        parts.baseline.unwrap_or(parts.value)
    }

    pub(crate) fn has_baseline(&self) -> bool {
        self.after_name().byte().is_ok_and(|head| head & HAS_BASELINE != 0)
    }

    fn after_name(&self) -> Reader<'a> {
        Reader::new(self.0.get(1 + self.name().len()..).unwrap_or_default())
    }

    fn parts(&self, header: &PackedHeader) -> RecordParts<'a> {
        let mut reader = self.after_name();
        let mut dots = Dots::default();
        let first = reader.byte().unwrap_or_default();
        let mut head = first;
        loop {
            let replica = header.replica(head & REPLICA_MASK);
            let stamp = read_stamp(&mut reader, header.base);
            let deadline = read_deadline(&mut reader, head, stamp);
            dots.push(Dot::new(replica, stamp, DotState::Live(deadline)));
            if head & HAS_MORE_DOTS == 0 {
                break;
            }
            head = reader.byte().unwrap_or_default();
        }
        let (value, baseline) = values(first, reader);
        RecordParts { dots, value, baseline }
    }
}

impl PackedHeader {
    pub(crate) fn replica(&self, index: u8) -> Replica {
        self.replicas.get(usize::from(index)).copied().unwrap_or_default()
    }

    /// Returns the index of a replica, and adds the replica if it is new. Returns `None` if there
    /// are too many.
    pub(crate) fn index_for(&mut self, replica: Replica) -> Option<u8> {
        if self.replicas.first() == Some(&replica) {
            return Some(0);
        }
        let known = self.index_of(replica);
        if known.is_some() || self.replicas.len() == usize::from(u8::MAX) {
            return known;
        }
        self.replicas.push(replica);
        Some(self.replicas.len() as u8 - 1)
    }

    pub(crate) fn index_of(&self, replica: Replica) -> Option<u8> {
        self.replicas.iter().position(|known| *known == replica).map(|index| index as u8)
    }
}

/// Reads the value and the baseline, which follow the dots of a record. `first` is the byte with
/// which the first dot begins.
fn values(first: u8, mut reader: Reader<'_>) -> (PackedValue<'_>, Option<PackedValue<'_>>) {
    let kind = first >> KIND_SHIFT;
    if first & HAS_BASELINE == 0 {
        return (PackedValue { kind, bytes: reader.rest() }, None);
    }
    let bytes = reader.bytes().unwrap_or_default();
    let before = reader.byte().unwrap_or_default();
    (PackedValue { kind, bytes }, Some(PackedValue { kind: before, bytes: reader.rest() }))
}

/// The tag of the latest dot.
pub(super) fn tag_of(dots: &[Dot]) -> Tag {
    dots.iter().map(|dot| Tag::new(dot.stamp, dot.replica)).max().unwrap_or_default()
}

#[derive(Clone)]
pub(super) struct PackedRecords<'a> {
    rest: &'a [u8],
    left: usize,
}

impl<'a> PackedRecords<'a> {
    pub(crate) fn new(rest: &'a [u8], left: usize) -> PackedRecords<'a> {
        PackedRecords { rest, left }
    }
}

impl<'a> Iterator for PackedRecords<'a> {
    type Item = PackedRecord<'a>;

    #[inline]
    fn next(&mut self) -> Option<PackedRecord<'a>> {
        let (len, mut rest) = self.rest.split_first()?;
        let mut len = usize::from(*len);
        if len == usize::from(LONG) {
            let (long, after) = rest.split_first_chunk()?;
            (len, rest) = (u32::from_le_bytes(*long) as usize, after);
        }
        let (record, rest) = rest.split_at_checked(len)?;
        self.rest = rest;
        self.left -= 1;
        Some(PackedRecord(record))
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.left, Some(self.left))
    }
}

impl ExactSizeIterator for PackedRecords<'_> {}

/// Appends the record of a member with a single dot and no baseline. `name` is already packed by
/// [`Value::pack_name`], and `value` appends the value. Returns `None` if `value` does or if the
/// record is too long. The caller must then discard the appended bytes.
pub(super) fn append_simple<V: Value, R>(
    out: &mut Vec<u8>,
    name: &[u8],
    head: &SimpleHead,
    base: Stamp,
    value: impl FnOnce(&mut Vec<u8>) -> Option<R>,
) -> Option<R> {
    let begin = out.len();
    out.extend([0, u8::try_from(name.len()).ok()?]);
    out.extend_from_slice(name);
    let SimpleHead { by, stamp, deadline_ms, kind } = head;
    out.push(by | kind << KIND_SHIFT | if deadline_ms.is_some() { HAS_DEADLINE } else { 0 });
    put_stamp(out, *stamp, base);
    put_deadline(out, *deadline_ms, *stamp);
    let result = value(out)?;
    finish::<V>(out, begin)?;
    Some(result)
}

/// Appends the record of a member. Returns `None` if the member is too long, has a dead dot, or has
/// a value without a packed form. The caller must then discard the appended bytes.
pub(super) fn append<V: Value>(
    out: &mut Vec<u8>,
    name: &[u8],
    member: &Member<V>,
    baseline: Option<PackedValue<'_>>,
    header: &PackedHeader,
) -> Option<()> {
    let (begin, latest) = (out.len(), tag_of(member.dots()));
    out.extend([0, 0]);
    V::pack_name(name, latest, out);
    out[begin + 1] = u8::try_from(out.len() - begin - 2).ok()?;
    let (first, last) = (out.len(), member.dots().len().checked_sub(1)?);
    for (at, dot) in member.dots().iter().enumerate() {
        let DotState::Live(deadline) = dot.state() else { return None };
        let mut head = header.index_of(dot.replica)?;
        head |= if deadline.is_some() { HAS_DEADLINE } else { 0 };
        head |= if at < last { HAS_MORE_DOTS } else { 0 };
        out.push(head);
        put_stamp(out, dot.stamp, header.base);
        put_deadline(out, deadline, dot.stamp);
    }
    if baseline.is_some() {
        out.push(0);
    }
    let value = out.len();
    let kind = member.value.pack(&mut Packer { out, latest, header })?;
    out[first] |= kind << KIND_SHIFT;
    if let Some(PackedValue { kind, bytes }) = baseline {
        // The length has to fit into the one byte of a varint that was reserved for it.
        out[value - 1] = u8::try_from(out.len() - value).ok().filter(|len| *len < 0x80)?;
        out[first] |= HAS_BASELINE;
        out.push(kind);
        out.extend_from_slice(bytes);
    }
    finish::<V>(out, begin)
}

/// Writes the length of the record that begins at `begin`, or returns `None` if it is too long.
fn finish<V: Value>(out: &mut Vec<u8>, begin: usize) -> Option<()> {
    let name = begin + 2 + usize::from(out[begin + 1]);
    // Two zeros mean that the first replica wrote a member without a value when it created the
    // collection. Readers assume that if the bytes are missing.
    if out[name..] == [0, 0] {
        out.truncate(name);
    }
    let len = out.len() - begin - 1;
    let short = u8::try_from(len).ok().filter(|len| *len != LONG);
    out[begin] = short.unwrap_or(LONG);
    if short.is_none() {
        let long = u32::try_from(len).ok().filter(|_| V::PACKS_LONG_MEMBERS && len <= LONG_MAX)?;
        out.splice(begin + 1..begin + 1, long.to_le_bytes());
    }
    Some(())
}

/// The number of bytes that the length of a record takes.
fn length_bytes(len: usize) -> usize {
    if len < usize::from(LONG) { 1 } else { 5 }
}

/// Writes a stamp relative to `base`: 0 if they are equal, and otherwise the signed difference in
/// milliseconds and the stamp's logical count.
pub(super) fn put_stamp(out: &mut Vec<u8>, stamp: Stamp, base: Stamp) {
    if stamp == base {
        return out.push(0);
    }
    let since_ms = stamp.ms() as i64 - base.ms() as i64;
    put_varint(out, ((since_ms << 1) ^ (since_ms >> 63)) as u64 + 1);
    put_varint(out, stamp.count());
}

#[inline]
pub(super) fn read_stamp(reader: &mut Reader<'_>, base: Stamp) -> Stamp {
    let Some(zigzag) = reader.varint().unwrap_or_default().checked_sub(1) else { return base };
    let since_ms = (zigzag >> 1) as i64 ^ -((zigzag & 1) as i64);
    let count = reader.varint().unwrap_or_default();
    Stamp::new(base.ms().wrapping_add_signed(since_ms), count).unwrap_or_default()
}

fn put_deadline(out: &mut Vec<u8>, deadline_ms: Option<u64>, stamp: Stamp) {
    if let Some(at_ms) = deadline_ms {
        put_signed(out, at_ms.wrapping_sub(stamp.ms()) as i64);
    }
}

/// Reads the deadline of a dot that began with `head`, if it has one.
fn read_deadline(reader: &mut Reader<'_>, head: u8, stamp: Stamp) -> Option<u64> {
    (head & HAS_DEADLINE != 0)
        .then(|| stamp.ms().wrapping_add(reader.signed().unwrap_or_default() as u64))
}

fn skip_stamp(reader: &mut Reader<'_>) {
    if reader.varint().is_ok_and(|since| since != 0) {
        let _ = reader.varint();
    }
}
