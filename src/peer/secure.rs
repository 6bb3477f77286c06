//! TLS on connections between peers, as `tls-cluster` configures it.

use super::wire::{ConnectionError, turn_away};
use headcount_config::TlsCluster;
use headcount_net::{Contexts, PeerContexts, Stream};
use headcount_node::Node;
use headcount_replication::PeerRefusal;
use headcount_replication::handshake::HandshakeError;
use std::sync::Arc;
use tokio::net::TcpStream;

/// The first byte of a TLS handshake. Frames of peers begin with another one.
const TLS_HANDSHAKE: u8 = 0x16;

/// The TLS settings of a connection; `None` if it does not use TLS.
fn contexts(node: &Node, mode: TlsCluster) -> Option<Arc<Contexts>> {
    node.tls.contexts().filter(|_| mode != TlsCluster::No)
}

/// Runs the dialler's side of the TLS handshake, unless TLS is off.
pub(crate) async fn dial(
    node: &Node,
    mode: TlsCluster,
    stream: TcpStream,
) -> Result<Stream, ConnectionError> {
    match contexts(node, mode).as_deref() {
        Some(Contexts { peers: Some(PeerContexts { dial, .. }), .. }) => {
            Stream::start_tls(stream, dial.clone()).await.map_err(ConnectionError::Tls)
        }
        _ => Ok(Stream::Tcp(stream)),
    }
}

/// Runs the acceptor's side of the TLS handshake if the peer begins one.
pub(crate) async fn accept(node: &Node, stream: TcpStream) -> Result<Stream, ConnectionError> {
    let mode = node.config().tls.cluster;
    let mut first = [0];
    if stream.peek(&mut first).await? == 0 {
        return Err(ConnectionError::ClosedByPeer);
    }
    match (first, contexts(node, mode).as_deref()) {
        ([TLS_HANDSHAKE], Some(Contexts { peers: Some(PeerContexts { accept, .. }), .. })) => {
            Stream::Tcp(stream).accept_tls(accept.clone()).await.map_err(ConnectionError::Tls)
        }
        _ if mode == TlsCluster::Yes => {
            turn_away(stream, &PeerRefusal::Tls);
            Err(ConnectionError::Plain)
        }
        ([TLS_HANDSHAKE], _) => {
            turn_away(stream, &PeerRefusal::Tls);
            Err(HandshakeError::Malformed.into())
        }
        _ => Ok(Stream::Tcp(stream)),
    }
}
