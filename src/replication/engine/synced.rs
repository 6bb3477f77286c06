//! Connects the calls of SYNCED (`synced`) with the other parts of the engine.

use super::ReplicationEngine;
use super::votes::has_fetched;
use crate::caller::Now;
use crate::groups::MoveFacts;
use crate::peers::PeerState;
use crate::slot_map::SlotPhase;
use crate::synced::{ConnectionPair, Lack, MissingNode, Sources};
use crate::wire::message::MoveProgress;
use crate::wire::{Packet, Service, SyncedAnswer, SyncedMessage, vector};
use headcount_base::{NodeId, Replica, Stamp, is_planted};
use headcount_store::Keyspace;

impl ReplicationEngine {
    pub(super) fn receive_for_synced(&mut self, node: NodeId, message: SyncedMessage, now: Now) {
        match message {
            SyncedMessage::Question(call) => {
                let connection = self.peers.get(&node).and_then(PeerState::incoming_id);
                self.synced
                    .questions
                    .extend(connection.map(|connection| (node, (call, connection))));
            }
            SyncedMessage::Answer(answer) => {
                if answer.are_moves_over && answer.view == self.view.hash() {
                    self.synced.exchanged_hand_overs = Some(self.hand_overs());
                }
                if let Some(inquiry) = self.synced.inquiries.get_mut(&node) {
                    inquiry.note_answer(answer);
                }
            }
        }
        self.ticks.wake_now(now);
    }

    /// Whether a call of this node or of a peer waits.
    pub(super) fn has_synced_calls(&self) -> bool {
        self.synced.calls.awaited().is_some() || !self.synced.questions.is_empty()
    }

    /// Answers the peers' questions, and advances this node's own calls. No script may run.
    pub(super) fn advance_synced(&mut self, keyspace: &Keyspace, now: Now) {
        if !self.has_synced_calls() {
            return;
        }
        self.review_hand_overs();
        if !self.synced.questions.is_empty() && self.has_own_writes() {
            self.answer_questions(keyspace, now);
        }
        let Some(last) = self.synced.calls.awaited() else { return };
        let asks_all = !self.are_moves_over() && !is_planted!(SyncedInOwnGroup);
        let asked = self.view.others().filter(|it| asks_all || self.view.is_in_my_group(it.node));
        let writer = |node| (node, self.peers.get(&node).and_then(PeerState::replica));
        let writers = asked.map(|it| writer(it.node)).collect();
        self.synced.set_sources(Sources { view: self.view.hash(), writers });
        let mut missing = Vec::from_iter(self.own_lack(now).map(|own| (0, own)));
        for node in Vec::from_iter(self.synced.inquiries.keys().copied()) {
            self.examine_answer(node, now);
            self.inquire(node, last, now);
            missing.extend(self.lack_of(node, last, now));
        }
        self.synced.calls.publish(last, missing);
    }

    /// Whether the store has all writes that this node has acknowledged and not lost (S1).
    fn has_own_writes(&self) -> bool {
        self.gate.is_open() && !self.identity.is_asking()
    }

    fn answer_questions(&mut self, keyspace: &Keyspace, now: Now) {
        if self.durability().is_under_back_pressure() {
            return;
        }
        self.drain(keyspace, now);
        let (view, are_moves_over) = (self.view.hash(), self.are_moves_over());
        for (node, (call, connection)) in std::mem::take(&mut self.synced.questions) {
            let mut held = self.reports().of(node).map(|it| it.holds.clone()).unwrap_or_default();
            let may = vector::beyond(self.versions.may(), &held.take_history());
            let answer = SyncedMessage::Answer(SyncedAnswer { call, view, are_moves_over, may });
            // Another boot of the peer would take the answer for that to a call of its own.
            if let Some(peer) =
                self.peers.get_mut(&node).filter(|it| it.incoming_id() == Some(connection))
            {
                peer.send_after(
                    self.outbound.batch_log().last(),
                    Packet::Synced(answer).to_frame(),
                );
            }
        }
    }

