//! Long sequences, split into chunks that are each a small [`Packed`] collection.
//!
//! Chunks are grouped into runs of up to [`RUN_CHUNKS`], so that a write or a search visits few of
//! them: a million members take about a hundred runs. A search by index starts at the nearer end.
//!
//! Chunks hold no tombstones. So they are a whole sequence only on a node without peers, and
//! otherwise its live members ([`ChunkedSeries`]).

mod chunk;
mod finger;
mod oldest;
mod series;
mod values;

use chunk::SequenceChunk;
pub(crate) use series::ChunkedSeries;

use super::{Packed, plain_bytes};
use crate::collection::tracking::DeltaTracking;
use crate::collection::{Member, Ordered, Value};
use headcount_base::{Name, Replica, Stamp, Tag};
use std::borrow::Borrow;
use std::collections::VecDeque;
use std::ops::Deref;

const RUN_CHUNKS: usize = 128;
/// The maximum number of members in a chunk. Only a chunk with a single member exceeds
/// `CHUNK_BYTES`.
const CHUNK_MEMBERS: usize = 64;
const CHUNK_BYTES: usize = 2 << 10;

pub(in crate::collection) const REWRITTEN: usize = usize::MAX;

/// A long sequence without tombstones and deadlines.
#[derive(Clone, Debug)]
pub struct Chunked<V> {
    pub(in crate::collection) created: Stamp,
    pub(in crate::collection) len: usize,
    pub(in crate::collection) runs: VecDeque<ChunkRun<V>>,
    /// `None` if neither peers nor a log receive changes. The names of changed members are not
    /// recorded, because their stamps identify them.
    pub(in crate::collection) tracking: Option<Box<DeltaTracking>>,
    /// The number of members that were removed since the last delta, each of which the log records.
    /// It is [`REWRITTEN`] if the log has recorded the removal of the whole key instead.
    pub(in crate::collection) removals: usize,
}

#[derive(Clone, Debug)]
pub(in crate::collection) struct ChunkRun<V> {
    pub(in crate::collection) len: usize,
    /// A lower bound of the stamps in the run.
    earliest: Stamp,
    /// An upper bound of the stamps in the run.
    pub(in crate::collection) latest: Stamp,
    pub(in crate::collection) chunks: VecDeque<SequenceChunk<V>>,
}

/// The position of a member in a chunked sequence, or of the gap between two members.
#[derive(Clone, Copy, Debug)]
pub(in crate::collection) struct ChunkedPosition {
    run: usize,
    chunk: usize,
    at: usize,
}

impl<V: Value> Ordered for Chunked<V> {
    fn count(&self) -> usize {
        self.len
    }

    fn name_at(&self, index: usize) -> Option<Name> {
        let position = self.position(index)?;
        self.chunk(position)?.name_at(position.at)
    }
}

impl<V: Value> Chunked<V> {
    /// Creates a sequence of these members. Returns `None` if a chunk cannot hold one of them.
    pub(in crate::collection) fn new(
        created: Stamp,
        tracking: Option<Box<DeltaTracking>>,
        members: impl Iterator<Item = (impl Deref<Target = [u8]>, impl Borrow<Member<V>>)>,
    ) -> Option<Chunked<V>> {
        let mut all = Chunked { created, len: 0, runs: VecDeque::new(), tracking, removals: 0 };
        for (name, member) in members {
            let (tag, bytes) = plain_bytes(member.borrow())?;
            all.put(all.end(), tag, &name, &bytes).then_some(())?;
        }
        Some(all)
    }

    /// Estimates the heap bytes of all chunks from a sample of the first ones.
    pub(in crate::collection) fn chunk_bytes(&self) -> usize {
        const SAMPLE: usize = 5;
        let chunks: usize = self.runs.iter().map(|run| run.chunks.len()).sum();
        let sample: usize = self.chunks().take(SAMPLE).map(SequenceChunk::heap_bytes).sum();
        self.runs.capacity() * size_of::<ChunkRun<V>>()
            + chunks * size_of::<SequenceChunk<V>>()
            + sample * chunks / chunks.clamp(1, SAMPLE)
    }

    pub(in crate::collection) fn chunks(&self) -> impl Iterator<Item = &SequenceChunk<V>> {
        self.runs.iter().flat_map(|run| &run.chunks)
    }

    pub(in crate::collection) fn members(&self) -> impl Iterator<Item = (Name, Member<V>)> {
        self.chunks().flat_map(SequenceChunk::iter)
    }

