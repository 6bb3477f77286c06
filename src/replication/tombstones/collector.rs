//! Garbage collection of tombstones by causal stability (see docs/design/replication.md).
//!
//! The store records which keys have tombstones. Once a second the recorded keys are closed as a
//! *GC cycle*, together with the upper bound `may` of this node's state. When every member has
//! confirmed that vector under the same membership view, the tombstones are dropped. Each member
//! confirms on its own connection, after everything that it had sent before, so nothing in flight
//! can still bring back what was deleted.
//!
//! Expired generations of keys take two more steps. A node that has dropped one may create it
//! again under the same id, and on a node that still had it, the old deadline would hide the new
//! data. So a node waits until every member has reported that the deadline is past by its
//! clock, and can no longer be renewed there. Then it marks the generation as *causally stable*:
//! from then on, a generation with that id and another deadline is known to be new. The
//! generation is dropped when it is causally stable on all members.

use super::closing::{Closing, ListedGcCycle};
use super::collected::GcRecord;
use super::gc_cycle::{ClosedGcCycle, GarbageFacts, GcPhase, Pass, SharedTombstones};
use crate::caller::Now;
use crate::wire::VersionVector;
use crate::wire::message::VersionReport;
use crate::wire::vector::{covers, join};
use headcount_base::{MonoMs, Name, UnixMs};
use headcount_crdt::{Dropped, GcCycle};
use headcount_store::{ExpiredKey, Keyspace, OldNames};
use std::borrow::Cow;
use std::collections::VecDeque;
use std::sync::Arc;

/// After so many steps in a row, each does once more what the first did, up to [`URGENCY_MAX`]
/// times. So the collector overtakes clients that keep deleting.
const STEPS_PER_URGENCY: usize = 64;
const URGENCY_MAX: usize = 4;

/// Maximum number of GC cycles that wait for confirmation; beyond it, neighbours are joined. While
/// a member is away the same keys may be deleted in every GC cycle, so separate ones would grow
/// without bound.
const WAITING_MAX: usize = 32;

/// How long a command may usually take from reading the clock to writing its key.
const COMMAND_MS: u64 = 100;

/// What the other members have confirmed.
pub(crate) trait Confirmations {
    /// The part of an upper bound that has to be confirmed.
    fn needed<'v>(&self, may: &'v VersionVector) -> Cow<'v, VersionVector> {
        Cow::Borrowed(may)
    }
    /// Whether all members have confirmed `may` under this node's membership view, in version
    /// reports that arrived at `since_ms` (monotonic) or later.
    fn confirmed(&self, may: &VersionVector, since_ms: MonoMs) -> bool;
    /// Whether the generations that `may` covers, and that had expired by the wall clock time
    /// `swept_ms`, are causally stable on all other members.
    fn stable(&self, may: &VersionVector, swept_ms: UnixMs) -> bool;
    /// The Unix time before which this node has all that the other members have written, each by
    /// its own clock. Members that report no such time are left out.
    fn passed_ms(&self) -> UnixMs;
    /// The latest version report of each other member, or `None` if it names another view. The
    /// collector asserts its rules on these.
    fn reports(&self) -> impl Iterator<Item = Option<&VersionReport>>;
    /// Whether the nodes that confirm are most of this node's group, or the half with the lowest
    /// node id.
    fn is_majority(&self) -> bool {
        true
    }
}

/// A step that the collector has taken. Replaying merges would not repeat it, so the journal has to
/// record it.
#[derive(Debug)]
pub(crate) enum CollectorStep {
    Collected(Vec<(u16, Name, Dropped)>),
    Stable(Vec<ExpiredKey>),
    Dropped(Vec<ExpiredKey>),
}

