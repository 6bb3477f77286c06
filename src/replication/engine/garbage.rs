//! Connects the garbage collector with the other parts of the engine. Housekeeping begins its work,
//! and each tick takes a step until that is done.

use super::ReplicationEngine;
use crate::absence::SideReports;
use crate::caller::Now;
use crate::outbound::BatchContext;
use crate::peers::PeerState;
use crate::versions::VersionReports;
use crate::wire::VersionVector;
use headcount_base::NodeId;
use headcount_store::Keyspace;

/// The longest pause of a flush for a peer that has not merged the earlier steps.
const DELETION_PAUSE_MS: u64 = 1_000;
/// The number of steps by which a flush may be ahead of a peer.
const DELETION_STEPS_AHEAD: usize = 2;

impl ReplicationEngine {
    /// Takes a step of FLUSHDB or FLUSHALL, unless other writes would queue up after it.
    pub(super) fn go_on_deleting(&mut self, keyspace: &Keyspace, now: Now) {
        if !keyspace.is_flushing() || self.durability().is_under_back_pressure() {
            return;
        }
        let (budget, batch_log) =
            (self.settings().page.budget().members, self.outbound.batch_log());
        let lags = |(node, peer): (NodeId, &PeerState)| {
            peer.is_up()
                && batch_log.unconfirmed(self.lacks_none_upto(node, peer)).deltas
                    > (DELETION_STEPS_AHEAD * budget) as u64
        };
        if now.mono_ms >= self.deleted_ms + DELETION_PAUSE_MS || !self.other_members().any(lags) {
            self.deleted_ms = now.mono_ms;
            keyspace.flusher().flush_some(budget, now.wall_ms.get());
            self.progress.note_awaited();
        }
    }

    /// Begins to close the current GC epoch, unless the last one is still being closed.
    pub(super) fn begin_closing(&mut self, keyspace: &Keyspace, now: Now) {
        if self.collector.follow_clock(keyspace, now) > self.settings().clock_slack_ms() {
            // Limits leave no tombstones, so only peers have what has ended here too early.
            self.peers.compare_with_all();
        }
        self.collector.begin_closing();
    }

    /// Closes the current GC epoch at once, so that the collector lists all tombstones.
    pub(super) fn close_gc_epoch(&mut self, keyspace: &Keyspace, now: Now) {
        self.check_side(now);
        self.close_some(keyspace, usize::MAX, now);
        self.begin_closing(keyspace, now);
        self.close_some(keyspace, usize::MAX, now);
    }

    /// Takes a step in closing a GC epoch, if one is due.
    pub(super) fn go_on_closing(&mut self, keyspace: &Keyspace, now: Now) {
        if self.collector.is_closing() && !self.durability().is_under_back_pressure() {
            self.close_some(keyspace, self.garbage_step(), now);
        }
    }

    /// The number of keys and members in a step. A node without peers keeps nobody waiting.
    fn garbage_step(&self) -> usize {
        match self.settings().is_alone() {
            true => usize::MAX,
            false => self.settings().page.budget().members * self.collector.urgency(),
        }
    }

    /// The drain puts all tombstones of the GC epoch into the batch log, so the upper bound `may`
    /// that is kept with it covers them.
    fn close_some(&mut self, keyspace: &Keyspace, budget: usize, now: Now) {
        let listed = self.collector.list_some(keyspace, self.versions.holds(), budget, now);
        let Some(listed) = listed else { return };
        let before = self.outbound.batch_log().last();
        self.drain(keyspace, now);
        if self.absence.side.is_some()
            && listed.has_keys()
            && self.outbound.batch_log().last() == before
        {
            // A report that covers this batch shows that its sender was still on the side after the
            // GC epoch. An earlier one may precede a contact that has brought the garbage here.
            self.append_empty_batch(keyspace, now);
        }
        self.collector.close(keyspace, listed, (self.versions.holds(), self.versions.may()));
    }

    /// Adds a batch without keys to the batch log, whose number marks this moment.
    pub(super) fn append_empty_batch(&mut self, keyspace: &Keyspace, now: Now) {
        self.close_batch();
        let (me, division) = (self.me(), self.moves.division());
        let frame = self.outbound.append_empty(&BatchContext { keyspace, me, division, now });
        self.record_batches(&[frame]);
    }

    /// Drops some of the garbage that all members have confirmed, or all on this node's side.
    pub(super) fn collect(&mut self, keyspace: &Keyspace, now: Now) {
        let has_fence = self.absence.has_fence();
        if !(has_fence || self.moves.allows_collection(&self.move_facts())) {
            return self.collector.pause();
        }
        if has_fence || self.view.others().next().is_none() && self.collector.has_garbage() {
            // By R4, nodes that join later must not get batches with data that is about to be
            // collected.
            self.outbound.note_sent(self.outbound.batch_log().last());
        }
        let budget = self.garbage_step();
        let ReplicationEngine { identity, versions, view, peers, journal, collector, .. } = self;
        let all = VersionReports { identity, versions, view, peers };
        let is_durably_stable = |may: &VersionVector, swept_ms| {
            journal.as_ref().is_none_or(|journal| journal.is_durably_stable(may, swept_ms))
        };
        let steps = match self.absence.side.as_ref().filter(|_| has_fence) {
            Some(side) => collector.advance(
                keyspace,
                &SideReports { all, side },
                is_durably_stable,
                budget,
                now,
            ),
            None => collector.advance(keyspace, &all, is_durably_stable, budget, now),
        };
        if let Some(journal) = journal {
            steps.iter().for_each(|step| journal.collected(step, now.wall_ms));
        }
        self.review_confirmed();
    }
}
