//! What the engine does once a second: it collects garbage, removes absent members and plans
//! anti-entropy rounds.

use super::ticks::HOUSEKEEPING_MS;
use super::{Departure, REPLACED_AFTER_MS, ReplicationEngine};
use crate::caller::Now;
use crate::garbage::Confirmations;
use crate::status::Health;
use crate::versions::VersionReports;
use crate::wire::{MemberState, Service, VersionVector};
use headcount_store::Keyspace;
use std::collections::BTreeSet;

impl ReplicationEngine {
    pub(super) fn run_housekeeping(&mut self, keyspace: &Keyspace, now: Now) {
        if !self.is_under_back_pressure() {
            self.close_gc_epoch(keyspace, now);
        }
        self.peers.values_mut().for_each(|peer| peer.note_caught_up(self.versions.holds()));
        self.close_ended_gaps(now);
        self.review_epochs();
        self.moves.check_for_foreign_keys(keyspace);
        if self.moves.allows_collection(&self.move_facts()) && self.rejoining.waiting() == 0 {
            self.collect(keyspace, now);
        }
        self.trim_batch_log();
        let ReplicationEngine { identity, versions, view, peers, .. } = self;
        let reports = VersionReports { identity, versions, view, peers };
        self.recent_merges.discard_confirmed(|within| reports.all_hold(within));
        self.rejoining.drop_replayed(reports);
        self.merge_undelivered(keyspace, now);
        self.delete_archives(keyspace, now);
        self.remove_missing(now);
        if self.peers.give_up_stalled_rounds(self.ticks.woke_ms(), now) {
            self.open_after_stall();
        }
        if !self.has_rounds() {
            self.plan_rounds(now);
        }
        self.review_missed_writes(keyspace, now);
        self.peers.warn_of_clocks(self.settings().clock_warning_ms);
        self.report_regularly(keyspace, now);
    }

    /// Requests the anti-entropy rounds that no connection or gap has made due.
    fn plan_rounds(&mut self, now: Now) {
        let ReplicationEngine { identity, versions, view, peers, .. } = self;
        let is_in_my_group = |node| view.is_in_my_group(node);
        let reports = VersionReports { identity, versions, view, peers };
        // A node that is loading makes the second round due again when it has finished.
        let is_any_loading =
            peers.values().any(|it| it.is_up() && it.service() == Service::Loading);
        if !is_any_loading && self.second_round.take_due(&mut self.collector, &reports, now) {
            let group = peers.iter_mut().filter(|(node, _)| is_in_my_group(**node));
            group.for_each(|(_, peer)| peer.sync.request_round());
        } else {
            let (holds, settings) = (versions.holds(), identity.settings());
            peers.plan_round(holds, is_in_my_group, settings, (HOUSEKEEPING_MS, now));
        }
    }

    /// Closes the current GC epoch. The drain puts all of its tombstones into the batch log, so the
    /// upper bound `may` that is kept with the GC epoch covers them.
    pub(super) fn close_gc_epoch(&mut self, keyspace: &Keyspace, now: Now) {
        if self.collector.follow_clock(keyspace, now) > self.settings().clock_slack_ms() {
            // Limits leave no tombstones, so only peers have what has ended here too early.
            self.peers.compare_with_all();
        }
        // Peers wait until everything that has expired by now is causally stable here, so the GC
        // epoch has to list all of it. During CLIENT PAUSE it cannot.
        let is_swept = keyspace.expire_all(now.wall_ms);
        let (gc_epoch, keys) = keyspace.close_gc_epoch(now.wall_ms);
        self.drain(keyspace, now);
        if keyspace.take_deleted_in(gc_epoch) {
            self.collector.record().note(gc_epoch, self.versions.may());
        }
        self.collector.close(
            gc_epoch,
            keys,
            (self.versions.holds(), self.versions.may()),
            is_swept,
            now,
        );
    }

    /// Drops the garbage that all members have confirmed.
    fn collect(&mut self, keyspace: &Keyspace, now: Now) {
        if self.view.others().next().is_none() && self.collector.has_garbage() {
            // By R4, nodes that join later must not get batches with data that is about to be
            // collected.
            self.outbound.note_sent(self.outbound.batch_log().last());
        }
        let ReplicationEngine { identity, versions, view, peers, journal, .. } = self;
        let reports = VersionReports { identity, versions, view, peers };
        let is_durably_stable = |may: &VersionVector, swept_ms| {
            journal.as_ref().is_none_or(|journal| journal.is_durably_stable(may, swept_ms))
        };
        let grace_ms = identity.settings().grace_ms;
        let ended = self.collector.advance(keyspace, &reports, is_durably_stable, grace_ms, now);
        if let Some(journal) = journal {
            ended.iter().for_each(|ended| journal.ended(ended, now.wall_ms));
        }
    }

