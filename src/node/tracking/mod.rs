//! Client-side caching (CLIENT TRACKING): clients are told when a key that they have read changes.
//!
//! A read is recorded in a table while the key's lock is held. A write removes the key's readers
//! from the table under the same lock, and sends them an invalidation, so no change is missed. In
//! BCAST mode clients register prefixes instead; see `prefixes`.

mod invalidation;
mod options;
mod prefixes;
mod remote;
mod table;

pub use options::{Remember, TrackingOptions};
pub use prefixes::Overlap;

use super::client_flag as flag;
use super::{ClientHandle, Clients, ConfigCell, SingleServerView};
use bytes::Bytes;
use headcount_resp::Protocol;
use invalidation::Invalidation;
use parking_lot::{Mutex, RwLock};
use prefixes::{Changed, Prefixes};
use remote::Tracker;
use std::collections::HashMap;
use std::sync::Arc;
use table::{Readers, Table};

/// The tracking state of all clients.
pub struct Tracking {
    config: Arc<ConfigCell>,
    clients: Arc<Clients>,
    single_server: Arc<SingleServerView>,
    /// The tracking clients of other nodes, by id.
    remote: RwLock<HashMap<u64, Tracker>>,
    read: Table,
    /// The prefixes of clients in BCAST mode.
    prefixes: Prefixes,
    /// Number of clients with tracking on. The lock also serialises turning it on and off.
    count: Mutex<usize>,
}

impl Tracking {
    pub(crate) fn new(
        config: Arc<ConfigCell>,
        clients: Arc<Clients>,
        single_server: Arc<SingleServerView>,
    ) -> Tracking {
        Tracking {
            config,
            clients,
            single_server,
            remote: RwLock::default(),
            read: Table::default(),
            prefixes: Prefixes::default(),
            count: Mutex::default(),
        }
    }

    /// Turns tracking on (CLIENT TRACKING ON), with `prefixes` in BCAST mode. Then calls
    /// `set_active` with `true`, because at least one client has tracking on.
    pub fn begin(
        &self,
        client: &ClientHandle,
        options: TrackingOptions,
        prefixes: Vec<Box<[u8]>>,
        set_active: impl Fn(bool),
    ) {
        client.open_inbox();
        if let Some(redirect) = self.clients.get(options.redirect) {
            redirect.open_inbox();
        }
        let is_broadcast = options.is_broadcast;
        let known_bytes = client.tracking().map_or(0, |known| known.prefix_bytes);
        let added_bytes = if is_broadcast { self.prefixes.add(prefixes, client.id) } else { 0 };
        let prefix_bytes = known_bytes + added_bytes;
        client.set_tracking(Some(TrackingOptions { prefix_bytes, ..options }));
        let mut count = self.count.lock();
        if !client.has(flag::TRACKING) {
            *count += 1;
        }
        client.set_flag(flag::TRACKING_BROKEN, false);
        client.set_flag(flag::TRACKING_BROADCAST, is_broadcast);
        client.set_flag(flag::TRACKING, true);
        set_active(true);
    }

    /// Turns tracking off (CLIENT TRACKING OFF, RESET, or the end of the connection). Calls
    /// `set_active` with `false` if no client has tracking on any more.
    pub(crate) fn end(&self, client: &ClientHandle, set_active: impl Fn(bool)) {
        let mut count = self.count.lock();
        client.set_tracking(None);
        let all = flag::TRACKING | flag::TRACKING_BROKEN | flag::TRACKING_BROADCAST;
        client.set_flag(all, false);
        self.prefixes.remove(client.id);
        *count -= 1;
        self.stop_if_unused(*count, set_active);
    }

    fn stop_if_unused(&self, count: usize, set_active: impl Fn(bool)) {
        if count == 0 && self.remote.read().is_empty() {
            self.read.clear();
            set_active(false);
        }
    }

    /// Records that a client has read a key. The caller still holds the key's lock.
    pub fn reads(&self, client: &ClientHandle, key: &[u8]) {
        self.read.add(key, client.tracking_id());
        self.limit_keys(self.config.get().tracking_table_max_keys, Some(key));
    }

    /// Removes keys from the table until it has at most `max_keys` (0: no limit), but never `kept`.
    /// Their readers receive an invalidation, because later changes will not be reported.
    pub fn limit_keys(&self, max_keys: u64, kept: Option<&[u8]>) {
        while max_keys != 0 && self.read.keys() as u64 > max_keys {
            let Some((other, readers)) = self.read.take_any(kept) else { break };
            self.notify_readers(&readers, &other, 0);
        }
    }

    /// Invalidates a key that the client `by` has changed (0: no client). Clients in BCAST mode are
    /// notified by the next [`Tracking::broadcast`], which follows at once if many changes are
    /// waiting.
    pub(crate) fn changed(&self, key: &[u8], by: u64) {
        let readers = self.read.take(key);
        if !readers.is_empty() {
            self.notify_readers(&readers, key, by);
        }
        if self.prefixes.note(key, by) {
            self.broadcast();
        }
    }

