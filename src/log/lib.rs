//! Durable storage for a log of records and for snapshots.
//!
//! Records and blocks are opaque bytes here. The module has no thread and no clock, and all I/O
//! goes through [`Storage`], so that tests can simulate a crash at any point. See
//! docs/design/file-format.md for the format and for the proof that no acknowledged record is lost.
//!
//! A start calls [`find`], loads the snapshot with a [`SnapshotReader`], reads the segments with
//! [`replay`] and continues the log with [`LogWriter::open`]. [`LogWriter::commit`] has to succeed
//! before any recovered data is shown to clients or peers.
#![warn(unreachable_pub)]

mod check;
mod directory;
mod error;
mod frame;
mod frame_buffer;
mod header;
mod mapped;
mod names;
mod recovery;
mod redo;
mod repair;
mod retention;
mod salvage;
mod segment_copy;
mod segment_reader;
mod set_aside;
mod snapshot;
mod storage;
mod window;
mod writer;
mod zero_filled;

pub use check::{FileContents, FileReport, check, check_file, try_start};
pub use directory::Directory;
pub use error::{Damage, DamageKind, ReadError};
pub use frame::{PAYLOAD_BYTES_MAX, RecordKind};
pub use header::{FileHeader, FileKind, HEADER_BYTES, LogIdentity};
pub use mapped::MappedFile;
pub use names::{file_name, parse_name};
pub use recovery::{
    LogFiles, Recovered, SegmentFile, TornTail, combine_ends, find, read_segment, replay,
};
pub use redo::{REDO_FILE, Redo, RedoDraft, RedoWriter};
pub use repair::{RepairError, RepairedDirectory, RepairedFile, repair, repair_file};
pub use retention::{remove_covered, remove_unfinished};
pub use salvage::Dropped;
pub use segment_reader::LogRecord;
pub use set_aside::{folders_aside, set_aside};
pub use snapshot::{
    ArchiveError, ArchiveReader, ArchiveWriter, Block, Compression, SnapshotError, SnapshotReader,
    SnapshotTotals, SnapshotWriter, StoredBlock,
};
pub use storage::{Append, ReadAt, Storage, WriteAt};
pub use writer::{AppendError, LogSettings, LogWriter, WriteFault};
pub use zero_filled::{ZeroFilled, is_zero_fill};
