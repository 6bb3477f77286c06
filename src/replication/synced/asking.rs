//! Asks the peers on behalf of this node's calls of SYNCED, and answers their questions.

use super::{ConnectionPair, Lack, MissingNode, Sources, Synced};
use crate::caller::Now;
use crate::effects::Effects;
use crate::facts::Facts;
use crate::groups::MoveFacts;
use crate::peers::{PeerEffect, PeerState};
use crate::slot_map::SlotPhase;
use crate::wire::message::MoveProgress;
use crate::wire::{Packet, Service, SyncedAnswer, SyncedMessage, vector};
use headcount_base::{NodeId, Replica, Stamp, is_planted};

impl Synced {
    pub(crate) fn receive(&mut self, node: NodeId, message: SyncedMessage, facts: Facts) {
        match message {
            SyncedMessage::Question(call) => {
                let connection = facts.peers.get(&node).and_then(PeerState::incoming_id);
                self.questions.extend(connection.map(|connection| (node, (call, connection))));
            }
            SyncedMessage::Answer(answer) => {
                if answer.are_moves_over && answer.view == facts.view.hash() {
                    self.exchanged_hand_overs = Some(hand_overs(facts));
                }
                if let Some(inquiry) = self.inquiries.get_mut(&node) {
                    inquiry.note_answer(answer);
                }
            }
        }
    }

    /// Whether a call of this node or of a peer waits.
    pub(crate) fn is_busy(&self) -> bool {
        self.calls.awaited().is_some() || !self.questions.is_empty()
    }

    /// Whether peers have asked, and can be answered. The caller then drains the store, and calls
    /// [`Synced::answer`].
    pub(crate) fn has_to_answer(&self, facts: Facts) -> bool {
        !self.questions.is_empty() && has_own_writes(facts) && !facts.logs.is_under_back_pressure()
    }

    /// Answers the peers' questions with the upper bound of this node's state.
    pub(crate) fn answer(&mut self, facts: Facts) -> Effects {
        let mut effects = Effects::default();
        let (view, are_moves_over) = (facts.view.hash(), self.are_moves_over(facts));
        for (node, (call, connection)) in std::mem::take(&mut self.questions) {
            let mut held = facts.reports().of(node).map(|it| it.holds.clone()).unwrap_or_default();
            let may = vector::beyond(facts.versions().may(), &held.take_history());
            let answer = SyncedMessage::Answer(SyncedAnswer { call, view, are_moves_over, may });
            // Another boot of the peer would take the answer for that to a call of its own.
            if facts.peers.get(&node).is_some_and(|it| it.incoming_id() == Some(connection)) {
                effects.push(PeerEffect::SendAfterBatches(node, Packet::Synced(answer).to_frame()));
            }
        }
        effects
    }

    /// Advances this node's own calls. `age_ms` returns the age of the oldest write of a peer that
    /// this node may lack.
    pub(crate) fn advance(
        &mut self,
        age_ms: impl Fn(&PeerState) -> u64,
        facts: Facts,
        now: Now,
    ) -> Effects {
        let mut effects = Effects::default();
        let Some(last) = self.calls.awaited() else { return effects };
        let asks_all = !self.are_moves_over(facts) && !is_planted!(SyncedInOwnGroup);
        let asked = facts.peers.iter().filter(|it| asks_all || facts.view.is_in_my_group(*it.0));
        let writers = asked.clone().map(|(node, peer)| (*node, peer.replica())).collect();
        self.set_sources(Sources { view: facts.view.hash(), writers });
        let mut missing = Vec::from_iter(own_lack(facts, now).map(|own| (0, own)));
        for (&node, peer) in asked {
            self.examine_answer((node, peer), facts, now);
            let Some(inquiry) = self.inquiries.get_mut(&node) else { continue };
            let is_met = facts.view.is_in_my_group(node) && facts.has_data_of(peer);
            inquiry.pass(last, |barrier| {
                if is_met {
                    barrier.drop_round();
                }
                facts.has_fetched((node, barrier), &mut effects, now)
            });
            let connections: ConnectionPair = [peer.outgoing_id(), peer.incoming_id()];
            if peer.is_up() && inquiry.take_question(last, connections, now.mono_ms) {
                let question = Packet::Synced(SyncedMessage::Question(last));
                effects.push(PeerEffect::Send(node, question.to_frame()));
            }
            if inquiry.passed() < last {
                let lack = match peer.service() {
                    _ if !peer.is_up() => Lack::Disconnected,
                    Service::Loading => Lack::Loading,
                    _ => inquiry.lack(),
                };
                let (address, age_ms) = (peer.address().to_owned(), age_ms(peer));
                missing.push((inquiry.passed(), MissingNode { node, address, lack, age_ms }));
            }
        }
        self.calls.publish(last, missing);
        effects
    }

