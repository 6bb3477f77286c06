//! The serving threads. Each runs a single-threaded runtime, and serves a connection from the
//! moment the acceptor hands it over until it ends.

use super::connection;
use super::io_buffers::IoBuffers;
use super::link::{Executor, Links, ServedChannel, send_last_verdicts, settle_pops};
use super::scripts::ScriptRunner;
use super::transport::Transport;
use super::unused_memory;
use headcount_command::request::permission::log_in_by_certificate;
use headcount_config::Config;
use headcount_net::{Socket, Stream};
use headcount_node::clock::unix_ms;
use headcount_node::{CachedConfig, ClientHandle, NewClient, Node, OutcomeRelay, ThreadStats};
use headcount_replication::handshake::Forwarder;
use rustls::ServerConfig;
use std::cell::{Cell, RefCell};
use std::io;
use std::pin::pin;
use std::rc::{Rc, Weak};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};
use tokio::runtime::{self, LocalOptions};
use tokio::sync::{Semaphore, mpsc};
use tokio::task::JoinSet;
use tokio::time::timeout;

/// Number of accepted clients that may wait for a serving thread. Beyond it, the acceptor waits.
const INBOX_MAX: usize = 256;
/// Stack size of a serving thread. It runs short scripts too, and Lua's libraries recurse.
const STACK_BYTES: usize = 16 << 20;
/// Time that connections have to finish their current work when the server stops.
const SHUTDOWN_GRACE: Duration = Duration::from_secs(2);
/// The part of that time in which they go on with their pipelines. The rest is for the replies.
const LAST_BATCH: Duration = Duration::from_secs(1);

/// Time that a client has for its TLS handshake.
const TLS_HANDSHAKE: Duration = Duration::from_secs(10);

/// An accepted client on its way to the thread that will serve it.
pub(crate) struct AcceptedClient {
    pub(crate) socket: Socket,
    pub(crate) caller: ConnectionKind,
}

/// Who has opened a connection.
pub(crate) enum ConnectionKind {
    Client {
        registration: ClientRegistration,
        /// Present if the connection begins with a TLS handshake.
        tls: Option<Arc<ServerConfig>>,
    },
    /// Another node, as a link for the clients of one of its threads.
    Link(Forwarder),
}

/// The registration of a client with its node: in the list of clients, and for pub/sub, MONITOR and
/// tracking. Dropping the value removes the client from all of them, however the connection ends.
pub(crate) struct ClientRegistration {
    pub(crate) node: Arc<Node>,
    pub(crate) client: Arc<ClientHandle>,
}

impl ClientRegistration {
    /// Adds a client to the node's list, unless there are `maxclients` already.
    pub(crate) fn new(
        node: &Arc<Node>,
        thread_stats: &ThreadStats,
        client: NewClient,
    ) -> Option<ClientRegistration> {
        let max_clients = usize::try_from(node.config().maxclients).unwrap_or(usize::MAX);
        let Some(client) = node.clients.register(client, max_clients) else {
            thread_stats.refused_connection();
            return None;
        };
        thread_stats.accepted_connection();
        tracing::debug!("Accepted {}", client.addr);
        Some(ClientRegistration { node: node.clone(), client })
    }
}

impl Drop for ClientRegistration {
    fn drop(&mut self) {
        self.node.monitors.remove(self.client.id);
        self.node.stop_messages(&self.client);
        self.node.clients.remove(self.client.id);
    }
}

/// Counts a connection in its thread's load until it is dropped.
struct LoadGuard(Arc<AtomicUsize>);

impl LoadGuard {
    fn on(count: &Arc<AtomicUsize>) -> LoadGuard {
        count.fetch_add(1, Ordering::Relaxed);
        LoadGuard(count.clone())
    }
}

