//! Holds states back that may show a part of a third node's multi-key command, until this node has
//! the whole command (see `outbound::atomic_writes`).
//!
//! The marks of such states name the batches that they *need*. These usually arrive from their
//! writer within a moment. Otherwise this node asks the sender for the commands, and merges the
//! answer together with all that it has held. Whatever has to follow a held frame is held, too, so
//! R2 is not affected.

use super::ReplicationEngine;
use crate::caller::{InputFault, Now};
use crate::peers::{HeldFrame, HeldFrames};
use crate::wire::message::{ControlMessage, KIND_CONTROL, SyncQuestion, SyncReply, SyncRequest};
use crate::wire::{Packet, PeerFrame, VersionVector, vector};
use headcount_base::{NodeId, Replica};
use headcount_store::Keyspace;
use std::collections::BTreeSet;

/// How long a frame waits for a batch whose writer is connected, before its sender is asked.
const IN_FLIGHT_MS: u64 = 200;
/// How long a connection is not read before its frames are merged without what they need.
const STUCK_MS: u64 = 1_000;
/// Approximate size of the held frames that are merged in one step.
const STEP_BYTES: usize = 128 << 10;

/// Whether a frame has to be handled after the batches that came before it.
pub(super) fn follows_batches(kind: u8, payload: &[u8]) -> bool {
    match (kind == KIND_CONTROL).then(|| ControlMessage::read(payload)).flatten() {
        Some(ControlMessage::Ack(_) | ControlMessage::View(_) | ControlMessage::Ask(_)) => false,
        Some(ControlMessage::Gossip(bytes)) => Packet::read(&bytes).follows_batches(),
        Some(ControlMessage::Answer(answer)) => !matches!(answer.what, SyncReply::Commands { .. }),
        Some(ControlMessage::VersionReport(_) | ControlMessage::Leaving) | None => true,
    }
}

/// Whether a frame has states, or belongs to the states that follow it.
fn is_merged(frame: &HeldFrame) -> bool {
    match (frame.kind == KIND_CONTROL).then(|| ControlMessage::read(&frame.payload)).flatten() {
        Some(ControlMessage::Gossip(bytes)) => matches!(Packet::read(&bytes), Packet::Marks(_)),
        Some(ControlMessage::Answer(answer)) => matches!(answer.what, SyncReply::Large(_)),
        other => other.is_none(),
    }
}

impl ReplicationEngine {
    pub(super) fn held_mut(&mut self, node: NodeId) -> Option<&mut HeldFrames> {
        self.peers.get_mut(&node)?.held_mut()
    }

    /// Holds the next frames of a peer, unless this node has the commands that they need.
    pub(super) fn hold_for(&mut self, node: NodeId, needs: &VersionVector) {
        if self.versions.lacked_commands(needs).next().is_some()
            && let Some(held) = self.held_mut(node)
        {
            held.needs.clone_from(needs);
            self.holding.insert(node);
            self.ticks.wake_soon();
        }
    }

    /// Handles some of the held frames whose wait is over, and asks for commands that do not come.
    pub(super) fn release_frames(&mut self, keyspace: &Keyspace, now: Now) {
        let (mut bytes, mut before) = (0, None);
        // The frames of one peer may be what those of another wait for.
        while before.replace(bytes) != Some(bytes) && !self.holding.is_empty() {
            for node in self.holding.clone() {
                while bytes < STEP_BYTES
                    && let Some(frame) = self.take_released(node, now)
                {
                    bytes += size_of::<HeldFrame>() + frame.payload.len();
                    if let Err(fault) = self.receive_held(keyspace, node, frame, now) {
                        self.peers.close_incoming(node, &fault.to_string());
                    }
                }
                if !self.held_mut(node).is_some_and(|held| held.is_holding()) {
                    self.holding.remove(&node);
                }
            }
        }
    }

