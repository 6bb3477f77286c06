//! Changes of this node's identity: the choice of its epoch after a start (R1), and its return as a
//! new incarnation after it was removed or reset (R8).

use super::ReplicationEngine;
use crate::anti_entropy::RecentMerges;
use crate::caller::Now;
use crate::identity::Decision;
use crate::journal::FreshState;
use crate::members::{FailureDetector, MembershipView};
use crate::outbound::{BatchContext, ConfirmedPrefix};
use crate::peers::PeerState;
use crate::quorum::Quorum;
use crate::rejoin::{Fetched, OwnBatchLogs, RejoinMode, has_met};
use crate::service::LocalData;
use crate::versions::{VersionReports, Versions};
use crate::wire::batch::Deltas;
use crate::wire::{Away, KnownBatchLog, RemovalNotice};
use headcount_base::{NodeId, is_planted};
use headcount_store::Keyspace;
use rand::RngExt;

/// Why a node continues as a new incarnation.
#[derive(Clone, Copy, Debug)]
pub(super) enum Cause {
    /// The members have removed the node.
    Removed,
    /// An operator has run CLUSTER RESET.
    Reset,
}

impl ReplicationEngine {
    /// Continues this node's batch log after the last batch of an earlier boot in the same epoch.
    pub(super) fn restart_batch_log(&mut self) {
        self.outbound.restart(self.versions.last_of(self.me()), self.identity.confirmed());
    }

    /// Writes in the proposed epoch once all members agree, or in a fresh one if that takes too
    /// long.
    pub(super) fn settle_epoch(&mut self, keyspace: &Keyspace, now: Now) {
        if !self.identity.is_asking() {
            return;
        }
        let reports = self.reports();
        let is_dialled = |node| self.peers.get(&node).is_some_and(|it| it.outgoing_id().is_some());
        let is_admitted = self.view.others().all(|entry| is_dialled(entry.node));
        let is_agreed = is_admitted && reports.agreed() && reports.has_all_of(self.me());
        // The members' reports follow the batches that they have kept for this node.
        let is_replaying = self.peers.values().any(|peer| !peer.has_reported_on_connection());
        if is_admitted && is_replaying && !is_agreed && self.gate.is_waiting() {
            return;
        }
        match self.identity.decide(is_agreed, now) {
            Decision::Pending => return,
            Decision::Accepted => keyspace.begin_as(self.me()),
            Decision::Expired => self.write_fresh(),
        }
        self.gate.release();
    }

    /// Gives up the proposed epoch, if there is one, and writes in a fresh one.
    fn write_fresh(&mut self) {
        let has_all = self.reports().has_all_of(self.me());
        if self.identity.write_fresh(has_all) {
            self.restart_batch_log();
            self.peers.note_new_batch_log();
        }
    }

    /// Handles a peer's report that it has met a later boot of this incarnation. This node's disk
    /// is then an old copy, and lacks data that the node had confirmed.
    pub(super) fn mark_outdated(&mut self, address: &str, now: Now) {
        if self.ask_to_be_removed(now) {
            self.identity.note_witness(address, now);
            tracing::error!(
                "The data in `dir` is out of date, perhaps because it was copied: the node at \
                 {address} has met this one with later data. This node now fetches the others' data"
            );
        }
    }

    /// Asks the members to remove this incarnation, because its data is out of date. Returns false
    /// if the node is leaving or has asked already.
    pub(super) fn ask_to_be_removed(&mut self, now: Now) -> bool {
        if self.departure.is_some() || !self.identity.mark_outdated() {
            return false;
        }
        self.write_fresh();
        self.gate.close(LocalData::Lacking, now);
        self.gate.release();
        self.peers.hang_up_all("this node's data is out of date");
        true
    }

