//! Messages of the server itself whose content depends on the subscriber.

use super::Subscribers;
use super::message::Encoded;
use crate::{ClientHandle, Node};
use headcount_base::glob;

impl Node {
    /// Publishes a message to those subscribers of this node that meet a condition.
    pub fn publish_to_some(
        &self,
        channel: &[u8],
        payload: &[u8],
        is_chosen: impl Fn(&ClientHandle) -> bool,
    ) {
        let limit = self.config().client_output_buffer_limit.pubsub;
        let deliver = |subscribers: &Subscribers, mut message: Encoded<'_>| {
            for client in subscribers.values().filter(|client| is_chosen(client)) {
                client.push_within(message.of(client.protocol()), limit);
            }
        };
        self.pubsub.channels.with(channel, |subscribers| {
            if let Some(subscribers) = subscribers {
                deliver(subscribers, Encoded::message("message", channel, payload));
            }
            for (pattern, subscribers) in &*self.pubsub.patterns.by_pattern.read() {
                if glob::matches(pattern, channel, false) {
                    deliver(subscribers, Encoded::of_pattern(pattern, channel, payload));
                }
            }
        });
    }
}
