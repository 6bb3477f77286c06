//! The order in which the entries of a stream have arrived, and its other parts in the order of
//! their names.
//!
//! Entries that other nodes have added while they were cut off arrive later than local ones with
//! higher ids. A client that reads a stream by the last id that it has seen would miss them. So the
//! index notes which entries have arrived late, and [`StreamOrder::after`] returns them after those
//! that were there before. The notes exist only in memory.

use super::{Entries, Entry, EntryId, Ledger, PartKind, PartName, Pending, StreamPart};
use crate::base::rank_tree::{RankTree, Ranks};
use crate::base::{Name, Replica, Stamp};
use crate::crdt::{Index, ReplicaMap};
use std::collections::{BTreeMap, BTreeSet, btree_map};
use std::sync::OnceLock;

/// Beyond this number, the oldest notes on late entries are joined, so that some entries may be
/// returned twice.
const LATE_MAX: usize = 1_000;

/// Entries of one writer that arrived when others with higher ids were there.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Late {
    /// The highest id that the stream had when they arrived.
    after: EntryId,
    writer: Replica,
    first: EntryId,
    last: EntryId,
}

impl Late {
    fn has(&self, id: EntryId, writer: Replica) -> bool {
        self.writer == writer && (self.first..=self.last).contains(&id)
    }
}

/// An entry that waits for acknowledgement: its group, when it was delivered, when it was given
/// back instead, and its id.
pub type Age = (Name, u64, Stamp, EntryId);

/// The index of a stream.
#[derive(Clone, Debug, Default)]
pub struct StreamOrder {
    names: RankTree<Name>,
    /// Whether there has been a group. Nearly all commands on groups need the index.
    has_groups: bool,
    /// How many entries each consumer has to acknowledge, by the name of the consumer's part.
    pending: BTreeMap<Name, usize>,
    /// See [`StreamOrder::ages`].
    ages: OnceLock<BTreeSet<Age>>,
    /// See [`StreamOrder::ledger`].
    ledger: OnceLock<Ledger>,
    /// The highest id of each writer's entries.
    tops: ReplicaMap<EntryId>,
    /// The highest id when the merge under way began.
    top_before: EntryId,
    /// In the order of their arrival.
    late: Vec<Late>,
    /// The entry that was removed last, which a merge adds again if it only changes it.
    removed: Option<EntryId>,
}

impl StreamOrder {
    /// The names from `first` to `last`, in order.
    pub fn names_between(&self, first: &[u8], last: &[u8]) -> Ranks<'_, Name> {
        let start = self.names.partition_point(|name| &**name < first);
        let end = self.names.partition_point(|name| &**name <= last);
        self.names.range(start..end.max(start))
    }

    /// The names that begin with `prefix`, in order.
    pub fn with_prefix(&self, prefix: &[u8]) -> Ranks<'_, Name> {
        let first = self.names.partition_point(|name| &**name < prefix);
        let end = self.names.partition_point(|name| &**name < prefix || name.starts_with(prefix));
        self.names.range(first..end)
    }

    /// The consumers of a group that have to acknowledge entries, each with the number of these.
    pub fn pending<'s>(
        &'s self,
        group: &[u8],
    ) -> impl Iterator<Item = (&'s [u8], usize)> + use<'s> {
        let prefix = PartName::prefix(PartKind::Consumer, Some(group));
        let all = self.pending.range(Name::from_slice(&prefix)..);
        let all = all.take_while(move |(name, _)| name.starts_with(&prefix));
        all.filter_map(|(name, count)| match PartName::of(name)? {
            PartName::Consumer { consumer, .. } => Some((consumer, *count)),
            _ => None,
        })
    }

    /// All entries that wait for acknowledgement, by age. Few streams need that order, so the first
    /// call has `read` compute it, and later changes keep it up to date.
    pub fn ages(&self, read: impl FnOnce() -> BTreeSet<Age>) -> &BTreeSet<Age> {
        self.ages.get_or_init(read)
    }

    /// What all nodes have deleted. `read` computes it once after each change.
    pub fn ledger(&self, read: impl FnOnce() -> Ledger) -> Ledger {
        *self.ledger.get_or_init(read)
    }

    /// The writers of entries, each with the highest id of its entries.
    pub fn writers(&self) -> impl Iterator<Item = (Replica, EntryId)> {
        self.tops.iter().map(|(writer, top)| (writer, *top))
    }

    /// The ids of the entries that arrived after the one with the id `seen`, in the order of their
    /// arrival. An id that no entry has stands for the entries before it.
    pub fn after<'s>(
        &'s self,
        seen: EntryId,
        entries: &'s Entries,
    ) -> impl Iterator<Item = Entry<'s>> {
        let is_late = move |entry: &Entry<'_>| {
            let (id, writer) = (entry.id(), entry.tag().replica);
            self.late.iter().position(|late| late.has(id, writer))
        };
        // If the last entry that was seen had arrived late, the client has also seen all that were
        // there when it did.
        let seen_entry = if self.has_late() { entries.find(seen) } else { None };
        let seen_late = seen_entry.as_ref().and_then(is_late);
        let upto = seen_late.map_or(seen, |at| self.late[at].after);
        let first = match seen_late {
            Some(at) => at,
            None => self.late.partition_point(|late| late.after < upto),
        };
        let mut from = upto;
        let mut pieces = Vec::new();
        for (at, late) in self.late.iter().enumerate().skip(first) {
            pieces.push((from, late.after, None));
            let since = if seen_late == Some(at) { seen } else { EntryId::MIN };
            pieces.push((since, late.last, Some(at)));
            from = late.after;
        }
        pieces.push((from, EntryId::MAX, None));
        pieces.into_iter().flat_map(move |(after, last, late)| {
            let first = after.next().unwrap_or(EntryId::MAX);
            let all = (first <= last && after < last).then(|| entries.range(first..=last));
            all.into_iter().flatten().filter(move |entry| is_late(entry) == late)
        })
    }

    /// Whether any entry is known to have arrived later than one with a higher id.
    #[must_use]
    pub fn has_late(&self) -> bool {
        !self.late.is_empty()
    }

    /// The id of the entry that arrived last, or the highest one that was ever there.
    #[must_use]
    pub fn last_arrival(&self, highest: EntryId) -> EntryId {
        self.late.last().filter(|late| late.after >= highest).map_or(highest, |late| late.last)
    }

    fn note_change(&mut self, name: &[u8]) {
        if is_of(name, PartKind::Ledger) {
            self.ledger = OnceLock::new();
        }
    }

    fn note_late(&mut self, id: EntryId, writer: Replica) {
        let after = self.top_before;
        let mut latest = self.late.iter_mut().rev().take_while(|late| late.after == after);
        if let Some(late) = latest.find(|late| late.writer == writer) {
            (late.first, late.last) = (late.first.min(id), late.last.max(id));
            return;
        }
        self.late.push(Late { after, writer, first: id, last: id });
        if self.late.len() > LATE_MAX {
            let oldest = self.late.remove(0);
            if let Some(next) = self.late.iter_mut().find(|late| late.writer == oldest.writer) {
                (next.first, next.last) =
                    (next.first.min(oldest.first), next.last.max(oldest.last));
            }
        }
    }
}

