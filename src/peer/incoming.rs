//! A connection that a peer has dialled: the peer sends, and this node receives.

use super::deferred_frames::{DeferredFrames, LOOK};
use super::dial::set_options;
use super::listener::PendingPeer;
use super::shared::{Cause, ConnectionSignals, PeerConnection, PeerContext};
use super::tunnels::{self, ProvenRequest};
use super::wire::{ConnectionError, DialledBy, FramedSocket};
use super::{consensus, forwarding, keepalives, posts, replaced, secure, sources};
use headcount_config::Config;
use headcount_replication::Arrival;
use headcount_replication::batch::FRAME_BYTES_MAX;
use headcount_replication::handshake::{BusyNode, Forwarder, HandshakeError, HandshakeServer};
use headcount_replication::message::{
    KIND_CONTROL, KIND_ENVELOPES, KIND_POSTS, KIND_STATES, is_of_round,
};
use headcount_replication::{Affected, InputFault, Packet, PeerFrame, PeerRefusal};
use headcount_store::ScriptsBlocked;
use std::net::SocketAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::task::yield_now;
use tokio::time::sleep;

/// Time that a peer has for its handshake.
const HANDSHAKE: Duration = Duration::from_secs(5);

/// How long a connection is kept after its peer has sent stamps too far in the future. After a
/// longer pause the peer would seem to be silent.
const STAMP_PAUSE: Duration = Duration::from_secs(1);

/// Other tasks get a turn after frames of this many bytes. A peer may send several small frames for
/// each tick, and a busy node ticks after every turn, so one frame in a turn would not keep up.
const TURN_BYTES: usize = 4096;

/// Other tasks get this many turns after each frame of a round. A fresh write needs several, to be
/// drained, sent and confirmed, and would otherwise wait for a page in each.
const ROUND_TURNS: usize = 4;
/// Maximum number of frames in a turn, however small they are.
const TURN_FRAMES: usize = 8;

/// Serves a connection from its handshake to its end.
pub(crate) async fn serve(shared: Rc<PeerContext>, pending: PendingPeer) {
    let PendingPeer { stream, from, permit } = pending;
    set_options(&stream, &shared.node.config());
    let admitted = tokio::select! {
        biased;
        admitted = admit(&shared, stream, from) => admitted,
        () = permit.lost() => Err(ConnectionError::Crowded),
        () = sleep(HANDSHAKE) => Err(ConnectionError::Slow),
    };
    drop(permit);
    match admitted {
        Ok(Admitted::Forwarder(forwarder, wire)) => {
            shared.clear_unauthenticated(from);
            forwarding::serve(&shared, forwarder, wire.into_parts().0).await;
        }
        Ok(Admitted::BusyNode(node, wire)) => {
            keepalives::receive(&shared, node, wire.into_parts().0).await
        }
        Ok(Admitted::Origin(request, wire, config)) => {
            tunnels::carry(&shared, request, wire, &config).await;
        }
        Ok(Admitted::Peer(connection, mut wire, old)) => {
            shared.clear_unauthenticated(from);
            connection.log_connected(&format!(" (from {from})"));
            if let Some(old) = old {
                replaced::await_end(&old).await;
            }
            let reason = receive_until_closed(&connection, &mut wire).await;
            replaced::drain(&connection, &mut wire).await;
            connection.log_disconnected(&reason);
        }
        Err(error) => tell_refused(&shared, from, &error),
    }
}

/// Logs that a connection was refused. Many connections are not from peers and appear at debug
/// level only. A node that is nearly a peer, for example one with another secret, is worth a
/// warning.
fn tell_refused(shared: &PeerContext, from: SocketAddr, error: &ConnectionError) {
    let near = match error {
        ConnectionError::RefusedPeer(PeerRefusal::Databases { .. }) => Some("databases"),
        ConnectionError::RefusedPeer(PeerRefusal::SameId) => Some("id"),
        ConnectionError::RefusedPeer(PeerRefusal::TooOld(_) | PeerRefusal::NeedsQuorum(_)) => {
            Some("release")
        }
        ConnectionError::RefusedPeer(_) => Some("refusal"),
        ConnectionError::Tls(_) => Some("TLS"),
        ConnectionError::Plain => Some("no TLS"),
        ConnectionError::Handshake(HandshakeError::Secret) => Some("secret"),
        ConnectionError::Handshake(HandshakeError::Version { .. }) => Some("version"),
        _ => None,
    };
    let is_told = !error.is_harmless()
        && near
            .is_some_and(|kind| shared.should_log_unauthenticated(from, kind, &error.to_string()));
    if !is_told {
        tracing::debug!("Refused a connection from {from}: {error}");
    } else if error.is_duplicate_id() {
        tracing::error!("Refused a peer at {from}: {error}");
    } else {
        tracing::warn!("Refused a peer at {from}: {error}");
    }
}

