//! Long sequences, split into chunks that are each a small [`Packed`] collection.
//!
//! Chunks are grouped into runs of up to [`RUN_CHUNKS`], so that a write or a search visits few of
//! them: a million members take about a hundred runs. A search by index starts at the nearer end.
//!
//! This form cannot hold tombstones, so only nodes without peers use it.

mod changes;
mod members;
mod values;

use super::member::Member;
use super::tracking::DeltaTracking;
use super::{BLOCK_BYTES_MAX, Collection, Ordered, Packed, Sequence, Value, plain_bytes};
use headcount_base::{Name, Stamp, Tag};
use std::borrow::Borrow;
use std::cmp::Ordering;
use std::collections::VecDeque;
use std::ops::Deref;

const RUN_CHUNKS: usize = 128;
/// The maximum number of members in a chunk. Only a chunk with a single member exceeds
/// `CHUNK_BYTES`.
const CHUNK_MEMBERS: usize = 64;
const CHUNK_BYTES: usize = 2 << 10;

/// A chunked sequence that has shrunk to this length becomes a single block again.
const PACKED_AGAIN: usize = Packed::<()>::MAX_LEN / 4;

const REWRITTEN: usize = usize::MAX;

/// A long sequence without tombstones and deadlines.
#[derive(Clone, Debug)]
pub struct Chunked<V> {
    created: Stamp,
    len: usize,
    runs: VecDeque<ChunkRun<V>>,
    /// `None` if neither peers nor a log receive changes. The names of changed members are not
    /// recorded, because their stamps identify them.
    tracking: Option<Box<DeltaTracking>>,
    /// The number of members that were removed since the last delta, each of which the log records.
    /// It is [`REWRITTEN`] if the log has recorded the removal of the whole key instead.
    removals: usize,
}

#[derive(Clone, Debug)]
struct ChunkRun<V> {
    len: usize,
    /// An upper bound of the stamps in the run.
    latest: Stamp,
    chunks: VecDeque<SequenceChunk<V>>,
}

#[derive(Clone, Debug)]
struct SequenceChunk<V> {
    latest: Stamp,
    members: Packed<V>,
}

/// The position of a member in a chunked sequence, or of the gap between two members.
#[derive(Clone, Copy, Debug)]
struct ChunkedPosition {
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
        self.chunk(position)?.members.name_at(position.at)
    }
}