fn is_of(name: &[u8], kind: PartKind) -> bool {
    name.first() == Some(&(kind as u8))
}

/// The name of the part of the consumer that has to acknowledge an entry, if that is what a part
/// says.
fn consumer_of(name: &[u8], part: &StreamPart) -> Option<Name> {
    let PartName::Pending { group, .. } = PartName::of(name)? else { return None };
    let consumer = Pending::consumer_in(part.body())?;
    Some(PartName::Consumer { group, consumer }.to_name())
}

pub fn age_of(name: &[u8], part: &StreamPart) -> Option<Age> {
    let PartName::Pending { group, id } = PartName::of(name)? else { return None };
    let of = Pending::of_body(part.body()).ok()?;
    let returned = if of.is_returned() { part.tag().stamp } else { Stamp::NEVER };
    Some((Name::from_slice(group), of.delivered_ms, returned, id))
}

impl Index<StreamPart> for StreamOrder {
    fn add_member(&mut self, name: &[u8], part: &StreamPart) {
        let Some(PartName::Entry(id)) = PartName::of(name) else {
            self.has_groups |= is_of(name, PartKind::Group);
            self.note_change(name);
            self.names.insert(Name::from_slice(name));
            if let Some(consumer) = consumer_of(name, part) {
                *self.pending.entry(consumer).or_default() += 1;
            }
            if let Some(ages) = self.ages.get_mut() {
                ages.extend(age_of(name, part));
            }
            return;
        };
        let writer = part.tag().replica;
        let top = self.tops.get_or_insert_with(writer, EntryId::default);
        *top = id.max(*top);
        if self.removed.take() != Some(id) && id < self.top_before {
            self.note_late(id, writer);
        }
    }

    fn remove_member(&mut self, name: &[u8], part: &StreamPart) {
        if let Some(PartName::Entry(id)) = PartName::of(name) {
            self.removed = Some(id);
            return;
        }
        self.names.remove(|known| (**known).cmp(name));
        self.note_change(name);
        if let (Some(ages), Some(age)) = (self.ages.get_mut(), age_of(name, part)) {
            ages.remove(&age);
        }
        if let Some(consumer) = consumer_of(name, part)
            && let btree_map::Entry::Occupied(mut count) = self.pending.entry(consumer)
        {
            *count.get_mut() -= 1;
            if *count.get() == 0 {
                count.remove();
            }
        }
    }

    fn depends_on_value(name: &[u8]) -> bool {
        [PartKind::Entry, PartKind::Pending, PartKind::Ledger].iter().any(|kind| is_of(name, *kind))
    }

    fn begin_merge(&mut self) {
        self.top_before = self.tops.iter().map(|(_, top)| *top).max().unwrap_or_default();
    }

    fn forget_arrival_order(&mut self) {
        self.late = Vec::new();
    }

    fn is_kept(&self) -> bool {
        !self.late.is_empty() || self.has_groups
    }

    fn heap_bytes(&self) -> usize {
        self.names.heap_bytes()
            + self.tops.heap_bytes()
            + self.late.capacity() * size_of::<Late>()
            + self.pending.len() * size_of::<(Name, usize)>()
            + self.ages.get().map_or(0, BTreeSet::len) * size_of::<Age>()
    }
}
