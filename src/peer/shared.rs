//! What the tasks of the peer thread share. The tasks run one at a time, and none holds a borrow or
//! a lock across an `await`.

use super::outlets::Outlets;
use super::repeated_errors::RepeatedErrors;
use super::tunnels::CarriedTunnels;
use super::wire::ConnectionError;
use headcount_base::{MonoMs, NodeId};
use headcount_config::Config;
use headcount_node::clock::follow_clocks;
use headcount_node::{Cluster, InternalConnector, Node};
use headcount_replication::{
    ConnectionId, EncodedFrame, Greeting, InputFault, Now, ReplicationEngine,
};
use headcount_store::{DrainExtent, Keyspace, ScriptsBlocked};
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::SocketAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::Notify;

/// Maximum size of the frames that bypass the engine and wait for one connection.
const POSTS_BYTES: usize = 16 << 20;
/// Longest time for which a running script is waited for.
const SCRIPT: Duration = Duration::from_millis(100);
/// Longest time for which a script is waited for once one has taken longer than [`SCRIPT`], so that
/// the other connections have their turn too.
const SCRIPT_AGAIN: Duration = Duration::from_millis(1);
/// Size of the waiting journal records at which the disk thread writes them at once, rather than at
/// the end of the second.
const JOURNAL_BYTES: usize = 8 << 20;

/// What the tasks of the peer thread share.
pub(crate) struct PeerContext {
    pub(crate) node: Arc<Node>,
    /// Hands the connections of nodes that forward commands over to this node's server.
    pub(crate) connector: InternalConnector,
    pub(crate) cluster: Arc<Cluster>,
    /// The connections that the engine knows.
    connections: RefCell<BTreeMap<ConnectionId, Rc<ConnectionSignals>>>,
    last_connection: Cell<ConnectionId>,
    /// Addresses that are being dialled at this moment.
    pub(crate) dialling: RefCell<BTreeSet<String>>,
    /// The latest addresses of each name that has several. The engine dials each of them.
    pub(crate) latest_addresses: RefCell<BTreeMap<String, Vec<SocketAddr>>>,
    /// The tunnels that this node carries for other members.
    pub(crate) carried: CarriedTunnels,
    /// Set when the node leaves. A connection then ends once everything is written.
    pub(crate) leaving: Cell<bool>,
    /// Errors of the addresses that this node dials, and of its peers.
    pub(crate) repeated_errors: RefCell<RepeatedErrors>,
    /// Errors of connections whose peer has not been admitted, by address. They are kept apart, as
    /// many unauthenticated clients would push out the errors of its peers.
    unauthenticated: RefCell<RepeatedErrors>,
    /// Whether a long-running script kept the thread from the keys the last time.
    meets_script: Cell<bool>,
    pub(crate) outlets: Arc<Outlets>,
}

/// What [`PeerContext::follow_up`] follows.
#[derive(Clone, Copy)]
pub(crate) enum Cause {
    /// A tick, or a drain that takes its place.
    Tick,
    Frame,
    /// A frame that affects only the peer that has sent it.
    FrameAboutSender(NodeId),
}

/// What the task of a connection waits for.
#[derive(Default)]
pub(crate) struct ConnectionSignals {
    peer: NodeId,
    /// Whether this node has dialled the connection, and so sends on it.
    sends: bool,
    /// Notified when the engine may have something to send.
    pub(crate) wake: Arc<Notify>,
    close: Notify,
    /// Whether a newer connection waits until this one has been read to its end, and the signal
    /// for that.
    pub(crate) is_replaced: Cell<bool>,
    pub(crate) ended: Notify,
    /// Frames that bypass the engine (pub/sub and consensus messages) and wait to be sent.
    posts: RefCell<VecDeque<EncodedFrame>>,
    /// Size of the frames in `posts`.
    posts_bytes: Cell<usize>,
    reason: RefCell<Option<String>>,
}

impl ConnectionSignals {
    pub(crate) fn has_posts(&self) -> bool {
        !self.posts.borrow().is_empty()
    }

