//! Reading streams and their consumer groups.

use super::entries::EntryRange;
use super::group_index::{IndexedConsumer, IndexedGroup};
use super::pending_index::age_of;
use super::{
    ConsumerActivity, EntryId, GroupProgress, PartName, PendingEntry, Stream, StreamEntries,
    StreamEntry, StreamPart, TokenSettings,
};
use crate::{FullMembers, GcCycle};
use either::{Left, Right};
use headcount_base::codec::Malformed;
use headcount_base::{Name, Replica, Stamp, Tag};
use smallvec::SmallVec;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::atomic::Ordering;

/// The number of GC cycles, of about a second each, for which entries wait at a causal gap. The
/// wait is limited because the missing entries may be lost with their writer.
const GAP_CYCLES: u32 = 60;
/// Finding the consumer of one pending entry takes about as long as walking over so many consumers.
const CONSUMERS_PER_LOOKUP: usize = 16;

/// For this long after the time in a consumer's part, its attempts to read are recorded only in
/// memory. Otherwise each poll of an idle stream would be logged and replicated.
const POLLED_MS: u64 = 1_000;

impl Stream {
    pub fn find_part(&self, name: PartName<'_>) -> Option<StreamPart> {
        self.get(&name.encoded())
    }

    /// The sorted names of all parts except entries and ledgers, and of the removed parts that have
    /// tombstones. The call reads them all.
    pub(super) fn other_names(&self) -> Vec<&[u8]> {
        let mut names = Vec::new();
        self.for_each_name(&mut |name| names.push(name));
        names.sort_unstable();
        names
    }

    /// The names of the parts that belong to a consumer group, without its own.
    pub fn names_in_group(&self, group: &[u8]) -> Vec<Name> {
        let Some(known) = self.index().groups().get(group) else { return Vec::new() };
        let progress = known.of_nodes.iter().map(|it| PartName::Progress { group, node: it.node });
        let consumers = known.consumer_names().map(|it| PartName::Consumer { group, consumer: it });
        let pending = known.pending.all().map(|id| PartName::Pending { group, id: *id });
        progress.chain(consumers).chain(pending).map(|name| name.to_name()).collect()
    }

    /// The pending entries of all consumer groups, each after the name of its group.
    pub(super) fn all_pending(&self) -> impl Iterator<Item = (&[u8], EntryId)> {
        let groups = self.index().groups().iter();
        groups.flat_map(|(name, group)| group.pending.all().map(move |id| (name, *id)))
    }

    /// The live entries.
    #[inline]
    pub fn entries(&self) -> &StreamEntries {
        &self.series().entries
    }

    /// The number of entries.
    pub fn length(&self) -> usize {
        self.entries().len()
    }