impl<V: Value> Chunked<V> {
    /// Creates a sequence of these members. Returns `None` if a chunk cannot hold one of them.
    fn new(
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

    /// Converts a collection into chunks. Returns `None` if it has tombstones, unsent changes or
    /// anything else that chunks cannot hold.
    pub fn of(full: &Collection<V>) -> Option<Chunked<V>> {
        let has_changes = full.tracking.as_ref().is_some_and(|known| !known.has_no_changes());
        if full.has_tombstones() || has_changes {
            return None;
        }
        let mut tracking = full.tracking.clone();
        tracking.iter_mut().for_each(|tracking| tracking.clear_sums());
        Chunked::new(full.created, tracking, full.in_order().into_iter())
    }

    /// Converts a packed collection into chunks. Returns `None` if several replicas have written
    /// one member.
    pub fn of_packed(packed: &Packed<V>) -> Option<Chunked<V>> {
        Chunked::new(packed.created(), packed.tracking(), packed.members())
    }

    /// Converts the sequence into a single block. Returns `None` unless it is so short that it will
    /// not outgrow the block soon.
    pub fn to_packed(&self) -> Option<Packed<V>> {
        let bytes = || self.chunks().map(|chunk| chunk.members.heap_bytes()).sum::<usize>();
        if self.len > PACKED_AGAIN || bytes() > BLOCK_BYTES_MAX / 2 {
            return None;
        }
        let mut packed = Packed::new(self.created, self.tracking.is_some());
        for (index, (name, member)) in self.members().enumerate() {
            let (tag, bytes) = plain_bytes(&member)?;
            packed.put_at(tag, index, &name, &bytes).then_some(())?;
        }
        if let Some(tracking) = &self.tracking {
            packed.set_tracking(tracking)?;
        }
        Some(packed)
    }

    /// Converts the sequence into its full form.
    pub fn to_collection(&self) -> Collection<V> {
        let mut full = Collection { created: self.created, ..Collection::default() };
        full.tracking.clone_from(&self.tracking);
        for (name, member) in self.members() {
            full.put(&name, member);
        }
        if let Some(tracking) = &mut full.tracking {
            self.unsent().for_each(|(name, _)| tracking.note(&name, usize::MAX));
        }
        full
    }

    /// The packed value of the member at an index.
    pub fn value_at(&self, index: usize) -> Option<&[u8]> {
        let position = self.position(index)?;
        self.runs[position.run].chunks[position.chunk].members.value_at(position.at)
    }

    /// The position of the member at an index.
    fn position(&self, index: usize) -> Option<ChunkedPosition> {
        let (run, index) = find(&self.runs, index, self.len, |run| run.len)?;
        let (chunks, len) = (&self.runs[run].chunks, self.runs[run].len);
        let (chunk, at) = find(chunks, index, len, |chunk| chunk.members.len())?;
        Some(ChunkedPosition { run, chunk, at })
    }

    /// The position after the last member.
    fn end(&self) -> ChunkedPosition {
        let run = self.runs.len().saturating_sub(1);
        let chunks = self.runs.back().map(|run| &run.chunks);
        let chunk = chunks.map_or(0, |chunks| chunks.len() - 1);
        let at = chunks.and_then(VecDeque::back).map_or(0, |chunk| chunk.members.len());
        ChunkedPosition { run, chunk, at }
    }

    /// The position at which a name is or belongs, and whether the sequence has that member.
    fn position_of(&self, name: &[u8]) -> (ChunkedPosition, bool) {
        let end = self.end();
        let last = self.len.checked_sub(1).and_then(|last| self.name_at(last));
        if last.is_none_or(|last| *last < *name) {
            return (end, false);
        }
        let is_before = |chunk: &SequenceChunk<V>| {
            let first = chunk.members.name_at(0);
            first.is_some_and(|first| *first <= *name)
        };
        let run = self.runs.partition_point(|run| run.chunks.front().is_some_and(is_before));
        let run = run.saturating_sub(1);
        let chunk = self.runs[run].chunks.partition_point(is_before).saturating_sub(1);
        let members = &self.runs[run].chunks[chunk].members;
        let orders = members.names().map(|known| (*known).cmp(name));
        let order = orders.enumerate().find(|(_, order)| order.is_ge());
        let (at, order) = order.unwrap_or((members.len(), Ordering::Greater));
        (ChunkedPosition { run, chunk, at }, order.is_eq())
    }

    fn member(&self, position: ChunkedPosition) -> Option<Member<V>> {
        self.chunk(position)?.members.members().nth(position.at).map(|(_, member)| member)
    }

    fn chunk(&self, position: ChunkedPosition) -> Option<&SequenceChunk<V>> {
        self.runs.get(position.run)?.chunks.get(position.chunk)
    }

    /// Inserts a member that was written with `tag`. Returns false if it is too long.
    fn put(&mut self, mut position: ChunkedPosition, tag: Tag, name: &[u8], bytes: &[u8]) -> bool {
        let has_room = |position: &ChunkedPosition| {
            self.chunk(*position).is_some_and(|SequenceChunk { members, .. }| {
                members.len() < CHUNK_MEMBERS
                    && members.heap_bytes() + bytes.len() <= CHUNK_BYTES
                    && members.has_room_for(tag.replica)
            })
        };
        if has_room(&position) {
            // The member fits into the chunk at its position.
        } else if let Some(before) = self.before(position).filter(has_room) {
            position = before;
        } else {
            position = self.add_chunk(position, tag.stamp);
        }
        let run = &mut self.runs[position.run];
        let chunk = &mut run.chunks[position.chunk];
        if !chunk.members.put_at(tag, position.at, name, bytes) {
            self.drop_if_empty(position);
            return false;
        }
        chunk.latest = chunk.latest.max(tag.stamp);
        run.latest = run.latest.max(tag.stamp);
        run.len += 1;
        self.len += 1;
        true
    }

    /// If `position` is at the start of a chunk, returns the end of the previous chunk.
    fn before(&self, position: ChunkedPosition) -> Option<ChunkedPosition> {
        let ChunkedPosition { run, chunk, at: 0 } = position else { return None };
        let (run, chunk) = match chunk.checked_sub(1) {
            Some(chunk) => (run, chunk),
            None => (run.checked_sub(1)?, self.runs[run - 1].chunks.len() - 1),
        };
        Some(ChunkedPosition { run, chunk, at: self.runs[run].chunks[chunk].members.len() })
    }

    /// Inserts an empty chunk at `position`, splitting the chunk there if necessary. Returns the
    /// position of the new chunk.
    fn add_chunk(&mut self, position: ChunkedPosition, created: Stamp) -> ChunkedPosition {
        let ChunkedPosition { mut run, mut chunk, at } = position;
        if let Some(parted) = self.runs.get_mut(run)
            && let Some(left) = parted.chunks.get_mut(chunk)
            && at > 0
        {
            let (latest, members) = (left.latest, left.members.split_off(at));
            chunk += 1;
            if !members.is_empty() {
                parted.chunks.insert(chunk, SequenceChunk { latest, members });
            }
        }
        if self.runs.get(run).is_none_or(|run| run.chunks.len() >= RUN_CHUNKS) {
            (run, chunk) = self.add_run(run, chunk);
        }
        let members = Packed::new(created, false);
        self.runs[run].chunks.insert(chunk, SequenceChunk { latest: created, members });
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
    fn take(&mut self, position: ChunkedPosition) {
        let run = &mut self.runs[position.run];
        run.chunks[position.chunk].members.remove_at(position.at);
        run.len -= 1;
        self.len -= 1;
        self.drop_if_empty(position);
    }

    fn drop_if_empty(&mut self, position: ChunkedPosition) {
        let run = &mut self.runs[position.run];
        if run.chunks[position.chunk].members.is_empty() {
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
            len: chunks.iter().map(|chunk| chunk.members.len()).sum(),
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