/// The garbage collector, with the GC cycles that are not fully collected yet, oldest first.
#[derive(Debug, Default)]
pub(crate) struct Collector {
    gc_cycles: VecDeque<ClosedGcCycle>,
    /// What was collected, for DUMP and RESTORE.
    record: Arc<GcRecord>,
    /// Every generation that this vector covers, and that had expired by the wall clock time
    /// `swept_ms`, is causally stable here. Both are announced to peers.
    stable: VersionVector,
    swept_ms: UnixMs,
    /// The GC cycle at whose end `stable` was taken.
    stable_upto: GcCycle,
    /// Whether dropping is suspended, because a snapshot is being taken.
    holds_drops: bool,
    /// The Unix time at which the last GC cycle was closed.
    closed_ms: UnixMs,
    closing: Closing,
    /// While a fence is active, the names whose garbage stays. No list names that garbage.
    old: Option<Arc<OldNames>>,
    /// Whether the next GC cycle lists all garbage again, because a fence has ended.
    is_relisting: bool,
    /// What is known of the garbage that no closed GC cycle lists.
    unlisted: GarbageFacts,
    /// Whether the last step has left confirmed garbage.
    is_collecting: bool,
    /// The number of steps since the collector last had nothing left to do.
    busy_steps: usize,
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

    /// Whether any GC cycle waits to be collected.
    pub(crate) fn has_garbage(&self) -> bool {
        !self.gc_cycles.is_empty() || self.is_closing()
    }

    /// Whether the tombstones up to a GC cycle that has ended are collected.
    pub(crate) fn has_collected(&self, upto: GcCycle) -> bool {
        let is_left = |it: &ClosedGcCycle| it.gc_cycle <= upto && it.phase == GcPhase::Noted;
        !self.is_closing() && !self.gc_cycles.iter().any(is_left)
    }

    pub(crate) fn is_closing(&self) -> bool {
        !matches!(self.closing, Closing::NotDue)
    }

    /// Whether much garbage is being listed: after a fence, or because many keys have expired.
    pub(crate) fn is_listing_much(&self) -> bool {
        self.old.is_none() && self.unlisted.since_ms.is_some()
            || self.is_closing() && self.urgency() > 1
    }

    pub(crate) fn is_collecting(&self) -> bool {
        self.is_collecting
    }

    /// Leaves the rest of the confirmed garbage to the next housekeeping.
    pub(crate) fn pause(&mut self) {
        self.is_collecting = false;
    }

    /// The factor by which the next step should exceed the usual one.
    pub(crate) fn urgency(&self) -> usize {
        (1 + self.busy_steps / STEPS_PER_URGENCY).min(URGENCY_MAX)
    }

    /// Since when the oldest garbage has waited (monotonic ms).
    pub(crate) fn since_ms(&self) -> Option<MonoMs> {
        self.unlisted.since_ms.or_else(|| self.gc_cycles.front()?.facts.since_ms)
    }

    /// When the oldest unconfirmed GC cycle was closed (monotonic ms), and its upper bound.
    pub(crate) fn oldest_unconfirmed(&self) -> Option<(MonoMs, &VersionVector)> {
        let oldest = self.gc_cycles.iter().find(|it| it.phase == GcPhase::Noted)?;
        Some((oldest.closed.mono_ms, &oldest.may))
    }

    /// Collects only the garbage of other names than the `old` ones from now on. The upper bound
    /// `may` covers a batch that has followed all that this node fetched for the fence.
    pub(crate) fn begin_fence(&mut self, old: Arc<OldNames>, may: &VersionVector, now: Now) {
        // A deletion in a batch log that has ended must count as collected, too (R8).
        self.gc_cycles.iter_mut().for_each(|closed| join(&mut closed.may, may));
        self.unlisted.since_ms.get_or_insert(now.mono_ms);
        self.gc_cycles.iter().for_each(|closed| self.unlisted.join(closed.facts));
        self.old = Some(old);
        self.withdraw_stable();
    }

    /// Makes all garbage that is left wait for all members again.
    pub(crate) fn end_fence(&mut self) {
        self.gc_cycles.clear();
        (self.old, self.closing, self.is_collecting) = (None, Closing::Discarded, false);
        self.is_relisting = true;
        self.withdraw_stable();
    }

    /// Begins to watch the GC cycles that wait now.
    pub(crate) fn watch_garbage(&mut self) {
        self.gc_cycles.iter_mut().for_each(|closed| closed.facts.is_watched = true);
        self.unlisted.is_watched |= self.is_closing();
    }

