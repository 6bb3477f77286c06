//! This node's own stream: the batches in which it sends what was written here.
//!
//! A drain takes the keys that were written since the last one out of the store and appends them to
//! the stream as one batch. Batches stay in the stream until all members have them, within limits.
//! For each key they have a *baseline*: what this node had contributed before. A node that was
//! forgotten can so tell which of its writes are missing elsewhere (R8).

mod atomic_writes;
mod baselines;
mod batch_log;
mod drain;
mod dropped_baselines;

use super::settings::ReplicationSettings;
use super::wire::batch::{BatchBuffers, BatchHead, Deltas};
use super::wire::message::KIND_BATCH;
use super::wire::{Marked, SealedFrame, VersionVector};
use atomic_writes::AtomicWrites;
use batch_log::BatchFrames;
use drain::{Draft, MarkedStates};
use headcount_base::Stamp;
use std::ops::RangeInclusive;

pub use batch_log::{AsOf, BatchAudience, BatchLog, ConfirmedPrefix, Unconfirmed};
pub use drain::BatchContext;

/// This node's stream, and what is needed to write it.
#[derive(Debug, Default)]
pub struct Outbound {
    batch_log: BatchLog,
    /// Reused memory for encoding batches.
    buffers: BatchBuffers,
    atomic_writes: AtomicWrites,
}

impl Outbound {
    /// The batches that are kept.
    pub fn batch_log(&self) -> &BatchLog {
        &self.batch_log
    }

    /// Begins another stream, or continues one of an earlier run after its batch `last`. `confirmed`
    /// is how much of it all members had.
    pub fn restart(&mut self, last: u64, confirmed: ConfirmedPrefix) {
        self.batch_log = BatchLog::after_batch(last, confirmed);
    }

    /// Records that the batches up to `seq`, or states that contain them, were sent.
    pub fn note_sent(&mut self, seq: u64) {
        self.batch_log.note_sent(seq);
    }

    /// Records that everything that was written before the drain with this number has begun is in
    /// the stream.
    pub fn finish_drain(&mut self, drain: u64) {
        self.batch_log.finish_drain(drain);
    }

    /// Drops batches that are no longer needed; see [`BatchLog::trim`]. All members durably have the
    /// stream up to batch `all_hold`.
    pub fn trim(
        &mut self,
        possible_ends: &[RangeInclusive<u64>],
        all_hold: u64,
        settings: &ReplicationSettings,
    ) {
        // The next batch that leaves the window takes the place of the one that is confirmed.
        self.batch_log.note_held_by_all(all_hold);
        self.batch_log.trim(possible_ends, settings.window_bytes, settings.notes_max);
    }

    /// Forgets the atomic writes of other nodes that all members have confirmed.
    pub fn discard_confirmed(&mut self, all_hold: impl Fn(&VersionVector) -> bool) {
        self.atomic_writes.discard_confirmed(all_hold);
    }

    /// Remembers states of other nodes that were merged together, in case this node writes to one
    /// of their keys before all members have the rest. `within` is the upper bound of the states,
    /// which have arrived in a frame of `bytes`, and can have passed this number of `nodes`.
    pub fn note_atomic_write(
        &mut self,
        within: VersionVector,
        states: Vec<Marked>,
        bytes: usize,
        nodes: usize,
    ) {
        self.atomic_writes.note(within, states, bytes, nodes);
    }

    /// Appends a batch without baselines, and returns its frame. All of its states are marked as
    /// written atomically.
    pub fn append_atomic(&mut self, context: &BatchContext<'_>, deltas: Deltas) -> SealedFrame {
        let mut draft = Draft::new(deltas);
        let MarkedStates { deltas, marks } = &mut draft.states;
        (0..deltas.count()).for_each(|position| marks.add(position, 0));
        self.push(context, draft, Stamp::NEVER)
    }

    /// Appends a batch and returns its frame. Every write up to the stamp `upto` is in it or an
    /// earlier one.
    fn push(&mut self, context: &BatchContext<'_>, draft: Draft<'_>, upto: Stamp) -> SealedFrame {
        let Draft { states: MarkedStates { deltas, marks }, baselines, remote } = draft;
        let head = BatchHead {
            epoch: context.me.epoch,
            seq: self.batch_log.last() + 1,
            // This stamp is drawn after the states were read, so it is not before any stamp in
            // them.
            stamp: context.keyspace.stamp(context.now.wall_ms),
            deltas: deltas.count(),
        };
        let frame = self.buffers.encode(KIND_BATCH, deltas, &head);
        let frames = BatchFrames { marks: marks.into_frame(head.seq), batch: frame.clone() };
        let remote = remote.map(|(_, MarkedStates { deltas, marks })| {
            let head = BatchHead { deltas: deltas.count(), ..head };
            let batch = SealedFrame::new(KIND_BATCH, deltas.finish(&head));
            BatchFrames { marks: marks.into_frame(head.seq), batch }
        });
        self.batch_log.push(context.now.mono_ms, upto, (frames, remote), baselines);
        frame
    }
}
