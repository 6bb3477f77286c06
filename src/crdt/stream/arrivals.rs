//! The order in which the entries of a stream have arrived on this node.
//!
//! An entry of another node can arrive after one with a higher id. A client that reads from the
//! last id that it has seen would miss it. So each run of such *late* entries gets a *note*
//! ([`LateRange`]) with the highest id that the stream had when they arrived. The order of arrival
//! is the order of the ids, with the late entries moved after that id. The notes exist only in
//! memory.

use super::{EntryId, StreamEntries, StreamEntry};
use headcount_base::{Replica, prefetch};
use smallvec::SmallVec;
use std::collections::{BTreeMap, VecDeque};
use std::ops::RangeInclusive;

/// The number of latest notes that are kept even if all their entries were deleted, because a
/// reader may have stopped at one of these entries.
const EMPTY_NOTES_KEPT: usize = 1_024;

/// After this many late entries, a reader searches for the end of their notes.
const SKIPPED_MAX: usize = 32;

/// A note on late entries: all entries of one writer within a range of ids, which have arrived
/// together.
#[derive(Clone, Copy, Debug)]
struct LateRange {
    /// The sequence number of the note, which rises with the order of arrival.
    number: u64,
    /// The highest id that the stream had when the entries arrived.
    after: EntryId,
    writer: Replica,
    first: EntryId,
    last: EntryId,
    /// Whether `first` and `last` are ids of entries. Splitting a note gives it bounds that are
    /// not.
    are_entries: [bool; 2],
}

/// An entry that has arrived after one with a higher id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct LateEntry {
    pub(crate) writer: Replica,
    pub(crate) id: EntryId,
    /// The highest id that the writer had added when the entry arrived.
    pub(crate) previous: EntryId,
}

/// The notes on the late entries of a stream. The ranges of one writer do not overlap.
#[derive(Clone, Debug, Default)]
pub(crate) struct Arrivals {
    /// The notes, ordered by `number` and `first`, and therefore by `after`.
    notes: VecDeque<LateRange>,
    /// The number of each note, by its writer and its first id.
    numbers: BTreeMap<(Replica, EntryId), u64>,
    /// The number of notes that were left after the last sweep for empty ones.
    swept: usize,
}

impl LateRange {
    fn entries<'s>(
        self,
        from: EntryId,
        all: &'s StreamEntries,
    ) -> impl Iterator<Item = StreamEntry<'s>> {
        all.range(from..=self.last).filter(move |entry| entry.tag().replica == self.writer)
    }
}

impl Arrivals {
    pub(crate) fn is_empty(&self) -> bool {
        self.notes.is_empty()
    }

    pub(crate) fn has_notes_of(&self, writer: Replica) -> bool {
        self.numbers.range((writer, EntryId::MIN)..=(writer, EntryId::MAX)).next().is_some()
    }

    /// The highest id after which entries have arrived late.
    pub(crate) fn top(&self) -> EntryId {
        self.notes.back().map_or(EntryId::MIN, |late| late.after)
    }

    /// The id of the entry that arrived last. `highest` is the highest id that the stream has ever
    /// had.
    pub(crate) fn last(&self, highest: EntryId) -> EntryId {
        self.notes.back().filter(|late| late.after >= highest).map_or(highest, |late| late.last)
    }