/// A connection whose handshake has succeeded.
enum Admitted {
    /// The signals are those of a working connection that this one replaces.
    Peer(PeerConnection, FramedSocket, Option<Rc<ConnectionSignals>>),
    Forwarder(Forwarder, FramedSocket),
    BusyNode(BusyNode, FramedSocket),
    /// The configuration is the one whose secret the origin of the tunnel has proven.
    Origin(ProvenRequest, FramedSocket, Arc<Config>),
}

/// Runs the handshake, after which the peer may send.
async fn admit(
    shared: &Rc<PeerContext>,
    mut stream: TcpStream,
    from: SocketAddr,
) -> Result<Admitted, ConnectionError> {
    let is_tunnelled = tunnels::take_prefix(&mut stream).await?;
    let config = shared.node.config();
    let mut wire = FramedSocket::new(secure::accept(&shared.node, stream).await?);
    let acceptor = HandshakeServer::new(config.cluster_secret.as_bytes(), rand::random());
    let proven = match wire.examine(acceptor).await? {
        DialledBy::Peer(proven) => proven,
        DialledBy::Forwarder(forwarder) => {
            return Ok(Admitted::Forwarder(Forwarder { is_tunnelled, ..forwarder }, wire));
        }
        DialledBy::Origin(_) if is_tunnelled => return Err(HandshakeError::Malformed.into()),
        DialledBy::Origin(request) => return Ok(Admitted::Origin(request, wire, config)),
        DialledBy::BusyNode(node) => return Ok(Admitted::BusyNode(node, wire)),
    };
    let (id, peer) = (shared.next_connection(), proven.peer());
    let title = format!("From peer {:08x} ({})", peer.node, peer.address.escape_debug());
    let answer = shared.engine(|engine, now| {
        // The greeting is made before the peer is admitted, so it names the members that this node
        // had met by then.
        let greeting = engine.greeting();
        let old = engine.peers.replaced_by(peer, now);
        let arrival = if is_tunnelled { Arrival::Tunnel } else { Arrival::Direct };
        let resume = engine.accept(id, peer.clone(), arrival, now);
        Ok((greeting, resume?, old))
    });
    match answer {
        Ok((greeting, resume, old)) => {
            let old = old.and_then(|old| shared.replace(old));
            let connection =
                PeerConnection::new(shared.clone(), (id, peer.node), false, title, &config);
            if !config.cluster_secret.is_empty() && !is_tunnelled {
                sources::update(shared, |book| book.note_source(peer, from));
            }
            wire.send(&proven.welcome(greeting, resume)).await?;
            wire.set_limit(FRAME_BYTES_MAX);
            Ok(Admitted::Peer(connection, wire, old))
        }
        Err(refusal) => {
            wire.send(&proven.refusal(&refusal)).await?;
            Err(refusal.into())
        }
    }
}

async fn receive_until_closed(
    connection: &PeerConnection,
    wire: &mut FramedSocket,
) -> ConnectionError {
    tokio::select! {
        biased;
        reason = connection.signals.closing() => ConnectionError::ClosedHere(reason),
        error = receive(connection, wire) => error,
    }
}

async fn receive(connection: &PeerConnection, wire: &mut FramedSocket) -> ConnectionError {
    let (mut deferred_frames, mut turn_bytes) = (DeferredFrames::default(), 0);
    loop {
        if let Err(error) =
            receive_some(connection, wire, &mut deferred_frames, &mut turn_bytes).await
        {
            if matches!(error, ConnectionError::Fault(InputFault::StampAhead)) {
                // The peer dials again at once, and it takes longer to set a clock right.
                sleep(STAMP_PAUSE).await;
            }
            return error;
        }
    }
}