    /// Handles a peer's notice that this incarnation was removed, and rejoins as a new incarnation
    /// if possible. `away` are the members that the others cannot reach.
    pub(super) fn rejoin_if_possible(
        &mut self,
        keyspace: &Keyspace,
        address: &str,
        refusal: &RemovalNotice,
        away: &[Away],
        now: Now,
    ) {
        // The node may have rejoined already, after a refusal on another connection.
        let is_about_me = refusal.incarnation == self.settings().incarnation;
        if !is_about_me || self.departure.is_some() {
            return;
        }
        if self.can_vote() && self.rejoining.awaits_majority(&self.view, refusal, away) {
            return;
        }
        // If the connected members lack batches that all had confirmed, only an absent member knows
        // what became of those writes.
        let is_lacking = |known: &KnownBatchLog| known.upto < self.confirmed(known.epoch).last();
        let is_informed = away.is_empty() || !refusal.batch_logs.iter().any(is_lacking);
        let refusal = &RemovalNotice { settled: refusal.settled && is_informed, ..refusal.clone() };
        let ReplicationEngine { identity, versions, view, peers, rejoining, .. } = self;
        let reports = VersionReports { identity, versions, view, peers };
        let Some(how) = rejoining.may_rejoin(reports, address, refusal, away, now) else {
            return;
        };
        let slot_map = self.view.slot_map().clone();
        let latest = now.wall_ms.get().max(refusal.latest.saturating_add(1));
        match how {
            RejoinMode::FromScratch => {
                tracing::warn!(
                    "The cluster had removed this node. The node rejoins: it fetches the others' \
                     data, and adds what only it had written"
                );
                self.rejoin_from_scratch(keyspace, refusal, away, latest, now);
            }
            RejoinMode::WithData => {
                tracing::warn!(
                    "The cluster had removed this node, and no member is known to have its keys. \
                     The node rejoins and keeps them. Those that were deleted meanwhile may come back"
                );
                self.drain(keyspace, now);
                self.drop_slots(keyspace, &slot_map.stale_slots(&self.settings().group));
                self.end_side();
                self.close_gc_epoch(keyspace, now);
                self.collector.doubt_confirmations();
                self.identity.renew_incarnation(latest);
                self.clear_members();
                // No member is known to have this node's keys until the next exchange.
                self.view.restore_in_sync_replicas(Some(Vec::new()));
            }
        }
        self.assert_new_identity(refusal, how);
        self.learn_slot_map(keyspace, &slot_map);
        self.admit_all(&refusal.members, now);
    }

    /// Whether `primary-quorum` is set, and this node's data is not out of date.
    fn can_vote(&self) -> bool {
        self.needs_quorum() && !self.identity.is_outdated()
    }

    /// Drops this node's data, except for the writes that the members may lack.
    fn rejoin_from_scratch(
        &mut self,
        keyspace: &Keyspace,
        refusal: &RemovalNotice,
        away: &[Away],
        latest: u64,
        now: Now,
    ) {
        self.gate.close(LocalData::Lacking, now);
        let (node, known) = (self.settings().node, self.held_by_members(refusal, away));
        let is_listed = self.roles.quorum.voters.sets.iter().any(|set| set.contains(&node));
        let was_voter = self.can_vote() && is_listed && has_met(&self.view, refusal);
        self.start_from_scratch(keyspace, node, &known, Cause::Removed, latest, now);
        let served = std::mem::take(&mut self.roles.quorum.voters.served);
        self.rejoining.served = if was_voter { served } else { Vec::new() };
    }

    /// What the members hold of this node's batch logs. Of a minority, which the unreachable
    /// majority may have removed as well, only what all had confirmed counts.
    fn held_by_members(&self, refusal: &RemovalNotice, away: &[Away]) -> Vec<KnownBatchLog> {
        let members = refusal.members.iter().filter(|entry| entry.is_member()).count();
        if away.is_empty() || 2 * away.len() < members {
            return refusal.batch_logs.clone();
        }
        let limited = |known: &KnownBatchLog| KnownBatchLog {
            held: known.held.min(self.confirmed(known.epoch).last()),
            ..*known
        };
        refusal.batch_logs.iter().map(limited).collect()
    }

    /// The prefix of this node's batch log in an epoch that all members have confirmed.
    fn confirmed(&self, epoch: u32) -> ConfirmedPrefix {
        match epoch == self.me().epoch {
            true => self.outbound.batch_log().confirmed(),
            false => self.identity.epochs().confirmed(epoch),
        }
    }

