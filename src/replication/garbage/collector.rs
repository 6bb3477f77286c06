//! Garbage collection of tombstones by causal stability (see docs/design/replication.md).
//!
//! The store records which keys have tombstones. Once a second the recorded keys are closed as a
//! *GC epoch*, together with the upper bound `may` of this node's state. When every member has
//! confirmed that vector under the same membership view, the tombstones are dropped. Each member
//! confirms on its own link, after everything that it had sent before, so nothing in flight can
//! still bring back what was deleted.
//!
//! Expired incarnations of keys take two more steps. A node that has dropped one may create it
//! again under the same id, and on a node that still had it, the old deadline would hide the new
//! data. So a node waits until every member has reported that the deadline is past by its
//! clock, and can no longer be renewed there. Then it marks the incarnation as *causally stable*:
//! from then on, an incarnation with that id and another deadline is known to be new. The
//! incarnation is dropped when it is causally stable on all members.

use super::collected::GcRecord;
use crate::caller::Now;
use crate::wire::VersionVector;
use crate::wire::message::VersionReport;
use crate::wire::vector::{covers, join};
use headcount_base::assert_rule;
use headcount_crdt::GcEpoch;
use headcount_store::{KeyTombstones, Keyspace};
use std::collections::VecDeque;
use std::sync::Arc;

/// The keys with tombstones of one GC epoch, shared with anti-entropy rounds.
pub(crate) type SharedTombstones = Arc<Vec<KeyTombstones>>;

/// How far the collection of a GC epoch has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum GcPhase {
    /// The keys wait until all members have confirmed the deletions.
    Noted,
    /// The tombstones are dropped, and only keys with expired incarnations are left.
    Confirmed,
    /// The expired incarnations are causally stable here, and wait until they are on all members.
    Stable,
}

/// A closed GC epoch, with the keys in which something is left to collect.
#[derive(Clone, Debug)]
struct ClosedGcEpoch {
    gc_epoch: GcEpoch,
    may: VersionVector,
    /// What this node held when the epoch was closed. It cannot declare incarnations of later
    /// batches causally stable.
    holds: VersionVector,
    closed: Now,
    /// Whether everything that had expired when the GC epoch was closed is recorded in it or in an
    /// earlier one.
    is_swept: bool,
    /// Whether a peer may lack these tombstones although it holds `may`.
    is_doubted: bool,
    /// Whether an anti-entropy round waits until this GC epoch is collected.
    is_watched: bool,
    keys: SharedTombstones,
    phase: GcPhase,
}

/// Maximum number of GC epochs that wait for confirmation; beyond it, neighbours are joined. While
/// a member is away the same keys may be deleted in every GC epoch, so separate ones would grow
/// without bound.
const WAITING_MAX: usize = 32;

/// How long a command may usually take from reading the clock to writing its key.
const COMMAND_MS: u64 = 100;

/// What the other members have confirmed.
pub(crate) trait Confirmations {
    /// Whether all members have confirmed `may` under this node's membership view, in version
    /// reports that arrived at `since_ms` (monotonic) or later.
    fn confirmed(&self, may: &VersionVector, since_ms: u64) -> bool;
    /// Whether the incarnations that `may` covers, and that had expired by the wall clock time
    /// `swept_ms`, are causally stable on all other members.
    fn stable(&self, may: &VersionVector, swept_ms: u64) -> bool;
    /// The Unix time before which this node has all that the other members have written, each by
    /// its own clock. Members that report no such time are left out.
    fn passed_ms(&self) -> u64;
    /// The removed nodes that cannot be told exactly which of their writes have arrived.
    fn partly_delivered(&self) -> Vec<u32>;
    /// The latest version report of each other member, or `None` if it names another view. The
    /// collector asserts its rules on these.
    fn reports(&self) -> impl Iterator<Item = Option<&VersionReport>>;
}

/// A step that the collector has taken with expired incarnations. Replaying merges would not repeat
/// it, so the journal has to record it.
#[derive(Debug)]
pub(crate) enum IncarnationStep {
    Stable(SharedTombstones),
    Dropped(SharedTombstones),
}

