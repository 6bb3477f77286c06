//! Lists the tombstones of each GC cycle, and drops them once the members have confirmed them.
//!
//! A *GC cycle* is a period, normally a second, in which the store notes the keys that get
//! tombstones. *Closing* a GC cycle lists these keys, and records which batches have the deletions.

use super::Garbage;
use crate::absence::SideReports;
use crate::anti_entropy::SecondRound;
use crate::batch_logs::LogEffect;
use crate::caller::Now;
use crate::effects::Effects;
use crate::facts::Facts;
use crate::peers::{PeerEffect, PeerState};
use crate::tombstones::ListedGcCycle;
use crate::wire::{Service, VersionVector};
use headcount_base::NodeId;
use headcount_store::Keyspace;

/// The longest pause of FLUSHDB or FLUSHALL for a peer that has not merged the earlier steps.
const FLUSH_PAUSE_MS: u64 = 1_000;
/// The number of steps by which FLUSHDB or FLUSHALL may be ahead of a peer.
const FLUSH_STEPS_AHEAD: usize = 2;

impl Garbage {
    /// Deletes the next keys of a running FLUSHDB or FLUSHALL. The flush pauses while the disk or a
    /// peer lags, because other writes would queue up after its batches.
    pub(crate) fn continue_flush(&mut self, keyspace: &Keyspace, facts: Facts, now: Now) {
        if !keyspace.is_flushing() || facts.logs.is_under_back_pressure() {
            return;
        }
        let (budget, batch_log) =
            (facts.settings().page.budget().members, facts.logs.outbound.batch_log());
        let lags = |(node, peer): (&NodeId, &PeerState)| {
            peer.is_up()
                && batch_log.unconfirmed(facts.lacks_none_upto(*node, peer)).deltas
                    > (FLUSH_STEPS_AHEAD * budget) as u64
        };
        if now.mono_ms >= self.flushed_ms + FLUSH_PAUSE_MS || !facts.peers.iter().any(lags) {
            self.flushed_ms = now.mono_ms;
            keyspace.flusher().flush_some(budget, now.wall_ms.get());
            facts.logs.progress.note_awaited();
        }
    }

    /// Begins to close the current GC cycle, unless the last one is still being closed.
    pub(crate) fn begin_closing(&mut self, keyspace: &Keyspace, facts: Facts, now: Now) -> Effects {
        let mut effects = Effects::default();
        if self.collector.follow_clock(keyspace, now) > facts.settings().clock_slack_ms() {
            // The clock was set back, so limits may have ended too early on this node. An ended
            // limit is dropped without a tombstone, so only rounds with the peers can bring it
            // back.
            effects.push(PeerEffect::CompareWithAll(None));
        }
        self.collector.begin_closing();
        effects
    }

    /// The number of keys and members to list in this tick; `None` if no GC cycle is being closed.
    pub(crate) fn listing_step(&self, facts: Facts) -> Option<usize> {
        let is_due = self.collector.is_closing() && !facts.logs.is_under_back_pressure();
        is_due.then(|| self.step(facts))
    }

    /// The number of keys and members to list or collect in one tick. A node without a cluster port
    /// has no limit, because a long tick keeps no peer waiting.
    fn step(&self, facts: Facts) -> usize {
        match facts.settings().is_alone() {
            true => usize::MAX,
            false => facts.settings().page.budget().members * self.collector.urgency(),
        }
    }

    /// Lists up to `budget` tombstones of the GC cycle that is being closed. Returns the list once
    /// it is complete. The caller then drains the store, and calls [`Garbage::close`].
    pub(crate) fn list_some(
        &mut self,
        keyspace: &Keyspace,
        budget: usize,
        facts: Facts,
        now: Now,
    ) -> Option<ListedGcCycle> {
        self.collector.list_some(keyspace, facts.versions().holds(), budget, now)
    }

