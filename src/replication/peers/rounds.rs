//! Schedules the anti-entropy rounds with all peers, and handles their results.

use super::peer::{ArrivedReport, PeerState};
use super::{PeerTable, Source};
use crate::caller::Now;
use crate::settings::{PageSize, ReplicationSettings};
use crate::wire::batch::StatesHead;
use crate::wire::{Service, VersionVector};
use headcount_base::{MonoMs, NodeId, Replica};
use headcount_store::Keyspace;
use std::cmp::Reverse;

/// A round waits while the kept batches of any peer arrive at shorter intervals than this.
const REPLAY_PAUSE_MS: u64 = 1_000;
/// Other rounds wait this long for an interrupted one to continue.
const RESUMED_WITHIN_MS: u64 = 2_000;

impl PeerTable {
    /// Begins a round that is due, if none is in progress. Two rounds at once would pull the same
    /// states twice. `holds` is what this node has of each batch log.
    pub(crate) fn begin_round(
        &mut self,
        holds: &VersionVector,
        is_in_my_group: impl Fn(NodeId) -> bool,
        (is_serving, page): (bool, PageSize),
        now: Now,
    ) {
        self.values_mut().for_each(|peer| peer.sync.note_held(holds));
        let is_pressing = self.make_way_for_group(&is_in_my_group, is_serving);
        if self.are_syncing() || now.mono_ms < self.rounds_from_ms || !self.has_rounds(is_serving) {
            return;
        }
        let is_candidate = |(node, peer): &(&NodeId, &PeerState)| match is_in_my_group(**node) {
            true => self.source != Source::Region || !peer.is_far_source(),
            false => !is_pressing,
        };
        let candidates = || self.iter().filter(is_candidate);
        // A round would bring again what is on its way, or what a suspended round has brought.
        let replayed_ms = candidates().filter_map(|(_, peer)| peer.replayed_ms()).max();
        let is_replaying = replayed_ms.is_some_and(|at_ms| now.mono_ms < at_ms + REPLAY_PAUSE_MS);
        let suspended = self.iter().filter_map(|(node, it)| Some((it.sync.suspension()?, *node)));
        let (suspension, furthest) = suspended.max().unzip();
        let may_begin = |node: NodeId, peer: &PeerState| {
            let awaits_other = suspension.is_some_and(|(_, stepped_ms)| {
                peer.is_new_connection(now) || now.mono_ms < stepped_ms + RESUMED_WITHIN_MS
            });
            Some(node) == furthest || peer.sync.is_requested() || !(is_replaying || awaits_other)
        };
        let due =
            candidates().filter(|(node, it)| it.is_round_due(is_serving) && may_begin(**node, it));
        let rank = |it: &PeerState| {
            let is_loading = it.service() == Service::Loading;
            (Reverse(it.sync.suspension()), it.sync.last_round_ms(), is_loading, it.is_far())
        };
        let Some(first) = due.min_by_key(|(_, peer)| rank(peer)).map(|(node, _)| *node) else {
            return;
        };
        for (node, peer) in &mut self.of_nodes {
            if *node != first {
                // Each round takes memory, so only the one that has come furthest is kept.
                if Some(*node) != furthest {
                    peer.sync.abandon_round();
                }
            } else if peer.sync.is_suspended() {
                peer.sync.resume_round(now);
            } else {
                self.counts.rounds += 1;
                let questions = peer.sync.begin_round(self.counts.rounds, holds.clone(), page, now);
                questions.into_iter().for_each(|question| peer.send(question));
            }
        }
    }

    /// Abandons the rounds with other groups if one with this group cannot wait, because this node
    /// is loading or the peer is stopping. Returns whether that is so.
    fn make_way_for_group(
        &mut self,
        is_in_my_group: impl Fn(NodeId) -> bool,
        is_serving: bool,
    ) -> bool {
        let is_pressing = self.iter().any(|(node, peer)| {
            let service = peer.service();
            (service == Service::Ending || !is_serving && service != Service::Loading)
                && peer.is_round_due(is_serving)
                && is_in_my_group(*node)
        });
        if is_pressing {
            let others = self.iter_mut().filter(|(node, _)| !is_in_my_group(**node));
            others.for_each(|(_, peer)| peer.sync.abandon_round());
        }
        is_pressing
    }

    /// Requests a round with a peer that begins later than `now`.
    pub(crate) fn compare_after(&mut self, node: NodeId, now: Now) {
        self.rounds_from_ms = now.mono_ms + 1;
        self.get_mut(&node).into_iter().for_each(|peer| peer.sync.request_round());
    }

    /// Whether a round is in progress, or due.
    pub(crate) fn has_rounds(&self, is_serving: bool) -> bool {
        self.values().any(|peer| peer.sync.is_pulling() || peer.is_round_due(is_serving))
    }

