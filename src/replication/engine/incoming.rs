//! Handles what peers send: batches, pulled states and control messages. The peer thread calls
//! these methods.

use super::ReplicationEngine;
use super::held_frames::follows_batches;
use crate::anti_entropy::SecondRound;
use crate::caller::{Affected, ConnectionId, InputFault, Now};
use crate::merging::MergedFrame;
use crate::peers::PeerState;
use crate::wire::batch::{AnswerKind, BatchHead, EncodedStates, ReceivedState};
use crate::wire::message::{
    Ack, ControlMessage, EmptyBatches, KIND_BATCH, KIND_CONTROL, KIND_EMPTY_BATCHES, KIND_STATES,
    VersionReport,
};
use crate::wire::{
    Marks, MemberState, OF_ANSWER, Packet, PeerFrame, ProtocolVersion, ViewEntry, batch,
};
use headcount_base::{NodeId, Replica, Stamp};
use headcount_store::{Keyspace, TOKENS};

/// The size up to which the acknowledgement of a batch may wait longer.
const LIGHT_BATCH_BYTES: usize = 512;

/// The number of deltas up to which a batch is decoded at once, which takes 300 bytes for each.
const DECODED_MAX: u32 = 50_000;

impl ReplicationEngine {
    /// Handles a frame that has arrived on an accepted connection.
    ///
    /// # Errors
    /// The connection has to be closed, and the reason logged.
    pub fn receive(
        &mut self,
        keyspace: &Keyspace,
        connection: ConnectionId,
        frame: &PeerFrame,
        now: Now,
    ) -> Result<Affected, InputFault> {
        let (node, sender) = self.note_heard(connection, now)?;
        if self.holding.contains(&node)
            && follows_batches(frame.kind, &frame.payload)
            && let Some(held) = self.held_mut(node).filter(|held| held.is_holding())
        {
            held.push(frame.kind, &frame.payload, now);
        } else {
            let affected = self.receive_in_order(keyspace, (connection, sender), frame, now)?;
            if self.holding.is_empty() {
                return Ok(affected);
            }
        }
        self.release_frames(keyspace, now);
        Ok(Affected::AllPeers)
    }

