//! The spool: the directory in which `headcount follow` keeps what it needs after a restart. It has
//! a snapshot of the source's data, and all changes since in segments (`NUMBER.stream`).
//!
//! The first snapshot is `1.rdb`, as the source has sent it, and segment 1 follows it. When the
//! changes outgrow the snapshot, compaction writes a new one as of an offset in a segment,
//! `NUMBER-OFFSET.commands`, and earlier changes are removed.
//!
//! There is one spool for each source, server and selection of keys. Its other files are:
//!
//! | file | contents |
//! |---|---|
//! | `headcount.lock` | the lock that keeps a second process out |
//! | `id` | a random number that names this copy |
//! | `source` | the replication id under which the source's stream goes on |
//! | `left-out` | a line for each reason why writes were left out, after their number |
//! | `arriving`, `difference`, `renewed` | what is not complete yet |
//!
//! A segment has commands in the Redis protocol, and a `.commands` file has a RESTORE for each key.
//! Both begin with this line:
//!
//! ```text
//! headcount-follow 1 [replication-id offset [database]]
//! ```
//!
//! The id and the offset are the position in the source's stream at which the segment begins. A
//! segment without them holds the difference between two full copies.

pub(crate) mod rebuild;
pub(crate) mod segment;

use super::checkpoint::ReplicationOffset;
use super::error::FollowError;
use crate::cli::MigrateOptions;
use headcount_disk::DirectoryLock;
use headcount_node::paths::{is_present, read_if_present};
use segment::SpoolSegment;
use std::ffi::OsStr;
use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Size of the changes below which the spool is never compacted.
const CHANGES_MIN_BYTES: u64 = 1 << 30;
/// How many times as large as the snapshot the changes may become.
const CHANGES_PER_DATA: u64 = 4;

const ID_FILE: &str = "id";
const SOURCE_FILE: &str = "source";
const LEFT_OUT_FILE: &str = "left-out";
pub(crate) const STREAM: &str = "stream";

/// The extensions of the two forms of snapshots.
pub(crate) const RDB: &str = "rdb";
pub(crate) const COMMANDS: &str = "commands";

#[derive(Clone)]
pub(crate) struct Spool {
    path: PathBuf,
    /// A random id, by which a checkpoint names this spool.
    pub(crate) id: u64,
    /// The present id of the source's stream. It changes when another server takes over.
    source_id: String,
    segments: Vec<Arc<SpoolSegment>>,
    _lock: Arc<DirectoryLock>,
}