    /// Removes the member at `index`, which is at an end of the sequence. Removes its whole chunk
    /// if that has no more than `most` members.
    pub(in crate::collection) fn drop_chunk_or(&mut self, index: usize, most: usize) {
        let Some(position) = self.position(index) else { return };
        let run = &mut self.runs[position.run];
        let len = run.chunks[position.chunk].len();
        if len > most {
            return self.take(position);
        }
        run.chunks[position.chunk].len = 0;
        run.len -= len;
        self.len -= len;
        self.drop_if_empty(position);
    }

    /// The latest stamp that `me` has written. The search begins with the newest chunks, so that it
    /// can skip most others.
    pub(in crate::collection) fn latest_of(&self, me: Replica) -> Stamp {
        let mut latest = Stamp::NEVER;
        for run in self.runs.iter().max_by_key(|run| run.latest).into_iter().chain(&self.runs) {
            let newest = run.chunks.iter().max_by_key(|chunk| chunk.latest);
            for chunk in newest.into_iter().chain(&run.chunks) {
                if chunk.latest > latest {
                    latest = latest.max(chunk.members.latest_of(me));
                }
            }
        }
        latest
    }

    /// The position of the member at an index.
    pub(in crate::collection) fn position(&self, index: usize) -> Option<ChunkedPosition> {
        let (run, index) = find(&self.runs, index, self.len, |run| run.len)?;
        let (chunks, len) = (&self.runs[run].chunks, self.runs[run].len);
        let (chunk, at) = find(chunks, index, len, SequenceChunk::len)?;
        // The chunks at the ends are mostly in the cache.
        if (1..chunks.len() - 1).contains(&chunk) {
            chunks[chunk].load(at + 1);
        }
        Some(ChunkedPosition { run, chunk, at })
    }

    /// The position after the last member.
    pub(in crate::collection) fn end(&self) -> ChunkedPosition {
        let run = self.runs.len().saturating_sub(1);
        let chunks = self.runs.back().map(|run| &run.chunks);
        let chunk = chunks.map_or(0, |chunks| chunks.len() - 1);
        let at = chunks.and_then(VecDeque::back).map_or(0, SequenceChunk::len);
        ChunkedPosition { run, chunk, at }
    }

    /// The position at which a name is or belongs, and whether the sequence has that member.
    pub(in crate::collection) fn position_of(&self, name: &[u8]) -> (ChunkedPosition, bool) {
        let mut position = self.end();
        let Some(last) = self.chunk(position) else { return (position, false) };
        let is_before = |chunk: &SequenceChunk<V>| *chunk.floor <= *name;
        // Most names are near an end.
        if !is_before(last) {
            position = ChunkedPosition { run: 0, chunk: 0, at: 0 };
            if self.next_chunk(position).and_then(|it| self.chunk(it)).is_some_and(is_before) {
                let runs = self.runs.partition_point(|it| it.chunks.front().is_some_and(is_before));
                position.run = runs.saturating_sub(1);
                let chunks = self.runs[position.run].chunks.partition_point(is_before);
                position.chunk = chunks.saturating_sub(1);
                self.chunk(position).into_iter().for_each(|chunk| chunk.load(chunk.len()));
            }
        }
        let found = self.runs[position.run].chunks[position.chunk].search(name);
        let (Ok(at) | Err(at)) = found;
        (ChunkedPosition { at, ..position }, found.is_ok())
    }

    pub(in crate::collection) fn member(&self, position: ChunkedPosition) -> Option<Member<V>> {
        self.chunk(position)?.member_at(position.at)
    }

    /// The start of the chunk after the one at `position`.
    fn next_chunk(&self, position: ChunkedPosition) -> Option<ChunkedPosition> {
        let next = [(position.run, position.chunk + 1), (position.run + 1, 0)];
        let mut next = next.into_iter().map(|(run, chunk)| ChunkedPosition { run, chunk, at: 0 });
        next.find(|next| self.chunk(*next).is_some())
    }

    /// Whether a position is in the first chunk or in the last one.
    fn is_at_end(&self, position: ChunkedPosition) -> bool {
        (position.run, position.chunk) == (0, 0) || self.next_chunk(position).is_none()
    }

    fn chunk(&self, position: ChunkedPosition) -> Option<&SequenceChunk<V>> {
        self.runs.get(position.run)?.chunks.get(position.chunk)
    }

