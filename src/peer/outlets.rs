//! Lets a serving thread send probes, requests for acknowledgements, and the writes of an idle
//! node. Waking the peers' thread for that would cost more than the sending does.
//!
//! While the task of a dialled connection has nothing to send, it leaves its buffer in the
//! connection's *outlet*. Another thread may then fill the buffer and write it, without waiting.
//! Whatever the socket does not take at once, and any error, is left to the task.

use super::outbox::WriteBuffer;
use super::shared::{connection_to_wake, drain_without_tick, write_if_awaited};
use bytes::Buf;
use headcount_base::{MonoMs, NodeId};
use headcount_net::Stream;
use headcount_node::{Cluster, DirectSender, Node};
use headcount_replication::{ConnectionId, Now, ReplicationEngine};
use headcount_store::ScriptsBlocked;
use parking_lot::{Mutex, MutexGuard};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll, Waker};
use tokio::io::AsyncWriteExt;
use tokio::sync::Notify;

/// The state of the peers' thread that serving threads use, too.
#[derive(Default)]
pub(crate) struct Outlets {
    /// This lock is taken after the engine's, and before that of a socket.
    of_connections: Mutex<BTreeMap<ConnectionId, Outlet>>,
    /// The time until which the ticker sleeps (monotonic ms), or 0 if it is going to ask the engine
    /// again. The engine's lock orders the accesses.
    planned_ms: AtomicU64,
    /// Notified when the engine has to be ticked before that time.
    pub(crate) replanned: Notify,
}

/// The sending side of a connection that this node has dialled.
struct Outlet {
    peer: NodeId,
    stream: Arc<Mutex<Stream>>,
    /// The connection's buffer, unless its task has taken it.
    outbox: Option<WriteBuffer>,
    /// Wakes the connection's task.
    wake: Arc<Notify>,
}

/// Keeps the outlet of a connection open until it is dropped.
pub(crate) struct OpenOutlet<'o> {
    outlets: &'o Outlets,
    id: ConnectionId,
}

impl Outlets {
    pub(crate) fn open(
        &self,
        (id, peer): (ConnectionId, NodeId),
        stream: Arc<Mutex<Stream>>,
        wake: Arc<Notify>,
    ) -> OpenOutlet<'_> {
        self.of_connections.lock().insert(id, Outlet { peer, stream, outbox: None, wake });
        OpenOutlet { outlets: self, id }
    }

    /// Records until when the ticker sleeps. Unless that time is 0, the caller holds the engine.
    pub(crate) fn set_planned(&self, at_ms: MonoMs) {
        self.planned_ms.store(at_ms.get(), Relaxed);
    }

    /// Wakes the ticker if a call of the engine has made a tick due earlier than planned.
    pub(crate) fn replan(&self, engine: &ReplicationEngine) {
        if engine.next_wake_ms().get() < self.planned_ms.load(Relaxed) {
            self.set_planned(MonoMs::ZERO);
            self.replanned.notify_one();
        }
    }

    /// Sends what clients wait for, which costs less than a tick.
    pub(crate) fn send(
        &self,
        (node, cluster): (&Node, &Cluster),
        beside_scripts: ScriptsBlocked<'_>,
        mut engine: MutexGuard<'_, ReplicationEngine>,
    ) {
        let now = cluster.now();
        let probed = engine.probe(&node.keyspace, now);
        let asks_all = engine.exchange_acks(&node.keyspace, now);
        drop(beside_scripts);
        let is_asked = |peer| asks_all || probed.contains(&peer);
        self.write((node, cluster), engine, is_asked, connection_to_wake, now);
    }

    /// Writes the frames that the engine has for some peers. `connection_of` returns the connection
    /// of a peer whose frames are due.
    fn write(
        &self,
        (node, cluster): (&Node, &Cluster),
        mut engine: MutexGuard<'_, ReplicationEngine>,
        is_wanted: impl Fn(NodeId) -> bool,
        connection_of: impl Fn(&mut ReplicationEngine, NodeId) -> Option<ConnectionId>,
        now: Now,
    ) {
        let mut outlets = self.of_connections.lock();
        let is_asked = |outlet: &Outlet| is_wanted(outlet.peer);
        for (id, outlet) in outlets.iter_mut().filter(|(_, outlet)| is_asked(outlet)) {
            if connection_of(&mut engine, outlet.peer) != Some(*id) {
                continue;
            }
            if let Some(outbox) = outlet.outbox.as_mut().filter(|it| !it.has_remaining()) {
                outbox.pull(&mut engine, (*id, outlet.peer));
                outbox.finish(&mut engine, *id, now);
            }
            if engine.connection_with_frames(outlet.peer) == Some(*id) {
                outlet.wake.notify_one();
            }
        }
        self.replan(&engine);
        write_if_awaited(node, &engine);
        drop(engine);
        outlets.values_mut().filter(|outlet| is_asked(outlet)).for_each(Outlet::write);
        drop(outlets);
        node.tracking.broadcast();
        cluster.notify_confirmed();
    }
}

