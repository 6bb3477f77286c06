//! The record of garbage collection, which decides whether RESTORE … MERGE may merge a DUMP
//! payload.
//!
//! A payload carries the version vector that its node held when the key was read. If that vector
//! covers the upper bound of a collected GC cycle, the payload reflects all of its deletions and
//! cannot bring back what they deleted. The payload also carries an upper bound of its own
//! state, which the merging node adds to its own. docs/design/backup.md has the whole argument.
//!
//! A merged payload can raise `may` in batch logs that no node will ever have completely, such as
//! those of a cluster that was lost. These batch logs have ended, and their gaps are closed like
//! those of any other batch log that has ended.

use super::merged_backups::MergedBackups;
use super::survivors::{Loss, Survivors};
use crate::caller::Now;
use crate::wire::vector::{covers, join};
use crate::wire::{Payload, PayloadOrigin, VersionVector, ViewEntry};
use headcount_base::{MonoMs, NodeId, Replica};
use headcount_crdt::{DecodedState, GcCycle};
use headcount_store::{BackupState, KeyRef, Keys, MERGING_MS, NotMerged};
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::sync::Arc;
use thiserror::Error;

/// Maximum number of GC cycles that are remembered. A payload for a shard whose last collected GC
/// cycle is older has to meet the condition of the first one that is remembered.
const GC_CYCLES_MAX: usize = 256;
/// Why a payload may not be merged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum NotAdmitted {
    #[error("it may contain data that was deleted since it was written")]
    Stale,
    #[error("this node does not know yet what its peers have deleted: try again in a moment")]
    Unknown,
    #[error("node {0:08x} was removed since, and may have written the same data again")]
    Removed(NodeId),
}

/// Records what was garbage-collected. The engine shares it with commands, which hold the lock of
/// the shard that they ask about. No other lock may be taken while this one is held.
#[derive(Debug, Default)]
pub struct GcRecord(Mutex<Inner>);

#[derive(Debug, Default)]
struct Inner {
    /// The entries of the membership view, ordered by node id.
    view: Arc<Vec<ViewEntry>>,
    /// Upper bound of the payloads that were merged since the engine last took this vector.
    merged: VersionVector,
    /// Whether all members have reported what they had collected before they needed this node's
    /// consent.
    is_known: bool,
    survivors: Survivors,
    /// Upper bound of what other members had collected without this node's consent or before they
    /// gave it slots, and of what this node had collected before it started.
    floor: VersionVector,
    /// The join of `floor` and `gc_cycles`, which each version report has.
    all: VersionVector,
    /// For each GC cycle that was collected here, an upper bound of that cycle and all earlier
    /// ones.
    gc_cycles: VecDeque<(GcCycle, VersionVector)>,
    /// Monotonic time at which a payload was last merged.
    merged_ms: Option<MonoMs>,
    /// Whether a payload from before the group lost its data was merged.
    has_restored: bool,
    backups: MergedBackups,
}

impl Inner {
    /// Records that a payload is about to be merged.
    fn note_merged(&mut self, origin: &PayloadOrigin, now: Now) {
        join(&mut self.merged, &origin.holds);
        join(&mut self.merged, &origin.may);
        self.merged_ms = Some(now.mono_ms);
    }
}

/// Merges states that have one time and origin into keys that the caller has locked. It must not
/// outlive these locks, because a state is admitted by what was collected when they were taken.
pub struct BackupMerge<'r> {
    record: &'r GcRecord,
    head: Payload<()>,
    has_lost: bool,
    writers: Vec<Replica>,
    /// The latest GC cycle for which the origin was admitted, which implies all earlier ones.
    admitted: Option<GcCycle>,
    now: Now,
}

impl BackupMerge<'_> {
    /// # Errors
    /// The state was not merged, and nothing has changed.
    pub fn merge(
        &mut self,
        keys: &mut Keys<'_>,
        key: KeyRef<'_>,
        state: DecodedState<'_>,
    ) -> Result<(), NotMerged<NotAdmitted>> {
        let (record, origin, read_ms) = (self.record, &self.head.origin, self.head.read_ms);
        let backup = BackupState {
            state,
            read_ms: read_ms.get(),
            received_there: &|writer| record.0.lock().backups.received_there(origin, writer),
            received_here: &|writer| record.0.lock().backups.received_here(origin, read_ms, writer),
        };
        keys.restorer().merge(key, backup, &self.writers, |upto| {
            if self.admitted < Some(upto) {
                match self.has_lost {
                    true => record.admit_after_loss(origin, self.now),
                    false => record.admit(origin, upto, self.now)?,
                }
                record.0.lock().backups.note(origin, read_ms);
                self.admitted = Some(upto);
            }
            Ok(())
        })
    }
}

