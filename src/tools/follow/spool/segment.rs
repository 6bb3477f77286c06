//! Parts of the source's stream, as files. One thread appends what arrives; another reads it as
//! fast as Headcount takes it, also after a restart.

use crate::follow::checkpoint::ReplicationOffset;
use parking_lot::{Condvar, Mutex};
use std::fs::File;
use std::io::{self, BufRead, BufReader, Write};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

/// The start of a segment's first line. If the segment is a part of the source's stream, the line
/// goes on with the replication id, the offset and, optionally, the database of the first command.
const HEAD: &str = "headcount-follow 1";

pub(crate) struct SpoolSegment {
    /// Segments are read in the order of their numbers.
    pub(crate) number: u64,
    /// Where the segment begins in the source's stream.
    pub(crate) source: Option<ReplicationOffset>,
    /// The database of the first command, or `None` if the previous segment's stays selected.
    pub(crate) db: Option<u64>,
    path: PathBuf,
    file: File,
    head_bytes: u64,
    /// Length of the content, and whether more may follow.
    state: Mutex<SegmentState>,
    has_grown: Condvar,
}

#[derive(Clone, Copy)]
struct SegmentState {
    bytes: u64,
    is_open: bool,
}

impl SpoolSegment {
    /// Creates an empty segment in place of any file of that name.
    pub(crate) fn create(
        path: PathBuf,
        number: u64,
        source: Option<ReplicationOffset>,
        db: Option<u64>,
    ) -> io::Result<SpoolSegment> {
        let mut file =
            File::options().read(true).write(true).create(true).truncate(true).open(&path)?;
        let mut head = HEAD.to_owned();
        if let Some(position) = &source {
            head += &format!(" {} {}", position.id, position.offset);
            head += &db.map(|db| format!(" {db}")).unwrap_or_default();
        }
        head.push('\n');
        file.write_all(head.as_bytes())?;
        let (head_bytes, state) =
            (head.len() as u64, Mutex::new(SegmentState { bytes: 0, is_open: true }));
        Ok(SpoolSegment {
            number,
            source,
            db,
            path,
            file,
            head_bytes,
            state,
            has_grown: Condvar::new(),
        })
    }

    /// Opens an existing segment. Returns `None` if the file is not a segment.
    pub(crate) fn open(path: PathBuf, number: u64) -> io::Result<Option<SpoolSegment>> {
        let file = File::options().read(true).write(true).open(&path)?;
        let mut head = String::new();
        let head_bytes = BufReader::new(&file).read_line(&mut head)? as u64;
        let Some(rest) = head.strip_prefix(HEAD).and_then(|rest| rest.strip_suffix('\n')) else {
            return Ok(None);
        };
        let mut words = rest.split_whitespace();
        let id = words.next().map(str::to_owned);
        let mut number_of = || words.next()?.parse().ok();
        let (offset, db) = (number_of(), number_of());
        let source = id.zip(offset).map(|(id, offset)| ReplicationOffset { id, offset, db: 0 });
        let bytes = file.metadata()?.len().saturating_sub(head_bytes);
        let (state, has_grown) =
            (Mutex::new(SegmentState { bytes, is_open: false }), Condvar::new());
        Ok(Some(SpoolSegment { number, source, db, path, file, head_bytes, state, has_grown }))
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// Returns when something was last appended, in Unix milliseconds.
    pub(crate) fn written_ms(&self) -> Option<u64> {
        let modified = self.file.metadata().ok()?.modified().ok()?;
        let since = modified.duration_since(UNIX_EPOCH).ok()?;
        u64::try_from(since.as_millis()).ok()
    }

    /// Returns the length of the content, without the first line.
    pub(crate) fn len(&self) -> u64 {
        self.state.lock().bytes
    }

    /// Returns the position after the content in the source's stream.
    pub(crate) fn end(&self) -> Option<ReplicationOffset> {
        let source = self.source.clone()?;
        Some(ReplicationOffset { offset: source.offset + self.len(), ..source })
    }

    /// Appends to the content. If that fails, nothing is appended.
    pub(crate) fn append(&self, bytes: &[u8]) -> io::Result<()> {
        let at = self.len();
        self.file.write_all_at(bytes, self.head_bytes + at).inspect_err(|_| {
            // What was written is overwritten later, and left out by the next start.
            let _ = self.file.set_len(self.head_bytes + at);
        })?;
        self.state.lock().bytes += bytes.len() as u64;
        self.has_grown.notify_all();
        Ok(())
    }

    /// Frees the disk space of the content before an offset.
    pub(crate) fn free(&self, offset: u64) -> io::Result<()> {
        headcount_system::punch_hole(&self.file, self.head_bytes..self.head_bytes + offset)
    }

    /// Tells readers whether more content may follow.
    pub(crate) fn set_open(&self, is_open: bool) {
        self.state.lock().is_open = is_open;
        self.has_grown.notify_all();
    }

    /// Appends what follows `at` to `buffer`, at most `max` bytes. If there is nothing, waits for a
    /// while. Returns false if nothing will follow.
    pub(crate) fn read(
        &self,
        at: u64,
        max: usize,
        wait: Duration,
        buffer: &mut Vec<u8>,
    ) -> io::Result<bool> {
        let state = {
            let mut state = self.state.lock();
            if state.bytes <= at && state.is_open {
                self.has_grown.wait_for(&mut state, wait);
            }
            *state
        };
        let count = usize::try_from(state.bytes.saturating_sub(at)).unwrap_or(usize::MAX).min(max);
        let before = buffer.len();
        buffer.resize(before + count, 0);
        self.file.read_exact_at(&mut buffer[before..], self.head_bytes + at)?;
        Ok(count > 0 || state.is_open)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_segment_is_read_while_it_grows_and_after_a_restart() {
        let spool = tempfile::tempdir().expect("a folder");
        let path = spool.path().join("1.stream");
        let from = ReplicationOffset { id: "abc".to_owned(), offset: 100, db: 0 };
        let segment =
            SpoolSegment::create(path.clone(), 1, Some(from.clone()), Some(3)).expect("a file");
        std::thread::scope(|scope| {
            scope.spawn(|| {
                segment.append(b"one ").expect("written");
                segment.append(b"two").expect("written");
                segment.set_open(false);
            });
            let (mut read, wait) = (Vec::new(), Duration::from_secs(60));
            while segment.read(read.len() as u64, 3, wait, &mut read).expect("read") {}
            assert_eq!(read, b"one two");
        });
        let again = SpoolSegment::open(path, 1).expect("read").expect("a segment");
        assert_eq!((again.source.clone(), again.db, again.len()), (Some(from.clone()), Some(3), 7));
        assert_eq!(again.end(), Some(ReplicationOffset { offset: 107, ..from }));
    }
}
