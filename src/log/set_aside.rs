//! Keeps a log and its snapshot in a folder of their own, on which a server can be started.

use super::directory::Directory;
use super::header::FileKind;
use super::names::parse_name;
use super::storage::Storage;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

/// What precedes the Unix time in the name of such a folder.
const PREFIX: &str = "set-aside-";
/// The name of the folder until it is complete.
const UNFINISHED: &str = "setting-aside.tmp";

/// Links the files of the log into a new folder within its directory, and returns that folder. The
/// last segment is copied, because the writer goes on appending to it.
///
/// # Errors
/// Returns the error of the file system. The files of the log are unchanged in any case.
pub fn set_aside(directory: &Directory, now_s: u64) -> io::Result<PathBuf> {
    let unfinished = directory.path().join(UNFINISHED);
    if unfinished.exists() {
        fs::remove_dir_all(&unfinished)?;
    }
    let folder = Directory::create(&unfinished)?;
    let mut names = directory.list()?;
    names.retain(|name| parse_name(name).is_some());
    let is_segment = |name: &&String| matches!(parse_name(name), Some((FileKind::Segment, _)));
    let last = names.iter().filter(is_segment).max();
    for name in &names {
        let (from, to) = (directory.path().join(name), unfinished.join(name));
        // Some file systems have no hard links.
        if Some(name) == last || fs::hard_link(&from, &to).is_err() {
            fs::copy(&from, &to)?;
            File::open(&to)?.sync_all()?;
        }
    }
    folder.sync_directory()?;
    let mut paths = (now_s..).map(|at_s| directory.path().join(format!("{PREFIX}{at_s}")));
    let finished = paths.find(|path| !path.exists()).ok_or(io::ErrorKind::AlreadyExists)?;
    fs::rename(&unfinished, &finished)?;
    directory.sync_directory()?;
    Ok(finished)
}

/// The folders that [`set_aside`] has left in a directory, the oldest first.
pub fn folders_aside(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let aside = entries.filter(|it| it.file_name().to_string_lossy().starts_with(PREFIX));
    let mut folders: Vec<PathBuf> = aside.map(|entry| entry.path()).collect();
    folders.sort_unstable();
    folders
}
