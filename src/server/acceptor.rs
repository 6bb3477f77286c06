//! Accepts clients, and hands each to a serving thread.
//!
//! A single acceptor hands every socket to the thread with the fewest connections. The
//! alternative is a listener per thread with SO_REUSEPORT, which distributes clients by a hash of
//! their addresses. With few long-lived connections, which are typical of counting, some threads
//! would then idle while others are overloaded. It also does not support Unix sockets, and
//! `maxclients` would be checked in many places. The price of a single acceptor is one thread
//! wake-up per connection.

use super::listeners::Arrival;
use super::listening::Listening;
use super::workers::{AcceptedClient, ClientRegistration, ConnectionKind, Workers};
use headcount_config::Config;
use headcount_net::Stream;
use headcount_net::tcp::{self, Probes};
use headcount_node::clients::flag;
use headcount_node::clock::unix_ms;
use headcount_node::{CachedConfig, InternalClient, NewClient, Node, ThreadStats};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;

const FULL: &[u8] = b"-ERR max number of clients reached\r\n";
/// Pause after accepting has failed because file descriptors are exhausted.
const EXHAUSTED_PAUSE: Duration = Duration::from_millis(200);

/// Accepts clients until it is dropped.
pub(crate) struct Acceptor {
    pub(crate) node: Arc<Node>,
    pub(crate) workers: Workers,
    listening: Arc<Listening>,
    internal: mpsc::Receiver<InternalClient>,
    thread_stats: ThreadStats,
    config: CachedConfig,
}

impl Acceptor {
    pub(crate) fn new(
        node: Arc<Node>,
        listening: Arc<Listening>,
        internal: mpsc::Receiver<InternalClient>,
        workers: Workers,
    ) -> Acceptor {
        let thread_stats = node.stats.for_thread();
        Acceptor {
            node,
            workers,
            listening,
            internal,
            thread_stats,
            config: CachedConfig::default(),
        }
    }

    pub(crate) async fn accept_next(&mut self) {
        let accepted = tokio::select! {
            Some(client) = self.internal.recv() => return self.accept_internal(client).await,
            accepted = self.listening.accept() => accepted,
        };
        match accepted {
            Ok(arrival) => self.welcome(arrival).await,
            Err(error) => {
                if self.node.log_limits.clients.admits("accept") {
                    tracing::warn!("Error accepting a client connection: {error}");
                }
                if headcount_system::is_exhausted(&error) {
                    tokio::time::sleep(EXHAUSTED_PAUSE).await;
                }
            }
        }
    }

    /// Serves a node that forwards commands.
    async fn accept_internal(&self, InternalClient { socket, forwarder }: InternalClient) {
        let caller = ConnectionKind::Link(forwarder);
        self.workers.hand_over(AcceptedClient { socket, caller }).await;
    }

    async fn welcome(&mut self, arrival: Arrival) {
        headcount_command::shared_users::follow(&self.node);
        let config = self.config.get(&self.node.config).clone();
        let Arrival { mut stream, peer, addr, laddr, uses_tls } = arrival;
        // The client expects a handshake and would not understand the reason of a refusal.
        let refuse = |stream: &mut Stream, why| {
            if !uses_tls {
                refuse(stream, why)
            }
        };
        if peer.is_some_and(|peer| self.node.is_protected_from(peer)) {
            return refuse(&mut stream, DENIED.as_bytes());
        }
        let client = NewClient { addr, laddr, unix_socket: peer.is_none(), created_ms: unix_ms() };
        let Some(registration) = ClientRegistration::new(&self.node, &self.thread_stats, client)
        else {
            return refuse(&mut stream, FULL);
        };
        registration.client.set_flag(flag::TLS, uses_tls);
        set_options(&stream, &config);
        match stream.release() {
            Ok(socket) => {
                let contexts = self.node.tls.contexts().filter(|_| uses_tls);
                let tls = contexts.map(|contexts| contexts.clients.clone());
                let caller = ConnectionKind::Client { registration, tls };
                self.workers.hand_over(AcceptedClient { socket, caller }).await;
            }
            Err(error) => tracing::debug!("Error accepting a client connection: {error}"),
        }
    }
}

/// Sends an error reply if the socket accepts it at once. The caller then closes the connection.
fn refuse(stream: &mut Stream, why: &[u8]) {
    // Sending fails if the client has disconnected, which does not matter.
    let _ = stream.try_write(why);
}

fn set_options(stream: &Stream, config: &Config) {
    let Stream::Tcp(stream) = stream else { return };
    // As in Redis: the first probe after `tcp-keepalive` seconds of silence, then three more within
    // the same time.
    let idle = Duration::from_secs(config.tcp.keepalive_s.into());
    let probes = Probes { idle, interval: idle / 3, count: Some(3) };
    tcp::set_options(stream, (!idle.is_zero()).then_some(probes), None);
}

/// Redis's text, which clients and their users know.
const DENIED: &str = "-DENIED Redis is running in protected mode because protected mode is enabled \
and no password is set for the default user. In this mode connections are only accepted from the \
loopback interface. If you want to connect from external computers to Redis you may adopt one of \
the following solutions: 1) Just disable protected mode sending the command 'CONFIG SET \
protected-mode no' from the loopback interface by connecting to Redis from the same host the \
server is running, however MAKE SURE Redis is not publicly accessible from internet if you do so. \
Use CONFIG REWRITE to make this change permanent. 2) Alternatively you can just disable the \
protected mode by editing the Redis configuration file, and setting the protected mode option to \
'no', and then restarting the server. 3) If you started the server manually just for testing, \
restart it with the '--protected-mode no' option. 4) Setup a an authentication password for the \
default user. NOTE: You only need to do one of the above things in order for the server to start \
accepting connections from the outside.\r\n";
