//! Pub/sub messages, from this node's publishers to every peer that can be reached, and from peers
//! to this node's subscribers. A message from a peer is not forwarded, because every node sends to
//! all others itself.

use super::shared::{PeerConnection, PeerContext};
use super::wire::ConnectionError;
use headcount_node::{Space, is_sentinel_event};
use headcount_replication::message::KIND_POSTS;
use headcount_replication::{EncodedFrame, InputFault, Post, SingleServerPacket};
use std::sync::atomic::Ordering::Relaxed;

/// Passes the waiting messages to the connections.
pub(crate) fn send(shared: &PeerContext) {
    let posts = &shared.cluster.posts;
    let waiting = posts.take();
    let (connections, peers) = shared.engine(|engine, _| {
        (engine.peers.outgoing_ids().collect::<Vec<_>>(), engine.peers.count())
    });
    if waiting.messages == 0 || peers == 0 {
        return;
    }
    let frame = EncodedFrame::new(KIND_POSTS, waiting.frame);
    let taken =
        connections.into_iter().filter(|(_, connection)| shared.post(*connection, &frame)).count()
            as u64;
    let missed = (peers as u64).saturating_sub(taken);
    posts.sent.fetch_add(taken * waiting.messages, Relaxed);
    posts.dropped.fetch_add(missed * waiting.messages, Relaxed);
}

/// Handles a packet of `single-server-view`. Its invalidations precede its published messages, so
/// a subscriber that hears of a write finds no old value in its cache.
pub(crate) fn receive_packet(
    connection: &PeerConnection,
    packet: &SingleServerPacket<'_>,
) -> Result<(), ConnectionError> {
    connection.shared.engine(|engine, now| engine.peers.heard(connection.id, now))?;
    if packet.acknowledged == 0 && connection.shared.node.single_server.is_on() {
        // The snapshot of a new pairing must be current even if the single-server view was off at
        // the last tick.
        connection.shared.node.tick_single_server();
    }
    connection.shared.node.receive_single_server_packet(connection.peer, packet);
    if packet.posts.is_empty() { Ok(()) } else { receive(connection, packet.posts) }
}

/// Handles a frame of messages from a peer.
pub(crate) fn receive(connection: &PeerConnection, payload: &[u8]) -> Result<(), ConnectionError> {
    connection.shared.engine(|engine, now| engine.peers.heard(connection.id, now))?;
    deliver(&connection.shared, payload)
}

/// Delivers the messages in a peer's frame to this node's subscribers.
pub(crate) fn deliver(shared: &PeerContext, payload: &[u8]) -> Result<(), ConnectionError> {
    let posts = Post::read_all(payload).map_err(|malformed| InputFault::Malformed(malformed.0))?;
    shared.node.activity.raise();
    shared.cluster.posts.received.fetch_add(posts.len() as u64, Relaxed);
    // No node sends its own Sentinel events to peers, so such a message is from a client.
    for post in posts.into_iter().filter(|post| !is_sentinel_event(post.channel)) {
        let space = if post.is_sharded { Space::ShardChannels } else { Space::Channels };
        shared.node.publish_here(space, post.channel, post.payload);
    }
    Ok(())
}
