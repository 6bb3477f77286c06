//! Decides which tunnels this node opens, and which ones it carries for other members.
//!
//! To the rest of the engine a tunnel is an ordinary connection, only slower.

use crate::caller::{ConnectionId, Now};
use crate::engine::ReplicationEngine;
use crate::peers::PeerState;
use crate::wire::handshake::TunnelRequest;
use crate::wire::{Greeting, PeerRefusal, Resume, Tunnel};
use headcount_base::NodeId;

/// Begins connections that run through a third member. The peer thread uses it.
pub struct Tunnels<'e> {
    engine: &'e mut ReplicationEngine,
}

impl ReplicationEngine {
    /// Borrows the engine to open, carry or accept a tunnel.
    #[inline]
    pub fn tunnels(&mut self) -> Tunnels<'_> {
        Tunnels { engine: self }
    }

    /// Describes this node's tunnel to `target` through `relay`.
    pub(in crate::engine) fn tunnel(&self, target: NodeId, relay: NodeId) -> Option<Tunnel> {
        let (origin, boot_mark) = (self.settings().node, self.identity.boot_id().mark);
        self.peers.tunnel(TunnelRequest { origin, boot_mark, target }, relay)
    }
}

impl Tunnels<'_> {
    /// Returns the tunnels to try now. The caller reports each as [opened](Tunnels::opened) or as
    /// [failed](Tunnels::failed).
    pub fn due(&mut self, now: Now) -> Vec<Tunnel> {
        let (woke_ms, engine) = (self.engine.ticks.woke_ms(), &mut *self.engine);
        let silence_ms = |away_ms| engine.ticks.silence_ms(away_ms, now);
        engine.peers.values_mut().for_each(|peer| peer.tell_if_unheard(silence_ms, now));
        if !engine.peers.values().any(PeerState::wants_tunnel)
            || engine.departure.is_some()
            || !engine.may_connect()
        {
            return Vec::new();
        }
        let due = engine.peers.take_tunnels(woke_ms, now);
        due.into_iter().filter_map(|[target, relay]| engine.tunnel(target, relay)).collect()
    }

    /// Whether this node reaches the peer that announces this address through a tunnel.
    pub fn leads_to(&self, address: &str) -> bool {
        self.engine.peers.values().any(|peer| peer.relay().is_some() && peer.address() == address)
    }

    /// Whether the handshake through a tunnel should begin. The direct way may have recovered.
    pub fn is_wanted(&self, tunnel: &Tunnel) -> bool {
        self.engine.peers.get(&tunnel.request.target).is_some_and(PeerState::wants_tunnel)
    }

    /// Records that no forwarding link could be opened to an address. A firewall may refuse new
    /// connections, and leave the old ones open. A busy peer accepts no link on any way.
    pub fn note_unreachable(&mut self, address: &str, now: Now) {
        let silent_ms = self.engine.silent_ms();
        let there = self.engine.peers.values_mut().filter(|peer| peer.address() == address);
        there
            .filter(|peer| peer.relay().is_none() && !peer.has_sent_keepalive(silent_ms, now))
            .for_each(PeerState::leave_way);
    }

    /// Records that a tunnel has not led to a connection.
    pub fn failed(&mut self, tunnel: &Tunnel) {
        let peer = self.engine.peers.get_mut(&tunnel.request.target);
        peer.into_iter().for_each(PeerState::note_no_tunnel);
        self.engine.ticks.wake_soon();
    }

    /// Like [`Handshakes::opened`](super::Handshakes::opened), for a connection through a tunnel.
    ///
    /// # Errors
    /// The connection is not wanted, and has to be closed.
    pub fn opened(
        &mut self,
        connection: ConnectionId,
        tunnel: &Tunnel,
        (peer, resume): (Greeting, Resume),
        now: Now,
    ) -> Result<(), PeerRefusal> {
        let node = peer.node;
        self.engine.handshakes().opened(connection, &tunnel.address, peer, resume, now)?;
        let peer = self.engine.peers.get_mut(&node);
        peer.into_iter().for_each(|peer| peer.note_tunnel(tunnel.relay, now));
        Ok(())
    }

    /// Like [`Handshakes::accept`](super::Handshakes::accept), for a connection through a tunnel.
    ///
    /// # Errors
    /// The peer is refused. The caller has to send it the reason and close the connection.
    pub fn accept(
        &mut self,
        connection: ConnectionId,
        peer: Greeting,
        now: Now,
    ) -> Result<Resume, PeerRefusal> {
        let node = peer.node;
        let heard_ms = self.engine.peers.get(&node).and_then(PeerState::heard_ms);
        let resume = self.engine.handshakes().accept(connection, peer, now)?;
        let peer = self.engine.peers.get_mut(&node);
        peer.into_iter().for_each(|peer| peer.note_tunnel_from(heard_ms, now));
        Ok(resume)
    }

    /// The connection that the one of this greeting would replace although it works. That happens
    /// when a peer leaves a tunnel.
    pub fn replaced_by(&self, greeting: &Greeting, now: Now) -> Option<ConnectionId> {
        let peer = self.engine.peers.get(&greeting.node).filter(|it| it.dials_through_tunnel())?;
        peer.working_incoming(greeting, now)
    }

    /// Returns the address to dial for another member's tunnel; `None` if this node refuses it.
    /// This node has to reach the target directly, so no tunnel runs through a second one.
    pub fn address_for(&self, request: TunnelRequest, now: Now) -> Option<String> {
        let target = self.engine.peers.get(&request.target).filter(|_| self.may_carry(request))?;
        target.direct_address(self.engine.ticks.woke_ms(), now).map(str::to_owned)
    }

    /// Whether both ends of a tunnel are members, and its origin is the boot that this node has
    /// met.
    pub fn may_carry(&self, request: TunnelRequest) -> bool {
        let TunnelRequest { origin, boot_mark, target } = request;
        let (view, peer) = (&self.engine.view, self.engine.peers.get(&origin));
        origin != target
            && view.is_member(origin)
            && view.is_member(target)
            && peer.is_some_and(|it| it.replica().is_some() && it.boot_id().mark == boot_mark)
    }
}
