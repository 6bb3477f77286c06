//! The frames of a connection that wait for a third node's multi-key commands
//! (see `holding`).

use crate::caller::Now;
use crate::wire::message::{ControlMessage, KIND_CONTROL, SyncReply};
use crate::wire::{Packet, VersionVector};
use headcount_base::MonoMs;
use std::collections::VecDeque;

/// Size of the held frames at which no more are read from the connection.
const BYTES_MAX: usize = 2 << 20;

/// A frame that has arrived, and is not handled yet.
#[derive(Clone, Debug)]
pub(crate) struct HeldFrame {
    pub(crate) kind: u8,
    pub(crate) payload: Vec<u8>,
    arrived_ms: MonoMs,
}

impl HeldFrame {
    /// Whether the frame has states, or belongs to the states that follow it.
    pub(crate) fn is_merged(&self) -> bool {
        match (self.kind == KIND_CONTROL).then(|| ControlMessage::read(&self.payload)).flatten() {
            Some(ControlMessage::Gossip(bytes)) => matches!(Packet::read(&bytes), Packet::Ties(_)),
            Some(ControlMessage::Answer(answer)) => matches!(answer.what, SyncReply::Large(_)),
            other => other.is_none(),
        }
    }
}

/// Whether a frame has to be handled after the batches that came before it.
pub(crate) fn follows_batches(kind: u8, payload: &[u8]) -> bool {
    match (kind == KIND_CONTROL).then(|| ControlMessage::read(payload)).flatten() {
        Some(ControlMessage::Ack(_) | ControlMessage::View(_) | ControlMessage::Ask(_)) => false,
        Some(ControlMessage::Gossip(bytes)) => Packet::read(&bytes).follows_batches(),
        Some(ControlMessage::Answer(answer)) => !matches!(answer.what, SyncReply::Commands { .. }),
        Some(ControlMessage::VersionReport(_) | ControlMessage::Leaving) | None => true,
    }
}

/// The held frames, in their order.
#[derive(Clone, Debug, Default)]
pub(crate) struct HeldFrames {
    /// The batches for whose commands the first frame waits.
    pub(crate) needs: VersionVector,
    frames: VecDeque<HeldFrame>,
    bytes: usize,
    /// When a frame was last added or taken.
    pub(crate) changed_ms: MonoMs,
    /// Whether a version report has been held, which follows the backlog of the sender.
    pub(crate) has_report: bool,
    /// Whether the sender was asked for the commands, and has not answered yet.
    pub(crate) is_asked: bool,
    /// Whether frames no longer wait for that answer, because too many come before it.
    pub(crate) is_overrun: bool,
}

impl HeldFrames {
    /// Whether the next batch has to be held.
    pub(crate) fn is_holding(&self) -> bool {
        !self.needs.is_empty() || !self.frames.is_empty()
    }

    pub(crate) fn is_full(&self) -> bool {
        self.bytes >= BYTES_MAX
    }

    /// How long the first frame has been held.
    pub(crate) fn waited_ms(&self, now: Now) -> u64 {
        self.frames.front().map_or(0, |first| now.mono_ms.since(first.arrived_ms))
    }

    pub(crate) fn push(&mut self, kind: u8, payload: &[u8], now: Now) {
        if !self.is_full() {
            self.changed_ms = now.mono_ms;
        }
        self.has_report |= kind == KIND_CONTROL
            && matches!(ControlMessage::read(payload), Some(ControlMessage::VersionReport(_)));
        self.bytes += size_of::<HeldFrame>() + payload.len();
        self.frames.push_back(HeldFrame {
            kind,
            payload: payload.to_vec(),
            arrived_ms: now.mono_ms,
        });
    }

    /// Takes the first frame, which no longer waits.
    pub(crate) fn pop(&mut self, now: Now) -> Option<HeldFrame> {
        self.needs.clear();
        let Some(frame) = self.frames.pop_front() else {
            (self.frames, self.is_overrun) = (VecDeque::new(), self.is_overrun && self.is_asked);
            return None;
        };
        self.bytes -= size_of::<HeldFrame>() + frame.payload.len();
        self.changed_ms = now.mono_ms;
        Some(frame)
    }
}
