//! Tracks the records of ONCE that have large replies, so that the oldest replies can be dropped
//! first.

use crate::forms::Entry;
use headcount_base::Name;
use parking_lot::Mutex;
use std::collections::{BTreeSet, HashMap};
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

/// Size of a record's header, which precedes the reply.
pub const RECORD_HEAD_BYTES: usize = 10;
/// Replies up to this size are kept as long as their tokens.
const SMALL_REPLY_BYTES: usize = 1024;
/// The expiry time that marks a reply to be dropped at once, however little memory replies take.
const AT_ONCE_MS: u64 = 0;

/// The keys in the database of tokens that have large replies.
#[derive(Debug, Default)]
pub struct LargeReplies {
    /// The total size of the large records. It changes only while `keys` is locked.
    bytes: AtomicU64,
    keys: Mutex<ByAge>,
}

#[derive(Debug, Default)]
struct ByAge {
    by_name: HashMap<Name, Noted>,
    /// Expiry times and names. The record that expires first is the oldest.
    in_order: BTreeSet<(u64, Name)>,
}

#[derive(Clone, Copy, Debug)]
struct Noted {
    expires_at_ms: u64,
    bytes: u64,
}

/// Whether a record has a large reply.
pub(crate) fn is_large_record(record: &[u8]) -> bool {
    record.len() > RECORD_HEAD_BYTES + SMALL_REPLY_BYTES
}

/// Whether a field in a token's hash is a user's record, and not the note of an increment.
pub(crate) fn is_record_field(name: &[u8]) -> bool {
    name.first() != Some(&0)
}

impl LargeReplies {
    /// The size of all records with large replies.
    pub fn bytes(&self) -> u64 {
        self.bytes.load(Relaxed)
    }

    /// Marks all large replies that are stored now to be dropped (FLUSHALL).
    pub fn give_up_all(&self) {
        let mut keys = self.keys.lock();
        keys.by_name.values_mut().for_each(|noted| noted.expires_at_ms = AT_ONCE_MS);
        keys.in_order = keys.by_name.keys().map(|name| (AT_ONCE_MS, name.clone())).collect();
    }

    /// The key whose replies have to be dropped next, if no more than `max_bytes` may stay.
    pub(crate) fn surplus(&self, max_bytes: u64) -> Option<Name> {
        if self.bytes() == 0 {
            return None;
        }
        let keys = self.keys.lock();
        let (expires_at_ms, name) = keys.in_order.first()?;
        (self.bytes() > max_bytes || *expires_at_ms == AT_ONCE_MS).then(|| name.clone())
    }

    /// Records the current size of a key's large replies, which may be 0.
    pub(crate) fn note(&self, name: &Name, bytes: u64, mut expires_at_ms: u64) {
        if bytes == 0 && self.bytes() == 0 {
            return;
        }
        let mut keys = self.keys.lock();
        if let Some(known) = keys.by_name.remove(name) {
            keys.in_order.remove(&(known.expires_at_ms, name.clone()));
            self.bytes.fetch_sub(known.bytes, Relaxed);
            // A change that leaves the replies as they are must not undo the mark of FLUSHALL.
            if known.bytes == bytes {
                expires_at_ms = expires_at_ms.min(known.expires_at_ms);
            }
        }
        if bytes > 0 {
            keys.by_name.insert(name.clone(), Noted { expires_at_ms, bytes });
            keys.in_order.insert((expires_at_ms, name.clone()));
            self.bytes.fetch_add(bytes, Relaxed);
        }
    }

    /// Follows a change of a key in the database of tokens.
    pub(super) fn follow(&self, entry: &Entry, now_ms: u64) {
        let size = |record: &[u8]| if is_large_record(record) { record.len() as u64 } else { 0 };
        let bytes = match entry.string(now_ms) {
            Ok(record) => record.map_or(0, |record| size(&record)),
            Err(_) => {
                let mut bytes = 0;
                entry.for_each_field(now_ms, |name, value| {
                    bytes += if is_record_field(name) { size(value) } else { 0 };
                });
                bytes
            }
        };
        self.note(&entry.name, bytes, entry.first_expiry_ms());
    }
}
