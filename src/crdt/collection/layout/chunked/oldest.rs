//! Finds the members of a sequence up to a stamp of each writer.
//!
//! Each chunk and each run of chunks has bounds of its stamps, and the series knows up to which
//! stamp each writer's members are gone. So a search reads only the chunks that have stamps
//! between the last such search and this one.

use super::{Chunked, ChunkedSeries, SequenceChunk};
use crate::ReplicaMap;
use crate::collection::{Member, Value};
use headcount_base::{Stamp, Tag};
use smallvec::SmallVec;
use std::ops::{Range, RangeInclusive};

/// So many covered members are read although they are most of their sequence.
const READ_MAX: usize = 256;

/// A search for older members gives up after this many chunks besides those of the members to
/// remove. A queue needs one or two.
const OTHER_CHUNKS_MAX: usize = 6;
/// The number of members next to those to remove whose stamps narrow that search.
const NEIGHBOURS: usize = 8;

type Windows = SmallVec<RangeInclusive<Stamp>, 4>;

/// All members of a sequence up to a stamp of each of some writers.
#[derive(Debug, Default)]
pub(in crate::collection) struct OldestMembers {
    /// The last stamp of each writer.
    pub(in crate::collection) bounds: SmallVec<Tag, 4>,
    /// The indexes of the members, in ascending order.
    indexes: SmallVec<Range<usize>, 2>,
}

impl OldestMembers {
    fn covers(&self, tag: Tag) -> bool {
        self.bounds.iter().any(|bound| bound.replica == tag.replica && tag <= *bound)
    }

    fn add(&mut self, index: usize) {
        match self.indexes.last_mut() {
            Some(last) if last.end == index => last.end += 1,
            _ => self.indexes.push(index..index + 1),
        }
    }
}

impl<V: Value> ChunkedSeries<V> {
    /// Finds the members at `indexes` that `may_go`, and whose writers have no other members that
    /// are as old. `may_go` must accept all earlier tags of a writer if it accepts one. The search
    /// reads few other members, and so may miss some.
    pub(in crate::collection) fn oldest_among(
        &mut self,
        indexes: Range<usize>,
        may_go: impl Fn(Tag) -> bool,
    ) -> OldestMembers {
        let mut oldest = OldestMembers::default();
        let Some(tags) = self.all.tags(indexes.clone()) else { return oldest };
        // A member that was inserted among older ones would widen the search for all others.
        let limit = (tags.len() > 1).then(|| self.all.earliest_near(&indexes)).flatten();
        let may_go = |tag: Tag| may_go(tag) && limit.is_none_or(|limit| tag.stamp <= limit);
        // The first and the last tag of each writer.
        let mut spans = SmallVec::<(Tag, Tag), 4>::new();
        for tag in tags.iter().copied().filter(|tag| may_go(*tag)) {
            match spans.iter_mut().find(|(first, _)| first.replica == tag.replica) {
                Some((first, last)) => (*first, *last) = (tag.min(*first), tag.max(*last)),
                None => spans.push((tag, tag)),
            }
        }
        let windows = self.windows(spans.iter().map(|(_, last)| *last));
        let mut others = 0;
        for (start, chunk) in self.all.chunks_within(&windows) {
            others += usize::from(start >= indexes.end || start + chunk.len() <= indexes.start);
            if others > OTHER_CHUNKS_MAX {
                return oldest;
            }
            chunk.for_each_tag(|at, tag| {
                let span = spans.iter_mut().find(|(first, _)| first.replica == tag.replica);
                if let Some((_, last)) = span.filter(|_| !indexes.contains(&(start + at))) {
                    last.stamp = last.stamp.min(Stamp(tag.stamp.0.saturating_sub(1)));
                }
            });
            spans.retain(|(first, last)| first <= last);
            if spans.is_empty() {
                break;
            }
        }
        oldest.bounds.extend(spans.iter().map(|(_, last)| *last));
        for (index, tag) in indexes.zip(tags) {
            if oldest.covers(tag) {
                oldest.add(index);
            }
        }
        oldest
    }

