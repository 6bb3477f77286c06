//! Handles what peers send: batches, pulled states and control messages. The peer thread calls
//! these methods.

use super::ReplicationEngine;
use crate::anti_entropy::{AnswerContext, PreparedAnswer, SecondRound};
use crate::caller::{Affected, InputFault, LinkId, Now};
use crate::merging::MergedFrame;
use crate::peers::PeerState;
use crate::versions::VersionReports;
use crate::wire::batch::{AnswerKind, ReceivedState};
use crate::wire::message::{
    ControlMessage, EmptyBatches, KIND_BATCH, KIND_CONTROL, KIND_EMPTY_BATCHES, KIND_STATES,
    SyncRequest, SyncResponse, VersionReport,
};
use crate::wire::{
    Marks, MemberState, OF_ANSWER, Packet, PeerFrame, Service, VersionVector, ViewEntry, batch,
    vector,
};
use headcount_base::{Replica, Stamp};
use headcount_store::Keyspace;

/// The size up to which the acknowledgement of a batch may wait longer.
const LIGHT_BATCH_BYTES: usize = 512;

impl ReplicationEngine {
    /// Handles a frame that has arrived on an accepted connection.
    ///
    /// # Errors
    /// The connection has to be closed, and the reason logged.
    pub fn receive(
        &mut self,
        keyspace: &Keyspace,
        link: LinkId,
        kind: u8,
        payload: &[u8],
        now: Now,
    ) -> Result<Affected, InputFault> {
        let (node, sender) = self.note_heard(link, now)?;
        let affected = match kind {
            KIND_BATCH => {
                self.receive_batch(keyspace, sender, payload, now)?;
                Affected::Sender
            }
            KIND_STATES => {
                self.receive_states(keyspace, node, payload, now)?;
                Affected::AllPeers
            }
            KIND_EMPTY_BATCHES => {
                self.receive_empty_batches(sender, payload, now)?;
                Affected::Sender
            }
            KIND_CONTROL => {
                let message = ControlMessage::read(payload)
                    .ok_or(InputFault::Malformed("a control message"))?;
                match self.deferred_roots.defer(node, link, message) {
                    Some(message) => self.receive_message(keyspace, node, message, now),
                    None => {
                        self.receive_deferred_roots(keyspace, now);
                        Affected::AllPeers
                    }
                }
            }
            _ => return Err(InputFault::Malformed("a frame of an unknown kind")),
        };
        self.peers.get_mut(&node).into_iter().for_each(PeerState::request_gap_keys);
        Ok(affected)
    }

    /// Handles a frame while a script runs, if it concerns neither keys nor any earlier frame.
    /// Returns false if the frame has to wait for the end of the script.
    ///
    /// # Errors
    /// The connection was superseded.
    pub fn receive_beside_script(
        &mut self,
        keyspace: &Keyspace,
        link: LinkId,
        frame: &PeerFrame,
        now: Now,
    ) -> Result<bool, InputFault> {
        let message =
            (frame.kind == KIND_CONTROL).then(|| ControlMessage::read(&frame.payload)).flatten();
        match message {
            Some(ack @ ControlMessage::Ack(_)) => {
                let (node, _) = self.note_heard(link, now)?;
                self.receive_message(keyspace, node, ack, now);
            }
            Some(ControlMessage::Gossip(bytes)) => {
                let packet = Packet::read(&bytes);
                if packet.needs_keys() {
                    return Ok(false);
                }
                let (node, _) = self.note_heard(link, now)?;
                self.receive_packet(keyspace, node, packet, now);
            }
            _ => return Ok(false),
        }
        Ok(true)
    }

    /// Counts a frame that bypasses the engine as a sign of life.
    ///
    /// # Errors
    /// The connection was superseded.
    pub fn heard(&mut self, link: LinkId, now: Now) -> Result<(), InputFault> {
        self.peers.heard(link, false, now).map(drop).ok_or(InputFault::Superseded)
    }

