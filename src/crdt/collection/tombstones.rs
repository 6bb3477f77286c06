//! Tells the store whether a collection has tombstones to collect.

use super::{Collection, Value};
use crate::Tombstones;
use xxhash_rust::xxh3::Xxh3Default;

impl<V: Value> Collection<V> {
    /// Whether the collection holds tombstones of removed or expired members.
    pub(crate) fn has_member_tombstones(&self) -> bool {
        !self.tombstones.is_empty()
    }

    /// A hash that changes whenever more of the collection is reset, and is 0 if nothing is. It
    /// leaves out the tombstones of members, which [`Collection::has_member_tombstones`] reports.
    /// An empty collection counts as reset, so that it is collected.
    pub(crate) fn tombstones_hash(&self) -> u64 {
        let partly_reset = self.tracking.as_ref().map_or(0, |tracking| tracking.reset_digest());
        if self.reset_vector.is_empty() && !self.has_reset_parts() && !self.is_empty() {
            return 0;
        }
        let mut hasher = Xxh3Default::new();
        hasher.update(&[u8::from(self.is_empty())]);
        hasher.update(&partly_reset.to_le_bytes());
        for (replica, upto) in self.reset_vector.iter() {
            hasher.update(&replica.node.to_le_bytes());
            hasher.update(&replica.epoch.to_le_bytes());
            hasher.update(&upto.0.to_le_bytes());
        }
        hasher.digest().max(1)
    }

    /// Makes the next [`Collection::take_delta`] return the whole collection, because no peer has
    /// received any of it.
    pub(crate) fn mark_all_unsent(&mut self, tombstones: Tombstones) {
        self.track(tombstones);
        if let Some(tracking) = &mut self.tracking {
            tracking.note_all();
        }
    }
}