/// Handles the frames that have arrived completely, then waits for more. `turn_bytes` counts what
/// was handled since the task last yielded. A yield costs a system call, so one heartbeat has none.
async fn receive_some(
    connection: &PeerConnection,
    wire: &mut FramedSocket,
    deferred_frames: &mut DeferredFrames,
    turn_bytes: &mut usize,
) -> Result<(), ConnectionError> {
    while let Some(frame) = wire.read_frame()? {
        connection.shared.room().await;
        // Consensus messages are only queued, which takes no time.
        if frame.kind != KIND_ENVELOPES {
            *turn_bytes += frame.payload.len().max(TURN_BYTES / TURN_FRAMES);
        }
        // A question of a round is short, but its answer takes milliseconds.
        let turns =
            if is_of_round(&frame) { ROUND_TURNS } else { usize::from(*turn_bytes >= TURN_BYTES) };
        if frame.kind != KIND_CONTROL {
            connection.shared.node.activity.raise();
        }
        let is_page = frame.kind == KIND_STATES;
        match frame.kind {
            KIND_ENVELOPES => consensus::receive(connection, &frame.payload)?,
            KIND_POSTS => posts::receive(connection, &frame.payload)?,
            _ => match Packet::single_server_in(&frame) {
                Some(packet) => posts::receive_packet(connection, &packet)?,
                None => deferred_frames.take_in(connection, frame)?,
            },
        }
        // A client that waits for a key on the same core would find it locked for the next page.
        if is_page && !connection.shared.node.is_loading() {
            std::thread::yield_now();
        }
        for _ in 0..turns {
            *turn_bytes = 0;
            yield_now().await;
        }
    }
    if !deferred_frames.is_empty() {
        deferred_frames.retry(connection)?;
    }
    let count = tokio::select! {
        count = wire.fill(), if !deferred_frames.is_full() => count?,
        () = sleep(LOOK), if !deferred_frames.is_empty() => return Ok(()),
    };
    let mut is_held_up = connection.shared.engine(|engine, now| {
        engine.peers.transferred(connection.id, count as u64, now);
        engine.peers.is_held_up(connection.id)
    });
    while is_held_up {
        sleep(LOOK).await;
        is_held_up = connection.shared.engine(|engine, now| {
            engine.peers.heard(connection.id, now).map(|()| engine.peers.is_held_up(connection.id))
        })?;
    }
    Ok(())
}

impl PeerConnection {
    /// Handles a frame that concerns keys.
    pub(crate) fn receive(
        &self,
        beside: &ScriptsBlocked<'_>,
        frame: &PeerFrame,
    ) -> Result<(), ConnectionError> {
        let shared = &self.shared;
        let affected = shared.engine_with_keys(beside, |engine, keyspace, now| {
            let affected = engine.receive(keyspace, self.id, frame, now)?;
            let has_sent_acks = engine.exchange_acks(keyspace, now);
            Ok::<_, InputFault>(if has_sent_acks { Affected::AllPeers } else { affected })
        })?;
        shared.follow_up(match affected {
            Affected::Sender => Cause::FrameAboutSender(self.peer),
            Affected::AllPeers => Cause::Frame,
        });
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shared::tests::engine;
    use headcount_base::{MonoMs, NodeId, UnixMs};
    use headcount_node::{Cluster, InternalConnector, Node};
    use headcount_replication::{EncodedFrame, Now, Post};
    use headcount_store::{ChangeHistory, Keyspace};
    use std::sync::atomic::Ordering::Relaxed;
    use std::task::{Context, Waker};

    #[tokio::test]
    async fn a_turn_takes_several_small_frames_but_not_all() {
        let now = Now::new(UnixMs::new(1), MonoMs::ZERO);
        let mut mine = engine(NodeId::new(1), now);
        mine.accept(1, engine(NodeId::new(2), now).greeting(), Arrival::Direct, now)
            .expect("admission");
        let keyspace = Keyspace::new(
            16,
            mine.membership.identity().replica(),
            ChangeHistory::Replicated,
            now.wall_ms.get(),
        );
        let node = Arc::new(Node::new(Config::default(), keyspace, 1));
        let cluster = Arc::new(Cluster::new(mine));
        let shared = PeerContext::new(node, cluster.clone(), InternalConnector::new().0);
        let connection = PeerConnection::new(
            shared,
            (1, NodeId::new(2)),
            false,
            String::new(),
            &Config::default(),
        );

        let (near, far) = tokio::net::UnixStream::pair().expect("two sockets");
        let [mut near, mut far] =
            [near, far].map(|socket| FramedSocket::new(headcount_net::Stream::Unix(socket)));
        let mut post = Vec::new();
        Post { is_sharded: false, channel: b"news", payload: b"" }.write(&mut post);
        for _ in 0..3 * TURN_FRAMES {
            far.send(&EncodedFrame::new(KIND_POSTS, post.clone())).await.expect("room");
        }
        near.fill().await.expect("the frames");

        let mut receiving = std::pin::pin!(receive(&connection, &mut near));
        for turn in 1..=3 {
            assert!(receiving.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending());
            assert_eq!(cluster.posts.received.load(Relaxed), turn * TURN_FRAMES as u64);
        }
    }
}