    /// Computes some stale fingerprints if messages wait for them, and handles these messages once
    /// none is left.
    pub(super) fn receive_deferred_roots(&mut self, keyspace: &Keyspace, now: Now) {
        for (node, link, message) in self.deferred_roots.step(keyspace) {
            if self.peers.get(&node).is_some_and(|peer| peer.link_in() == Some(link)) {
                self.receive_message(keyspace, node, message, now);
            }
        }
        if self.deferred_roots.is_waiting() {
            self.ticks.wake_soon();
        }
    }

    fn note_heard(&mut self, link: LinkId, now: Now) -> Result<(u32, Replica), InputFault> {
        self.peers.heard(link, true, now).ok_or(InputFault::Superseded)
    }

    #[inline(never)] // benches/instructions counts the calls of this function.
    fn receive_batch(
        &mut self,
        keyspace: &Keyspace,
        sender: Replica,
        payload: &[u8],
        now: Now,
    ) -> Result<(), InputFault> {
        let (head, mut deltas) = batch::read_batch(payload)?;
        if head.epoch != sender.epoch {
            return Err(InputFault::OutOfSequence);
        }
        if !self.versions.is_new(sender, head.seq) {
            return Ok(());
        }
        self.check_states(keyspace, sender.node, head.stamp, &deltas, now)?;
        self.peers.note_accepted(sender.node);
        self.merger.delay_if_planted(&mut deltas);
        let marks = self.peers.get_mut(&sender.node).and_then(|peer| peer.take_marks(head.seq));
        // This node's upper bound has to cover forwarded states before they enter the store.
        marks.iter().for_each(|marks| self.versions.expect(&marks.may));
        let is_light = marks.is_none() && payload.len() <= LIGHT_BATCH_BYTES;
        self.note_atomic_batch(keyspace, (sender, head.seq), marks, &deltas, payload.len());
        let MergedFrame { has_gap, gap_keys, .. } = self.merge(keyspace, &deltas, now);
        if let Some(journal) = &mut self.journal {
            journal.batch(sender.node, 0, payload);
        }
        let is_missing = self.versions.received(sender, head.seq, has_gap);
        if let Some(peer) = self.peers.get_mut(&sender.node) {
            let is_remote = peer.is_remote(self.view.is_in_my_group(sender.node));
            // A node with a disk reports when the batch is durable.
            let needs_report = !is_remote && !self.identity.settings().survives;
            self.ticks.wake_by(peer.ack_batch(is_light && !needs_report, needs_report, now));
            peer.sync.batch_merged(gap_keys, is_missing, now);
        }
        if is_missing {
            self.ticks.wake_soon();
        }
        Ok(())
    }

    /// Handles batches that have nothing for this group. The next heartbeat acknowledges them. They
    /// need no record in the journal, because each record group ends with the version vectors.
    fn receive_empty_batches(
        &mut self,
        sender: Replica,
        payload: &[u8],
        now: Now,
    ) -> Result<(), InputFault> {
        let EmptyBatches { epoch, first, last } =
            EmptyBatches::read(payload).ok_or(InputFault::Malformed("a range of batches"))?;
        if epoch != sender.epoch {
            return Err(InputFault::OutOfSequence);
        }
        if self.versions.skipped(sender, first, last)
            && let Some(peer) = self.peers.get_mut(&sender.node)
        {
            peer.sync.batch_merged(Vec::new(), true, now);
            self.ticks.wake_soon();
        }
        Ok(())
    }

    fn receive_states(
        &mut self,
        keyspace: &Keyspace,
        node: u32,
        payload: &[u8],
        now: Now,
    ) -> Result<(), InputFault> {
        self.ticks.wake_soon();
        let (head, states) = batch::read_answer(payload)?;
        self.check_states(keyspace, node, Stamp::NEVER, &states, now)?;
        // The upper bound has to cover these states before any of them is in the store.
        self.versions.expect(&head.may);
        let marks = self.peers.get_mut(&node).and_then(|peer| peer.take_marks(OF_ANSWER));
        let marks = marks.unwrap_or_else(|| Marks::all(head.states));
        self.note_atomic_write(keyspace, &head.may, &marks, &states, payload.len());
        if self.merge(keyspace, &states, now).has_ended {
            self.second_round = SecondRound::AfterFirstRounds;
        }
        if !matches!(head.of, AnswerKind::Tombstones { .. })
            && let Some(peer) = self.peers.get_mut(&node)
        {
            peer.sync.pulled(states.iter().map(|state| (state.db, &*state.name)));
        }
        if let Some(journal) = &mut self.journal {
            journal.states(payload);
        }
        let held = self.peers.states_merged(node, &head, now);
        let has_compared = held.is_some_and(|held| self.note_compared(node, held));
        self.merge_undelivered(keyspace, now);
        if has_compared {
            self.gate.open("the data was compared with other nodes");
        }
        Ok(())
    }