impl GcRecord {
    /// Prepares to merge the states of payloads that have this time and origin.
    pub fn begin_merge(&self, head: Payload<()>, loss: Loss, now: Now) -> BackupMerge<'_> {
        let has_lost = self.has_lost(&head, loss);
        let writers = self.writers(has_lost);
        BackupMerge { record: self, head, has_lost, writers, admitted: None, now }
    }

    /// Merges one payload into a key that the caller has locked.
    ///
    /// # Errors
    /// The payload was not merged, and nothing has changed.
    pub fn merge<'s>(
        &self,
        keys: &mut Keys<'_>,
        key: KeyRef<'_>,
        Payload { read_ms, origin, state }: Payload<impl Into<DecodedState<'s>>>,
        loss: Loss,
        now: Now,
    ) -> Result<(), NotMerged<NotAdmitted>> {
        let head = Payload { read_ms, origin, state: () };
        self.begin_merge(head, loss, now).merge(keys, key, state.into())
    }

    /// Whether this node's group has lost its data since the payload was written.
    pub fn has_lost<S>(&self, payload: &Payload<S>, loss: Loss) -> bool {
        let inner = self.0.lock();
        let is_known = |(node, incarnation): &(NodeId, u64)| {
            let found = inner.view.binary_search_by_key(node, |entry| entry.node);
            let entry = found.ok().map(|at| &inner.view[at]);
            entry.is_some_and(|it| {
                it.incarnation == *incarnation || it.removed == *incarnation.max(&1)
            })
        };
        // Without groups, a cluster that loses its data also loses its list of members. One that
        // knows a node of the payload has only replaced its nodes in turn.
        let has_lasted = !inner.survivors.is_divided && payload.origin.met.iter().any(is_known);
        !has_lasted && inner.survivors.have_lost(payload, loss)
    }

    /// Returns the replica ids under which the connected members write. Their counts have all been
    /// sent to this node, whereas a payload may be the only source of another replica's counts.
    /// `has_lost` is the result of [`GcRecord::has_lost`].
    pub fn writers(&self, has_lost: bool) -> Vec<Replica> {
        self.0.lock().survivors.writers(has_lost)
    }

    /// Admits a payload for which [`GcRecord::has_lost`] holds.
    pub fn admit_after_loss(&self, origin: &PayloadOrigin, now: Now) {
        let mut inner = self.0.lock();
        inner.note_merged(origin, now);
        inner.has_restored = true;
    }

    /// Decides whether a payload may be merged into a shard in which GC cycles up to `upto` were
    /// collected. The caller holds the shard's lock until it has merged the payload.
    ///
    /// # Errors
    /// The payload could bring back deleted data, or this node cannot tell yet.
    pub fn admit(
        &self,
        origin: &PayloadOrigin,
        upto: GcCycle,
        now: Now,
    ) -> Result<(), NotAdmitted> {
        let mut inner = self.0.lock();
        if !inner.is_known {
            return Err(NotAdmitted::Unknown);
        }
        let later = inner.gc_cycles.iter().find(|(gc_cycle, _)| *gc_cycle >= upto);
        let is_collected = upto > GcCycle::default();
        let needed = later.filter(|_| is_collected).map(|(_, may)| may);
        let holds = |need: &VersionVector| covers(&origin.holds, need);
        // Keys may have been deleted without tombstones in a GC cycle that is not closed yet.
        let is_open = is_collected && needed.is_none();
        if is_open || !holds(&inner.floor) || !needed.is_none_or(holds) {
            return Err(NotAdmitted::Stale);
        }
        let is_removed = |(node, incarnation): &&(NodeId, u64)| {
            let found = inner.view.binary_search_by_key(node, |entry| entry.node);
            found.is_ok_and(|at| inner.view[at].removed >= *incarnation.max(&1))
        };
        if let Some((node, _)) = origin.met.iter().find(is_removed) {
            return Err(NotAdmitted::Removed(*node));
        }
        inner.note_merged(origin, now);
        Ok(())
    }

    /// Whether [`GcRecord::admit_after_loss`] has admitted a payload since this node started.
    pub(crate) fn has_restored(&self) -> bool {
        self.0.lock().has_restored
    }

    /// Whether a payload was merged so recently that more keys of the same backup may follow. They
    /// must be admitted under the same conditions as the first ones.
    pub(crate) fn is_merging(&self, now: Now) -> bool {
        let merged_ms = self.0.lock().merged_ms;
        merged_ms.is_some_and(|merged_ms| now.mono_ms < merged_ms.saturating_add(MERGING_MS))
    }

    /// Records that a GC cycle with the upper bound `may` is about to be collected.
    pub(crate) fn note(&self, gc_cycle: GcCycle, may: &VersionVector) {
        let mut inner = self.0.lock();
        let mut upto = inner.gc_cycles.back().map(|(_, may)| may.clone()).unwrap_or_default();
        join(&mut upto, may);
        join(&mut inner.all, may);
        if inner.gc_cycles.back().is_some_and(|(last, _)| *last == gc_cycle) {
            inner.gc_cycles.pop_back();
        }
        inner.gc_cycles.push_back((gc_cycle, upto));
        if inner.gc_cycles.len() > GC_CYCLES_MAX {
            inner.gc_cycles.pop_front();
        }
    }

    /// Returns the upper bound of everything that this node has collected or knows others to have
    /// collected.
    pub(crate) fn all(&self) -> VersionVector {
        self.0.lock().all.clone()
    }

    /// Moves the entries of all but the `active` replicas to histories, which `holds` may share.
    pub(crate) fn settle(&self, active: &[Replica], holds: &VersionVector) {
        let Inner { floor, all, gc_cycles, backups, .. } = &mut *self.0.lock();
        backups.holds.clone_from(holds);
        for vector in [floor, all].into_iter().chain(gc_cycles.back_mut().map(|(_, may)| may)) {
            vector.settle(active);
            vector.share_history_of(holds);
        }
    }

    /// Adds what was collected earlier by this node, or by another member.
    pub(crate) fn learn(&self, collected: &VersionVector) {
        let mut inner = self.0.lock();
        join(&mut inner.floor, collected);
        join(&mut inner.all, collected);
    }

    /// Takes the upper bound of the payloads that were merged since the last call.
    pub(crate) fn take_merged(&self) -> VersionVector {
        std::mem::take(&mut self.0.lock().merged)
    }

    /// Publishes what commands see of the other members. `is_known` indicates whether all of them
    /// have reported what they had collected.
    pub(crate) fn note_members(
        &self,
        is_known: bool,
        view: &Arc<Vec<ViewEntry>>,
        survivors: Survivors,
    ) {
        let mut inner = self.0.lock();
        inner.is_known = is_known;
        inner.view = view.clone();
        inner.survivors = survivors;
    }

    /// Carries the record over to an emptied store, whose shards no longer know what was collected
    /// in them.
    pub(crate) fn start_from_scratch(&self) {
        let all = self.all();
        let mut inner = self.0.lock();
        (inner.floor, inner.is_known) = (all, false);
        inner.gc_cycles.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use headcount_base::UnixMs;

    fn upto(seq: u64) -> VersionVector {
        VersionVector::from([(Replica { node: 1, epoch: 1 }, seq)])
    }

    fn holding(seq: u64) -> PayloadOrigin {
        PayloadOrigin { holds: upto(seq), ..PayloadOrigin::default() }
    }

    fn at(mono_ms: u64) -> Now {
        Now::new(UnixMs::new(1), MonoMs::new(mono_ms))
    }

    #[test]
    fn a_payload_has_to_hold_what_was_collected_of_its_shard() {
        let collected = GcRecord::default();
        let admits = |held, gc_cycle| collected.admit(&holding(held), GcCycle(gc_cycle), at(0));
        assert_eq!(admits(9, 0), Err(NotAdmitted::Unknown));
        collected.0.lock().is_known = true;
        collected.note(GcCycle(2), &upto(5));
        collected.note(GcCycle(4), &upto(7));
        assert_eq!(admits(0, 0), Ok(()), "nothing was collected of that shard");
        assert_eq!((admits(4, 2), admits(5, 2)), (Err(NotAdmitted::Stale), Ok(())));
        assert_eq!((admits(6, 3), admits(7, 3)), (Err(NotAdmitted::Stale), Ok(())));
        assert_eq!((admits(6, 4), admits(7, 4)), (Err(NotAdmitted::Stale), Ok(())));
        collected.learn(&upto(3));
        assert_eq!((admits(2, 0), admits(3, 0)), (Err(NotAdmitted::Stale), Ok(())));
        assert_eq!(collected.all(), upto(7));
        collected.start_from_scratch();
        collected.0.lock().is_known = true;
        assert_eq!((admits(6, 0), admits(7, 0)), (Err(NotAdmitted::Stale), Ok(())));
    }

    #[test]
    fn a_discarded_gc_cycle_demands_what_the_next_one_does() {
        let collected = GcRecord::default();
        collected.0.lock().is_known = true;
        let count = GC_CYCLES_MAX as u32 + 10;
        (1..=count).for_each(|n| collected.note(GcCycle(n), &upto(n.into())));
        let admits = |held, gc_cycle| collected.admit(&holding(held), GcCycle(gc_cycle), at(0));
        assert_eq!((admits(10, 1), admits(11, 1)), (Err(NotAdmitted::Stale), Ok(())));
        assert_eq!(collected.0.lock().gc_cycles.len(), GC_CYCLES_MAX);
    }

    #[test]
    fn merging_is_over_some_time_after_the_last_payload() {
        let collected = GcRecord::default();
        collected.0.lock().is_known = true;
        assert!(!collected.is_merging(at(0)));
        collected.admit(&holding(0), GcCycle(0), at(500)).expect("nothing was ever collected");
        assert!(collected.is_merging(at(500 + MERGING_MS - 1)));
        assert!(!collected.is_merging(at(500 + MERGING_MS)));
    }
}
