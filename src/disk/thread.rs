//! The disk thread, from loading at startup to the last write.

use super::files::{DataFiles, DiskStartError};
use super::load::load;
use super::work::LogWriterLoop;
use headcount_log::{LogIdentity, LogSettings, LogWriter};
use headcount_node::clock::{unix_ms, wall_ms};
use headcount_node::{Cluster, Disk, Node, ShutdownRequest};
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::thread::JoinHandle;

/// Sizes of log segments and of the write buffer.
const SETTINGS: LogSettings = LogSettings { segment_bytes: 256 << 20, buffer_bytes_max: 128 << 20 };

/// The thread that loads the files at startup and writes them from then on.
pub struct DiskThread {
    disk: Arc<Disk>,
    /// Returns whether all acknowledged writes are on disk.
    thread: JoinHandle<bool>,
}

impl DiskThread {
    /// Starts to load; returns `None` for a node that keeps its data in memory only.
    pub fn start(node: &Arc<Node>, files: Option<DataFiles>) -> io::Result<Option<DiskThread>> {
        let (Some(files), Some(disk)) = (files, node.disk().cloned()) else { return Ok(None) };
        let (own, shared) = (node.clone(), disk.clone());
        let work = move || match begin(&own, &shared, &files) {
            Ok(work) => {
                shared.end_loading(Ok(()));
                work_on(work, &shared)
            }
            Err(why) => {
                shared.end_loading(Err(why));
                stop_at_once(&own);
                false
            }
        };
        DiskThread::spawn(node, &disk, work).map(Some)
    }

    /// Starts persistence on a running node, whose engine is that of `cluster`.
    ///
    /// # Errors
    /// The directory has data that the node has not loaded, or cannot be written. The node
    /// continues as before.
    pub fn begin(
        node: &Arc<Node>,
        cluster: Arc<Cluster>,
        files: DataFiles,
    ) -> Result<DiskThread, DiskStartError> {
        let directory = || node.config().dir.display().to_string();
        if files.has_data() {
            return Err(DiskStartError::Unread { directory: directory() });
        }
        let disk = Arc::new(Disk::without_files(cluster));
        disk.cluster.engine.lock().switch_journal(Some(wall_ms()));
        // The caller holds the script lock, so a running script is the caller's own transaction.
        let is_in_transaction = node.keyspace.locks.runs_script();
        let work = begin(node, &disk, &files).and_then(|work| {
            let (own, shared) = (node.clone(), disk.clone());
            let work = move || {
                if is_in_transaction {
                    let _after_transaction = own.keyspace.locks.block_scripts();
                    attach(&own, shared.clone());
                }
                // The directory stays locked for as long as the thread runs.
                let _files = files;
                work_on(work, &shared)
            };
            DiskThread::spawn(node, &disk, work).map_err(|error| error.to_string())
        });
        match work {
            Ok(keeper) => {
                if !is_in_transaction {
                    attach(node, disk);
                }
                Ok(keeper)
            }
            Err(why) => {
                disk.cluster.engine.lock().switch_journal(None);
                Err(DiskStartError::Failed { directory: directory(), why })
            }
        }
    }

    fn spawn(
        node: &Arc<Node>,
        disk: &Arc<Disk>,
        work: impl FnOnce() -> bool + Send + 'static,
    ) -> io::Result<DiskThread> {
        let (node, shared) = (node.clone(), disk.clone());
        let guarded = move || {
            catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(|_| {
                tracing::error!(
                    "Shutting down: the thread that writes to disk has panicked. This is a bug: please report it"
                );
                shared.set_failure(Some("internal error".to_owned()));
                stop_at_once(&node);
                false
            })
        };
        let thread = std::thread::Builder::new().name("disk".to_owned()).spawn(guarded)?;
        Ok(DiskThread { disk: disk.clone(), thread })
    }

    /// Writes all remaining changes and ends the thread; returns whether everything is on disk.
    /// Failures have been logged. The caller has stopped serving clients.
    pub fn stop(self) -> bool {
        self.disk.end();
        self.thread.join().unwrap_or(false)
    }
}

/// Makes a running node track its changes for `disk`. The caller blocks scripts, and holds no key.
fn attach(node: &Node, disk: Arc<Disk>) {
    node.keyspace.converter().keep_from_now(unix_ms());
    node.set_disk(disk);
}

/// Runs the writer until the node ends; returns whether all data that must be on disk is there.
fn work_on(work: LogWriterLoop, disk: &Disk) -> bool {
    let finished = work.run().finish();
    // Without a log only the last snapshot counts, and its failure has already been reported.
    let is_needed = disk.is_logging();
    if let (Err(fault), true) = (&finished, is_needed) {
        tracing::error!("The last writes could not be saved to disk: {fault}");
    }
    finished.is_ok() || !is_needed
}

fn stop_at_once(node: &Node) {
    let request = ShutdownRequest { now: true, force: true, ..ShutdownRequest::default() };
    node.shutdown.request(request);
}

/// Loads all files and makes their contents durable again, before any client or peer can learn of
/// them.
fn begin(node: &Arc<Node>, disk: &Arc<Disk>, files: &DataFiles) -> Result<LogWriterLoop, String> {
    let loaded = load(node, files)?;
    let (cluster, keyspace) = (&disk.cluster, &node.keyspace);
    let written_by = {
        let mut engine = cluster.engine.lock();
        if let Some(replica_state) = loaded.replica_state {
            engine
                .resume(keyspace, replica_state, cluster.now())
                .map_err(|error| error.to_string())?;
        }
        if !engine.logs.logs_all() {
            // The node has started without files: the first snapshot will include its present data.
        } else if node.config().appendonly {
            engine.logs.resume_journal();
            disk.set_logging(true);
        } else {
            engine.logs.suspend_journal(wall_ms());
        }
        // This has an effect only if the data was loaded under another replica id.
        keyspace.converter().rewrite_as(engine.membership.identity().writes_as(), unix_ms());
        let settings = engine.settings();
        LogIdentity { node: settings.node.get(), incarnation: settings.incarnation }
    };
    let (storage, seed) = (files.directory.clone(), rand::random());
    let identity = files.identity().unwrap_or(written_by);
    let mut writer = LogWriter::open(storage, SETTINGS, identity, seed, &loaded.recovered)
        .map_err(|error| error.to_string())?;
    writer.commit().map_err(|fault| fault.to_string())?;
    let mut work = LogWriterLoop::new(node.clone(), disk.clone(), files.directory.clone(), writer);
    work.commit_start(loaded.redone)?;
    work.begin_redo(identity)?;
    Ok(work)
}