/// The garbage collector, with the GC epochs that are not fully collected yet, oldest first.
#[derive(Debug, Default)]
pub(crate) struct Collector {
    gc_epochs: VecDeque<ClosedGcEpoch>,
    /// What was collected, for DUMP and RESTORE.
    record: Arc<GcRecord>,
    /// Every incarnation that this vector covers, and that had expired by the wall clock time
    /// `swept_ms`, is causally stable here. Both are announced to peers.
    stable: VersionVector,
    swept_ms: u64,
    /// The GC epoch at whose end `stable` was taken.
    stable_upto: GcEpoch,
    /// Whether dropping is suspended, because a snapshot is being taken.
    holds_drops: bool,
    /// The Unix time at which the last GC epoch was closed.
    closed_ms: u64,
}

impl Collector {
    /// The record of what was collected, which commands share.
    pub(crate) fn record(&self) -> &Arc<GcRecord> {
        &self.record
    }

    /// Takes over the record of the collector `before`, because commands hold that one already.
    pub(crate) fn replace(&mut self, before: Collector) {
        before.record.learn(&self.record.all());
        self.record = before.record;
    }

    /// Starts over with an emptied store. What was collected before stays on record.
    pub(crate) fn start_from_scratch(&mut self) {
        self.record.start_from_scratch();
        *self = Collector { record: self.record.clone(), ..Collector::default() };
    }

    /// Whether any GC epoch waits to be collected.
    pub(crate) fn has_garbage(&self) -> bool {
        !self.gc_epochs.is_empty()
    }

    /// Makes every round send the current tombstones, whatever the peer claims to hold. Members
    /// close the gaps in a removed node's batch logs, and then confirm batches that they never
    /// received.
    pub(crate) fn doubt_confirmations(&mut self) {
        self.gc_epochs.iter_mut().for_each(|closed| closed.is_doubted = true);
    }

    /// Begins to watch the GC epochs that wait now.
    pub(crate) fn watch_garbage(&mut self) {
        self.gc_epochs.iter_mut().for_each(|closed| closed.is_watched = true);
    }

    /// Whether a GC epoch that waited at [`Collector::watch_garbage`] is not fully collected yet.
    pub(crate) fn has_watched_garbage(&self) -> bool {
        self.gc_epochs.iter().any(|closed| closed.is_watched)
    }

    /// Suspends or resumes the dropping of tombstones.
    pub(crate) fn hold_drops(&mut self, hold: bool) {
        self.holds_drops = hold;
    }

    /// The time for [`VersionReport::passed_ms`].
    pub(crate) fn passed_ms(&self) -> u64 {
        self.closed_ms.saturating_sub(COMMAND_MS)
    }

    /// Brings back what has expired too early, if the clock was set back since the last GC epoch.
    /// Returns by how many milliseconds at least it was.
    pub(crate) fn follow_clock(&mut self, keyspace: &Keyspace, now: Now) -> u64 {
        for epoch in &mut self.gc_epochs {
            if epoch.closed.wall_ms > now.wall_ms && epoch.phase != GcPhase::Stable {
                epoch.keys = Arc::new(keyspace.restore_unexpired(&epoch.keys, now.wall_ms));
                epoch.closed.wall_ms = now.wall_ms;
            }
        }
        self.closed_ms.saturating_sub(now.wall_ms)
    }

