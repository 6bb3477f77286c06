//! Hands each control message and each [`Packet`] to the part that it concerns.

use super::ReplicationEngine;
use crate::caller::{Affected, Now};
use crate::effects::Effects;
use crate::wire::message::{ControlMessage, SyncReply, VersionReport};
use crate::wire::{MemberState, Packet, QuorumMessage, Service};
use headcount_base::{NodeId, is_planted};
use headcount_store::Keyspace;

impl ReplicationEngine {
    pub(super) fn receive_message(
        &mut self,
        keyspace: &Keyspace,
        node: NodeId,
        message: ControlMessage,
        now: Now,
    ) -> Affected {
        if !matches!(message, ControlMessage::Ack(_) | ControlMessage::Gossip(_)) {
            self.ticks.wake_soon();
        }
        let Some(peer) = self.peers.get_mut(&node) else { return Affected::Sender };
        match message {
            ControlMessage::Ack(ack) => {
                let versions = &self.logs.versions;
                if let Some(log) = peer.replica() {
                    let arrived = [versions.delivered(log), versions.held(log)];
                    peer.freshness.note(&ack, ack.written, arrived, now);
                }
                if peer.acknowledged(&ack, self.membership.identity().replica().epoch, now) {
                    self.logs.publish_confirmed_by(self.membership.cluster(&self.peers), node);
                }
                return Affected::Sender;
            }
            ControlMessage::VersionReport(report) => {
                self.receive_report(node, *report, now);
                return Affected::Sender;
            }
            // Releases from 0.5.0 on send a notice before their view. A view without one therefore
            // reveals an older release, which the handshake does not.
            ControlMessage::View(_) if !peer.has_sent_notice() => {
                self.peers.refuse_as_too_old(node)
            }
            ControlMessage::View(entries) => {
                self.garbage.note_visit(node, facts!(self), now);
                self.membership.note_admitted_by(node);
                let effects = self.membership.admit(&entries, now);
                self.carry_out(effects);
            }
            ControlMessage::Gossip(bytes) => {
                return self.receive_gossip(keyspace, node, &bytes, now);
            }
            ControlMessage::Ask(ask) => self.answer(keyspace, node, &ask, now),
            ControlMessage::Answer(answer) => {
                match &answer.what {
                    SyncReply::Commands { upto } => {
                        self.receive_commands(keyspace, node, upto, now)
                    }
                    _ => peer.answered(answer, keyspace, now),
                }
                self.review_round(node, now);
            }
            ControlMessage::Leaving => {
                tracing::info!("Node {node:08x} has left the cluster");
                let effects = self.membership.remove(node, MemberState::Left);
                self.carry_out(effects);
            }
        }
        Affected::AllPeers
    }

    fn receive_report(&mut self, node: NodeId, mut report: VersionReport, now: Now) {
        let Some(peer) = self.peers.get_mut(&node) else { return };
        let (is_first, versions) = (!peer.has_reported_on_connection(), &self.logs.versions);
        peer.complete(&mut report, versions.holds());
        self.membership.learn_electorate(&report);
        self.garbage.note_report(node, &report, facts!(self));
        let Some(peer) = self.peers.get_mut(&node) else { return };
        if !versions.has_all_from(node, &report.holds) {
            let own = report.holds.iter().filter(|(batch_log, _)| batch_log.node_id() == node);
            own.for_each(|(batch_log, seq)| peer.sync.note_gap(*batch_log, *seq));
        }
        // `holds` names only the peer's durable batches. `may` also names its later ones, which
        // were sent before this report, too. If the last of them has not arrived, there is a gap.
        if let Some((batch_log, last)) =
            peer.replica().and_then(|it| Some((it, report.may.get(&it)?)))
            && versions.delivered(batch_log).max(versions.held(batch_log)) < *last
        {
            peer.sync.note_gap(batch_log, *last);
        }
        let (view, collected) = (self.membership.view(), report.collected.clone());
        let own = (self.membership.identity().replica(), versions.holds());
        // This node learns from a member's first report under this view what the member has
        // collected. After that report, the member collects only what this node has confirmed.
        // Later reports matter only while slots move to this node's group, because this node has no
        // record of what was collected in those slots.
        if peer.reported(report, view.hash(), own, now) || view.may_give_slots(node) {
            self.garbage.record().learn(&collected);
        }
        if is_first {
            self.carry_out(self.membership.hang_up_if_old(node, &self.peers, &self.logs));
        }
        self.membership.review_agreement(&self.peers, &self.logs);
        self.logs.publish_confirmed_by(self.membership.cluster(&self.peers), node);
    }

