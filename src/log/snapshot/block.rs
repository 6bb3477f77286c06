//! Blocks of a snapshot. A block holds a number of entries, which are opaque here, preceded by a
//! head.
//!
//! The data has a checksum of its own, so one thread can read the file while others verify,
//! decompress and decode the data.

use super::footer::{Footer, SnapshotTotals};
use crate::error::DamageKind;
use crate::frame::Salted;
use headcount_base::codec::Reader;

/// Length of a block's head, and of the footer.
pub(super) const HEAD_BYTES: usize = 24;
/// Maximum length of a block's entries in bytes.
pub(crate) const BLOCK_BYTES_MAX: usize = 1 << 30;
/// Value that the footer has in place of a block's kind.
const FOOTER: u8 = 255;

/// Maximum compression ratio of LZ4. A block that claims a higher one is damaged.
const LZ4_RATIO_MAX: usize = 255;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Compression {
    None,
    Lz4,
}

/// An encoded block. Any thread can encode and open blocks, while one thread reads or writes the
/// file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Block {
    pub(super) head: BlockHead,
    pub(super) stored: Vec<u8>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct BlockHead {
    /// Kind of the entries, from 0 to 254. Its meaning is defined by the caller.
    pub(super) kind: u8,
    pub(super) compression: Compression,
    pub(super) entries: u32,
    pub(super) stored_bytes: u32,
    pub(super) raw_bytes: u32,
    /// Checksum of the stored bytes.
    pub(super) checksum: u32,
}

/// Head of a block, or the footer after the last block.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum BlockOrFooter {
    Block(BlockHead),
    Footer(Footer),
}

impl Block {
    /// Encodes entries as a block. The block is stored uncompressed if compression does not make it
    /// smaller. Returns `None` if `raw` is longer than [`BLOCK_BYTES_MAX`] or `kind` is 255.
    pub fn encode(kind: u8, entries: u32, raw: Vec<u8>, compression: Compression) -> Option<Block> {
        if raw.len() > BLOCK_BYTES_MAX || kind == FOOTER {
            return None;
        }
        let raw_bytes = u32::try_from(raw.len()).ok()?;
        let compressed = match compression {
            Compression::None => None,
            Compression::Lz4 => Some(lz4_flex::block::compress(&raw)),
        };
        let (compression, stored) = match compressed.filter(|bytes| bytes.len() < raw.len()) {
            Some(compressed) => (Compression::Lz4, compressed),
            None => (Compression::None, raw),
        };
        let stored_bytes = u32::try_from(stored.len()).ok()?;
        let checksum = crc32c::crc32c(&stored);
        let head = BlockHead { kind, compression, entries, stored_bytes, raw_bytes, checksum };
        Some(Block { head, stored })
    }

    /// Verifies the block and returns its uncompressed entries.
    pub fn open(&self) -> Result<Vec<u8>, DamageKind> {
        if crc32c::crc32c(&self.stored) != self.head.checksum {
            return Err(DamageKind::Checksum);
        }
        let raw_bytes = self.head.raw_bytes as usize;
        let raw = match self.head.compression {
            Compression::None => self.stored.clone(),
            Compression::Lz4 if raw_bytes > self.stored.len().saturating_mul(LZ4_RATIO_MAX) => {
                return Err(DamageKind::Invalid);
            }
            Compression::Lz4 => lz4_flex::block::decompress(&self.stored, raw_bytes)
                .map_err(|_| DamageKind::Invalid)?,
        };
        if raw.len() == raw_bytes { Ok(raw) } else { Err(DamageKind::Invalid) }
    }
}