    /// Inserts a member that was written with `tag`. Returns false if it is too long.
    pub(in crate::collection) fn put(
        &mut self,
        position: ChunkedPosition,
        tag: Tag,
        name: &[u8],
        bytes: &[u8],
    ) -> bool {
        let with_room = |all: &Self, position| all.with_room(position, tag.replica, bytes.len());
        let position = with_room(self, position).unwrap_or_else(|| {
            let position = self.split_chunk(position);
            with_room(self, position).unwrap_or_else(|| self.add_chunk(position, tag.stamp))
        });
        let expected = if self.is_at_end(position) { self.len } else { 0 };
        let chunk = &mut self.runs[position.run].chunks[position.chunk];
        let is_in = chunk.put(position.at, (tag, name, bytes), expected);
        match is_in {
            true => self.note_added(position, name, tag.stamp),
            false => self.drop_if_empty(position),
        }
        is_in
    }

    /// The gap at `position` in a chunk that has room for a value of this writer and length.
    fn with_room(
        &self,
        position: ChunkedPosition,
        by: Replica,
        len: usize,
    ) -> Option<ChunkedPosition> {
        let has_room = |position: &ChunkedPosition| {
            self.chunk(*position).is_some_and(|chunk| {
                chunk.unpacked.is_none()
                    && chunk.len() < CHUNK_MEMBERS
                    && chunk.used_bytes() + len <= CHUNK_BYTES
                    && chunk.members.has_room_for(by)
            })
        };
        Some(position).filter(has_room).or_else(|| self.in_neighbour(position).filter(has_room))
    }

    /// Adds a member in a chunk of its own.
    #[cold]
    fn put_unpacked(&mut self, name: &[u8], member: Member<V>) {
        let stamp = member.max_stamp();
        let position = self.split_chunk(self.position_of(name).0);
        let position = self.add_chunk(position, stamp);
        let run = &mut self.runs[position.run];
        let chunk = &mut run.chunks[position.chunk];
        (run.earliest, chunk.earliest) = (Stamp::NEVER, Stamp::NEVER);
        chunk.unpacked = Some(Box::new((Name::from_slice(name), member)));
        self.note_added(position, name, stamp);
    }

    /// Records that the chunk at `position` has received a member with this name and stamp.
    fn note_added(&mut self, position: ChunkedPosition, name: &[u8], stamp: Stamp) {
        let run = &mut self.runs[position.run];
        let chunk = &mut run.chunks[position.chunk];
        (chunk.len, chunk.latest) = (chunk.len + 1, chunk.latest.max(stamp));
        (run.len, run.latest) = (run.len + 1, run.latest.max(stamp));
        (run.earliest, chunk.earliest) = (run.earliest.min(stamp), chunk.earliest.min(stamp));
        self.len += 1;
        if position.at == 0 {
            chunk.floor = Name::from_slice(name);
        }
        // Removals may have left the floor of the next chunk below this name.
        if position.at + 1 == chunk.len()
            && let Some(next) = self.next_chunk(position)
        {
            let next = &mut self.runs[next.run].chunks[next.chunk];
            if *next.floor <= *name {
                next.floor = next.name_at(0).unwrap_or_default();
            }
        }
    }

    /// If `position` is at an end of its chunk, returns the same gap in the adjacent chunk.
    fn in_neighbour(&self, position: ChunkedPosition) -> Option<ChunkedPosition> {
        let ChunkedPosition { run, chunk, at: 0 } = position else {
            return self
                .next_chunk(position)
                .filter(|_| self.chunk(position).is_some_and(|it| it.len() == position.at));
        };
        let (run, chunk) = match chunk.checked_sub(1) {
            Some(chunk) => (run, chunk),
            None => (run.checked_sub(1)?, self.runs[run - 1].chunks.len() - 1),
        };
        Some(ChunkedPosition { run, chunk, at: self.runs[run].chunks[chunk].len() })
    }

