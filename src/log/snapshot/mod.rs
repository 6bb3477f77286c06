//! Snapshots: files that consist of independently readable blocks.

mod archive;
mod block;
mod footer;
mod reader;
mod writer;

pub use archive::{ArchiveError, ArchiveReader, ArchiveWriter};
pub use block::{Block, Compression};
pub use footer::SnapshotTotals;
pub use reader::{SnapshotReader, StoredBlock};
pub use writer::{SnapshotError, SnapshotWriter};