    /// Whether a GC cycle that waited at [`Collector::watch_garbage`] is not fully collected yet.
    pub(crate) fn has_watched_garbage(&self) -> bool {
        self.unlisted.is_watched || self.gc_cycles.iter().any(|closed| closed.facts.is_watched)
    }

    /// Suspends or resumes the dropping of tombstones.
    pub(crate) fn hold_drops(&mut self, hold: bool) {
        self.holds_drops = hold;
    }

    /// The time for [`VersionReport::passed_ms`].
    pub(crate) fn passed_ms(&self) -> UnixMs {
        self.closed_ms.saturating_sub(COMMAND_MS)
    }

    /// Brings back what has expired too early, if the clock was set back since the last GC cycle.
    /// Returns by how many milliseconds at least it was.
    pub(crate) fn follow_clock(&mut self, keyspace: &Keyspace, now: Now) -> u64 {
        self.gc_cycles.iter_mut().for_each(|closed| closed.follow_clock(keyspace, now));
        self.closed_ms.since(now.wall_ms)
    }

    /// Begins to close the current GC cycle, unless the last one is still being closed.
    pub(crate) fn begin_closing(&mut self) {
        if !self.is_closing() {
            self.closing = Closing::Relisting;
            self.busy_steps *= usize::from(self.is_collecting);
        }
    }

    /// Lists about `budget` more keys of the GC cycle that is being closed. Once it returns that
    /// cycle, the caller has to drain the store, and call [`Collector::close`].
    pub(crate) fn list_some(
        &mut self,
        keyspace: &Keyspace,
        holds: &VersionVector,
        budget: usize,
        now: Now,
    ) -> Option<ListedGcCycle> {
        self.busy_steps += 1;
        self.closing.step(keyspace, holds, budget, now)
    }

    /// Adds a closed GC cycle. The upper bound `may` covers all of its tombstones. Unless it lists
    /// all that has expired, it is not announced as causally stable, because a peer could drop an
    /// expired generation that is still in use here.
    pub(crate) fn close(
        &mut self,
        keyspace: &Keyspace,
        listed: ListedGcCycle,
        (holds, may): (&VersionVector, &VersionVector),
    ) {
        let facts = self.old.is_none().then(|| std::mem::take(&mut self.unlisted));
        let mut closed = ClosedGcCycle::new(listed, (holds, may), facts.unwrap_or_default());
        closed.has_held = std::mem::take(&mut self.is_relisting);
        if keyspace.take_deleted_in(closed.gc_cycle) {
            self.record.note(closed.gc_cycle, may);
        }
        self.closed_ms = closed.closed.wall_ms;
        if closed.is_done() {
            // No earlier GC cycle is waiting to become causally stable, so everything that has
            // expired is.
            if closed.is_swept && self.gc_cycles.iter().all(|it| it.phase == GcPhase::Stable) {
                self.announce(closed.gc_cycle, closed.holds, self.closed_ms);
            }
            return;
        }
        self.gc_cycles.push_back(closed);
        while self.gc_cycles.iter().filter(|closed| closed.phase == GcPhase::Noted).count()
            > WAITING_MAX
        {
            self.join_smallest();
        }
    }

    /// Joins two neighbouring GC cycles that wait for confirmation: the pair with the fewest keys.
    fn join_smallest(&mut self) {
        let noted = self.gc_cycles.iter().position(|closed| closed.phase == GcPhase::Noted);
        let pairs = noted.unwrap_or(0)..self.gc_cycles.len().saturating_sub(1);
        let keys = |at: usize| self.gc_cycles.get(at).map_or(0, ClosedGcCycle::len);
        let Some(at) = pairs.min_by_key(|at| keys(*at) + keys(at + 1)) else { return };
        let Some(older) = self.gc_cycles.remove(at) else { return };
        let Some(newer) = self.gc_cycles.get_mut(at) else { return };
        newer.absorb(&older);
    }

