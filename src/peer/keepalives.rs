//! Sends and receives the keepalives of a node whose peers' thread is stalled
//! (docs/design/primary.md). They need a thread and connections of their own.

use super::forwarding::open;
use super::shared::PeerContext;
use headcount_net::Stream;
use headcount_node::{Cluster, Node};
use headcount_replication::KEEPALIVE_MS;
use headcount_replication::handshake::BusyNode;
use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Waker};
use std::thread::{JoinHandle, park_timeout};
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
        let Some(thread) = self.thread.take() else { return };
        thread.thread().unpark();
        if thread.join().is_err() {
            tracing::error!("The thread for keepalives panicked");
        }
    }
}

fn run(node: &Arc<Node>, stop: &Notify) -> io::Result<()> {
    let Some(cluster) = &node.cluster else { return Ok(()) };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let mut stopped = pin!(stop.notified());
    while stopped.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending() {
        let now_ms = cluster.mono_ms();
        if !cluster.stalls.take_keepalive(now_ms) {
            // A timer of the runtime would wake the thread twice for a wait of this length.
            park_timeout(Duration::from_millis(cluster.stalls.next_check_ms(now_ms).since(now_ms)));
            continue;
        }
        let is_stopped = LocalSet::new().block_on(&runtime, async {
            tokio::select! {
                () = &mut stopped => true,
                () = send_during_stall(node, cluster) => false,
            }
        });
        if is_stopped {
            break;
        }
    }
    // A lookup of a name cannot be cancelled, and must not hold up the peers' thread.
    runtime.shutdown_background();
    Ok(())
}

async fn send_during_stall(node: &Arc<Node>, cluster: &Cluster) {
    let (mut senders, mut now_ms) = (JoinSet::new(), cluster.mono_ms());
    while cluster.stalls.take_keepalive(now_ms) {
        if senders.is_empty() {
            // A member that is down may start meanwhile, and must not become a second primary.
            for address in cluster.stalls.addresses() {
                senders.spawn_local(send_to(node.clone(), address));
            }
        }
        sleep_until(cluster.instant(cluster.stalls.next_check_ms(now_ms)).into()).await;
        now_ms = cluster.mono_ms();
    }
    senders.shutdown().await;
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
