//! Keeps the files of a node that has to give up its keys, because it was removed from the cluster
//! or runs on an old copy of its disk.

use super::LogWriterLoop;
use headcount_log::WriteFault;
use headcount_node::clock::wall_ms;
use std::time::{Duration, Instant};

/// The pause after a failure. Each attempt ends a segment of the log, or takes a snapshot.
const PAUSE: Duration = Duration::from_secs(5);

/// How far the files are set aside.
#[derive(Default)]
pub(super) struct SettingAside {
    /// The number of the snapshot that has all data of a node without a log.
    snapshot: Option<u64>,
    /// When the last attempt has failed.
    failed: Option<Instant>,
}

impl LogWriterLoop {
    /// Sets the files aside if the engine waits for that. After a failure the node keeps its data
    /// and refuses clients, and tries again after a pause.
    pub(super) fn set_aside_if_wanted(&mut self) {
        let cluster = self.disk.cluster.clone();
        if !cluster.engine.lock().membership.wants_files_aside()
            || self.retry.is_some()
            || self.aside.failed.is_some_and(|at| at.elapsed() < PAUSE)
            || self.disk.snapshots.get().begun.is_some()
        {
            return;
        }
        if !self.disk.is_logging() && !self.has_saved_all() {
            return;
        }
        self.take();
        let rotated = self.end_segment();
        let is_rotated = rotated.is_ok();
        self.report_write(rotated, Instant::now());
        if !is_rotated {
            return;
        }
        match headcount_log::set_aside(&self.directory, wall_ms().seconds()) {
            Ok(folder) => {
                tracing::warn!(
                    "The files with the former data of this node are in {}",
                    folder.display()
                );
                self.aside = SettingAside::default();
                cluster.engine.lock().membership.note_files_aside();
                cluster.wake.notify_one();
            }
            Err(error) => {
                if self.aside.failed.replace(Instant::now()).is_none() {
                    tracing::error!(
                        "Cannot set the former data of this node aside in {}: {error}. Until \
                         that works, the node keeps the data and refuses clients. Make room there, \
                         or start the node with an empty `dir`",
                        self.directory.path().display()
                    );
                }
            }
        }
    }

    /// Whether a snapshot has all that the node has. Requests one otherwise.
    fn has_saved_all(&mut self) -> bool {
        let snapshots = &self.disk.snapshots;
        let number = *self.aside.snapshot.get_or_insert_with(|| snapshots.request_another());
        let last = snapshots.get();
        if last.ended >= number && last.has_last_failed() {
            self.aside = SettingAside { snapshot: None, failed: Some(Instant::now()) };
        }
        last.ended >= number && !last.has_last_failed()
    }

    fn end_segment(&mut self) -> Result<(), WriteFault> {
        self.commit_unappended()?;
        self.writer.write()?;
        self.report_in_kernel();
        self.writer.rotate()
    }
}
