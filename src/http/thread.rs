//! The thread that serves HTTP.

use super::internal_connection::{CONNECT, Connect};
use super::listener;
use super::routes::App;
use headcount_net::tcp::{self, BindError};
use headcount_node::Node;
use std::io;
use std::sync::{Arc, mpsc};
use std::thread::JoinHandle;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::runtime::{self, LocalOptions};
use tokio::sync::Notify;

/// Time that running requests have when the server stops.
const SHUTDOWN_GRACE: Duration = Duration::from_millis(500);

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
    thread: JoinHandle<()>,
}

/// The listeners of both ports.
pub(crate) struct HttpListeners {
    pub(crate) plain: Vec<TcpListener>,
    pub(crate) tls: Vec<TcpListener>,
}

impl HttpThread {
    /// Begins to listen; returns `None` if neither `http-port` nor `http-tls-port` is set. The
    /// new thread calls `connector` once.
    pub fn start(
        node: &Arc<Node>,
        connector: impl FnOnce(Arc<Node>) -> Connect + Send + 'static,
    ) -> Result<Option<HttpThread>, HttpError> {
        let http = &node.config().http;
        if http.port == 0 && http.tls_port == 0 {
            return Ok(None);
        }
        let app = Arc::new(App::new(node.clone()));
        let stop = Arc::new(Notify::new());
        let stopped = stop.clone();
        let (started, start) = mpsc::sync_channel(1);
        let work = move || {
            let mut builder = runtime::Builder::new_current_thread();
            let opened = builder.enable_all().build_local(LocalOptions::default());
            let opened = opened.map_err(HttpError::from).and_then(|runtime| {
                let listeners = runtime.block_on(async { open(&app.node) })?;
                Ok((runtime, listeners))
            });
            match opened {
                Ok((runtime, listeners)) => {
                    // The thread that has started this one waits for the result.
                    let _ = started.send(Ok(()));
                    runtime.block_on(async {
                        CONNECT.set(Some(connector(app.node.clone())));
                        listener::run(app, listeners, &stopped).await;
                        CONNECT.set(None);
                    });
                    runtime.shutdown_timeout(SHUTDOWN_GRACE);
                }
                Err(error) => {
                    let _ = started.send(Err(error));
                }
            }
        };
        let thread = std::thread::Builder::new().name("http".to_owned()).spawn(work)?;
        start.recv().map_err(io::Error::other)??;
        Ok(Some(HttpThread { stop, thread }))
    }

    /// Ends all connections.
    pub fn stop(self) {
        self.stop.notify_one();
        if self.thread.join().is_err() {
            tracing::error!("The HTTP thread panicked");
        }
    }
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
