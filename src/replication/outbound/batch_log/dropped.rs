//! The latest batches that the batch log has dropped.
//!
//! They are never sent again. COUNTER.INFO reads them to learn what a counter held before the
//! writes that a peer lacks, also if all members had confirmed everything before a partition.

use crate::wire::EncodedFrame;
use std::collections::VecDeque;

/// The frames of consecutive batches. The last one precedes the first batch of the window.
#[derive(Debug, Default)]
pub(super) struct DroppedBatches {
    frames: VecDeque<EncodedFrame>,
    bytes: usize,
}

impl DroppedBatches {
    /// Adds the next batch, and forgets the oldest ones beyond `bytes_max`.
    pub(super) fn push(&mut self, frame: EncodedFrame, bytes_max: usize) {
        let bytes_of = |frame: &EncodedFrame| frame.len() + size_of::<EncodedFrame>();
        self.bytes += bytes_of(&frame);
        self.frames.push_back(frame);
        while let Some(oldest) = self.frames.pop_front_if(|_| self.bytes > bytes_max) {
            self.bytes -= bytes_of(&oldest);
        }
    }

    /// The frame of the batch that is `distance` batches before the first one of the window.
    pub(super) fn get(&self, distance: u64) -> Option<&EncodedFrame> {
        self.frames.get(self.frames.len().checked_sub(usize::try_from(distance).ok()?)?)
    }
}
