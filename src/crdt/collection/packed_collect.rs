//! Garbage collection of a packed map, in place.

use super::packed_upsert::Stored;
use super::{Packed, Value};
use crate::{CollectedMembers, Due, GcCycle, ReplicaMap};
use headcount_base::Name;

impl<V: Value> Packed<V> {
    /// Implements [`Members::collect_in_place`](crate::Members::collect_in_place).
    pub(super) fn collect(
        &mut self,
        due: Due,
        whole: bool,
        max: usize,
    ) -> Option<CollectedMembers> {
        (self.has_resets() && !self.is_empty()).then_some(())?;
        let found = self.due_tombstones(due);
        let has_resets = self.reset_digest() != 0 || self.reset_tags().len() > 0;
        let is_last = found.len() == self.tombstone_counts().all && (whole || !has_resets);
        // A map that was created again has shorter records once they are all encoded again.
        (found.len() < max && (!is_last || self.created() == self.base())).then_some(())?;
        if whole && has_resets {
            let partly_reset = self.records().filter(|it| it.body().has_resets());
            for name in partly_reset.map(|it| Name::from_slice(it.name())).collect::<Vec<_>>() {
                let upserted = self.upsert(&name, GcCycle::default(), |member, _| {
                    member.collect();
                    Some(Stored::Live)
                });
                upserted.ok()?;
            }
            self.put_reset_vector(&ReplicaMap::default())?;
        }
        let (removed, found) = found.into_iter().unzip();
        self.drop_tombstones(found);
        if is_last {
            self.end_resets();
        }
        Some(CollectedMembers { removed, has_resets: whole && has_resets })
    }
}