    /// Adds a closed GC epoch. The upper bound `may` covers all of its tombstones. `is_swept` means
    /// that everything that has expired by `now` is recorded; otherwise the GC epoch is not
    /// announced as causally stable, because a peer could drop an expired incarnation that is still
    /// in use here.
    pub(crate) fn close(
        &mut self,
        gc_epoch: GcEpoch,
        keys: Vec<KeyTombstones>,
        (holds, may): (&VersionVector, &VersionVector),
        is_swept: bool,
        now: Now,
    ) {
        self.closed_ms = now.wall_ms;
        if keys.is_empty() {
            // No earlier GC epoch is waiting to become causally stable, so everything that has
            // expired is.
            if is_swept && self.gc_epochs.iter().all(|closed| closed.phase == GcPhase::Stable) {
                self.announce(gc_epoch, holds.clone(), now.wall_ms);
            }
            return;
        }
        self.gc_epochs.push_back(ClosedGcEpoch {
            gc_epoch,
            may: may.clone(),
            holds: holds.clone(),
            closed: now,
            is_swept,
            is_doubted: false,
            is_watched: false,
            keys: Arc::new(keys),
            phase: GcPhase::Noted,
        });
        while self.gc_epochs.iter().filter(|closed| closed.phase == GcPhase::Noted).count()
            > WAITING_MAX
        {
            self.join_smallest();
        }
    }

    /// Joins two neighbouring GC epochs that wait for confirmation: the pair with the fewest keys.
    fn join_smallest(&mut self) {
        let noted = self.gc_epochs.iter().position(|closed| closed.phase == GcPhase::Noted);
        let pairs = noted.unwrap_or(0)..self.gc_epochs.len().saturating_sub(1);
        let keys = |at: usize| self.gc_epochs.get(at).map_or(0, |closed| closed.keys.len());
        let Some(at) = pairs.min_by_key(|at| keys(*at) + keys(at + 1)) else { return };
        let Some(older) = self.gc_epochs.remove(at) else { return };
        let Some(newer) = self.gc_epochs.get_mut(at) else { return };
        join(&mut newer.may, &older.may);
        newer.is_doubted |= older.is_doubted;
        newer.is_watched |= older.is_watched;
        newer.keys = Arc::new(KeyTombstones::join(&older.keys, &newer.keys));
    }

    /// Takes every step that the members' confirmations allow, and returns those that the journal
    /// has to record, in order. Nothing is collected while a backup is being merged. An expired
    /// incarnation is kept until `is_durably_stable` says that a crash cannot undo its causal
    /// stability here. That function takes the arguments of [`Confirmations::stable`]. If a member
    /// does not report its time, the incarnation is kept for `grace_ms`, longer than clocks differ.
    #[must_use]
    pub(crate) fn advance(
        &mut self,
        keyspace: &Keyspace,
        members: &impl Confirmations,
        is_durably_stable: impl Fn(&VersionVector, u64) -> bool,
        grace_ms: u64,
        now: Now,
    ) -> Vec<IncarnationStep> {
        let mut steps = Vec::new();
        if self.record.is_merging(now) {
            return steps;
        }
        let is_timed = members.reports().flatten().all(|report| report.passed_ms.0.is_some());
        let grace_ms = if is_timed { 0 } else { grace_ms };
        for closed in &mut self.gc_epochs {
            if closed.phase == GcPhase::Noted && !self.holds_drops {
                closed.collect(keyspace, members, &self.record, now);
            }
            steps.extend(closed.mark_stable(keyspace, members, grace_ms, now));
            if closed.phase == GcPhase::Stable
                && !self.holds_drops
                && is_durably_stable(&closed.may, closed.closed.wall_ms)
            {
                steps.extend(closed.drop_incarnations(keyspace, members, now));
            }
        }
        // An announcement covers all earlier GC epochs too, so it ends before the first one that is
        // not causally stable.
        let is_stable =
            |closed: &&ClosedGcEpoch| closed.phase == GcPhase::Stable || closed.keys.is_empty();
        let stable = self.gc_epochs.iter().take_while(is_stable);
        // A later GC epoch without tombstones may have been announced already, and must stay
        // announced. Otherwise two nodes could wait for each other, each having seen a batch that
        // the other's announcement does not cover.
        let latest = stable.filter(|it| it.is_swept && it.gc_epoch > self.stable_upto).last();
        if let Some(ClosedGcEpoch { gc_epoch, holds, closed, .. }) = latest {
            self.announce(*gc_epoch, holds.clone(), closed.wall_ms);
        }
        self.gc_epochs.retain(|closed| !closed.keys.is_empty());
        steps
    }

