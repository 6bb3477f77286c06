//! The blocks of a member table. A block is a hash bucket: its members share the low bits of their
//! hashes. Each [`record`] in a block is preceded by a *hash byte*: eight other bits of the hash,
//! which spare a search most comparisons of names.

use super::super::body::{self, PackedDot, PackedHeader};
use super::super::counts::{NewCount, PackedCount, ROOM};
use super::super::record::{self, PackedRecord, PackedRecords, part_at};
use super::super::{PackedValue, Unpacker};
use crate::collection::member::Member;
use crate::collection::{Structured, Value};
use either::Either::{self, Left, Right};
use headcount_base::hash::hash_name;
use headcount_base::{Name, Scratch, SlimBox, SlimBytes, Stamp, Tag, prefetch};
use std::borrow::Cow;
use std::ops::Range;

/// The maximum length of a record. Longer members are stored unpacked, so that they are not moved
/// whenever their block changes.
const RECORD_MAX: usize = 1 << 10;
/// The bits that count the members of a block, which has a few thousand at worst.
const LEN_BITS: u32 = 19;
/// The bit that says that some record may be partly reset.
const MAY_HAVE_RESETS: u32 = 1 << LEN_BITS;
const TIME_SHIFT: u32 = LEN_BITS + 1;
/// The number of times that a block can tell apart.
pub(super) const TIMES: u64 = 1 << (u32::BITS - TIME_SHIFT);

/// One bucket of a member table. Nearly all of its members are records in one allocation.
#[derive(Clone, Debug, Default)]
pub(super) struct MemberBlock<V> {
    records: SlimBytes,
    /// The members that have no record, because they are very long or have no packed form.
    others: Option<SlimBox<Vec<Unpacked<V>>>>,
    /// The number of members, and above it [`MAY_HAVE_RESETS`] and [`MemberBlock::written`].
    counts: u32,
}

#[derive(Clone, Debug)]
pub(crate) struct Unpacked<V> {
    name: Name,
    member: Member<V>,
}

/// The position of a member in a block.
#[derive(Clone, Debug)]
pub(super) enum BlockPosition {
    Record(Range<usize>),
    Other(usize),
    Absent,
}

/// A reference to a member in a table.
#[derive(Debug)]
pub(crate) enum MemberRef<'a, V> {
    Packed(PackedRecord<'a>, &'a PackedHeader),
    Unpacked(&'a Unpacked<V>),
}

impl<V> Clone for MemberRef<'_, V> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<V> Copy for MemberRef<'_, V> {}

/// The members of a block that an iteration has not reached yet.
#[derive(Clone)]
pub(super) struct BlockMembers<'a, V> {
    records: &'a [u8],
    others: &'a [Unpacked<V>],
    header: &'a PackedHeader,
}

impl<'a, V> BlockMembers<'a, V> {
    pub(super) fn none(header: &'a PackedHeader) -> BlockMembers<'a, V> {
        BlockMembers { records: &[], others: &[], header }
    }
}

impl<'a, V> Iterator for BlockMembers<'a, V> {
    type Item = MemberRef<'a, V>;

    #[inline(always)]
    fn next(&mut self) -> Option<MemberRef<'a, V>> {
        if self.records.is_empty() {
            return self.others.split_off_first().map(MemberRef::Unpacked);
        }
        let (record, end) = PackedRecord::at(self.records, 1);
        self.records = &self.records[end..];
        Some(MemberRef::Packed(record, self.header))
    }
}

