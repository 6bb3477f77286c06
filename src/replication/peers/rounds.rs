//! Schedules the anti-entropy rounds with all peers, and handles their results.

use super::PeerTable;
use super::peer::PeerState;
use crate::caller::Now;
use crate::wire::VersionVector;
use crate::wire::batch::{AnswerKind, StatesHead};
use headcount_store::Keyspace;

impl PeerTable {
    /// Begins a round with the peer whose turn it is, if none is in progress. Two rounds at once
    /// would pull the same states twice. `holds` is what this node has of each batch log.
    pub(crate) fn begin_round(&mut self, holds: &VersionVector, interval_ms: u64, now: Now) {
        if self.are_syncing() {
            return;
        }
        let turn = |peer: &PeerState| peer.sync.turn(now).filter(|_| peer.is_up());
        let due = self.of_nodes.values_mut().filter_map(|peer| Some((turn(peer)?, peer)));
        let Some((_, peer)) = due.min_by_key(|(turn, _)| *turn) else { return };
        self.counts.rounds += 1;
        let question = peer.sync.begin_round(self.counts.rounds, holds.clone(), interval_ms, now);
        peer.send(question);
    }

    /// Records that the states of a peer's answer are merged, and asks the next questions. If this
    /// ends the round, returns what the peer held when it began: this node holds it now.
    pub(crate) fn states_merged(
        &mut self,
        node: u32,
        head: &StatesHead,
        interval_ms: u64,
        now: Now,
    ) -> Option<VersionVector> {
        let peer = self.of_nodes.get_mut(&node)?;
        if !matches!(head.of, AnswerKind::Named { .. }) {
            self.counts.keys_pulled += u64::from(head.states);
        }
        let questions = peer.sync.merged(head, now);
        questions.into_iter().for_each(|question| peer.send(question));
        let finished = peer.sync.finish_round(interval_ms, now)?;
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
