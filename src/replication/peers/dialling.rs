//! Manages the addresses to dial, and the connections that result.

use super::PeerTable;
use super::peer::PeerState;
use crate::caller::{ConnectionId, Dial, Now};
use crate::wire::{EncodedFrame, Greeting, ViewEntry};
use headcount_base::{MonoMs, NodeId};
use rand::rngs::SmallRng;
use std::collections::BTreeMap;

impl PeerTable {
    /// Dials the addresses that the configuration names.
    pub(crate) fn set_seeds(&mut self, seeds: &[String]) {
        seeds.iter().for_each(|seed| self.dials.add_seed(seed));
        self.seeds = seeds.to_vec();
    }

    /// Dials an address at once, for CLUSTER MEET. Returns false if the node that answers there is
    /// connected already.
    pub fn meet(&mut self, address: &str) -> bool {
        self.wants_tick = true;
        self.dials.meet(address, |node| is_dialled(&self.of_nodes, node))
    }

    /// Dials a node that is not in the view, until the view says that it is no member.
    pub(crate) fn dial_too(&mut self, address: &str, node: NodeId) {
        self.dials.add_member(address, node);
    }

    /// Undoes [`PeerTable::meet`] for an address to which a host name no longer resolves. The
    /// address is still dialled if the configuration names it or a member announces it.
    pub fn unmeet(&mut self, address: &str) {
        if !self.seeds.iter().any(|seed| seed == address) {
            let of_member = self.values().any(|peer| peer.address() == address);
            self.dials.unmeet(address, of_member);
        }
    }

    /// Whether there is any address to dial.
    pub(crate) fn has_addresses(&self) -> bool {
        !self.dials.is_empty()
    }

    /// Whether the nodes at all addresses are connected, except at this node's `own`.
    pub(crate) fn has_reached_all_addresses(&self, own: &str) -> bool {
        let is_up = |node| self.get(&node).is_some_and(PeerState::is_up);
        self.dials.nodes().all(|(address, node)| address == own || node.is_some_and(is_up))
    }

    /// Whether this node and those that it knows outnumber the addresses at which it has met none.
    pub(crate) fn has_met_most(&self, own: &str) -> bool {
        let unmet = self.dials.nodes().filter(|(address, node)| node.is_none() && *address != own);
        unmet.count() <= self.of_nodes.len()
    }

    /// Records that a dial was refused, or closed without an answer: the node's process has ended.
    pub fn note_vacant(&mut self, address: &str) {
        let mut there = self.of_nodes.values_mut().filter(|peer| peer.address() == address);
        let is_lost = there.any(PeerState::note_vacant);
        self.counts.vacated += u64::from(is_lost);
        self.wants_tick |= is_lost;
    }

    /// Ends the pause before the next dial of a node.
    pub(crate) fn dial_now(&mut self, node: NodeId, now_ms: MonoMs) {
        self.dials.retry_now(node, now_ms);
    }

    /// Returns the addresses to dial now. Each is returned again, with backoff, until a connection
    /// to it is open.
    pub(crate) fn take_dials(&mut self, now: Now) -> Vec<Dial> {
        let of_nodes = &self.of_nodes;
        let due = self.dials.due(now.mono_ms, |node| is_dialled(of_nodes, node));
        for address in &due {
            let Some((&node, _)) = self.iter().find(|(_, it)| it.address() == address) else {
                continue;
            };
            let has_relay = !self.relays_to(node, now).is_empty();
            self.get_mut(&node).into_iter().for_each(|peer| peer.note_dial(has_relay));
        }
        due.into_iter().map(|address| Dial { address }).collect()
    }

    /// Stops dialling all addresses.
    pub(crate) fn remove_addresses(&mut self) {
        self.dials.clear();
    }

    /// Removes an address that turned out to be this node's own.
    pub(crate) fn remove_address(&mut self, address: &str) {
        self.dials.remove_address(address);
    }

    /// Schedules the next attempt at an address where no node has answered, or one has refused.
    pub(crate) fn not_reached(&mut self, address: &str, now: Now, rng: &mut SmallRng) {
        self.dials.failed(address, now.mono_ms, rng);
        self.wants_tick = true;
    }

    /// Records that an attempt has failed, and why if a node has refused it.
    pub fn set_refusal(&mut self, address: &str, refusal: Option<String>) {
        self.dials.set_refusal(address, refusal);
    }

    /// Whether the first attempt at some address has yet to end.
    pub(crate) fn has_untried_address(&self) -> bool {
        self.dials.has_untried(|node| is_dialled(&self.of_nodes, node))
    }