impl<'a, V: Value> MemberRef<'a, V> {
    #[inline(always)]
    pub(crate) fn name(self) -> &'a [u8] {
        match self {
            MemberRef::Packed(record, _) => record.name(),
            MemberRef::Unpacked(other) => &other.name,
        }
    }

    pub(crate) fn member(self) -> Cow<'a, Member<V>> {
        match self {
            MemberRef::Packed(record, header) => Cow::Owned(record.body().member(header)),
            MemberRef::Unpacked(other) => Cow::Borrowed(&other.member),
        }
    }

    /// Visits the tags of all dots, without decoding the value.
    pub(crate) fn for_each_tag(self, mut visit: impl FnMut(Tag)) {
        match self {
            MemberRef::Packed(record, header) => record.body().for_each_tag(header, visit),
            MemberRef::Unpacked(other) => other.member.dots().iter().for_each(|it| visit(it.tag())),
        }
    }

    /// Whether the member is a record with dead dots or a partly reset value.
    #[inline]
    pub(crate) fn has_packed_resets(self) -> bool {
        matches!(self, MemberRef::Packed(record, _) if record.body().has_resets())
    }

    pub(super) fn copied(self) -> (Name, Member<V>) {
        (Name::from_slice(self.name()), self.member().into_owned())
    }

    /// The value, packed or not, as it is stored.
    #[inline]
    pub(crate) fn value(self) -> Either<PackedValue<'a>, &'a V> {
        match self {
            MemberRef::Packed(record, _) => Left(record.body().value()),
            MemberRef::Unpacked(other) => Right(&other.member.value),
        }
    }

    /// The value: an [`Unpacker`] if it is packed, and otherwise the value itself.
    pub(crate) fn unpacker(self) -> Either<Unpacker<'a>, &'a V> {
        match self {
            MemberRef::Packed(record, header) => Left(record.body().unpacker(header)),
            MemberRef::Unpacked(other) => Right(&other.member.value),
        }
    }

    /// The heap bytes of the name and the value, unless they are stored in the block.
    pub(crate) fn spilled_bytes(self) -> usize {
        match self {
            MemberRef::Packed(..) => 0,
            MemberRef::Unpacked(other) => other.name.heap_bytes() + other.member.value.heap_bytes(),
        }
    }

    /// The decoded value.
    pub(crate) fn unpacked(self) -> Cow<'a, V> {
        self.unpacker().either(|packed| Cow::Owned(V::unpack(&packed)), Cow::Borrowed)
    }

    pub(crate) fn deadline_ms(self) -> Option<u64> {
        match self {
            MemberRef::Packed(record, header) => record.body().deadline_ms::<V>(header),
            MemberRef::Unpacked(other) => other.member.deadline_ms(),
        }
    }
}

impl<V: Value> MemberBlock<V> {
    /// Finds the member whose name has this hash and satisfies `is_it`.
    #[inline]
    pub(crate) fn find(&self, hash: u64, is_it: impl Fn(&[u8]) -> bool) -> BlockPosition {
        // Each record tells where the next one begins, so their cache misses would not overlap.
        self.load();
        let (records, wanted, mut at) = (&*self.records, hash_byte(hash), 0);
        while at < records.len() {
            let end = part_at(records, at + 1).end;
            if records[at] == wanted && is_it(PackedRecord::at(records, at + 1).0.name()) {
                return BlockPosition::Record(at..end);
            }
            at = end;
        }
        let other = self.others().iter().position(|other| is_it(&other.name));
        other.map_or(BlockPosition::Absent, BlockPosition::Other)
    }

    #[inline]
    pub(super) fn load(&self) {
        prefetch(&*self.records);
    }

    pub(crate) fn len(&self) -> usize {
        (self.counts % (1 << LEN_BITS)) as usize
    }

    /// The time of the table at the last write to this block, modulo [`TIMES`] (see `stamps`).
    pub(super) fn written(&self) -> u64 {
        (self.counts >> TIME_SHIFT).into()
    }

    pub(super) fn set_written(&mut self, time: u64) {
        self.counts = (time as u32) << TIME_SHIFT | (self.counts % (1 << TIME_SHIFT));
    }

