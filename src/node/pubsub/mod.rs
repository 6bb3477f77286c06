//! Publish and subscribe: channels, shard channels, and patterns.
//!
//! A publisher puts its message into the inbox of each subscriber and waits for none of them.
//! Meanwhile it holds the lock of the channel's part of the table, so all subscribers of a channel
//! receive its messages in one order. Publishing only takes locks of this module and of inboxes, so
//! a thread that holds keys may publish.

mod channels;
mod delivery;
mod held;
mod message;
pub(crate) mod notify;
mod patterns;
mod selective;
mod subscriptions;

pub use subscriptions::Space;
pub(crate) use subscriptions::Subscriptions;

use super::ClientHandle;
use super::client_flag as flag;
use channels::Channels;
use headcount_config::BufferLimit;
use held::HeldMessages;
use indexmap::IndexMap;
use message::Encoded;
use patterns::Patterns;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// Subscribed clients by id.
type Subscribers = IndexMap<u64, Arc<ClientHandle>, foldhash::fast::FixedState>;

/// All subscriptions of a node.
#[derive(Default)]
pub struct PubSub {
    channels: Channels,
    /// Channels of SSUBSCRIBE, which have a namespace of their own.
    shard_channels: Channels,
    patterns: Patterns,
    /// Number of clients that have any subscription.
    clients: AtomicUsize,
    held: HeldMessages,
}

impl PubSub {
    /// Subscribes `client` to `name`. Returns false if it was subscribed already.
    pub(crate) fn subscribe(&self, space: Space, name: &[u8], client: &Arc<ClientHandle>) -> bool {
        client.open_inbox();
        let Some(name) = client.subscriptions().add(space, name) else { return false };
        if !client.has(flag::PUBSUB) {
            client.set_flag(flag::PUBSUB, true);
            self.clients.fetch_add(1, Relaxed);
        }
        match space {
            Space::Channels => self.channels.add(&name, client),
            Space::ShardChannels => self.shard_channels.add(&name, client),
            Space::Patterns => self.patterns.add(&name, client),
        }
        true
    }

    /// Ends the subscription of `client` to `name`. Returns false if there was none.
    pub(crate) fn unsubscribe(&self, space: Space, name: &[u8], client: &ClientHandle) -> bool {
        let was_there = client.subscriptions().remove(space, name);
        if was_there {
            match space {
                Space::Channels => self.channels.remove(name, client.id),
                Space::ShardChannels => self.shard_channels.remove(name, client.id),
                Space::Patterns => self.patterns.remove(name, client.id),
            }
            if client.subscriptions().is_empty() {
                client.set_flag(flag::PUBSUB, false);
                self.clients.fetch_sub(1, Relaxed);
            }
        }
        was_there
    }

    /// Ends all subscriptions of `client`, and calls `ended` after each.
    pub(crate) fn leave(&self, client: &ClientHandle, ended: impl Fn(Space, &[u8])) {
        if !client.has(flag::PUBSUB) {
            return;
        }
        for space in Space::ALL {
            for name in client.subscriptions().names(space) {
                self.unsubscribe(space, &name, client);
                ended(space, &name);
            }
        }
    }

    /// Sends a message to the subscribers of a channel and of matching patterns, and returns their
    /// number. `limit` bounds the unsent output of each.
    pub(crate) fn publish(&self, channel: &[u8], payload: &[u8], limit: BufferLimit) -> usize {
        self.channels.with(channel, |subscribers| {
            let heard = subscribers.map_or(0, |subscribers| {
                deliver(subscribers, &mut Encoded::message("message", channel, payload), limit)
            });
            heard + self.patterns.publish(channel, payload, limit)
        })
    }

    /// Sends a message to the subscribers of a shard channel, which patterns never match, and
    /// returns their number.
    pub(crate) fn publish_to_shard(
        &self,
        channel: &[u8],
        payload: &[u8],
        limit: BufferLimit,
    ) -> usize {
        self.shard_channels.with(channel, |subscribers| {
            subscribers.map_or(0, |subscribers| {
                deliver(subscribers, &mut Encoded::message("smessage", channel, payload), limit)
            })
        })
    }

    /// Whether there are any subscriptions. This costs one relaxed load.
    pub(crate) fn any(&self) -> bool {
        self.clients.load(Relaxed) != 0
    }

    /// Number of clients that have any subscription.
    pub fn clients(&self) -> usize {
        self.clients.load(Relaxed)
    }

    /// Number of names in `space` that have subscribers.
    pub fn count(&self, space: Space) -> usize {
        match space {
            Space::Channels => self.channels.len(),
            Space::ShardChannels => self.shard_channels.len(),
            Space::Patterns => self.patterns.len(),
        }
    }

    /// The names in `space` that have subscribers.
    pub(crate) fn names(&self, space: Space) -> Vec<Arc<[u8]>> {
        match space {
            Space::ShardChannels => self.shard_channels.names(),
            Space::Channels => self.channels.names(),
            Space::Patterns => self.patterns.names(),
        }
    }

    /// Number of clients that have subscribed to a name in `space`.
    pub fn subscribers(&self, space: Space, name: &[u8]) -> usize {
        let channels = match space {
            Space::ShardChannels => &self.shard_channels,
            Space::Channels => &self.channels,
            Space::Patterns => return self.patterns.subscribers(name),
        };
        channels.with(name, |subscribers| subscribers.map_or(0, Subscribers::len))
    }
}

fn deliver(subscribers: &Subscribers, message: &mut Encoded<'_>, limit: BufferLimit) -> usize {
    for client in subscribers.values() {
        client.push_within(message.of(client.protocol()), limit);
    }
    subscribers.len()
}

#[cfg(test)]
mod tests;
