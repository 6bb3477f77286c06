//! Chooses the members through which this node reaches peers that it cannot reach directly.

use super::{PeerState, PeerTable};
use crate::caller::Now;
use crate::wire::handshake::TunnelRequest;
use crate::wire::{Service, Tunnel};
use headcount_base::{MonoMs, NodeId};
use xxhash_rust::xxh3::xxh3_64;

/// Members whose round trips differ by less than this share the tunnels among them.
const SAME_TRIP_MS: u64 = 20;

impl PeerTable {
    /// Checks for each peer whether the way to it still works.
    pub(crate) fn review_ways(&mut self, woke_ms: MonoMs, now: Now) {
        let due = self.values_mut().map(|peer| peer.review_way(woke_ms, now));
        self.ways_due_ms = due.fold(MonoMs::NEVER, MonoMs::min);
        let stops = |relay| self.get(&relay).is_some_and(|it| it.service() == Service::Ending);
        let losing = self.iter().filter(|(_, peer)| peer.relay().is_some_and(stops));
        for node in losing.map(|(node, _)| *node).collect::<Vec<_>>() {
            self.get_mut(&node).into_iter().for_each(PeerState::leave_way);
        }
    }

    /// The members that can carry a tunnel to `target`, the nearest one first.
    pub(super) fn relays_to(&self, target: NodeId, woke_ms: MonoMs, now: Now) -> Vec<NodeId> {
        let can_relay = |(_, it): &(&NodeId, &PeerState)| {
            it.reaches(target)
                && it.service() != Service::Ending
                && it.direct_address(woke_ms, now).is_some()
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
    pub(crate) fn take_tunnels(&mut self, woke_ms: MonoMs, now: Now) -> Vec<[NodeId; 2]> {
        let due = self.iter().filter(|(_, peer)| peer.is_tunnel_due(now));
        let due: Vec<NodeId> = due.map(|(node, _)| *node).collect();
        let choose = |target: NodeId| {
            let relays = self.relays_to(target, woke_ms, now);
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
