//! Client-side caching (CLIENT TRACKING): clients are told when a key that they have read changes.
//!
//! A read is recorded in a table while the key's lock is held. A write removes the key's readers
//! from the table under the same lock, and sends them an invalidation, so no change is missed. In
//! BCAST mode clients register prefixes instead; see `prefixes`.

mod invalidation;
mod options;
mod prefixes;
mod table;

pub use options::{Remember, TrackingOptions};
pub use prefixes::Overlap;

use super::client_flag as flag;
use super::{ClientHandle, Clients, ConfigCell};
use bytes::Bytes;
use headcount_resp::Protocol;
use invalidation::{Invalidation, broken};
use parking_lot::Mutex;
use prefixes::{Changed, Prefixes};
use std::sync::Arc;
use table::{Readers, Table};

/// The tracking state of all clients.
pub struct Tracking {
    config: Arc<ConfigCell>,
    clients: Arc<Clients>,
    read: Table,
    /// The prefixes of clients in BCAST mode.
    prefixes: Prefixes,
    /// Number of clients with tracking on. The lock also serialises turning it on and off.
    count: Mutex<usize>,
}

impl Tracking {
    pub(crate) fn new(config: Arc<ConfigCell>, clients: Arc<Clients>) -> Tracking {
        Tracking {
            config,
            clients,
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
        if !client.has(flag::TRACKING) {
            return;
        }
        let mut count = self.count.lock();
        client.set_tracking(None);
        let all = flag::TRACKING | flag::TRACKING_BROKEN | flag::TRACKING_BROADCAST;
        client.set_flag(all, false);
        self.prefixes.remove(client.id);
        *count -= 1;
        if *count == 0 {
            self.read.clear();
            set_active(false);
        }
    }

    /// Records that a client has read a key. The caller still holds the key's lock.
    pub fn reads(&self, client: &ClientHandle, key: &[u8]) {
        self.read.add(key, client.id);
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
        self.read.clear();
        let all = Invalidation::of_all();
        for client in self.clients.all() {
            if let Some(options) = client.tracking() {
                self.notify(&client, &options, &all);
            }
        }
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
            for (client, options) in clients.iter().filter_map(|id| self.listener(*id)) {
                if options.no_loop {
                    self.notify_of_others(&client, &options, changed);
                } else {
                    self.notify(&client, &options, &invalidation);
                }
            }
        });
    }

    /// Sends an invalidation without the keys that the client has changed itself (NOLOOP).
    fn notify_of_others(
        &self,
        client: &ClientHandle,
        options: &TrackingOptions,
        changed: &Changed,
    ) {
        let of_others = changed.iter().filter(|(_, by)| **by != client.id);
        let keys: Vec<&[u8]> = of_others.map(|(key, _)| &**key).collect();
        if !keys.is_empty() {
            self.notify(client, options, &Invalidation::of(&keys));
        }
    }

    fn notify_readers(&self, readers: &Readers, key: &[u8], by: u64) {
        let keys = [key];
        let invalidation = Invalidation::of(&keys);
        for (client, options) in readers.iter().filter_map(|id| self.listener(*id)) {
            let is_own = options.no_loop && by == client.id;
            // A client in BCAST mode only receives invalidations for its prefixes. It may have read
            // this key before it chose that mode.
            if !is_own && !options.is_broadcast {
                self.notify(&client, &options, &invalidation);
            }
        }
    }

    /// The client with this id and its options, if it is still connected and tracks changes.
    fn listener(&self, id: u64) -> Option<(Arc<ClientHandle>, TrackingOptions)> {
        let client = self.clients.get(id)?;
        let options = client.tracking()?;
        Some((client, options))
    }

    fn notify(
        &self,
        client: &ClientHandle,
        options: &TrackingOptions,
        invalidation: &Invalidation<'_>,
    ) {
        if options.redirect == 0 {
            // RESP2 has no push messages.
            if client.protocol() == Protocol::Resp3 {
                self.send(client, invalidation.push());
            }
            return;
        }
        let Some(target) = self.clients.get(options.redirect) else {
            client.set_flag(flag::TRACKING_BROKEN, true);
            if client.protocol() == Protocol::Resp3 {
                self.send(client, broken(options.redirect));
            }
            return;
        };
        match target.protocol() {
            Protocol::Resp3 => self.send(&target, invalidation.push()),
            Protocol::Resp2 if target.has(flag::PUBSUB) => {
                self.send(&target, invalidation.message())
            }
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
