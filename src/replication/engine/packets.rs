//! Hands each kind of [`Packet`] to the part of the engine that it concerns.

use super::ReplicationEngine;
use crate::anti_entropy::SecondRound;
use crate::caller::{Affected, Now};
use crate::wire::{Notice, Packet, Service};
use headcount_base::NodeId;
use headcount_store::Keyspace;

impl ReplicationEngine {
    pub(super) fn receive_packet(
        &mut self,
        keyspace: &Keyspace,
        node: NodeId,
        packet: Packet<'_>,
        now: Now,
    ) -> Affected {
        let Some(peer) = self.peers.get_mut(&node) else { return Affected::Sender };
        match packet {
            Packet::Notice(notice) => self.receive_notice(node, notice, now),
            Packet::Quorum(it) => return self.receive_for_quorum(keyspace, node, it, now),
            Packet::Appointment(()) => self.accept_appointment(now),
            Packet::Unheard(()) => {
                peer.note_unheard(self.ticks.woke_ms(), now);
                self.ticks.wake_soon();
            }
            Packet::Marks(marks) => {
                let needs = marks.needs.clone();
                peer.marked(marks);
                self.hold_for(node, &needs);
            }
            Packet::SlotMap(slot_map) => {
                self.ticks.wake_soon();
                self.learn_slot_map(keyspace, &slot_map);
                return Affected::AllPeers;
            }
            Packet::AckRequest(()) => self.receive_ack_request(node, now),
            Packet::DiskRequest(()) => {
                match self.awaits_confirmation_to_leave(node) {
                    true => self.persist_all(),
                    false => self.sync_log(),
                }
                return Affected::AllPeers;
            }
            Packet::Standing(standing) => self.receive_standing(node, standing, now),
            Packet::Synced(message) => self.receive_for_synced(node, message, now),
            // The owner of the sockets handles these packets itself (`Packet::single_server_in`).
            Packet::SingleServer(_) => {}
            Packet::Recorder(message) => {
                self.receive_for_recorder(keyspace, node, message, now);
                return Affected::AllPeers;
            }
            Packet::OldNames(message) => self.receive_old_names(node, message),
            Packet::HealthReport(report) => peer.set_health_report(*report, now),
            Packet::Claims(fingerprints) => {
                keyspace.claims.compare(fingerprints, now.wall_ms.get())
            }
            Packet::Detector(bytes) => {
                self.detector.receive(bytes, now);
                self.follow_detector(now);
                self.ticks.wake_by(self.detector.deadline_ms());
                return Affected::AllPeers;
            }
        }
        Affected::Sender
    }

    fn receive_notice(&mut self, node: NodeId, notice: Notice, now: Now) {
        let Some(peer) = self.peers.get_mut(&node) else { return };
        if peer.service() == Service::Loading {
            self.second_round = SecondRound::AfterFirstRounds;
            if matches!(notice.service, Service::Since(_))
                && !self.gate.is_open()
                && self.view.is_in_my_group(node)
            {
                peer.note_loaded(now);
            }
        }
        let yields = self.view.is_in_my_group(node) && self.notices.is_falsely_senior(&notice, now);
        self.peers.noticed(node, notice);
        if yields {
            self.notices.rank_last(self.last_seniority(now), now);
        }
        self.review_soon(now);
    }

    fn receive_ack_request(&mut self, node: NodeId, now: Now) {
        let Some(peer) = self.peers.get_mut(&node) else { return };
        if let Some(replica) = peer.replica() {
            peer.owed.note_requested(self.versions.delivered(replica));
        }
        // Another group needs more than an acknowledgement only for a step of a move.
        match !self.view.is_in_my_group(node) && !self.moves.is_in_step() {
            true => peer.heartbeat_soon(),
            false => peer.report_soon(),
        }
        self.ticks.wake_now(now);
    }
}
