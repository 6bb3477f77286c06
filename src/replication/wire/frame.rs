//! Frames: the encoding of messages on a peer connection.
//!
//! A frame is a header of 16 bytes, with numbers in little endian, followed by the payload:
//!
//! | bytes | content |
//! |---|---|
//! | 0 | `0xC0` + the version of this format |
//! | 1 | kind of the payload |
//! | 2 | flags: 1 = the payload is an LZ4 block preceded by its uncompressed length (4 bytes) |
//! | 3 | 0 |
//! | 4–7 | frame number, counted from 0 for each connection and direction |
//! | 8–11 | length of the payload |
//! | 12–15 | CRC-32C of bytes 0–11, with number 0, and the payload; xor CRC-32C of the number |
//!
//! The frame number enters the checksum by xor, so a frame is compressed and its payload
//! checksummed once for all connections.

use super::bundles::BundleReader;
use super::message::KIND_BUNDLE;
use super::short_frames::History;
use bytes::{Buf, Bytes, BytesMut};

/// Length of a frame's header.
pub const HEADER_BYTES: usize = 16;

const MAGIC: u8 = 0xC0;
const VERSION: u8 = 1;
const LZ4: u8 = 1;
/// Payloads up to this size are not worth compressing.
const COMPRESS_FROM_BYTES: usize = 4 << 10;
/// Maximum ratio between the uncompressed and the compressed length of an LZ4 block.
const LZ4_RATIO_MAX: usize = 255;
/// Buffer capacity that a reader keeps; what a larger frame needed is freed.
const BUFFER_KEPT_BYTES: usize = 256 << 10;

/// A message that is ready to send, encoded once for all connections.
#[derive(Clone, Debug)]
pub struct EncodedFrame {
    kind: u8,
    flags: u8,
    payload: Bytes,
    /// CRC-32C of the header with number 0 and the payload.
    checksum: u32,
}

impl EncodedFrame {
    /// Encodes a message, and compresses a large payload if that makes it smaller. `payload` has to
    /// be shorter than 4 GiB and within the reader's limit, or the reader closes the connection.
    pub fn new(kind: u8, payload: Vec<u8>) -> EncodedFrame {
        match compress(&payload, &mut Vec::new()) {
            Some(compressed) => {
                EncodedFrame::with_checksum(kind, LZ4, Bytes::copy_from_slice(compressed))
            }
            None => EncodedFrame::with_checksum(kind, 0, payload.into()),
        }
    }

    /// Encodes a message like [`EncodedFrame::new`], and uses `buffer` as scratch space for
    /// compression.
    #[must_use]
    pub(crate) fn copied(kind: u8, payload: &[u8], buffer: &mut Vec<u8>) -> EncodedFrame {
        match compress(payload, buffer) {
            Some(compressed) => {
                EncodedFrame::with_checksum(kind, LZ4, Bytes::copy_from_slice(compressed))
            }
            None => EncodedFrame::with_checksum(kind, 0, Bytes::copy_from_slice(payload)),
        }
    }

    /// Encodes a message that compression would not make smaller.
    pub(super) fn uncompressed(kind: u8, payload: Vec<u8>) -> EncodedFrame {
        EncodedFrame::with_checksum(kind, 0, payload.into())
    }

    fn with_checksum(kind: u8, flags: u8, payload: Bytes) -> EncodedFrame {
        let head = head(kind, flags, 0, payload.len());
        let checksum = crc32c::crc32c_append(crc32c::crc32c(&head), &payload);
        EncodedFrame { kind, flags, payload, checksum }
    }

    pub fn kind(&self) -> u8 {
        self.kind
    }

    /// Returns the length of the payload, in memory and on the wire.
    pub fn len(&self) -> usize {
        self.payload.len()
    }

    pub fn is_empty(&self) -> bool {
        self.payload.is_empty()
    }

    /// Returns the header to send when this is frame `number` of its connection.
    pub fn header(&self, number: u32) -> [u8; HEADER_BYTES] {
        let mut header = [0; HEADER_BYTES];
        let (front, checksum) = header.split_at_mut(12);
        front.copy_from_slice(&head(self.kind, self.flags, number, self.payload.len()));
        checksum.copy_from_slice(&(self.checksum ^ number_checksum(number)).to_le_bytes());
        header
    }

    /// Whether the payload is compressed.
    pub(crate) fn is_compressed(&self) -> bool {
        self.flags & LZ4 != 0
    }

    /// Returns the payload as it is sent after the header.
    pub fn payload(&self) -> &Bytes {
        &self.payload
    }

    /// Returns the header and the payload in one buffer.
    pub fn encode(&self, number: u32) -> Vec<u8> {
        [&self.header(number)[..], &self.payload].concat()
    }
}

