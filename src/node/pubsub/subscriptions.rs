//! The subscriptions of one client.

use indexmap::IndexSet;
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// The namespaces of subscriptions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Space {
    Channels,
    Patterns,
    ShardChannels,
}

impl Space {
    pub const ALL: [Space; 3] = [Space::Channels, Space::Patterns, Space::ShardChannels];
}

type Names = IndexSet<Arc<[u8]>, foldhash::quality::RandomState>;

/// The names that a client has subscribed to. Only its own connection changes them.
#[derive(Default)]
pub struct Subscriptions {
    names: Mutex<[Names; 3]>,
    /// Number of names in each namespace, which other threads read without the lock.
    counts: [AtomicUsize; 3],
    /// Memory of the names, in bytes.
    bytes: AtomicUsize,
}

impl Subscriptions {
    /// Adds a name, and returns it as the tables share it. Returns `None` if it was there already.
    pub(super) fn add(&self, space: Space, name: &[u8]) -> Option<Arc<[u8]>> {
        let names = &mut self.names.lock()[space as usize];
        if names.contains(name) {
            return None;
        }
        let name: Arc<[u8]> = name.into();
        names.insert(name.clone());
        self.counts[space as usize].store(names.len(), Relaxed);
        self.bytes.fetch_add(cost(&name), Relaxed);
        Some(name)
    }

    /// Removes a name. Returns false if it was not there.
    pub(super) fn remove(&self, space: Space, name: &[u8]) -> bool {
        let names = &mut self.names.lock()[space as usize];
        let was_there = names.swap_remove(name);
        if was_there {
            self.counts[space as usize].store(names.len(), Relaxed);
            self.bytes.fetch_sub(cost(name), Relaxed);
        }
        was_there
    }

    /// All names in `space`, the latest first.
    pub fn names(&self, space: Space) -> Vec<Arc<[u8]>> {
        self.names.lock()[space as usize].iter().rev().cloned().collect()
    }

    /// Number of names in `space`.
    pub fn count(&self, space: Space) -> usize {
        self.counts[space as usize].load(Relaxed)
    }

    pub fn is_empty(&self) -> bool {
        Space::ALL.iter().all(|space| self.count(*space) == 0)
    }

    /// Memory of the subscriptions, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes.load(Relaxed)
    }
}

/// The memory of a name and its entries in the tables.
fn cost(name: &[u8]) -> usize {
    name.len() + 4 * size_of::<Arc<[u8]>>()
}
