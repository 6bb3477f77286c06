//! Chooses the members through which this node reaches peers that it cannot reach directly, and
//! the tunnels that it carries for others.
//!
//! To the rest of the engine a tunnel is an ordinary connection, only slower.

use super::{PeerState, PeerTable};
use crate::caller::{ConnectionId, Now};
use crate::wire::handshake::TunnelRequest;
use crate::wire::{Greeting, Service, Tunnel};
use headcount_base::{MonoMs, NodeId};
use xxhash_rust::xxh3::xxh3_64;

/// Members whose round trips differ by less than this share the tunnels among them.
const SAME_TRIP_MS: u64 = 20;

impl PeerTable {
    /// Checks for each peer whether the way to it still works.
    pub(super) fn review_ways(&mut self, now: Now) {
        let woke_ms = self.woke_ms;
        let due = self.values_mut().map(|peer| peer.review_way(woke_ms, now));
        self.ways_due_ms = due.fold(MonoMs::NEVER, MonoMs::min);
        let stops = |relay| self.get(&relay).is_some_and(|it| it.service() == Service::Ending);
        let losing = self.iter().filter(|(_, peer)| peer.relay().is_some_and(stops));
        for node in losing.map(|(node, _)| *node).collect::<Vec<_>>() {
            self.get_mut(&node).into_iter().for_each(PeerState::leave_way);
        }
    }

    /// The members that can carry a tunnel to `target`, the nearest one first.
    pub(super) fn relays_to(&self, target: NodeId, now: Now) -> Vec<NodeId> {
        let can_relay = |(_, it): &(&NodeId, &PeerState)| {
            it.reaches(target)
                && it.service() != Service::Ending
                && it.direct_address(self.woke_ms, now).is_some()
        };
        let rank = |(node, peer): (&NodeId, &PeerState)| {
            let trip = peer.clock.offset.round_trip_ms().map_or(u64::MAX, |ms| ms / SAME_TRIP_MS);
            let pair = u64::from(node.get()) << 32 | u64::from(target.get());
            (trip, xxh3_64(&pair.to_le_bytes()), *node)
        };
        let mut ranked: Vec<_> = self.iter().filter(can_relay).map(rank).collect();
        ranked.sort_unstable();
        ranked.into_iter().map(|(.., node)| node).collect()
    }

    /// Returns the pairs of a peer and a relay for which a tunnel has to be tried now.
    pub(crate) fn take_tunnels(&mut self, now: Now) -> Vec<[NodeId; 2]> {
        let due = self.iter().filter(|(_, peer)| peer.is_tunnel_due(now));
        let due: Vec<NodeId> = due.map(|(node, _)| *node).collect();
        let choose = |target: NodeId| {
            let relays = self.relays_to(target, now);
            Some([target, self.get_mut(&target)?.choose_relay(&relays, now)?])
        };
        due.into_iter().filter_map(choose).collect()
    }

    /// Describes a tunnel through `relay`; `None` unless this node is connected to that member.
    pub(crate) fn tunnel(&self, request: TunnelRequest, relay: NodeId) -> Option<Tunnel> {
        let relay_address = self.get(&relay)?.dialled_address()?.to_owned();
        let address = self.get(&request.target)?.address().to_owned();
        Some(Tunnel { request, relay, relay_address, address })
    }

    /// Records that nothing has answered a dial at an address.
    pub(crate) fn note_unreachable(&mut self, address: &str) {
        let there = self.values_mut().filter(|peer| peer.address() == address);
        there.for_each(PeerState::note_unreachable);
    }
}

/// What the owner of the sockets asks and reports about tunnels.
impl PeerTable {
    /// Whether this node reaches the peer that announces this address through a tunnel.
    pub fn has_tunnel_to(&self, address: &str) -> bool {
        self.values().any(|peer| peer.relay().is_some() && peer.address() == address)
    }

    /// Whether the handshake through a tunnel should begin. The direct way may have recovered.
    pub fn wants_tunnel(&self, tunnel: &Tunnel) -> bool {
        self.get(&tunnel.request.target).is_some_and(PeerState::wants_tunnel)
    }

    /// Records that the connection which the engine has just admitted runs through a tunnel.
    pub fn note_tunnel(&mut self, tunnel: &Tunnel, now: Now) {
        self.with(tunnel.request.target, |peer| peer.note_tunnel(tunnel.relay, now));
    }

    /// Records that a tunnel has not led to a connection.
    pub fn note_failed_tunnel(&mut self, tunnel: &Tunnel) {
        self.with(tunnel.request.target, PeerState::note_no_tunnel);
        self.wants_tick = true;
    }

    /// Records that no forwarding link could be opened to an address. A firewall may refuse new
    /// connections, and leave the old ones open. A busy peer accepts no link on any way.
    pub fn note_failed_link(&mut self, address: &str, now: Now) {
        let silent_ms = self.limits.near_ms;
        self.values_mut()
            .filter(|peer| peer.address() == address)
            .filter(|peer| peer.relay().is_none() && !peer.has_sent_keepalive(silent_ms, now))
            .for_each(PeerState::leave_way);
    }

    /// The connection that the one of this greeting would replace although it works. That happens
    /// when a peer leaves a tunnel.
    pub fn replaced_by(&self, greeting: &Greeting, now: Now) -> Option<ConnectionId> {
        let peer = self.get(&greeting.node).filter(|it| it.dials_through_tunnel())?;
        peer.working_incoming(greeting, now)
    }

    /// Returns the address to dial for another member's tunnel; `None` if this node refuses it.
    /// This node has to reach the target directly, so no tunnel runs through a second one.
    pub fn address_for(&self, request: TunnelRequest, now: Now) -> Option<String> {
        let target = self.get(&request.target).filter(|_| self.may_carry(request))?;
        target.direct_address(self.woke_ms, now).map(str::to_owned)
    }

    /// Whether both ends of a tunnel are other members, and its origin is the boot that this node
    /// has met.
    pub fn may_carry(&self, request: TunnelRequest) -> bool {
        let TunnelRequest { origin, boot_nonce, target } = request;
        let is_met = |it: &PeerState| it.replica().is_some() && it.boot_id().nonce == boot_nonce;
        origin != target && self.get(&target).is_some() && self.get(&origin).is_some_and(is_met)
    }
}