    fn announce(&mut self, upto: GcEpoch, stable: VersionVector, swept_ms: u64) {
        (self.stable_upto, self.stable, self.swept_ms) = (upto, stable, swept_ms);
    }

    /// Withdraws the announcement of causal stability, because this node has fetched keys whose
    /// expired incarnations it has not marked.
    pub(crate) fn withdraw_stable(&mut self) {
        (self.stable, self.swept_ms) = (VersionVector::new(), 0);
    }

    /// Returns what to announce to peers: every incarnation that the vector covers and that had
    /// expired by the wall clock time is causally stable here.
    pub(crate) fn stable(&self) -> (&VersionVector, u64) {
        (&self.stable, self.swept_ms)
    }

    /// Iterates over the keys whose tombstones may be unknown to a peer that has reported the
    /// version vector `holds`.
    pub(crate) fn unconfirmed_by<'a>(
        &'a self,
        holds: &'a VersionVector,
    ) -> impl Iterator<Item = &'a SharedTombstones> {
        let lacking = self.gc_epochs.iter().filter(|it| it.is_doubted || !covers(holds, &it.may));
        lacking.map(|closed| &closed.keys)
    }
}

impl ClosedGcEpoch {
    fn collect(
        &mut self,
        keyspace: &Keyspace,
        members: &impl Confirmations,
        record: &GcRecord,
        now: Now,
    ) {
        if members.confirmed(&self.may, 0) {
            assert_rule!(
                "R3",
                members.reports().all(|it| it.is_some_and(|it| covers(&it.holds, &self.may))),
                "tombstones are dropped before every member has reported {:?}",
                self.may
            );
            let (upto, now_ms) = (self.gc_epoch, now.wall_ms);
            record.note(upto, &self.may);
            self.keys = Arc::new(keyspace.collect(
                &self.keys,
                upto,
                members.passed_ms().min(now_ms),
                &members.partly_delivered(),
                now_ms,
            ));
            self.phase = GcPhase::Confirmed;
        }
    }

    fn mark_stable(
        &mut self,
        keyspace: &Keyspace,
        members: &impl Confirmations,
        grace_ms: u64,
        now: Now,
    ) -> Option<IncarnationStep> {
        let grace_over_ms = self.closed.mono_ms.saturating_add(grace_ms);
        let is_due = self.phase == GcPhase::Confirmed
            && now.mono_ms >= grace_over_ms
            && members.passed_ms() >= self.closed.wall_ms
            && members.confirmed(&self.may, grace_over_ms);
        is_due.then(|| {
            keyspace.archive_expired(&self.keys, &members.partly_delivered());
            keyspace.mark_stable(&self.keys, self.gc_epoch, now.wall_ms);
            self.phase = GcPhase::Stable;
            IncarnationStep::Stable(self.keys.clone())
        })
    }

    fn is_stable_in(&self, report: &VersionReport) -> bool {
        report.swept_ms >= self.closed.wall_ms && covers(&report.stable, &self.may)
    }