    pub(crate) fn get<'a>(
        &'a self,
        position: &BlockPosition,
        header: &'a PackedHeader,
    ) -> Option<MemberRef<'a, V>> {
        match position {
            BlockPosition::Record(span) => {
                Some(MemberRef::Packed(PackedRecord::at(&self.records, span.start + 1).0, header))
            }
            BlockPosition::Other(at) => self.others().get(*at).map(MemberRef::Unpacked),
            BlockPosition::Absent => None,
        }
    }

    /// Returns the member at a position for a change. An unpacked member is moved out, so the
    /// caller has to put it back or remove it.
    pub(crate) fn open(
        &mut self,
        position: &BlockPosition,
        header: &PackedHeader,
    ) -> Option<Member<V>> {
        match position {
            BlockPosition::Other(at) => {
                self.others.as_mut()?.get_mut(*at).map(|other| std::mem::take(&mut other.member))
            }
            _ => self.get(position, header).map(|member| member.member().into_owned()),
        }
    }

    #[inline]
    pub(crate) fn iter<'a>(&'a self, header: &'a PackedHeader) -> BlockMembers<'a, V> {
        BlockMembers { records: &self.records, others: self.others(), header }
    }

    /// A block with copies of these records.
    pub(super) fn of_records(records: PackedRecords<'_>) -> MemberBlock<V> {
        let (mut bytes, mut at) = (Scratch::new(), records.at);
        let counts = records.len() as u32 | MAY_HAVE_RESETS;
        for _ in 0..records.len() {
            let (record, end) = PackedRecord::at(records.block, at);
            bytes.push(hash_byte(hash_name(record.name())));
            bytes.extend_from_slice(&records.block[at..end]);
            at = end;
        }
        MemberBlock { records: SlimBytes::new(bytes.as_slice().into()), others: None, counts }
    }

    /// Adds a member, or replaces the one at `position`.
    pub(crate) fn put(
        &mut self,
        position: &BlockPosition,
        hash: u64,
        name: &[u8],
        member: Member<V>,
        header: &mut PackedHeader,
    ) {
        let record = encode(hash, name, &member, header).or_else(|| {
            let before = header.replicas.len();
            member.value.for_each_writer(&mut |writer| _ = header.index_for(writer));
            (header.replicas.len() > before).then(|| encode(hash, name, &member, header))?
        });
        if V::IS_MAP && member.packs_resets() {
            self.counts |= MAY_HAVE_RESETS;
        }
        if let (Some(record), BlockPosition::Record(span)) = (&record, position) {
            return self.records.splice(span.clone(), record);
        }
        if let (None, BlockPosition::Other(at)) = (&record, position)
            && let Some(other) = self.others.as_mut().and_then(|others| others.get_mut(*at))
        {
            other.member = member;
            return;
        }
        self.remove(position);
        self.counts += 1;
        match record {
            Some(record) => self.records.append(&record),
            None => self.add_other(Unpacked { name: Name::from_slice(name), member }),
        }
    }

    /// Implements [`MemberTable::replace_dot`](super::MemberTable::replace_dot).
    #[inline]
    pub(super) fn replace_dot(
        &mut self,
        position: &BlockPosition,
        new: PackedDot,
        base: Stamp,
    ) -> Option<()> {
        let BlockPosition::Record(span) = position else { return None };
        let mut dot = Scratch::new();
        let edit =
            record::renew(&self.records, span.start + 1, &mut dot, (new, base), |_, _, _| Some(()));
        let (len, old) = edit?;
        self.records[span.start + 1] = len;
        self.records.splice(old, &dot);
        Some(())
    }

    /// Replaces a count that the record at a position has. Returns `None` if nothing has changed.
    #[inline]
    pub(super) fn put_count(
        &mut self,
        position: &BlockPosition,
        known: &PackedCount,
        new: NewCount,
    ) -> Option<()> {
        let BlockPosition::Record(span) = position else { return None };
        if known.overwrite(&mut self.records[span.clone()], new).is_none() {
            let (record, mut room) = (PackedRecord::at(&self.records, span.start + 1).0, ROOM);
            let changed = record.with_count(known, new, &mut room)?;
            self.records.splice(span.start + 1..span.end, changed);
        }
        Some(())
    }

    pub(crate) fn remove(&mut self, position: &BlockPosition) {
        if !matches!(position, BlockPosition::Absent) {
            self.counts -= 1;
        }
        match position {
            BlockPosition::Record(span) => self.records.splice(span.clone(), &[]),
            BlockPosition::Other(at) => {
                if let Some(others) = &mut self.others {
                    others.remove(*at);
                    self.others.take_if(|others| others.is_empty());
                }
            }
            BlockPosition::Absent => {}
        }
    }

    /// Moves the members whose hashes satisfy `is_out` into a new block.
    pub(crate) fn split_off(&mut self, is_out: impl Fn(u64) -> bool) -> MemberBlock<V> {
        let (mut kept, mut out) = (Vec::new(), MemberBlock::default());
        let (mut out_records, mut at) = (Vec::new(), 0);
        while at < self.records.len() {
            let (record, end) = PackedRecord::at(&self.records, at + 1);
            let is_out = is_out(hash_name(record.name()));
            out.counts += u32::from(is_out);
            let part = if is_out { &mut out_records } else { &mut kept };
            part.extend_from_slice(&self.records[at..end]);
            at = end;
        }
        self.counts -= out.counts;
        out.counts |= self.counts & MAY_HAVE_RESETS;
        out.set_written(self.written());
        self.records = SlimBytes::new(kept.into());
        out.records = SlimBytes::new(out_records.into());
        if let Some(others) = self.others.take() {
            let is_out = |other: &Unpacked<V>| is_out(hash_name(&other.name));
            let (more, kept): (Vec<_>, _) = others.into_box().into_iter().partition(is_out);
            self.counts -= more.len() as u32;
            out.counts += more.len() as u32;
            self.join_others(kept);
            out.join_others(more);
        }
        out
    }

    /// Adds the members of another block.
    pub(crate) fn join(&mut self, other: MemberBlock<V>) {
        self.counts += other.len() as u32;
        self.counts |= other.counts & MAY_HAVE_RESETS;
        self.records.append(&other.records);
        self.join_others(other.others.map(|others| *others.into_box()).unwrap_or_default());
    }

    fn join_others(&mut self, more: Vec<Unpacked<V>>) {
        more.into_iter().for_each(|other| self.add_other(other));
    }

    fn add_other(&mut self, other: Unpacked<V>) {
        self.others.get_or_insert_with(|| SlimBox::new(Vec::with_capacity(1))).push(other);
    }

    /// Implements [`MemberTable::edit_partly_reset`](super::MemberTable::edit_partly_reset).
    pub(super) fn edit_partly_reset(
        &mut self,
        header: &mut PackedHeader,
        edit: impl Fn(&mut Member<V>),
    ) {
        if self.counts & MAY_HAVE_RESETS == 0 && self.others.is_none() {
            return;
        }
        let others = self.others.take().map(|others| *others.into_box()).unwrap_or_default();
        self.counts = (self.counts - others.len() as u32) & !MAY_HAVE_RESETS;
        let records = self.iter(header).filter(|it| it.has_packed_resets());
        let records: Vec<_> = records.map(MemberRef::copied).collect();
        let others = others.into_iter().map(|other| (other.name, other.member));
        for (name, mut member) in records.into_iter().chain(others) {
            edit(&mut member);
            let hash = hash_name(&name);
            self.put(&self.find(hash, |known| *known == *name), hash, &name, member, header);
        }
    }

    /// The heap bytes of the block, without those of unpacked names and values.
    pub(crate) fn heap_bytes(&self) -> usize {
        let others = self.others.as_ref().map_or(0, |others| {
            size_of::<Vec<Unpacked<V>>>() + others.capacity() * size_of::<Unpacked<V>>()
        });
        self.records.len() + others
    }

    fn others(&self) -> &[Unpacked<V>] {
        self.others.as_ref().map_or(&[], |others| others)
    }
}

fn hash_byte(hash: u64) -> u8 {
    (hash >> 56) as u8
}

/// Encodes the hash byte and the record of a member. Returns `None` if the record would be too
/// long, or if the member has no packed form.
fn encode<V: Value>(
    hash: u64,
    name: &[u8],
    member: &Member<V>,
    header: &mut PackedHeader,
) -> Option<Scratch> {
    for dot in member.dots().iter().filter(|it| it.is_live() || V::IS_MAP && it.is_plain_removal())
    {
        header.index_for(dot.replica)?;
    }
    let mut out = Scratch::new();
    out.push(hash_byte(hash));
    let body = |out: &mut Vec<u8>| body::append(out, name, member, header);
    record::append_up_to(RECORD_MAX, &mut out, name, |out| out.extend_from_slice(name), body)?;
    Some(out)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A large set has one block for every few members, so the size of the struct matters.
    #[test]
    fn a_block_takes_little_besides_its_members() {
        assert_eq!(size_of::<MemberBlock<()>>(), 24);
    }
}
