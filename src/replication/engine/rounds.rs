//! Connects the anti-entropy rounds, in both directions, with the other parts of the engine.

use super::ReplicationEngine;
use super::disk::last_sendable;
use crate::anti_entropy::{AnswerContext, FoundStates, PreparedAnswer};
use crate::caller::Now;
use crate::groups::SlotAssignment;
use crate::outbound::is_round_cheaper;
use crate::peers::Source;
use crate::service::LocalData;
use crate::wire::message::{ControlMessage, SyncQuestion, SyncReply, SyncRequest, SyncResponse};
use crate::wire::{VersionVector, vector};
use headcount_base::NodeId;
use headcount_store::Keyspace;

/// The rounds in which this node pulls.
impl ReplicationEngine {
    /// Whether a round is in progress or due.
    pub(super) fn has_rounds(&self) -> bool {
        self.peers.has_rounds(self.gate.is_open())
    }

    /// Begins or continues a round, if one is due.
    pub(super) fn begin_round(&mut self, now: Now) {
        let (holds, settings) = (self.versions.holds(), self.identity.settings());
        let is_in_my_group = |node| self.view.is_in_my_group(node);
        // Clients are waiting, so this cannot wait for housekeeping.
        if !self.gate.is_open() && !self.has_rounds() {
            self.peers.plan_round(holds, is_in_my_group, settings, (0, now));
        }
        let source =
            self.peers.choose_source((settings.node, !self.gate.is_open()), is_in_my_group, now);
        self.notices.set_fetching(source == Source::Afar);
        if source == Source::Region {
            self.gate.note_progress(now.mono_ms);
            // This node knows of data that it lacks, and must not serve in its neighbour's place.
            if self.gate.data() == Some(LocalData::Lacking) {
                self.gate.note_partial(true);
            }
        }
        self.peers.begin_round(holds, is_in_my_group, (self.gate.is_open(), settings.page), now);
    }

    pub(super) fn receive_reply(
        &mut self,
        keyspace: &Keyspace,
        node: NodeId,
        answer: SyncResponse,
        now: Now,
    ) {
        if let SyncReply::Commands { upto } = &answer.what {
            self.receive_commands(keyspace, node, upto, now);
        } else if let Some(peer) = self.peers.get_mut(&node) {
            peer.answered(answer, keyspace, now);
        }
        self.review_round(node, now);
    }

    /// Ends the round with a peer if it is complete, and does what has waited for the peer's
    /// answer.
    pub(super) fn review_round(&mut self, node: NodeId, now: Now) {
        let held = self.peers.finish_round(node, now);
        held.iter().for_each(|held| self.note_compared(node, held));
        self.review_gate(now);
    }

    /// Records that a round has ended, so this node has everything that the peer `held` in the
    /// slots that both keep. A peer of another group gets batches without this group's keys, so
    /// only its own batch logs count.
    fn note_compared(&mut self, node: NodeId, held: &VersionVector) {
        let mut counted = held.clone();
        if self.view.is_in_my_group(node) {
            self.peers.note_relayed(node);
        } else {
            counted.retain(|batch_log, _| batch_log.node_id() == node);
            // The peer may never send a batch with states, which would tell this.
            self.peers.note_accepted(node);
        }
        self.versions.joined(&counted);
        if let Some(peer) = self.peers.get_mut(&node) {
            peer.sync.set_pulled_upto(vector::beyond(held, self.versions.holds()));
            peer.report_soon();
        }
        self.report_versions();
    }
}

/// The rounds in which a peer pulls.
impl ReplicationEngine {
    /// Has each peer of this group pull what would take long to reach it in batches, if that costs
    /// much less.
    pub(super) fn skip_backlogs(&mut self, keyspace: &Keyspace, now: Now) {
        let (batch_log, page) = (self.outbound.batch_log(), self.settings().page);
        let last = last_sendable(self.journal.as_ref(), &self.identity).min(batch_log.last());
        for (node, peer) in self.peers.iter_mut() {
            let is_cheaper = |first| {
                self.view.is_in_my_group(*node)
                    && is_round_cheaper((batch_log, first), keyspace, page, &mut self.rng)
            };
            if peer.skip_backlog((batch_log, last), is_cheaper, now) {
                tracing::debug!("Node {node:08x} lags, and fetches the present states of its keys");
            }
        }
    }

