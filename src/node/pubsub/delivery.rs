//! Delivers a message or a keyspace event to the subscribers on this node and on its peers.

use super::{PubSub, Space};
use crate::{Cluster, ConfigCell, Node, SingleServerView};
use headcount_replication::Post;

/// What kind of message is published.
#[derive(Clone, Copy)]
pub(super) enum Topic {
    /// A keyspace event, which peers get only under `single-server-view`.
    Event,
    /// A message of PUBLISH or SPUBLISH.
    Message(Space),
}

/// The parts of a node that deliver messages.
#[derive(Clone, Copy)]
pub(super) struct Delivery<'n> {
    pub(super) config: &'n ConfigCell,
    pub(super) pubsub: &'n PubSub,
    pub(super) single_server: &'n SingleServerView,
    /// Events do not need the cluster.
    pub(super) cluster: Option<&'n Cluster>,
}

impl Delivery<'_> {
    /// Delivers a message now, and returns the number of its known subscribers.
    pub(super) fn deliver(self, topic: Topic, channel: &[u8], payload: &[u8]) -> usize {
        let Topic::Message(space) = topic else {
            self.single_server.publish_event(channel, payload);
            return self.deliver_here(Space::Channels, channel, payload);
        };
        let post = Post { is_sharded: space == Space::ShardChannels, channel, payload };
        let remote = match self.cluster {
            Some(cluster) if self.single_server.is_on() => {
                self.single_server.publish(post, [&cluster.posts.sent, &cluster.posts.dropped])
            }
            Some(cluster) => {
                cluster.posts.push(post);
                0
            }
            None => 0,
        };
        remote.saturating_add(self.deliver_here(space, channel, payload))
    }

    fn deliver_here(self, space: Space, channel: &[u8], payload: &[u8]) -> usize {
        if !self.pubsub.any() {
            return 0;
        }
        let limit = self.config.get().client_output_buffer_limit.pubsub;
        match space {
            Space::ShardChannels => self.pubsub.publish_to_shard(channel, payload, limit),
            _ => self.pubsub.publish(channel, payload, limit),
        }
    }
}

impl Node {
    pub(super) fn delivery(&self) -> Delivery<'_> {
        let Node { config, pubsub, single_server, .. } = self;
        Delivery { config, pubsub, single_server, cluster: self.cluster.as_deref() }
    }

    /// Publishes a message on this node and its peers, and returns the number of subscribers on
    /// this node, or on all nodes of the single-server view. Delivery to peers is best effort.
    pub fn publish(&self, space: Space, channel: &[u8], payload: &[u8]) -> usize {
        let (to, topic) = (self.delivery(), Topic::Message(space));
        if !self.pubsub.held.hold(to, topic, channel, payload) {
            return to.deliver(topic, channel, payload);
        }
        let is_sharded = space == Space::ShardChannels;
        let by_pattern = if is_sharded { 0 } else { self.pubsub.patterns.receivers(channel) };
        let remote = self.single_server.receivers(Post { is_sharded, channel, payload });
        remote.saturating_add(self.pubsub.subscribers(space, channel) + by_pattern)
    }

    /// Publishes a message on this node only, and returns the number of subscribers.
    pub fn publish_here(&self, space: Space, channel: &[u8], payload: &[u8]) -> usize {
        self.delivery().deliver_here(space, channel, payload)
    }
}