    /// The entries within a range of ids.
    pub fn entries_in(&self, range: RangeInclusive<EntryId>) -> EntryRange<'_> {
        self.entries().range(range)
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
        self.index().after(seen, self.entries())
    }

    /// The id from which a client continues that has read every entry so far.
    pub fn last_arrival(&self) -> EntryId {
        self.index().last_arrival(self.last_id())
    }

    pub fn token_settings(&self) -> Option<TokenSettings> {
        self.read_part(PartName::Settings, TokenSettings::of_body)
    }

    /// The producers of idempotent entries, each with a token and the id of the token's entry.
    pub fn tokens(&self) -> impl Iterator<Item = (&[u8], &[u8], EntryId)> {
        self.index().tokens().iter()
    }

    /// The groups, in the order of their names.
    pub fn groups(&self) -> impl Iterator<Item = ConsumerGroup<'_>> {
        self.index().groups().iter().filter_map(|(name, known)| self.join_progress(name, known))
    }

    pub fn group_count(&self) -> usize {
        self.index().groups().count()
    }

    pub fn has_group(&self, name: &[u8]) -> bool {
        self.index().groups().get(name).is_some_and(|group| group.exists)
    }

    /// The last activity of a consumer, or `None` if there is no such consumer.
    pub fn consumer(&self, group: &[u8], consumer: &[u8]) -> Option<ConsumerActivity> {
        let (known, mut activity) = self.stored_consumer(group, consumer)?;
        let polled_ms = known.polled_ms.load(Ordering::Relaxed);
        if is_soon_after(polled_ms, &activity) {
            activity.seen_ms = polled_ms;
        }
        Some(activity)
    }

    /// Records in this node's memory that a consumer has tried to read. Returns false if the caller
    /// has to write the consumer's part instead, because that is missing or too old.
    pub fn note_poll(&self, group: &[u8], consumer: &[u8], now_ms: u64) -> bool {
        let stored = self.stored_consumer(group, consumer);
        let recent = stored.filter(|(_, activity)| is_soon_after(now_ms, activity));
        recent.inspect(|(known, _)| known.polled_ms.store(now_ms, Ordering::Relaxed)).is_some()
    }

    fn stored_consumer(
        &self,
        group: &[u8],
        consumer: &[u8],
    ) -> Option<(&IndexedConsumer, ConsumerActivity)> {
        let known = self.index().groups().get(group)?.consumers.get(consumer)?;
        Some((
            known,
            self.read_part(PartName::Consumer { group, consumer }, ConsumerActivity::of_body)?,
        ))
    }

    /// The state of a pending entry, or `None` if the entry is not pending in this group.
    pub fn pending_entry(&self, group: &[u8], id: EntryId) -> Option<PendingEntry> {
        self.read_part(PartName::Pending { group, id }, PendingEntry::of_body)
    }

    /// Decodes the body of a part that is no entry or ledger, without copying it.
    fn read_part<T>(
        &self,
        name: PartName<'_>,
        decode: impl FnOnce(&[u8]) -> Result<T, Malformed>,
    ) -> Option<T> {
        decode(self.value(&name.encoded())?.either(StreamPart::packed_body, StreamPart::body)).ok()
    }

    /// Whether entries have arrived although earlier ones of their writer are missing.
    pub fn has_gaps(&self) -> bool {
        self.gaps_since(GcCycle(0)).next().is_some()
    }

    pub fn group<'s>(&'s self, name: &'s [u8]) -> Option<ConsumerGroup<'s>> {
        self.join_progress(name, self.index().groups().get(name)?)
    }

    /// Joins the progress of all nodes in a consumer group, if that exists.
    fn join_progress<'s>(
        &'s self,
        name: &'s [u8],
        index: &'s IndexedGroup,
    ) -> Option<ConsumerGroup<'s>> {
        let mut progress = index.start.clone()?;
        // Each node writes everything that it knows to be delivered. So one part includes all
        // others, unless nodes have delivered concurrently.
        let mut has_all = true;
        let parts = index.of_nodes.iter().filter_map(|it| it.progress.as_ref());
        let parts = parts.filter(|it| it.since == progress.since);
        let mut parts: SmallVec<_, 4> = parts.map(Cow::Borrowed).collect();
        self.omit_folded(&mut parts);
        for of_node in &parts {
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
        Some(ConsumerGroup { stream: self, index, name, progress })
    }

    /// Whether an entry after `id` may have been deleted.
    fn has_gap_after(&self, id: EntryId) -> bool {
        let deleted = self.ledger().max_deleted;
        deleted != EntryId::MIN
            && id <= deleted
            && self.entries().first().is_some_and(|first| first <= deleted)
    }

    /// Estimates how many entries were ever added up to `id`, by the rules of Redis. Returns `None`
    /// if deletions have made that uncertain.
    pub(crate) fn added_upto(&self, id: EntryId) -> Option<u64> {
        let (length, ledger) = (self.length() as u64, self.ledger());
        let added = ledger.deleted.wrapping_add(length);
        let last = self.entries().top().unwrap_or_default().max(ledger.last);
        if added == 0 {
            return Some(0);
        }
        if length == 0 && id <= last || id == last {
            return Some(added);
        }
        if id > last || id != EntryId::MIN && id < ledger.max_deleted {
            return None;
        }
        let first = self.entries().first()?;
        let is_whole = ledger.max_deleted < first;
        match id.cmp(&first) {
            std::cmp::Ordering::Less if is_whole => Some(ledger.deleted),
            std::cmp::Ordering::Equal if is_whole => Some(ledger.deleted.wrapping_add(1)),
            _ => None,
        }
    }
}

/// Whether an attempt to read at this time needs no write to the part with this `activity`.
fn is_soon_after(at_ms: u64, activity: &ConsumerActivity) -> bool {
    at_ms.checked_sub(activity.seen_ms).is_some_and(|later_ms| later_ms < POLLED_MS)
}

/// A consumer group of a stream, with the merged progress of all nodes.
pub struct ConsumerGroup<'s> {
    stream: &'s Stream,
    index: &'s IndexedGroup,
    pub name: &'s [u8],
    pub progress: GroupProgress,
}

