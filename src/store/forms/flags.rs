//! Flags of an entry, one bit each.

use crate::locks::sync::{AtomicU8, Ordering};

/// The flags of an entry. A thread that holds the shard shared may set [`DIRTY`] and
/// [`PARTLY_DIRTY`]; all other changes need the shard exclusively.
#[derive(Debug, Default)]
pub(crate) struct EntryFlags(AtomicU8);

/// The entry has changed since the last drain, and is in its shard's dirty list.
pub(crate) const DIRTY: u8 = 1;
/// A command on several keys has changed the entry since the last drain, and it is in the
/// keyspace's list of such entries.
pub(crate) const GROUPED: u8 = 2;
/// The entry counts as a visible key. An expired key keeps this flag until expiry has processed it.
pub(crate) const VISIBLE: u8 = 4;
/// The entry has a compact form, and its expiry has been processed.
pub(crate) const EXPIRED: u8 = 8;
/// The shard counts the entry among those that hold tombstones.
pub(crate) const HAS_TOMBSTONES: u8 = 16;
/// The SET that wrote the entry's string also cleared the deadline, as it does without options. The
/// deadline then has the string's stamp, and need not store its own.
pub(crate) const SHARES_STRING_STAMP: u8 = 32;
/// The entry's fingerprint is stale. The shard has a bit that says the same, but that is in another
/// cache line.
pub(crate) const STALE: u8 = 64;
/// The entry is dirty, but only its deadline or this replica's counter cell has changed since the
/// last drain. So the next delta may leave out a string, and the cells of inactive replicas. A hash
/// has the flag if only increments of its fields have changed it.
pub(crate) const PARTLY_DIRTY: u8 = 128;

impl EntryFlags {
    /// Whether a flag is set. If so, all writes to memory that preceded setting it are visible.
    pub(crate) fn has(&self, flag: u8) -> bool {
        self.0.load(Ordering::Acquire) & flag != 0
    }

    pub(crate) fn raise(&self, flag: u8) {
        self.0.fetch_or(flag, Ordering::Release);
    }

    pub(crate) fn lower(&mut self, flag: u8) {
        *self.0.get_mut() &= !flag;
    }

    pub(crate) fn put(&mut self, flag: u8, raised: bool) {
        match raised {
            true => *self.0.get_mut() |= flag,
            false => self.lower(flag),
        }
    }
}
