//! Notices files that Redis has written after this server began to keep data of its own.
//!
//! That happens if a user goes back to Redis, and later moves again. The server would then serve
//! its old data. So each start records a fingerprint of the files of Redis. Their modification
//! times would not do, because a copy of the directory changes those.

use crate::transfer::is_own_rdb;
use headcount_node::paths::{naming, read_if_present};
use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use xxhash_rust::xxh3::xxh3_64_with_seed;

const RECORD: &str = "redis-files-seen";
/// How much of a file's end is hashed. An RDB file ends in a checksum, and a log grows at its end.
const TAIL_BYTES: u64 = 4 << 10;

/// Returns one of `files` that Redis has written since the last [`record`] in `dir`, if any.
pub(super) fn changed(dir: &Path, files: &[PathBuf]) -> io::Result<Option<PathBuf>> {
    let Some(seen) = read_if_present(&dir.join(RECORD))? else { return Ok(None) };
    let is_new = |file: &&PathBuf| fingerprint(file).is_some_and(|it| !seen.contains(&it));
    Ok(files.iter().find(is_new).cloned())
}

/// Records the present state of `files`.
pub(super) fn record(dir: &Path, files: &[PathBuf]) -> io::Result<()> {
    let (path, seen) = (dir.join(RECORD), String::from_iter(files.iter().flat_map(fingerprint)));
    if read_if_present(&path)?.is_some_and(|before| before == seen) {
        return Ok(());
    }
    let partial = path.with_extension("part");
    let written = fs::write(&partial, seen).and_then(|()| File::open(&partial)?.sync_all());
    written.and_then(|()| fs::rename(&partial, &path)).map_err(|error| naming(&path, &error))
}

/// Returns a line that identifies the content of a file. Returns `None` if the file cannot be read,
/// or is the RDB file of a Headcount.
fn fingerprint(path: impl AsRef<Path>) -> Option<String> {
    let mut file = File::open(path).ok().filter(|file| !is_own_rdb(file))?;
    let (bytes, mut tail) = (file.metadata().ok()?.len(), Vec::new());
    file.seek(SeekFrom::Start(bytes.saturating_sub(TAIL_BYTES))).ok()?;
    file.take(TAIL_BYTES).read_to_end(&mut tail).ok()?;
    Some(format!("{:016x}\n", xxh3_64_with_seed(&tail, bytes)))
}
