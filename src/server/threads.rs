//! Ends all threads at shutdown. A thread ends after those from which it receives data, so that
//! nothing is lost.
//!
//! Only the disk thread may take as long as it needs. Clients, scripts and peers that hang are
//! abandoned when their time is over, and end with the process. Waiting for them would be
//! worse: a service manager kills a process that does not end in time, and the log would lack
//! its last records.

use super::reconfigure::SharedDiskThread;
use super::scripts::ScriptThread;
use super::workers::Workers;
use super::{PidFile, ServeError};
use crate::consensus::ConsensusThread;
use headcount_http::HttpThread;
use headcount_node::Node;
use headcount_peer::PeerThread;
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::{Duration, Instant};

/// Total time for everything that may hang. Of this, connections use at most two seconds. Peers
/// that lag have further time.
const PATIENCE: Duration = Duration::from_secs(4);
/// Time for the disk thread if a script was abandoned. That script never releases its keys, so the
/// disk thread might wait for them for ever.
const PATIENCE_WITH_LOG: Duration = Duration::from_secs(2);

/// The threads that run when the server has to stop.
pub(crate) struct Threads {
    pub(crate) http: Option<HttpThread>,
    pub(crate) workers: Workers,
    pub(crate) script_thread: ScriptThread,
    /// The thread that decides on linearizable keys.
    pub(crate) consensus: Option<ConsensusThread>,
    pub(crate) peers: Option<PeerThread>,
    pub(crate) disk_thread: SharedDiskThread,
    /// The pid file, which is removed after everything is written.
    pub(crate) pidfile: Option<PidFile>,
}

impl Threads {
    /// Ends all threads. Fails if the server ended because its data could not be loaded, or some
    /// writes are not on disk.
    pub(crate) fn end(self, node: &Arc<Node>) -> Result<(), ServeError> {
        let Threads {
            http,
            workers,
            script_thread,
            consensus,
            peers,
            disk_thread,
            pidfile: _pidfile,
        } = self;
        let by = Instant::now() + PATIENCE;
        let is_http_over = http.is_none_or(|it| end_by(by, "HTTP clients", || it.stop()).is_some());
        let are_clients_gone = end_by(by, "clients", || workers.join()).is_some() && is_http_over;
        // While the other threads end, the disk thread already writes and syncs the changes that
        // were acknowledged to clients.
        if let Some(disk) = node.disk() {
            disk.request_sync();
        }
        let shared = node.clone();
        let is_script_over = end_by(by, "a script", move || script_thread.stop(&shared)).is_some();
        let agreed = consensus.map_or(Ok(true), |it| {
            end_by(by, "linearizable keys", || it.stop()).unwrap_or(Ok(false))
        });
        // Peers end after the clients, so that they receive all acknowledged writes.
        if let Some(peers) = peers {
            let ended = end_by(by + PeerThread::time_to_stop(node), "peers", || peers.stop());
            if ended.is_some()
                && are_clients_gone
                && is_script_over
                && let Some(cluster) = &node.cluster
            {
                let engine = &mut *cluster.engine.lock();
                engine.membership.close_epoch(&engine.logs);
            }
        }
        let disk_thread = disk_thread.lock().take();
        let is_written = disk_thread.is_none_or(|disk_thread| match is_script_over {
            true => disk_thread.stop(),
            false => end_by(Instant::now() + PATIENCE_WITH_LOG, "the log", || disk_thread.stop())
                .unwrap_or(false),
        });
        let is_agreed = agreed?;
        match node.disk().and_then(|disk| disk.loading_error()) {
            Some(why) => Err(ServeError::LoadGuard(why)),
            None if !is_written || !is_agreed => Err(ServeError::NotWritten),
            None => Ok(()),
        }
    }
}

/// Runs `work` on a thread of its own, and waits for it until `by`. If it takes longer, it is
/// abandoned, and the result is `None`.
fn end_by<T: Send + 'static>(
    by: Instant,
    what: &str,
    work: impl FnOnce() -> T + Send + 'static,
) -> Option<T> {
    let (done, ended) = mpsc::sync_channel(1);
    let run = move || {
        // Sending fails if the caller has stopped waiting.
        let _ = done.send(work());
    };
    let spawned = thread::Builder::new().name("ending".to_owned()).spawn(run);
    let result = spawned
        .ok()
        .and_then(|_| ended.recv_timeout(by.saturating_duration_since(Instant::now())).ok());
    if result.is_none() {
        tracing::warn!("Shutting down without waiting any longer for {what}");
    }
    result
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_thread_that_hangs_is_abandoned() {
        let soon = Instant::now() + Duration::from_millis(20);
        assert_eq!(end_by(soon, "a test", || thread::sleep(Duration::from_secs(60))), None);
        assert_eq!(end_by(Instant::now() + PATIENCE, "a test", || 1), Some(1));
    }
}
