//! A series is the scheduled backups of one server. Any servers may share a `backup-dir`, because
//! each counts and removes only the files of its own series.
//!
//! The node id cannot tell series apart: two clusters may configure the same, a server without a
//! disk has a new one at each start, and a node that has lost its `dir` must not displace the
//! backups from before the loss. So a series has a random id, which is kept in `dir`.

use crate::backup::is_backup_of;
use crate::transfer::{is_abandoned, modified_s, remove_files};
use headcount_config::Config;
use headcount_node::Node;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::{FormatTime, SystemTime};
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// How the name of a backup begins, with a 0 for each digit of the time.
const BEGIN: &str = "headcount-0000-00-00T00-00-00Z";
const COMPLETE: &str = "hcb";
/// The extension of a backup that is being written.
pub(super) const PARTIAL: &str = "part";
/// The extension of a backup that lacks linearizable keys.
pub(super) const INCOMPLETE: &str = "incomplete";

pub(super) struct Series {
    folder: PathBuf,
    /// The end of the names of this series, before their extension.
    suffix: String,
    /// When the series began, in Unix seconds; `None` if it begins with this process.
    pub(super) begun_s: Option<u64>,
}

impl Series {
    /// Returns the series that the server has begun in an earlier boot.
    pub(super) fn find(config: &Config) -> Option<Series> {
        let file = id_file(config);
        let id = u64::from_str_radix(fs::read_to_string(&file).ok()?.trim(), 16).ok()?;
        Some(Series::new(config, id, modified_s(&file)))
    }

    pub(super) fn begin(config: &Config) -> Series {
        let (file, id): (_, u64) = (id_file(config), rand::random());
        let kept = File::create(&file).and_then(|mut out| {
            writeln!(out, "{id:016x}")?;
            out.sync_all()
        });
        if let Err(error) = kept {
            tracing::warn!(
                "Cannot write {}: {error}. After a restart, backup-keep will not remove the backups that are \
                 written until then. Make `dir` writable",
                file.display()
            );
        }
        Series::new(config, id, None)
    }

    fn new(config: &Config, id: u64, begun_s: Option<u64>) -> Series {
        // A copy of `dir` at another path belongs to another server.
        let home = std::env::current_dir().unwrap_or_default();
        let id = xxh3_64_with_seed(home.as_os_str().as_encoded_bytes(), id) as u32;
        Series { folder: config.backups.dir.clone(), suffix: format!("-{id:08x}"), begun_s }
    }

    /// Returns the path of a backup that begins now.
    pub(super) fn next_path(&self, group: &str, node: u32) -> PathBuf {
        let (time, suffix) = (time(), &self.suffix);
        self.folder.join(format!("headcount-{time}-{group}-{node:08x}{suffix}.{COMPLETE}"))
    }

    /// Returns when the last backup was finished, in Unix seconds, or `None` if there is none.
    pub(super) fn last_s(&self, node: &Node) -> Option<u64> {
        self.files(node).ok()?.iter().filter_map(|path| modified_s(path)).max()
    }

    /// Removes all but `keep` backups. Those that a wrong clock has dated after `latest` go first.
    pub(super) fn remove_old(&self, node: &Node, latest: &Path, keep: usize) -> io::Result<()> {
        let mut all = self.files(node)?;
        all.sort_by_key(|path| **path <= *latest);
        let old = all.len().saturating_sub(keep);
        all.iter().filter(|path| *path != latest).take(old).try_for_each(fs::remove_file)
    }

    /// Keeps the existing backups from other users of the machine.
    pub(super) fn keep_private(&self, node: &Node) {
        self.files(node).iter().flatten().for_each(|path| headcount_system::keep_private(path));
    }

    /// Removes the partial backups of killed servers. The caller is not writing one.
    pub(super) fn remove_partial(&self) {
        remove_files(&self.folder, |path| {
            owner(path, PARTIAL).is_some_and(|it| it.ends_with(&self.suffix) || is_abandoned(path))
        });
    }

    /// Removes the incomplete backups that `latest` has replaced.
    pub(super) fn remove_incomplete(&self, latest: &Path) {
        remove_files(&self.folder, |path| {
            path != latest && owner(path, INCOMPLETE).is_some_and(|it| it.ends_with(&self.suffix))
        });
    }

    /// Returns the complete backups, the oldest first.
    fn files(&self, node: &Node) -> io::Result<Vec<PathBuf>> {
        let paths = fs::read_dir(&self.folder)?.map(|entry| entry.map(|entry| entry.path()));
        let mut paths: Vec<PathBuf> = paths.collect::<io::Result<_>>()?;
        paths.retain(|path| match owner(path, COMPLETE) {
            Some("") => is_backup_of(node, path),
            owner => owner.is_some_and(|owner| owner.ends_with(&self.suffix)),
        });
        // The times in the names sort like strings.
        paths.sort();
        Ok(paths)
    }
}

/// The file in `dir` with the id of the series. Servers that keep no data there may share a `dir`.
fn id_file(config: &Config) -> PathBuf {
    if config.keeps_data() {
        return PathBuf::from("backup-series.id");
    }
    let addresses =
        format!("{:?}", (&config.bind, config.port, config.tls.port, &config.unix_socket));
    PathBuf::from(format!(
        "backup-series-{:08x}.id",
        xxh3_64_with_seed(addresses.as_bytes(), 0) as u32
    ))
}

/// Returns what follows the time in the name of a scheduled backup; `None` for any other file.
fn owner<'p>(path: &'p Path, extension: &str) -> Option<&'p str> {
    let (begin, owner) = path.file_stem()?.to_str()?.split_at_checked(BEGIN.len())?;
    let is_scheduled = begin.replace(|it: char| it.is_ascii_digit(), "0") == BEGIN;
    (is_scheduled && path.extension()? == extension).then_some(owner)
}

/// Returns the present time, such as `2026-12-20T22-15-57Z`.
fn time() -> String {
    let mut text = String::new();
    // Writing to a string does not fail.
    let _ = SystemTime.format_time(&mut Writer::new(&mut text));
    let seconds = text.get(..19).unwrap_or(&text);
    format!("{}Z", seconds.replace(':', "-"))
}
