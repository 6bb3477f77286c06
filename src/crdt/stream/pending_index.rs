//! Indexes of the pending entries of all consumer groups: by consumer, by age and by id.

use super::{EntryId, PartKind, PartName, PendingEntry, StreamPart};
use headcount_base::{Name, Stamp};
use std::collections::{BTreeMap, BTreeSet, btree_map};
use std::sync::OnceLock;

/// The key of the index by age: the consumer group, the time of delivery, the stamp of XNACK if the
/// entry was returned, and its id.
pub(crate) type Age = (Name, u64, Stamp, EntryId);

/// The key of the index by id: the id of a pending entry and its consumer group.
pub(crate) type Reference = (EntryId, Name);

/// The estimated memory of one id in a B-tree. Ids are added in rising order, which leaves the
/// tree's nodes half full.
const ID_BYTES: usize = 2 * size_of::<EntryId>();

/// The indexes of a stream's pending entries. Few streams need those by age and by id, so each is
/// built on first use and kept up to date from then on.
#[derive(Clone, Debug, Default)]
pub(crate) struct PendingIndex {
    /// The entries that each consumer has to acknowledge, by the name of the consumer's part.
    by_consumer: BTreeMap<Name, BTreeSet<EntryId>>,
    /// The number of all ids in `by_consumer`.
    ids: usize,
    ages: OnceLock<BTreeSet<Age>>,
    references: OnceLock<BTreeSet<Reference>>,
}

impl PendingIndex {
    pub(crate) fn add(&mut self, group: &[u8], id: EntryId, part: &StreamPart) {
        if let Some(consumer) = consumer_of(group, part) {
            self.ids += usize::from(self.by_consumer.entry(consumer).or_default().insert(id));
        }
        if let Some(ages) = self.ages.get_mut() {
            ages.extend(age_of(group, id, part));
        }
        if let Some(references) = self.references.get_mut() {
            references.insert((id, Name::from_slice(group)));
        }
    }

    pub(crate) fn remove(&mut self, group: &[u8], id: EntryId, part: &StreamPart) {
        if let Some(consumer) = consumer_of(group, part)
            && let btree_map::Entry::Occupied(mut ids) = self.by_consumer.entry(consumer)
        {
            self.ids -= usize::from(ids.get_mut().remove(&id));
            if ids.get().is_empty() {
                ids.remove();
            }
        }
        if let Some(ages) = self.ages.get_mut()
            && let Some(age) = age_of(group, id, part)
        {
            ages.remove(&age);
        }
        if let Some(references) = self.references.get_mut() {
            references.remove(&(id, Name::from_slice(group)));
        }
    }

    /// The entries that a consumer has to acknowledge; `None` if there are none.
    pub(crate) fn of_consumer(&self, group: &[u8], consumer: &[u8]) -> Option<&BTreeSet<EntryId>> {
        self.by_consumer.get(&PartName::Consumer { group, consumer }.to_name())
    }

    /// The consumers of a group that have to acknowledge entries, each with the number of these.
    pub(crate) fn counts<'s>(
        &'s self,
        group: &[u8],
    ) -> impl Iterator<Item = (&'s [u8], usize)> + use<'s> {
        let prefix = PartName::prefix(PartKind::Consumer, Some(group));
        let all = self.by_consumer.range(Name::from_slice(&prefix)..);
        let all = all.take_while(move |(name, _)| name.starts_with(&prefix));
        all.filter_map(|(name, ids)| match PartName::of(name)? {
            PartName::Consumer { consumer, .. } => Some((consumer, ids.len())),
            _ => None,
        })
    }

    /// All pending entries by age. The first call builds the index with `read`.
    pub(crate) fn ages(&self, read: impl FnOnce() -> BTreeSet<Age>) -> &BTreeSet<Age> {
        self.ages.get_or_init(read)
    }

    /// All pending entries by id. The first call builds the index with `read`.
    pub(crate) fn references(
        &self,
        read: impl FnOnce() -> BTreeSet<Reference>,
    ) -> &BTreeSet<Reference> {
        self.references.get_or_init(read)
    }

    pub(crate) fn heap_bytes(&self) -> usize {
        self.by_consumer.len() * size_of::<(Name, BTreeSet<EntryId>)>()
            + self.ids * ID_BYTES
            + self.ages.get().map_or(0, BTreeSet::len) * size_of::<Age>()
            + self.references.get().map_or(0, BTreeSet::len) * size_of::<Reference>()
    }
}

/// The name of the consumer part to which a pending entry is assigned.
fn consumer_of(group: &[u8], part: &StreamPart) -> Option<Name> {
    let consumer = PendingEntry::consumer_in(part.body())?;
    Some(PartName::Consumer { group, consumer }.to_name())
}

pub(crate) fn age_of(group: &[u8], id: EntryId, part: &StreamPart) -> Option<Age> {
    let of = PendingEntry::of_body(part.body()).ok()?;
    let returned = if of.is_returned() { part.tag().stamp } else { Stamp::NEVER };
    Some((Name::from_slice(group), of.delivered_ms, returned, id))
}
