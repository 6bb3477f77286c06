//! The thread that runs the connections to peers, from the first to the last.

use super::farewell::{CONFIRMATION, Farewell, OwnData, RESCUE};
use super::listener::{PeerListener, is_denied};
use super::shared::PeerContext;
use super::ticker::Ticker;
use super::wire::turn_away;
use super::{consensus, dial, incoming, posts, tunnels};
use headcount_config::Config;
use headcount_net::tcp::BindError;
use headcount_node::{InternalConnector, Node};
use headcount_replication::PeerRefusal;
use headcount_store::{DrainExtent, allocator};
use std::io;
use std::net::SocketAddr;
use std::rc::Rc;
use std::sync::{Arc, mpsc};
use std::thread::JoinHandle;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::runtime::{self, LocalOptions, LocalRuntime};
use tokio::sync::Notify;
use tokio::task::{JoinError, JoinSet, yield_now};
use tokio::time::{Instant, timeout};

/// How long the last frames have to leave, once the peers have confirmed all writes.
const LEAVE: Duration = Duration::from_millis(500);
/// How long the primary has to confirm the commands that need this node's vote.
const VOTE: Duration = Duration::from_secs(2);
/// How long other members have to move their tunnels to another relay.
const TUNNELS: Duration = Duration::from_secs(3);

