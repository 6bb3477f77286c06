//! This node's batch log, which keeps the drained batches as long as a member may need them.

mod dropped;

use super::shared_batches::SharedBatches;
use crate::timeline::Timeline;
use crate::wire::EncodedFrame;
use crate::wire::batch::BatchHead;
use dropped::DroppedBatches;
use headcount_base::{MonoMs, Stamp};
use std::collections::VecDeque;

/// The time between two batches of which the log remembers when they were drained.
const DROPPED_STEP_MS: u64 = 250;

/// The number of deltas after which a call stops dropping batches that fit into the window.
const DROPPED_AT_ONCE: usize = 8_192;

/// What a batch log keeps of the batches that some member lacks.
#[derive(Clone, Copy, Debug)]
pub(crate) struct WindowLimits {
    /// The maximum size of the batches.
    pub(crate) bytes: usize,
    /// The first batch that a connected peer, which has missed none, has yet to be sent. Its drain
    /// does not count towards that size, unless it was before `unsent_from_ms`.
    pub(crate) first_unsent: Option<u64>,
    pub(crate) unsent_from_ms: MonoMs,
    /// No member will be sent the batches up to this one.
    pub(crate) useless_upto: u64,
    /// The maximum size of the dropped batches that can still be read.
    pub(crate) dropped_bytes: usize,
}

/// A drained batch that is still in the window.
#[derive(Debug)]
struct RetainedBatch {
    seq: u64,
    /// The last drain that had finished when the batch was added; 0 in a new batch log.
    finished: u64,
    /// No stamp in this batch or an earlier one is later than this one.
    stamp: Stamp,
    deltas: u32,
    drained_ms: MonoMs,
    /// The size of all earlier batches of this boot, as they are sent.
    offset: u64,
    frames: BatchFrames,
    /// The frames for nodes of other groups; `None` if they get the whole batch.
    remote: Option<BatchFrames>,
}

/// The frames in which a batch is sent.
#[derive(Debug)]
pub(super) struct BatchFrames {
    /// Announces which keys of the batch were written atomically (see `atomic_writes`).
    pub(crate) ties: Option<EncodedFrame>,
    pub(crate) batch: EncodedFrame,
    /// Whether the batch has no states.
    pub(crate) is_empty: bool,
}

impl BatchFrames {
    fn bytes(&self) -> usize {
        self.ties.as_ref().map_or(0, EncodedFrame::len) + self.batch.len()
    }
}

/// The kind of node to which a batch is sent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum BatchAudience {
    /// A node of this node's group, which gets the whole batch.
    #[default]
    OwnGroup,
    /// A node of another group, which gets only the keys that other groups keep. Batches without
    /// any are held back, and are then announced together as `EmptyBatches`.
    OtherGroup,
}

impl BatchAudience {
    pub(crate) fn of(is_in_my_group: bool) -> BatchAudience {
        if is_in_my_group { BatchAudience::OwnGroup } else { BatchAudience::OtherGroup }
    }
}

/// The batches that a peer has not confirmed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Unconfirmed {
    pub(crate) batches: u64,
    /// Number of deltas in the batches.
    pub(crate) deltas: u64,
    /// When the oldest of the batches was drained.
    pub(crate) since_ms: Option<MonoMs>,
}

/// The window of batches that members may still need.
#[derive(Debug, Default)]
pub(crate) struct BatchLog {
    last: u64,
    /// The last batch of which any other node may have a part.
    sent: u64,
    /// The last batch whose acknowledgement somebody has waited for.
    awaited: u64,
    /// The same for the acknowledgements of other groups.
    awaited_remotely: u64,
    shared: SharedBatches,
    /// The last batch that was dropped because all members had it, and its stamp.
    last_confirmed: Option<(u64, Stamp)>,
    /// The last batch that was dropped although a member may have lacked it; 0 for none.
    last_overflowed: u64,
    /// When such batches were drained.
    dropped_times: Timeline,
    dropped: DroppedBatches,
    kept: VecDeque<RetainedBatch>,
    /// The offset of the next batch.
    end_offset: u64,
    /// The last batch with a multi-key command, or with a part of one.
    last_tied: u64,
    bytes: usize,
    /// Number of the last drain that has finished.
    finished: u64,
    /// Whether batches are left that no member will be sent, or that are beyond the window.
    has_excess: bool,
}

impl BatchLog {
    /// Creates a batch log that continues after batch `last` of an earlier boot.
    pub(crate) fn after_batch(last: u64) -> BatchLog {
        BatchLog { last, shared: SharedBatches::after_batch(last), ..BatchLog::default() }
    }

    /// Number of the last batch.
    pub(crate) fn last(&self) -> u64 {
        self.last
    }