    /// Answers a question of a peer.
    pub(super) fn answer(
        &mut self,
        keyspace: &Keyspace,
        node: NodeId,
        ask: &SyncRequest,
        now: Now,
    ) {
        let Some(peer) = self.peers.get_mut(&node) else { return };
        peer.sync.note_asked(now);
        if peer.sync.server().wants_tombstones(ask) {
            // The answer must include keys that were deleted since the round began, because the
            // peer may not have pulled them before.
            self.close_gc_epoch(keyspace, now);
        }
        let (view, slot_map) = (&self.view, self.view.slot_map());
        let (group, is_in_my_group) = (slot_map.group_of(node), view.is_in_my_group(node));
        // Old data may have keys in slots that have moved away, and were deleted there.
        let is_old = self.admission.lacks_in_other_groups;
        let is_shared = |it: &SlotAssignment| {
            it.is_kept_by(group) && (!is_old || it.is_kept_by(&self.identity.settings().group))
        };
        let needed = self.moves.division().map(|_| slot_map.slots(is_shared));
        // A group that is getting slots needs their ONCE tokens, even those that it wrote itself.
        let gets_slots = slot_map.is_moving_to(group);
        let withholds =
            |writer| !is_in_my_group && !gets_slots && view.are_in_one_group(writer, node);
        let Some(peer) = self.peers.get_mut(&node) else { return };
        let known = AnswerContext {
            keyspace,
            needed: needed.as_ref(),
            is_in_my_group,
            withholds_tokens_of: &withholds,
            holds: self.versions.holds(),
            recent_merges: &self.recent_merges,
            collector: &self.collector,
            client_holds: None,
            page: self.identity.settings().page,
            now_ms: now.wall_ms,
        };
        let answer = match (&ask.what, peer.sent_commands()) {
            (SyncQuestion::Commands { has }, Some(sent)) => {
                let (parts, within) = self.outbound.atomic_writes().lacked_by(has, sent);
                let ending = Some(SyncReply::Commands { upto: self.known_commands() });
                Some(PreparedAnswer {
                    ending,
                    ..FoundStates::of_commands(parts, within, known).into()
                })
            }
            _ => peer.answer(ask, known),
        };
        self.send_answer(keyspace, (node, ask.round), answer.unwrap_or_default(), now);
    }

    fn send_answer(
        &mut self,
        keyspace: &Keyspace,
        (node, round): (NodeId, u64),
        answer: PreparedAnswer,
        now: Now,
    ) {
        let PreparedAnswer { reply, states, ending } = answer;
        if states.is_some() {
            // The states may contain undrained writes, which `may` has to cover.
            self.drain(keyspace, now);
            self.outbound.note_sent(self.outbound.batch_log().last());
        }
        let last = self.outbound.batch_log().last();
        let Some(peer) = self.peers.get_mut(&node) else { return };
        let frame = |what| ControlMessage::Answer(SyncResponse { round, what }).to_frame();
        reply.into_iter().for_each(|reply| peer.send_digests(last, frame(reply)));
        if let Some(states) = states {
            let sent = peer
                .sent_commands()
                .filter(|_| states.splits_commands && self.view.is_in_my_group(node));
            let needs = sent.map(|sent| self.outbound.atomic_writes().bound_after(*sent));
            peer.send_states(
                last,
                states.into_frames(round, self.versions.may(), needs.unwrap_or_default()),
            );
        }
        ending.into_iter().for_each(|ending| peer.send_after(last, frame(ending)));
    }
}
