//! Short frames: small batches and control messages, compressed against those that were sent before
//! them on their connection. A batch with one key mostly repeats the replicas and stamps of the
//! last.
//!
//! | bytes | content |
//! |---|---|
//! | 0 | `0xB0` + the kind of the payload |
//! | 1–4 | the checksum that the frame would have in its long form |
//! | 5 | length of the block; 255 if it follows in two bytes, little-endian |
//! | then | an LZ4 block, whose dictionary is the end of the small payloads of that kind |

use super::frame::{EncodedFrame, FrameError, HEADER_BYTES, PeerFrame};
use super::message::{KIND_BATCH, KIND_CONTROL};
use bytes::{Buf, Bytes, BytesMut};
use lz4_flex::block::{
    compress_into_with_dict, decompress_into_with_dict, get_maximum_output_size,
};

const MAGIC: u8 = 0xB0;
const KINDS: [u8; 2] = [KIND_CONTROL, KIND_BATCH];
const CHECKSUM_BYTES: usize = 4;
const SHORT_HEADER_BYTES: usize = 2 + CHECKSUM_BYTES;
const LENGTH_FOLLOWS: u8 = u8::MAX;
/// Larger payloads are compressed by themselves, once for all peers.
const PAYLOAD_BYTES_MAX: usize = 4 << 10;

/// The size of the history after a payload of this length. Compression reads all of the history for
/// each frame, so it is in proportion to the frames.
fn history_bytes(payload_len: usize) -> usize {
    (16 * payload_len).next_power_of_two().clamp(2 << 10, 8 << 10)
}

/// A control message up to this size is compressed against only so much of the history, in which
/// it finds the last message of its kind.
const TINY_BYTES: usize = 64;
const TINY_HISTORY_BYTES: usize = 768;

/// The latest small payloads on a connection, for each of [`KINDS`]. Both ends have the same.
#[derive(Debug, Default)]
pub(super) struct History([Payloads; KINDS.len()]);

/// The latest payloads of one kind, one after the other.
#[derive(Debug, Default)]
struct Payloads {
    bytes: Vec<u8>,
    /// The bytes before this position have left the history. They are removed for many frames at
    /// once.
    start: usize,
}

impl History {
    fn of(&self, kind: u8) -> Option<&[u8]> {
        let Payloads { bytes, start } = &self.0[KINDS.iter().position(|it| *it == kind)?];
        bytes.get(*start..)
    }

    /// Adds the payload of a frame in either form, if it is small enough for a short one.
    pub(super) fn note(&mut self, kind: u8, payload: &[u8]) {
        let at = KINDS.iter().position(|it| *it == kind);
        if let Some(Payloads { bytes, start }) =
            at.filter(|_| payload.len() <= PAYLOAD_BYTES_MAX).map(|at| &mut self.0[at])
        {
            let (kept, len) = (history_bytes(payload.len()), bytes.len() + payload.len());
            *start = len.saturating_sub(kept).max(*start);
            if len > bytes.capacity() {
                bytes.drain(..std::mem::take(start));
                bytes.reserve_exact(kept + kept / 8 - bytes.len());
            }
            bytes.extend_from_slice(payload);
        }
    }

    /// Whether a frame that begins with this byte is a short one. The first of its kind never is.
    pub(super) fn begins_short_frame(&self, first: u8) -> bool {
        self.of(first ^ MAGIC).is_some_and(|history| !history.is_empty())
    }

    /// Removes the short frame `number` from the start of `buffer` once it is complete.
    pub(super) fn read(
        &self,
        buffer: &mut BytesMut,
        number: u32,
    ) -> Result<Option<PeerFrame>, FrameError> {
        let Some(([first, checksum @ .., len], rest)) =
            buffer.split_first_chunk::<SHORT_HEADER_BYTES>()
        else {
            return Ok(None);
        };
        let (len, rest) = match (*len, rest.split_first_chunk()) {
            (LENGTH_FOLLOWS, Some((len, rest))) => (u16::from_le_bytes(*len), rest),
            (len, _) => (len.into(), rest),
        };
        let Some((block, rest)) = rest.split_at_checked(len.into()) else { return Ok(None) };
        let (kind, mut payload) = (first ^ MAGIC, [0; PAYLOAD_BYTES_MAX]);
        let history = self.of(kind).ok_or(FrameError::Damaged)?;
        let len = decompress_into_with_dict(block, &mut payload, history)
            .map_err(|_| FrameError::Damaged)?;
        let frame = EncodedFrame::new(kind, payload[..len].to_vec());
        if !frame.header(number).ends_with(checksum) {
            return Err(FrameError::Damaged);
        }
        buffer.advance(buffer.len() - rest.len());
        Ok(Some(PeerFrame::new(kind, frame.payload().clone())))
    }

    /// Returns the short form of a frame that has this header, if there is one.
    pub(super) fn shorten(
        &self,
        frame: &EncodedFrame,
        header: &[u8; HEADER_BYTES],
    ) -> Option<Bytes> {
        let history = self
            .of(frame.kind())
            .filter(|it| !it.is_empty() && frame.len() <= PAYLOAD_BYTES_MAX)?;
        let is_tiny = frame.kind() == KIND_CONTROL && frame.len() <= TINY_BYTES;
        let skipped = if is_tiny { history.len().saturating_sub(TINY_HISTORY_BYTES) } else { 0 };
        let mut block = vec![0; get_maximum_output_size(frame.len())];
        let len = compress_into_with_dict(frame.payload(), &mut block, &history[skipped..]).ok()?;
        let [low, high] = u16::try_from(len).ok()?.to_le_bytes();
        let length: &[u8] =
            if len < LENGTH_FOLLOWS.into() { &[low] } else { &[LENGTH_FOLLOWS, low, high] };
        let checksum = &header[HEADER_BYTES - CHECKSUM_BYTES..];
        Some([&[MAGIC | frame.kind()], checksum, length, &block[..len]].concat().into())
    }
}