    /// The next frame to send of those that bypass the engine.
    pub(crate) fn next_post(&self) -> Option<EncodedFrame> {
        let frame = self.posts.borrow_mut().pop_front()?;
        self.posts_bytes.set(self.posts_bytes.get().saturating_sub(frame.len()));
        Some(frame)
    }

    /// Queues a frame that bypasses the engine. Returns false if too many are waiting.
    fn post(&self, frame: &EncodedFrame) -> bool {
        let bytes = self.posts_bytes.get() + frame.len();
        let fits = bytes <= POSTS_BYTES;
        if fits {
            self.posts.borrow_mut().push_back(frame.clone());
            self.posts_bytes.set(bytes);
            self.wake.notify_one();
        }
        fits
    }

    /// Returns when the connection has to be closed, with the reason.
    pub(crate) async fn closing(&self) -> String {
        self.close.notified().await;
        self.reason.borrow_mut().take().unwrap_or_default()
    }
}

impl PeerContext {
    pub(crate) fn new(
        node: Arc<Node>,
        cluster: Arc<Cluster>,
        connector: InternalConnector,
    ) -> Rc<PeerContext> {
        let outlets = Arc::new(Outlets::default());
        cluster.sender.get_or_init(|| outlets.clone());
        Rc::new(PeerContext {
            node,
            connector,
            cluster,
            connections: RefCell::default(),
            last_connection: Cell::default(),
            dialling: RefCell::default(),
            latest_addresses: RefCell::default(),
            carried: CarriedTunnels::default(),
            leaving: Cell::default(),
            repeated_errors: RefCell::default(),
            unauthenticated: RefCell::default(),
            meets_script: Cell::default(),
            outlets,
        })
    }

    /// Whether to log an error of a connection whose peer has not been admitted: it differs from
    /// the last one from that address, and unauthenticated clients have not caused too many lines.
    pub(crate) fn should_log_unauthenticated(
        &self,
        from: SocketAddr,
        kind: &'static str,
        what: &str,
    ) -> bool {
        let (from, mut unauthenticated) =
            (from.ip().to_string(), self.unauthenticated.borrow_mut());
        if !unauthenticated.is_new(&from, what) {
            return false;
        }
        let is_admitted = self.node.log_limits.peers.admits(kind);
        if !is_admitted {
            // If it is a configuration error, it occurs again, and is logged then.
            unauthenticated.clear(&from);
        }
        is_admitted
    }

    /// Records that a peer at this address was admitted.
    pub(crate) fn clear_unauthenticated(&self, from: SocketAddr) {
        self.unauthenticated.borrow_mut().clear(&from.ip().to_string());
    }

    /// Calls the engine for something that does not concern keys.
    pub(crate) fn engine<R>(&self, ask: impl FnOnce(&mut ReplicationEngine, Now) -> R) -> R {
        let mut engine = self.cluster.engine.lock();
        let answer = ask(&mut engine, self.cluster.now());
        self.outlets.replan(&engine);
        answer
    }

    /// Calls the engine for something that concerns keys. Meanwhile the caller [blocks
    /// scripts](PeerContext::block_scripts).
    pub(crate) fn engine_with_keys<R>(
        &self,
        _beside_scripts: &ScriptsBlocked<'_>,
        ask: impl FnOnce(&mut ReplicationEngine, &Keyspace, Now) -> R,
    ) -> R {
        let answer = self.engine(|engine, now| ask(engine, &self.node.keyspace, now));
        self.node.tracking.broadcast();
        answer
    }

