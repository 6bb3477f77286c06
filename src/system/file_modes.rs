//! Keeps the files of this process from other users.
//!
//! The umask does that for every file and directory, so code that creates one names no mode.

use rustix::fs::{FileType, Mode, chmod, fchmod, fstat, stat};
use rustix::process::umask;
use std::io;
use std::path::Path;
use std::sync::OnceLock;

/// The permissions that no new file gets: files have at most mode 0640, and directories 0750.
const WITHHELD: Mode = Mode::WGRP.union(Mode::RWXO);

/// The umask with which the process was started.
static INHERITED: OnceLock<Mode> = OnceLock::new();

/// Adds to the umask. What it withholds already stays withheld.
pub fn keep_new_files_private() {
    umask(*INHERITED.get_or_init(|| umask(WITHHELD)) | WITHHELD);
}

/// Returns what the inherited umask leaves of `mode`, for a file that has neither data nor secrets.
/// Returns `None` if the umask is still the inherited one.
pub fn mode_by_inherited_umask(mode: u32) -> Option<u32> {
    // The type of a mode has 16 bits on macOS.
    INHERITED.get().map(|mask| mode & !(u64::from(mask.bits()) as u32))
}

/// Restricts a file or directory like a new one, if it exists: it may have been copied here, or
/// written with another umask.
pub fn keep_private(path: &Path) {
    let Ok(file) = stat(path) else { return };
    let (kind, mode) = (FileType::from_raw_mode(file.st_mode), Mode::from_raw_mode(file.st_mode));
    // A log file may be a device, such as /dev/null.
    if matches!(kind, FileType::RegularFile | FileType::Directory) && mode.intersects(WITHHELD) {
        // This fails for the file of another user, whose choice its mode is.
        let _ = chmod(path, mode - WITHHELD);
    }
}

/// Restricts standard output like a new file, if it is a file: a shell has created that with its
/// own umask.
pub fn keep_output_private() {
    if let Ok(file) = fstat(io::stdout())
        && FileType::from_raw_mode(file.st_mode) == FileType::RegularFile
    {
        // This fails for the file of another user, whose choice its mode is.
        let _ = fchmod(io::stdout(), Mode::from_raw_mode(file.st_mode) - WITHHELD);
    }
}