    /// The entries that arrived after the one with the id `seen`, in the order of their arrival. If
    /// no entry has had that id, the entries with lower ids count as seen.
    pub(crate) fn after<'s>(
        &'s self,
        seen: EntryId,
        writers: impl Iterator<Item = Replica>,
        entries: &'s StreamEntries,
    ) -> impl Iterator<Item = StreamEntry<'s>> {
        // A client that has seen a late entry has also seen all that were there when it arrived.
        let of_seen = self.index_of_seen(seen, writers, entries);
        let rest = of_seen.zip(seen.next()).map(|(at, from)| self.notes[at].entries(from, entries));
        let upto = of_seen.map_or(seen, |at| self.notes[at].after);
        let next =
            of_seen.map_or_else(|| self.notes.partition_point(|it| it.after < seen), |at| at + 1);
        let notes = self.notes.range(next..).map(Some).chain([None]);
        let pieces = notes.scan(upto, move |upto, late| {
            let end = late.map_or(EntryId::MAX, |late| late.after);
            let from = std::mem::replace(upto, end).next().filter(|from| *from <= end);
            let in_order =
                from.into_iter().flat_map(move |from| self.in_order(from..=end, entries));
            Some(in_order.chain(late.into_iter().flat_map(|it| it.entries(it.first, entries))))
        });
        rest.into_iter().flatten().chain(pieces.flatten())
    }

    /// Records the `late` entries of one merge, before which the stream's highest id was `after`.
    /// `deleted` returns the highest deleted id of a writer. Below that id each entry gets its own
    /// note, because a range could include a deleted entry at which a reader has stopped.
    pub(crate) fn note(
        &mut self,
        mut late: Vec<LateEntry>,
        after: EntryId,
        deleted: impl Fn(Replica) -> EntryId,
        entries: &StreamEntries,
    ) {
        late.sort_unstable();
        let is_next = |&LateEntry { writer, id, .. }: &LateEntry, next: &LateEntry| {
            let is_found_next = || {
                let mut between = entries.range(id..=next.id).skip(1);
                between.find(|it| it.tag().replica == writer).is_some_and(|it| it.id() == next.id)
            };
            writer == next.writer
                && id > deleted(writer)
                && (next.previous == id || is_found_next())
        };
        let runs = late.chunk_by(is_next).filter_map(|run| run.first().zip(run.last()));
        let mut runs: SmallVec<_, 4> = runs.map(|(first, last)| (*first, last.id)).collect();
        runs.sort_unstable_by_key(|(first, last)| (first.id, *last, first.writer));
        for (LateEntry { writer, id: first, previous }, last) in runs {
            // A batch may bring the entries of one run in several deltas.
            if let Some(latest) = self.notes.back_mut()
                && (latest.writer, latest.after, latest.last) == (writer, after, previous)
                && latest.are_entries[1]
                && deleted(writer) < previous
                && previous < first
            {
                latest.last = last;
                continue;
            }
            let number = self.notes.back().map_or(0, |late| late.number + 1);
            let late = LateRange { number, after, writer, first, last, are_entries: [true; 2] };
            // No note reaches beyond the highest id of its writer.
            if first <= previous {
                self.make_room_for(&late);
            }
            self.insert(self.notes.len(), late);
        }
    }

    /// Prefetches the latest note, which every addition and every merge reads.
    #[inline]
    pub(crate) fn load(&self) {
        self.notes.back().into_iter().for_each(prefetch);
    }

    pub(crate) fn heap_bytes(&self) -> usize {
        self.notes.capacity() * size_of::<LateRange>()
            + self.numbers.len() * size_of::<((Replica, EntryId), u64)>()
    }

    /// The entries within a range of ids that are not late.
    fn in_order<'s>(
        &'s self,
        ids: RangeInclusive<EntryId>,
        entries: &'s StreamEntries,
    ) -> impl Iterator<Item = StreamEntry<'s>> {
        let (end, mut rest) = (*ids.end(), entries.range(ids));
        // The note that was found last for each writer, which usually has the next entries as well.
        let (mut notes, mut skipped) = (SmallVec::<&LateRange, 4>::new(), 0);
        std::iter::from_fn(move || {
            loop {
                let entry = rest.next()?;
                let (writer, id) = (entry.tag().replica, entry.id());
                if notes.iter().all(|note| note.writer != writer || note.last < id) {
                    let Some(at) = self.index_of(writer, id) else { return Some(entry) };
                    notes.retain(|note| note.writer != writer);
                    notes.push(&self.notes[at]);
                }
                skipped += 1;
                if skipped % SKIPPED_MAX == 0 {
                    let note_of = |writer| notes.iter().find(|note| note.writer == writer);
                    let passed = |writer| note_of(writer).map_or(id, |note| note.last.max(id));
                    let from = entries.bound_after(passed)?;
                    // Within a chunk, a search takes longer than reading on.
                    if entries.are_in_other_chunks(id, from) {
                        rest = entries.range(from..=end);
                    }
                }
            }
        })
    }

    /// The index of the writer's note whose range contains `id`.
    fn index_of(&self, writer: Replica, id: EntryId) -> Option<usize> {
        self.index_before(writer, id).filter(|at| id <= self.notes[*at].last)
    }

    /// The index of the writer's last note that begins at or before `id`.
    fn index_before(&self, writer: Replica, id: EntryId) -> Option<usize> {
        let ((_, first), number) =
            self.numbers.range((writer, EntryId::MIN)..=(writer, id)).next_back()?;
        let key = |late: &LateRange| (late.number, late.first);
        // The numbers are consecutive unless notes were split or dropped.
        let from_end = self.notes.back()?.number.saturating_sub(*number) as usize;
        let likely = (self.notes.len() - 1).saturating_sub(from_end);
        if key(&self.notes[likely]) == (*number, *first) {
            return Some(likely);
        }
        self.notes.binary_search_by_key(&(*number, *first), key).ok()
    }

    /// The index of the note on the entry that a client has seen last, which may be deleted by now.
    fn index_of_seen(
        &self,
        seen: EntryId,
        writers: impl Iterator<Item = Replica>,
        entries: &StreamEntries,
    ) -> Option<usize> {
        if self.is_empty() {
            return None;
        }
        if let Some(entry) = entries.find(seen) {
            return self.index_of(entry.tag().replica, seen);
        }
        // The ranges of several writers may contain the id. A generated id ends in the id of its
        // node, which identifies the writer.
        let was_entry_of = |at: &usize| {
            let LateRange { writer, first, last, are_entries: [is_first, is_last], .. } =
                self.notes[*at];
            is_first && seen == first || is_last && seen == last || seen.seq as u32 == writer.node
        };
        writers.filter_map(|writer| self.index_of(writer, seen)).filter(was_entry_of).min()
    }

    fn insert(&mut self, at: usize, late: LateRange) {
        self.numbers.insert((late.writer, late.first), late.number);
        self.notes.insert(at, late);
    }

    /// Cuts the range of `new` out of the earlier notes of its writer. They overlap if `new` fills
    /// a causal gap.
    fn make_room_for(&mut self, new: &LateRange) {
        while let Some(at) = self.index_before(new.writer, new.last)
            && self.notes[at].last >= new.first
            && let Some(old) = self.notes.remove(at)
        {
            self.numbers.remove(&(old.writer, old.first));
            let [is_first, is_last] = old.are_entries;
            let upper = new.last.next().map(|first| LateRange {
                first,
                are_entries: [false, is_last],
                ..old
            });
            let lower = new.first.previous().map(|last| LateRange {
                last,
                are_entries: [is_first, false],
                ..old
            });
            for part in [upper, lower].into_iter().flatten().filter(|it| it.first <= it.last) {
                self.insert(at, part);
            }
        }
    }

    /// Drops the notes that precede all remaining entries, and most notes whose entries are all
    /// deleted.
    pub(crate) fn drop_unused(&mut self, entries: &StreamEntries) {
        let first = entries.first();
        while let Some(late) = self.notes.front().copied()
            && first.is_none_or(|first| late.after < first)
        {
            self.numbers.remove(&(late.writer, late.first));
            self.notes.pop_front();
        }
        self.swept = self.swept.min(self.notes.len());
        if self.notes.len() < 2 * self.swept.max(entries.len()).max(EMPTY_NOTES_KEPT) {
            return;
        }
        let kept_from = self.notes[self.notes.len() - EMPTY_NOTES_KEPT].number;
        self.notes
            .retain(|it| it.number >= kept_from || it.entries(it.first, entries).next().is_some());
        self.numbers = self.notes.iter().map(|it| ((it.writer, it.first), it.number)).collect();
        self.swept = self.notes.len();
    }
}
