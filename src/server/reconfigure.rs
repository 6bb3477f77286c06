//! Applies configuration changes to sockets, the log, and the disk thread.

use super::listening::Listening;
use super::open_files;
use headcount_config::{Config, LogOutput};
use headcount_disk::{DataFiles, DiskThread};
use headcount_node::{CannotListen, Node, Reconfigure};
use headcount_peer::make_standalone_cluster;
use parking_lot::Mutex;
use std::sync::{Arc, Weak};

/// The parts of the running server that CONFIG SET can change.
pub(crate) struct Server<F> {
    listening: Arc<Listening>,
    change_log: F,
    /// Weak, because the node owns this server.
    node: Weak<Node>,
    disk_thread: SharedDiskThread,
}

/// The disk thread, which may also start while the server runs.
pub(crate) type SharedDiskThread = Arc<Mutex<Option<DiskThread>>>;

impl<F> Server<F> {
    pub(crate) fn new(
        listening: Arc<Listening>,
        change_log: F,
        node: &Arc<Node>,
        disk_thread: SharedDiskThread,
    ) -> Server<F> {
        Server { listening, change_log, node: Arc::downgrade(node), disk_thread }
    }
}

impl<F: Fn(&LogOutput) + Send + Sync> Reconfigure for Server<F> {
    fn listen(&self, config: &Config) -> Result<(), CannotListen> {
        match self.listening.rebind_tcp(config) {
            Ok(()) => {
                tracing::info!("Listening on {}", self.listening.addresses().join(", "));
                Ok(())
            }
            Err(error) => {
                tracing::warn!("{error}. The server keeps its old addresses");
                Err(CannotListen)
            }
        }
    }

    fn max_possible_clients(&self, config: &Config) -> u32 {
        open_files::max_possible_clients(config, headcount_system::open_files_limit())
    }

    fn change_log(&self, log: &LogOutput) {
        (self.change_log)(log);
    }

    fn start_persistence(&self, config: &Config) -> Result<(), String> {
        let Some(node) = self.node.upgrade() else { return Ok(()) };
        let mut disk_thread = self.disk_thread.lock();
        if disk_thread.is_none()
            && let Some(files) = DataFiles::open(config).map_err(|error| error.to_string())?
        {
            let alone = || Arc::new(make_standalone_cluster(config, node.keyspace.me()));
            let cluster = node.cluster.clone().unwrap_or_else(alone);
            let begun = DiskThread::begin(&node, cluster, files);
            *disk_thread = Some(begun.map_err(|error| error.to_string())?);
        }
        Ok(())
    }
}