    fn receive_packet(&mut self, keyspace: &Keyspace, node: NodeId, packet: Packet<'_>, now: Now) {
        let Some(peer) = self.peers.get_mut(&node) else { return };
        let is_in_my_group = self.membership.view().is_in_my_group(node);
        let mut effects = Effects::default();
        match packet {
            Packet::Notice(notice) => {
                if peer.service() == Service::Loading {
                    self.garbage.plan_second_round();
                    let has_loaded = matches!(notice.service, Service::Since(_));
                    if has_loaded && is_in_my_group && !self.catching_up.is_serving() {
                        peer.note_loaded(now);
                    }
                }
                self.leadership.note_notice(node, &notice, facts!(self), now);
                self.peers.noticed(node, notice);
            }
            Packet::Quorum(it) => {
                effects = self.leadership.receive(keyspace, (node, it), facts!(self), now);
            }
            Packet::Appointment(()) => self.leadership.note_appointment(facts!(self), now),
            Packet::Unheard(()) => {
                peer.note_unheard(self.ticks.woke_ms(), now);
                self.ticks.wake_soon();
            }
            Packet::Ties(ties) => self.peers.note_ties(node, ties, &self.logs.versions),
            Packet::SlotMap(slot_map) => self.learn_slot_map(keyspace, &slot_map),
            Packet::AckRequest(()) => {
                let may_lack_report = !self.membership.settings().survives || peer.is_far();
                let needs_report = is_in_my_group && may_lack_report || self.moves.is_in_step();
                peer.note_ack_request(|log| self.logs.versions.delivered(log), needs_report);
                self.ticks.has_ack_request = true;
            }
            Packet::DiskRequest(()) => {
                match self.leadership.awaits_confirmation_to_leave(node, facts!(self)) {
                    true => self.logs.persist_all(),
                    false => self.logs.sync(),
                }
                // A node without a disk has nothing to sync, so its next report is the answer.
                if !self.membership.settings().survives {
                    self.ticks.wake_now(now);
                }
            }
            Packet::Synced(message) => {
                self.synced.receive(node, message, facts!(self));
                self.ticks.wake_now(now);
            }
            // The owner of the sockets handles these packets itself (`Packet::single_server_in`).
            Packet::SingleServer(_) => {}
            Packet::Recorder(message) => self.receive_for_recorder(keyspace, node, message, now),
            Packet::OldNames(message) => effects = self.garbage.receive_old_names(node, message),
            Packet::HealthReport(report) => peer.set_health_report(*report, now),
            Packet::Claims(claims) => keyspace.claims.compare(claims, now.wall_ms.get()),
            Packet::Detector(bytes) => {
                effects = self.membership.receive_for_detector(bytes, now);
                self.ticks.wake_by(self.membership.deadline_ms());
            }
        }
        self.carry_out(effects);
    }

    /// Handles a packet, and finds out to whom this node may have something to send after it.
    fn receive_gossip(
        &mut self,
        keyspace: &Keyspace,
        node: NodeId,
        bytes: &[u8],
        now: Now,
    ) -> Affected {
        use Packet::{Detector, DiskRequest, Quorum, Recorder, SlotMap};
        let packet = Packet::read(bytes);
        let mut affects_all =
            matches!(packet, SlotMap(_) | DiskRequest(()) | Recorder(_) | Detector(_));
        let is_for_primary = matches!(packet, Quorum(_));
        let is_confirmation = matches!(packet, Quorum(QuorumMessage::Confirm { .. }));
        let last_batch = self.logs.last_batch();
        // The confirmation of a probe follows all counts that this node has answered so far (D1).
        if matches!(packet, Quorum(QuorumMessage::Probe(_)))
            && self.leadership.has_keys_by_class()
            && !is_planted!(ConfirmedBeforeDrain)
        {
            self.drain(keyspace, now);
        }
        self.receive_packet(keyspace, node, packet, now);
        if is_confirmation {
            self.logs.publish_confirmed_by(self.membership.cluster(&self.peers), node);
        }
        if is_for_primary {
            // A confirmation may let the next probe go, which clients are waiting for.
            affects_all = is_confirmation && !self.probe(keyspace, now).is_empty()
                || self.logs.last_batch() != last_batch
                || self.leadership.awaits_disk(self.logs.stored_drain());
            if self.leadership.is_busy() {
                self.ticks.wake_soon();
            }
        }
        if affects_all { Affected::AllPeers } else { Affected::Sender }
    }
}