impl Drop for LoadGuard {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

pub(crate) struct Workers {
    workers: Vec<Worker>,
}

struct Worker {
    inbox: mpsc::Sender<(AcceptedClient, LoadGuard)>,
    /// Number of connections that the thread serves.
    load: Arc<AtomicUsize>,
    thread: JoinHandle<()>,
}

/// State that the connections of one thread share. They run one at a time, and none holds a
/// `RefCell` borrow across an `await`.
pub(crate) struct WorkerState {
    pub(crate) node: Arc<Node>,
    pub(crate) thread_stats: ThreadStats,
    pub(crate) config: RefCell<CachedConfig>,
    pub(crate) io_buffers: RefCell<IoBuffers>,
    pub(crate) scripts: ScriptRunner,
    pub(crate) links: Links,
    pub(crate) outcomes: OutcomeRelay,
    /// The queue of [`WorkerState::yield_in_turn`].
    turns: Semaphore,
    stopping_since: Cell<Option<Instant>>,
}

impl WorkerState {
    /// Creates the state of the calling thread, in whose runtime it starts a task.
    pub(crate) fn start(node: Arc<Node>, scripts: ScriptRunner) -> Rc<WorkerState> {
        let shared = Rc::new_cyclic(|shared| {
            let (thread_stats, links) =
                (node.stats.for_thread(), Links::new(node.clone(), executor(shared)));
            let (config, io_buffers, outcomes, stopping_since) = Default::default();
            WorkerState {
                node,
                thread_stats,
                config,
                io_buffers,
                scripts,
                links,
                outcomes,
                turns: Semaphore::new(1),
                stopping_since,
            }
        });
        if shared.node.cluster.is_some() {
            let shared = shared.clone();
            tokio::task::spawn_local(async move { shared.outcomes.run(&shared.node).await });
        }
        shared
    }

    /// Yields, and lets only one caller go on between two polls of the system. Each attempt to lock
    /// a script's keys stalls the thread for a moment, and a health check must not wait for all.
    pub(crate) async fn yield_in_turn(&self) {
        let _turn = self.turns.acquire().await;
        tokio::task::yield_now().await;
    }

    /// Whether the server stops so soon that a further batch might not be answered.
    pub(crate) fn is_too_late(&self) -> bool {
        self.stopping_since.get().is_some_and(|since| since.elapsed() >= LAST_BATCH)
    }

    /// Calls `read` with the current configuration, from the thread's cached copy.
    pub(crate) fn with_config<R>(&self, read: impl FnOnce(&Config) -> R) -> R {
        read(self.config.borrow_mut().get(&self.node.config))
    }
}

/// Returns the executor that serves a channel of a link like the connection of a client.
fn executor(shared: &Weak<WorkerState>) -> Executor {
    let shared = shared.clone();
    Rc::new(move |channel: ServedChannel| {
        let (shared, client) = (shared.upgrade(), channel.client().clone());
        Box::pin(async move {
            if let Some(shared) = shared {
                connection::serve(shared, Transport::Channel(channel), client).await;
            }
        })
    })
}

impl Workers {
    /// Starts as many threads as `io-threads` specifies.
    pub(crate) fn start(node: &Arc<Node>, scripts: &ScriptRunner) -> io::Result<Workers> {
        let count = thread_count(&node.config());
        let start = |number| Worker::start(number, node.clone(), scripts.clone());
        let workers = (0..count).map(start);
        Ok(Workers { workers: workers.collect::<io::Result<_>>()? })
    }

    pub(crate) fn len(&self) -> usize {
        self.workers.len()
    }

    /// Passes a client to the thread with the fewest connections.
    pub(crate) async fn hand_over(&self, accepted: AcceptedClient) {
        let load = |worker: &&Worker| worker.load.load(Ordering::Relaxed);
        // A thread that has panicked, which is logged, has no connections and so has the lowest
        // load.
        let running = self.workers.iter().filter(|worker| !worker.inbox.is_closed());
        if let Some(worker) = running.min_by_key(load) {
            let load = LoadGuard::on(&worker.load);
            // Sending fails if the thread panics meanwhile. The client's connection is then closed.
            let _ = worker.inbox.send((accepted, load)).await;
        }
    }