    /// Resets the membership view to this node alone.
    fn clear_members(&mut self) {
        self.peers.start_from_scratch();
        self.stalls.set_addresses(Vec::new());
        self.view = MembershipView::new(self.identity.entry(), &self.settings().group);
        self.restart_move_step();
        self.detector = FailureDetector::new(self.identity.settings(), self.rng.random());
    }

    /// Empties the store and continues as a new incarnation of `node`, in a new epoch and without
    /// members. The node keeps only those of its writes that the others lack, according to `known`.
    /// The new incarnation is at least `latest`.
    pub(super) fn start_from_scratch(
        &mut self,
        keyspace: &Keyspace,
        node: NodeId,
        known: &[KnownBatchLog],
        cause: Cause,
        latest: u64,
        now: Now,
    ) {
        self.close_batch();
        self.end_side();
        self.abandon_tenure(keyspace);
        self.roles.quorum.withdraw_vote();
        if matches!(cause, Cause::Reset) {
            self.roles.quorum = Quorum::default();
        }
        self.roles.quorum.voters.lacks_writes =
            self.needs_quorum() && matches!(cause, Cause::Removed);
        let mut new = node.in_epoch(self.me().epoch);
        while new.epoch == self.me().epoch && !is_planted!(EpochKeptAfterRemoval) {
            new.epoch = self.rng.random();
        }
        let (identity, versions) = (&self.identity, &self.versions);
        let own = OwnBatchLogs { identity, versions, present: self.outbound.batch_log(), known };
        let kept = match cause {
            Cause::Reset => self.rejoining.reset(keyspace, own, new, now),
            Cause::Removed => {
                self.rejoining.set_aside(keyspace, own, new, now);
                Deltas::new(keyspace.stamp(now.wall_ms.get()))
            }
        };
        self.identity.renew(new, latest);
        self.gate.release();
        self.outbound.restart(0, ConfirmedPrefix::default());
        self.versions = Versions::default();
        self.recent_merges = RecentMerges::default();
        self.collector.start_from_scratch();
        self.clear_members();
        self.ticks.put_off_housekeeping(now);
        let (replica_state, count) = (self.durability().replica_state(), kept.count());
        if let Some(journal) = &mut self.journal {
            journal.start_from_scratch(&FreshState {
                replica_state,
                count,
                states: kept.finish(&()),
            });
        }
    }

    /// Merges and sends the undelivered writes from before this node was removed, once it has
    /// fetched the members' data to compare them with.
    pub(super) fn merge_undelivered(&mut self, keyspace: &Keyspace, now: Now) {
        if self.rejoining.waiting() == 0 || self.identity.is_asking() || !self.has_fetched() {
            return;
        }
        self.close_batch();
        // After a takeover, a tenure may lack writes that this node has acknowledged.
        let takeovers = Some(self.roles.quorum.voters.takeovers());
        let is_led = |it: &PeerState| {
            it.is_up() && it.candidacy().is_some_and(|it| it.takeovers == takeovers)
        };
        self.rejoining.has_successor |= !self.roles.has_vote() && self.group_peers().any(is_led);
        let ReplicationEngine {
            identity, versions, view, peers, moves, rejoining, outbound, ..
        } = self;
        let division = moves.division();
        let has_all_remote = division.is_none_or(|it| rejoining.fetch_remote(view, it, peers));
        let reports = VersionReports { identity, versions, view, peers };
        let fetched = Fetched { reports, division, has_all_remote };
        for deltas in rejoining.merge_due(keyspace, &fetched, outbound.batch_log().last(), now) {
            let context = BatchContext { keyspace, me: self.me(), division: None, now };
            let frame = self.outbound.append_atomic(&context, deltas);
            self.record_batches(&[frame]);
            self.recent_merges.note_unlisted(self.versions.may());
            self.report_buffers();
            // An old group must not drop a key before the new group has this batch.
            self.restart_move_step();
        }
        keyspace.retries().cancel_repeats(now.wall_ms.get());
    }
}
