//! The listeners of `cluster-port`.

use super::pending::{HandshakePermit, PendingPeers};
use super::shared::PeerContext;
use headcount_config::Config;
use headcount_net::tcp::{self, BindError};
use headcount_replication::handshake::is_short;
use std::future::poll_fn;
use std::io;
use std::net::SocketAddr;
use std::rc::Rc;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{Instant, sleep_until};

/// Pause in accepting connections when the process has no file descriptor left.
const EXHAUSTED_PAUSE: Duration = Duration::from_millis(200);

/// An accepted connection whose peer has not proven the secret yet.
pub(crate) struct PendingPeer {
    pub(crate) stream: TcpStream,
    pub(crate) from: SocketAddr,
    pub(crate) permit: HandshakePermit,
}

/// The listeners, and the connections that are still in their handshake.
pub(crate) struct PeerListener {
    listeners: Vec<TcpListener>,
    pending: Rc<PendingPeers>,
    paused_until: Instant,
}

impl PeerListener {
    /// Listens, in the current runtime, on the `cluster-port` of all addresses of `bind`.
    pub(crate) fn open(config: &Config) -> Result<PeerListener, BindError> {
        let addresses = tcp::resolve(&config.bind, config.cluster_port)?;
        let listeners = tcp::listen_on_all(&addresses, config.tcp.backlog)?;
        let shown = listeners.iter().filter_map(|listener| listener.local_addr().ok());
        let shown: Vec<_> = shown.map(|address| address.to_string()).collect();
        tracing::info!("Listening for peers on {}", shown.join(", "));
        warn_of_secret(&config.cluster_secret);
        Ok(PeerListener { listeners, pending: Rc::default(), paused_until: Instant::now() })
    }

    pub(crate) async fn accept(&self) -> io::Result<(TcpStream, SocketAddr)> {
        sleep_until(self.paused_until).await;
        poll_fn(|context| self.poll_accept(context)).await
    }

    /// Gives a connection a permit for its handshake. If there are too many, the oldest is closed.
    pub(crate) fn admit(
        &self,
        (stream, from): (TcpStream, SocketAddr),
        shared: &PeerContext,
    ) -> PendingPeer {
        let (permit, ousted) = self.pending.admit(from.ip());
        if ousted && shared.should_log_unauthenticated(from, "crowd", "too many") {
            tracing::warn!(
                "Too many connections to the cluster-port have not authenticated, the last from {from}: \
                 the oldest are closed"
            );
        }
        PendingPeer { stream, from, permit }
    }

    fn poll_accept(&self, context: &mut Context<'_>) -> Poll<io::Result<(TcpStream, SocketAddr)>> {
        let mut polls = self.listeners.iter().map(|listener| listener.poll_accept(context));
        polls.find(Poll::is_ready).unwrap_or(Poll::Pending)
    }

    /// Handles an error of [`PeerListener::accept`]: logs it, and pauses if no file descriptor is
    /// left.
    pub(crate) fn trouble(&mut self, error: &io::Error, shared: &PeerContext) {
        if shared.repeated_errors.borrow_mut().is_new("the listener", &error.to_string()) {
            tracing::warn!("Error accepting a peer's connection: {error}");
        }
        if headcount_system::is_exhausted(error) {
            self.paused_until = Instant::now() + EXHAUSTED_PAUSE;
        }
    }

    pub(crate) fn close(&mut self) {
        self.listeners.clear();
    }
}

/// Logs a warning if the secret is missing, or too short to keep others out.
pub(crate) fn warn_of_secret(secret: &str) {
    if secret.is_empty() {
        tracing::warn!("No cluster-secret: anyone who can connect to the cluster-port can join");
    } else if is_short(secret) {
        tracing::warn!(
            "cluster-secret is short ({} bytes): anyone who has recorded a handshake can recover it. \
             Use 16 random characters or more, such as `openssl rand -hex 16` prints",
            secret.len()
        );
    }
}

/// Whether protected mode refuses connections from this address. A refusal is logged.
pub(crate) fn is_denied(from: SocketAddr, config: &Config, shared: &PeerContext) -> bool {
    let is_open = !config.protected_mode || !config.cluster_secret.is_empty();
    if is_open || from.ip().to_canonical().is_loopback() {
        return false;
    }
    if shared.should_log_unauthenticated(from, "protected mode", "protected mode") {
        tracing::warn!(
            "Refused a peer at {from}: in protected mode other machines need a cluster-secret"
        );
    }
    true
}
