//! Tunnels: connections between two members that run through a third one, the *relay*.
//! `replication/peers/peer/detour.rs` decides when a node needs one.
//!
//! The origin dials the relay, proves the secret, and names the target by its node id. The relay
//! dials the target, and from then on copies bytes. Origin and relay drop their own TLS, so the
//! handshakes and the encryption run from end to end.
//!
//! The origin never names an address. The relay checks that both ends are members, and dials the
//! address of its own direct connection to the target, so a tunnel has one hop. The relay closes a
//! tunnel when either half closes, when one of the nodes leaves or restarts, or when the secret
//! changes. The peers' thread copies the bytes, so a long command on the relay stalls its tunnels.
//!
//! Forwarding links take the relay of their node's connection. Keepalives are only sent directly.

use super::dial::{CONNECT_TIMEOUT, Introduced, introduce, set_options, set_sending_options};
use super::forwarding::{connect_to_peer, open};
use super::outgoing;
use super::shared::{PeerConnection, PeerContext, SECRET_CHANGED};
use super::wire::{ConnectionError, FramedSocket};
use headcount_base::NodeId;
use headcount_config::{Config, TlsCluster};
use headcount_net::Stream;
use headcount_node::Node;
use headcount_replication::handshake::TunnelRequest;
use headcount_replication::{EncodedFrame, PeerRefusal, Tunnel};
use std::cell::RefCell;
use std::io;
use std::rc::Rc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader, copy_buf};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

/// The byte that a relay sends to the target before those of the origin. Neither a frame nor a TLS
/// handshake begins with it.
const PREFIX: u8 = 0xFA;
/// Maximum number of tunnels that a node carries, in all and for one member.
const CARRIED_MAX: usize = 256;
const CARRIED_FOR_ONE_MAX: usize = 64;
/// The size of a relay's buffer for each direction of a tunnel.
const BUFFER_BYTES: usize = 32 << 10;
/// Interval at which a relay checks that it may still carry a tunnel.
const CHECK: Duration = Duration::from_secs(1);

/// Returns a socket that leads through a tunnel to its target.
pub(crate) async fn connect(node: &Node, tunnel: &Tunnel) -> io::Result<TcpStream> {
    open(node, &tunnel.relay_address, tunnel.request).await.map_err(io::Error::other)?.into_tcp()
}

/// Opens a tunnel, and sends to its target until the connection ends.
pub(crate) async fn dial(shared: Rc<PeerContext>, tunnel: Tunnel) {
    let (mode, relay) = (shared.node.config().tls.cluster, tunnel.relay);
    let reached = match reach(&shared, &tunnel, mode).await {
        Err(ConnectionError::Tls(_) | ConnectionError::Silent) if mode == TlsCluster::Optional => {
            reach(&shared, &tunnel, TlsCluster::No).await
        }
        reached => reached,
    };
    match reached {
        Ok((connection, wire)) => {
            connection.log_connected(&format!(" (through a tunnel of node {relay:08x})"));
            connection.log_disconnected(&outgoing::send_until_closed(&connection, wire).await);
        }
        Err(error) => {
            let target = tunnel.request.target;
            tracing::debug!("No tunnel to node {target:08x} through node {relay:08x}: {error}");
            shared.engine(|engine, _| engine.peers.note_failed_tunnel(&tunnel));
        }
    }
}

async fn reach(
    shared: &Rc<PeerContext>,
    tunnel: &Tunnel,
    mode: TlsCluster,
) -> Result<(PeerConnection, FramedSocket), ConnectionError> {
    let config = shared.node.config();
    let stream = connect(&shared.node, tunnel).await?;
    if !shared.engine(|engine, _| engine.peers.wants_tunnel(tunnel)) {
        return Err(PeerRefusal::Superseded.into());
    }
    let Introduced { id, peer, resume, wire } =
        introduce(shared, &tunnel.address, stream, mode).await?;
    if peer.node != tunnel.request.target {
        return Err(ConnectionError::OtherNode);
    }
    shared.engine(|engine, now| {
        let opened = engine.opened(id, &tunnel.address, peer.clone(), resume, now);
        opened.map(|()| engine.peers.note_tunnel(tunnel, now))
    })?;
    Ok((PeerConnection::dialled(shared.clone(), id, &peer, &config), wire))
}

/// Returns whether an accepted connection is the end of a tunnel, and removes the sign of that.
pub(crate) async fn take_prefix(stream: &mut TcpStream) -> io::Result<bool> {
    let mut first = [0];
    let is_tunnel = stream.peek(&mut first).await? == 1 && first == [PREFIX];
    if is_tunnel {
        stream.read_u8().await?;
    }
    Ok(is_tunnel)
}