    /// Whether closing this GC cycle needs a new batch, even an empty one. It does while this node
    /// is on a side, which collects without the absent members.
    ///
    /// A peer's report that covers the new batch proves that the peer was still on the side after
    /// the GC cycle. An earlier report does not: the peer may have met an absent member after
    /// sending it, and the garbage may have come from that member.
    pub(crate) fn needs_batch_for(&self, listed: &ListedGcCycle) -> bool {
        self.absence.side.is_some() && listed.has_keys()
    }

    /// Closes a GC cycle, and stores this node's upper bound (`may`) with it. The members have to
    /// confirm that bound before the tombstones are dropped. The caller must have drained the
    /// store, so that the bound covers all of the listed deletions.
    pub(crate) fn close(&mut self, keyspace: &Keyspace, listed: ListedGcCycle, facts: Facts) {
        self.collector.close(keyspace, listed, (facts.versions().holds(), facts.versions().may()));
    }

    /// Drops some of the garbage that all members have confirmed. While a fence is active, only the
    /// members on this node's side have to confirm. Returns `None` if nothing may be collected in
    /// this tick.
    pub(crate) fn collect(
        &mut self,
        keyspace: &Keyspace,
        facts: Facts,
        now: Now,
    ) -> Option<Effects> {
        if !facts.ticks.is_housekeeping() && !self.collector.is_collecting() {
            return None;
        }
        let (mut effects, has_fence) = (Effects::default(), self.absence.has_fence());
        if !(has_fence || facts.moves.allows_collection(&facts.for_moves())) {
            self.collector.pause();
            return None;
        }
        if has_fence || facts.view.others().next().is_none() && self.collector.has_garbage() {
            // By R4, nodes that join later must not get batches with data that is about to be
            // collected.
            effects.push(LogEffect::WithholdBatches);
        }
        let (budget, all) = (self.step(facts), facts.reports());
        let is_stored = |may: &VersionVector, swept_ms| {
            facts.logs.journal.as_ref().is_none_or(|it| it.is_durably_stable(may, swept_ms))
        };
        let steps = match self.absence.side.as_ref().filter(|_| has_fence) {
            Some(side) => {
                self.collector.advance(keyspace, &SideReports { all, side }, is_stored, budget, now)
            }
            None => self.collector.advance(keyspace, &all, is_stored, budget, now),
        };
        steps.into_iter().for_each(|step| effects.push(LogEffect::Collected(step, now.wall_ms)));
        Some(effects)
    }

    /// Withdraws this node's announcement that expired key generations are causally stable. Call
    /// this when slots have moved here, because the announcement is not true of their keys yet.
    pub(crate) fn withdraw_stable(&mut self) -> Effects {
        self.collector.withdraw_stable();
        Effects(vec![LogEffect::WithdrawStable.into()])
    }

    /// Keeps all tombstones while a snapshot is written. A restart replays the log on top of the
    /// snapshot, and without the tombstones that replay would bring deleted data back.
    pub(crate) fn set_snapshot_running(&mut self, is_running: bool) {
        self.collector.hold_drops(is_running);
    }

    /// Plans a second anti-entropy round with the group, for the time when the present garbage has
    /// been collected. Until then, an expired key generation on one node may hide a live write, and
    /// no round can repair that.
    pub(crate) fn plan_second_round(&mut self) {
        self.second_round = SecondRound::AfterFirstRounds;
    }

    /// Requests the round of [`Garbage::plan_second_round`] once it is due.
    pub(crate) fn review_second_round(&mut self, facts: Facts, now: Now) -> Effects {
        let mut effects = Effects::default();
        // The round waits while a peer is loading, because it is planned again when that peer has
        // finished.
        let is_loading = |it: &PeerState| it.is_up() && it.service() == Service::Loading;
        if !facts.has_rounds()
            && !facts.peers.values().any(is_loading)
            && self.second_round.take_due(&mut self.collector, &facts.reports(), now)
        {
            effects.push(PeerEffect::CompareWithGroup);
        }
        effects
    }
}
