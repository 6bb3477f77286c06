//! The index of a stream: what is known of the writers of its entries and of the order in which
//! these have arrived, and its other parts in the order of their names.

use super::arrivals::Arrivals;
use super::ledger::Ledgers;
use super::{Entries, Entry, EntryId, PartKind, PartName, Pending, StreamPart};
use crate::base::rank_tree::{RankTree, Ranks};
use crate::base::{Name, Replica, Stamp};
use crate::crdt::{Index, ReplicaMap};
use std::collections::{BTreeMap, BTreeSet, btree_map};
use std::sync::OnceLock;

/// The entries that one replica has added.
#[derive(Clone, Copy, Debug, Default)]
pub struct Added {
    /// The highest id of any of them.
    pub top: EntryId,
    /// Number of those that are in the stream.
    pub live: u64,
    /// The highest id of those that were deleted here.
    deleted: EntryId,
}

/// A merge that is under way.
#[derive(Clone, Debug)]
struct Merge {
    /// The highest id that the stream had before.
    top: EntryId,
    /// The new entries with lower ids.
    late: Vec<(Replica, EntryId)>,
    /// The entry that was removed last, which the merge adds again if it only changes it, and what
    /// [`Added::deleted`] was before.
    removed: Option<(EntryId, EntryId)>,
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
    /// See [`StreamOrder::ledgers`].
    ledgers: OnceLock<Ledgers>,
    writers: ReplicaMap<Added>,
    arrivals: Arrivals,
    merge: Option<Merge>,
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

    /// What the ledgers of all nodes say. `read` computes it once after each change.
    pub(super) fn ledgers(&self, read: impl FnOnce() -> Ledgers) -> &Ledgers {
        self.ledgers.get_or_init(read)
    }

    /// The writers of entries.
    pub(super) fn writers(&self) -> &ReplicaMap<Added> {
        &self.writers
    }

    /// The entries that arrived after the one with the id `seen`, in the order of their arrival.
    pub(super) fn after<'s>(
        &'s self,
        seen: EntryId,
        entries: &'s Entries,
    ) -> impl Iterator<Item = Entry<'s>> {
        self.arrivals.after(seen, self.writers.iter().map(|(writer, _)| writer), entries)
    }

    /// Whether any entry is known to have arrived later than one with a higher id.
    #[must_use]
    pub fn has_late(&self) -> bool {
        !self.arrivals.is_empty()
    }

    /// The id of the entry that arrived last, or the highest one that was ever there.
    pub(super) fn last_arrival(&self, highest: EntryId) -> EntryId {
        self.arrivals.last(highest)
    }

    /// Begins a merge into a stream in which `highest` is the highest id that any entry has had.
    pub(super) fn begin_merge(&mut self, highest: EntryId) {
        let top = highest.max(self.arrivals.top());
        self.merge = Some(Merge { top, late: Vec::new(), removed: None });
    }

    /// Notes which entries the merge has brought late.
    pub(super) fn end_merge(&mut self, entries: &Entries) {
        if let Some(Merge { top, late, .. }) = self.merge.take()
            && (!late.is_empty() || self.has_late())
        {
            let deleted = |writer| self.writers.get(writer).map_or(EntryId::MIN, |it| it.deleted);
            self.arrivals.note(late, top, deleted, entries);
        }
    }

    fn note_change(&mut self, name: &[u8]) {
        if is_of(name, PartKind::Ledger) {
            self.ledgers = OnceLock::new();
        }
    }

    fn add_entry(&mut self, id: EntryId, writer: Replica) {
        let added = self.writers.get_or_insert_with(writer, Added::default);
        *added = Added { top: id.max(added.top), live: added.live + 1, ..*added };
        match &mut self.merge {
            Some(Merge { removed: Some((same, deleted)), .. }) if *same == id => {
                added.deleted = *deleted;
            }
            // The highest id can be known before its entry arrives.
            Some(merge) if id <= merge.top => merge.late.push((writer, id)),
            // XSETID has lowered the ids, so the notes no longer say where new entries belong.
            None if id < self.arrivals.top() && id == added.top => self.forget_arrival_order(),
            _ => {}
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
        self.add_entry(id, part.tag().replica);
    }

    fn remove_member(&mut self, name: &[u8], part: &StreamPart) {
        if let Some(PartName::Entry(id)) = PartName::of(name) {
            if let Some(added) = self.writers.get_mut(part.tag().replica) {
                if let Some(merge) = &mut self.merge {
                    merge.removed = Some((id, added.deleted));
                }
                (added.live, added.deleted) = (added.live.saturating_sub(1), id.max(added.deleted));
            }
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

    fn forget_arrival_order(&mut self) {
        self.arrivals = Arrivals::default();
    }

    fn is_kept(&self) -> bool {
        self.has_late() || self.has_groups
    }

    fn heap_bytes(&self) -> usize {
        self.names.heap_bytes()
            + self.writers.heap_bytes()
            + self.arrivals.heap_bytes()
            + self.pending.len() * size_of::<(Name, usize)>()
            + self.ages.get().map_or(0, BTreeSet::len) * size_of::<Age>()
    }
}