    /// Keeps scripts from running, so that the engine can work on keys. Returns `None` if a script
    /// runs for too long. Peers are still sent heartbeats then, and everything that concerns keys
    /// waits.
    pub(crate) fn block_scripts(&self) -> Option<ScriptsBlocked<'_>> {
        let wait = if self.meets_script.get() { SCRIPT_AGAIN } else { SCRIPT };
        let beside_scripts = self.node.keyspace.locks.block_scripts_for(wait);
        self.meets_script.set(beside_scripts.is_none());
        beside_scripts
    }

    /// Has the engine do what is due, as far as that is possible while a script runs.
    pub(crate) fn tick(&self) {
        let keyspace = &self.node.keyspace;
        match self.block_scripts() {
            Some(beside) => self.engine_with_keys(&beside, |engine, keyspace, now| {
                engine.tick(keyspace, now);
                self.cluster.note_status(engine, keyspace, now);
            }),
            None => self.engine(|engine, now| engine.tick_beside_script(keyspace, now)),
        }
        self.engine(|engine, now| {
            follow_clocks(engine.peers.median_clock(now), engine.settings().clock_slack_ms());
        });
    }

    /// Sends what clients wait for, because their own thread could not. Returns false if a script
    /// is in the way.
    pub(crate) fn send_awaited(&self) -> bool {
        let Some(beside) = self.block_scripts() else { return false };
        self.outlets.set_planned(MonoMs::ZERO);
        self.outlets.send((&self.node, &self.cluster), beside, self.cluster.engine.lock());
        true
    }

    /// Wakes those that a tick or a frame may have given something to do: connections that have
    /// frames to send, clients that wait for confirmations, and the disk thread.
    pub(crate) fn follow_up(&self, cause: Cause) {
        let (connections, mut engine) = (self.connections.borrow(), self.cluster.engine.lock());
        let only = if let Cause::FrameAboutSender(peer) = cause { Some(peer) } else { None };
        let sending = connections.iter().filter(|(_, signals)| signals.sends);
        for (id, signals) in sending.filter(|(_, it)| only.is_none_or(|peer| it.peer == peer)) {
            let connection = match cause {
                Cause::Tick => engine.connection_with_frames(signals.peer),
                _ => connection_to_wake(&mut engine, signals.peer),
            };
            if connection == Some(*id) {
                signals.wake.notify_one();
            }
        }
        self.outlets.replan(&engine);
        if only.is_none() || engine.logs.journal_bytes() >= JOURNAL_BYTES {
            write_if_awaited(&self.node, &engine);
        }
        drop(engine);
        self.cluster.notify_confirmed();
    }

    /// Waits while the node is under back-pressure, because received data has yet to be written to
    /// disk.
    pub(crate) async fn room(&self) {
        if let Some(disk) = self.node.disk() {
            disk.room().await;
        }
    }

    /// A number for a new connection, which is later than all before.
    pub(crate) fn next_connection(&self) -> ConnectionId {
        self.last_connection.set(self.last_connection.get() + 1);
        self.last_connection.get()
    }

    /// Whether this node still sends to any peer.
    pub(crate) fn sends(&self) -> bool {
        self.connections.borrow().values().any(|signals| signals.sends)
    }

    /// Has every connection check whether there is something to send.
    pub(crate) fn wake_all(&self) {
        self.connections.borrow().values().for_each(|signals| signals.wake.notify_one());
    }

    /// Queues a frame that bypasses the engine on a connection. Returns false if too many are
    /// waiting, or the connection is gone.
    pub(crate) fn post(&self, connection: ConnectionId, frame: &EncodedFrame) -> bool {
        self.connections.borrow().get(&connection).is_some_and(|signals| signals.post(frame))
    }

    /// Has the task of a connection close it.
    pub(crate) fn close(&self, connection: ConnectionId, reason: String) {
        if let Some(signals) = self.connections.borrow().get(&connection) {
            signals.reason.replace(Some(reason));
            signals.close.notify_one();
        }
    }

    /// Has the task of a connection read it to its end, and returns its signals.
    pub(crate) fn replace(&self, connection: ConnectionId) -> Option<Rc<ConnectionSignals>> {
        self.close(connection, "a newer connection of the same peer".to_owned());
        self.connections.borrow().get(&connection).cloned().inspect(|it| it.is_replaced.set(true))
    }

    /// Has the tasks of all connections close them.
    pub(crate) fn close_all(&self, reason: &str) {
        let connections: Vec<ConnectionId> = self.connections.borrow().keys().copied().collect();
        connections.into_iter().for_each(|connection| self.close(connection, reason.to_owned()));
    }
}

