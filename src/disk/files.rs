//! Locks the directory with the node's files, and finds the files.

use super::lock::DirectoryLock;
use headcount_config::Config;
use headcount_log::{
    Directory, HEADER_BYTES, LogFiles, LogIdentity, ReadError, find, remove_unfinished,
};
use std::io;

/// Why a node that keeps its data on disk cannot start.
#[derive(Debug, thiserror::Error)]
pub enum DiskStartError {
    #[error(
        "Cannot keep the data in {directory}: {error}. Let this user write there, or choose another directory by --dir"
    )]
    Directory { directory: String, error: io::Error },
    #[error(
        "Another server keeps its data in {directory}. Stop it, or start this one with another --dir"
    )]
    Locked { directory: String },
    #[error(
        "There is data in {directory} that this server did not load when it started. To load it, restart the server with \
         appendonly or save points; to discard it, move it away"
    )]
    Unread { directory: String },
    #[error("Cannot keep data in {directory}: {why}")]
    Failed { directory: String, why: String },
    #[error("Cannot start with the log in {directory}: {error}")]
    Unreadable { directory: String, error: ReadError },
}

/// The files in `dir`, which is locked for this process as long as this value lives.
#[derive(Debug)]
pub struct DataFiles {
    pub(super) directory: Directory,
    pub(super) found: LogFiles,
    /// Keeps other processes out of the directory.
    _lock: DirectoryLock,
}

impl DataFiles {
    /// Locks the directory and lists its files; returns `None` if the node keeps its data in memory
    /// only.
    ///
    /// # Errors
    /// The directory cannot be used, or its files do not belong together.
    pub fn open(config: &Config) -> Result<Option<DataFiles>, DiskStartError> {
        if !config.keeps_data() {
            return Ok(None);
        }
        let directory_name = || config.dir.display().to_string();
        let unusable = |error| DiskStartError::Directory { directory: directory_name(), error };
        let lock = DirectoryLock::take(&config.dir).map_err(unusable)?;
        let lock = lock.ok_or_else(|| DiskStartError::Locked { directory: directory_name() })?;
        let directory = Directory::new(config.dir.clone());
        remove_unfinished(&directory).map_err(unusable)?;
        let found = find(&directory)
            .map_err(|error| DiskStartError::Unreadable { directory: directory_name(), error })?;
        Ok(Some(DataFiles { directory, found, _lock: lock }))
    }

    /// Whether there are files that an earlier process has written.
    pub fn exist(&self) -> bool {
        self.identity().is_some()
    }

    /// The names of the snapshot and of the segments of the log.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        let LogFiles { snapshot, segments, .. } = &self.found;
        snapshot.iter().map(|it| &*it.file).chain(segments.iter().map(|it| &*it.file))
    }

    /// Whether the files contain any records or a snapshot.
    pub(crate) fn has_data(&self) -> bool {
        let LogFiles { snapshot, segments, .. } = &self.found;
        snapshot.is_some() || segments.iter().any(|segment| segment.bytes > HEADER_BYTES as u64)
    }

    /// The identity of the node that wrote the files, if there are any.
    pub(super) fn identity(&self) -> Option<LogIdentity> {
        let LogFiles { snapshot, segments, .. } = &self.found;
        let snapshot = snapshot.iter().map(|snapshot| snapshot.header.identity);
        snapshot.chain(segments.iter().map(|segment| segment.header.identity)).next()
    }
}