/// Encodes a header without its checksum.
fn head(kind: u8, flags: u8, number: u32, len: usize) -> [u8; 12] {
    let [n0, n1, n2, n3] = number.to_le_bytes();
    let [l0, l1, l2, l3] = u32::try_from(len).unwrap_or(u32::MAX).to_le_bytes();
    [MAGIC | VERSION, kind, flags, 0, n0, n1, n2, n3, l0, l1, l2, l3]
}

/// Returns the part of the checksum that depends on the frame number; it is 0 for number 0.
fn number_checksum(number: u32) -> u32 {
    crc32c::crc32c(&number.to_le_bytes()) ^ crc32c::crc32c(&[0; 4])
}

/// Compresses a payload into `buffer`. Returns `None` if the payload is small or would not shrink.
fn compress<'b>(payload: &[u8], buffer: &'b mut Vec<u8>) -> Option<&'b [u8]> {
    if payload.len() <= COMPRESS_FROM_BYTES {
        return None;
    }
    let len = u32::try_from(payload.len()).ok()?;
    let max_bytes = size_of_val(&len) + lz4_flex::block::get_maximum_output_size(payload.len());
    if buffer.len() < max_bytes {
        // Unlike `resize`, this copies nothing, and unused pages need not become resident.
        *buffer = vec![0; max_bytes];
    }
    let (prefix, block) = buffer.split_at_mut(size_of_val(&len));
    prefix.copy_from_slice(&len.to_le_bytes());
    let bytes = prefix.len() + lz4_flex::block::compress_into(payload, block).ok()?;
    buffer.get(..bytes).filter(|compressed| compressed.len() < payload.len())
}

/// A received message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerFrame {
    pub kind: u8,
    pub payload: Bytes,
    /// The payload as it has arrived, if that was compressed.
    pub(crate) compressed: Option<Bytes>,
}

impl PeerFrame {
    /// A message that has arrived uncompressed.
    pub fn new(kind: u8, payload: impl Into<Bytes>) -> PeerFrame {
        PeerFrame { kind, payload: payload.into(), compressed: None }
    }
}

/// Why no more frames can be read from a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FrameError {
    #[error("data that is not from a Headcount node")]
    Foreign,
    #[error("a frame of format version {version}, while this node reads version {VERSION}")]
    NewerVersion { version: u8 },
    #[error("a damaged frame")]
    Damaged,
    #[error("a frame of {bytes} bytes, more than the limit of {limit_bytes}")]
    TooLong { bytes: usize, limit_bytes: usize },
    #[error("frame {number} instead of frame {expected}")]
    OutOfOrder { number: u32, expected: u32 },
}

/// Decodes frames from a byte stream that arrives in arbitrary pieces.
///
/// The reader allocates only for bytes that have arrived, whatever length a header announces.
#[derive(Debug)]
pub struct FrameReader {
    buffer: BytesMut,
    /// Maximum length of a payload, before and after decompression.
    limit_bytes: usize,
    expected: u32,
    history: History,
    bundle: BundleReader,
    error: Option<FrameError>,
}

/// The fields of a header, without those whose values are fixed.
struct FrameHeader {
    kind: u8,
    flags: u8,
    number: u32,
    len: usize,
    checksum: u32,
}

impl FrameReader {
    /// Creates a reader for payloads of up to `limit_bytes`.
    pub fn new(limit_bytes: usize) -> FrameReader {
        FrameReader {
            buffer: BytesMut::new(),
            limit_bytes,
            expected: 0,
            history: History::default(),
            bundle: BundleReader::default(),
            error: None,
        }
    }

    /// Changes the maximum payload length for frames that are not decoded yet.
    pub fn set_limit(&mut self, limit_bytes: usize) {
        self.limit_bytes = limit_bytes;
    }

    /// Appends received bytes.
    pub fn push(&mut self, bytes: &[u8]) {
        self.buffer.extend_from_slice(bytes);
    }

    /// Returns the buffer, to which the caller can append received bytes without copying them.
    pub fn buffer(&mut self) -> &mut BytesMut {
        &mut self.buffer
    }

    /// Decodes the next message, skipping duplicate frames. Returns `None` until a whole frame has
    /// arrived.
    ///
    /// # Errors
    /// The bytes are not valid frames, and the caller has to close the connection. Further calls
    /// return the same error.
    pub fn next_frame(&mut self) -> Result<Option<PeerFrame>, FrameError> {
        if let Some(error) = self.error {
            return Err(error);
        }
        if let Some(frame) = self.bundle.next_frame() {
            return Ok(Some(frame));
        }
        let mut read = self.read();
        match &read {
            Ok(Some(frame)) if frame.kind == KIND_BUNDLE => {
                read = self.bundle.open(&frame.payload).map(Some);
            }
            Ok(Some(frame)) => self.history.note(frame.kind, &frame.payload),
            _ => {}
        }
        self.error = read.as_ref().err().copied();
        read
    }

