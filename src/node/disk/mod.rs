//! The state that clients share with the disk thread, which writes the log and snapshots.
//!
//! The log receives changes in numbered drains: a drain collects every key that has changed since
//! the one before. A reply that must not be lost waits until the drain with its changes is durable;
//! [`DrainProgress`](headcount_replication::DrainProgress) has the numbers.

mod growth;
mod redo;
pub(crate) mod snapshots;

use crate::{Cluster, Node};
use growth::GrowthLimit;
use headcount_config::Config;
use headcount_store::Keyspace;
use headcount_store::allocator::recently_used_bytes;
use parking_lot::{Condvar, Mutex};
use redo::RedoFile;
use snapshots::Snapshots;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};
use tokio::sync::Notify;
use tokio::sync::futures::Notified;

/// Age in milliseconds at which changes that are not durable make writers wait (`everysec`).
const LAG_MAX_MS: u64 = 2_000;

/// The disk of a node that keeps a log, snapshots, or both.
pub struct Disk {
    /// The replication engine, which hands out the records to write, even without peers.
    pub cluster: Arc<Cluster>,
    /// Notified (all waiters) when more is durable, when writing fails, and when loading ends.
    changed: Notify,
    /// Whether the last attempt to write has failed.
    is_failing: AtomicBool,
    failure: Mutex<String>,
    phase: Mutex<LoadPhase>,
    is_loaded: AtomicBool,
    /// Whether the disk thread was asked to work. Read before the lock of `requested` is taken.
    is_requested: AtomicBool,
    requested: Mutex<bool>,
    wake: Condvar,
    /// Whether the disk thread has to end. Never reset.
    is_ending: AtomicBool,
    /// Whether a restart would recover every write. Without a log, that holds only between the
    /// final snapshot and the end.
    is_logging: AtomicBool,
    /// Whether the node is about to end, so that writes are logged whatever `appendonly` says.
    is_closing: AtomicBool,
    pub redo: RedoFile,
    pub stats: DiskStats,
    /// Requests for snapshots, and the result of the last one.
    pub snapshots: Snapshots,
    /// Time since when there are changes that are not durable, in milliseconds after `started`,
    /// plus 1; 0 if everything is durable.
    pending_since: AtomicU64,
    started: Instant,
    growth_limit: GrowthLimit,
    /// Whether a caller needs a sync earlier than `appendfsync` asks for one.
    wants_sync: AtomicBool,
}

/// Statistics of the disk for INFO.
#[derive(Default)]
pub struct DiskStats {
    /// Size of the data to load at startup.
    pub loading_bytes: AtomicU64,
    /// Bytes that have been loaded so far at startup.
    pub loaded_bytes: AtomicU64,
    /// Bytes of the log since the last snapshot.
    pub log_bytes: AtomicU64,
    /// Bytes written that are not durable yet.
    pub pending_bytes: AtomicU64,
    /// Memory of the buffers for bytes that are not durable yet, including spare capacity.
    pub buffer_bytes: AtomicU64,
    /// Memory that is set aside for the buffers of the snapshot that is being written.
    pub snapshot_buffer_bytes: AtomicU64,
    /// Number of syncs of the log.
    pub fsyncs: AtomicU64,
    /// How often a writer had to wait for a slow disk, with `everysec`.
    pub delayed: AtomicU64,
}

/// The state of loading the data at startup.
#[derive(Clone, Debug, PartialEq, Eq)]
enum LoadPhase {
    Loading,
    Loaded,
    /// The data could not be loaded, for this reason.
    Failed(String),
}

impl Disk {
    /// Creates the state for a node whose data is still to be loaded.
    pub fn new(cluster: Arc<Cluster>) -> Disk {
        Disk {
            cluster,
            changed: Notify::new(),
            is_failing: AtomicBool::new(false),
            failure: Mutex::default(),
            phase: Mutex::new(LoadPhase::Loading),
            is_loaded: AtomicBool::new(false),
            is_requested: AtomicBool::new(false),
            requested: Mutex::new(false),
            wake: Condvar::new(),
            is_ending: AtomicBool::new(false),
            is_logging: AtomicBool::new(false),
            is_closing: AtomicBool::new(false),
            redo: RedoFile::default(),
            stats: DiskStats::default(),
            snapshots: Snapshots::default(),
            pending_since: AtomicU64::new(0),
            started: Instant::now(),
            growth_limit: GrowthLimit::new(recently_used_bytes()),
            wants_sync: AtomicBool::new(false),
        }
    }

    /// Creates the state for a node that has nothing to load.
    pub fn without_files(cluster: Arc<Cluster>) -> Disk {
        Disk {
            phase: Mutex::new(LoadPhase::Loaded),
            is_loaded: AtomicBool::new(true),
            ..Disk::new(cluster)
        }
    }