/// The origins of the tunnels that a node carries, once for each tunnel.
#[derive(Default)]
pub(crate) struct CarriedTunnels(RefCell<Vec<NodeId>>);

/// Counts a tunnel until the value is dropped.
struct TunnelPermit<'c>(&'c CarriedTunnels, NodeId);

impl CarriedTunnels {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.borrow().is_empty()
    }

    /// Returns `None` if there are too many tunnels.
    fn admit(&self, origin: NodeId) -> Option<TunnelPermit<'_>> {
        let mut origins = self.0.borrow_mut();
        let of_origin = origins.iter().filter(|it| **it == origin).count();
        (origins.len() < CARRIED_MAX && of_origin < CARRIED_FOR_ONE_MAX).then(|| {
            origins.push(origin);
            TunnelPermit(self, origin)
        })
    }
}

impl Drop for TunnelPermit<'_> {
    fn drop(&mut self) {
        let mut origins = self.0.0.borrow_mut();
        if let Some(at) = origins.iter().position(|it| *it == self.1) {
            origins.swap_remove(at);
        }
    }
}

/// A request for a tunnel, by a dialler that has proven the secret.
pub(crate) struct ProvenRequest {
    pub(crate) request: TunnelRequest,
    /// The frame that tells the origin that its tunnel is open.
    pub(crate) reply: EncodedFrame,
}

/// Carries a tunnel until either half closes. `config` has the secret that its origin has proven.
/// A refusal closes the connection.
pub(crate) async fn carry(
    shared: &PeerContext,
    proven: ProvenRequest,
    wire: FramedSocket,
    config: &Config,
) {
    let request @ TunnelRequest { origin, target, .. } = proven.request;
    let Some(_permit) = shared.carried.admit(origin) else {
        if shared.repeated_errors.borrow_mut().is_new("tunnels", "too many") {
            tracing::warn!("Refused a tunnel for node {origin:08x}: this node carries too many");
        }
        return;
    };
    let withdrawn = async {
        loop {
            sleep(CHECK).await;
            if shared.node.config().cluster_secret != config.cluster_secret {
                return SECRET_CHANGED;
            } else if !shared.engine(|engine, _| engine.peers.may_carry(request)) {
                return "one of the nodes has left or restarted";
            }
        }
    };
    let ended = tokio::select! {
        copied = connect_and_copy(shared, proven, wire, config) => copied,
        reason = withdrawn => Err(ConnectionError::ClosedHere(reason.to_owned())),
    };
    if let Err(error) = ended {
        tracing::debug!("No tunnel from node {origin:08x} to node {target:08x}: {error}");
    }
}

async fn connect_and_copy(
    shared: &PeerContext,
    ProvenRequest { request, reply }: ProvenRequest,
    mut wire: FramedSocket,
    config: &Config,
) -> Result<(), ConnectionError> {
    let refusal = || ConnectionError::ClosedHere("this node does not reach both".to_owned());
    let address = shared.engine(|engine, now| engine.peers.address_for(request, now));
    let address = address.ok_or_else(refusal)?;
    let connected = timeout(CONNECT_TIMEOUT, connect_to_peer(&shared.node, &address)).await;
    let mut target = connected.map_err(|_| ConnectionError::Slow)??;
    set_options(&target, config);
    target.write_u8(PREFIX).await?;
    wire.send(&reply).await?;
    let [origin, target] = [wire.into_parts().0, Stream::Tcp(target)].map(|half| {
        set_sending_options(&half, config.cluster_node_timeout_ms.into());
        half.into_tcp()
    });
    let (mut origin, mut target) = (origin?, target?);
    let ((from_origin, mut to_origin), (from_target, mut to_target)) =
        (origin.split(), target.split());
    let [mut from_origin, mut from_target] =
        [from_origin, from_target].map(|half| BufReader::with_capacity(BUFFER_BYTES, half));
    tokio::select! {
        copied = copy_buf(&mut from_origin, &mut to_target) => copied?,
        copied = copy_buf(&mut from_target, &mut to_origin) => copied?,
    };
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_carries_few_tunnels_for_one_member_and_in_all() {
        let carried = CarriedTunnels::default();
        let fill =
            |origin| Vec::from_iter(std::iter::from_fn(|| carried.admit(NodeId::new(origin))));
        let mut permits = [1, 2, 3, 4, 5].map(fill);
        assert_eq!(permits.each_ref().map(Vec::len), [64, 64, 64, 64, 0]);
        permits[0].pop();
        assert_eq!([2, 5].map(|origin| fill(origin).len()), [0, 1]);
    }
}
