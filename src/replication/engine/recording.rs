//! Gives the recorder of events (`recorder`) its facts, and carries out its effects.

use super::ReplicationEngine;
use crate::caller::Now;
use crate::facts::Facts;
use crate::leadership::Leadership;
use crate::peers::PeerState;
use crate::recorder::{GroupPeer, RecorderEffect, RecorderFacts};
use crate::wire::{PollAnswer, RecorderMessage, Service, VersionVector, vector};
use headcount_base::{NodeId, UnixMs};
use headcount_store::Keyspace;

/// The recorder allows clocks to differ by at least this much, whatever `cluster-clock-warning`
/// says, because their offsets are not measured more exactly.
const CLOCK_SLACK_MS_MIN: u64 = 100;

impl ReplicationEngine {
    pub(super) fn advance_recorder(&mut self, keyspace: &Keyspace, now: Now) {
        if !keyspace.has_peers() || self.recorder.is_idle(keyspace) {
            return;
        }
        let facts = recorder_facts(facts!(self), &self.leadership, now);
        let (effects, me) = (self.recorder.advance(keyspace, &facts), facts.node);
        let asks = |it: &_| matches!(it, RecorderEffect::Send(_, RecorderMessage::Question(_)));
        if effects.iter().any(asks) {
            self.drain(keyspace, now);
            self.recorder
                .note_drained((self.membership.identity().replica(), self.logs.last_batch()));
        }
        for effect in effects {
            let (nodes, message) = match effect {
                RecorderEffect::Send(node, message) => (vec![node], message),
                RecorderEffect::Post(group, parcel) => {
                    let view = self.membership.view();
                    let members = view.members().map(|entry| entry.node);
                    let nodes = members.filter(|node| view.slot_map().group_of(*node) == group);
                    (nodes.collect(), RecorderMessage::Parcel(parcel))
                }
                RecorderEffect::Fetch(node) => {
                    self.peers.compare_after(node, now);
                    continue;
                }
            };
            for (message, node) in std::iter::repeat_n(message, nodes.len()).zip(nodes) {
                // This node may be a recipient itself: the key of a feed may have moved to this
                // group while events for that feed were waiting.
                match node == me {
                    true => self.receive_for_recorder(keyspace, node, message, now),
                    false => self.peers.send_to_recorder(node, message, self.logs.last_batch()),
                }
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
        use RecorderMessage::{Answer, FeedQuery, Parcel, Question};
        if matches!(message, Answer(_) | Parcel(_) | FeedQuery(_)) {
            self.ticks.wake_now(now);
        }
        let facts = recorder_facts(facts!(self), &self.leadership, now);
        let Question(poll) = message else {
            return self.recorder.receive(keyspace, node, message, &facts);
        };
        if !self.logs.is_under_back_pressure() {
            let is_yes = self.recorder.vote(node, &facts);
            // The answer follows all writes so far (E4).
            self.drain(keyspace, now);
            let (holds, may) = unreported_to(node, facts!(self));
            let is_restoring = keyspace.recording.is_restoring(now.wall_ms.get());
            let answer =
                PollAnswer { poll, is_yes, is_restoring, wall_ms: now.wall_ms, holds, may };
            self.peers.send_to_recorder(node, Answer(answer), self.logs.last_batch());
        }
    }
}

/// This node's version vectors `holds` and `may`, reduced to the batch logs of its group. The entry
/// of an ended batch log is left out if the node `recorder` has reported to hold as much of it.
fn unreported_to(recorder: NodeId, facts: Facts) -> (VersionVector, VersionVector) {
    let mut held = facts.reports().of(recorder).map(|it| it.holds.clone()).unwrap_or_default();
    let ended = held.take_history();
    let of_group = |all: &VersionVector| {
        let mut rest = vector::beyond(all, &ended);
        rest.retain(|batch_log, _| facts.view.is_in_my_group(batch_log.node_id()));
        rest
    };
    (of_group(facts.versions().holds()), of_group(facts.versions().may()))
}

fn recorder_facts<'a>(facts: Facts<'a>, leadership: &'a Leadership, now: Now) -> RecorderFacts<'a> {
    let (settings, slot_map) = (facts.settings(), facts.view.slot_map());
    let silence_ms = |away_ms| facts.ticks.silence_ms(away_ms, now);
    let describe = |(node, peer): (&NodeId, &PeerState)| GroupPeer {
        node: *node,
        is_up: peer.is_responsive(facts.peers.silence_limits(), silence_ms, now),
        replica: peer.replica(),
        wall_ms: peer.clock.offset.peer_ms(now),
        compared_ms: peer.sync.compared_ms(),
    };
    let of_group = |group: &str| {
        facts.peers.iter().filter(|it| slot_map.group_of(*it.0) == group).map(describe).collect()
    };
    let joined_ms = facts.view.members().map(|entry| entry.incarnation).max();
    RecorderFacts {
        node: settings.node,
        service: if facts.is_departing { Service::Ending } else { leadership.own_service() },
        group: &settings.group,
        peers: facts.group().map(|(node, peer)| describe((&node, peer))).collect(),
        roster: leadership.roster(),
        slot_map,
        undelivered_slots: facts.moves.undelivered_slots(),
        old_groups: facts.moves.old_groups().iter().map(|group| of_group(group)).collect(),
        joined_ms: joined_ms.filter(|_| slot_map.is_divided()).map(UnixMs::new),
        holds: facts.versions().holds(),
        hold: facts.logs.is_under_back_pressure().then(|| "the disk is too slow".to_owned()),
        clock_slack_ms: settings.clock_warning_ms.max(CLOCK_SLACK_MS_MIN),
        silent_ms: settings.silent_ms(),
        now,
    }
}
