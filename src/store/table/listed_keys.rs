//! Lists of the keys that have tombstones.
//!
//! Millions of keys may be deleted or expire at once, so a list names each by its hash, and grows
//! in chunks.

use headcount_base::Tag;
use xxhash_rust::xxh3::xxh3_64;

/// Maximum number of keys in a chunk.
pub const CHUNK_KEYS: usize = 1_024;

/// A key that gained tombstones in a GC cycle. One with several expired generations is listed once
/// for each.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(C, packed(2))]
pub struct ListedKey {
    pub db: u16,
    pub(crate) hash: u64,
    /// An odd number is a hash of the tag of an expired deadline. An even one is 0, or a hash of
    /// the tombstones of an entry that stores no GC cycles.
    pub(super) check: u32,
}

impl ListedKey {
    pub(crate) fn new(db: u16, hash: u64) -> ListedKey {
        ListedKey { db, hash, check: 0 }
    }

    pub(crate) fn with_expired(self, tag: Tag) -> ListedKey {
        ListedKey { check: ListedKey::check_of(tag), ..self }
    }

    /// An odd hash of the tag of a deadline.
    pub(super) fn check_of(Tag { stamp, replica }: Tag) -> u32 {
        let writer = u64::from(replica.node) << 32 | u64::from(replica.epoch);
        let hash = xxh3_64([stamp.0, writer].map(u64::to_le_bytes).as_flattened());
        hash as u32 | 1
    }

    pub(crate) fn with_tombstones(self, digest: u64) -> ListedKey {
        ListedKey { check: ((xxh3_64(&digest.to_le_bytes()) as u32) << 1).max(2), ..self }
    }

    /// Whether the key is listed for an expired generation.
    pub fn has_expired(&self) -> bool {
        self.check & 1 == 1
    }

    /// Whether a list with this listing needs no `other`. An entry that stores its GC cycles is
    /// collected without a hash of its tombstones.
    pub fn replaces(&self, other: &ListedKey) -> bool {
        self == other || self.is_same_key(other) && self.check == 0 && !other.has_expired()
    }

    pub fn is_same_key(&self, other: &ListedKey) -> bool {
        (self.db, self.hash) == (other.db, other.hash)
    }
}
