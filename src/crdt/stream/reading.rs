//! Reading streams and their consumer groups.

use super::entries::EntryRange;
use super::pending_index::age_of;
use super::{
    ConsumerActivity, EntryId, GroupProgress, PartKind, PartName, PendingEntry, Stream,
    StreamEntry, StreamPart, TokenSettings,
};
use crate::rank_tree::RankIter;
use crate::{GcCycle, Series};
use headcount_base::{Name, Replica, Stamp, Tag};
use smallvec::SmallVec;
use std::collections::BTreeSet;
use std::ops::RangeInclusive;

/// The number of GC cycles, of about a second each, for which entries wait at a causal gap. The
/// wait is limited because the missing entries may be lost with their writer.
const GAP_CYCLES: u32 = 60;

impl Stream {
    pub fn find_part(&self, name: PartName<'_>) -> Option<StreamPart> {
        self.get(&name.to_name())
    }

    /// The parts whose names begin with `prefix`, in the order of their names.
    fn parts(&self, prefix: &[u8]) -> impl DoubleEndedIterator<Item = (PartName<'_>, StreamPart)> {
        let names = self.index().with_prefix(prefix);
        names.filter_map(|name| Some((PartName::of(name)?, self.get(name)?)))
    }

    /// The number of entries.
    pub fn length(&self) -> usize {
        self.series().len()
    }

    /// The entries within a range of ids.
    pub fn entries_in(&self, range: RangeInclusive<EntryId>) -> EntryRange<'_> {
        self.series().range(range)
    }

    /// The ids of all entries.
    pub fn ids(&self) -> impl DoubleEndedIterator<Item = EntryId> + Clone {
        self.entries_in(EntryId::MIN..=EntryId::MAX).map(|entry| entry.id())
    }

    /// The first entry and the last one.
    pub fn first_and_last(&self) -> Option<[StreamEntry<'_>; 2]> {
        let mut all = self.entries_in(EntryId::MIN..=EntryId::MAX);
        let first = all.next()?;
        Some([first, all.next_back().unwrap_or(first)])
    }

    /// The entries that arrived after the one with the id `seen`, by order of arrival.
    pub fn entries_after(&self, seen: EntryId) -> impl Iterator<Item = StreamEntry<'_>> {
        self.index().after(seen, self.series())
    }

    /// The id from which a client continues that has read every entry so far.
    pub fn last_arrival(&self) -> EntryId {
        self.index().last_arrival(self.last_id())
    }

    pub fn token_settings(&self) -> Option<TokenSettings> {
        TokenSettings::of_body(self.find_part(PartName::Settings)?.body()).ok()
    }

    /// The producers of idempotent entries, each with a token and the id of the token's entry.
    pub fn tokens(&self) -> impl Iterator<Item = (&[u8], &[u8], EntryId)> {
        self.parts(&[PartKind::Token as u8]).filter_map(|(name, part)| match name {
            PartName::Token { producer, token } => {
                Some((producer, token, EntryId::of_bytes(part.body())))
            }
            _ => None,
        })
    }

    /// The groups, in the order of their names.
    pub fn groups(&self) -> impl Iterator<Item = ConsumerGroup<'_>> {
        self.parts(&[PartKind::Group as u8]).filter_map(|(name, _)| match name {
            PartName::Group { group } => self.group(group),
            _ => None,
        })
    }

    pub fn group_count(&self) -> usize {
        self.index().with_prefix(&[PartKind::Group as u8]).len()
    }

    pub fn has_group(&self, name: &[u8]) -> bool {
        self.contains(&PartName::Group { group: name }.to_name())
    }

    /// The last activity of a consumer, or `None` if there is no such consumer.
    pub fn consumer(&self, group: &[u8], consumer: &[u8]) -> Option<ConsumerActivity> {
        ConsumerActivity::of_body(self.find_part(PartName::Consumer { group, consumer })?.body())
            .ok()
    }

    /// Whether entries have arrived although earlier ones of their writer are missing.
    pub fn has_gaps(&self) -> bool {
        self.gaps_since(GcCycle(0)).next().is_some()
    }

    pub fn group<'s>(&'s self, name: &'s [u8]) -> Option<ConsumerGroup<'s>> {
        let mut progress =
            GroupProgress::of_body(self.find_part(PartName::Group { group: name })?.body()).ok()?;
        // Each node writes everything that it knows to be delivered. So one part includes all
        // others, unless nodes have delivered concurrently.
        let mut has_all = true;
        let prefix = PartName::prefix(PartKind::Progress, Some(name));
        let parts =
            self.parts(&prefix).filter_map(|(_, it)| GroupProgress::of_body(it.body()).ok());
        let mut parts: SmallVec<_, 4> = parts.filter(|it| it.since == progress.since).collect();
        self.omit_folded(&mut parts);
        for of_node in parts {
            let is_included = progress.delivered.includes(&of_node.delivered);
            let includes = of_node.delivered.includes(&progress.delivered);
            has_all = has_all && is_included || includes;
            progress.delivered.merge(&of_node.delivered);
            // The part that has read further provides the count, even if its count is unknown.
            progress.read = match (is_included, includes) {
                (true, false) => progress.read,
                (false, true) => of_node.read,
                _ => of_node.read.max(progress.read),
            };
            progress.is_concurrent |= of_node.is_concurrent;
        }
        progress.is_concurrent |= !has_all || self.has_concurrent_additions();
        Some(ConsumerGroup { stream: self, name, progress })
    }

    /// Whether an entry after `id` may have been deleted.
    fn has_gap_after(&self, id: EntryId) -> bool {
        let (deleted, first) = (self.ledger().max_deleted, self.ids().next());
        deleted != EntryId::MIN && first.is_some_and(|first| first <= deleted) && id <= deleted
    }

    /// Estimates how many entries were ever added up to `id`, by the rules of Redis. Returns `None`
    /// if deletions have made that uncertain.
    pub(crate) fn added_upto(&self, id: EntryId) -> Option<u64> {
        let (length, ledger) = (self.length() as u64, self.ledger());
        let added = ledger.deleted.wrapping_add(length);
        let last = self.series().top().unwrap_or_default().max(ledger.last);
        if added == 0 {
            return Some(0);
        }
        if length == 0 && id <= last || id == last {
            return Some(added);
        }
        if id > last || id != EntryId::MIN && id < ledger.max_deleted {
            return None;
        }
        let first = self.ids().next()?;
        let is_whole = ledger.max_deleted < first;
        match id.cmp(&first) {
            std::cmp::Ordering::Less if is_whole => Some(ledger.deleted),
            std::cmp::Ordering::Equal if is_whole => Some(ledger.deleted.wrapping_add(1)),
            _ => None,
        }
    }
}