impl DirectSender for Outlets {
    fn try_send(&self, node: &Node, cluster: &Cluster) -> bool {
        let Some(beside_scripts) = node.keyspace.locks.block_scripts_now() else { return false };
        let Some(engine) = cluster.engine.try_lock() else { return false };
        self.send((node, cluster), beside_scripts, engine);
        true
    }

    fn try_drain(&self, node: &Node, cluster: &Cluster) -> bool {
        let Some(beside_scripts) = node.keyspace.locks.block_scripts_now() else { return false };
        let Some(mut engine) = cluster.engine.try_lock() else { return false };
        let now = cluster.now();
        // The ticker goes on waiting for the next write, so this drain must not begin a pause.
        let is_idle = engine.ticks.is_rested(engine.settings().tick_ms, now);
        if !(is_idle && drain_without_tick(node, cluster, &mut engine, now)) {
            return false;
        }
        drop(beside_scripts);
        self.write(
            (node, cluster),
            engine,
            |_| true,
            |it, peer| it.connection_with_frames(peer),
            now,
        );
        true
    }
}

impl Outlet {
    /// Writes the buffer with one call, and wakes the connection's task if anything is left.
    fn write(&mut self) {
        let Some(outbox) = self.outbox.as_mut().filter(|it| it.has_remaining()) else { return };
        let mut stream = self.stream.lock();
        // The task does not wait for the socket now, so this takes the place of no other waker.
        let context = &mut Context::from_waker(Waker::noop());
        let written = std::pin::pin!(stream.write_buf(outbox)).poll(context);
        if !matches!(written, Poll::Ready(Ok(_))) || outbox.has_remaining() || stream.is_unflushed()
        {
            self.wake.notify_one();
        }
    }
}

impl OpenOutlet<'_> {
    /// Lends the buffer to other threads until `woken` is ready. They may leave bytes in it.
    pub(crate) async fn lend(&self, outbox: &mut WriteBuffer, woken: impl Future<Output = ()>) {
        if let Some(outlet) = self.outlets.of_connections.lock().get_mut(&self.id) {
            outlet.outbox = Some(std::mem::take(outbox));
        }
        woken.await;
        let mut outlets = self.outlets.of_connections.lock();
        if let Some(lent) = outlets.get_mut(&self.id).and_then(|outlet| outlet.outbox.take()) {
            *outbox = lent;
        }
    }
}

impl Drop for OpenOutlet<'_> {
    fn drop(&mut self) {
        self.outlets.of_connections.lock().remove(&self.id);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use headcount_replication::EncodedFrame;
    use std::pin::pin;
    use tokio::net::UnixStream;

    #[tokio::test]
    async fn the_task_is_woken_only_for_what_the_socket_has_not_taken() {
        let (near, _far) = UnixStream::pair().expect("two sockets");
        near.writable().await.expect("room");
        let (outlets, wake) = (Outlets::default(), Arc::new(Notify::new()));
        let stream = Arc::new(Mutex::new(Stream::Unix(near)));
        let open = outlets.open((1, NodeId::new(2)), stream, wake.clone());
        let send = |bytes: usize| {
            let mut all = outlets.of_connections.lock();
            let outlet = all.get_mut(&1).expect("an outlet");
            let frame = EncodedFrame::new(1, (0..bytes).map(|_| rand::random::<u8>()).collect());
            outlet.outbox.as_mut().expect("a lent buffer").push(&frame);
            outlet.write();
        };
        let mut outbox = WriteBuffer::default();
        {
            let mut lent = pin!(open.lend(&mut outbox, wake.notified()));
            let context = &mut Context::from_waker(Waker::noop());
            assert!(lent.as_mut().poll(context).is_pending());
            send(10);
            assert!(lent.as_mut().poll(context).is_pending());
            send(2 << 20);
            assert!(lent.poll(context).is_ready());
        }
        assert!(outbox.has_remaining());
        drop(open);
        assert!(outlets.of_connections.lock().is_empty());
    }
}