    /// Takes the next held frame of a peer, if its wait is over. Otherwise asks the peer for the
    /// commands, once that is due.
    fn take_released(&mut self, node: NodeId, now: Now) -> Option<HeldFrame> {
        let peer = self.peers.get(&node)?;
        let held = peer.held()?;
        let lacked: Vec<Replica> = self.versions.lacked_commands(&held.needs).collect();
        if lacked.is_empty() || held.is_overrun {
            return self.held_mut(node)?.pop(now);
        }
        let is_stuck = held.is_full() && now.mono_ms >= held.changed_ms + STUCK_MS;
        // The answer would come after the peer's backlog, and repeat that of the writer.
        let is_late = held.waited_ms(now) >= IN_FLIGHT_MS
            && (held.has_report || peer.has_reported_on_connection());
        let is_absent = |batch_log: &Replica| {
            !self.peers.arrives(*batch_log) && !self.peers.may_arrive_soon(*batch_log, peer, now)
        };
        // Only a round brings skipped batches, and none begins before that with the sender ends.
        let has_gap =
            |it: &Replica| self.peers.get(&it.node_id()).is_some_and(|it| it.sync.has_gap());
        let blocks_round = peer.sync.is_pulling() && lacked.iter().any(has_gap);
        let is_due = is_stuck
            || is_late && (blocks_round || !peer.is_new_connection(now))
            || lacked.iter().any(is_absent)
            || self.waits_for_itself(node);
        let asks = is_due && !held.is_asked && peer.is_up();
        let question = asks.then(|| SyncQuestion::Commands { has: self.versions.commands() });
        let peer = self.peers.get_mut(&node)?;
        if let Some(what) = question {
            peer.send(ControlMessage::Ask(SyncRequest { round: 0, what }).to_frame());
        }
        let held = peer.held_mut()?;
        (held.is_asked, held.is_overrun) = (held.is_asked || asks, is_stuck);
        None
    }

    /// Whether the frames of a peer wait for those of others that in turn wait for them. That
    /// happens if the batches that they need were skipped.
    fn waits_for_itself(&self, node: NodeId) -> bool {
        let (mut awaited, mut next) = (BTreeSet::new(), vec![node]);
        while let Some(waiting) = next.pop() {
            let held = self.peers.get(&waiting).and_then(|peer| peer.held());
            let lacked = held.into_iter().flat_map(|it| self.versions.lacked_commands(&it.needs));
            next.extend(lacked.map(|it| it.node_id()).filter(|writer| awaited.insert(*writer)));
        }
        awaited.contains(&node)
    }

    /// Handles the end of a peer's answer with commands, which are those of the batches `upto`. All
    /// held states are merged at once, because the answer is among them.
    pub(super) fn receive_commands(
        &mut self,
        keyspace: &Keyspace,
        node: NodeId,
        upto: &VersionVector,
        now: Now,
    ) {
        let Some(held) = self.held_mut(node) else { return };
        let frames = std::iter::from_fn(|| held.pop(now));
        let (states, others): (Vec<_>, Vec<_>) = frames.partition(is_merged);
        let blocked = keyspace.merge_together();
        self.merger.is_blocking = true;
        let merged =
            states.into_iter().try_for_each(|it| self.receive_held(keyspace, node, it, now));
        self.merger.is_blocking = false;
        drop(blocked);
        self.held_mut(node).map(std::mem::take);
        let rest =
            |()| others.into_iter().try_for_each(|it| self.receive_held(keyspace, node, it, now));
        match merged.and_then(rest) {
            Ok(()) if self.view.is_in_my_group(node) => self.versions.note_commands(upto),
            Ok(()) => {}
            Err(fault) => self.peers.close_incoming(node, &fault.to_string()),
        }
    }

    /// The batches of whose commands this node can give a peer all that it lacks.
    pub(super) fn known_commands(&self) -> VersionVector {
        let mut upto = self.versions.forwarded().clone();
        vector::join(&mut upto, self.versions.holds());
        upto
    }

    fn receive_held(
        &mut self,
        keyspace: &Keyspace,
        node: NodeId,
        frame: HeldFrame,
        now: Now,
    ) -> Result<(), InputFault> {
        let peer = self.peers.get(&node).and_then(|peer| peer.incoming_id().zip(peer.replica()));
        let (connection, sender) = peer.ok_or(InputFault::Superseded)?;
        let frame = PeerFrame::new(frame.kind, frame.payload);
        self.receive_in_order(keyspace, (connection, sender), &frame, now).map(drop)
    }
}