/// A consumer group of a stream, with the merged progress of all nodes.
pub struct ConsumerGroup<'s> {
    stream: &'s Stream,
    pub name: &'s [u8],
    pub progress: GroupProgress,
}

impl<'s> ConsumerGroup<'s> {
    /// The entries that were not delivered to any consumer yet, in the order of their ids.
    pub fn undelivered(&self) -> impl Iterator<Item = StreamEntry<'s>> + use<'s> {
        let (stream, last) = (self.stream, self.progress.delivered.last());
        let from = last.next().filter(|from| stream.series().top() >= Some(*from));
        let after_last = from.into_iter().flat_map(|from| stream.entries_in(from..=EntryId::MAX));
        self.late().chain(after_last)
    }

    /// The undelivered entries with lower ids than the last delivered one, in the order of their
    /// ids.
    fn late(&self) -> impl Iterator<Item = StreamEntry<'s>> + use<'s> {
        let (stream, delivered) = (self.stream, &self.progress.delivered);
        let writers = stream.index().writers().iter().filter(|(_, added)| added.live > 0);
        let of_writers = writers.filter_map(|(writer, added)| {
            let ids = delivered.upto(writer).next()?..=delivered.last().min(added.top);
            (!ids.is_empty()).then(|| stream.series().written_by(writer, ids).peekable())
        });
        let mut of_writers: Vec<_> = of_writers.collect();
        std::iter::from_fn(move || {
            let heads = of_writers.iter_mut().filter_map(|rest| Some((rest.peek()?.id(), rest)));
            heads.min_by_key(|(id, _)| *id)?.1.next()
        })
    }

    /// The undelivered entries that consumers may receive in the GC cycle `now`. An entry after a
    /// causal gap is held back, because the group would otherwise skip the missing entries of its
    /// writer.
    pub fn deliverable(&self, now: GcCycle) -> impl Iterator<Item = StreamEntry<'s>> + use<'s> {
        let since = GcCycle(now.0.saturating_sub(GAP_CYCLES));
        let gaps: Vec<Tag> = self.stream.gaps_since(since).collect();
        self.undelivered().filter(move |entry| {
            let Tag { stamp, replica } = entry.tag();
            gaps.iter().all(|known| known.replica != replica || stamp <= known.stamp)
        })
    }

    /// The number of entries that follow the last one that was delivered; `None` if deletions have
    /// made that uncertain.
    pub fn lag(&self) -> Option<u64> {
        if self.progress.is_concurrent {
            return Some(self.count_undelivered());
        }
        let (added, last) = (self.stream.added(), self.progress.delivered.last());
        let Some(first) = self.stream.ids().next() else {
            return Some(0);
        };
        if last < first && self.stream.ledger().max_deleted < first {
            return Some(self.stream.length() as u64);
        }
        let read = match self.progress.read {
            Some(read) if !self.stream.has_gap_after(last) => Some(read),
            _ => self.stream.added_upto(last),
        };
        read.map(|read| added.wrapping_sub(read))
    }

    /// The number of entries that the group has read or skipped; `None` if deletions have made that
    /// uncertain.
    pub fn entries_read(&self) -> Option<u64> {
        match self.progress.is_concurrent {
            true => Some(self.stream.added().saturating_sub(self.count_undelivered())),
            false => self.progress.read,
        }
    }

    fn count_undelivered(&self) -> u64 {
        let last = self.progress.delivered.last();
        (self.late().count() + self.stream.series().count_after(last)) as u64
    }

