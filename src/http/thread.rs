//! The two threads that serve HTTP.
//!
//! A command may block its thread while it waits for a lock, and health checks have to be answered
//! meanwhile. So all commands run on the *commands' thread*, and none on the *listener's thread*,
//! which accepts connections. Both have the same routes. The listener keeps the connections that
//! begin with a health check or a scrape, and those of TLS, whose beginning it cannot see. It hands
//! all others over to the commands' thread, where a request and its commands wake no other thread.

use super::hand_over::{self, CommandsThread};
use super::internal_connection::{self, Connect};
use super::listener;
use super::routes::App;
use headcount_net::tcp::{self, BindError};
use headcount_node::Node;
use std::io;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::runtime::{self, Handle, LocalOptions};
use tokio::sync::{Notify, mpsc};
use tokio::task::spawn_local;

/// Time that running requests have when the server stops.
const SHUTDOWN_GRACE: Duration = Duration::from_millis(500);
/// Capacity of each channel to the commands' thread. Further senders wait.
const INBOX_MAX: usize = 256;

/// Why the HTTP server cannot start.
#[derive(Debug, thiserror::Error)]
pub enum HttpError {
    #[error(transparent)]
    Bind(#[from] BindError),
    #[error("Cannot start the HTTP server: {0}")]
    Io(#[from] io::Error),
}

pub struct HttpThread {
    stop: Arc<Notify>,
    threads: [JoinHandle<()>; 2],
}

/// The listeners of both ports.
pub(crate) struct HttpListeners {
    pub(crate) plain: Vec<TcpListener>,
    pub(crate) tls: Vec<TcpListener>,
}

impl HttpThread {
    /// Begins to listen; returns `None` if neither `http-port` nor `http-tls-port` is set. The
    /// commands' thread calls `connector` once.
    pub fn start(
        node: &Arc<Node>,
        connector: impl FnOnce(Arc<Node>) -> Connect + Send + 'static,
    ) -> Result<Option<HttpThread>, HttpError> {
        let http = &node.config().http;
        if http.port == 0 && http.tls_port == 0 {
            return Ok(None);
        }
        let (opener, openings) = mpsc::channel(INBOX_MAX);
        let (inbox, connections) = mpsc::channel(INBOX_MAX);
        let app = Arc::new(App::new(node.clone(), opener));
        let shared = app.clone();
        // This thread ends when the listener's thread has dropped `inbox`.
        let (commands, runtime) = start_thread("http-commands", move || {
            let node = shared.node.clone();
            spawn_local(internal_connection::accept(node.clone(), openings, connector(node)));
            Ok(hand_over::serve_all(shared, connections))
        })?;
        let stop = Arc::new(Notify::new());
        let stopped = stop.clone();
        let (listener, _) = start_thread("http", move || {
            let listeners = open(&app.node)?;
            Ok(listener::run(app, listeners, CommandsThread { runtime, inbox }, stopped))
        })?;
        Ok(Some(HttpThread { stop, threads: [listener, commands] }))
    }

    /// Ends all connections.
    pub fn stop(self) {
        self.stop.notify_one();
        for thread in self.threads {
            if thread.join().is_err() {
                tracing::error!("An HTTP thread panicked");
            }
        }
    }
}

/// Starts a thread that calls `prepare` in a runtime of its own, and then runs the returned future.
/// Fails if `prepare` does.
fn start_thread<F: Future<Output = ()>>(
    name: &str,
    prepare: impl FnOnce() -> Result<F, HttpError> + Send + 'static,
) -> Result<(JoinHandle<()>, Handle), HttpError> {
    let (started, start) = std::sync::mpsc::sync_channel(1);
    let run = move || {
        let mut builder = runtime::Builder::new_current_thread();
        let runtime = builder.enable_all().build_local(LocalOptions::default());
        let prepared = runtime.map_err(HttpError::from).and_then(|runtime| {
            let work = runtime.block_on(async { prepare() })?;
            Ok((runtime, work))
        });
        match prepared {
            Ok((runtime, work)) => {
                // The thread that has started this one waits for the result.
                let _ = started.send(Ok(runtime.handle().clone()));
                runtime.block_on(work);
                runtime.shutdown_timeout(SHUTDOWN_GRACE);
            }
            Err(error) => {
                let _ = started.send(Err(error));
            }
        }
    };
    let thread = std::thread::Builder::new().name(name.to_owned()).spawn(run)?;
    Ok((thread, start.recv().map_err(io::Error::other)??))
}

/// Listens on both ports, in the current runtime.
fn open(node: &Node) -> Result<HttpListeners, HttpError> {
    let config = node.config();
    let listen = |port| match port {
        0 => Ok(Vec::new()),
        port => tcp::listen_on_all(&tcp::resolve(&config.http.bind, port)?, config.tcp.backlog),
    };
    let listeners =
        HttpListeners { plain: listen(config.http.port)?, tls: listen(config.http.tls_port)? };
    for (scheme, listeners) in [("http", &listeners.plain), ("https", &listeners.tls)] {
        for address in listeners.iter().filter_map(|listener| listener.local_addr().ok()) {
            tracing::info!("Serving {scheme}://{address}/");
        }
    }
    Ok(listeners)
}
