//! The members of a table that share some bits of their hashes.

use super::super::super::Value;
use super::super::super::member::Member;
use super::super::record::Header;
use super::super::{PackedValue, Unpacker};
use super::record::{self, Record, mark_of};
use either::Either::{self, Left, Right};
use headcount_base::hash::hash_name;
use headcount_base::{Name, SlimBox, SlimBytes};
use std::borrow::Cow;
use std::ops::Range;
use std::slice;

/// A few members. Nearly all are records in one piece of memory.
#[derive(Clone, Debug)]
pub(super) struct Block<V> {
    records: SlimBytes,
    /// Members that are very long, or partly forgotten.
    others: Option<SlimBox<Vec<Unpacked<V>>>>,
    len: u32,
}

#[derive(Clone, Debug)]
pub struct Unpacked<V> {
    name: Name,
    member: Member<V>,
}

/// Where a block has a member.
#[derive(Clone, Debug)]
pub(super) enum Spot {
    Record(Range<usize>),
    Other(usize),
    Absent,
}

/// A member in a table.
#[derive(Debug)]
pub enum MemberRef<'a, V> {
    Packed(Record<'a>, &'a Header),
    Unpacked(&'a Unpacked<V>),
}

impl<V> Clone for MemberRef<'_, V> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<V> Copy for MemberRef<'_, V> {}

impl<'a, V: Value> MemberRef<'a, V> {
    pub fn name(self) -> &'a [u8] {
        match self {
            MemberRef::Packed(record, _) => record.name(),
            MemberRef::Unpacked(other) => &other.name,
        }
    }

    pub fn member(self) -> Cow<'a, Member<V>> {
        match self {
            MemberRef::Packed(record, header) => Cow::Owned(record.member(header)),
            MemberRef::Unpacked(other) => Cow::Borrowed(&other.member),
        }
    }

    /// The value in the form in which it is held.
    pub fn value(self) -> Either<PackedValue<'a>, &'a V> {
        match self {
            MemberRef::Packed(record, _) => Left(record.value()),
            MemberRef::Unpacked(other) => Right(&other.member.value),
        }
    }

    /// As [`MemberRef::value`], with what is needed to unpack the value.
    pub fn unpacker(self) -> Either<Unpacker<'a>, &'a V> {
        match self {
            MemberRef::Packed(record, header) => Left(record.parts(header).1),
            MemberRef::Unpacked(other) => Right(&other.member.value),
        }
    }

    /// Heap bytes of the name and the value, unless they are part of the block.
    pub fn spilled_bytes(self) -> usize {
        match self {
            MemberRef::Packed(..) => 0,
            MemberRef::Unpacked(other) => other.name.heap_bytes() + other.member.value.heap_bytes(),
        }
    }

    /// The value in its own type.
    pub fn unpacked(self) -> Cow<'a, V> {
        match self {
            MemberRef::Packed(record, header) => Cow::Owned(record.member::<V>(header).value),
            MemberRef::Unpacked(other) => Cow::Borrowed(&other.member.value),
        }
    }

    pub fn deadline_ms(self) -> Option<u64> {
        match self {
            MemberRef::Packed(record, header) => {
                Member::new(record.parts(header).0, V::default()).deadline_ms()
            }
            MemberRef::Unpacked(other) => other.member.deadline_ms(),
        }
    }
}

impl<V> Default for Block<V> {
    fn default() -> Self {
        Block { records: SlimBytes::default(), others: None, len: 0 }
    }
}

impl<V: Value> Block<V> {
    /// Finds the member whose name `is_it` accepts and has this hash.
    #[inline]
    pub fn find(&self, hash: u64, is_it: impl Fn(&[u8]) -> bool) -> Spot {
        if let Some(place) = Record::find(&self.records, mark_of(hash), &is_it) {
            return Spot::Record(place);
        }
        let other = self.others().iter().position(|other| is_it(&other.name));
        other.map_or(Spot::Absent, Spot::Other)
    }

    pub fn len(&self) -> usize {
        self.len as usize
    }

    pub fn get<'a>(&'a self, spot: &Spot, header: &'a Header) -> Option<MemberRef<'a, V>> {
        match spot {
            Spot::Record(place) => {
                Some(MemberRef::Packed(Record::at(&self.records, place.start).0, header))
            }
            Spot::Other(at) => self.others().get(*at).map(MemberRef::Unpacked),
            Spot::Absent => None,
        }
    }

    /// As [`Block::get`], but the member may be left without its contents.
    pub fn open(&mut self, spot: &Spot, header: &Header) -> Option<Member<V>> {
        match spot {
            Spot::Other(at) => {
                self.others_mut().get_mut(*at).map(|other| std::mem::take(&mut other.member))
            }
            _ => self.get(spot, header).map(|member| member.member().into_owned()),
        }
    }

    pub fn iter<'a>(&'a self, header: &'a Header) -> Members<'a, V> {
        Members { records: &self.records, next: 0, others: self.others().iter(), header }
    }

