//! Buffer for the frames of records that are not durable yet.
//!
//! The writer keeps them because it has to write them again, to another segment, if a write or sync
//! fails. Checksums depend on the file and the position, so they are computed at each write.

use super::frame::{self, GAP, HEAD_BYTES, MARK, PAIR_BYTES, Salted};

/// Maximum distance between marks within a group of records that are written together. A mark says
/// which records are durable, and after damage reading resumes at the next mark.
const MARK_EVERY_BYTES: usize = 64 << 10;
/// Capacity that the buffer keeps when it becomes empty.
const ROOM_KEPT_BYTES: usize = 1 << 20;

/// Buffer for the frames of the records `durable + 1` to `appended`, which a crash could still
/// lose.
#[derive(Debug)]
pub(super) struct FrameBuffer {
    frames: Vec<u8>,
    /// Number of bytes of `frames` that were written to the current segment.
    written_bytes: usize,
    /// Position of the last mark in `frames`.
    marked_at: usize,
    durable: u64,
    written: u64,
    appended: u64,
}

impl FrameBuffer {
    /// Creates an empty buffer for a log whose last record is `last`.
    pub(super) fn new(last: u64) -> FrameBuffer {
        let frames = Vec::new();
        FrameBuffer {
            frames,
            written_bytes: 0,
            marked_at: 0,
            durable: last,
            written: last,
            appended: last,
        }
    }

    pub(super) fn durable(&self) -> u64 {
        self.durable
    }

    pub(super) fn written(&self) -> u64 {
        self.written
    }

    pub(super) fn appended(&self) -> u64 {
        self.appended
    }

    /// Returns the length of all buffered frames in bytes.
    pub(super) fn bytes(&self) -> usize {
        self.frames.len()
    }

    /// Returns the allocated capacity in bytes.
    pub(super) fn capacity_bytes(&self) -> usize {
        self.frames.capacity()
    }

    pub(super) fn free_spare_room(&mut self) {
        self.frames.shrink_to_fit();
    }

    /// Returns whether no written record is waiting for a sync.
    pub(super) fn is_durable(&self) -> bool {
        self.written_bytes == 0
    }

    pub(super) fn unwritten_bytes(&self) -> usize {
        self.frames.len() - self.written_bytes
    }

    /// Returns the maximum length of the buffer after a record with this payload has been added,
    /// possibly with a mark before it.
    pub(super) fn bytes_with(&self, payload_bytes: usize) -> usize {
        self.frames.len() + 2 * HEAD_BYTES + PAIR_BYTES + payload_bytes
    }

    /// Appends a record and returns its number.
    pub(super) fn push(&mut self, kind: u8, payload: &[u8]) -> u64 {
        self.mark_if_due();
        frame::put(&mut self.frames, kind, payload);
        self.appended += 1;
        self.appended
    }

    /// Appends a record that already has a number, and a gap if numbers before it are missing.
    /// `number` must be greater than that of the last record.
    pub(super) fn push_at(&mut self, number: u64, kind: u8, payload: &[u8]) {
        if number > self.appended + 1 {
            self.push_gap(number - 1);
        }
        self.push(kind, payload);
    }

    /// Appends a mark. Its payload is filled in when the mark is written.
    pub(super) fn push_mark(&mut self) {
        self.marked_at = self.frames.len();
        frame::put(&mut self.frames, MARK, &[0; PAIR_BYTES]);
    }

    /// Appends a gap that covers all numbers up to and including `last`.
    pub(super) fn push_gap(&mut self, last: u64) {
        self.mark_if_due();
        frame::put(&mut self.frames, GAP, &frame::pair(self.appended + 1, last));
        self.appended = last;
    }

    fn mark_if_due(&mut self) {
        let since_mark = self.frames.len() - self.marked_at;
        if self.unwritten_bytes() == 0 || since_mark > MARK_EVERY_BYTES {
            self.push_mark();
        }
    }

    /// Fills in the marks and checksums of the unwritten frames and returns these frames.
    /// `position` is where they will be stored in the segment.
    pub(super) fn encode_unwritten(&mut self, salted: Salted, position: u64) -> &[u8] {
        let (mut next, mut at) = (self.written + 1, position);
        let (_, mut rest) = self.frames.split_at_mut(self.written_bytes);
        while let Some((head, frame, after)) = frame::split_first(rest) {
            match head.kind {
                MARK => fill(frame, self.durable, next),
                GAP => next = frame::read_pair(frame).map_or(next, |(_, last)| last + 1),
                _ => next += 1,
            }
            salted.put_checksum(at, frame);
            at += frame.len() as u64;
            rest = after;
        }
        self.frames.split_at(self.written_bytes).1
    }

    /// Notes that all buffered frames have been written.
    pub(super) fn note_written(&mut self) {
        (self.written_bytes, self.written) = (self.frames.len(), self.appended);
    }

    /// Notes that a sync succeeded, and releases the written frames.
    pub(super) fn note_durable(&mut self) {
        self.frames.drain(..self.written_bytes);
        self.marked_at = self.marked_at.saturating_sub(self.written_bytes);
        (self.written_bytes, self.durable) = (0, self.written);
        if self.frames.is_empty() {
            self.frames.shrink_to(ROOM_KEPT_BYTES);
        }
    }

    /// Notes that the current segment was given up, so that all buffered frames have to be written
    /// to another one.
    pub(super) fn mark_unwritten(&mut self) {
        (self.written_bytes, self.written) = (0, self.durable);
    }
}

fn fill(mark: &mut [u8], durable: u64, next: u64) {
    if let Some((_, payload)) = mark.split_at_mut_checked(HEAD_BYTES) {
        payload.copy_from_slice(&frame::pair(durable, next));
    }
}