    /// Requests a round with one peer, if any is wanted. This is called every `every_ms`.
    ///
    /// A peer that has writes which no batch will bring here is asked on each connection, and
    /// then every `sync_interval_ms`.
    /// Otherwise nothing is known to be missing, and a round only scrubs. Peers of this node's
    /// group come first, because only they have its keys. Missing writes are fetched nearby first.
    pub(crate) fn plan_round(
        &mut self,
        holds: &VersionVector,
        is_in_my_group: impl Fn(NodeId) -> bool,
        settings: &ReplicationSettings,
        (every_ms, now): (u64, Now),
    ) {
        let has_rested = |peer: &PeerState, interval_ms: u64| {
            peer.sync.last_round_ms().saturating_add(interval_ms) <= now.mono_ms + every_ms
        };
        let scrubs = self.values().all(|peer| has_rested(peer, settings.scrub_interval_ms));
        let is_wanted = |peer: &PeerState| {
            let is_first = Some(peer.sync.last_round_ms()) <= peer.connected_since_ms();
            (is_first || has_rested(peer, settings.sync_interval_ms))
                && self.has_missed_writes(peer, holds, now)
        };
        let wanted = self.iter().filter(|(_, peer)| peer.is_up() && (scrubs || is_wanted(peer)));
        let first = wanted.min_by_key(|(node, it)| {
            (!is_in_my_group(**node), !scrubs && it.is_far(), it.sync.last_round_ms())
        });
        if let Some(peer) = first.map(|(node, _)| *node).and_then(|node| self.get_mut(&node)) {
            peer.sync.request_round();
        }
    }

    /// Whether a peer may have more than this node `holds` of a batch log that does not arrive
    /// here, because it has ended or its writer is not connected.
    fn has_missed_writes(&self, peer: &PeerState, holds: &VersionVector, now: Now) -> bool {
        let Some(ArrivedReport { ahead, .. }) = peer.version_report() else { return false };
        let arrives = |it| self.arrives(it) || self.may_arrive_soon(it, peer, now);
        // A round with another group does not raise `holds`, but need not be repeated either.
        let held = |batch_log| {
            holds.get(batch_log).max(peer.sync.pulled_upto().get(batch_log)).copied().unwrap_or(0)
        };
        ahead.iter().any(|(batch_log, seq)| *seq > held(batch_log) && !arrives(*batch_log))
    }

    /// Whether the writer of a batch log is connected.
    pub(crate) fn arrives(&self, batch_log: Replica) -> bool {
        self.get(&batch_log.node_id())
            .is_some_and(|it| it.is_up() && it.replica() == Some(batch_log))
    }

    /// Whether the writer of a batch log is likely to connect soon, because a `peer` that reaches
    /// it has just done so. One whose connection has broken since is not.
    pub(crate) fn may_arrive_soon(&self, batch_log: Replica, peer: &PeerState, now: Now) -> bool {
        let has_broken = |it: &PeerState| {
            it.incoming_id().is_none() && it.heard_ms() > peer.connected_since_ms()
        };
        self.get(&batch_log.node_id()).is_some_and(|writer| !writer.is_up() && !has_broken(writer))
            && peer.is_new_connection(now)
            && (peer.reaches(batch_log.node_id()) || !peer.has_reported_on_connection())
    }

    /// Records that the states of a peer's answer are merged.
    pub(crate) fn states_merged(&mut self, node: NodeId, head: &StatesHead, now: Now) {
        let Some(peer) = self.of_nodes.get_mut(&node) else { return };
        if head.round != 0 {
            self.counts.keys_pulled += u64::from(head.states);
        }
        peer.sync.merged(head, now);
    }

    /// Ends the round with a peer if it is complete, and returns what the peer held when it began:
    /// this node holds it now.
    pub(crate) fn finish_round(&mut self, node: NodeId, now: Now) -> Option<VersionVector> {
        let finished = self.get_mut(&node)?.sync.finish_round(now)?;
        self.values_mut().for_each(|peer| peer.sync.abandon_round());
        self.counts.full_resyncs += u64::from(finished.pulled_all);
        Some(finished.held)
    }

    /// Records that a round with a peer of this group has brought the writes of the nodes that only
    /// the peer reaches.
    pub(crate) fn note_relayed(&mut self, by: NodeId) {
        let Some((peer, began_ms)) =
            self.get(&by).and_then(|it| Some((it, it.sync.compared_ms()?)))
        else {
            return;
        };
        let cut_off =
            self.iter().filter(|(node, it)| it.incoming_id().is_none() && peer.reaches(**node));
        for node in cut_off.map(|(node, _)| *node).collect::<Vec<_>>() {
            self.get_mut(&node).into_iter().for_each(|it| it.freshness.note_complete(began_ms));
        }
    }

    /// Takes those steps of rounds that need no answer.
    pub(crate) fn advance_rounds(&mut self, keyspace: &Keyspace, now: Now) {
        for peer in self.values_mut() {
            let questions = peer.sync.advance(keyspace, now);
            questions.into_iter().for_each(|question| peer.send(question));
        }
    }

    /// Gives up stalled rounds, and returns false if there are none. Time before `woke_ms`, when
    /// this node itself was stalled, does not count.
    pub(crate) fn give_up_stalled_rounds(&mut self, woke_ms: MonoMs, now: Now) -> bool {
        self.values_mut().fold(false, |any, peer| {
            peer.sync.discard_unused(peer.is_up(), now);
            let heard_ms = peer.heard_ms();
            any | peer.sync.give_up_if_stalled(heard_ms, woke_ms)
        })
    }
}