    fn read(&mut self) -> Result<Option<PeerFrame>, FrameError> {
        while !self.buffer.first().is_some_and(|first| self.history.begins_short_frame(*first)) {
            let Some(header) = self.header()? else { return Ok(None) };
            if self.buffer.len() - HEADER_BYTES < header.len {
                return Ok(None);
            }
            let payload = self.cut(header.len);
            if checksum(&header, &payload) != header.checksum || header.flags & !LZ4 != 0 {
                return Err(FrameError::Damaged);
            }
            if self.is_next(header.number)? {
                return self.open(&header, payload).map(Some);
            }
        }
        let frame = self.history.read(&mut self.buffer, self.expected)?;
        self.expected = self.expected.wrapping_add(frame.is_some().into());
        Ok(frame)
    }

    /// Decodes the header at the start of the buffer once it is complete.
    fn header(&self) -> Result<Option<FrameHeader>, FrameError> {
        match self.buffer.first() {
            None => return Ok(None),
            Some(first) if first & 0xF0 != MAGIC => return Err(FrameError::Foreign),
            Some(first) if first & 0x0F > VERSION => {
                return Err(FrameError::NewerVersion { version: first & 0x0F });
            }
            Some(first) if first & 0x0F < VERSION => return Err(FrameError::Damaged),
            Some(_) => {}
        }
        let Some(mut bytes) = self.buffer.get(..HEADER_BYTES) else { return Ok(None) };
        bytes.advance(1);
        let (kind, flags, zero) = (bytes.get_u8(), bytes.get_u8(), bytes.get_u8());
        let (number, len) = (bytes.get_u32_le(), bytes.get_u32_le() as usize);
        if zero != 0 {
            return Err(FrameError::Damaged);
        }
        self.check_len(len)?;
        Ok(Some(FrameHeader { kind, flags, number, len, checksum: bytes.get_u32_le() }))
    }

    /// Removes the first frame from the buffer and returns its payload.
    fn cut(&mut self, len: usize) -> Bytes {
        self.buffer.advance(HEADER_BYTES);
        let payload = self.buffer.split_to(len).freeze();
        if len > BUFFER_KEPT_BYTES {
            // The buffer would otherwise keep the size of its largest frame for ever.
            self.buffer = BytesMut::from(&self.buffer[..]);
        }
        payload
    }

    /// Whether the frame is the expected one. Returns false for a duplicate.
    fn is_next(&mut self, number: u32) -> Result<bool, FrameError> {
        let expected = self.expected;
        // Frame numbers wrap around, so the shorter distance decides which of the two is ahead.
        match number.wrapping_sub(expected) {
            0 => {
                self.expected = expected.wrapping_add(1);
                Ok(true)
            }
            ahead if ahead < 1 << 31 => Err(FrameError::OutOfOrder { number, expected }),
            _ => Ok(false),
        }
    }

    fn open(&self, header: &FrameHeader, payload: Bytes) -> Result<PeerFrame, FrameError> {
        let kind = header.kind;
        if header.flags & LZ4 == 0 {
            return Ok(PeerFrame::new(kind, payload));
        }
        let whole = decompress(&payload, self.limit_bytes)?.into();
        Ok(PeerFrame { kind, payload: whole, compressed: Some(payload) })
    }

    fn check_len(&self, bytes: usize) -> Result<(), FrameError> {
        check_len(bytes, self.limit_bytes)
    }
}

/// Decompresses a payload. Fails if it is damaged, or longer than `limit_bytes` when decompressed.
pub(crate) fn decompress(payload: &[u8], limit_bytes: usize) -> Result<Vec<u8>, FrameError> {
    let damaged = |_| FrameError::Damaged;
    let (len, block) = lz4_flex::block::uncompressed_size(payload).map_err(damaged)?;
    check_len(len, limit_bytes)?;
    if len > block.len().saturating_mul(LZ4_RATIO_MAX) {
        return Err(FrameError::Damaged);
    }
    let payload = lz4_flex::block::decompress(block, len).map_err(damaged)?;
    if payload.len() != len {
        return Err(FrameError::Damaged);
    }
    Ok(payload)
}

fn check_len(bytes: usize, limit_bytes: usize) -> Result<(), FrameError> {
    if bytes > limit_bytes {
        return Err(FrameError::TooLong { bytes, limit_bytes });
    }
    Ok(())
}

fn checksum(header: &FrameHeader, payload: &[u8]) -> u32 {
    let head = head(header.kind, header.flags, 0, header.len);
    let of_frame = crc32c::crc32c_append(crc32c::crc32c(&head), payload);
    of_frame ^ number_checksum(header.number)
}