    /// Deletes this node's archive of tombstones once it has rejoined, and those of removed nodes
    /// if clients need the memory.
    fn delete_archives(&self, keyspace: &Keyspace, now: Now) {
        if self.rejoining.unreplicated().is_empty() {
            keyspace.delete_archive(self.settings().node, now.wall_ms);
        }
        if !keyspace.is_memory_full() {
            return;
        }
        for node in self.reports().partly_delivered() {
            if keyspace.delete_archive(node, now.wall_ms) {
                tracing::warn!(
                    "Dropped the tombstones that were kept for the removed node {node:08x}, \
                     because memory is full. If it returns, deleted writes of it may come back. To \
                     rule that out, start it with an empty `dir`, which loses what only it has"
                );
            }
        }
    }

    /// Closes the gaps in ended batch logs once this node has everything that is left of them.
    fn close_ended_gaps(&mut self, now: Now) {
        let ReplicationEngine { identity, versions, view, peers, .. } = self;
        let reports = VersionReports { identity, versions, view, peers };
        let (closed, has_new) = self.ended_logs.check(&reports, now);
        if has_new {
            self.peers.compare_with_all_after(now);
        }
        for (batch_log, upto) in closed {
            if !self.view.is_member(batch_log.node) {
                self.versions.note_end_of(batch_log);
            }
            self.versions.close_gap(batch_log, upto);
        }
    }

    /// Closes an epoch of an earlier boot if no member has more of it than this node. Drops an
    /// abandoned epoch once all members have as much of it as this node.
    fn review_epochs(&mut self) {
        let earlier = self.identity.earlier_batch_logs();
        if earlier.is_empty() || !self.reports().settled() {
            return;
        }
        for batch_log in earlier {
            let reports = self.reports();
            let held = reports.certain().get(&batch_log).copied().unwrap_or(0);
            let has_all = reports.has_all_of(batch_log);
            let all_have = reports.all_hold(&VersionVector::from([(batch_log, held)]));
            self.identity.review_epoch(batch_log.epoch, has_all, all_have);
        }
    }

    /// Drops the batches that all members have, and the oldest ones beyond the window.
    pub(super) fn trim_batch_log(&mut self) {
        let me = self.me();
        let mut possible_ends = Vec::new();
        for entry in self.view.others() {
            match self.peers.get(&entry.node) {
                Some(peer) => possible_ends.extend(peer.possible_ends(me)),
                None => possible_ends.push(0..=0),
            }
        }
        if possible_ends.is_empty() && self.identity.has_greeted() {
            // A node may have admitted this one and lost the connection before it could reply. If
            // it removes this node later, none of this node's writes count as delivered.
            possible_ends.push(0..=0);
        }
        // After CLUSTER RESET, this node keeps what clients have written since the command.
        if let Some(Departure::Reset { since, .. }) = self.departure {
            possible_ends.push(since..=since);
        }
        let held = |node| self.peers.get(&node).map_or(0, |peer| peer.holds(me));
        let all_hold = self.view.others().map(|entry| held(entry.node)).min().unwrap_or(0);
        self.outbound.trim(&possible_ends, all_hold, self.identity.settings());
    }

    /// Removes members that have been away for longer than `node-forget-after`, and those at whose
    /// address another node runs.
    fn remove_missing(&mut self, now: Now) {
        let up = self.peers.iter().filter(|(_, peer)| peer.is_up()).map(|(node, _)| *node);
        let here: BTreeSet<u32> = up.chain([self.settings().node]).collect();
        for (node, is_replaced) in self.view.missing(&here) {
            let Some(peer) = self.peers.get(&node) else { continue };
            let away_ms = peer.away_ms(now);
            if self.detector.health(node) == Some(Health::Alive) {
                continue;
            }
            if is_replaced && away_ms > REPLACED_AFTER_MS {
                tracing::warn!(
                    "Removed node {node:08x}, which is down: another node runs at its address {}",
                    peer.address()
                );
                self.remove_member(node, MemberState::Removed, "is removed");
            } else if away_ms > self.settings().forget_after_ms {
                tracing::warn!(
                    "Removed node {node:08x}, which was away for {away_ms} ms (node-forget-after)"
                );
                self.remove_member(node, MemberState::Removed, "is removed");
            }
        }
    }
}
