//! A connection between two nodes, with a fixed delay and bandwidth.

use headcount_replication::{EncodedFrame, FrameReader, FrameWriter};
use headcount_testkit::engines::encode;
use std::collections::VecDeque;

/// A large frame arrives in segments, each of which is a sign of life.
const SEGMENT_BYTES: usize = 16 << 10;

/// Only the node that has dialled sends.
pub struct Connection {
    pub from: usize,
    pub to: usize,
    delay_ms: u64,
    bytes_per_ms: u64,
    /// Whether the reader may have frames for which the receiver had no time.
    pub has_unread: bool,
    pub writer: FrameWriter,
    pub reader: FrameReader,
    /// The segments in transit, each with the time of its arrival.
    segments: VecDeque<(u64, Vec<u8>)>,
    buffered_bytes: usize,
    /// When the last segment has left, counted in the time that a byte takes.
    busy_until: u64,
}

impl Connection {
    pub fn new(from: usize, to: usize, delay_ms: u64, bytes_per_ms: u64) -> Connection {
        let (reader, segments) = (FrameReader::new(1 << 30), VecDeque::new());
        Connection {
            from,
            to,
            delay_ms,
            bytes_per_ms,
            has_unread: false,
            writer: FrameWriter::default(),
            reader,
            segments,
            buffered_bytes: 0,
            busy_until: 0,
        }
    }

    /// Returns the bytes of frames that are written together.
    pub fn encode<'f>(&mut self, frames: impl IntoIterator<Item = &'f EncodedFrame>) -> Vec<u8> {
        encode(&mut self.writer, frames)
    }

    pub fn send(&mut self, frame: &[u8], now_ms: u64) {
        self.buffered_bytes += frame.len();
        for segment in frame.chunks(SEGMENT_BYTES) {
            self.busy_until =
                self.busy_until.max(now_ms * self.bytes_per_ms) + segment.len() as u64;
            self.segments
                .push_back((self.busy_until / self.bytes_per_ms + self.delay_ms, segment.to_vec()));
        }
    }

    pub fn next_arrival_ms(&self) -> Option<u64> {
        self.has_unread.then_some(0).or(self.segments.front().map(|(at_ms, _)| *at_ms))
    }

    /// Gives the reader what has arrived, and returns the number of bytes.
    pub fn arrive(&mut self, now_ms: u64) -> usize {
        let count = self.segments.partition_point(|(at_ms, _)| *at_ms <= now_ms);
        let before_bytes = self.buffered_bytes;
        for (_, segment) in self.segments.drain(..count) {
            self.buffered_bytes -= segment.len();
            self.reader.push(&segment);
        }
        before_bytes - self.buffered_bytes
    }
}
