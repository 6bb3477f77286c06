//! The footer of a snapshot, which sums up all blocks. Writer and reader both compute it, and the
//! reader compares.

use super::block::BlockHead;

/// Number of blocks and entries in a snapshot.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SnapshotTotals {
    pub blocks: u32,
    pub entries: u64,
}

/// Sums over all blocks that were written or read so far.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Footer {
    pub(crate) totals: SnapshotTotals,
    /// Checksum over the checksums of all blocks, in file order.
    pub(crate) checksum: u32,
}

impl Footer {
    /// Adds a block. The sums saturate, because a damaged file may claim any number of entries.
    pub(crate) fn add(&mut self, block: &BlockHead) {
        self.totals.blocks = self.totals.blocks.saturating_add(1);
        self.totals.entries = self.totals.entries.saturating_add(block.entries.into());
        self.checksum = crc32c::crc32c_append(self.checksum, &block.checksum.to_le_bytes());
    }
}
