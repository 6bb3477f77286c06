//! Delivers events of keys to clients: as keyspace notifications, and as invalidations for
//! client-side caching.

use super::delivery::{Delivery, Topic};
use crate::{ConfigCell, PubSub, SingleServerView, Tracking};
use headcount_base::derived_key::Derived;
use headcount_config::EventClasses;
use headcount_store::Observer;
use smallvec::SmallVec;
use std::sync::Arc;

/// Publishes the events of the keyspace. Every node reports the commands that it executes, and the
/// keys that expire on it. Only under `single-server-view` are the events sent to peers.
pub(crate) struct Notifier {
    pub(crate) config: Arc<ConfigCell>,
    pub(crate) pubsub: Arc<PubSub>,
    pub(crate) tracking: Arc<Tracking>,
    pub(crate) single_server: Arc<SingleServerView>,
}

impl Notifier {
    fn publish(&self, channel: &[u8], payload: &[u8]) {
        let Notifier { config, pubsub, single_server, .. } = self;
        let to = Delivery { config, pubsub, single_server, cluster: None };
        if !pubsub.held.hold(to, Topic::Event, channel, payload) {
            to.deliver(Topic::Event, channel, payload);
        }
    }
}

/// The name of a channel such as `__keyspace@0__:visits`.
fn channel(prefix: &[u8], db: u16, subject: &[u8]) -> SmallVec<u8, 128> {
    let mut channel = SmallVec::new();
    for part in [prefix, itoa::Buffer::new().format(db).as_bytes(), b"__:", subject] {
        channel.extend(part);
    }
    channel
}

impl Observer for Notifier {
    fn event(&self, _class: EventClasses, event: &'static str, db: u16, key: &[u8]) {
        if !self.pubsub.any() && !self.single_server.has_subscribers() {
            return;
        }
        let channels = self.config.get().notify_keyspace_events;
        if channels.has(EventClasses::KEYSPACE) {
            self.publish(&channel(b"__keyspace@", db, key), event.as_bytes());
        }
        if channels.has(EventClasses::KEYEVENT) {
            self.publish(&channel(b"__keyevent@", db, event.as_bytes()), key);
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
