//! The table of channels and their subscribers.

use super::Subscribers;
use crate::ClientHandle;
use hashbrown::HashTable;
use headcount_base::hash::hash_name;
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// Number of parts of the table. Each has its own lock, so that publishers to different channels
/// rarely wait for each other.
const PARTS: usize = 64;
/// First bit of the hash that selects the part. The hash tables use other bits, so the channels of
/// a part still spread over its table.
const PART_SHIFT: u32 = 44;

/// Channels with their subscribers. A channel exists as long as it has any.
pub(crate) struct Channels {
    parts: [Mutex<HashTable<Channel>>; PARTS],
    count: AtomicUsize,
}

struct Channel {
    name: Arc<[u8]>,
    subscribers: Subscribers,
}

impl Default for Channels {
    fn default() -> Channels {
        Channels { parts: std::array::from_fn(|_| Mutex::default()), count: AtomicUsize::new(0) }
    }
}

impl Channels {
    pub(crate) fn add(&self, name: &Arc<[u8]>, client: &Arc<ClientHandle>) {
        let hash = hash_name(name);
        let mut part = self.part(hash).lock();
        if let Some(channel) = part.find_mut(hash, |channel| channel.name == *name) {
            channel.subscribers.insert(client.id, client.clone());
            return;
        }
        let mut subscribers = Subscribers::default();
        subscribers.insert(client.id, client.clone());
        let channel = Channel { name: name.clone(), subscribers };
        part.insert_unique(hash, channel, |channel| hash_name(&channel.name));
        self.count.fetch_add(1, Relaxed);
    }

    /// Removes a subscriber from a channel, and the channel if it was the last one.
    pub(crate) fn remove(&self, name: &[u8], id: u64) {
        let hash = hash_name(name);
        let mut part = self.part(hash).lock();
        let Ok(mut found) = part.find_entry(hash, |channel| *channel.name == *name) else { return };
        found.get_mut().subscribers.swap_remove(&id);
        if found.get().subscribers.is_empty() {
            found.remove();
            self.count.fetch_sub(1, Relaxed);
        }
    }

    /// Calls `act` with the subscribers of a channel, while no other thread can publish to it.
    pub(crate) fn with<R>(&self, name: &[u8], act: impl FnOnce(Option<&Subscribers>) -> R) -> R {
        let hash = hash_name(name);
        let part = self.part(hash).lock();
        act(part.find(hash, |channel| *channel.name == *name).map(|channel| &channel.subscribers))
    }

    /// Number of channels that have subscribers.
    pub(crate) fn len(&self) -> usize {
        self.count.load(Relaxed)
    }

    /// The names of all channels. Parts are read one after the other, so concurrent changes may or
    /// may not be included.
    pub(crate) fn names(&self) -> Vec<Arc<[u8]>> {
        let of_part = |part: &Mutex<HashTable<Channel>>| {
            part.lock().iter().map(|channel| channel.name.clone()).collect::<Vec<_>>()
        };
        self.parts.iter().flat_map(of_part).collect()
    }

    fn part(&self, hash: u64) -> &Mutex<HashTable<Channel>> {
        &self.parts[(hash >> PART_SHIFT) as usize % PARTS]
    }
}
