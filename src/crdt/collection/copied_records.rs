//! Converts a map between its two forms without decoding its members.
//!
//! Every operation on a whole key unpacks a small map and packs it again. A table takes over the
//! header of the packed form, so both have the same records, which are copied.

use super::layout::record::LONG;
use super::layout::table::{MemberRef, MemberTable};
use super::{Collection, Index, Packed, Value};
use headcount_base::{Scratch, Stamp};

impl<V: Value> Packed<V> {
    /// Gives a collection that has no members those of this map.
    pub(super) fn copy_records_to(&self, full: &mut Collection<V>) {
        full.members = MemberTable::of_records(self.records(), self.header());
        full.index = V::Index::of_packed(self);
        if self.next_expiry_ms().is_some() {
            full.rebuild_expiry_queue();
        }
        if let Some(tracking) = &mut full.tracking {
            self.changed(self.drained(), false).for_each(|it| tracking.note(it.name(), usize::MAX));
        }
    }

    /// Packs the live members and the causal context of a small map that has no unsent changes.
    /// Returns `None` if its records would have to be encoded again.
    pub(super) fn with_records_of(full: &Collection<V>) -> Option<Packed<V>> {
        let (header, tracking) = (full.members.header(), full.tracking.as_deref()?);
        // A map with tombstones is packed again soon, so its records need not be the shortest.
        let (base, is_final) = (header.base, !full.has_tombstones());
        (base == full.created || !is_final && !full.is_empty()).then_some(())?;
        let mut packed = Packed::new(base, true);
        for replica in &header.replicas {
            // A writer that the context lacks may have no members any more.
            packed.index_of(*replica).filter(|_| tracking.seen(*replica) > Stamp::NEVER)?;
        }
        packed.set_tracking(tracking)?;
        let (drained, mut records) = (packed.drained(), Scratch::new());
        let own = packed.indexes_of(drained.replica);
        for member in full.members.iter() {
            let MemberRef::Packed(record, _) = member else { return None };
            let body = record.body();
            // The creator has to come first in the header, and no dot may look like an unsent one.
            let is_misplaced =
                is_final && body.only_dot(base).is_some_and(|it| it.stamp == base && it.by != 0);
            (!is_misplaced && !body.is_written_after(drained.stamp, own, base)).then_some(())?;
            records.push(u8::try_from(record.0.len()).ok().filter(|len| *len < LONG)?);
            records.extend_from_slice(record.0);
        }
        packed.fill(&records, full.len());
        if full.next_expiry_ms().is_some() {
            packed.renew_expiry();
        }
        Some(packed)
    }
}
