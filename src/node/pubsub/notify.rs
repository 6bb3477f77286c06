//! Delivers events of keys to clients: as keyspace notifications, and as invalidations for
//! client-side caching.

use crate::{ConfigCell, PubSub, SingleServerView, Tracking};
use headcount_base::derived_key::Derived;
use headcount_config::EventClasses;
use headcount_store::Observer;
use std::sync::Arc;

/// Publishes the events of the keyspace. Every node reports the commands that it executes, and the
/// keys that expire on it. Only under `single-server-view` are the events sent to peers.
pub(crate) struct Notifier {
    pub(crate) config: Arc<ConfigCell>,
    pub(crate) pubsub: Arc<PubSub>,
    pub(crate) tracking: Arc<Tracking>,
    pub(crate) single_server: Arc<SingleServerView>,
}

impl Observer for Notifier {
    fn event(&self, _class: EventClasses, event: &'static str, db: u16, key: &[u8]) {
        if !self.pubsub.any() && !self.single_server.has_subscribers() {
            return;
        }
        let config = self.config.get();
        let (channels, limit) =
            (config.notify_keyspace_events, config.client_output_buffer_limit.pubsub);
        if channels.has(EventClasses::KEYSPACE) {
            let channel = [format!("__keyspace@{db}__:").as_bytes(), key].concat();
            self.pubsub.publish(&channel, event.as_bytes(), limit);
            self.single_server.publish_event(&channel, event.as_bytes());
        }
        if channels.has(EventClasses::KEYEVENT) {
            let channel = format!("__keyevent@{db}__:{event}");
            self.pubsub.publish(channel.as_bytes(), key, limit);
            self.single_server.publish_event(channel.as_bytes(), key);
        }
    }

    fn wants_expiry(&self, key: &[u8]) -> bool {
        self.single_server.reports_expiry(key)
    }

    fn changed(&self, key: &[u8], by: u64) {
        self.tracking.changed(key, by);
        // Clients cache the reply of TS.RANGE under the name of the recorded key.
        if let Some(source) = Derived::History.source(key)
            && self.config.get().recording.has_history(source)
        {
            self.tracking.changed(source, 0);
        }
    }

    fn all_changed(&self) {
        self.tracking.all_changed();
    }
}