    /// Handles a frame that need not wait for anything.
    pub(super) fn receive_in_order(
        &mut self,
        keyspace: &Keyspace,
        (connection, sender): (ConnectionId, Replica),
        frame: &PeerFrame,
        now: Now,
    ) -> Result<Affected, InputFault> {
        let (node, payload) = (sender.node_id(), &*frame.payload);
        let affected = match frame.kind {
            KIND_BATCH => {
                self.receive_batch(keyspace, sender, frame, now)?;
                Affected::Sender
            }
            KIND_STATES => {
                self.receive_states(keyspace, node, payload, now)?;
                Affected::AllPeers
            }
            KIND_EMPTY_BATCHES => {
                self.receive_empty_batches(sender, payload)?;
                Affected::Sender
            }
            KIND_CONTROL => {
                let message = ControlMessage::read(payload)
                    .ok_or(InputFault::Malformed("a control message"))?;
                match self.deferred_roots.defer(node, connection, message) {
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
        connection: ConnectionId,
        frame: &PeerFrame,
        now: Now,
    ) -> Result<bool, InputFault> {
        let message =
            (frame.kind == KIND_CONTROL).then(|| ControlMessage::read(&frame.payload)).flatten();
        match message {
            Some(ack @ ControlMessage::Ack(_)) => {
                let (node, _) = self.note_heard(connection, now)?;
                self.receive_message(keyspace, node, ack, now);
            }
            Some(ControlMessage::Gossip(bytes)) => {
                let packet = Packet::read(&bytes);
                if packet.needs_keys() || packet.follows_batches() && !self.holding.is_empty() {
                    return Ok(false);
                }
                let (node, _) = self.note_heard(connection, now)?;
                self.receive_packet(keyspace, node, packet, now);
            }
            _ => return Ok(false),
        }
        Ok(true)
    }

    /// Computes some stale fingerprints if messages wait for them, and handles these messages once
    /// none is left.
    pub(super) fn receive_deferred_roots(&mut self, keyspace: &Keyspace, now: Now) {
        if self.collector.is_listing_much() {
            // The round would have to finish that in one step.
            return;
        }
        for (node, connection, message) in self.deferred_roots.step(keyspace) {
            if self.peers.get(&node).is_some_and(|peer| peer.incoming_id() == Some(connection)) {
                self.receive_message(keyspace, node, message, now);
            }
        }
        if self.deferred_roots.is_waiting() {
            self.ticks.wake_soon();
        }
    }

    fn note_heard(
        &mut self,
        connection: ConnectionId,
        now: Now,
    ) -> Result<(NodeId, Replica), InputFault> {
        let (node, sender) =
            self.peers.heard(connection, true, now).ok_or(InputFault::Superseded)?;
        if !self.may_meet(node) {
            self.peers.hang_up(node, "this node has yet to log that the peer is back");
            return Err(InputFault::Superseded);
        }
        Ok((node, sender))
    }

    #[inline(never)] // benches/instructions counts the calls of this function.
    fn receive_batch(
        &mut self,
        keyspace: &Keyspace,
        sender: Replica,
        frame: &PeerFrame,
        now: Now,
    ) -> Result<(), InputFault> {
        let payload = &*frame.payload;
        let (head, states) = batch::split_batch(payload)?;
        if head.epoch != sender.epoch {
            return Err(InputFault::OutOfSequence);
        }
        if !self.versions.is_new(sender, head.seq) {
            return Ok(());
        }
        let marks =
            self.peers.get_mut(&sender.node_id()).and_then(|peer| peer.take_marks(head.seq));
        let is_light = marks.is_none() && payload.len() <= LIGHT_BATCH_BYTES;
        let MergedFrame { has_gap, gap_keys, .. } = if marks.is_none() && head.deltas > DECODED_MAX
        {
            self.merge_in_pieces(keyspace, sender, (head, states), now)?
        } else {
            let mut deltas = states.read()?;
            self.check_states(keyspace, sender.node_id(), head.stamp, &deltas, now)?;
            self.merger.delay_if_planted(&mut deltas);
            // This node's upper bound has to cover forwarded states before they enter the store.
            marks.iter().for_each(|marks| self.versions.expect(&marks.may));
            self.note_atomic_batch((sender, head.seq), marks, &deltas, payload.len());
            self.merge(keyspace, &deltas, now)
        };
        self.note_foreign_writes(|| [(sender, head.seq)].into());
        self.peers.note_accepted(sender.node_id());
        if let Some(journal) = &mut self.journal {
            self.progress.copies.begin();
            journal.received(sender.node_id(), frame);
            self.report_buffers();
            self.progress.copies.end();
        }
        let is_missing = self.versions.received(sender, head.seq, has_gap);
        if let Some(peer) = self.peers.get_mut(&sender.node_id()) {
            let is_remote = !self.view.is_in_my_group(sender.node_id());
            // A node with a disk reports when the batch is durable.
            let needs_report = !is_remote && !peer.is_far() && !self.identity.settings().survives;
            self.ticks.wake_by(peer.ack_batch(is_light && !needs_report, needs_report, now));
            peer.sync.fetch(gap_keys.into_iter());
            peer.note_data(now);
            if is_missing {
                peer.sync.note_gap(sender, head.seq);
                self.ticks.wake_soon();
            }
        }
        Ok(())
    }

    /// Merges a long batch. It is decoded twice, so that nothing of an invalid one is merged.
    #[cold]
    fn merge_in_pieces(
        &mut self,
        keyspace: &Keyspace,
        sender: Replica,
        (head, states): (BatchHead, EncodedStates<'_>),
        now: Now,
    ) -> Result<MergedFrame, InputFault> {
        let (mut checked, mut has_tokens) = (Ok(()), false);
        states.read_in_pieces(|piece| {
            has_tokens |= piece.iter().any(|it| it.db == TOKENS);
            if checked.is_ok() {
                checked = self.check_states(keyspace, sender.node_id(), head.stamp, piece, now);
            }
        })?;
        checked?;
        self.recent_merges.note_unlisted(&[(sender, head.seq)].into());
        let was_blocking = std::mem::replace(&mut self.merger.is_blocking, true);
        let _blocked = (!was_blocking).then(|| keyspace.merge_together());
        let mut all = MergedFrame::default();
        let merge_pass = |are_tokens: bool| {
            states.read_in_pieces(|piece| {
                let runs = piece.chunk_by(|one, next| one.db == next.db);
                for run in runs.filter(|run| (run[0].db == TOKENS) == are_tokens) {
                    let MergedFrame { has_gap, gap_keys, .. } = self.merge(keyspace, run, now);
                    all.has_gap |= has_gap;
                    all.gap_keys.extend(gap_keys);
                }
            })
        };
        // O4: the tokens of ONCE come first.
        let read = has_tokens.then_some(true).into_iter().chain([false]).try_for_each(merge_pass);
        self.merger.is_blocking = was_blocking;
        read.map(|()| all)
    }

    /// Handles batches that have nothing for this group. The next heartbeat acknowledges them. They
    /// need no record in the journal, because each record group ends with the version vectors.
    fn receive_empty_batches(&mut self, sender: Replica, payload: &[u8]) -> Result<(), InputFault> {
        let EmptyBatches { epoch, first, last } =
            EmptyBatches::read(payload).ok_or(InputFault::Malformed("a range of batches"))?;
        if epoch != sender.epoch {
            return Err(InputFault::OutOfSequence);
        }
        if self.versions.skipped(sender, first, last)
            && let Some(peer) = self.peers.get_mut(&sender.node_id())
        {
            peer.sync.note_gap(sender, last);
            self.ticks.wake_soon();
        }
        Ok(())
    }

    fn receive_states(
        &mut self,
        keyspace: &Keyspace,
        node: NodeId,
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
        let within = if marks.may.is_empty() { &head.may } else { &marks.may };
        self.note_atomic_write(within, &marks, &states, payload.len());
        if self.merge(keyspace, &states, now).has_ended {
            self.second_round = SecondRound::AfterFirstRounds;
        }
        self.note_foreign_writes(|| head.may.clone());
        if head.of != AnswerKind::PARTS
            && let Some(peer) = self.peers.get_mut(&node)
        {
            peer.sync.pulled(states.iter().map(|state| (state.db, &*state.name)));
        }
        if let Some(journal) = &mut self.journal {
            journal.states(payload);
        }
        self.peers.states_merged(node, &head, now);
        if !self.merger.is_blocking {
            self.review_round(node, now);
        }
        Ok(())
    }

    /// Checks the stamps and databases of all states, so that none is merged if one is invalid.
    /// Advances the clock past the stamps of valid states.
    fn check_states(
        &mut self,
        keyspace: &Keyspace,
        node: NodeId,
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
        self.keep_below_ceiling(keyspace, latest);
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
        self.record_repeats(keyspace, now);
        self.moves.check_for_foreign_states(states);
        self.peers.note_revived(&merged.revived);
        self.progress.note_merged(states.len() as u64);
        merged
    }

    /// Tells the store whether all members know short periods, and has it cancel and forget the
    /// commands that ONCE has run twice.
    pub(super) fn review_tokens(&mut self, keyspace: &Keyspace, now: Now) {
        let are_upgraded = self.peers.common_version() > ProtocolVersion::OLDEST;
        keyspace.tokens().set_peers_know_short_periods(are_upgraded);
        keyspace.retries().cancel_repeats(now.wall_ms.get());
        keyspace.retries().expire_repeats(|| self.data_age_ms(now), now.wall_ms.get());
        self.folding.retried_writers = keyspace.retries().writers();
    }

    /// Replicates which commands ONCE has run twice, once this node knows in which epoch it writes.
    pub(super) fn record_repeats(&self, keyspace: &Keyspace, now: Now) {
        if !self.identity.is_asking() {
            keyspace.retries().record_repeats(now.wall_ms.get());
        }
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
        node: NodeId,
        message: ControlMessage,
        now: Now,
    ) -> Affected {
        if !matches!(message, ControlMessage::Ack(_) | ControlMessage::Gossip(_)) {
            self.ticks.wake_soon();
        }
        match message {
            ControlMessage::Ack(ack) => {
                self.receive_ack(node, &ack, now);
                return Affected::Sender;
            }
            ControlMessage::VersionReport(report) => {
                self.receive_report(node, *report, now);
                return Affected::Sender;
            }
            ControlMessage::View(entries) => self.receive_view(node, &entries, now),
            ControlMessage::Gossip(bytes) => {
                return self.receive_packet(keyspace, node, Packet::read(&bytes), now);
            }
            ControlMessage::Ask(ask) => self.answer(keyspace, node, &ask, now),
            ControlMessage::Answer(answer) => self.receive_reply(keyspace, node, answer, now),
            ControlMessage::Leaving => {
                if self.remove_member(node, MemberState::Left, "has left") {
                    tracing::info!("Node {node:08x} has left the cluster");
                }
            }
        }
        Affected::AllPeers
    }

    fn receive_ack(&mut self, node: NodeId, ack: &Ack, now: Now) {
        let epoch = self.me().epoch;
        let Some(peer) = self.peers.get_mut(&node) else { return };
        if let Some(batch_log) = peer.replica() {
            let (delivered, held) =
                (self.versions.delivered(batch_log), self.versions.held(batch_log));
            peer.freshness.note(ack, ack.written, [delivered, held], now);
        }
        if peer.acknowledged(ack, epoch, now) {
            self.report_progress_of(node);
        }
    }

    fn receive_view(&mut self, node: NodeId, entries: &[ViewEntry], now: Now) {
        // The handshake is the same in all releases. Only from 0.5.0 on does a notice that this
        // node can read precede the view.
        if self.peers.get(&node).is_some_and(|peer| !peer.has_sent_notice()) {
            return self.peers.refuse_as_too_old(node);
        }
        self.note_visit(node, now);
        self.admit_all(entries, now);
    }

    fn receive_report(&mut self, node: NodeId, mut report: VersionReport, now: Now) {
        let Some(peer) = self.peers.get_mut(&node) else { return };
        let is_first = !peer.has_reported_on_connection();
        peer.complete(&mut report, self.versions.holds());
        let electorate = &report.departures.departures.electorate;
        self.view.merge_departures(electorate, &report.displaced_minutes.0);
        self.note_ended_fences(node, &report);
        let (me, collected) = (self.me(), report.collected.clone());
        let has_all = self.versions.has_all_from(node, &report.holds);
        if let Some(peer) = self.peers.get_mut(&node) {
            if !has_all {
                let own = report.holds.iter().filter(|(batch_log, _)| batch_log.node_id() == node);
                own.for_each(|(batch_log, seq)| peer.sync.note_gap(*batch_log, *seq));
            }
            // The report also follows the batches that are not durable yet.
            if let Some((batch_log, last)) =
                peer.replica().and_then(|it| Some((it, report.may.get(&it)?)))
                && self.versions.delivered(batch_log).max(self.versions.held(batch_log)) < *last
            {
                peer.sync.note_gap(batch_log, *last);
            }
            let is_first =
                peer.reported(report, self.view.hash(), (me, self.versions.holds()), now);
            // After its first report the member collects only with this node's consent. But this
            // node's shards have no record of what was collected in the slots that its group gets.
            if is_first || self.view.may_give_slots(node) {
                self.collector.record().learn(&collected);
            }
        }
        if is_first {
            self.hang_up_if_old(node);
        }
        if !self.view.is_quorum() && self.reports().agreed() {
            self.view.note_agreed();
        }
        self.report_progress_of(node);
    }
}
