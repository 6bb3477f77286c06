//! Converts a collection between its packed and its full form.

use super::layout::packed::{BLOCK_BYTES_MAX, REWRITTEN};
use super::layout::record;
use super::packed_deltas::is_changed;
use super::tracking::DeltaTracking;
use super::{Collection, Index, Member, Packed, Series, Structured, Value};
use headcount_base::{Replica, Stamp};

/// The estimated average length of a record.
const RECORD_BYTES: usize = 24;

impl<V: Value> Packed<V> {
    /// Packs a collection. Returns `None` if it is too large, or has unsent changes, a causal gap
    /// or tombstones that do not fit.
    pub(crate) fn of(full: &Collection<V>) -> Option<Packed<V>> {
        // A merge in place may leave an empty block. A collection that records gaps gets none.
        let is_small = (usize::from(V::RECORDS_GAPS)..=V::PACKED_MAX).contains(&full.len());
        if !is_small || full.index.is_kept() {
            return None;
        }
        let is_settled = |it: &DeltaTracking| !it.has_gap() && it.has_no_changes();
        if !full.tracking.as_deref().is_none_or(is_settled) || Packed::has_unpackable(full) {
            return None;
        }
        (!full.has_tombstones() || Packed::may_hold_resets_of(full)).then_some(())?;
        let copied = V::IS_MAP.then(|| Packed::with_records_of(full)).flatten();
        let mut packed = copied.or_else(|| Packed::with_members_of(full))?;
        if full.has_tombstones() {
            packed.copy_resets_of(full)?;
        }
        Some(packed)
    }

    /// Packs the live members and the causal context of a collection.
    fn with_members_of(full: &Collection<V>) -> Option<Packed<V>> {
        let mut packed = Packed::new(full.created, full.tracking.is_some());
        if let Some(tracking) = &full.tracking {
            if tracking.seen.iter().nth(1).is_some()
                && let Some(creator) = full.live().find_map(|(_, it)| creator_of(&it, full.created))
            {
                packed.index_of(creator)?;
            }
            packed.set_tracking(tracking)?;
        }
        for (_, member) in full.live() {
            packed.add_replicas_of(&member)?;
            // The packed form would take a later dot of this node for an unsent change.
            (!is_changed(&member, packed.drained())).then_some(())?;
        }
        let (header, mut records) =
            (packed.header(), Vec::with_capacity(RECORD_BYTES * full.len()));
        for (name, member) in full.in_order() {
            record::append(&mut records, &name, &member, &header)?;
            if V::IS_SEQUENCE && records.len() > BLOCK_BYTES_MAX {
                return None;
            }
        }
        packed.fill(&records, full.len());
        if full.next_expiry_ms().is_some() {
            packed.renew_expiry();
        }
        Some(packed)
    }

    /// Whether some member is too long to be packed, or has no packed form. Every drain and merge
    /// of a full collection tries to pack it, and this finds out without decoding a member.
    fn has_unpackable(full: &Collection<V>) -> bool {
        let mut members = full.members.iter();
        if V::IS_SEQUENCE {
            return full.series.value_bytes() > BLOCK_BYTES_MAX;
        }
        let is_long = |name: &[u8], value: &[u8]| name.len() + value.len() >= usize::from(u8::MAX);
        !V::PACKS_LONG_MEMBERS
            && members
                .any(|it| it.value().left().is_none_or(|value| is_long(it.name(), value.bytes)))
    }

    /// Converts the collection into its full form.
    pub fn to_collection(&self) -> Collection<V> {
        let mut full = Collection { created: self.created(), ..Collection::default() };
        full.tracking = self.tracking();
        if V::IS_MAP {
            self.copy_records_to(&mut full);
            if self.has_resets() {
                self.copy_resets_to(&mut full);
            }
            return full;
        }
        let (header, drained) = (self.header(), self.drained());
        if full.series.adopt(self) {
            for record in self.changed(drained, false) {
                let name = self.name_of(record);
                full.tracking.iter_mut().for_each(|tracking| tracking.note(&name, usize::MAX));
            }
            return full;
        }
        for record in self.records() {
            let member: Member<V> = record.member(&header);
            let is_changed = is_changed(&member, drained);
            let name = record.full_name::<V>(&header);
            full.put(&name, member);
            if let (true, Some(tracking)) = (is_changed, &mut full.tracking) {
                tracking.note(&name, usize::MAX);
            }
        }
        full
    }

    /// The causal context and the drained stamp as a [`DeltaTracking`], without the names of
    /// changed members.
    pub(super) fn tracking(&self) -> Option<Box<DeltaTracking>> {
        let mut tracking = self.is_tracked().then(Box::<DeltaTracking>::default)?;
        tracking.seen.reserve(self.replicas().filter(|(_, seen)| *seen > Stamp::NEVER).count());
        for (replica, seen) in self.replicas() {
            tracking.raise_seen(replica, seen);
        }
        tracking.drained = self.drained();
        if self.is_rewritten() {
            tracking.note_all();
        }
        Some(tracking)
    }

    /// Stores the state that [`Packed::tracking`] returns. Returns `None` if it has too many
    /// replicas.
    pub(super) fn set_tracking(&mut self, tracking: &DeltaTracking) -> Option<()> {
        for (replica, seen) in tracking.seen.iter() {
            let index = self.index_of(replica)?;
            self.put_seen(index, *seen);
        }
        let drained = tracking.drained;
        if drained.replica != Replica::NOBODY {
            let by = self.index_of(drained.replica)?;
            self.put_drained(by, drained.stamp);
        }
        if tracking.is_all_unsent() {
            self.raise_flags(REWRITTEN);
        }
        Some(())
    }
}

/// The writer of a member that has no deadline and dates from the creation of its collection. That
/// replica comes first in the header, so that the records of such members need not store their dot.
pub(super) fn creator_of<V: Value>(member: &Member<V>, created: Stamp) -> Option<Replica> {
    let [dot] = member.dots() else { return None };
    (dot.stamp == created && dot.is_live() && member.deadline_ms().is_none()).then_some(dot.replica)
}
