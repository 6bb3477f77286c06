//! The server: sockets, threads, timers, and how they start and stop.
//!
//! The calling thread accepts clients, handles signals and runs timers; see `acceptor`, `signals`
//! and `timers`. Serving threads own the connections; see `workers` and `connection`.
#![warn(unreachable_pub)]

mod acceptor;
mod beat;
mod connection;
mod consensus;
mod events;
mod final_save;
mod http_clients;
mod io_buffers;
mod link;
mod listeners;
mod listening;
mod log_file;
pub mod logging;
pub mod open_files;
mod output;
mod reconfigure;
mod recording;
mod requests;
mod scripts;
mod signals;
mod supervisor;
mod syslog;
mod threads;
mod timers;
mod transport;
mod unix_socket;
mod unused_memory;
mod workers;

pub use consensus::make_consensus;
pub(crate) use listeners::ListenError;
pub use supervisor::Supervisor;

use acceptor::Acceptor;
use consensus::{ConsensusError, ConsensusThread};
use final_save::FinalSave;
use headcount_config::{AppendFsync, Config, LogOutput, MaxmemoryPolicy};
use headcount_disk::{DataFiles, DiskThread};
use headcount_http::{HttpError, HttpThread};
use headcount_net::TlsError;
use headcount_node::{InternalConnector, Node};
use headcount_peer::{PeerError, PeerThread};
use listeners::Listeners;
use listening::Listening;
use parking_lot::Mutex;
use reconfigure::Server;
use scripts::ScriptThread;
use signals::{Received, Signals};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::sync::Arc;
use threads::Threads;
use tokio::runtime;
use tokio::task::JoinSet;
use workers::Workers;