/// The connection on which frames have to be sent to a peer now. Unless a tick has just run, they
/// may wait for the peer's next acknowledgement.
pub(crate) fn connection_to_wake(
    engine: &mut ReplicationEngine,
    peer: NodeId,
) -> Option<ConnectionId> {
    engine.connection_with_frames(peer).filter(|_| !engine.peers.defer_frames(peer))
}

/// Drains the writes so far. Returns false, and does nothing, if they need a tick. No script may
/// run.
pub(crate) fn drain_without_tick(
    node: &Node,
    cluster: &Cluster,
    engine: &mut ReplicationEngine,
    now: Now,
) -> bool {
    let (keyspace, tick_ms) = (&node.keyspace, engine.settings().tick_ms);
    let is_lone = now.mono_ms < engine.next_wake_ms()
        && !engine.logs.is_under_back_pressure()
        && engine.ticks.begin_lone_drain(&keyspace.written, tick_ms, now);
    if is_lone {
        cluster.limit_written.lower();
        cluster.update_written.lower();
        engine.flush(keyspace, DrainExtent::Whole, now);
        // Only a tick comes back for keys that the drain has left.
        if keyspace.has_dirty() && !keyspace.written.is_raised() {
            cluster.wake.notify_one();
        }
    }
    is_lone
}

/// Has the disk thread write its records if peers wait for them, or before too many accumulate.
pub(crate) fn write_if_awaited(node: &Node, engine: &ReplicationEngine) {
    if let Some(disk) = node.disk()
        && (engine.wants_sync() || engine.logs.journal_bytes() >= JOURNAL_BYTES)
    {
        disk.request_write();
    }
}

/// Why a connection is closed whose peer has proven a secret that is no longer valid.
pub(crate) const SECRET_CHANGED: &str = "cluster-secret has changed";

/// A connection that has lasted this long counts as healthy, whatever has ended it.
const STEADY: Duration = Duration::from_secs(10);
/// How often the end of a connection is logged for the same reason.
const REPEATS: u32 = 3;

/// A connection that the engine knows, for as long as this value lives.
pub(crate) struct PeerConnection {
    /// What the log messages about the connection begin with.
    pub(crate) title: String,
    begun: Instant,
    pub(crate) shared: Rc<PeerContext>,
    pub(crate) id: ConnectionId,
    /// The peer's node id.
    pub(crate) peer: NodeId,
    pub(crate) signals: Rc<ConnectionSignals>,
}

impl PeerConnection {
    /// Registers a connection that the engine has just admitted. `sends` means that this node has
    /// dialled it. `config` is the configuration whose secret the peer has proven.
    pub(crate) fn new(
        shared: Rc<PeerContext>,
        (id, peer): (ConnectionId, NodeId),
        sends: bool,
        title: String,
        config: &Config,
    ) -> PeerConnection {
        let signals = Rc::new(ConnectionSignals { peer, sends, ..ConnectionSignals::default() });
        shared.connections.borrow_mut().insert(id, signals.clone());
        match sends {
            true => shared.node.open_pairing(peer, id, signals.wake.clone()),
            false => shared.node.interrupt_pairing(peer),
        }
        if shared.node.config().cluster_secret != config.cluster_secret {
            shared.close(id, SECRET_CHANGED.to_owned());
        }
        PeerConnection { title, begun: Instant::now(), shared, id, peer, signals }
    }

    /// Registers a connection that this node has dialled.
    pub(crate) fn dialled(
        shared: Rc<PeerContext>,
        id: ConnectionId,
        peer: &Greeting,
        config: &Config,
    ) -> PeerConnection {
        let title = format!("To peer {:08x} ({})", peer.node, peer.address.escape_debug());
        PeerConnection::new(shared, (id, peer.node), true, title, config)
    }

