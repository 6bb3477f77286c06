//! Ends the anti-entropy rounds in which this node pulls, and answers in those of its peers.

use super::ReplicationEngine;
use crate::anti_entropy::{AnswerContext, FoundStates, PreparedAnswer};
use crate::caller::Now;
use crate::groups::SlotAssignment;
use crate::peers::HeldFrame;
use crate::wire::message::{SyncQuestion, SyncReply, SyncRequest};
use crate::wire::{PeerFrame, VersionVector, vector};
use headcount_base::NodeId;
use headcount_store::Keyspace;

impl ReplicationEngine {
    /// Ends the anti-entropy round with a peer if it is complete. In the key slots that both nodes
    /// keep, this node then has everything that the peer had when the round began. That may be
    /// enough for this node to begin serving clients.
    pub(super) fn review_round(&mut self, node: NodeId, now: Now) {
        if let Some(held) = self.peers.finish_round(node, now) {
            let mut counted = held.clone();
            if self.membership.view().is_in_my_group(node) {
                self.peers.note_relayed(node);
            } else {
                // A peer of another group gets the batches of third nodes without this group's
                // keys. So the round is complete only for the batch logs that the peer has written.
                counted.retain(|batch_log, _| batch_log.node_id() == node);
                // A batch with states normally shows that the peer's stamps are accepted again, but
                // a peer of another group may never send one.
                self.peers.note_accepted(node);
            }
            self.logs.versions.joined(&counted);
            self.peers.with(node, |peer| {
                peer.sync.set_pulled_upto(vector::beyond(&held, self.logs.versions.holds()));
                peer.report_soon();
            });
            let certain = self.logs.versions.certain(self.membership.settings().survives);
            let is_in_my_group = |node| self.membership.view().is_in_my_group(node);
            self.peers.report_certain(certain, self.moves.is_in_step(), is_in_my_group);
        }
        self.catching_up.review(facts!(self), now);
    }

    /// Continues with the messages that compare the *roots*, the digests of whole databases. Such a
    /// message waits until the fingerprints of all changed keys are computed. Each call computes
    /// some of them, and handles the messages once none is left.
    pub(super) fn receive_deferred_roots(&mut self, keyspace: &Keyspace, now: Now) {
        if self.garbage.collector().is_listing_much() {
            // The round needs the complete list of garbage, and would have to finish it in one
            // step.
            return;
        }
        for (node, connection, message) in self.peers.deferred_roots.step(keyspace) {
            if self.peers.get(&node).is_some_and(|peer| peer.incoming_id() == Some(connection)) {
                self.receive_message(keyspace, node, message, now);
            }
        }
        self.peers.wants_tick |= self.peers.deferred_roots.is_waiting();
    }

    /// Handles the end of a peer's answer to a request for missing multi-key commands. The answer
    /// has the commands of the batches `upto`.
    ///
    /// The frames of the answer are held together with the frames that have waited for it. The
    /// states of all these frames are merged as one step, so that no client sees half of a command.
    pub(super) fn receive_commands(
        &mut self,
        keyspace: &Keyspace,
        node: NodeId,
        upto: &VersionVector,
        now: Now,
    ) {
        let Some(held) = self.peers.held_mut(node) else { return };
        let frames = std::iter::from_fn(|| held.pop(now));
        let (states, others): (Vec<_>, Vec<_>) = frames.partition(HeldFrame::is_merged);
        let receive_all = |engine: &mut ReplicationEngine, frames: Vec<HeldFrame>| {
            let mut frames = frames.into_iter().map(|it| PeerFrame::new(it.kind, it.payload));
            frames.try_for_each(|it| engine.receive_in_order(keyspace, node, &it, now).map(drop))
        };
        let blocked = keyspace.merge_together();
        self.merger.is_blocking = true;
        let merged = receive_all(self, states);
        self.merger.is_blocking = false;
        drop(blocked);
        self.peers.held_mut(node).map(std::mem::take);
        match merged.and_then(|()| receive_all(self, others)) {
            Ok(()) if self.membership.view().is_in_my_group(node) => {
                self.logs.versions.note_commands(upto);
            }
            Ok(()) => {}
            Err(fault) => self.peers.close_incoming(node, &fault.to_string()),
        }
    }

    /// Answers a question that a peer asks in an anti-entropy round, or about missing commands.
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
            // peer may not have pulled them before. So all tombstones have to be listed now.
            let effects = self.garbage.check_side(facts!(self), now);
            self.carry_out(effects);
            self.close_gc_cycle(keyspace, usize::MAX, now);
            let effects = self.garbage.begin_closing(keyspace, facts!(self), now);
            self.carry_out(effects);
            self.close_gc_cycle(keyspace, usize::MAX, now);
        }
        let (view, settings) = (self.membership.view(), self.membership.settings());
        let (slot_map, is_in_my_group) = (view.slot_map(), view.is_in_my_group(node));
        // If this node's data is old, it withholds moved slots: their keys may have been deleted.
        let (group, is_old) = (slot_map.group_of(node), self.membership.lacks_in_other_groups());
        let is_shared = |it: &SlotAssignment| {
            it.is_kept_by(group) && (!is_old || it.is_kept_by(&settings.group))
        };
        let needed = self.moves.division().map(|_| slot_map.slots(is_shared));
        // A group that is getting slots needs their ONCE tokens, even those that it wrote itself.
        let gets_slots = slot_map.is_moving_to(group);
        let withholds =
            |writer| !is_in_my_group && !gets_slots && view.are_in_one_group(writer, node);
        let known = AnswerContext {
            keyspace,
            needed: needed.as_ref(),
            is_in_my_group,
            withholds_tokens_of: &withholds,
            holds: self.logs.versions.holds(),
            recent_merges: &self.logs.recent_merges,
            collector: self.garbage.collector(),
            client_holds: None,
            page: settings.page,
            now_ms: now.wall_ms,
        };
        let Some(peer) = self.peers.get_mut(&node) else { return };
        let answer = match (&ask.what, peer.sent_commands()) {
            (SyncQuestion::Commands { has }, Some(sent)) => {
                let (parts, within) = self.logs.outbound.atomic_writes().lacked_by(has, sent);
                let ending =
                    Some(SyncReply::Commands { upto: self.logs.versions.commands_to_give() });
                PreparedAnswer { ending, ..FoundStates::of_commands(parts, within, known).into() }
            }
            _ => peer.answer(ask, known).unwrap_or_default(),
        };
        if answer.states.is_some() {
            // The states may have undrained writes. After a drain, the answer's `may` covers them.
            self.drain(keyspace, now);
        }
        self.peers
            .with(node, |peer| self.logs.send_answer(peer, (ask.round, answer), is_in_my_group));
    }
}
