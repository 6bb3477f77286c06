//! Converts a sequence between its chunked form and the others.

use super::layout::packed::BLOCK_BYTES_MAX;
use super::layout::plain_bytes;
use super::{Chunked, Collection, Packed, Value};

/// A chunked sequence that has shrunk to this length becomes a single block again.
const PACKED_AGAIN: usize = Packed::<()>::MAX_LEN / 4;

impl<V: Value> Chunked<V> {
    /// Converts a collection into chunks. Returns `None` if it has tombstones, unsent changes or
    /// anything else that chunks cannot hold.
    pub fn of(full: &Collection<V>) -> Option<Chunked<V>> {
        let has_changes = full.tracking.as_ref().is_some_and(|known| !known.has_no_changes());
        if full.has_tombstones() || has_changes {
            return None;
        }
        let mut tracking = full.tracking.clone();
        tracking.iter_mut().for_each(|tracking| tracking.clear_sums());
        Chunked::new(full.created, tracking, full.in_order().into_iter())
    }

    /// Converts a packed collection into chunks. Returns `None` if several replicas have written
    /// one member.
    pub fn of_packed(packed: &Packed<V>) -> Option<Chunked<V>> {
        Chunked::new(packed.created(), packed.tracking(), packed.members())
    }

    /// Converts the sequence into a single block. Returns `None` unless it is so short that it will
    /// not outgrow the block soon.
    pub fn to_packed(&self) -> Option<Packed<V>> {
        let bytes = || self.chunks().map(|chunk| chunk.used_bytes()).sum::<usize>();
        if self.len > PACKED_AGAIN || bytes() > BLOCK_BYTES_MAX / 2 {
            return None;
        }
        let mut packed = Packed::new(self.created, self.tracking.is_some());
        for (index, (name, member)) in self.members().enumerate() {
            let (tag, bytes) = plain_bytes(&member)?;
            packed.put_at(tag, index, &name, &bytes).then_some(())?;
        }
        if let Some(tracking) = &self.tracking {
            packed.set_tracking(tracking)?;
        }
        Some(packed)
    }

    /// Converts the sequence into its full form.
    pub fn to_collection(&self) -> Collection<V> {
        let mut full = Collection { created: self.created, ..Collection::default() };
        full.tracking.clone_from(&self.tracking);
        for (name, member) in self.members() {
            full.put(&name, member);
        }
        if let Some(tracking) = &mut full.tracking {
            self.unsent().for_each(|(name, _)| tracking.note(&name, usize::MAX));
        }
        full
    }
}
