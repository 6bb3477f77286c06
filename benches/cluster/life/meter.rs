//! Sums the CPU time and the disk writes of a server over all its processes.

use crate::tools::process;
use std::collections::HashMap;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::SystemTime;
use std::{fs, io};

/// Identifies a file even if it is renamed, or if its inode is used again.
#[derive(PartialEq, Eq, Hash)]
struct FileId {
    inode: u64,
    created: Option<SystemTime>,
}

#[derive(Default)]
pub struct Meter {
    cpu_ns_by_pid: HashMap<u32, u64>,
    /// The greatest length that each file was seen with.
    bytes_by_file: HashMap<FileId, u64>,
}

impl Meter {
    /// Reads the CPU time of the current process, which may have ended, and returns that of all.
    /// It includes the children in which Redis writes snapshots.
    pub fn cpu_ns(&mut self, pid: u32) -> io::Result<u64> {
        self.cpu_ns_by_pid.insert(pid, process::cpu_ns(pid)? + process::children_cpu_ns(pid)?);
        Ok(self.cpu_ns_by_pid.values().sum())
    }

    /// Returns the length of all files that the directory has had. The kernel's own count would
    /// include a whole page for each sync, which at low rates is more than the data.
    pub fn disk_bytes(&mut self, directory: &Path) -> u64 {
        // The server may remove a file at any time.
        for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
            let Ok(file) = entry.metadata() else { continue };
            if file.is_dir() {
                self.disk_bytes(&entry.path());
            } else {
                let id = FileId { inode: file.ino(), created: file.created().ok() };
                let bytes = self.bytes_by_file.entry(id).or_default();
                *bytes = file.len().max(*bytes);
            }
        }
        self.bytes_by_file.values().sum()
    }
}