    /// Logs that the connection is open.
    pub(crate) fn log_connected(&self, more: &str) {
        if self.shared.repeated_errors.borrow().times(&self.title) >= REPEATS {
            tracing::debug!("{}: connected again{more}", self.title);
        } else {
            tracing::info!("{}: connected{more}", self.title);
        }
    }

    /// Logs why the connection has ended. If it ends again and again for the same reason, only the
    /// first few times are logged.
    pub(crate) fn log_disconnected(&self, reason: &ConnectionError) {
        let mut repeated_errors = self.shared.repeated_errors.borrow_mut();
        if self.begun.elapsed() >= STEADY {
            repeated_errors.clear(&self.title);
        }
        if matches!(reason, ConnectionError::Fault(InputFault::StampAhead)) {
            // The engine has logged this with the clocks, and logs when it is over.
            repeated_errors.note_told(&self.title, &reason.to_string());
        }
        if repeated_errors.note(&self.title, &reason.to_string()) <= REPEATS {
            tracing::info!("{}: disconnected: {reason}", self.title);
        } else {
            tracing::debug!("{}: disconnected again: {reason}", self.title);
        }
    }
}

impl Drop for PeerConnection {
    fn drop(&mut self) {
        self.shared.connections.borrow_mut().remove(&self.id);
        self.signals.ended.notify_one();
        match self.signals.sends {
            true => self.shared.node.close_pairing(self.peer, self.id),
            false => self.shared.node.interrupt_pairing(self.peer),
        }
        self.shared.engine(|engine, now| engine.closed(self.id, now));
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::settings::{NodeIdentity, settings};
    use headcount_base::UnixMs;
    use headcount_node::Disk;
    use headcount_replication::Arrival;
    use headcount_store::ChangeHistory;

    pub(crate) fn engine(node: NodeId, now: Now) -> ReplicationEngine {
        let address = format!("node-{node}:7000");
        let id = NodeIdentity { node, epoch: node.get(), incarnation: 1, address, survives: true };
        ReplicationEngine::new(settings(&Config::default(), id), 1, now)
    }

    /// The disk thread wakes by itself only once a second. Nodes that start together would answer
    /// `-LOADING` for that long, because a node tells a new member nothing before its log names it.
    #[test]
    fn a_new_member_wakes_the_disk_thread() {
        let now = Now::new(UnixMs::new(1), MonoMs::ZERO);
        let (mut mine, mut other) = (engine(NodeId::new(1), now), engine(NodeId::new(2), now));
        mine.logs.keep_journal();
        let keyspace = Keyspace::new(
            16,
            mine.membership.identity().replica(),
            ChangeHistory::Replicated,
            now.wall_ms.get(),
        );
        let cluster = Arc::new(Cluster::new(mine));
        let disk = Arc::new(Disk::without_files(cluster.clone()));
        let node = Node::new(Config::default(), keyspace, 1);
        node.set_disk(disk.clone());
        let shared = PeerContext::new(Arc::new(node), cluster, InternalConnector::new().0);
        let wakes_disk = || {
            shared.engine(|engine, _| write_if_awaited(&shared.node, engine));
            disk.wait_until(Instant::now())
        };
        let sync = || {
            shared.engine(|engine, now| {
                let group = engine.take_record_group(&shared.node.keyspace, now).expect("records");
                engine.note_durable(group.number);
            });
        };
        assert!(wakes_disk(), "the log does not name this node's epoch yet");
        sync();
        assert!(!wakes_disk());

        shared.engine(|engine, now| {
            let resume =
                other.accept(2, engine.greeting(), Arrival::Direct, now).expect("admission");
            engine.opened(2, "node-2:7000", other.greeting(), resume, now).expect("a connection");
        });
        assert!(wakes_disk(), "the log does not name the member yet");
        sync();
        assert!(!wakes_disk());
    }
}