    /// Waits until all connections have ended. The caller must have requested the node's shutdown.
    pub(crate) fn join(self) {
        let threads: Vec<_> = self.workers.into_iter().map(|worker| worker.thread).collect();
        for thread in threads {
            if thread.join().is_err() {
                tracing::error!("A serving thread panicked");
            }
        }
    }
}

/// Returns the number of serving threads. The default is one less than there are cores, because the
/// kernel's network work, the timers and local clients need one too. On two cores, a second
/// thread cost 13 % more CPU per request without a pipeline, because threads slept and woke
/// twice as often.
pub(crate) fn thread_count(config: &Config) -> usize {
    match config.io_threads {
        0 => std::thread::available_parallelism().map_or(1, |cores| (cores.get() - 1).max(1)),
        count => count as usize,
    }
}

impl Worker {
    fn start(number: usize, node: Arc<Node>, scripts: ScriptRunner) -> io::Result<Worker> {
        let (sender, receiver) = mpsc::channel(INBOX_MAX);
        let load = Arc::new(AtomicUsize::new(0));
        let (started, has_started) = std::sync::mpsc::sync_channel(1);
        let work = move || {
            let mut builder = runtime::Builder::new_current_thread();
            let runtime = builder.enable_all().build_local(LocalOptions::default());
            let (runtime, result) =
                runtime.map_or_else(|e| (None, Err(e)), |it| (Some(it), Ok(())));
            // The starting thread waits for this message.
            let _ = started.send(result);
            if let Some(runtime) = runtime {
                runtime.block_on(serve(number, node, scripts, receiver));
            }
        };
        let builder = std::thread::Builder::new().name(format!("serve-{number}"));
        let thread = builder.stack_size(STACK_BYTES).spawn(work)?;
        has_started.recv().map_err(io::Error::other)??;
        Ok(Worker { inbox: sender, load, thread })
    }
}

/// Serves connections until the acceptor is dropped, then waits for them to finish.
async fn serve(
    number: usize,
    node: Arc<Node>,
    scripts: ScriptRunner,
    mut inbox: mpsc::Receiver<(AcceptedClient, LoadGuard)>,
) {
    let shared = WorkerState::start(Arc::clone(&node), scripts);
    if number == 0 {
        let shared = shared.clone();
        tokio::task::spawn_local(async move {
            settle_pops(&shared.node, &shared.links, &shared.outcomes).await
        });
    }
    let mut connections = JoinSet::new();
    let mut returning = pin!(unused_memory::keep_returning(&node.keyspace));
    loop {
        tokio::select! {
            never = &mut returning => match never {},
            next = inbox.recv() => match next {
                Some((accepted, load)) => {
                    connections.spawn_local(serve_client(shared.clone(), accepted, load));
                }
                None => break,
            },
            Some(ended) = connections.join_next() => report(ended),
        }
    }
    shared.stopping_since.set(Some(Instant::now()));
    let drained = tokio::time::timeout(SHUTDOWN_GRACE, async {
        while let Some(ended) = connections.join_next().await {
            report(ended);
        }
    });
    if drained.await.is_err() {
        tracing::warn!("Closing {} clients that did not finish in time", connections.len());
        connections.shutdown().await;
    }
    send_last_verdicts(&node, &shared.links).await;
}

async fn serve_client(shared: Rc<WorkerState>, accepted: AcceptedClient, _load: LoadGuard) {
    let AcceptedClient { socket, caller } = accepted;
    let (registration, tls) = match caller {
        ConnectionKind::Client { registration, tls } => (registration, tls),
        ConnectionKind::Link(origin) => {
            return match Stream::adopt(socket) {
                Ok(stream) => Box::pin(shared.links.serve(origin, stream)).await,
                Err(error) => tracing::warn!("Cannot serve node {:08x}: {error}", origin.node),
            };
        }
    };
    let client = registration.client.clone();
    let stream = match (Stream::adopt(socket), tls) {
        (Ok(stream), Some(tls)) => match timeout(TLS_HANDSHAKE, stream.accept_tls(tls)).await {
            Ok(Ok(stream)) => stream,
            Ok(Err(error)) => {
                return tracing::debug!("TLS handshake with {} failed: {error}", client.addr);
            }
            Err(_) => return tracing::debug!("No TLS handshake by {} in time", client.addr),
        },
        (Ok(stream), None) => stream,
        (Err(error), _) => return tracing::warn!("Cannot serve {}: {error}", client.addr),
    };
    let names = stream.certified_names(shared.node.config().tls.auth_clients_user);
    log_in_by_certificate(&shared.node, &client, &names, unix_ms());
    connection::serve(shared, Transport::Socket(stream), client).await;
}

fn report(ended: Result<(), tokio::task::JoinError>) {
    if let Err(error) = ended
        && error.is_panic()
    {
        tracing::error!("A connection ended by a panic: {error}");
    }
}