    /// The last batch of which any other node may have a part.
    pub(crate) fn sent(&self) -> u64 {
        self.sent
    }

    /// Records that the batches up to `seq`, or states that contain them, were sent.
    pub(crate) fn note_sent(&mut self, seq: u64) {
        self.sent = self.sent.max(seq);
    }

    /// The last batch whose acknowledgement by such a node somebody has waited for; 0 for none.
    pub(crate) fn awaited(&self, reader: BatchAudience) -> u64 {
        if reader == BatchAudience::OtherGroup { self.awaited_remotely } else { self.awaited }
    }

    /// Records that somebody waits until each peer has acknowledged all that it needs so far.
    pub(crate) fn await_needed(&mut self) {
        self.awaited = self.last;
        self.awaited_remotely = self.awaited_remotely.max(self.shared.last());
    }

    /// Records that somebody waits until each peer has acknowledged all batches, even empty ones.
    pub(crate) fn await_all(&mut self) {
        (self.awaited, self.awaited_remotely) = (self.last, self.last);
    }

    /// The last batch that is not held back from such a node.
    pub(crate) fn last_due(&self, reader: BatchAudience) -> u64 {
        match reader {
            BatchAudience::OtherGroup => self.shared.last().max(self.awaited_remotely),
            BatchAudience::OwnGroup => self.last,
        }
    }

    /// The last batch up to which such a node needs none after `seq`; `seq` if it needs the next.
    pub(crate) fn empty_until(&self, seq: u64, reader: BatchAudience) -> u64 {
        if reader != BatchAudience::OtherGroup {
            return seq;
        }
        self.shared.first_after(seq).map_or(self.last.max(seq), |shared| shared - 1)
    }

