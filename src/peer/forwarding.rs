//! Opens and accepts the connections on which nodes forward commands. They use the `cluster-port`,
//! its secret and its TLS. `server/link` says what is sent on them.

use super::dial::{connect, set_options, set_sending_options};
use super::shared::PeerContext;
use super::wire::{ConnectionError, FramedSocket};
use super::{secure, tunnels};
use headcount_net::Stream;
use headcount_node::Node;
use headcount_replication::Tunnel;
use headcount_replication::handshake::{DialPurpose, Forwarder, HandshakeClient};
use std::io;
use std::time::Duration;
use tokio::io::copy_bidirectional;
use tokio::net::{TcpStream, lookup_host};
use tokio::time::timeout;

/// Time to reach the other node and to run both handshakes.
const OPENING: Duration = Duration::from_secs(2);
/// Time to connect to the source of a peer. A busy node may not have noticed that the peer has left
/// that address, so time has to remain for its name.
const SOURCE_TIMEOUT: Duration = Duration::from_millis(500);

/// Opens a link to the node at this address of a `cluster-port`, through a tunnel if there is one.
///
/// # Errors
/// The node cannot be reached, or refuses this one.
pub async fn open_link(node: &Node, address: &str, tunnel: Option<&Tunnel>) -> io::Result<Stream> {
    let forwarder = Forwarder { node: node.keyspace.me().node_id(), is_tunnelled: false };
    let opened = match tunnel {
        Some(tunnel) => open_on(node, tunnels::connect(node, tunnel).await?, forwarder).await,
        None => open(node, address, forwarder).await,
    };
    let link = match opened {
        Ok(stream) => {
            set_sending_options(&stream, node.config().cluster_node_timeout_ms.into());
            Ok(stream)
        }
        Err(error) => Err(io::Error::other(error)),
    };
    if let Some(cluster) = node.cluster.as_ref().filter(|_| link.is_err()) {
        cluster.engine.lock().peers.note_failed_link(address, cluster.now());
        cluster.wake.notify_one();
    }
    link
}

/// Opens a connection that is not for batches.
pub(crate) async fn open(
    node: &Node,
    address: &str,
    purpose: impl DialPurpose,
) -> Result<Stream, ConnectionError> {
    let opening = async { open_on(node, connect_to_peer(node, address).await?, purpose).await };
    timeout(OPENING, opening).await.unwrap_or(Err(ConnectionError::Slow))
}

/// Runs both handshakes on a socket.
async fn open_on(
    node: &Node,
    stream: TcpStream,
    purpose: impl DialPurpose,
) -> Result<Stream, ConnectionError> {
    let config = node.config();
    set_options(&stream, &config);
    let opening = async {
        let mut wire = FramedSocket::new(secure::dial(node, config.tls.cluster, stream).await?);
        let secret = config.cluster_secret.as_bytes();
        wire.await_admission(HandshakeClient::new(secret, rand::random(), purpose)).await?;
        Ok(wire.into_parts().0)
    };
    timeout(OPENING, opening).await.unwrap_or(Err(ConnectionError::Slow))
}

/// Connects to the source of a peer if replication has reached it there, and otherwise to its name.
pub(crate) async fn connect_to_peer(node: &Node, address: &str) -> io::Result<TcpStream> {
    let local = node.config().bind_source_addr;
    let source = node.peer_addresses.lock().connected_source(address);
    if let Some(socket) = source
        && let Ok(Ok(stream)) = timeout(SOURCE_TIMEOUT, connect(socket, local)).await
    {
        return Ok(stream);
    }
    let mut reached = Err(io::Error::from(io::ErrorKind::AddrNotAvailable));
    for socket in lookup_host(address).await? {
        if reached.is_err() && !node.peer_addresses.lock().belongs_to_other(address, socket) {
            reached = connect(socket, local).await;
        }
    }
    reached
}

/// Has this node's server execute what another node forwards.
pub(crate) async fn serve(shared: &PeerContext, forwarder: Forwarder, mut stream: Stream) {
    set_sending_options(&stream, shared.node.config().cluster_node_timeout_ms.into());
    let served = match stream {
        Stream::Tls(_) => match shared.connector.connect_for(forwarder).await {
            // The state of TLS cannot leave this thread, which therefore copies what is sent.
            Ok(mut server) => copy_bidirectional(&mut stream, &mut server).await.map(drop),
            Err(error) => Err(error),
        },
        plain => match plain.release() {
            Ok(socket) => shared.connector.hand_over(forwarder, socket).await,
            Err(error) => Err(error),
        },
    };
    if let Err(error) = served {
        tracing::debug!("Node {:08x} has stopped forwarding: {error}", forwarder.node);
    }
}