    /// Turns a peer's answer into a barrier (S2).
    fn examine_answer(&mut self, (node, peer): (NodeId, &PeerState), facts: Facts, now: Now) {
        let Some(inquiry) = self.inquiries.get_mut(&node) else { return };
        let is_first = inquiry.passed() == 0;
        let Some(mut answer) = inquiry.take_answer(facts.view.hash(), now.mono_ms) else { return };
        let (sources, me) = (&self.sources, facts.me().node_id());
        let is_needed = |batch_log: &Replica| match batch_log.node_id() {
            writer if writer == node => true,
            _ if is_planted!(SyncedWithoutEndedLogs) => false,
            writer if writer == me || sources.writers.contains_key(&writer) => {
                !sources.has_writer_of(*batch_log)
            }
            writer => !facts.view.is_member(writer),
        };
        let needs_all = self.calls.needs_all_writers();
        answer.may.retain(|batch_log, _| needs_all || is_needed(batch_log));
        let round_ms = if !facts.has_data_of(peer) {
            Some(now.mono_ms)
        } else if is_first && !facts.view.is_in_my_group(node) {
            facts.moves.left_out_until_ms(&facts.for_moves(), now)
        } else {
            None
        };
        inquiry.fetch(answer, round_ms, now.mono_ms);
    }

    /// Whether only this node's group can have writes to the keys that it serves (S4).
    fn are_moves_over(&self, facts: Facts) -> bool {
        !facts.view.slot_map().is_divided() || self.exchanged_hand_overs == Some(hand_overs(facts))
    }

    /// Records it if all members have exchanged their keys since the last hand-over.
    pub(crate) fn review_hand_overs(&mut self, facts: Facts) {
        if self.are_moves_over(facts) {
            return;
        }
        let (members, slot_map) = (facts.for_moves(), facts.view.slot_map());
        if slot_map.latest() == Stamp::NEVER
            || slot_map.ranges().all(|it| it.assignment.phase() != SlotPhase::HandingOver)
                && facts.moves.progress(&members) >= MoveProgress::Exchanged
                && members.have_reached(MoveProgress::Exchanged)
        {
            self.exchanged_hand_overs = Some(hand_overs(facts));
        }
    }
}

/// Whether the store has all writes that this node has acknowledged and not lost (S1).
fn has_own_writes(facts: Facts) -> bool {
    facts.is_serving && !facts.identity.is_asking()
}

/// Describes this node, if no call can pass whatever its peers answer.
fn own_lack(facts: Facts, now: Now) -> Option<MissingNode> {
    let (node, address) = (facts.me().node_id(), &facts.settings().address);
    let lack = if facts.view.count_known() == 1 && !facts.peers.has_met_most(address) {
        Lack::Unmet
    } else {
        (!has_own_writes(facts)).then_some(Lack::Loading)?
    };
    Some(MissingNode { node, address: address.clone(), lack, age_ms: facts.ticks.uptime_ms(now) })
}

/// The number of hand-overs of slots that this node has seen.
fn hand_overs(facts: Facts) -> u64 {
    facts.moves.table().owners().hand_overs
}