    /// The first batch that can still be sent.
    pub(crate) fn first_kept(&self) -> u64 {
        self.kept.front().map_or(self.last + 1, |kept| kept.seq)
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// The size of the kept batches from `seq` on, as they are sent.
    pub(crate) fn sent_bytes_from(&self, seq: u64) -> u64 {
        self.at(seq.max(self.first_kept())).map_or(0, |kept| self.end_offset - kept.offset)
    }

    /// Records that the next batch has a multi-key command, or a part of one.
    pub(super) fn note_tied(&mut self) {
        self.last_tied = self.last + 1;
    }

    /// Whether a batch from `seq` on has a multi-key command, or a part of one.
    pub(crate) fn has_ties_from(&self, seq: u64) -> bool {
        self.last_tied >= seq
    }

    /// A stamp that no write in the batches up to `seq` exceeds, if one is known.
    pub(super) fn stamp_at(&self, seq: u64) -> Option<Stamp> {
        let dropped = self.last_confirmed.into_iter().chain([(0, Stamp::NEVER)]);
        let mut known = dropped.chain(self.at(seq).map(|kept| (seq, kept.stamp)));
        known.find(|(known, _)| *known == seq).map(|(_, stamp)| stamp)
    }

    /// Appends batch number `last() + 1`. The `remote` frames are for nodes of other groups, unless
    /// they get the whole batch.
    pub(super) fn push(
        &mut self,
        now_ms: MonoMs,
        &BatchHead { stamp, deltas, .. }: &BatchHead,
        (frames, remote): (BatchFrames, Option<BatchFrames>),
    ) {
        self.last += 1;
        let (seq, finished) = (self.last, self.finished);
        if remote.as_ref().is_none_or(|remote| !remote.is_empty) {
            self.shared.push(seq);
        }
        let offset = self.end_offset;
        self.end_offset += frames.bytes() as u64;
        let kept = RetainedBatch {
            seq,
            offset,
            finished,
            stamp,
            deltas,
            drained_ms: now_ms,
            frames,
            remote,
        };
        self.bytes += kept.bytes();
        self.kept.push_back(kept);
    }

    /// Number of the last drain that has finished.
    pub(crate) fn finished(&self) -> u64 {
        self.finished
    }

    pub(crate) fn finish_drain(&mut self, drain: u64) {
        self.finished = drain;
    }

    /// The frame of a batch, if the batch is still in the window.
    pub(crate) fn frame(&self, seq: u64, reader: BatchAudience) -> Option<EncodedFrame> {
        Some(self.at(seq)?.frames_for(reader).batch.clone())
    }

    /// The whole frame of a batch that is in the window, or that has lately left it.
    pub(super) fn readable_frame(&self, seq: u64) -> Option<&EncodedFrame> {
        let kept = self.at(seq).map(|kept| &kept.frames.batch);
        kept.or_else(|| self.dropped.get(self.first_kept().checked_sub(seq)?))
    }

    /// The frame with the ties of a batch, which has to precede it; `None` if the batch has no
    /// ties.
    pub(crate) fn ties(&self, seq: u64, reader: BatchAudience) -> Option<EncodedFrame> {
        self.at(seq)?.frames_for(reader).ties.clone()
    }

    /// Drops the batches up to `all_have`, which all members have, and the oldest ones beyond the
    /// limits.
    pub(crate) fn trim(&mut self, all_have: u64, limits: WindowLimits) {
        let (before, mut dropped) = (self.kept.len(), 0);
        while let Some(front) = self.kept.front() {
            let had = front.seq <= all_have;
            let is_useless = front.seq <= limits.useless_upto && dropped < DROPPED_AT_ONCE;
            if !had && !is_useless && self.fits(front, limits) {
                break;
            }
            let Some(front) = self.kept.pop_front() else { break };
            self.bytes -= front.bytes();
            self.shared.note_dropped(front.seq);
            if had {
                self.last_confirmed = Some((front.seq, front.stamp));
            } else {
                dropped += 1 + front.deltas as usize;
                self.last_overflowed = front.seq;
                let noted = self.dropped_times.last();
                if noted.is_none_or(|(_, at_ms)| front.drained_ms >= at_ms + DROPPED_STEP_MS) {
                    self.dropped_times.push(front.seq, front.drained_ms);
                }
            }
            self.dropped.push(front.frames.batch, limits.dropped_bytes);
        }
        match all_have.saturating_add(1) {
            lacked if lacked < self.first_kept() => self.dropped_times.drop_before(lacked),
            _ => self.dropped_times = Timeline::default(),
        }
        if self.kept.capacity() > 4 * before.max(8) {
            self.kept.shrink_to(2 * before);
            self.shared.shrink_to(2 * before);
        }
        self.has_excess =
            self.first_kept() <= limits.useless_upto.min(self.last) || self.bytes > limits.bytes;
    }

    /// Whether the kept batches, of which `front` is the first, are within the window.
    fn fits(&self, front: &RetainedBatch, limits: WindowLimits) -> bool {
        let is_unsent =
            limits.first_unsent == Some(front.seq) && front.drained_ms >= limits.unsent_from_ms;
        let drain =
            self.kept.iter().take_while(|it| is_unsent && it.drained_ms == front.drained_ms);
        self.bytes <= limits.bytes
            || self.bytes - drain.map(RetainedBatch::bytes).sum::<usize>() <= limits.bytes
    }

    /// Whether [`BatchLog::trim`] has left memory for its next calls to free.
    pub(crate) fn is_freeing(&self) -> bool {
        self.has_excess
    }

    /// The last batch that was dropped although a member may have lacked it; 0 for none.
    pub(crate) fn last_overflowed(&self) -> u64 {
        self.last_overflowed
    }

    /// Describes the batches after `seq`, for a peer that has confirmed only those up to `seq`.
    pub(crate) fn unconfirmed(&self, seq: u64) -> Unconfirmed {
        let (lacked, times) = (seq.saturating_add(1), &self.dropped_times);
        let dropped_ms =
            times.upto(lacked).or(times.after(seq)).filter(|_| lacked < self.first_kept());
        Unconfirmed {
            batches: self.last.saturating_sub(seq),
            deltas: self.later(seq).map(|kept| u64::from(kept.deltas)).sum(),
            since_ms: dropped_ms.or(self.later(seq).next().map(|kept| kept.drained_ms)),
        }
    }

    /// The last drain whose writes are all in the batches up to `seq`.
    pub(crate) fn drain_of(&self, seq: u64) -> u64 {
        if seq >= self.last {
            return self.finished;
        }
        self.at(seq + 1).map_or(0, |next| next.finished)
    }

    /// The batches after `seq` that are still in the window.
    fn later(&self, seq: u64) -> impl Iterator<Item = &RetainedBatch> {
        let gone = seq.saturating_add(1).saturating_sub(self.first_kept());
        self.kept.iter().skip(usize::try_from(gone).unwrap_or(usize::MAX))
    }

    fn at(&self, seq: u64) -> Option<&RetainedBatch> {
        let offset = seq.checked_sub(self.first_kept())?;
        self.kept.get(usize::try_from(offset).ok()?)
    }
}

impl RetainedBatch {
    fn frames_for(&self, reader: BatchAudience) -> &BatchFrames {
        self.remote.as_ref().filter(|_| reader != BatchAudience::OwnGroup).unwrap_or(&self.frames)
    }

    /// Approximate size in memory.
    fn bytes(&self) -> usize {
        let remote = self.remote.as_ref().map_or(0, BatchFrames::bytes);
        self.frames.bytes() + remote + size_of::<RetainedBatch>()
    }
}

#[cfg(test)]
mod tests;