    /// Whether the data on disk is still being loaded.
    #[inline]
    pub fn is_loading(&self) -> bool {
        // A relaxed load suffices: readers see the loaded data by the locks of its shards.
        !self.is_loaded.load(Ordering::Relaxed)
    }

    /// Called by the disk thread when loading has ended, with the reason if it has failed.
    pub fn end_loading(&self, result: Result<(), String>) {
        self.is_loaded.store(result.is_ok(), Ordering::Relaxed);
        *self.phase.lock() = match result {
            Ok(()) => LoadPhase::Loaded,
            Err(why) => LoadPhase::Failed(why),
        };
        self.changed.notify_waiters();
    }

    /// Waits until loading has ended. Returns false if it has failed.
    pub async fn loaded(&self) -> bool {
        loop {
            let changed = self.changed.notified();
            match &*self.phase.lock() {
                LoadPhase::Loading => {}
                phase => return *phase == LoadPhase::Loaded,
            }
            changed.await;
        }
    }

    /// Why the data on disk could not be loaded, if so.
    pub fn loading_error(&self) -> Option<String> {
        match &*self.phase.lock() {
            LoadPhase::Failed(why) => Some(why.clone()),
            _ => None,
        }
    }

    /// Whether every write is logged.
    pub fn is_logging(&self) -> bool {
        self.is_logging.load(Ordering::Relaxed)
    }

    /// Called by the disk thread when it starts or stops to log every write.
    pub fn set_logging(&self, is_logging: bool) {
        self.is_logging.store(is_logging, Ordering::Relaxed);
        self.changed.notify_waiters();
    }

    /// Whether the node is saving its data in order to end.
    pub fn is_closing(&self) -> bool {
        self.is_closing.load(Ordering::SeqCst)
    }

    /// Makes sure that a restart recovers every write until the node ends: by the log, or by a
    /// snapshot after which writes are logged. Returns false if that failed; then the node goes
    /// on as before.
    pub async fn close(&self) -> bool {
        self.is_closing.store(true, Ordering::SeqCst);
        while !self.is_logging() {
            let number = self.snapshots.next();
            self.request_write();
            if !self.snapshots.done(number).await && !self.is_logging() {
                self.is_closing.store(false, Ordering::SeqCst);
                self.request_write();
                return false;
            }
        }
        true
    }

    /// Whether writes are refused because the last snapshot has failed.
    pub fn lacks_snapshot(&self, config: &Config) -> bool {
        config.stop_writes_on_bgsave_error
            && !config.save_points().is_empty()
            && self.snapshots.has_failed()
    }

    /// Whether writes get MISCONF.
    pub fn refuses_writes(&self, config: &Config) -> bool {
        self.lacks_snapshot(config) || self.refusal().is_some()
    }

    /// Why writes are refused, if so. A node without a log accepts writes while the disk fails.
    pub fn refusal(&self) -> Option<String> {
        self.failure().filter(|_| self.is_logging())
    }

    /// Why the last attempt to write has failed, if it has.
    pub fn failure(&self) -> Option<String> {
        self.is_failing.load(Ordering::Relaxed).then(|| self.failure.lock().clone())
    }

    /// Called by the disk thread after an attempt to write, with the reason if it has failed.
    pub fn set_failure(&self, failure: Option<String>) {
        self.is_failing.store(failure.is_some(), Ordering::Relaxed);
        *self.failure.lock() = failure.unwrap_or_default();
        self.changed.notify_waiters();
    }

    /// Called by the disk thread when more is durable, or its buffers have room again.
    pub fn note_change(&self) {
        self.changed.notify_waiters();
    }

