//! The form of collections of every type, packed or full.

use super::entry::NEVER_EXPIRES;
use super::form::Form;
use headcount_base::prefetch_all;
use headcount_crdt::{Compact, Kind, Members, Value};

/// A collection with more members than this takes long to free.
pub(crate) const LARGE: usize = 64;

impl<V: Value> Form for Compact<V> {
    fn kind(&self, _now_ms: u64) -> Option<Kind> {
        (!self.is_empty()).then_some(V::KIND)
    }

    fn tombstones(&self) -> u64 {
        self.tombstones_hash()
    }

    fn first_expiry_ms(&self, expires_at_ms: u64) -> u64 {
        expires_at_ms.min(self.next_expiry_ms().unwrap_or(NEVER_EXPIRES))
    }

    fn load(&self) {
        match self {
            Compact::Packed(packed) => packed.load(),
            Compact::Full(full) => prefetch_all(&**full),
        }
    }

    fn heap_bytes(&self) -> usize {
        Members::heap_bytes(self)
    }

    fn is_large(&self) -> bool {
        self.len() > LARGE
    }
}