    /// Says which node refuses this one, and why.
    pub(crate) fn refusal(&self) -> Option<String> {
        let (address, reason) = self.dials.refusal(|node| is_dialled(&self.of_nodes, node))?;
        Some(format!("cannot join with {address}: {reason}"))
    }

    /// Records that a connection has closed. An address that this node had dialled is dialled
    /// again.
    pub(crate) fn closed(&mut self, connection: ConnectionId, now: Now, rng: &mut SmallRng) {
        let dialled =
            self.of_connection_mut(connection).and_then(|(_, peer)| peer.closed(connection));
        self.nodes_of_connections.remove(&connection);
        dialled.into_iter().for_each(|address| self.not_reached(&address, now, rng));
    }

    /// Applies the greeting of a node that has just connected, and closes the connections of its
    /// earlier boot.
    pub(crate) fn greeted(&mut self, greeting: &Greeting, now: Now) {
        let connections = self.get_or_add(greeting.node, &greeting.address, now).greeted(greeting);
        self.close(connections, "the peer has restarted");
        self.dials.add_member(&greeting.address, greeting.node);
    }

    /// Records that a node has answered at an address that was dialled. Returns false if
    /// `connection` is not wanted, because a later connection to the same node is open.
    ///
    /// The peer keeps the same connection: it compares the connection numbers in the greetings,
    /// which rise together with the connection ids.
    pub(crate) fn answered(
        &mut self,
        address: &str,
        node: NodeId,
        connection: ConnectionId,
    ) -> bool {
        self.dials.opened(address, node);
        self.get(&node).and_then(PeerState::outgoing_id).is_none_or(|known| known <= connection)
    }

    /// Registers a connection that this node has dialled, and sends `first` on it. The peer has
    /// merged this node's batch log up to batch `delivered`.
    pub(crate) fn opened(
        &mut self,
        node: NodeId,
        connection: ConnectionId,
        address: &str,
        delivered: u64,
        first: impl IntoIterator<Item = EncodedFrame>,
        now: Now,
    ) {
        let Some(peer) = self.get_mut(&node) else { return };
        let old = peer.opened(connection, address, delivered, now);
        first.into_iter().for_each(|frame| peer.send(frame));
        self.nodes_of_connections.insert(connection, node);
        self.close(old, "a newer connection to the same peer");
    }

    /// Registers a connection that a peer has dialled.
    pub(crate) fn accepted(&mut self, connection: ConnectionId, greeting: &Greeting, now: Now) {
        let Some(peer) = self.get_mut(&greeting.node) else { return };
        let old = peer.accepted(connection, greeting, now);
        self.nodes_of_connections.insert(connection, greeting.node);
        self.close(old, "a newer connection of the same peer");
        // The peer can be reached, so an address that is waiting for its next attempt is dialled
        // now.
        self.dials.retry_now(greeting.node, now.mono_ms);
    }

    /// Applies a change of a node's entry in the membership view. `sent` is this node's last batch
    /// of which any other node may have a part.
    pub(crate) fn follow(
        &mut self,
        before: Option<&ViewEntry>,
        after: &ViewEntry,
        sent: u64,
        now: Now,
    ) {
        let node = after.node;
        let is_new = before.is_none_or(|before| before.incarnation < after.incarnation);
        // Version reports of an earlier incarnation, or of a boot that began with less on disk, are
        // void.
        if before.is_some() && is_new {
            self.hang_up(node, "the peer has restarted without its data");
            self.get_mut(&node).into_iter().for_each(PeerState::note_lost_data);
        } else if self.get(&node).is_some_and(|peer| peer.is_outdated_by(after.boot_id)) {
            self.hang_up(node, "the peer has restarted");
        }
        if !after.is_member() {
            if before.is_some_and(ViewEntry::is_member) {
                self.remove(node, "is not a member any more");
            }
            return;
        }
        let has_moved =
            |before: &&ViewEntry| before.boot_id < after.boot_id && before.address != after.address;
        if let Some(before) = before.filter(has_moved) {
            self.dials.remove_member(&before.address, node);
        }
        let peer = self.get_or_add(node, &after.address, now);
        peer.note_entry(after);
        if is_new {
            peer.note_joined(sent);
        }
        self.dials.add_member(&after.address, node);
    }
}

fn is_dialled(of_nodes: &BTreeMap<NodeId, PeerState>, node: NodeId) -> bool {
    of_nodes.get(&node).is_some_and(PeerState::is_dialled)
}
