//! The other nodes, and which of them are reachable.

use crate::envelope::Hello;
use crate::{NodeId, Range};
use headcount_base::Name;
use std::collections::BTreeMap;
use xxhash_rust::xxh3::xxh3_64;

/// The driver's id of a peer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PeerId(pub u32);

/// Interval between two hellos of a node.
pub(super) const HELLO_MS: u64 = 150;
/// A peer that is silent for this long counts as unreachable, and another node takes over its
/// ranges.
pub(super) const SILENCE_MS: u64 = 750;

#[derive(Clone, Debug)]
struct KnownPeer {
    node: NodeId,
    address: Name,
    /// The number of the configuration that the peer has adopted. Until it has one, messages of its
    /// engine are ignored.
    configuration: Option<u64>,
    /// The boot id of the peer's process.
    start: u64,
    heard_ms: u64,
}

/// The peers that have said hello.
#[derive(Clone, Debug, Default)]
pub(super) struct KnownPeers(BTreeMap<PeerId, KnownPeer>);

impl KnownPeers {
    /// Handles a hello. Returns true if the peer has restarted since its last one.
    pub(super) fn hello(&mut self, peer: PeerId, hello: &Hello, now_ms: u64) -> bool {
        let new = KnownPeer {
            // A node that was wiped returns as another node with the same address.
            node: hello.node,
            address: hello.address.clone(),
            configuration: hello.adopted_configuration().map(|it| it.number),
            start: hello.start,
            heard_ms: now_ms,
        };
        let before = self.0.insert(peer, new);
        before.is_some_and(|before| before.start != hello.start)
    }

    /// Removes a peer that has other rules or belongs to another cluster.
    pub(super) fn remove(&mut self, peer: PeerId) {
        self.0.remove(&peer);
    }

    /// Records that the peer has sent something. Returns its node, and whether it has adopted a
    /// configuration.
    pub(super) fn note_contact(&mut self, peer: PeerId, now_ms: u64) -> Option<(NodeId, bool)> {
        let known = self.0.get_mut(&peer)?;
        known.heard_ms = now_ms;
        Some((known.node, known.configuration.is_some()))
    }

    /// Does not count a pause of this process as silence of its peers.
    pub(super) fn allow_for_pause(&mut self, pause_ms: u64) {
        self.0.values_mut().for_each(|peer| peer.heard_ms += pause_ms);
    }

    pub(super) fn find(&self, node: NodeId) -> Option<PeerId> {
        let latest = self.0.iter().filter(|(_, peer)| peer.node == node);
        latest.max_by_key(|(_, peer)| peer.heard_ms).map(|(id, _)| *id)
    }

    pub(super) fn is_alive(&self, peer: PeerId, now_ms: u64) -> bool {
        let heard = self.0.get(&peer).map(|peer| peer.heard_ms);
        heard.is_some_and(|heard_ms| now_ms.saturating_sub(heard_ms) < SILENCE_MS)
    }

    pub(super) fn is_reachable(&self, node: NodeId, now_ms: u64) -> bool {
        self.find(node).is_some_and(|peer| self.is_alive(peer, now_ms))
    }

    /// Whether a node has adopted the configuration with this number, or a later one.
    pub(super) fn has_adopted(&self, node: NodeId, number: u64) -> bool {
        self.0.values().any(|peer| peer.node == node && peer.configuration >= Some(number))
    }

    /// The node that is reached at an address.
    pub(super) fn at(&self, address: &Name, now_ms: u64) -> Option<NodeId> {
        let there = self.0.iter().filter(|(_, peer)| peer.address == *address);
        let alive = there.filter(|(id, _)| self.is_alive(**id, now_ms));
        alive.max_by_key(|(_, peer)| peer.heard_ms).map(|(_, peer)| peer.node)
    }

    /// Whether a node at this address has sent anything after `since_ms`.
    pub(super) fn is_heard_after(&self, address: &Name, since_ms: u64) -> bool {
        self.0.values().any(|peer| peer.address == *address && peer.heard_ms > since_ms)
    }

    /// The address at which a node was last reached.
    pub(super) fn address(&self, node: NodeId) -> Option<&Name> {
        self.0.get(&self.find(node)?).map(|peer| &peer.address)
    }

    /// The reachable nodes.
    pub(super) fn alive(&self, now_ms: u64) -> impl Iterator<Item = NodeId> {
        let is_alive = move |(id, peer): (&PeerId, &KnownPeer)| {
            self.is_alive(*id, now_ms).then_some(peer.node)
        };
        self.0.iter().filter_map(is_alive)
    }
}

/// Chooses a proposer for a range that has none. By rendezvous hashing, nodes that see the same
/// peers choose the same one.
pub(super) fn choose_proposer(range: Range, among: impl Iterator<Item = NodeId>) -> Option<NodeId> {
    among.max_by_key(|node| {
        let mut bytes = [0; 9];
        bytes[0] = range.0;
        bytes[1..].copy_from_slice(&node.0.to_le_bytes());
        (xxh3_64(&bytes), *node)
    })
}