    /// Turns a peer's answer into a barrier (S2).
    fn examine_answer(&mut self, node: NodeId, now: Now) {
        let Some(inquiry) = self.synced.inquiries.get_mut(&node) else { return };
        let is_first = inquiry.passed() == 0;
        let Some(mut answer) = inquiry.take_answer(self.view.hash(), now.mono_ms) else { return };
        let (sources, me) = (self.synced.sources(), self.me().node_id());
        let is_needed = |batch_log: &Replica| match batch_log.node_id() {
            writer if writer == node => true,
            _ if is_planted!(SyncedWithoutEndedLogs) => false,
            writer if writer == me || sources.writers.contains_key(&writer) => {
                !sources.has_writer_of(*batch_log)
            }
            writer => !self.view.is_member(writer),
        };
        answer.may.retain(|batch_log, _| is_needed(batch_log));
        let round_ms = if self.peers.get(&node).is_none_or(|peer| !self.has_data_of(peer)) {
            Some(now.mono_ms)
        } else if is_first && !self.view.is_in_my_group(node) {
            self.moves.left_out_until_ms(&self.move_facts(), now)
        } else {
            None
        };
        if let Some(inquiry) = self.synced.inquiries.get_mut(&node) {
            inquiry.fetch(answer, round_ms, now.mono_ms);
        }
    }

    /// Fetches what a peer's last answer names, and then asks it for the calls up to `last`.
    fn inquire(&mut self, node: NodeId, last: u64, now: Now) {
        let is_met = self.view.is_in_my_group(node)
            && self.peers.get(&node).is_some_and(|peer| self.has_data_of(peer));
        let ReplicationEngine { synced, peers, versions, .. } = self;
        let Some(inquiry) = synced.inquiries.get_mut(&node) else { return };
        inquiry.pass(last, |barrier| {
            if is_met {
                barrier.drop_round();
            }
            has_fetched(peers, versions, node, barrier, now)
        });
        let Some(peer) = peers.get_mut(&node).filter(|peer| peer.is_up()) else { return };
        let connections: ConnectionPair = [peer.outgoing_id(), peer.incoming_id()];
        if inquiry.take_question(last, connections, now.mono_ms) {
            peer.send(Packet::Synced(SyncedMessage::Question(last)).to_frame());
        }
    }

    /// Describes a peer that the call `last` waits for. Also returns the last call that does not.
    fn lack_of(&self, node: NodeId, last: u64, now: Now) -> Option<(u64, MissingNode)> {
        let inquiry = self.synced.inquiries.get(&node).filter(|it| it.passed() < last)?;
        let peer = self.peers.get(&node);
        let lack = match peer.filter(|peer| peer.is_up()) {
            None => Lack::Disconnected,
            Some(peer) if peer.service() == Service::Loading => Lack::Loading,
            Some(_) => inquiry.lack(),
        };
        let address = peer.map(|peer| peer.address().to_owned()).unwrap_or_default();
        let age_ms = peer.map_or(0, |peer| self.data_age_of(peer, now));
        Some((inquiry.passed(), MissingNode { node, address, lack, age_ms }))
    }

    /// Describes this node, if no call can pass whatever its peers answer.
    fn own_lack(&self, now: Now) -> Option<MissingNode> {
        let (node, address) = (self.me().node_id(), &self.settings().address);
        let lack = if self.view.count_known() == 1 && !self.peers.has_met_most(address) {
            Lack::Unmet
        } else {
            (!self.has_own_writes()).then_some(Lack::Loading)?
        };
        let age_ms = now.mono_ms.since(self.started_ms);
        Some(MissingNode { node, address: address.clone(), lack, age_ms })
    }

    /// Whether only this node's group can have writes to the keys that it serves (S4).
    fn are_moves_over(&self) -> bool {
        !self.view.slot_map().is_divided()
            || self.synced.exchanged_hand_overs == Some(self.hand_overs())
    }

    fn hand_overs(&self) -> u64 {
        self.moves.table().owners().hand_overs
    }

    /// Records if all members have exchanged their keys since the last hand-over.
    pub(super) fn review_hand_overs(&mut self) {
        if self.are_moves_over() {
            return;
        }
        let is_over = {
            let (facts, slot_map) = (self.move_facts(), self.view.slot_map());
            slot_map.latest() == Stamp::NEVER
                || slot_map.ranges().all(|it| it.assignment.phase() != SlotPhase::HandingOver)
                    && self.moves.progress(&facts) >= MoveProgress::Exchanged
                    && facts.have_reached(MoveProgress::Exchanged)
        };
        if is_over {
            self.synced.exchanged_hand_overs = Some(self.hand_overs());
        }
    }
}
