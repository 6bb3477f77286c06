//! Indexes of the pending entries of all consumer groups: by age and by id.

use super::{EntryId, PendingEntry, StreamPart};
use headcount_base::{Name, Stamp};
use std::collections::BTreeSet;
use std::sync::OnceLock;

/// The key of the index by age: the consumer group, the time of delivery, the stamp of XNACK if the
/// entry was returned, and its id.
pub(crate) type Age = (Name, u64, Stamp, EntryId);

/// The key of the index by id: the id of a pending entry and its consumer group.
pub(crate) type Reference = (EntryId, Name);

/// The indexes of a stream's pending entries by age and by id. Few streams need them, so each is
/// built on first use and kept up to date from then on.
#[derive(Clone, Debug, Default)]
pub(crate) struct PendingIndex {
    ages: OnceLock<BTreeSet<Age>>,
    references: OnceLock<BTreeSet<Reference>>,
}

impl PendingIndex {
    /// Adds a pending entry if it `is_in` the stream, and otherwise removes it.
    pub(crate) fn set(&mut self, group: &[u8], id: EntryId, part: &StreamPart, is_in: bool) {
        if let Some(ages) = self.ages.get_mut()
            && let Some(age) = age_of(group, id, part)
        {
            set_in(ages, age, is_in);
        }
        if let Some(references) = self.references.get_mut() {
            set_in(references, (id, Name::from_slice(group)), is_in);
        }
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
        self.ages.get().map_or(0, BTreeSet::len) * size_of::<Age>()
            + self.references.get().map_or(0, BTreeSet::len) * size_of::<Reference>()
    }
}

fn set_in<K: Ord>(set: &mut BTreeSet<K>, key: K, is_in: bool) {
    match is_in {
        true => set.insert(key),
        false => set.remove(&key),
    };
}

pub(crate) fn age_of(group: &[u8], id: EntryId, part: &StreamPart) -> Option<Age> {
    let of = PendingEntry::of_body(part.body()).ok()?;
    let returned = if of.is_returned() { part.tag().stamp } else { Stamp::NEVER };
    Some((Name::from_slice(group), of.delivered_ms, returned, id))
}