    fn drop_incarnations(
        &mut self,
        keyspace: &Keyspace,
        members: &impl Confirmations,
        now: Now,
    ) -> Option<IncarnationStep> {
        members.stable(&self.may, self.closed.wall_ms).then(|| {
            assert_rule!(
                "R5",
                self.phase == GcPhase::Stable
                    && members.reports().all(|it| it.is_some_and(|it| self.is_stable_in(it))),
                "expired incarnations are dropped before every member has marked them"
            );
            keyspace.drop_stable(&self.keys, now.wall_ms);
            IncarnationStep::Dropped(std::mem::take(&mut self.keys))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use headcount_base::{Name, Replica, Stamp, Tag};
    use headcount_store::{ChangeHistory, DrainExtent, DrainTarget, KeyRef, Mode};

    /// Members on which nothing ever becomes causally stable.
    struct NeverStable {
        confirm: bool,
    }

    impl Confirmations for NeverStable {
        fn confirmed(&self, _: &VersionVector, _: u64) -> bool {
            self.confirm
        }

        fn stable(&self, _: &VersionVector, _: u64) -> bool {
            false
        }

        fn passed_ms(&self) -> u64 {
            u64::MAX
        }

        fn partly_delivered(&self) -> Vec<u32> {
            Vec::new()
        }

        fn reports(&self) -> impl Iterator<Item = Option<&VersionReport>> {
            std::iter::empty()
        }
    }

    #[test]
    fn announcements_go_on_while_a_stable_incarnation_waits() {
        let me = Replica { node: 1, epoch: 1 };
        let keyspace = Keyspace::new(1, me, ChangeHistory::Replicated, 0);
        let mut collector = Collector::default();
        let name = Name::from_slice(b"expired");
        let expired = KeyTombstones::new(0, name, [Tag::new(Stamp::at_ms(1), me)]);
        for (gc_epoch, keys) in [(1, vec![expired]), (2, Vec::new()), (3, Vec::new())] {
            let now = Now::new(gc_epoch * 1_000, gc_epoch * 1_000);
            let may = VersionVector::from([(me, gc_epoch)]);
            collector.close(GcEpoch(gc_epoch as u32), keys, (&may, &may), true, now);
            let _ =
                collector.advance(&keyspace, &NeverStable { confirm: true }, |_, _| true, 0, now);
            assert_eq!(collector.gc_epochs.len(), 1, "it waits until it is stable on the others");
            assert_eq!(collector.stable(), (&may, now.wall_ms));
        }
    }

    /// No member ever confirms. Each GC epoch has a tombstone of a recurring key and of a new key.
    #[test]
    fn what_waits_is_bounded_by_the_keys_that_have_died() {
        let me = Replica { node: 1, epoch: 1 };
        let keyspace = Keyspace::new(1, me, ChangeHistory::Replicated, 0);
        let mut collector = Collector::default();
        for ms in 1..=1_000 {
            let now = Now::new(ms, ms);
            for name in [&b"same"[..], &ms.to_le_bytes()] {
                let key = KeyRef::new(0, name);
                let mut keys = keyspace.open(key, Mode::Exclusive, ms);
                keys.add(key, 1).expect("a counter");
                assert!(keys.delete(key));
            }
            keyspace.drain(DrainTarget::Peers { now_ms: ms }, DrainExtent::Whole, &mut |_| {});
            let (gc_epoch, keys) = keyspace.close_gc_epoch(ms);
            assert_eq!(keys.len(), 2);
            let may = VersionVector::from([(me, ms)]);
            collector.close(gc_epoch, keys, (&may, &may), true, now);
            let _ =
                collector.advance(&keyspace, &NeverStable { confirm: false }, |_, _| true, 0, now);
        }
        assert!(collector.gc_epochs.len() <= WAITING_MAX);
        let keys = collector.gc_epochs.iter().map(|closed| closed.keys.len()).sum::<usize>();
        assert!((1_001..=1_000 + WAITING_MAX).contains(&keys), "{keys}");
        assert_eq!(collector.gc_epochs.back().map(|closed| closed.may[&me]), Some(1_000));
        let upto: Vec<u64> = collector.gc_epochs.iter().map(|closed| closed.may[&me]).collect();
        assert!(upto.is_sorted(), "{upto:?}");
        let none = VersionVector::new();
        assert_eq!(collector.unconfirmed_by(&none).map(|keys| keys.len()).sum::<usize>(), keys);
    }

    /// A node that is still fetching may get an expired incarnation that it has not marked as
    /// causally stable.
    #[test]
    fn only_what_is_held_is_announced_as_stable() {
        let batch_log = headcount_base::Replica { node: 2, epoch: 1 };
        let [holds, may] = [3, 7].map(|seq| VersionVector::from([(batch_log, seq)]));
        let mut collector = Collector::default();
        collector.close(GcEpoch(1), Vec::new(), (&holds, &may), true, Now::new(9, 9));
        assert_eq!(collector.stable(), (&holds, 9));
    }
}
