//! Disconnects subscribers that may have missed messages, because on a single server an open
//! subscription has no gaps.
//!
//! A publisher's node notes the channels that a peer misses, and names them in the next pairing. If
//! that pairing does not come, the subscribers' node has to assume that they have missed anything.

use super::State;
use super::member::Pairing;
use super::missed::{ChannelSet, Undelivered};
use crate::client_flag as flag;
use crate::{ClientHandle, Cluster, Node, Space};
use headcount_base::{MonoMs, NodeId};
use headcount_replication::{PeerStatus, Service};
use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;

/// Interval at which the records of removed nodes are dropped.
const PRUNING_MS: u64 = 1000;

/// What this node remembers of peers outside the view.
#[derive(Default)]
pub(super) struct Gaps {
    /// The members to which this node has had a connection, and has none now.
    pub(super) absent: BTreeMap<NodeId, Undelivered>,
    /// The channels of all messages so far, which a peer has missed when it first connects.
    published: ChannelSet,
    losses: BTreeMap<NodeId, Loss>,
    /// When the members were last looked at.
    checked_ms: MonoMs,
}

/// A peer that has left the view while it served clients.
struct Loss {
    /// The base of the peer's client ids, which is another after a restart.
    id_base: u64,
    /// When the pairing ended.
    since_ms: MonoMs,
    /// The id of the last client that had connected to this node by then.
    last_client: u64,
}

impl Gaps {
    pub(super) fn note_published(&mut self, channel: &[u8]) {
        self.published.add(channel);
        self.absent.values_mut().for_each(|peer| peer.missed.add(channel));
    }

    /// Takes the record of a peer to which a connection has begun.
    pub(super) fn take(&mut self, peer: NodeId) -> Undelivered {
        let unmet = || Undelivered { missed: self.published.clone(), ..Undelivered::default() };
        self.absent.remove(&peer).unwrap_or_else(unmet)
    }

    /// Drops the losses that need no more watching. Returns a peer that has stayed away too long.
    fn take_overdue(
        &mut self,
        peers: &[PeerStatus],
        now_ms: MonoMs,
        timeout_ms: u64,
    ) -> Option<NodeId> {
        let find = |node: &NodeId| peers.iter().find(|peer| peer.node == *node);
        let mut overdue = None;
        self.checked_ms = now_ms;
        self.absent.retain(|node, _| find(node).is_some());
        self.losses.retain(|node, loss| match find(node) {
            Some(peer) if peer.service == Service::Ending => false,
            // A peer that is only busy reports the gap itself.
            Some(peer) if peer.in_up() && peer.out_up() => true,
            _ if now_ms < loss.since_ms + timeout_ms => true,
            _ => {
                overdue = Some(*node);
                false
            }
        });
        overdue
    }
}

impl State {
    /// Removes a peer to which this node's connection has ended.
    pub(super) fn remove_member(&mut self, peer: NodeId) {
        if let Some(mut member) = self.members.remove(&peer) {
            member.undelivered.end_connection();
            self.gaps.absent.insert(peer, member.undelivered);
        }
    }

    /// Drops the gaps between this node and a peer, because one of them has the view off.
    pub(super) fn drop_gaps(&mut self, peer: NodeId) {
        self.gaps.losses.remove(&peer);
        if let Some(member) = self.members.get_mut(&peer) {
            member.undelivered = Undelivered::default();
        }
    }
}

impl Node {
    /// Begins to wait for the next pairing with a peer, unless that is loading or shuts down.
    pub(super) fn note_loss(&self, peer: NodeId, ended: &Pairing) {
        let (Some(cluster), Some(id_base)) = (&self.cluster, ended.id_base) else { return };
        if ended.placement.since_ms.is_some() {
            let (since_ms, last_client) = (cluster.now().mono_ms, self.clients.last_id());
            self.single_server
                .state
                .lock()
                .gaps
                .losses
                .insert(peer, Loss { id_base, since_ms, last_client });
        }
    }

    /// Ends the wait for a peer. One that has crashed no longer knows what this node has missed.
    pub(super) fn note_return(&self, peer: NodeId, id_base: u64) {
        let loss = self.single_server.state.lock().gaps.losses.remove(&peer);
        if let Some(loss) = loss.filter(|loss| loss.id_base != id_base) {
            self.disconnect_subscribers(peer, &ChannelSet::all(), loss.last_client);
        }
    }

    /// Disconnects all subscribers, once, when a peer has been lost for `cluster-node-timeout`.
    pub(super) fn check_losses(&self, cluster: &Cluster) {
        let (single_server, now) = (&self.single_server, cluster.now());
        let is_due = |gaps: &Gaps| {
            !gaps.losses.is_empty()
                || !gaps.absent.is_empty() && now.mono_ms >= gaps.checked_ms + PRUNING_MS
        };
        if !is_due(&single_server.state.lock().gaps) {
            return;
        }
        let peers = cluster.engine.lock().status(now).peers;
        let timeout_ms = self.config().cluster_node_timeout_ms.into();
        let overdue = single_server.state.lock().gaps.take_overdue(&peers, now.mono_ms, timeout_ms);
        single_server.has_subscribers.store(single_server.state.lock().has_subscribers(), Relaxed);
        if let Some(peer) = overdue {
            self.disconnect_subscribers(peer, &ChannelSet::all(), u64::MAX);
        }
    }

    /// Disconnects the subscribers of the `missed` channels whose ids are at most `last_client`.
    pub(super) fn disconnect_subscribers(
        &self,
        peer: NodeId,
        missed: &ChannelSet,
        last_client: u64,
    ) {
        let mut clients = self.clients.all();
        clients.retain(|client| client.id <= last_client && listens_to(client, missed));
        clients.iter().for_each(|client| client.kill());
        if !clients.is_empty() {
            tracing::warn!(
                "Closing {} subscribers that may have missed messages of node {peer:08x}",
                clients.len()
            );
        }
    }
}

fn listens_to(client: &ClientHandle, channels: &ChannelSet) -> bool {
    let listens_in = |space| {
        client.subscriptions().names(space).iter().any(|name| match space {
            Space::Patterns => channels.matches(name),
            Space::Channels | Space::ShardChannels => channels.contains(name),
        })
    };
    client.has(flag::PUBSUB) && Space::ALL.into_iter().any(listens_in)
}