    /// Notifies when more has become durable, and when writing fails.
    pub(crate) fn changed(&self) -> Notified<'_> {
        self.changed.notified()
    }

    /// The drain that a reply has to wait for with `appendfsync always`, or `None` if it can be
    /// sent. That drain covers all that the client has written or can have seen; `wrote` is the one
    /// with its own last write.
    pub fn holds_back(&self, keyspace: &Keyspace, wrote: u64) -> Option<u64> {
        if !self.is_logging() {
            return None;
        }
        let progress = &self.cluster.progress;
        let durable = progress.durable();
        let drain = match self.is_failing.load(Ordering::Relaxed) {
            // While the disk fails, reads go on, although a crash could lose what they return.
            true => wrote,
            false => progress.seen(keyspace).max(wrote),
        };
        (drain > durable).then_some(drain)
    }

    /// Waits until replies that depend on `drain` may be sent. While the disk fails it suffices
    /// that `wrote`, the drain with the client's own last write, is durable.
    pub async fn written(&self, drain: u64, wrote: u64) {
        self.request_write();
        loop {
            let changed = self.changed.notified();
            let durable = self.cluster.progress.durable();
            let is_failing = self.is_failing.load(Ordering::Relaxed);
            if durable >= drain || is_failing && durable >= wrote || !self.is_logging() {
                return;
            }
            changed.await;
        }
    }

    /// Waits until all records of this drain are durable, and has the disk thread sync at once.
    pub async fn logged(&self, drain: u64) {
        loop {
            let changed = self.changed.notified();
            if self.cluster.progress.logged() >= drain {
                return;
            }
            self.request_sync();
            changed.await;
        }
    }

    /// Called by the disk thread: since when there are changes that are not durable.
    pub fn set_pending(&self, since: Option<Instant>) {
        let ms = |since: Instant| since.saturating_duration_since(self.started).as_millis() as u64;
        self.pending_since.store(since.map_or(0, |since| ms(since) + 1), Ordering::Relaxed);
    }

    /// Whether a client that has written must wait for its reply with `everysec`, because the disk
    /// lags so much that a crash could lose more than about two seconds. Redis delays writers then,
    /// too.
    pub fn is_lagging(&self, wrote: u64, now: impl FnOnce() -> Instant) -> bool {
        let since_ms = self.pending_since.load(Ordering::Relaxed);
        let is_late = |now: Instant| {
            let now_ms = now.saturating_duration_since(self.started).as_millis() as u64;
            now_ms >= since_ms.saturating_add(LAG_MAX_MS)
        };
        // The clock is read last, because most calls do not need it.
        since_ms != 0
            && self.is_logging()
            && self.cluster.progress.durable() < wrote
            && !self.is_failing.load(Ordering::Relaxed)
            && is_late(now())
    }

    /// Waits until [`Disk::is_lagging`] no longer holds for this write.
    pub async fn caught_up(&self, wrote: u64) {
        loop {
            let changed = self.changed.notified();
            if !self.is_lagging(wrote, Instant::now) {
                return;
            }
            changed.await;
        }
    }

    /// Wakes the disk thread to write all pending records.
    pub fn request_write(&self) {
        if !self.is_requested.swap(true, Ordering::SeqCst) {
            *self.requested.lock() = true;
            self.wake.notify_one();
        }
    }

    /// Wakes the disk thread to write and sync all pending records.
    pub fn request_sync(&self) {
        self.wants_sync.store(true, Ordering::SeqCst);
        self.request_write();
    }

    /// Blocks the thread until the log is durable up to the last write that it can have seen.
    /// Returns false if the log cannot be written, or the node is shutting down.
    pub fn wait_until_logged(&self, node: &Node) -> bool {
        const POLL_INTERVAL: Duration = Duration::from_millis(10);
        let progress = &self.cluster.progress;
        let seen = progress.seen(&node.keyspace);
        while progress.logged() < seen {
            if node.shutdown.requested().is_some() || self.failure().is_some() {
                return false;
            }
            self.request_sync();
            std::thread::sleep(POLL_INTERVAL);
        }
        true
    }

    /// Has the log synced now if memory has grown much since [`Disk::reset_growth`].
    #[inline]
    pub fn sync_if_grown(&self) {
        if self.growth_limit.take_due(recently_used_bytes()) {
            self.request_sync();
        }
    }

    /// Measures the growth of memory from now on. The disk thread calls this once a second.
    pub fn reset_growth(&self) {
        self.growth_limit.reset(recently_used_bytes());
    }

    /// Called by the disk thread when it has synced this many bytes, and freed their copies.
    pub fn note_synced(&self, bytes: usize) {
        self.growth_limit.note_synced(bytes, recently_used_bytes());
    }

    /// Called by the disk thread: whether a sync was asked for. Resets the request.
    pub fn take_sync_request(&self) -> bool {
        self.wants_sync.swap(false, Ordering::SeqCst)
    }

    /// Called by the disk thread: waits until it is woken or `deadline` has passed. Returns whether
    /// it was woken.
    pub fn wait_until(&self, deadline: Instant) -> bool {
        let mut requested = self.requested.lock();
        if !*requested && !self.is_ending() {
            self.wake.wait_until(&mut requested, deadline);
        }
        // Reset while the lock is held, so that a later request wakes the thread again.
        self.is_requested.store(false, Ordering::SeqCst);
        std::mem::take(&mut *requested)
    }

    /// Has the disk thread write what is left, and end.
    pub fn end(&self) {
        self.is_ending.store(true, Ordering::SeqCst);
        self.request_write();
    }

    /// Whether the disk thread has to end.
    pub fn is_ending(&self) -> bool {
        self.is_ending.load(Ordering::SeqCst)
    }

    /// Waits until the replication engine has room for more changes from peers.
    pub async fn room(&self) {
        loop {
            let changed = self.changed.notified();
            if !self.cluster.engine.lock().logs.is_under_back_pressure() {
                return;
            }
            self.request_write();
            changed.await;
        }
    }
}
