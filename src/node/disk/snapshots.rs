//! Requests for snapshots, and the result of the last one.

use crate::clock::unix_ms;
use parking_lot::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;
use tokio::sync::Notify;

/// Shared by clients that ask for snapshots and the threads that write them.
pub struct Snapshots {
    state: Mutex<SnapshotState>,
    /// Whether the last snapshot failed. An atomic copy, because every write command reads it.
    has_failed: AtomicBool,
    /// Notified (all waiters) when a snapshot has ended.
    ended: Notify,
}

/// The snapshot that is being written, and the last one.
#[derive(Clone, Copy, Debug)]
pub struct SnapshotState {
    /// Whether a snapshot is requested that has not begun.
    pub is_requested: bool,
    /// When the snapshot that is being written was begun; `None` if there is none.
    pub begun: Option<Instant>,
    /// Number of snapshots that have ended, failed ones included.
    pub ended: u64,
    /// Number of snapshots that were saved.
    pub saved: u64,
    /// Which of the last 64 snapshots failed, one bit each. The lowest bit is the last snapshot.
    failures: u64,
    /// When the last snapshot was saved, in Unix seconds. At first, when the server started.
    pub saved_s: u64,
    /// Duration of the last snapshot in seconds; `None` before the first one.
    pub took_s: Option<u64>,
    /// Size of the last saved snapshot.
    pub bytes: u64,
    /// The count of changes when the last saved snapshot was begun. Save points compare the current
    /// count with it.
    pub changes: u64,
    /// The count of changes when the current snapshot was begun.
    begun_changes: u64,
    /// Whether a client has run SAVE or BGSAVE, after which it may expect an RDB file.
    pub is_rdb_wanted: bool,
    /// Whether the RDB file of the current snapshot could not be written.
    has_rdb_failed: bool,
    /// The result of the current snapshot, for the disk thread: its size, or `None` if it failed.
    outcome: Option<Option<u64>>,
}

impl SnapshotState {
    pub fn has_last_failed(&self) -> bool {
        self.failures & 1 == 1
    }
}

impl Default for Snapshots {
    fn default() -> Snapshots {
        let state = SnapshotState {
            is_requested: false,
            begun: None,
            ended: 0,
            saved: 0,
            failures: 0,
            saved_s: unix_ms() / 1000,
            took_s: None,
            bytes: 0,
            changes: 0,
            begun_changes: 0,
            is_rdb_wanted: false,
            has_rdb_failed: false,
            outcome: None,
        };
        Snapshots {
            state: Mutex::new(state),
            has_failed: AtomicBool::new(false),
            ended: Notify::new(),
        }
    }
}

impl Snapshots {
    /// The current state.
    pub fn get(&self) -> SnapshotState {
        *self.state.lock()
    }

    pub fn has_failed(&self) -> bool {
        self.has_failed.load(Ordering::Relaxed)
    }

    /// Requests a snapshot, and returns its number for [`Snapshots::done`]. Returns `None` if one
    /// is requested or being written already.
    pub fn request(&self) -> Option<u64> {
        let mut state = self.state.lock();
        if state.is_requested || state.begun.is_some() {
            return None;
        }
        state.is_requested = true;
        Some(state.ended + 1)
    }

    /// Requests a snapshot of everything that is there now, after the one that is being written if
    /// there is one. Returns its number for [`Snapshots::done`].
    pub fn request_another(&self) -> u64 {
        let mut state = self.state.lock();
        state.is_requested = true;
        state.ended + 1 + u64::from(state.begun.is_some())
    }

    /// Requests a snapshot unless one is being written. Returns the number of the next to end.
    pub(crate) fn next(&self) -> u64 {
        let mut state = self.state.lock();
        state.is_requested |= state.begun.is_none();
        state.ended + 1
    }

    /// Begins the requested snapshot, and returns whether there was one to begin. `changes` is the
    /// current count of changes.
    pub fn begin(&self, changes: u64) -> bool {
        let mut state = self.state.lock();
        let begins = state.is_requested && state.begun.is_none();
        if begins {
            (state.is_requested, state.begun) = (false, Some(Instant::now()));
            state.begun_changes = changes;
        }
        begins
    }

    /// Called by the snapshot's thread at its end, with the size, or `None` if it failed.
    pub fn report(&self, bytes: Option<u64>) {
        self.state.lock().outcome = Some(bytes);
    }

    /// Makes all further snapshots write the RDB file, too.
    pub fn want_rdb(&self) {
        self.state.lock().is_rdb_wanted = true;
    }

    /// Makes the current snapshot count as failed for clients, who would copy an old RDB file
    /// otherwise. Writes go on, because the node's own files are complete.
    pub fn report_rdb_failure(&self) {
        self.state.lock().has_rdb_failed = true;
    }

    /// Called by the disk thread: takes the result that [`Snapshots::report`] has left.
    pub fn take_report(&self) -> Option<Option<u64>> {
        self.state.lock().outcome.take()
    }

    /// Records the end of the current snapshot: its size, or `None` if it failed.
    pub fn end(&self, bytes: Option<u64>) {
        let mut state = self.state.lock();
        state.took_s = state.begun.take().map(|begun| begun.elapsed().as_secs());
        state.ended += 1;
        let is_saved = !std::mem::take(&mut state.has_rdb_failed) && bytes.is_some();
        state.failures = state.failures << 1 | u64::from(!is_saved);
        self.has_failed.store(bytes.is_none(), Ordering::Relaxed);
        if let Some(bytes) = bytes {
            (state.bytes, state.changes) = (bytes, state.begun_changes);
        }
        if is_saved {
            state.saved_s = unix_ms() / 1000;
            state.saved += 1;
        }
        drop(state);
        self.ended.notify_waiters();
    }

    /// Waits until the snapshot with this number has ended. Returns whether it was saved.
    pub async fn done(&self, number: u64) -> bool {
        loop {
            let ended = self.ended.notified();
            let state = self.get();
            if let Some(later) = state.ended.checked_sub(number) {
                // Only the results of the last 64 snapshots are known.
                return later < u64::from(u64::BITS) && state.failures >> later & 1 == 0;
            }
            ended.await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_snapshot_has_its_own_result() {
        let snapshots = Snapshots::default();
        let numbers = [None, Some(1), None].map(|bytes| {
            let number = snapshots.request().expect("none is under way");
            assert!(snapshots.begin(0));
            snapshots.end(bytes);
            number
        });
        let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime");
        let saved = numbers.map(|number| runtime.block_on(snapshots.done(number)));
        assert_eq!(saved, [false, true, false]);
    }

    #[test]
    fn another_snapshot_follows_the_one_that_is_being_written() {
        let snapshots = Snapshots::default();
        assert_eq!(snapshots.request_another(), 1);
        assert!(snapshots.begin(0));
        assert_eq!((snapshots.request_another(), snapshots.request_another()), (2, 2));
        assert!(!snapshots.begin(0), "the first one has not ended");
        snapshots.end(Some(1));
        assert!(snapshots.begin(0));
        snapshots.end(Some(1));
        assert!(!snapshots.begin(0), "two were requested");
    }
}