/// Why the connections to peers cannot be started.
#[derive(Debug, thiserror::Error)]
pub enum PeerError {
    #[error(transparent)]
    Bind(#[from] BindError),
    #[error("Cannot start the peers' thread: {0}")]
    Io(#[from] io::Error),
}

/// A handle of the thread that runs the connections to peers.
pub struct PeerThread {
    stop: Arc<Notify>,
    thread: JoinHandle<()>,
}

impl PeerThread {
    /// Begins to listen for peers and to dial them; `None` for a node that is not in a cluster.
    /// `connector` leads to this node's server.
    pub fn start(
        node: &Arc<Node>,
        connector: InternalConnector,
    ) -> Result<Option<PeerThread>, PeerError> {
        let Some(cluster) = node.cluster.clone() else { return Ok(None) };
        let (node, stop) = (node.clone(), Arc::new(Notify::new()));
        let stopped = stop.clone();
        let (started, start) = mpsc::sync_channel(1);
        let work = move || match open(&node.config()) {
            Ok((runtime, listener)) => {
                // The thread that has started this one waits for the result.
                let _ = started.send(Ok(()));
                // Nothing is sent to peers before the node has read its identity from the log.
                if let Some(disk) = node.disk()
                    && !runtime.block_on(disk.loaded())
                {
                    return;
                }
                let shared = PeerContext::new(node, cluster, connector);
                // As the runtime's main future, the loop would cost a system call for each wake-up.
                let tasks = async move { PeerTasks::new(shared, listener).run(&stopped).await };
                if let Err(error) = runtime.block_on(runtime.spawn_local(tasks))
                    && let Ok(panic) = error.try_into_panic()
                {
                    std::panic::resume_unwind(panic);
                }
            }
            Err(error) => {
                let _ = started.send(Err(error));
            }
        };
        let thread = std::thread::Builder::new().name("peers".to_owned()).spawn(work)?;
        start.recv().map_err(io::Error::other)??;
        Ok(Some(PeerThread { stop, thread }))
    }

    /// How long a primary that stops may take to send its last writes to its successor.
    pub fn time_to_hand_over(config: &Config) -> Duration {
        if config.needs_primary() { CONFIRMATION } else { Duration::ZERO }
    }

    /// How long [`PeerThread::stop`] may wait for peers that lag.
    pub fn time_to_stop(node: &Node) -> Duration {
        if node.disk().is_some() { CONFIRMATION } else { RESCUE }
    }

    /// Tells the peers that this node stops, and returns when all connections are closed.
    pub fn stop(self) {
        self.stop.notify_one();
        if self.thread.join().is_err() {
            tracing::error!("The peers' thread panicked");
        }
    }
}

/// Creates the runtime of the thread, and the listeners in it.
fn open(config: &Config) -> Result<(LocalRuntime, PeerListener), PeerError> {
    let runtime =
        runtime::Builder::new_current_thread().enable_all().build_local(LocalOptions::default())?;
    let listener = {
        let _inside = runtime.enter();
        PeerListener::open(config)?
    };
    Ok((runtime, listener))
}

/// What the thread owns while it runs.
struct PeerTasks {
    shared: Rc<PeerContext>,
    listener: PeerListener,
    ticker: Ticker,
    tasks: JoinSet<()>,
}

impl PeerTasks {
    fn new(shared: Rc<PeerContext>, listener: PeerListener) -> PeerTasks {
        super::sources::load(&shared);
        let ticker = Ticker::new(shared.clone());
        PeerTasks { shared, listener, ticker, tasks: JoinSet::new() }
    }

    async fn run(mut self, stop: &Notify) {
        loop {
            tokio::select! {
                () = stop.notified() => break,
                () = self.ticker.due() => {
                    self.tick();
                    // The connections get their turn even if the next tick is due already.
                    yield_now().await;
                }
                () = self.shared.cluster.posts.queued.notified() => posts::send(&self.shared),
                () = consensus::waiting(self.shared.node.consensus.as_deref()) => consensus::send(&self.shared),
                accepted = self.listener.accept() => {
                    self.welcome(accepted);
                    // Handshakes make progress between two accepted connections, however many wait.
                    yield_now().await;
                }
                Some(ended) = self.tasks.join_next() => report(ended),
            }
        }
        self.leave().await;
    }

    fn tick(&mut self) {
        if allocator::take_purge_request() {
            allocator::purge();
        }
        let (dials, due_tunnels) = self.ticker.tick();
        for dial in dials {
            self.tasks.spawn_local(dial::dial(self.shared.clone(), dial.address));
        }
        for tunnel in due_tunnels {
            self.tasks.spawn_local(tunnels::dial(self.shared.clone(), tunnel));
        }
    }

    fn welcome(&mut self, accepted: io::Result<(TcpStream, SocketAddr)>) {
        match accepted {
            Ok((stream, from)) if is_denied(from, &self.ticker.applied, &self.shared) => {
                turn_away(stream, &PeerRefusal::Protected);
            }
            Ok(accepted) => {
                let pending = self.listener.admit(accepted, &self.shared);
                self.tasks.spawn_local(incoming::serve(self.shared.clone(), pending));
            }
            Err(error) => self.listener.trouble(&error, &self.shared),
        }
    }

    /// Waits until the peers have this node's writes, and tells them that it stops.
    async fn leave(mut self) {
        let shared = self.shared.clone();
        let is_hurried = shared.node.shutdown.requested().is_some_and(|request| request.now);
        let survives = shared.engine(|engine, _| engine.settings().survives);
        match shared.block_scripts() {
            Some(beside) => shared.engine_with_keys(&beside, |engine, keyspace, now| {
                engine.flush(keyspace, DrainExtent::Whole, now);
            }),
            // A script is still running, and the peers miss what it did.
            None => shared.tick(),
        }
        shared.engine(|engine, now| engine.leadership.stop_voting(now));
        shared.wake_all();
        shared.cluster.await_peers();
        if !is_hurried {
            self.await_confirmations(survives).await;
        }
        self.listener.close();
        // A node with a disk comes back as the same incarnation, unless it was told to leave.
        if (!survives || !shared.node.is_linearizable_voter())
            && let Some(beside) = shared.block_scripts()
        {
            shared.engine_with_keys(&beside, |engine, keyspace, now| match survives {
                true => engine.leave_if_prepared(keyspace, now),
                false => engine.leave(keyspace, now),
            });
        }
        shared.leaving.set(true);
        shared.wake_all();
        let sent = async { while shared.sends() && self.tasks.join_next().await.is_some() {} };
        // A peer that misses the last frames notices that the connections have closed.
        let _ = timeout(if is_hurried { Duration::ZERO } else { LEAVE }, sent).await;
        self.tasks.shutdown().await;
    }

    async fn await_confirmations(&mut self, survives: bool) {
        let (shared, began) = (self.shared.clone(), Instant::now());
        let mut wait = Farewell::new(match (survives, shared.node.is_loading()) {
            (true, _) => OwnData::OnDisk,
            (false, false) => OwnData::InMemory,
            (false, true) => OwnData::Lacking,
        });
        let status = || shared.engine(|engine, now| engine.status(now));
        let has_vote = || shared.engine(|engine, _| engine.leadership.has_vote());
        while wait.waits(&status(), began.elapsed())
            || has_vote() && began.elapsed() < VOTE
            || !shared.carried.is_empty() && began.elapsed() < TUNNELS
        {
            // A confirmation does not make a tick due.
            tokio::select! {
                () = self.ticker.due() => yield_now().await,
                () = shared.cluster.confirmed.notified() => {}
                accepted = self.listener.accept() => self.welcome(accepted),
                Some(ended) = self.tasks.join_next() => report(ended),
            }
            self.tick();
        }
        if let Some(outcome) = wait.outcome(&status()) {
            tracing::warn!("Stopped before all peers had this node's last writes. {outcome}");
        }
    }
}

fn report(ended: Result<(), JoinError>) {
    if let Err(error) = ended
        && error.is_panic()
    {
        tracing::error!("A connection to a peer ended by a panic: {error}");
    }
}
