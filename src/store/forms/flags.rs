//! Flags of an entry, one bit each.

use crate::locks::sync::{AtomicU8, Ordering};

/// A set of flags. A thread that holds the shard shared may raise [`DIRTY`]; all other changes need
/// the shard exclusively.
#[derive(Debug, Default)]
pub struct EntryFlags(AtomicU8);

/// The entry has changed since the last drain, and stands in its shard's list.
pub const DIRTY: u8 = 1;
/// The entry was changed since the last drain by a command on several keys, and stands in the
/// keyspace's list.
pub const GROUPED: u8 = 2;
/// The entry counts as a visible key. An expired one does until expiry has processed it.
pub const VISIBLE: u8 = 4;
/// The entry is a compact form known to have expired.
pub const EXPIRED: u8 = 8;
/// The entry counts as one that holds tombstones.
pub const HAS_TOMBSTONES: u8 = 16;
/// The write that set the entry's text has cleared the deadline, as every SET without an option
/// does. So the stamp of the deadline is that of the text, and need not be stored.
pub const SHARES_STRING_STAMP: u8 = 32;

impl EntryFlags {
    /// Whether a flag is raised. Memory effects that preceded raising it are visible afterwards.
    pub fn has(&self, flag: u8) -> bool {
        self.0.load(Ordering::Acquire) & flag != 0
    }

    pub fn raise(&self, flag: u8) {
        self.0.fetch_or(flag, Ordering::Release);
    }

    pub fn lower(&mut self, flag: u8) {
        *self.0.get_mut() &= !flag;
    }

    pub fn put(&mut self, flag: u8, raised: bool) {
        match raised {
            true => *self.0.get_mut() |= flag,
            false => self.lower(flag),
        }
    }
}
