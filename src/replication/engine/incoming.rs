//! Handles the frames of each peer in the order of their arrival, and merges the states of keys
//! that they carry.
//!
//! A frame may depend on a multi-key command of a third node that has not arrived yet. That frame
//! and the frames after it are then *held* until the command arrives.

use super::ReplicationEngine;
use crate::caller::{Affected, ConnectionId, InputFault, Now};
use crate::merging::{MergedFrame, Survey};
use crate::peers::{HeldFrame, PeerState, follows_batches};
use crate::wire::batch::AnswerKind;
use crate::wire::message::{
    ControlMessage, EmptyBatches, KIND_BATCH, KIND_CONTROL, KIND_EMPTY_BATCHES, KIND_STATES,
};
use crate::wire::{OF_ANSWER, Packet, PeerFrame, Ties, VersionVector, batch};
use headcount_base::{NodeId, Replica, Stamp};
use headcount_store::Keyspace;

/// A batch of up to this size may be acknowledged after a longer delay, which saves traffic.
const LIGHT_BATCH_BYTES: usize = 512;
/// A batch with up to this many deltas is decoded in one piece, which takes 300 bytes for each
/// delta. A longer batch is decoded in several pieces.
const DECODED_MAX: u32 = 50_000;
/// Approximate size of the held frames that are merged in one step.
const STEP_BYTES: usize = 128 << 10;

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
        let node = self.note_heard(connection, now)?;
        if self.peers.holding().contains(&node)
            && follows_batches(frame.kind, &frame.payload)
            && let Some(held) = self.peers.held_mut(node).filter(|held| held.is_holding())
        {
            held.push(frame.kind, &frame.payload, now);
        } else {
            let affected = self.receive_in_order(keyspace, node, frame, now)?;
            if self.peers.holding().is_empty() {
                return Ok(affected);
            }
        }
        self.release_frames(keyspace, now);
        Ok(Affected::AllPeers)
    }

    /// Handles a frame while a script runs, provided that the frame needs no keys and may overtake
    /// the frames before it. Returns false if the frame has to wait for the end of the script.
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
        let needs_no_script = |message: &ControlMessage| match message {
            ControlMessage::Gossip(bytes) => {
                let packet = Packet::read(bytes);
                !packet.needs_keys()
                    && (!packet.follows_batches() || self.peers.holding().is_empty())
            }
            other => matches!(other, ControlMessage::Ack(_)),
        };
        let message = (frame.kind == KIND_CONTROL).then(|| ControlMessage::read(&frame.payload));
        let Some(message) = message.flatten().filter(needs_no_script) else { return Ok(false) };
        let node = self.note_heard(connection, now)?;
        self.receive_message(keyspace, node, message, now);
        Ok(true)
    }

    /// Records a frame as a sign of life, and returns its sender.
    fn note_heard(&mut self, connection: ConnectionId, now: Now) -> Result<NodeId, InputFault> {
        let (node, _) =
            self.peers.note_frame(connection, true, now).ok_or(InputFault::Superseded)?;
        if !self.may_meet(node) {
            self.peers.hang_up(node, "this node has yet to log that the peer is back");
            return Err(InputFault::Superseded);
        }
        Ok(node)
    }

    /// Handles a frame that need not wait for anything.
    pub(super) fn receive_in_order(
        &mut self,
        keyspace: &Keyspace,
        node: NodeId,
        frame: &PeerFrame,
        now: Now,
    ) -> Result<Affected, InputFault> {
        let peer = self.peers.get(&node).and_then(|peer| peer.incoming_id().zip(peer.replica()));
        let ((connection, sender), payload) =
            (peer.ok_or(InputFault::Superseded)?, &*frame.payload);
        let affected = match frame.kind {
            KIND_BATCH => {
                self.receive_batch(keyspace, sender, frame, now)?;
                self.ticks.join_drain(&keyspace.written, self.membership.settings().tick_ms, now);
                // A probe may have waited for this batch, which has the counts of a third node.
                let effects = self.leadership.confirm_probes(facts!(self), now);
                let affected =
                    if effects.0.is_empty() { Affected::Sender } else { Affected::AllPeers };
                self.carry_out(effects);
                affected
            }
            KIND_STATES => {
                self.receive_states(keyspace, node, payload, now)?;
                Affected::AllPeers
            }
            // These batches have nothing for this group. The next heartbeat acknowledges them. They
            // need no record in the journal, because each record group ends with the versions.
            KIND_EMPTY_BATCHES => {
                let EmptyBatches { epoch, first, last } = EmptyBatches::read(payload)
                    .ok_or(InputFault::Malformed("a range of batches"))?;
                if epoch != sender.epoch {
                    return Err(InputFault::OutOfSequence);
                }
                if self.logs.versions.skipped(sender, first, last) {
                    self.peers.with(node, |peer| peer.sync.note_gap(sender, last));
                    self.ticks.wake_soon();
                }
                Affected::Sender
            }
            KIND_CONTROL => {
                let message = ControlMessage::read(payload)
                    .ok_or(InputFault::Malformed("a control message"))?;
                match self.peers.deferred_roots.defer(node, connection, message) {
                    Some(message) => self.receive_message(keyspace, node, message, now),
                    None => {
                        self.receive_deferred_roots(keyspace, now);
                        Affected::AllPeers
                    }
                }
            }
            _ => return Err(InputFault::Malformed("a frame of an unknown kind")),
        };
        self.peers.with(node, PeerState::request_gap_keys);
        Ok(affected)
    }

    /// Handles the held frames that need not wait any longer, up to about `STEP_BYTES` of them. If
    /// frames wait for multi-key commands that do not arrive, this asks their sender for those
    /// commands.
    pub(super) fn release_frames(&mut self, keyspace: &Keyspace, now: Now) {
        let (mut bytes, mut before) = (0, None);
        // The frames of one peer may be what those of another wait for.
        while before.replace(bytes) != Some(bytes) && !self.peers.holding().is_empty() {
            for node in self.peers.holding().clone() {
                while bytes < STEP_BYTES
                    && let Some(held) = self.peers.take_released(node, &self.logs.versions, now)
                {
                    bytes += size_of::<HeldFrame>() + held.payload.len();
                    let frame = PeerFrame::new(held.kind, held.payload);
                    if let Err(fault) = self.receive_in_order(keyspace, node, &frame, now) {
                        self.peers.close_incoming(node, &fault.to_string());
                    }
                }
                self.peers.review_holding(node);
            }
        }
    }

    #[inline(never)] // benches/instructions counts the calls of this function.
    fn receive_batch(
        &mut self,
        keyspace: &Keyspace,
        sender: Replica,
        frame: &PeerFrame,
        now: Now,
    ) -> Result<(), InputFault> {
        let (node, bytes) = (sender.node_id(), frame.payload.len());
        let (head, states) = batch::split_batch(&frame.payload)?;
        if head.epoch != sender.epoch {
            return Err(InputFault::OutOfSequence);
        }
        if !self.logs.versions.is_new(sender, head.seq) {
            return Ok(());
        }
        let ties = self.peers.get_mut(&node).and_then(|peer| peer.take_ties(head.seq));
        let is_light = ties.is_none() && bytes <= LIGHT_BATCH_BYTES;
        let (mut merged, within) = (MergedFrame::default(), || [(sender, head.seq)].into());
        if ties.is_none() && head.deltas > DECODED_MAX {
            // A long batch is decoded twice: first to check all of it, and then to merge it.
            let mut survey = Survey::default();
            states.read_in_pieces(|piece| survey = survey.with(keyspace, piece))?;
            self.accept_states(keyspace, node, (survey, head.stamp), now)?;
            self.logs.recent_merges.note_unlisted(&within());
            let target = &mut target!(self, keyspace, now);
            self.merger.merge_in_pieces(target, (states, survey), &mut merged)?;
        } else {
            let mut deltas = states.read()?;
            let survey = Survey::default().with(keyspace, &deltas);
            self.accept_states(keyspace, node, (survey, head.stamp), now)?;
            self.merger.delay_if_planted(&mut deltas);
            // The batch may forward other nodes' states. `may` has to cover them before the merge.
            ties.iter().for_each(|ties| self.logs.versions.expect(&ties.may));
            let view = self.membership.view();
            self.logs.note_atomic_batch(view, (sender, head.seq), ties, &deltas, states);
            self.merger.merge(&mut target!(self, keyspace, now), &deltas, &mut merged);
        }
        self.note_merged(keyspace, &merged, within, now);
        self.peers.note_accepted(node);
        self.logs.record_received(node, frame);
        let is_missing = self.logs.versions.received(sender, head.seq, merged.has_gap);
        if let Some(peer) = self.peers.get_mut(&node) {
            // A node with a disk reports when the batch is durable.
            let needs_report = self.membership.view().is_in_my_group(node)
                && !peer.is_far()
                && !self.membership.settings().survives;
            self.ticks.wake_by(peer.ack_batch(is_light && !needs_report, needs_report, now));
            peer.sync.fetch(merged.gap_keys.into_iter());
            let is_first_gap = merged.has_gap && self.logs.versions.held(sender) + 1 == head.seq;
            peer.sync.note_batch((sender, head.seq), is_first_gap);
            peer.note_data(now);
            if is_missing {
                peer.sync.note_gap(sender, head.seq);
                self.ticks.wake_soon();
            }
        }
        Ok(())
    }

    /// Merges the states with which a peer answers in a round.
    fn receive_states(
        &mut self,
        keyspace: &Keyspace,
        node: NodeId,
        payload: &[u8],
        now: Now,
    ) -> Result<(), InputFault> {
        self.ticks.wake_soon();
        let (head, encoded) = batch::split_answer(payload)?;
        let states = encoded.read()?;
        let survey = Survey::default().with(keyspace, &states);
        self.accept_states(keyspace, node, (survey, Stamp::NEVER), now)?;
        // This node's upper bound (`may`) has to cover these states before any is in the store.
        self.logs.versions.expect(&head.may);
        let ties = self.peers.get_mut(&node).and_then(|peer| peer.take_ties(OF_ANSWER));
        let ties = ties.unwrap_or_else(|| Ties::all(head.states));
        let within = if ties.may.is_empty() { &head.may } else { &ties.may };
        self.logs.note_atomic_write(self.membership.view(), within, &ties, &states, encoded);
        let mut merged = MergedFrame::default();
        self.merger.merge(&mut target!(self, keyspace, now), &states, &mut merged);
        self.note_merged(keyspace, &merged, || head.may.clone(), now);
        if merged.has_ended {
            self.garbage.plan_second_round();
        }
        if head.of != AnswerKind::PARTS {
            self.peers
                .with(node, |peer| peer.sync.pulled(states.iter().map(|it| (it.db, &*it.name))));
        }
        self.logs.journal.iter_mut().for_each(|journal| journal.states(payload));
        self.peers.states_merged(node, &head, now);
        if let Some(batch) = self.peers.get_mut(&node).and_then(|peer| peer.sync.take_completed()) {
            self.logs.versions.joined(&[batch].into());
            self.peers.with(node, PeerState::report_soon);
        }
        if !self.merger.is_blocking {
            self.review_round(node, now);
        }
        Ok(())
    }

    /// Checks a frame before any of its states is merged. `survey` summarises the states, and
    /// `stamp` is the frame's own stamp. If the frame is valid, this advances the node's stamps
    /// past those of the states.
    fn accept_states(
        &mut self,
        keyspace: &Keyspace,
        node: NodeId,
        (survey, stamp): (Survey, Stamp),
        now: Now,
    ) -> Result<(), InputFault> {
        let max_ahead_ms = self.settings().max_stamp_ahead_ms;
        self.peers.check_stamps(keyspace, node, survey.latest.max(stamp), max_ahead_ms, now)?;
        if survey.has_unknown_database {
            return Err(InputFault::Malformed("a database that this node does not have"));
        }
        let effects = self.leadership.observe(keyspace, survey.latest);
        self.carry_out(effects);
        Ok(())
    }

    /// Does what has to follow each merge. `may` returns the upper bound of the merged states.
    pub(super) fn note_merged(
        &mut self,
        keyspace: &Keyspace,
        merged: &MergedFrame,
        may: impl FnOnce() -> VersionVector,
        now: Now,
    ) {
        // The merge may show that ONCE has run a command twice. Recording that is a write, so it
        // has to wait until this node has chosen its epoch.
        if !self.membership.identity().is_asking() {
            keyspace.retries().record_repeats(now.wall_ms.get());
        }
        self.peers.note_revived(&merged.revived);
        self.logs.progress.note_merged(merged.states);
        let effects = self.leadership.note_merged(merged, may, facts!(self));
        self.carry_out(effects);
    }
}
