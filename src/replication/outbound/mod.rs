//! The outbound side of replication: the batches in which this node sends its own writes.
//!
//! A drain takes the changed keys out of the store, and appends them to the batch log as one batch.
//! A batch stays there until all members have it, within a size limit.
//!
//! An idle node ends a batch at once. A busy one ends one every 5 ms, or every 15 ms if it only
//! counts, unless a client waits for peers (see `ticks`). One drain is kept beyond the size limit,
//! for a second at most, until it has been sent to the peers that keep up.

mod atomic_writes;
mod batch_log;
mod contributions;
mod drain;
mod round_cost;
mod shared_batches;

use super::wire::batch::EncodedStates;
use super::wire::batch::{BatchBuffers, BatchHead, DbKey, Deltas};
use super::wire::message::KIND_BATCH;
use super::wire::{EncodedFrame, Tied, VersionVector};
use atomic_writes::AtomicWrites;
use batch_log::BatchFrames;
use drain::{BatchEnd, Draft, OpenBatch, TiedStates};
use headcount_base::assert_rule;

pub(crate) use batch_log::{BatchAudience, BatchLog, Unconfirmed, WindowLimits};
pub(crate) use contributions::OwnCounts;
pub(crate) use drain::BatchContext;
pub(crate) use round_cost::is_round_cheaper;

/// This node's batch log, and what is needed to write it.
#[derive(Debug, Default)]
pub(crate) struct Outbound {
    batch_log: BatchLog,
    open: Option<Box<OpenBatch>>,
    /// Number of batches that this boot has appended, to any batch log.
    appended: u64,
    /// Buffers that are reused for encoding batches.
    buffers: BatchBuffers,
    atomic_writes: AtomicWrites,
    /// The keys that multi-key commands have changed in the latest batches.
    atomic_keys: Vec<DbKey>,
    /// Whether the latest batches change a limit.
    has_limits: bool,
}

impl Outbound {
    pub(crate) fn batch_log(&self) -> &BatchLog {
        &self.batch_log
    }

    pub(crate) fn appended(&self) -> u64 {
        self.appended
    }

    pub(crate) fn atomic_writes(&self) -> &AtomicWrites {
        &self.atomic_writes
    }

    /// Begins a new batch log, or continues that of an earlier boot after its batch `last`.
    pub(crate) fn restart(&mut self, last: u64) {
        self.batch_log = BatchLog::after_batch(last);
    }

    /// Records that the batches up to `seq`, or states that contain them, were sent.
    pub(crate) fn note_sent(&mut self, seq: u64) {
        self.batch_log.note_sent(seq);
    }

    /// Has every peer asked to acknowledge all that it needs so far, as soon as it has that.
    pub(crate) fn request_acks(&mut self) {
        self.batch_log.await_needed();
    }

    /// Like [`Outbound::request_acks`], but also for batches that are empty for a peer.
    pub(crate) fn request_all_acks(&mut self) {
        self.batch_log.await_all();
    }

    /// Records that the batch log has every write that was made before this drain began.
    pub(crate) fn finish_drain(&mut self, drain: u64) {
        self.batch_log.finish_drain(drain);
    }

    /// Drops batches that are no longer needed; see [`BatchLog::trim`].
    pub(crate) fn trim(&mut self, all_have: u64, limits: WindowLimits) {
        self.batch_log.trim(all_have, limits);
    }

    /// Discards the atomic writes of other nodes that all members have confirmed.
    pub(crate) fn discard_confirmed(&mut self, all_hold: impl Fn(&VersionVector) -> bool) {
        self.atomic_writes.discard_confirmed(all_hold);
    }

    /// Remembers states of other nodes that were merged atomically; see [`AtomicWrites::note`].
    pub(crate) fn note_atomic_write(
        &mut self,
        within: VersionVector,
        follows: VersionVector,
        tied: Vec<Tied>,
        states: EncodedStates<'_>,
        nodes: usize,
    ) {
        self.atomic_writes.note(within, follows, tied, states, nodes);
    }

    /// Takes the keys that this node's multi-key commands have changed in the batches since the
    /// last call.
    pub(crate) fn take_atomic_keys(&mut self) -> Vec<DbKey> {
        std::mem::take(&mut self.atomic_keys)
    }

    /// Returns whether a batch since the last call changes a limit.
    pub(crate) fn take_has_limits(&mut self) -> bool {
        std::mem::take(&mut self.has_limits)
    }

    /// Appends a batch without states, and returns its frame.
    pub(crate) fn append_empty(&mut self, context: &BatchContext<'_>) -> EncodedFrame {
        let stamp = context.keyspace.stamp(context.now.wall_ms.get());
        let draft = Draft::divided(Deltas::new(stamp), context.division, stamp);
        self.push(draft, context.end())
    }

    fn next_head(&self, deltas: &Deltas, BatchEnd { epoch, stamp, .. }: BatchEnd) -> BatchHead {
        BatchHead { epoch, seq: self.batch_log.last() + 1, stamp, deltas: deltas.count() }
    }

    /// Appends a batch and returns its frame.
    fn push(&mut self, draft: Draft, end: BatchEnd) -> EncodedFrame {
        assert_rule!("R2", self.open.is_none(), "a batch overtakes the open one");
        let Draft { states: TiedStates { deltas, ties }, atomic_keys, remote } = draft;
        self.atomic_keys.extend(atomic_keys);
        let head = self.next_head(&deltas, end);
        let frame = self.buffers.encode(KIND_BATCH, deltas, &head);
        if ties.shows_commands() {
            self.batch_log.note_tied();
        }
        let (ties, is_empty) = (ties.into_frame(head.seq), head.deltas == 0);
        let frames = BatchFrames { ties, batch: frame.clone(), is_empty };
        let remote = remote.map(|TiedStates { deltas, ties }| {
            let head = BatchHead { deltas: deltas.count(), ..head };
            let batch = EncodedFrame::new(KIND_BATCH, deltas.finish(&head));
            BatchFrames { ties: ties.into_frame(head.seq), batch, is_empty: head.deltas == 0 }
        });
        self.batch_log.push(end.drained_ms, &head, (frames, remote));
        self.appended += 1;
        frame
    }
}
