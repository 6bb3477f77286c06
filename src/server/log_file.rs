//! The log file (`logfile`).

use parking_lot::Mutex;
use std::fs::{File, Metadata, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use tracing_subscriber::fmt::MakeWriter;

/// A log file that may be moved or deleted at any time, as log rotation does: the next line then
/// goes to a new file at the same path. As with Redis, this needs no signal.
pub struct LogFile {
    path: PathBuf,
    opened: Mutex<Opened>,
}

struct Opened {
    file: File,
    /// Device and inode of the open file, by which a replaced file is noticed.
    id: (u64, u64),
}

impl LogFile {
    /// Opens the file, or creates it.
    pub(crate) fn open(path: &Path) -> io::Result<LogFile> {
        // Later changes of the working directory must not affect the path.
        let path = std::path::absolute(path)?;
        let opened = Mutex::new(Opened::open(&path)?);
        Ok(LogFile { path, opened })
    }
}

impl Opened {
    fn open(path: &Path) -> io::Result<Opened> {
        let file = OpenOptions::new().create(true).append(true).open(path)?;
        let id = id_of(&file.metadata()?);
        Ok(Opened { file, id })
    }
}

fn id_of(metadata: &Metadata) -> (u64, u64) {
    (metadata.dev(), metadata.ino())
}

/// Writes one line per call.
impl Write for &LogFile {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        let mut opened = self.opened.lock();
        let is_there = self.path.metadata().is_ok_and(|found| id_of(&found) == opened.id);
        // If the new file cannot be opened, the line still goes to the file that was moved.
        if !is_there && let Ok(new) = Opened::open(&self.path) {
            *opened = new;
        }
        opened.file.write(line)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl<'w> MakeWriter<'w> for LogFile {
    type Writer = &'w LogFile;

    fn make_writer(&'w self) -> &'w LogFile {
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[test]
    fn a_moved_or_deleted_file_appears_again() {
        let folder = tempfile::TempDir::new().expect("a folder");
        let path = folder.path().join("log");
        let log = LogFile::open(&path).expect("a log file");
        let say = |line: &str| log.make_writer().write_all(line.as_bytes()).expect("a line");
        say("1\n");
        fs::rename(&path, folder.path().join("log.1")).expect("a rotation");
        say("2\n");
        say("3\n");
        assert_eq!(fs::read_to_string(&path).expect("the new file"), "2\n3\n");
        fs::remove_file(&path).expect("a file");
        say("4\n");
        assert_eq!(fs::read_to_string(&path).expect("the new file"), "4\n");
        assert_eq!(fs::read_to_string(folder.path().join("log.1")).expect("the old file"), "1\n");
        drop(folder);
        say("5\n");
    }
}