impl<'s> ConsumerGroup<'s> {
    /// The entries that were not delivered to any consumer yet, in the order of their ids.
    pub fn undelivered(&self) -> impl Iterator<Item = StreamEntry<'s>> + use<'s> {
        let (stream, last) = (self.stream, self.progress.delivered.last());
        let from = last.next().filter(|from| stream.entries().top() >= Some(*from));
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
            (!ids.is_empty()).then(|| stream.entries().written_by(writer, ids).peekable())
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
        let Some(first) = self.stream.entries().first() else {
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
        (self.late().count() + self.stream.entries().count_after(last)) as u64
    }

    /// Records that this node delivers entries, in the order of their ids.
    pub fn deliver(&mut self, entries: impl Iterator<Item = (EntryId, Replica)>) {
        let (first, mut last) = (self.stream.entries().first(), self.progress.delivered.last());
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
        let (stream, name) = (self.stream, self.name);
        self.pending_ids(range).filter_map(move |id| Some((id, stream.pending_entry(name, id)?)))
    }

    /// The ids of the entries that wait for acknowledgement, within a range.
    pub fn pending_ids(
        &self,
        range: RangeInclusive<EntryId>,
    ) -> impl DoubleEndedIterator<Item = EntryId> + use<'s> {
        self.index.pending.within(range).copied()
    }

    /// The pending entries by age: first the returned ones, in the order of XNACK, and then the
    /// others by the time of their delivery.
    pub fn pending_by_age(&self) -> impl Iterator<Item = (EntryId, PendingEntry)> {
        let ages = self.stream.index().pending().ages(|| {
            let age = |(group, id)| {
                age_of(group, id, &self.stream.find_part(PartName::Pending { group, id })?)
            };
            self.stream.all_pending().filter_map(age).collect()
        });
        let group = Name::from_slice(self.name);
        let of_group = ages.range((group.clone(), 0, Stamp::NEVER, EntryId::MIN)..);
        let of_group = of_group.take_while(move |age| age.0 == group);
        of_group.filter_map(|(.., id)| Some((*id, self.pending_entry(*id)?)))
    }

    /// The lowest and the highest id of the entries that wait for acknowledgement.
    pub fn pending_ends(&self) -> Option<[EntryId; 2]> {
        self.index.pending.first_and_last()
    }

    /// The number of entries that wait for acknowledgement.
    pub fn pending_count(&self) -> usize {
        self.index.pending.len()
    }

    /// The consumers that have to acknowledge entries, in the order of their names, each with the
    /// number of these entries.
    pub fn pending_by_consumer(&self) -> impl Iterator<Item = (&'s [u8], usize)> + use<'s> {
        let consumers = &self.index.consumers;
        let candidates = if consumers.len() <= CONSUMERS_PER_LOOKUP * self.pending_count() {
            Left(consumers.iter())
        } else {
            let pending = self.pending(EntryId::MIN..=EntryId::MAX);
            let busy = pending.filter_map(|(_, it)| consumers.get_key_value(&it.consumer));
            Right(busy.collect::<BTreeMap<_, _>>().into_iter())
        };
        candidates.map(|(name, it)| (&**name, it.pending.len())).filter(|(_, count)| *count > 0)
    }

    /// The entries that a consumer has to acknowledge, within a range of ids.
    pub fn pending_of(
        &self,
        consumer: &[u8],
        range: RangeInclusive<EntryId>,
    ) -> impl Iterator<Item = (EntryId, PendingEntry)> {
        let ids = self.index.consumers.get(consumer).map(|it| it.pending.within(range));
        ids.into_iter().flatten().filter_map(|id| Some((*id, self.pending_entry(*id)?)))
    }

    /// The number of entries that a consumer has to acknowledge.
    pub fn pending_count_of(&self, consumer: &[u8]) -> usize {
        self.index.consumers.get(consumer).map_or(0, |it| it.pending.len())
    }

    /// The state of a pending entry, or `None` if the entry is not pending in this group.
    pub fn pending_entry(&self, id: EntryId) -> Option<PendingEntry> {
        self.stream.pending_entry(self.name, id)
    }

    pub fn consumer_count(&self) -> usize {
        self.index.consumer_count
    }

    /// The consumers, in the order of their names.
    pub fn consumers(&self) -> impl Iterator<Item = (&'s [u8], ConsumerActivity)> {
        let (stream, group) = (self.stream, self.name);
        let names = self.index.consumer_names();
        names.filter_map(move |name| Some((name, stream.consumer(group, name)?)))
    }
}