    /// Records that a round has ended, so this node has everything that the peer `held` in the
    /// slots that both keep. A peer of another group gets batches without this group's keys, so
    /// only its own batch logs count. Returns whether this node has enough data to serve clients.
    fn note_compared(&mut self, node: u32, held: VersionVector) -> bool {
        let is_in_my_group = self.view.is_in_my_group(node);
        let mut counted = held.clone();
        if !is_in_my_group {
            counted.retain(|batch_log, _| batch_log.node == node);
            // The peer may never send a batch with states, which would tell this.
            self.peers.note_accepted(node);
        }
        let is_alone = !self.view.others().any(|entry| self.view.is_in_my_group(entry.node));
        self.versions.joined(&counted);
        if let Some(peer) = self.peers.get_mut(&node) {
            peer.sync.set_pulled_upto(vector::beyond(&held, self.versions.holds()));
            peer.report_soon();
        }
        self.report_versions();
        (is_in_my_group || is_alone) && !self.awaits_comparison()
    }

    /// Whether this node has yet to compare itself with a connected node of its group that serves
    /// clients. That node may have data that the others lack, since they may have just started too.
    pub fn awaits_comparison(&self) -> bool {
        let mut peers = self.peers.iter().filter(|(_, peer)| peer.is_up());
        peers.any(|(node, peer)| {
            let is_serving = matches!(peer.service(), Service::Since(_));
            is_serving && self.view.is_in_my_group(*node) && peer.sync.compared_ms().is_none()
        })
    }

