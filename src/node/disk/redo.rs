//! Hands a client's writes to the kernel before its replies, so that they survive a kill.
//!
//! The serving thread does that itself, by a copy to the redo file. That covers the writes of all
//! clients so far, so the replies of one turn of the thread share one copy. If the copy is not
//! possible at once, the client waits for the disk thread.

use super::Disk;
use headcount_log::{MappedFile, RedoWriter};
use headcount_store::{DrainExtent, Keyspace};
use parking_lot::Mutex;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

/// How long a serving thread waits for a script or for the engine. Its other clients wait too.
const LOCK_WAIT: Duration = Duration::from_millis(2);
/// The disk thread is asked to write the log once this much of the redo file is used. The rest of
/// the file takes what is written while that thread is busy.
const WRITE_AT_BYTES: usize = 512 << 10;

/// The redo file of a node.
#[derive(Default)]
pub struct RedoFile {
    /// `None` if the file could not be created. It is locked after the engine.
    pub writer: Mutex<Option<RedoWriter<MappedFile>>>,
    /// Whether the last wait for a lock was in vain. Further attempts do not wait then.
    is_held_up: AtomicBool,
}

impl Disk {
    /// Makes the drain `wrote` survive the end of the process, if the node keeps a log. Returns
    /// false if the caller has to wait for [`Disk::in_kernel`].
    #[inline]
    pub fn put_in_kernel(&self, keyspace: &Keyspace, wrote: u64) -> bool {
        self.cluster.progress.written() >= wrote
            || !self.is_logging()
            || self.write_redo(keyspace, wrote)
    }

    /// Waits until [`Disk::put_in_kernel`] succeeds.
    pub async fn in_kernel(&self, keyspace: &Keyspace, wrote: u64) {
        loop {
            let changed = self.changed.notified();
            if self.put_in_kernel(keyspace, wrote) {
                return;
            }
            self.request_write();
            changed.await;
        }
    }

    fn write_redo(&self, keyspace: &Keyspace, wrote: u64) -> bool {
        let (cluster, redo) = (&self.cluster, &self.redo);
        let wait = if redo.is_held_up.load(Relaxed) { Duration::ZERO } else { LOCK_WAIT };
        let no_script = keyspace.locks.block_scripts_for(wait);
        let engine = cluster.engine.try_lock().or_else(|| cluster.engine.try_lock_for(wait));
        redo.is_held_up.store(no_script.is_none() || engine.is_none(), Relaxed);
        let Some(mut engine) = engine else { return false };
        // Another serving thread may have copied these writes meanwhile.
        if cluster.progress.written() >= wrote {
            return true;
        }
        let Some(writer) = &mut *redo.writer.lock() else { return false };
        let extent =
            if no_script.is_some() { DrainExtent::Whole } else { DrainExtent::BesideScript };
        let is_kept = engine.write_redo(keyspace, extent, writer, cluster.now());
        if writer.used_bytes() >= WRITE_AT_BYTES {
            self.request_write();
        }
        is_kept
    }
}