/// Why the server did not start, or did not stop cleanly.
#[derive(Debug, thiserror::Error)]
pub enum ServeError {
    #[error(transparent)]
    Listen(#[from] ListenError),
    #[error(transparent)]
    Peers(#[from] PeerError),
    #[error(transparent)]
    Http(#[from] HttpError),
    #[error(transparent)]
    Consensus(#[from] ConsensusError),
    #[error("port and cluster-port are both {0}: clients and peers need a port each")]
    OnePort(u16),
    #[error("Failed to configure TLS: {0}")]
    Tls(#[from] TlsError),
    #[error("Cannot load the data: {0}")]
    LoadGuard(String),
    #[error("The last writes could not be saved; see the server's log")]
    NotWritten,
    #[error("Cannot start: {0}")]
    Io(#[from] io::Error),
}

/// Serves `node` until a signal or SHUTDOWN ends it. `change_log` is called when CONFIG SET has
/// changed the level or the format.
///
/// # Errors
/// Fails if the server cannot listen, start threads or load its data, or has not saved it.
pub fn serve(
    node: &Arc<Node>,
    files: Option<DataFiles>,
    change_log: impl Fn(&LogOutput) + Send + Sync + 'static,
) -> Result<(), ServeError> {
    tracing::info!("Headcount {}, pid {}", env!("CARGO_PKG_VERSION"), std::process::id());
    let runtime = runtime::Builder::new_current_thread().enable_all().build()?;
    let tasks = tokio::task::LocalSet::new();
    let threads = tasks.block_on(&runtime, control(node, files, change_log))?;
    let ended = threads.end(node);
    // Dropping the runtime would wait until deferred memory is freed.
    runtime.shutdown_background();
    ended
}

/// Runs acceptor, timers and signals until the server has to stop. Returns the other threads.
async fn control(
    node: &Arc<Node>,
    files: Option<DataFiles>,
    change_log: impl Fn(&LogOutput) + Send + Sync + 'static,
) -> Result<Threads, ServeError> {
    let config = node.config();
    let mut signals = Signals::install()?;
    if config.port != 0 && config.port == config.cluster_port {
        return Err(ServeError::OnePort(config.port));
    }
    node.tls.load(&config)?;
    let listeners = Listeners::bind(&config)?;
    let pidfile = config.process.pidfile.clone().map(PidFile::write);
    let consensus = ConsensusThread::start(node, &peer_address(node))?;
    let (connector, internal) = InternalConnector::new();
    let peers = PeerThread::start(node, connector)?;
    let disk_thread = Arc::new(Mutex::new(DiskThread::start(node, files)?));
    let (script_thread, scripts) = ScriptThread::start(node)?;
    let workers = Workers::start(node, &scripts)?;
    let http = HttpThread::start(node, |node| http_clients::connector(node, scripts))?;
    let listening = Arc::new(Listening::new(listeners));
    announce(&listening, &workers, node);
    node.set_server(Server::new(listening.clone(), change_log, node, disk_thread.clone()));
    let mut acceptor = Acceptor::new(node.clone(), listening.clone(), internal, workers);
    let mut timers = timers::start(node);
    let supervisor = Supervisor::find(config.process.supervised);
    let mut notifying = JoinSet::new();
    if let Some(supervisor) = supervisor {
        notifying.spawn_local(supervisor.notify_when_ready(node.clone()));
    }
    let mut final_save = FinalSave::default();
    loop {
        tokio::select! {
            () = acceptor.accept_next() => {}
            received = signals.next() => handle_signal(node, &mut final_save, received),
            request = node.shutdown.next_save_request() => final_save.begin(node, request),
            _ = node.shutdown.wait() => break,
            Some(ended) = timers.join_next() => {
                tracing::error!("A periodic task has ended. This is a bug: {ended:?}");
            }
        }
    }
    tracing::info!("Shutting down");
    if let Some(supervisor) = supervisor {
        supervisor.notify_stopping();
    }
    node.scripts.running.begin_shutdown();
    // This comes before clients are disconnected, because cluster clients then ask another node
    // where to reconnect.
    if let Some(cluster) = &node.cluster {
        cluster.end_service();
    }
    timers.shutdown().await;
    listening.close();
    // Connections that wait for input have to notice the shutdown.
    node.clients.all().iter().for_each(|client| client.wake.notify_one());
    let workers = acceptor.workers;
    Ok(Threads { http, workers, script_thread, consensus, peers, disk_thread, pidfile })
}

/// The address at which peers reach this node; empty if it has none.
fn peer_address(node: &Node) -> String {
    let cluster = node.cluster.as_ref();
    cluster.map(|cluster| cluster.engine.lock().settings().address.clone()).unwrap_or_default()
}

fn handle_signal(node: &Arc<Node>, final_save: &mut FinalSave, received: Received) {
    let (Received::Shutdown(signal) | Received::Logged(signal)) = received;
    tracing::info!("Received {signal}");
    if let Received::Shutdown(signal) = received {
        final_save.handle_signal(node, signal);
    }
}

/// Logs at startup where the data is saved, and which clients have access.
fn announce(listening: &Listening, workers: &Workers, node: &Node) {
    let config = node.config();
    match config.keeps_data() {
        true => tracing::info!("{}", durability(&config)),
        false => tracing::warn!(
            "The data is kept in memory only, and is lost when the server stops. `appendonly yes` saves it"
        ),
    }
    if config.cluster_port != 0 && config.maxmemory_policy != MaxmemoryPolicy::NoEviction {
        let policy = config.maxmemory_policy.name();
        tracing::warn!("maxmemory-policy {policy} has no effect in a cluster: nothing is evicted");
    }
    if !config.inert.values.is_empty() {
        let names: Vec<_> = config.inert.values.keys().copied().collect();
        tracing::info!("These directives have no effect: {}", names.join(", "));
    }
    let needs_no_password = node.access.default_account().user().needs_no_password();
    match (needs_no_password, config.protected_mode) {
        (false, _) => tracing::info!("Clients need a password"),
        (true, true) => {
            tracing::info!(
                "Protected mode: accepting local clients only, because no password is set"
            )
        }
        (true, false) => {
            tracing::warn!(
                "No password and no protected mode: anyone who can connect has full access"
            )
        }
    }
    let threads = match workers.len() {
        1 => "1 thread".to_owned(),
        count => format!("{count} threads"),
    };
    let addresses = listening.addresses().join(", ");
    tracing::info!("Ready to accept connections on {addresses}; {threads}");
}

/// Says where and when writes are saved.
fn durability(config: &Config) -> String {
    let dir = config.dir.display();
    match (config.appendonly, config.appendfsync) {
        (false, _) => {
            let points = config.save_points().iter();
            let points: Vec<String> =
                points.map(|point| format!("{} {}", point.seconds, point.changes)).collect();
            format!("Writes are saved in {dir} at shutdown and by `save {}`", points.join(" "))
        }
        (true, AppendFsync::Always) => format!("Writes are saved in {dir} before each reply"),
        (true, AppendFsync::EverySec) => format!("Writes are saved in {dir} every second"),
        (true, AppendFsync::No) => format!("Writes are saved in {dir} every 30 seconds"),
    }
}

/// The file that contains the process id. It is removed when this is dropped.
struct PidFile {
    path: PathBuf,
}

impl PidFile {
    /// Writes the process id. If that fails, the server logs a warning and starts all the same.
    fn write(path: PathBuf) -> PidFile {
        if let Err(error) = std::fs::write(&path, format!("{}\n", std::process::id())) {
            tracing::warn!("Cannot write the pid file {}: {error}", path.display());
        } else if let Some(mode) = headcount_system::mode_by_inherited_umask(0o644) {
            // Monitors of other users read the file. This fails if one of them has created it.
            let _ = std::fs::set_permissions(&path, PermissionsExt::from_mode(mode));
        }
        PidFile { path }
    }
}

impl Drop for PidFile {
    fn drop(&mut self) {
        // The file may be missing because writing it failed, which was logged then.
        let _ = std::fs::remove_file(&self.path);
    }
}
