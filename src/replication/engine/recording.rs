//! Connects the recorder of events (`recorder`) with the other parts of the engine.

use super::ReplicationEngine;
use crate::caller::Now;
use crate::peers::{PeerState, QueuedKind};
use crate::recorder::{EventRecorder, GroupPeer, RecorderEffect, RecorderFacts};
use crate::wire::{Packet, PollAnswer, RecorderMessage, Service, VersionVector, vector};
use headcount_base::{NodeId, UnixMs};
use headcount_store::Keyspace;

/// Clocks are not measured more exactly than this, whatever `cluster-clock-warning` says.
const CLOCK_SLACK_MS_MIN: u64 = 100;

impl ReplicationEngine {
    /// Advances the recorder, and carries out its effects. No script may run.
    pub(super) fn advance_recorder(&mut self, keyspace: &Keyspace, now: Now) {
        if !keyspace.has_peers() || self.recorder.is_idle(keyspace) {
            return;
        }
        let effects = self.with_recorder(now, |recorder, facts| recorder.advance(keyspace, facts));
        if effects
            .iter()
            .any(|it| matches!(it, RecorderEffect::Send(_, RecorderMessage::Question(_))))
        {
            self.drain(keyspace, now);
            self.recorder.note_drained((self.me(), self.outbound.batch_log().last()));
        }
        for effect in effects {
            match effect {
                RecorderEffect::Send(node, message) => {
                    self.send_to_recorder(keyspace, node, message, now)
                }
                RecorderEffect::Post(group, parcel) => {
                    let members = self.view.members().map(|entry| entry.node);
                    let nodes =
                        members.filter(|node| self.view.slot_map().group_of(*node) == group);
                    for node in nodes.collect::<Vec<_>>() {
                        let parcel = RecorderMessage::Parcel(parcel.clone());
                        self.send_to_recorder(keyspace, node, parcel, now);
                    }
                }
                RecorderEffect::Fetch(node) => self.peers.compare_after(node, now),
            }
        }
    }

    pub(super) fn receive_for_recorder(
        &mut self,
        keyspace: &Keyspace,
        node: NodeId,
        message: RecorderMessage,
        now: Now,
    ) {
        match message {
            RecorderMessage::Question(poll) => {
                return self.answer_poll(keyspace, node, poll, now);
            }
            RecorderMessage::Answer(_)
            | RecorderMessage::Parcel(_)
            | RecorderMessage::FeedQuery(_) => self.ticks.wake_now(now),
            RecorderMessage::Fitness(_)
            | RecorderMessage::Receipt(_)
            | RecorderMessage::Restored(_)
            | RecorderMessage::FeedPage(_) => {}
        }
        self.with_recorder(now, |recorder, facts| recorder.receive(keyspace, node, message, facts));
    }

    /// Answers the question of a poll, after all writes so far (E4).
    fn answer_poll(&mut self, keyspace: &Keyspace, node: NodeId, poll: u64, now: Now) {
        if self.durability().is_under_back_pressure() {
            return;
        }
        let is_yes = self.with_recorder(now, |recorder, facts| recorder.vote(node, facts));
        self.drain(keyspace, now);
        let of_group = |vector: &VersionVector| {
            // The recorder has the batch logs that have ended as far as it has reported them.
            let mut held = self.reports().of(node).map(|it| it.holds.clone()).unwrap_or_default();
            let mut vector = vector::beyond(vector, &held.take_history());
            vector.retain(|batch_log, _| self.view.is_in_my_group(batch_log.node_id()));
            vector
        };
        let (holds, may) = (of_group(self.versions.holds()), of_group(self.versions.may()));
        let is_restoring = keyspace.recording.is_restoring(now.wall_ms.get());
        let answer = PollAnswer { poll, is_yes, is_restoring, wall_ms: now.wall_ms, holds, may };
        self.send_to_recorder(keyspace, node, RecorderMessage::Answer(answer), now);
    }

    fn send_to_recorder(
        &mut self,
        keyspace: &Keyspace,
        node: NodeId,
        message: RecorderMessage,
        now: Now,
    ) {
        // A feed may have moved to this group while events waited for it.
        if node == self.settings().node {
            return self.receive_for_recorder(keyspace, node, message, now);
        }
        let Some(peer) = self.peers.get_mut(&node) else { return };
        let frame = |message| Packet::Recorder(message).to_frame();
        match message {
            RecorderMessage::Question(_) | RecorderMessage::Answer(_) => {
                peer.send_after(self.outbound.batch_log().last(), frame(message));
            }
            RecorderMessage::Parcel(_) => peer.send_latest(QueuedKind::Parcel, frame(message)),
            RecorderMessage::FeedPage(_) => peer.send_latest(QueuedKind::FeedPage, frame(message)),
            _ => peer.send_if_room(frame(message)),
        }
    }

    fn with_recorder<R>(
        &mut self,
        now: Now,
        call: impl FnOnce(&mut EventRecorder, &RecorderFacts<'_>) -> R,
    ) -> R {
        let (limits, silence_ms) = (self.silence_limits(), |ms| self.ticks.silence_ms(ms, now));
        let facts_of = |(node, peer): (NodeId, &PeerState)| GroupPeer {
            node,
            is_up: peer.is_responsive(limits, silence_ms, now),
            replica: peer.replica(),
            wall_ms: peer.clock.offset.peer_ms(now),
            compared_ms: peer.sync.compared_ms(),
        };
        let members = self.other_members().filter(|(node, _)| self.view.is_in_my_group(*node));
        let hold =
            self.durability().is_under_back_pressure().then(|| "the disk is too slow".to_owned());
        let undelivered_slots = self.moves.undelivered_slots();
        let old_groups = self.moves.old_groups().iter().map(|group| {
            let is_member = |(node, _): &(NodeId, _)| self.view.slot_map().group_of(*node) == group;
            self.other_members().filter(is_member).map(facts_of).collect()
        });
        let joined_ms = self.view.members().map(|entry| entry.incarnation).max();
        let settings = self.identity.settings();
        let facts = RecorderFacts {
            node: settings.node,
            service: self.departure.map_or(self.notices.latest().service, |_| Service::Ending),
            group: &settings.group,
            peers: members.map(facts_of).collect(),
            roster: &self.roles.roster,
            slot_map: self.view.slot_map(),
            undelivered_slots,
            old_groups: old_groups.collect(),
            joined_ms: joined_ms.filter(|_| self.view.slot_map().is_divided()).map(UnixMs::new),
            holds: self.versions.holds(),
            hold,
            clock_slack_ms: settings.clock_warning_ms.max(CLOCK_SLACK_MS_MIN),
            silent_ms: self.silent_ms(),
            now,
        };
        call(&mut self.recorder, &facts)
    }
}
