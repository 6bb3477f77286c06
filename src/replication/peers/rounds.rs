//! Schedules the anti-entropy rounds with all peers, and handles their results.

use super::PeerTable;
use super::peer::{ArrivedReport, PeerState};
use crate::caller::Now;
use crate::settings::ReplicationSettings;
use crate::wire::VersionVector;
use crate::wire::batch::{AnswerKind, StatesHead};
use headcount_base::Replica;
use headcount_store::Keyspace;

impl PeerTable {
    /// Begins a round that is due, if none is in progress. Two rounds at once would pull the same
    /// states twice. `holds` is what this node has of each batch log.
    pub(crate) fn begin_round(&mut self, holds: &VersionVector, now: Now) {
        if self.are_syncing() || now.mono_ms < self.rounds_from_ms {
            return;
        }
        let due = self.of_nodes.values_mut().filter(|peer| peer.is_round_due());
        let Some(peer) = due.min_by_key(|peer| peer.sync.last_round_ms()) else { return };
        self.counts.rounds += 1;
        let question = peer.sync.begin_round(self.counts.rounds, holds.clone(), now);
        peer.send(question);
    }

    /// Requests a round with a peer that begins later than `now`.
    pub(crate) fn compare_after(&mut self, node: u32, now: Now) {
        self.rounds_from_ms = now.mono_ms + 1;
        self.get_mut(&node).into_iter().for_each(|peer| peer.sync.request_round());
    }

    /// Whether a round is in progress, or can begin.
    pub(crate) fn has_rounds(&self) -> bool {
        self.values().any(|peer| peer.sync.is_pulling() || peer.is_round_due())
    }

    /// Requests a round with one peer, if any is wanted. This is called every `every_ms`.
    ///
    /// A peer that has writes which no batch will bring here is asked every `sync_interval_ms`.
    /// Otherwise nothing is known to be missing, and a round only scrubs. Peers of this node's
    /// group come first, because only they have its keys.
    pub(crate) fn plan_round(
        &mut self,
        holds: &VersionVector,
        is_in_my_group: impl Fn(u32) -> bool,
        settings: &ReplicationSettings,
        (every_ms, now): (u64, Now),
    ) {
        let has_rested = |peer: &PeerState, interval_ms: u64| {
            peer.sync.last_round_ms().saturating_add(interval_ms) <= now.mono_ms + every_ms
        };
        let scrubs = self.values().all(|peer| has_rested(peer, settings.scrub_interval_ms));
        let is_wanted = |peer: &PeerState| {
            has_rested(peer, settings.sync_interval_ms) && self.has_missed_writes(peer, holds)
        };
        let wanted = self.iter().filter(|(_, peer)| peer.is_up() && (scrubs || is_wanted(peer)));
        let first =
            wanted.min_by_key(|(node, it)| (!is_in_my_group(**node), it.sync.last_round_ms()));
        if let Some(peer) = first.map(|(node, _)| *node).and_then(|node| self.get_mut(&node)) {
            peer.sync.request_round();
        }
    }

    /// Whether a peer may have more than this node `holds` of a batch log that does not arrive
    /// here, because it has ended or its writer is not connected.
    fn has_missed_writes(&self, peer: &PeerState, holds: &VersionVector) -> bool {
        let Some(ArrivedReport { ahead, .. }) = peer.version_report() else { return false };
        let arrives = |batch_log: Replica| {
            let writer = self.get(&batch_log.node);
            writer.is_some_and(|writer| writer.is_up() && writer.replica() == Some(batch_log))
        };
        // A round with another group does not raise `holds`, but need not be repeated either.
        let held = |batch_log| {
            holds.get(batch_log).max(peer.sync.pulled_upto().get(batch_log)).copied().unwrap_or(0)
        };
        ahead.iter().any(|(batch_log, seq)| *seq > held(batch_log) && !arrives(*batch_log))
    }

    /// Records that the states of a peer's answer are merged, and asks the next questions. If this
    /// ends the round, returns what the peer held when it began: this node holds it now.
    pub(crate) fn states_merged(
        &mut self,
        node: u32,
        head: &StatesHead,
        now: Now,
    ) -> Option<VersionVector> {
        let peer = self.of_nodes.get_mut(&node)?;
        if !matches!(head.of, AnswerKind::Named { .. }) {
            self.counts.keys_pulled += u64::from(head.states);
        }
        let questions = peer.sync.merged(head, now);
        questions.into_iter().for_each(|question| peer.send(question));
        let finished = peer.sync.finish_round(now)?;
        self.counts.full_resyncs += u64::from(finished.pulled_all);
        Some(finished.held)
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
    pub(crate) fn give_up_stalled_rounds(&mut self, woke_ms: u64) -> bool {
        self.values_mut().fold(false, |any, peer| {
            let heard_ms = peer.heard_ms();
            any | peer.sync.give_up_if_stalled(heard_ms, woke_ms)
        })
    }
}
