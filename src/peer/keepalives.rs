//! Sends and receives the keepalives of a node whose peers' thread is stalled
//! (docs/design/primary.md). They need a thread and connections of their own.

use super::forwarding::open;
use super::shared::PeerContext;
use headcount_net::Stream;
use headcount_node::Node;
use headcount_replication::KEEPALIVE_MS;
use headcount_replication::handshake::BusyNode;
use std::io;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::Notify;
use tokio::task::{JoinSet, LocalSet};
use tokio::time::{sleep, sleep_until, timeout};

const INTERVAL: Duration = Duration::from_millis(KEEPALIVE_MS);
/// Time without keepalives after which their receiver closes the connection.
const IDLE: Duration = Duration::from_secs(10);

/// The thread that sends keepalives. It ends when this value is dropped.
pub(crate) struct KeepaliveThread {
    stop: Arc<Notify>,
    thread: Option<JoinHandle<()>>,
}

impl KeepaliveThread {
    pub(crate) fn start(node: Arc<Node>) -> Option<KeepaliveThread> {
        let report = |error: io::Error| {
            tracing::error!(
                "Cannot send keepalives, so a long command can cause a failover: {error}"
            );
        };
        let stop = Arc::new(Notify::new());
        let stopped = stop.clone();
        let work = move || run(&node, &stopped).unwrap_or_else(report);
        let thread = std::thread::Builder::new().name("keepalives".to_owned()).spawn(work);
        Some(KeepaliveThread { stop, thread: Some(thread.map_err(report).ok()?) })
    }
}

impl Drop for KeepaliveThread {
    fn drop(&mut self) {
        self.stop.notify_one();
        if self.thread.take().is_some_and(|thread| thread.join().is_err()) {
            tracing::error!("The thread for keepalives panicked");
        }
    }
}

fn run(node: &Arc<Node>, stop: &Notify) -> io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    LocalSet::new().block_on(&runtime, async {
        tokio::select! {
            () = stop.notified() => {}
            () = send_during_stalls(node) => {}
        }
    });
    // A lookup of a name cannot be cancelled, and must not hold up the peers' thread.
    runtime.shutdown_background();
    Ok(())
}

async fn send_during_stalls(node: &Arc<Node>) {
    let Some(cluster) = &node.cluster else { return };
    let mut senders = JoinSet::new();
    loop {
        let now_ms = cluster.now().mono_ms;
        if !cluster.stalls.take_keepalive(now_ms) {
            senders.shutdown().await;
        } else if senders.is_empty() {
            // A member that is down may start meanwhile, and must not become a second primary.
            for address in cluster.stalls.addresses() {
                senders.spawn_local(send_to(node.clone(), address));
            }
        }
        sleep_until(cluster.instant(cluster.stalls.next_check_ms(now_ms)).into()).await;
    }
}

/// Sends keepalives until the task is cancelled. A peer that is stalled too answers a later dial.
async fn send_to(node: Arc<Node>, address: String) {
    loop {
        if let Ok(mut stream) = open(&node, &address, BusyNode(node.keyspace.me().node_id())).await
        {
            while stream.write_all(&[0]).await.is_ok() && stream.flush().await.is_ok() {
                sleep(INTERVAL).await;
            }
        }
        sleep(INTERVAL).await;
    }
}

/// Reports a peer's keepalives to the engine until they end. The handshake is the first of them.
pub(crate) async fn receive(shared: &PeerContext, BusyNode(peer): BusyNode, mut stream: Stream) {
    loop {
        shared.engine(|engine, now| engine.peers.receive_keepalive(peer, now));
        if !matches!(timeout(IDLE, stream.read(&mut [0; 256])).await, Ok(Ok(1..))) {
            return;
        }
    }
}