impl Spool {
    /// Opens the spool with the id `copy` or, if there is none, the one for this source and this
    /// selection of its keys. Fails if another process uses the spool.
    pub(crate) fn open(options: &MigrateOptions, copy: Option<u64>) -> Result<Spool, FollowError> {
        let path = path_of(options, copy)?;
        let io_error = |error| FollowError::Spool { path: path.clone(), error };
        // Only the owner may read the spool, because it contains all data of the source.
        DirBuilder::new().recursive(true).mode(0o700).create(&path).map_err(io_error)?;
        let lock = DirectoryLock::take(&path).map_err(io_error)?;
        let lock = lock.ok_or_else(|| FollowError::InUse(path.clone()))?;
        let id = id_of(&path).map_err(io_error)?.unwrap_or_default();
        let source_id = read_if_present(&path.join(SOURCE_FILE)).map_err(io_error)?;
        let mut spool = Spool {
            path: path.clone(),
            id,
            source_id: source_id.unwrap_or_default(),
            segments: Vec::new(),
            _lock: Arc::new(lock),
        };
        spool.find_segments().map_err(io_error)?;
        Ok(spool)
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the file that counts the writes which have not reached Headcount.
    pub(crate) fn left_out_file(&self) -> PathBuf {
        self.path.join(LEFT_OUT_FILE)
    }

    /// Converts an error of the file system into one that names the folder.
    pub(crate) fn io_error(&self, error: io::Error) -> FollowError {
        FollowError::Spool { path: self.path.clone(), error }
    }

    /// Opens the segments from the oldest snapshot on, up to the first that is missing. Whatever is
    /// after a gap belongs to a full sync that was not completed.
    fn find_segments(&mut self) -> io::Result<()> {
        let Some((first, _)) = self.data()?.into_iter().next() else { return Ok(()) };
        for number in first.segment.. {
            let path = self.file(number, STREAM);
            if !is_present(&path)? {
                break;
            }
            match SpoolSegment::open(path, number)? {
                Some(segment) => self.segments.push(Arc::new(segment)),
                None => break,
            }
        }
        Ok(())
    }

    /// Returns the files with this extension, each with the offset that its name states.
    fn offsets(&self, extension: &str) -> io::Result<Vec<(SpoolOffset, PathBuf)>> {
        let mut found = Vec::new();
        for entry in fs::read_dir(&self.path)? {
            let path = entry?.path();
            let stem = path.file_stem().and_then(OsStr::to_str).unwrap_or_default();
            let spool_offset = SpoolOffset::parse(stem)
                .filter(|_| path.extension() == Some(OsStr::new(extension)));
            found.extend(spool_offset.map(|spool_offset| (spool_offset, path)));
        }
        Ok(found)
    }

    /// Returns all snapshots, the oldest first.
    fn data(&self) -> io::Result<Vec<(SpoolOffset, PathBuf)>> {
        let mut data = [self.offsets(RDB)?, self.offsets(COMMANDS)?].concat();
        data.sort_unstable();
        Ok(data)
    }

    /// Returns the file for the snapshot as of an offset.
    pub(crate) fn data_file(&self, spool_offset: SpoolOffset) -> PathBuf {
        self.path.join(format!("{}-{}.{COMMANDS}", spool_offset.segment, spool_offset.offset))
    }

    pub(crate) fn file(&self, number: u64, extension: &str) -> PathBuf {
        self.path.join(format!("{number}.{extension}"))
    }

    /// Returns the latest snapshot that is not after an offset, with its own offset.
    pub(crate) fn data_before(
        &self,
        spool_offset: SpoolOffset,
    ) -> io::Result<Option<(SpoolOffset, PathBuf)>> {
        Ok(self.data()?.into_iter().rfind(|(at, _)| *at <= spool_offset))
    }

    pub(crate) fn segment(&self, number: u64) -> Option<&Arc<SpoolSegment>> {
        self.segments.iter().find(|segment| segment.number == number)
    }

    pub(crate) fn last(&self) -> Option<&Arc<SpoolSegment>> {
        self.segments.last()
    }

    /// Returns the position up to which the source's stream is in the spool.
    pub(crate) fn end(&self) -> Option<ReplicationOffset> {
        let end = self.segments.iter().rev().find_map(|segment| segment.end())?;
        Some(ReplicationOffset { id: self.source_id.clone(), ..end })
    }

    /// Records the replication id under which the source's stream continues.
    pub(crate) fn rename_source(&mut self, id: &str) -> io::Result<()> {
        if self.source_id != id {
            fs::write(self.path.join(SOURCE_FILE), id)?;
            id.clone_into(&mut self.source_id);
        }
        Ok(())
    }

    /// Whether the changes since the latest snapshot take so much more room than the snapshot that
    /// the spool should be compacted.
    pub(crate) fn is_overgrown(&self) -> bool {
        let Some((spool_offset, data)) = self.data().ok().and_then(|mut data| data.pop()) else {
            return false;
        };
        let data_bytes = fs::metadata(data).map_or(0, |metadata| metadata.len());
        let since = self.segments.iter().filter(|segment| segment.number >= spool_offset.segment);
        let bytes =
            since.map(|segment| segment.len()).sum::<u64>().saturating_sub(spool_offset.offset);
        bytes > CHANGES_MIN_BYTES.max(CHANGES_PER_DATA * data_bytes)
    }

    pub(crate) fn next_number(&self) -> u64 {
        self.last().map_or(1, |segment| segment.number + 1)
    }

    /// Removes all snapshots and segments, and gives the spool a new id.
    pub(crate) fn reset(&mut self, source_id: &str) -> io::Result<()> {
        self.segments.clear();
        for (_, path) in [self.data()?, self.offsets(STREAM)?].concat() {
            fs::remove_file(path)?;
        }
        self.rename_source(source_id)?;
        self.id = rand::random::<u64>() >> 1;
        fs::write(self.path.join(ID_FILE), self.id.to_string())
    }

    /// Adds a segment, whose number has to be the next.
    pub(crate) fn add(&mut self, segment: Arc<SpoolSegment>) {
        self.segments.push(segment);
    }

    /// Keeps the two latest snapshots, and removes what is older. The earlier snapshot is needed if
    /// Headcount is restarted with an older checkpoint.
    pub(crate) fn remove_old(&mut self) -> io::Result<()> {
        let mut data = self.data()?;
        let latest = data.pop();
        let Some((kept, _)) = latest.and(data.pop()) else { return Ok(()) };
        self.segments.retain(|segment| segment.number >= kept.segment);
        let segments = self.offsets(STREAM)?.into_iter();
        let segments = segments.filter(|(spool_offset, _)| spool_offset.segment < kept.segment);
        for (_, path) in data.into_iter().chain(segments) {
            fs::remove_file(path)?;
        }
        self.segment(kept.segment).map_or(Ok(()), |segment| segment.free(kept.offset))
    }
}

/// A position in the segments of a spool.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SpoolOffset {
    pub(crate) segment: u64,
    pub(crate) offset: u64,
}

impl SpoolOffset {
    /// Parses the name of a file without its extension: `SEGMENT` or `SEGMENT-OFFSET`.
    fn parse(stem: &str) -> Option<SpoolOffset> {
        let (segment, offset) = stem.split_once('-').unwrap_or((stem, "0"));
        Some(SpoolOffset { segment: segment.parse().ok()?, offset: offset.parse().ok()? })
    }
}

fn id_of(spool: &Path) -> io::Result<Option<u64>> {
    Ok(read_if_present(&spool.join(ID_FILE))?.and_then(|id| id.trim().parse().ok()))
}

/// Returns the spool's directory, which is below `--dir` or the user's state directory.
fn path_of(options: &MigrateOptions, copy: Option<u64>) -> Result<PathBuf, FollowError> {
    let variable = |name: &str| std::env::var_os(name).filter(|value| !value.is_empty());
    let base = options.dir.clone().or_else(|| {
        let state = variable("XDG_STATE_HOME").map(PathBuf::from);
        let state = state.or_else(|| Some(PathBuf::from(variable("HOME")?).join(".local/state")));
        Some(state?.join("headcount/follow"))
    });
    let base = base.ok_or(FollowError::NoSpool)?;
    let mut folders = fs::read_dir(&base).into_iter().flatten().flatten().map(|entry| entry.path());
    // Folders that cannot be read may be another user's. If the copy is among them, it is reported
    // as missing.
    let known = folders.find(|path| copy.is_some() && id_of(path).is_ok_and(|id| id == copy));
    let name = format!("{} to {}{}", options.source.target, options.target.target, options.map);
    let plain = |letter: char| match letter {
        'a'..='z' | 'A'..='Z' | '0'..='9' | '.' | '-' | '_' => letter,
        _ => '_',
    };
    let name: String = name.chars().map(plain).take(200).collect();
    Ok(known.unwrap_or_else(|| base.join(name)))
}