    /// Checks the stamps and databases of all states, so that none is merged if one is invalid.
    /// Advances the clock past the stamps of valid states.
    fn check_states(
        &mut self,
        keyspace: &Keyspace,
        node: u32,
        stamp: Stamp,
        states: &[ReceivedState<'_>],
        now: Now,
    ) -> Result<(), InputFault> {
        let latest = states.iter().map(|received| received.state.max_stamp()).max();
        let (latest, max_ahead_ms) =
            (latest.unwrap_or_default(), self.settings().max_stamp_ahead_ms);
        self.peers.check_stamps(keyspace, node, latest.max(stamp), max_ahead_ms, now)?;
        if !states.iter().all(|received| keyspace.has_database(received.db)) {
            return Err(InputFault::Malformed("a database that this node does not have"));
        }
        keyspace.observe(latest);
        Ok(())
    }

    /// Merges the states of one frame.
    fn merge(
        &mut self,
        keyspace: &Keyspace,
        states: &[ReceivedState<'_>],
        now: Now,
    ) -> MergedFrame {
        let merged = self.merger.merge(keyspace, self.moves.table(), states, now);
        self.moves.check_for_foreign_states(states);
        self.peers.note_revived(&merged.revived);
        self.progress.note_merged(states.len() as u64);
        merged
    }

    /// Merges the states that a planted defect has delayed.
    pub(super) fn merge_delayed(&mut self, keyspace: &Keyspace, now: Now) {
        let delayed = self.merger.take_delayed();
        if !delayed.is_empty() {
            self.merge(keyspace, &delayed, now);
        }
    }

    fn receive_message(
        &mut self,
        keyspace: &Keyspace,
        node: u32,
        message: ControlMessage,
        now: Now,
    ) -> Affected {
        if !matches!(message, ControlMessage::Ack(_) | ControlMessage::Gossip(_)) {
            self.ticks.wake_soon();
        }
        match message {
            ControlMessage::Ack(ack) => {
                let (epoch, peer) = (self.me().epoch, self.peers.get_mut(&node));
                if peer.is_some_and(|peer| peer.acknowledged(&ack, epoch, now)) {
                    self.report_progress_of(node);
                }
                return Affected::Sender;
            }
            ControlMessage::VersionReport(report) => {
                self.receive_report(node, report, now);
                return Affected::Sender;
            }
            ControlMessage::View(entries) => self.receive_view(node, &entries, now),
            ControlMessage::Gossip(bytes) => {
                return self.receive_packet(keyspace, node, Packet::read(&bytes), now);
            }
            ControlMessage::Ask(ask) => self.answer(keyspace, node, &ask, now),
            ControlMessage::Answer(answer) => {
                if let Some(peer) = self.peers.get_mut(&node) {
                    peer.answered(answer, keyspace, now);
                }
            }
            ControlMessage::Leaving => {
                if self.remove_member(node, MemberState::Left, "has left") {
                    tracing::info!("Node {node:08x} has left the cluster");
                }
            }
        }
        Affected::AllPeers
    }

    fn receive_view(&mut self, node: u32, entries: &[ViewEntry], now: Now) {
        let Some(peer) = self.peers.get_mut(&node) else { return };
        let met = std::mem::take(&mut peer.met);
        let is_first = !std::mem::replace(&mut peer.has_sent_view, true);
        // The peer admitted this node on a greeting that was sent before this node met the removed
        // incarnation.
        if is_first && self.view.has_met_removed(entries) && self.ask_to_be_removed(now) {
            tracing::warn!(
                "This node has met one that the cluster has removed, and may have deleted data of \
                 it. This node now fetches the others' data"
            );
            return;
        }
        self.view.inherit(&met, entries);
        entries.iter().for_each(|entry| self.admit(entry, now));
    }

    fn receive_report(&mut self, node: u32, report: VersionReport, now: Now) {
        // Every member keeps a copy of these positions, because the peer may lose them in a crash.
        for (batch_log, held) in &report.ends {
            if !self.view.is_member(batch_log.node)
                && self.view.are_in_one_group(node, batch_log.node)
            {
                self.versions.learn_end(*batch_log, *held);
            }
        }
        let (me, collected) = (self.me(), report.collected.clone());
        let has_all = self.versions.has_all_from(node, &report.holds);
        if let Some(peer) = self.peers.get_mut(&node) {
            if !has_all {
                peer.sync.note_gap();
            }
            if peer.reported(report, self.view.hash(), (me, self.versions.holds()), now) {
                // From now on the member collects only with this node's consent, so later reports
                // add nothing.
                self.collector.record().learn(&collected);
            }
            if !peer.has_sent_notice() {
                self.peers.publish_capabilities();
            }
        }
        if !self.view.is_quorum() && self.reports().agreed() {
            self.view.note_agreed();
        }
        let ReplicationEngine { identity, versions, view, peers, .. } = self;
        self.rejoining.drop_held(VersionReports { identity, versions, view, peers });
        self.report_progress_of(node);
    }

    fn answer(&mut self, keyspace: &Keyspace, node: u32, ask: &SyncRequest, now: Now) {
        let Some(peer) = self.peers.get_mut(&node) else { return };
        if peer.sync.server().wants_tombstones(ask) {
            // The answer must include keys that were deleted since the round began, because the
            // peer may not have pulled them before.
            self.close_gc_epoch(keyspace, now);
        }
        let (view, slot_map) = (&self.view, self.view.slot_map());
        let (group, is_in_my_group) = (slot_map.group_of(node), view.is_in_my_group(node));
        let needed = self
            .moves
            .division()
            .map(|_| slot_map.slots(|assignment| assignment.is_kept_by(group)));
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
            now_ms: now.wall_ms,
        };
        match peer.answer(ask, known) {
            None => {}
            Some(PreparedAnswer::Reply(reply)) => {
                let frame = ControlMessage::Answer(SyncResponse { round: ask.round, what: reply })
                    .to_frame();
                peer.send_digests(self.outbound.batch_log().last(), frame);
            }
            Some(PreparedAnswer::States(states)) => {
                // The states may contain undrained writes, which `may` has to cover.
                self.drain(keyspace, now);
                let frames = states.into_frames(ask.round, self.versions.may());
                let last = self.outbound.batch_log().last();
                self.outbound.note_sent(last);
                if let Some(peer) = self.peers.get_mut(&node) {
                    peer.send_states(last, frames);
                }
            }
        }
    }
}
