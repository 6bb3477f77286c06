//! Measures the large replies that ONCE has stored, which count in the memory of tokens.

use crate::forms::Entry;
use headcount_base::Name;
use parking_lot::Mutex;
use std::collections::{BTreeSet, HashMap};
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

/// Size of a record's header, which precedes the reply.
pub const RECORD_HEAD_BYTES: usize = 10;
/// Replies up to this size are a part of the estimate for each token.
const SMALL_REPLY_BYTES: usize = 1024;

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
    /// Expiry times and names.
    in_order: BTreeSet<(u64, Name)>,
}

#[derive(Clone, Copy, Debug)]
struct Noted {
    expires_at_ms: u64,
    bytes: u64,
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

    /// Removes the keys whose records have expired.
    pub(super) fn expire(&self, now_ms: u64) {
        let mut keys = self.keys.lock();
        while let Some((_, name)) = keys.in_order.first().filter(|it| it.0 <= now_ms).cloned() {
            self.remove(&mut keys, &name);
        }
    }

    /// Removes all keys, because the node has dropped its data.
    pub(super) fn clear(&self) {
        self.expire(u64::MAX);
    }

    fn remove(&self, keys: &mut ByAge, name: &Name) {
        if let Some(known) = keys.by_name.remove(name) {
            keys.in_order.remove(&(known.expires_at_ms, name.clone()));
            self.bytes.fetch_sub(known.bytes, Relaxed);
        }
    }

    /// Records the current size of a key's large replies, which may be 0.
    fn note(&self, name: &Name, bytes: u64, expires_at_ms: u64) {
        if bytes == 0 && self.bytes() == 0 {
            return;
        }
        let mut keys = self.keys.lock();
        self.remove(&mut keys, name);
        if bytes > 0 {
            keys.by_name.insert(name.clone(), Noted { expires_at_ms, bytes });
            keys.in_order.insert((expires_at_ms, name.clone()));
            self.bytes.fetch_add(bytes, Relaxed);
        }
    }

    /// Follows a change of a key in the database of tokens.
    pub(super) fn follow(&self, entry: &Entry, now_ms: u64) {
        let is_large = |record: &[u8]| record.len() > RECORD_HEAD_BYTES + SMALL_REPLY_BYTES;
        let size = |record: &[u8]| if is_large(record) { record.len() as u64 } else { 0 };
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