    /// Records that this node delivers entries, in the order of their ids.
    pub fn deliver(&mut self, entries: impl Iterator<Item = (EntryId, Replica)>) {
        let (first, mut last) = (self.stream.ids().next(), self.progress.delivered.last());
        let mut is_whole = !self.stream.has_gap_after(last);
        // Other nodes may not have the causal gap, so the progress has to tell them that its count
        // is not exact.
        self.progress.is_concurrent |= self.stream.has_gaps();
        for (id, writer) in entries {
            if id > last {
                is_whole = is_whole || !self.stream.has_gap_after(last);
                let is_counted = is_whole && first.is_some_and(|first| last >= first);
                self.progress.read = match self.progress.read {
                    Some(read) if is_counted => Some(read.saturating_add(1)),
                    _ => self.stream.added_upto(id),
                };
                last = id;
            }
            self.progress.delivered.raise(writer, id);
        }
        // A trim that has arrived in part leaves holes, which the count has not taken into account.
        if !self.progress.is_concurrent && self.stream.has_uncounted_deletions() {
            self.progress.is_concurrent =
                self.lag().is_some_and(|it| it != self.count_undelivered());
        }
    }

    /// The entries that wait for acknowledgement, within a range of ids.
    pub fn pending(
        &self,
        range: RangeInclusive<EntryId>,
    ) -> impl DoubleEndedIterator<Item = (EntryId, PendingEntry)> + use<'s> {
        let stream = self.stream;
        self.pending_names(range).filter_map(move |name| {
            let PartName::Pending { id, .. } = PartName::of(name)? else { return None };
            Some((id, PendingEntry::of_body(stream.get(name)?.body()).ok()?))
        })
    }

    /// The pending entries by age: first the returned ones, in the order of XNACK, and then the
    /// others by the time of their delivery.
    pub fn pending_by_age(&self) -> impl Iterator<Item = (EntryId, PendingEntry)> {
        let ages = self.stream.index().pending().ages(|| {
            let age = |(name, part)| match name {
                PartName::Pending { group, id } => age_of(group, id, &part),
                _ => None,
            };
            self.stream.parts(&[PartKind::Pending as u8]).filter_map(age).collect()
        });
        let group = Name::from_slice(self.name);
        let of_group = ages.range((group.clone(), 0, Stamp::NEVER, EntryId::MIN)..);
        let of_group = of_group.take_while(move |age| age.0 == group);
        of_group.filter_map(|(.., id)| Some((*id, self.pending_entry(*id)?)))
    }

    /// The number of entries that wait for acknowledgement.
    pub fn pending_count(&self) -> usize {
        self.pending_names(EntryId::MIN..=EntryId::MAX).len()
    }

    /// The consumers that have to acknowledge entries, each with the number of these.
    pub fn pending_by_consumer(&self) -> impl Iterator<Item = (&'s [u8], usize)> + use<'s> {
        self.stream.index().pending().counts(self.name)
    }

    /// The entries that a consumer has to acknowledge, within a range of ids.
    pub fn pending_of(
        &self,
        consumer: &[u8],
        range: RangeInclusive<EntryId>,
    ) -> impl Iterator<Item = (EntryId, PendingEntry)> {
        let ids = self.stream.index().pending().of_consumer(self.name, consumer);
        let ids = ids.filter(|_| !range.is_empty()).map(|ids| ids.range(range));
        ids.into_iter().flatten().filter_map(|id| Some((*id, self.pending_entry(*id)?)))
    }

    /// The number of entries that a consumer has to acknowledge.
    pub fn pending_count_of(&self, consumer: &[u8]) -> usize {
        self.stream.index().pending().of_consumer(self.name, consumer).map_or(0, BTreeSet::len)
    }

    fn pending_names(&self, range: RangeInclusive<EntryId>) -> RankIter<'s, Name> {
        let prefix = PartName::prefix(PartKind::Pending, Some(self.name));
        self.stream.index().names_between(
            &[&prefix[..], &range.start().to_bytes()].concat(),
            &[&prefix[..], &range.end().to_bytes()].concat(),
        )
    }

    /// The state of a pending entry, or `None` if the entry is not pending in this group.
    pub fn pending_entry(&self, id: EntryId) -> Option<PendingEntry> {
        let name = PartName::Pending { group: self.name, id }.to_name();
        PendingEntry::of_body(self.stream.get(&name)?.body()).ok()
    }

    pub fn consumer_count(&self) -> usize {
        self.consumer_names().len()
    }

    fn consumer_names(&self) -> RankIter<'s, Name> {
        self.stream.index().with_prefix(&PartName::prefix(PartKind::Consumer, Some(self.name)))
    }

    /// The consumers, in the order of their names.
    pub fn consumers(&self) -> impl Iterator<Item = (&'s [u8], ConsumerActivity)> {
        let stream = self.stream;
        self.consumer_names().filter_map(move |name| {
            let PartName::Consumer { consumer, .. } = PartName::of(name)? else { return None };
            Some((consumer, ConsumerActivity::of_body(stream.get(name)?.body()).ok()?))
        })
    }
}