    /// Invalidates all keys, for example after FLUSHALL.
    pub(crate) fn all_changed(&self) {
        if !self.single_server.reports_flush() {
            return;
        }
        self.read.clear();
        self.invalidate_own_clients();
        let all = Invalidation::of_all();
        self.remote_trackers().iter().for_each(|tracker| self.notify(tracker, &all));
    }

    /// Like [`Tracking::broadcast`], and also sends the invalidations that other threads have left
    /// unsent since the last call.
    pub fn broadcast_overdue(&self) {
        self.prefixes.adopt_overdue();
        self.broadcast();
    }

    /// Sends the invalidations that this thread has collected to clients in BCAST mode. A thread
    /// that has changed keys calls this before the replies are sent.
    pub fn broadcast(&self) {
        self.prefixes.tell(|clients, changed| {
            let keys: Vec<&[u8]> = changed.keys().map(|key| &**key).collect();
            let invalidation = Invalidation::of(&keys);
            for tracker in clients.iter().filter_map(|id| self.tracker(*id)) {
                if tracker.options.no_loop || self.single_server.is_on() {
                    self.notify_of_some(&tracker, changed);
                } else {
                    self.notify(&tracker, &invalidation);
                }
            }
        });
    }

    /// Sends an invalidation without the keys that the client has changed itself (NOLOOP), and
    /// without those that another node reports to it.
    fn notify_of_some(&self, tracker: &Tracker, changed: &Changed) {
        let wanted =
            changed.iter().filter(|(_, by)| !tracker.options.no_loop || **by != tracker.id);
        let mut keys: Vec<&[u8]> = wanted.map(|(key, _)| &**key).collect();
        if self.single_server.is_on() {
            self.single_server.retain_read_here(tracker.node, &mut keys);
        }
        if !keys.is_empty() {
            self.notify(tracker, &Invalidation::of(&keys));
        }
    }

    fn notify_readers(&self, readers: &Readers, key: &[u8], by: u64) {
        let keys = [key];
        let invalidation = Invalidation::of(&keys);
        for tracker in readers.iter().filter_map(|id| self.tracker(*id)) {
            let is_own = tracker.options.no_loop && by == tracker.id;
            // A client in BCAST mode only receives invalidations for its prefixes. It may have read
            // this key before it chose that mode.
            if !is_own && !tracker.options.is_broadcast {
                self.notify(&tracker, &invalidation);
            }
        }
    }

    /// The client with this id, if it is still connected and tracks changes.
    fn tracker(&self, id: u64) -> Option<Tracker> {
        match self.clients.get(id) {
            Some(client) => Some(Tracker { id, node: None, options: client.tracking()? }),
            None => self.remote.read().get(&id).cloned(),
        }
    }

    fn notify(&self, tracker: &Tracker, invalidation: &Invalidation<'_>) {
        let is_redirected = tracker.options.redirect != 0;
        let recipient = if is_redirected { tracker.options.redirect } else { tracker.id };
        match self.clients.get(recipient) {
            Some(client) => self.deliver(&client, is_redirected, invalidation),
            None => self.notify_remote(tracker.id, recipient, invalidation),
        }
    }

    fn deliver(&self, client: &ClientHandle, is_redirected: bool, invalidation: &Invalidation<'_>) {
        match client.protocol() {
            Protocol::Resp3 => self.send(client, invalidation.push()),
            Protocol::Resp2 if is_redirected && client.has(flag::PUBSUB) => {
                self.send(client, invalidation.message());
            }
            // RESP2 has no push messages.
            Protocol::Resp2 => {}
        }
    }

    fn send(&self, client: &ClientHandle, message: Bytes) {
        let config = self.config.get();
        let limits = config.client_output_buffer_limit;
        let limit = if client.has(flag::PUBSUB) { limits.pubsub } else { limits.normal };
        client.push_within(message, limit);
        self.clients.measure(client, config.maxmemory_clients.of(config.maxmemory_bytes));
    }

    /// The prefixes that a client has registered in BCAST mode, sorted.
    pub fn prefixes(&self, client: &ClientHandle) -> Vec<Box<[u8]>> {
        self.prefixes.of(client.id)
    }

    /// The first of the `given` prefixes that the client may not add, because it overlaps.
    pub fn overlap(&self, client: &ClientHandle, given: &[&[u8]]) -> Option<Overlap> {
        self.prefixes.overlap(given, client.id)
    }

    /// Number of clients with tracking on.
    pub fn clients(&self) -> usize {
        *self.count.lock()
    }

    /// Statistics for INFO: tracked keys, pairs of keys and their readers, and prefixes.
    pub fn totals(&self) -> [usize; 3] {
        [self.read.keys(), self.read.items(), self.prefixes.len()]
    }
}