    /// Takes the steps that the members' confirmations allow, for about `budget` keys and members,
    /// and returns them in order. Nothing is collected while a backup is being merged. An expired
    /// generation is kept until `is_durably_stable` says that a crash cannot undo its causal
    /// stability here. That function takes the arguments of [`Confirmations::stable`].
    #[must_use]
    pub(crate) fn advance(
        &mut self,
        keyspace: &Keyspace,
        members: &impl Confirmations,
        is_durably_stable: impl Fn(&VersionVector, UnixMs) -> bool,
        budget: usize,
        now: Now,
    ) -> Vec<CollectorStep> {
        if self.record.is_merging(now) {
            self.pause();
            return Vec::new();
        }
        let mut pass =
            Pass { keyspace, members, old: self.old.as_deref(), now, budget, steps: Vec::new() };
        for closed in &mut self.gc_cycles {
            if closed.phase == GcPhase::Noted && !self.holds_drops && pass.budget > 0 {
                closed.collect(&mut pass, &self.record);
            }
            if closed.phase == GcPhase::Confirmed {
                closed.mark_stable(&mut pass);
            }
            if closed.phase == GcPhase::Stable
                && !self.holds_drops
                && is_durably_stable(&members.needed(&closed.may), closed.closed.wall_ms)
            {
                closed.drop_generations(&mut pass);
            }
        }
        let Pass { budget, steps, .. } = pass;
        (self.is_collecting, self.busy_steps) = (budget == 0, self.busy_steps + 1);
        // An announcement covers all earlier GC cycles too, so it ends before the first one that is
        // not causally stable.
        let is_stable =
            |closed: &&ClosedGcCycle| closed.phase == GcPhase::Stable || closed.is_done();
        let stable = self.gc_cycles.iter().take_while(is_stable);
        // A later GC cycle without tombstones may have been announced already, and must stay
        // announced. Otherwise two nodes could wait for each other, each having seen a batch that
        // the other's announcement does not cover.
        let latest = stable.filter(|it| it.is_swept && it.gc_cycle > self.stable_upto).last();
        if let Some(ClosedGcCycle { gc_cycle, holds, closed, .. }) = latest {
            self.announce(*gc_cycle, holds.clone(), closed.wall_ms);
        }
        self.gc_cycles.retain(|closed| !closed.is_done());
        steps
    }

    fn announce(&mut self, upto: GcCycle, stable: VersionVector, swept_ms: UnixMs) {
        (self.stable_upto, self.stable, self.swept_ms) = (upto, stable, swept_ms);
    }

    /// Withdraws the announcement of causal stability, because this node has fetched keys whose
    /// expired generations it has not marked.
    pub(crate) fn withdraw_stable(&mut self) {
        (self.stable, self.swept_ms) = (VersionVector::new(), UnixMs::ZERO);
    }

    /// Returns what to announce to peers: every generation that the vector covers and that had
    /// expired by the wall clock time is causally stable here.
    pub(crate) fn stable(&self) -> (&VersionVector, UnixMs) {
        (&self.stable, self.swept_ms)
    }

    /// Iterates over the keys whose tombstones may be unknown to a peer that has reported the
    /// version vector `holds`.
    pub(crate) fn unconfirmed_by<'a>(
        &'a self,
        holds: &'a VersionVector,
    ) -> impl Iterator<Item = &'a SharedTombstones> {
        let lacking = self.gc_cycles.iter().filter(|it| !covers(holds, &it.may));
        lacking.flat_map(ClosedGcCycle::chunks)
    }
}