    /// Frees the unused bytes of the chunk at `position`, and splits it if the position is between
    /// two of its members. Returns the same gap.
    fn split_chunk(&mut self, position: ChunkedPosition) -> ChunkedPosition {
        let ChunkedPosition { run, chunk, at } = position;
        let Some(parted) = self.runs.get_mut(run) else { return position };
        let left = &mut parted.chunks[chunk];
        left.trim();
        if !(1..left.len()).contains(&at) {
            return position;
        }
        let right = SequenceChunk::of((left.earliest, left.latest), left.members.split_off(at));
        left.len -= right.len;
        parted.chunks.insert(chunk + 1, right);
        if parted.chunks.len() <= RUN_CHUNKS {
            return position;
        }
        let second = ChunkRun::of(parted.chunks.split_off(RUN_CHUNKS / 2));
        parted.len -= second.len;
        self.runs.insert(run + 1, second);
        let in_second = chunk.checked_sub(RUN_CHUNKS / 2);
        in_second.map_or(position, |chunk| ChunkedPosition { run: run + 1, chunk, at })
    }

    /// Inserts an empty chunk at `position`, which is at an end of its chunk. Returns the position
    /// of the new chunk.
    fn add_chunk(&mut self, position: ChunkedPosition, created: Stamp) -> ChunkedPosition {
        let (mut run, mut chunk) = (position.run, position.chunk + usize::from(position.at > 0));
        if self.runs.get(run).is_none_or(|run| run.chunks.len() >= RUN_CHUNKS) {
            (run, chunk) = self.add_run(run, chunk);
        }
        let members = Packed::new(created, false);
        self.runs[run].chunks.insert(chunk, SequenceChunk::of((created, created), members));
        ChunkedPosition { run, chunk, at: 0 }
    }

    /// Makes room for a chunk in a run that is full. Returns the run and the index for the chunk.
    fn add_run(&mut self, run: usize, chunk: usize) -> (usize, usize) {
        if let Some(before) = run.checked_sub(1).filter(|_| chunk == 0)
            && self.runs[before].chunks.len() < RUN_CHUNKS
        {
            return (before, self.runs[before].chunks.len());
        }
        let Some(left) = self.runs.get_mut(run) else {
            self.runs.push_back(ChunkRun::of(VecDeque::new()));
            return (run, 0);
        };
        let right = ChunkRun::of(left.chunks.split_off(chunk));
        left.len -= right.len;
        let run = run + usize::from(chunk > 0);
        match (chunk, right.len) {
            // All chunks of the run come after the new one.
            (0, _) => self.runs.insert(run + 1, right),
            (_, 0) => self.runs.insert(run, right),
            _ => {
                self.runs.insert(run, right);
                self.runs.insert(run, ChunkRun::of(VecDeque::new()));
            }
        }
        (run, 0)
    }

    /// Removes the member at a position.
    pub(in crate::collection) fn take(&mut self, position: ChunkedPosition) {
        self.take_several(position, 1);
    }

    /// Removes consecutive members of one chunk.
    fn take_several(&mut self, position: ChunkedPosition, count: usize) {
        let is_at_end = self.is_at_end(position);
        let run = &mut self.runs[position.run];
        run.chunks[position.chunk].remove(position.at..position.at + count, is_at_end);
        run.len -= count;
        self.len -= count;
        self.drop_if_empty(position);
    }

    fn drop_if_empty(&mut self, position: ChunkedPosition) {
        let run = &mut self.runs[position.run];
        if run.chunks[position.chunk].len == 0 {
            run.chunks.remove(position.chunk);
        }
        if run.chunks.is_empty() {
            self.runs.remove(position.run);
        }
    }
}

impl<V: Value> ChunkRun<V> {
    fn of(chunks: VecDeque<SequenceChunk<V>>) -> ChunkRun<V> {
        ChunkRun {
            len: chunks.iter().map(SequenceChunk::len).sum(),
            earliest: chunks.iter().map(|chunk| chunk.earliest).min().unwrap_or(Stamp(u64::MAX)),
            latest: chunks.iter().map(|chunk| chunk.latest).max().unwrap_or_default(),
            chunks,
        }
    }
}

/// Returns which of `parts` has the member at `index`, and the member's index within that part.
/// `len` is the number of members in all parts. The search starts at the nearer end.
fn find<T>(
    parts: &VecDeque<T>,
    index: usize,
    len: usize,
    len_of: impl Fn(&T) -> usize,
) -> Option<(usize, usize)> {
    if index < len / 2 {
        let mut left = index;
        for (at, part) in parts.iter().enumerate() {
            match left.checked_sub(len_of(part)) {
                Some(rest) => left = rest,
                None => return Some((at, left)),
            }
        }
        return None;
    }
    let mut start = if index < len { len } else { return None };
    parts.iter().enumerate().rev().find_map(|(at, part)| {
        start -= len_of(part);
        Some((at, index.checked_sub(start)?))
    })
}
