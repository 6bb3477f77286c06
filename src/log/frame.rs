//! Frames, the units of which a log segment consists after its header.
//!
//! A frame is a record, a *mark* or a *gap*. A mark precedes every group commit and states which
//! records are durable, which distinguishes damage from a torn tail. A gap replaces records that a
//! repair had to leave out.
//!
//! A record's number is not stored. The checksum covers the salt and the offset, so as long as all
//! earlier frames verify, the record at an offset can have only one number. A frame of zeros has
//! the kind of a mark, but not its length.

use headcount_base::codec::Reader;

/// Length of a frame before its payload: checksum (4), payload length (4) and kind (1).
pub(super) const HEAD_BYTES: usize = 9;
/// Maximum length of a record's payload in bytes.
pub const PAYLOAD_BYTES_MAX: usize = 1 << 30;

/// Kind of a mark. Its payload is the last durable record and the number of the next record.
pub(super) const MARK: u8 = 0;
/// Kind of a gap. Its payload is the first and the last record that were left out.
pub(super) const GAP: u8 = 255;
/// Payload length of a mark or a gap: two record numbers.
pub(super) const PAIR_BYTES: usize = 16;
/// Length of the whole frame of a mark or a gap.
pub(super) const PAIR_FRAME_BYTES: usize = HEAD_BYTES + PAIR_BYTES;

/// Kind of a record, from 1 to 254. Its meaning is defined by the caller.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct RecordKind(u8);

impl RecordKind {
    pub const fn new(number: u8) -> Option<RecordKind> {
        match number {
            MARK | GAP => None,
            _ => Some(RecordKind(number)),
        }
    }

    pub const fn number(self) -> u8 {
        self.0
    }
}

/// Computes the checksums of the frames of one file, which all include the file's salt.
#[derive(Clone, Copy, Debug)]
pub(super) struct Salted(u32);

impl Salted {
    pub(super) fn new(salt: u64) -> Salted {
        Salted(crc32c::crc32c(&salt.to_le_bytes()))
    }

    /// Returns the checksum of bytes at a position in the file. The position is included, so that a
    /// frame that the disk returns from elsewhere does not verify.
    pub(super) fn checksum(self, position: u64, bytes: &[u8]) -> u32 {
        crc32c::crc32c_append(crc32c::crc32c_append(self.0, &position.to_le_bytes()), bytes)
    }

    /// Returns whether the frame at this position matches the checksum that it begins with.
    pub(super) fn verifies(self, position: u64, frame: &[u8]) -> bool {
        let Some((checksum, checked)) = frame.split_first_chunk() else { return false };
        u32::from_le_bytes(*checksum) == self.checksum(position, checked)
    }

    /// The position below 4 GB for which the frame's checksum was made. Any bytes have such a
    /// position, so the caller must have other reasons to believe that they are a frame.
    pub(super) fn position_of(self, frame: &[u8]) -> Option<u64> {
        let (checksum, checked) = frame.split_first_chunk()?;
        // `crc32c` returns the complement of its state.
        let after_position = state_before(!u32::from_le_bytes(*checksum), checked);
        // The position's first half is combined with the state before it as a whole.
        let combined = state_before(after_position, &[0; 8]);
        Some(u64::from(combined ^ !self.0))
    }

    /// Writes the checksum into a frame that will be stored at this position.
    pub(super) fn put_checksum(self, position: u64, frame: &mut [u8]) {
        if let Some((checksum, checked)) = frame.split_first_chunk_mut() {
            *checksum = self.checksum(position, checked).to_le_bytes();
        }
    }
}

/// Computes the state of a CRC-32C before these bytes from its state after them.
fn state_before(state: u32, bytes: &[u8]) -> u32 {
    /// The CRC-32C polynomial, lowest power first.
    const POLYNOMIAL: u32 = 0x82f6_3b78;
    bytes.iter().rev().fold(state, |state, byte| {
        let state = (0..8).fold(state, |state, _| match state >> 31 {
            0 => state << 1,
            _ => ((state ^ POLYNOMIAL) << 1) | 1,
        });
        state ^ u32::from(*byte)
    })
}

/// Payload length and kind of a frame.
#[derive(Clone, Copy, Debug)]
pub(super) struct FrameHead {
    pub(super) payload_bytes: usize,
    pub(super) kind: u8,
}

impl FrameHead {
    pub(super) fn read(bytes: &[u8]) -> Option<FrameHead> {
        let mut reader = Reader::new(bytes);
        reader.array::<4>().ok()?;
        let payload_bytes = u32::from_le_bytes(reader.array().ok()?) as usize;
        Some(FrameHead { payload_bytes, kind: reader.byte().ok()? })
    }

    pub(super) fn frame_bytes(self) -> usize {
        HEAD_BYTES + self.payload_bytes
    }

    pub(super) fn is_pair(self) -> bool {
        matches!(self.kind, MARK | GAP)
    }
}

/// Appends a frame whose checksum is still zero.
pub(super) fn put(out: &mut Vec<u8>, kind: u8, payload: &[u8]) {
    out.extend([0; 4]);
    out.extend(u32::try_from(payload.len()).unwrap_or(u32::MAX).to_le_bytes());
    out.push(kind);
    out.extend_from_slice(payload);
}

/// Encodes the payload of a mark or a gap.
pub(super) fn pair(first: u64, second: u64) -> [u8; PAIR_BYTES] {
    let mut bytes = [0; PAIR_BYTES];
    let (front, back) = bytes.split_at_mut(PAIR_BYTES / 2);
    front.copy_from_slice(&first.to_le_bytes());
    back.copy_from_slice(&second.to_le_bytes());
    bytes
}

/// Decodes the two numbers of a mark or a gap, or returns `None` if the payload has another length.
pub(super) fn read_pair(frame: &[u8]) -> Option<(u64, u64)> {
    let mut reader = Reader::new(frame.get(HEAD_BYTES..)?);
    let first = u64::from_le_bytes(reader.array().ok()?);
    let second = u64::from_le_bytes(reader.array().ok()?);
    reader.is_empty().then_some((first, second))
}

/// Splits the first frame off a sequence of frames.
pub(super) fn split_first(frames: &mut [u8]) -> Option<(FrameHead, &mut [u8], &mut [u8])> {
    let head = FrameHead::read(frames)?;
    let (frame, rest) = frames.split_at_mut_checked(head.frame_bytes())?;
    Some((head, frame, rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_checksum_tells_the_position() {
        let salted = Salted::new(0x1234_5678_9abc_def0);
        for position in [0, 1, 64, 1_000_003, u64::from(u32::MAX)] {
            let mut frame = Vec::new();
            put(&mut frame, MARK, &pair(7, 9));
            salted.put_checksum(position, &mut frame);
            assert_eq!(salted.position_of(&frame), Some(position));
        }
    }
}