    /// Adds a member, or replaces the one at `spot`.
    pub fn put(
        &mut self,
        spot: &Spot,
        hash: u64,
        name: &[u8],
        member: Member<V>,
        header: &mut Header,
    ) {
        let record = record::encode(mark_of(hash), name, &member, header);
        if let (Some(record), Spot::Record(place)) = (&record, spot) {
            return self.splice(place.clone(), record);
        }
        self.remove(spot);
        self.len += 1;
        match record {
            Some(record) => self.splice(self.records.len()..self.records.len(), &record),
            None => self.join_others(vec![Unpacked { name: Name::from_slice(name), member }]),
        }
    }

    pub fn remove(&mut self, spot: &Spot) {
        if !matches!(spot, Spot::Absent) {
            self.len -= 1;
        }
        match spot {
            Spot::Record(place) => self.splice(place.clone(), &[]),
            Spot::Other(at) => {
                if let Some(others) = &mut self.others {
                    others.remove(*at);
                    self.others.take_if(|others| others.is_empty());
                }
            }
            Spot::Absent => {}
        }
    }

    /// Moves the members out of the block for whose hashes `is_out` holds.
    pub fn split_off(&mut self, is_out: impl Fn(u64) -> bool) -> Block<V> {
        let (mut kept, mut out) = (Vec::new(), Block::default());
        let (mut out_records, mut at) = (Vec::new(), 0);
        while at < self.records.len() {
            let (record, end) = Record::at(&self.records, at);
            let is_out = is_out(hash_name(record.name()));
            out.len += u32::from(is_out);
            let part = if is_out { &mut out_records } else { &mut kept };
            part.extend_from_slice(&self.records[at..end]);
            at = end;
        }
        self.len -= out.len;
        self.records = SlimBytes::new(kept.into());
        out.records = SlimBytes::new(out_records.into());
        if let Some(others) = self.others.take() {
            let is_out = |other: &Unpacked<V>| is_out(hash_name(&other.name));
            let (more, kept): (Vec<_>, _) = others.into_box().into_iter().partition(is_out);
            self.len -= more.len() as u32;
            out.len += more.len() as u32;
            self.join_others(kept);
            out.join_others(more);
        }
        out
    }

    /// Adds the members of another block.
    pub fn join(&mut self, other: Block<V>) {
        self.len += other.len;
        self.splice(self.records.len()..self.records.len(), &other.records);
        self.join_others(other.others.map(|others| *others.into_box()).unwrap_or_default());
    }

    fn join_others(&mut self, more: Vec<Unpacked<V>>) {
        if !more.is_empty() {
            self.others.get_or_insert_with(|| SlimBox::new(Vec::new())).extend(more);
        }
    }

    /// Takes out the members that are no records.
    pub fn take_others(&mut self) -> impl Iterator<Item = (Name, Member<V>)> + use<V> {
        let others = self.others.take().map(|others| *others.into_box()).unwrap_or_default();
        self.len -= others.len() as u32;
        others.into_iter().map(|other| (other.name, other.member))
    }

    /// Heap bytes of the block, without what the names and values hold that are no records.
    pub fn heap_bytes(&self) -> usize {
        let others = self.others.as_ref().map_or(0, |others| {
            size_of::<Vec<Unpacked<V>>>() + others.capacity() * size_of::<Unpacked<V>>()
        });
        self.records.len() + others
    }

    fn others(&self) -> &[Unpacked<V>] {
        self.others.as_ref().map_or(&[], |others| others)
    }

    fn others_mut(&mut self) -> &mut [Unpacked<V>] {
        self.others.as_mut().map_or(&mut [], |others| others)
    }

    /// Replaces a part of the records.
    fn splice(&mut self, place: Range<usize>, by: &[u8]) {
        if place.len() == by.len() {
            return self.records[place].copy_from_slice(by);
        }
        let mut records = std::mem::take(&mut self.records).into_box().into_vec();
        if place.start == records.len() {
            records.reserve_exact(by.len());
            records.extend_from_slice(by);
            self.records = SlimBytes::new(records.into());
            return;
        }
        let (before, end) = (records.len(), place.start + by.len());
        let len = before - place.len() + by.len();
        records.reserve_exact(len.saturating_sub(before));
        records.resize(len.max(before), 0);
        records.copy_within(place.end..before, end);
        records[place.start..end].copy_from_slice(by);
        records.truncate(len);
        self.records = SlimBytes::new(records.into());
    }
}

/// The members of a block.
#[derive(Debug)]
pub struct Members<'a, V> {
    records: &'a [u8],
    /// Where the next record begins.
    next: usize,
    others: slice::Iter<'a, Unpacked<V>>,
    header: &'a Header,
}

impl<V> Clone for Members<'_, V> {
    fn clone(&self) -> Self {
        Members { others: self.others.clone(), ..*self }
    }
}

impl<'a, V> Iterator for Members<'a, V> {
    type Item = MemberRef<'a, V>;

    #[inline]
    fn next(&mut self) -> Option<MemberRef<'a, V>> {
        if self.next == self.records.len() {
            return self.others.next().map(MemberRef::Unpacked);
        }
        let (record, end) = Record::at(self.records, self.next);
        self.next = end;
        Some(MemberRef::Packed(record, self.header))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A large set has such a block for each few members.
    #[test]
    fn a_block_takes_little_besides_its_members() {
        assert_eq!(size_of::<Block<()>>(), 24);
    }
}
