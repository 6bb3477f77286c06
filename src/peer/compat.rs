//! Reaches nodes of 4b6f60f8, which close a connection that asks for a forwarding link. They open
//! and accept a *session* for each client instead.

use super::forwarding::open;
use headcount_net::Stream;
use headcount_node::Node;
use headcount_replication::handshake::Forwarder;
use std::io;

/// Opens a session with the node at this address of a `cluster-port`. What is sent on the returned
/// connection are requests of a client that may do everything.
///
/// # Errors
/// The node cannot be reached, or refuses this one.
pub async fn open_session(node: &Node, address: &str) -> io::Result<Stream> {
    let forwarder =
        Forwarder { node: node.keyspace.me().node_id(), is_link: false, is_tunnelled: false };
    open(node, address, forwarder).await.map_err(io::Error::other)
}
