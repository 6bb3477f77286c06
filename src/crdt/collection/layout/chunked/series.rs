//! Chunks as the [`Series`] of a sequence in its full form, whose tombstones are stored apart.

use super::super::{Packed, Series};
use super::finger::Finger;
use super::{ChunkRun, Chunked, ChunkedPosition, SequenceChunk};
use crate::collection::{Member, Value};
use crate::{Expiry, ReplicaMap};
use headcount_base::{Name, Replica, Stamp};

/// All live members of a sequence, in the order of their names.
#[derive(Clone, Debug)]
pub struct ChunkedSeries<V> {
    pub(super) all: Chunked<V>,
    /// A lower bound of the stamps of each writer.
    pub(super) earliest: ReplicaMap<Stamp>,
    /// No name is higher, so an element that is pushed on the right needs no search.
    ceiling: Name,
    finger: Finger,
}

impl<V> Default for ChunkedSeries<V> {
    fn default() -> Self {
        let (created, runs) = Default::default();
        let all = Chunked { created, len: 0, runs, tracking: None, removals: 0 };
        let (earliest, ceiling, finger) = Default::default();
        ChunkedSeries { all, earliest, ceiling, finger }
    }
}

impl<V> ChunkedSeries<V> {
    /// The members, for access by index.
    pub(crate) fn in_order(&self) -> &Chunked<V> {
        &self.all
    }
}

impl<V: Value> ChunkedSeries<V> {
    /// The position at which a name is or belongs, and whether the sequence has that member.
    fn search(&self, name: &[u8]) -> (ChunkedPosition, bool) {
        match *name > *self.ceiling {
            true => (self.all.end(), false),
            false => self.finger.search(&self.all, name),
        }
    }

    pub(super) fn clear_if_empty(&mut self) {
        if self.all.len == 0 {
            *self = ChunkedSeries::default();
        }
    }
}

impl<V: Value + AsRef<[u8]>> ChunkedSeries<V> {
    /// Adds a new member at the position that a search has found.
    fn insert(&mut self, position: ChunkedPosition, name: &[u8], member: &Member<V>) {
        member.dots().iter().for_each(|dot| note_stamp(&mut self.earliest, dot.replica, dot.stamp));
        let put = |tag| self.all.put(position, tag, name, member.value.as_ref());
        if !member.only_tag().is_some_and(put) {
            self.all.put_unpacked(name, member.clone());
        }
        if *name > *self.ceiling {
            self.ceiling = Name::from_slice(name);
        }
    }
}

fn note_stamp(earliest: &mut ReplicaMap<Stamp>, writer: Replica, stamp: Stamp) {
    let known = earliest.get_or_insert_with(writer, || stamp);
    *known = stamp.min(*known);
}

impl<V: Value + AsRef<[u8]>> Series<V> for ChunkedSeries<V> {
    fn takes(_name: &[u8]) -> bool {
        true
    }

    fn len(&self) -> usize {
        self.all.len
    }

    fn contains(&self, name: &[u8]) -> bool {
        self.search(name).1
    }

    fn get(&self, name: &[u8]) -> Option<Member<V>> {
        let (position, true) = self.search(name) else { return None };
        self.all.member(position)
    }

    fn put(&mut self, name: &[u8], member: Member<V>) {
        let (mut position, is_in) = self.search(name);
        if is_in {
            self.all.take(position);
            position = self.search(name).0;
        }
        self.insert(position, name, &member);
    }

    fn put_later(&mut self, name: &[u8], member: &Member<V>, _: impl FnOnce(&Member<V>)) -> bool {
        let (position, false) = self.search(name) else { return false };
        self.insert(position, name, member);
        true
    }

    fn adopt(&mut self, packed: &Packed<V>) -> bool {
        let (mut earliest, mut latest) = (ReplicaMap::default(), Stamp::NEVER);
        for record in packed.records() {
            let dot = record.body().only_dot(packed.created());
            let Some(dot) = dot.filter(|dot| dot.expiry == Expiry::NONE) else { return false };
            note_stamp(&mut earliest, packed.replica(dot.by.into()), dot.stamp);
            latest = latest.max(dot.stamp);
        }
        if !packed.is_empty() {
            let first = earliest.tags().map(|tag| tag.stamp).min().unwrap_or_default();
            let chunk = SequenceChunk::of((first, latest), packed.clone());
            self.ceiling = chunk.name_at(packed.len() - 1).unwrap_or_default();
            self.all.runs = [ChunkRun::of([chunk].into())].into();
            (self.all.len, self.earliest) = (packed.len(), earliest);
        }
        true
    }

    fn remove(&mut self, name: &[u8]) {
        if let (position, true) = self.search(name) {
            self.all.take(position);
        }
        self.clear_if_empty();
    }

    fn iter(&self) -> impl Iterator<Item = (Name, Member<V>)> {
        self.all.members()
    }

    fn iter_from(&self, name: &[u8]) -> impl Iterator<Item = (Name, Member<V>)> {
        let first = self.search(name).0;
        let chunks = self.all.runs.range(first.run..).flat_map(|run| &run.chunks);
        chunks.skip(first.chunk).flat_map(SequenceChunk::iter).skip(first.at)
    }

    fn partly_reset(&self) -> Vec<Name> {
        let unpacked = self.all.chunks().filter_map(|chunk| chunk.unpacked.as_deref());
        unpacked.map(|(name, _)| name.clone()).collect()
    }

    fn take_covered(
        &mut self,
        vector: &ReplicaMap<Stamp>,
        taken: impl FnMut(&[u8], &Member<V>),
    ) -> bool {
        self.covered_by(vector).map(|covered| self.take_all(&covered, taken)).is_some()
    }

    fn may_have_covered(&self, vector: &ReplicaMap<Stamp>) -> bool {
        self.earliest.iter().any(|(writer, earliest)| vector.get(writer) >= Some(earliest))
    }

    fn drop_covered(&mut self, _index: &mut V::Index, vector: &ReplicaMap<Stamp>) -> bool {
        if !self.may_have_covered(vector) {
            return false;
        }
        for run in &mut self.all.runs {
            run.chunks.retain(|chunk| !chunk.is_covered_by(vector));
            *run = ChunkRun::of(std::mem::take(&mut run.chunks));
        }
        self.all.runs.retain(|run| run.len > 0);
        let len = self.all.runs.iter().map(|run| run.len).sum();
        if len == 0 {
            self.earliest = ReplicaMap::default();
        }
        std::mem::replace(&mut self.all.len, len) > len
    }

    /// A chunk lists every writer that it has ever had, so all chunks are built again.
    fn drop_writers(&mut self, _index: &mut V::Index, _is_gone: &dyn Fn(Replica) -> bool) {
        let before = std::mem::take(self);
        before.iter().for_each(|(name, member)| self.put(&name, member));
    }

    fn value_bytes(&self) -> usize {
        self.all.values(0..self.all.len).map(<[u8]>::len).sum()
    }

    #[inline]
    fn load(&self) {
        self.earliest.load();
        self.all.chunks().take(1).for_each(|first| first.load(first.len()));
    }

    fn heap_bytes(&self) -> usize {
        self.all.chunk_bytes() + self.earliest.heap_bytes()
    }
}