    /// Finds the members that a reset vector covers. Returns `None` if they are most of a long
    /// sequence, or if one may have further dots.
    pub(super) fn covered_by(&mut self, vector: &ReplicaMap<Stamp>) -> Option<OldestMembers> {
        let (windows, len) = (self.windows(vector.tags()), self.all.len);
        let mut unread = len.max(2 * READ_MAX) / 2;
        let mut chunks = SmallVec::<_, 4>::new();
        for (start, chunk) in self.all.chunks_within(&windows) {
            if len > READ_MAX && chunk.is_covered_by(vector) {
                unread = unread.checked_sub(chunk.len())?;
            }
            chunks.push((start, chunk));
        }
        let mut oldest = OldestMembers { bounds: vector.tags().collect(), ..Default::default() };
        for (start, chunk) in chunks {
            let (mut earliest, mut has_covered) = (chunk.latest, false);
            chunk.for_each_tag(|at, tag| match vector.includes(tag) {
                true => {
                    oldest.add(start + at);
                    has_covered = true;
                }
                false => earliest = earliest.min(tag.stamp),
            });
            if has_covered && chunk.unpacked.is_some() {
                return None;
            } else if !has_covered {
                chunk.earliest = earliest;
            }
        }
        Some(oldest)
    }

    /// Removes these members, and passes them to `taken`.
    pub(in crate::collection) fn take_all(
        &mut self,
        oldest: &OldestMembers,
        mut taken: impl FnMut(&[u8], &Member<V>),
    ) {
        for indexes in oldest.indexes.iter().rev() {
            self.all.take_range(indexes.clone(), &mut taken);
        }
        for bound in &oldest.bounds {
            if let Some(earliest) = self.earliest.get_mut(bound.replica) {
                *earliest = Stamp(bound.stamp.0.saturating_add(1)).max(*earliest);
            }
        }
        self.clear_if_empty();
    }

    /// The ranges of stamps in which there can be members up to these bounds.
    fn windows(&self, bounds: impl Iterator<Item = Tag>) -> Windows {
        let windows = bounds.filter_map(|it| Some(*self.earliest.get(it.replica)?..=it.stamp));
        windows.filter(|window| !window.is_empty()).collect()
    }
}

impl<V: Value> Chunked<V> {
    /// The chunks that may have stamps within these ranges, each after the index of its first
    /// member.
    fn chunks_within<'c>(
        &'c mut self,
        windows: &'c Windows,
    ) -> impl Iterator<Item = (usize, &'c mut SequenceChunk<V>)> {
        let overlaps = move |earliest: Stamp, latest: Stamp| {
            windows.iter().any(|window| earliest <= *window.end() && *window.start() <= latest)
        };
        let runs = with_starts(self.runs.iter_mut(), 0, |run| run.len);
        let runs = runs.filter(move |(_, run)| overlaps(run.earliest, run.latest));
        let chunks =
            runs.flat_map(|(start, run)| with_starts(run.chunks.iter_mut(), start, |it| it.len()));
        chunks.filter(move |(_, chunk)| overlaps(chunk.earliest, chunk.latest))
    }

    /// The earliest stamp of some members after these indexes, or before them at the end.
    fn earliest_near(&self, indexes: &Range<usize>) -> Option<Stamp> {
        let near = match indexes.end < self.len {
            true => indexes.end..self.len.min(indexes.end + NEIGHBOURS),
            false => indexes.start.saturating_sub(NEIGHBOURS)..indexes.start,
        };
        self.tags(near)?.iter().map(|tag| tag.stamp).min()
    }

    /// The tags of the members at these indexes; `None` if one of them is unpacked.
    fn tags(&self, indexes: Range<usize>) -> Option<SmallVec<Tag, 16>> {
        let (mut tags, mut position) = (SmallVec::new(), self.position(indexes.start)?);
        loop {
            let block = &self.chunk(position).filter(|it| it.unpacked.is_none())?.members;
            let records = block.records().skip(position.at).take(indexes.len() - tags.len());
            records.for_each(|record| tags.push(block.tag_of(record)));
            if tags.len() == indexes.len() {
                return Some(tags);
            }
            position = self.next_chunk(position)?;
        }
    }

    /// Removes the packed members at these indexes, and passes them to `taken`.
    fn take_range(&mut self, indexes: Range<usize>, mut taken: impl FnMut(&[u8], &Member<V>)) {
        let mut left = indexes.len();
        while let Some(position) = self.position(indexes.start).filter(|_| left > 0) {
            let chunk = &self.runs[position.run].chunks[position.chunk];
            let (count, block) = (left.min(chunk.len() - position.at), &chunk.members);
            for record in block.records().skip(position.at).take(count) {
                taken(&block.name_of(record), &block.plain_member(record));
            }
            self.take_several(position, count);
            left -= count;
        }
    }
}

/// Pairs consecutive parts of a sequence with the indexes at which they begin.
fn with_starts<T>(
    parts: impl Iterator<Item = T>,
    mut next: usize,
    len_of: impl Fn(&T) -> usize,
) -> impl Iterator<Item = (usize, T)> {
    parts.map(move |part| {
        let start = next;
        next += len_of(&part);
        (start, part)
    })
}