impl BlockOrFooter {
    pub(super) fn encode(&self, salted: Salted, position: u64) -> Vec<u8> {
        let mut bytes = vec![0; 4];
        match self {
            BlockOrFooter::Block(head) => {
                bytes.extend([head.kind, head.compression as u8, 0, 0]);
                bytes.extend(head.entries.to_le_bytes());
                bytes.extend(head.stored_bytes.to_le_bytes());
                bytes.extend(head.raw_bytes.to_le_bytes());
                bytes.extend(head.checksum.to_le_bytes());
            }
            BlockOrFooter::Footer(Footer {
                totals: SnapshotTotals { blocks, entries },
                checksum,
            }) => {
                bytes.extend([FOOTER, 0, 0, 0]);
                bytes.extend(blocks.to_le_bytes());
                bytes.extend(entries.to_le_bytes());
                bytes.extend(checksum.to_le_bytes());
            }
        }
        salted.put_checksum(position, &mut bytes);
        bytes
    }

    pub(super) fn read(
        bytes: &[u8],
        salted: Salted,
        position: u64,
    ) -> Result<BlockOrFooter, DamageKind> {
        // This test is cheap and rarely true for other bytes. It comes first because the search for
        // the next intact block tries every position.
        if !matches!(bytes, [_, _, _, _, _, 0 | 1, 0, 0, ..]) || !salted.verifies(position, bytes) {
            return Err(DamageKind::Checksum);
        }
        BlockOrFooter::fields(Reader::new(bytes)).ok_or(DamageKind::Invalid)
    }

    fn fields(mut reader: Reader<'_>) -> Option<BlockOrFooter> {
        let [_, _, _, _, kind, compression, _, _] = reader.array().ok()?;
        let first = u32::from_le_bytes(reader.array().ok()?);
        if kind == FOOTER {
            let entries = u64::from_le_bytes(reader.array().ok()?);
            let checksum = u32::from_le_bytes(reader.array().ok()?);
            let totals = SnapshotTotals { blocks: first, entries };
            return Some(BlockOrFooter::Footer(Footer { totals, checksum }));
        }
        let compression = match compression {
            0 => Compression::None,
            _ => Compression::Lz4,
        };
        let stored_bytes = u32::from_le_bytes(reader.array().ok()?);
        let raw_bytes = u32::from_le_bytes(reader.array().ok()?);
        let checksum = u32::from_le_bytes(reader.array().ok()?);
        let entries = first;
        let head = BlockHead { kind, compression, entries, stored_bytes, raw_bytes, checksum };
        Some(BlockOrFooter::Block(head))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_does_not_become_smaller_is_stored_as_it_is() {
        for (raw, compression) in [
            (vec![7; 10_000], Compression::Lz4),
            ((0..200u8).collect(), Compression::None),
            (Vec::new(), Compression::None),
        ] {
            let block = Block::encode(3, 1, raw.clone(), Compression::Lz4).expect("a short one");
            assert_eq!(block.head.compression, compression);
            assert_eq!(block.open(), Ok(raw));
        }
        assert_eq!(Block::encode(FOOTER, 1, Vec::new(), Compression::None), None);
    }

    #[test]
    fn a_head_verifies_in_its_place_only() {
        let salted = Salted::new(7);
        let block = Block::encode(3, 9, vec![1; 100], Compression::Lz4).expect("a short one");
        let footer = Footer { totals: SnapshotTotals { blocks: 1, entries: 2 }, checksum: 3 };
        for head in [BlockOrFooter::Block(block.head), BlockOrFooter::Footer(footer)] {
            let bytes = head.encode(salted, 44);
            assert_eq!(bytes.len(), HEAD_BYTES);
            assert_eq!(BlockOrFooter::read(&bytes, salted, 44), Ok(head));
            assert_eq!(BlockOrFooter::read(&bytes, salted, 45), Err(DamageKind::Checksum));
            assert_eq!(BlockOrFooter::read(&bytes, Salted::new(8), 44), Err(DamageKind::Checksum));
        }
    }

    #[test]
    fn a_length_that_cannot_be_is_refused_before_room_is_made() {
        let mut block = Block::encode(0, 1, vec![1; 1_000], Compression::Lz4).expect("a short one");
        block.head.raw_bytes = u32::MAX;
        assert_eq!(block.open(), Err(DamageKind::Invalid));
    }
}
