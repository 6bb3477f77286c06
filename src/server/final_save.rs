//! The snapshot that a server saves before it stops: for lack of a log, or for `dump.rdb`.
//!
//! Clients are served until the snapshot is written, and the writes that it misses are
//! logged. If saving fails, the server keeps running, as Redis does.

use headcount_config::OnSignal;
use headcount_node::{Node, ShutdownRequest};
use std::sync::Arc;
use tokio::task::JoinSet;

/// Saves the data if necessary, and then stops the server.
#[derive(Default)]
pub(crate) struct FinalSave {
    saving: JoinSet<()>,
}

impl FinalSave {
    /// Handles a signal like SHUTDOWN with the modifiers of `shutdown-on-sigint` or
    /// `shutdown-on-sigterm`. A second SIGINT stops the server without the snapshot.
    pub(crate) fn handle_signal(&mut self, node: &Arc<Node>, signal: &str) {
        let (on, is_interrupt) = (node.config().shutdown_on, signal == "SIGINT");
        let OnSignal { save, nosave, now, force, .. } =
            if is_interrupt { on.sigint } else { on.sigterm };
        let request = ShutdownRequest { now, force, ..ShutdownRequest::default() };
        if !node.saves_at_end(save, nosave) {
            node.shutdown.request(request);
        } else if !self.is_saving() {
            self.begin(node, request);
        } else if is_interrupt {
            tracing::warn!("SIGINT again: exiting without the snapshot");
            node.shutdown.request(ShutdownRequest { force: true, ..request });
        }
    }

    fn is_saving(&mut self) -> bool {
        while self.saving.try_join_next().is_some() {}
        !self.saving.is_empty()
    }

    /// Begins to save the data. The server then stops; if saving has failed, only with `force`.
    pub(crate) fn begin(&mut self, node: &Arc<Node>, request: ShutdownRequest) {
        if self.is_saving() {
            return;
        }
        let node = node.clone();
        self.saving.spawn_local(async move {
            tracing::info!("Saving the final snapshot before exiting");
            let is_saved = match node.disk() {
                Some(disk) if disk.is_logging() => {
                    disk.snapshots.want_rdb();
                    let number = disk.snapshots.request_another();
                    disk.request_write();
                    disk.snapshots.done(number).await && disk.close().await
                }
                Some(disk) => disk.close().await,
                None => true,
            };
            if is_saved || request.force {
                node.shutdown.request(request);
            } else {
                tracing::error!(
                    "Cannot save the data, so the server keeps running. SHUTDOWN NOSAVE stops it without saving"
                );
                node.shutdown.refuse();
            }
        });
    }
}