#[cfg(test)]
impl Collector {
    /// Closes the current GC cycle of a drained store in one step.
    pub(crate) fn close_at_once(
        &mut self,
        keyspace: &Keyspace,
        (holds, may): (&VersionVector, &VersionVector),
        now: Now,
    ) {
        self.begin_closing();
        let listed = self.list_some(keyspace, holds, usize::MAX, now).expect("the only step");
        self.close(keyspace, listed, (holds, may));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use headcount_base::Replica;
    use headcount_store::{ChangeHistory, DrainExtent, DrainTarget, KeyRef, Mode};

    /// Members on which nothing ever becomes causally stable.
    struct NeverStable {
        confirm: bool,
    }

    impl Confirmations for NeverStable {
        fn confirmed(&self, _: &VersionVector, _: MonoMs) -> bool {
            self.confirm
        }

        fn stable(&self, _: &VersionVector, _: UnixMs) -> bool {
            false
        }

        fn passed_ms(&self) -> UnixMs {
            UnixMs::NEVER
        }

        fn reports(&self) -> impl Iterator<Item = Option<&VersionReport>> {
            std::iter::empty()
        }
    }

    #[test]
    fn announcements_go_on_while_a_stable_generation_waits() {
        let me = Replica { node: 1, epoch: 1 };
        let keyspace = Keyspace::new(1, me, ChangeHistory::Replicated, 0);
        let mut collector = Collector::default();
        let key = KeyRef::new(0, b"expired");
        keyspace.open(key, Mode::Exclusive, 1).set_string(
            key,
            b"",
            headcount_store::Deadline::At(2),
        );
        for gc_cycle in 1..=3 {
            let now = Now::new(UnixMs::new(gc_cycle * 1_000), MonoMs::new(gc_cycle * 1_000));
            let may = VersionVector::from([(me, gc_cycle)]);
            collector.close_at_once(&keyspace, (&may, &may), now);
            let _ = collector.advance(
                &keyspace,
                &NeverStable { confirm: true },
                |_, _| true,
                usize::MAX,
                now,
            );
            assert_eq!(collector.gc_cycles.len(), 1, "it waits until it is stable on the others");
            assert_eq!(collector.stable(), (&may, now.wall_ms));
        }
    }

    /// No member ever confirms. Each GC cycle has a tombstone of a recurring key and of a new key.
    #[test]
    fn what_waits_is_bounded_by_the_keys_that_have_died() {
        let me = Replica { node: 1, epoch: 1 };
        let keyspace = Keyspace::new(1, me, ChangeHistory::Replicated, 0);
        let mut collector = Collector::default();
        for ms in 1..=1_000 {
            let now = Now::new(UnixMs::new(ms), MonoMs::new(ms));
            for name in [&b"same"[..], &ms.to_le_bytes()] {
                let key = KeyRef::new(0, name);
                let mut keys = keyspace.open(key, Mode::Exclusive, ms);
                keys.add(key, 1).expect("a counter");
                assert!(keys.delete(key));
            }
            keyspace.drain(DrainTarget::Peers { now_ms: ms }, DrainExtent::Whole, &mut |_| {});
            let may = VersionVector::from([(me, ms)]);
            collector.close_at_once(&keyspace, (&may, &may), now);
            let _ = collector.advance(
                &keyspace,
                &NeverStable { confirm: false },
                |_, _| true,
                usize::MAX,
                now,
            );
        }
        assert!(collector.gc_cycles.len() <= WAITING_MAX);
        let keys = collector.gc_cycles.iter().map(ClosedGcCycle::len).sum::<usize>();
        assert!((1_001..=1_000 + WAITING_MAX).contains(&keys), "{keys}");
        assert_eq!(collector.gc_cycles.back().and_then(|it| it.may.get(&me)), Some(&1_000));
        let upto: Vec<_> = collector.gc_cycles.iter().map(|closed| closed.may.get(&me)).collect();
        assert!(upto.is_sorted(), "{upto:?}");
        let none = VersionVector::new();
        assert_eq!(collector.unconfirmed_by(&none).map(|keys| keys.len()).sum::<usize>(), keys);
    }

    /// A node that is still fetching may get an expired generation that it has not marked as
    /// causally stable.
    #[test]
    fn only_what_is_held_is_announced_as_stable() {
        let batch_log = headcount_base::Replica { node: 2, epoch: 1 };
        let [holds, may] = [3, 7].map(|seq| VersionVector::from([(batch_log, seq)]));
        let mut collector = Collector::default();
        let keyspace = Keyspace::new(1, batch_log, ChangeHistory::Replicated, 0);
        collector.close_at_once(
            &keyspace,
            (&holds, &may),
            Now::new(UnixMs::new(9), MonoMs::new(9)),
        );
        assert_eq!(collector.stable(), (&holds, UnixMs::new(9)));
    }
}
