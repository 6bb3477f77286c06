//! Bundles: small frames for another region, which are sent as one frame and compressed against the
//! earlier bundles of their connection.
//!
//! The payload has three parts. All lengths are varints.
//!
//! | part | content |
//! |---|---|
//! | lengths | that of the records, and that of the block |
//! | block | the records, as the next piece of the connection's [deflate stream](super::deflate) |
//! | tails | what the records leave out of the payloads, in their order |
//!
//! A record is one frame. Its first byte is four times the kind, plus 2 if it has a head, plus 1 if
//! it has a tail. Then follow the [head](BatchStart) of a batch, the length of the rest of
//! the payload, and that rest unless it is a tail.
//!
//! Tails are for connections with TLS. They hold all that clients have written, because the length
//! of a compressed bundle would show how much of a secret another write has guessed.

use super::batch_start::BatchStart;
use super::deflate::{Compressor, Decompressor};
use super::frame::{EncodedFrame, FrameError, PeerFrame};
use super::message::{KIND_BATCH, KIND_BUNDLE, KIND_CONTROL, KIND_EMPTY_BATCHES};
use headcount_base::codec::{Malformed, Reader, put_bytes, put_varint};
use std::collections::VecDeque;

/// Larger payloads are compressed by themselves, once for all peers.
const PAYLOAD_BYTES_MAX: usize = 4 << 10;
/// A bundle is full with payloads of this size, or with this many frames.
const FULL_BYTES: usize = 32 << 10;
const FRAMES_MAX: usize = 256;
/// No bundle has longer records.
const RECORDS_BYTES_MAX: usize = 2 * FULL_BYTES;

const HAS_HEAD: u8 = 2;
const HAS_TAIL: u8 = 1;

/// Collects the frames of the next bundle.
#[derive(Debug, Default)]
pub(super) struct BundleWriter {
    frames: Vec<EncodedFrame>,
    bytes: usize,
    compressor: Compressor,
    last_start: BatchStart,
}

impl BundleWriter {
    /// Whether a frame can be part of a bundle.
    pub(super) fn takes(frame: &EncodedFrame) -> bool {
        !frame.is_compressed() && frame.len() <= PAYLOAD_BYTES_MAX && frame.kind() < KIND_BUNDLE
    }

    /// Adds a frame that the writer [takes](BundleWriter::takes). Returns whether the bundle is
    /// full.
    pub(super) fn add(&mut self, frame: &EncodedFrame) -> bool {
        self.bytes += frame.len();
        self.frames.push(frame.clone());
        self.bytes >= FULL_BYTES || self.frames.len() >= FRAMES_MAX
    }

    /// Ends the bundle, and returns its frame. A single frame other than a batch is returned as
    /// it is. Unless the writer `compresses_data`, what clients have written goes into the tails.
    pub(super) fn finish(&mut self, compresses_data: bool) -> Option<EncodedFrame> {
        let bytes = std::mem::take(&mut self.bytes);
        if self.frames.len() < 2 && self.frames.iter().all(|it| it.kind() != KIND_BATCH) {
            return self.frames.pop();
        }
        let (mut records, mut tails) = (Vec::with_capacity(bytes), Vec::new());
        for frame in self.frames.drain(..) {
            let payload = &frame.payload()[..];
            let batch = (frame.kind() == KIND_BATCH).then(|| BatchStart::split(payload)).flatten();
            let has_tail = !compresses_data && has_data(&frame);
            let flags =
                if batch.is_some() { HAS_HEAD } else { 0 } | if has_tail { HAS_TAIL } else { 0 };
            records.push(frame.kind() << 2 | flags);
            if let Some((start, _)) = batch {
                start.write_after(std::mem::replace(&mut self.last_start, start), &mut records);
            }
            let rest = batch.map_or(payload, |(_, states)| states);
            put_varint(&mut records, rest.len() as u64);
            if has_tail { &mut tails } else { &mut records }.extend_from_slice(rest);
        }
        let mut payload = Vec::new();
        put_varint(&mut payload, records.len() as u64);
        put_bytes(&mut payload, &self.compressor.compress(&records));
        payload.extend_from_slice(&tails);
        Some(EncodedFrame::uncompressed(KIND_BUNDLE, payload))
    }
}

/// Whether a frame may have anything that clients have written.
fn has_data(frame: &EncodedFrame) -> bool {
    // These control messages are acknowledgements and version reports.
    let first = frame.payload().first();
    !matches!((frame.kind(), first), (KIND_CONTROL, Some(0 | 1)) | (KIND_EMPTY_BATCHES, _))
}

/// Takes the bundles of a connection apart.
#[derive(Debug, Default)]
pub(super) struct BundleReader {
    frames: VecDeque<PeerFrame>,
    decompressor: Decompressor,
    last_start: BatchStart,
}

impl BundleReader {
    /// Takes the next frame of the last bundle.
    pub(super) fn next_frame(&mut self) -> Option<PeerFrame> {
        self.frames.pop_front()
    }

    /// Decodes the payload of a bundle, and returns its first frame.
    pub(super) fn open(&mut self, payload: &[u8]) -> Result<PeerFrame, FrameError> {
        self.decode(payload).map_err(|_| FrameError::Damaged)?;
        self.next_frame().ok_or(FrameError::Damaged)
    }

    fn decode(&mut self, payload: &[u8]) -> Result<(), Malformed> {
        const DAMAGED: Malformed = Malformed("a damaged bundle");
        let mut payload = Reader::new(payload);
        let (len, block) = (payload.varint()?, payload.bytes()?);
        let mut tails = payload.rest();
        let len = usize::try_from(len).ok().filter(|len| *len <= RECORDS_BYTES_MAX);
        let records =
            len.and_then(|len| self.decompressor.decompress(block, len)).ok_or(DAMAGED)?;
        let mut records = Reader::new(&records);
        while !records.is_empty() && self.frames.len() < FRAMES_MAX {
            let (first, mut payload) = (records.byte()?, Vec::new());
            if first & HAS_HEAD != 0 {
                self.last_start = BatchStart::read_after(self.last_start, &mut records)?;
                self.last_start.write_whole(&mut payload);
            }
            payload.extend_from_slice(match first & HAS_TAIL {
                0 => records.bytes()?,
                _ => {
                    let len = usize::try_from(records.varint()?).map_err(|_| DAMAGED)?;
                    tails.split_off(..len).ok_or(DAMAGED)?
                }
            });
            self.frames.push_back(PeerFrame::new(first >> 2, payload));
        }
        if records.is_empty() && tails.is_empty() { Ok(()) } else { Err(DAMAGED) }
    }
}
