//! What the engine does once a second: it collects garbage, removes absent members and plans
//! anti-entropy rounds.

use super::ticks::HOUSEKEEPING_MS;
use super::{REPLACED_AFTER_MS, ReplicationEngine};
use crate::absence;
use crate::caller::Now;
use crate::outbound::WindowLimits;
use crate::status::Health;
use crate::versions::VersionReports;
use crate::wire::{MemberState, Service, VersionVector};
use headcount_base::NodeId;
use headcount_store::Keyspace;
use std::borrow::Cow;
use std::collections::BTreeSet;

/// The time after which a member is removed whose vote a new node has taken over.
const DISPLACED_AFTER_MS: u64 = 7 * 24 * 3_600_000;

impl ReplicationEngine {
    pub(super) fn run_housekeeping(&mut self, keyspace: &Keyspace, now: Now) {
        self.review_writers(keyspace, now);
        self.begin_closing(keyspace, now);
        self.go_on_closing(keyspace, now);
        self.peers.values_mut().for_each(|peer| peer.note_caught_up(self.versions.holds()));
        self.close_ended_gaps(now);
        self.review_epochs(now);
        self.moves.check_for_foreign_keys(keyspace);
        self.review_hand_overs();
        self.collect(keyspace, now);
        self.trim_batch_log(keyspace, now);
        let ReplicationEngine { identity, versions, view, peers, .. } = self;
        let reports = VersionReports { identity, versions, view, peers };
        self.recent_merges.discard_confirmed(|within| reports.all_hold(within));
        self.remove_missing(now);
        self.review_absence(keyspace, now);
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
            let (holds, mut settings) = (versions.holds(), Cow::Borrowed(identity.settings()));
            if self.absence.has_fence() {
                // Scrubbing would send the garbage that waits for the absent members each time.
                settings.to_mut().scrub_interval_ms = u64::MAX;
            }
            peers.plan_round(holds, is_in_my_group, &settings, (HOUSEKEEPING_MS, now));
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
            self.versions.close_gap(batch_log, upto);
        }
    }

    /// Closes an epoch of an earlier boot if no member has more of it than this node. Drops an
    /// abandoned epoch once all members have as much of it as this node.
    fn review_epochs(&mut self, now: Now) {
        let earlier = self.identity.earlier_batch_logs();
        if earlier.is_empty() || !self.reports().settled() {
            return;
        }
        let retires = self.retires_epochs(now);
        for batch_log in earlier {
            if retires {
                self.identity.abandon_epoch(batch_log.epoch);
            }
            let reports = self.reports();
            let held = reports.certain().get(&batch_log).copied().unwrap_or(0);
            let has_all = reports.has_all_of(batch_log);
            let all_have = reports.all_hold(&VersionVector::from([(batch_log, held)]));
            self.identity.review_epoch(batch_log.epoch, has_all, all_have);
        }
    }

    /// Drops the batches that all members have, and the oldest ones beyond the window.
    pub(super) fn trim_batch_log(&mut self, keyspace: &Keyspace, now: Now) {
        let me = self.me();
        let needs_after = |node| self.peers.get(&node).map_or(0, |peer| peer.needs_after(me));
        let all_have = self.view.others().map(|entry| needs_after(entry.node)).min();
        let all_have = all_have.unwrap_or(self.outbound.batch_log().last());
        let (settings, memory) = (self.identity.settings(), keyspace.memory.get());
        let unsent = self.peers.iter().filter_map(|(node, peer)| {
            peer.next_batch(self.outbound.batch_log(), self.view.is_in_my_group(*node))
        });
        let limits = WindowLimits {
            bytes: absence::window_bytes(settings, memory),
            first_unsent: unsent.min(),
            unsent_from_ms: (now.mono_ms + 1).saturating_sub(settings.unsent_kept_ms),
            useless_upto: self.useless_upto(),
        };
        self.outbound.trim(all_have, limits);
        self.report_buffers();
    }

    /// The last batch that only such members lack as will not be sent it, because they have to
    /// fetch states anyway.
    fn useless_upto(&self) -> u64 {
        let (me, batch_log) = (self.me(), self.outbound.batch_log());
        let of = |node: NodeId| {
            let Some(peer) = self.peers.get(&node) else { return 0 };
            let has_missed = peer.reach(me) < batch_log.last_overflowed();
            match self.is_fenced_off(node) || has_missed && !peer.is_connected() {
                true => batch_log.last(),
                false => peer.needs_after(me),
            }
        };
        self.view.others().map(|entry| of(entry.node)).min().unwrap_or(0)
    }

    /// Lets new members take over the votes of absent ones.
    pub(super) fn review_voters(&mut self, now: Now) {
        self.view.count_displaced_time(now.mono_ms);
        let report_of = |node| self.peers.get(&node).filter(|it| it.is_up())?.departure_report();
        self.view.review_voters(|node| Some(&report_of(node)?.departures.electorate));
    }

    /// Removes absent members that other nodes have replaced, at their address or as voters, and
    /// those that have been away for longer than `node-forget-after`.
    fn remove_missing(&mut self, now: Now) {
        let up = self.peers.iter().filter(|(_, peer)| peer.is_up()).map(|(node, _)| *node);
        let here: BTreeSet<NodeId> = up.chain([self.settings().node]).collect();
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
            } else if self.view.displaced_ms(node) >= DISPLACED_AFTER_MS
                && away_ms > REPLACED_AFTER_MS
            {
                tracing::warn!(
                    "Removed node {node:08x}, which is down: a new node has taken its place"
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
