//! Copies of the long strings that nodes have lately sent as diffs.

use headcount_base::{Name, Replica, Stamp, Tag};
use parking_lot::Mutex;
use std::collections::BTreeMap;

/// For how long a sender encodes diffs against one copy, before it sends the whole string again. A
/// receiver that lacks the copy has to pull the key until then.
const DIFFS_MS: u64 = 1_000;
/// For how long a copy is kept after its last use.
const KEPT_MS: u64 = 5_000;

/// Whose copies a list has: those that one replica has sent for the keys of one shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SentBy {
    pub(crate) lock: u32,
    pub(crate) sender: Replica,
}

/// The string that a replica has last sent for a key.
#[derive(Debug, Default)]
pub(crate) struct SentString {
    pub(crate) bytes: Vec<u8>,
    pub(crate) written: Tag,
    /// The sender's stamps of the first and the latest diff.
    pub(crate) opened: Stamp,
    pub(crate) sent: Stamp,
    /// When this node has last used the copy.
    pub(crate) used_ms: u64,
}

impl SentString {
    /// Whether the sender may base a diff with this stamp on the copy.
    pub(crate) fn lasts_until(&self, sent: Stamp) -> bool {
        sent.ms() < self.opened.ms() + DIFFS_MS
    }
}

/// The copies of all senders, this node included. No other lock is taken under this one.
#[derive(Debug, Default)]
pub struct SentStrings(Mutex<Copies>);

#[derive(Debug, Default)]
struct Copies {
    lists: BTreeMap<SentBy, BTreeMap<Name, SentString>>,
    bytes: usize,
}

impl SentStrings {
    /// Takes a copy out, so that the caller can use it without this lock.
    pub(crate) fn take(&self, by: SentBy, name: &[u8]) -> Option<SentString> {
        let mut copies = self.0.lock();
        let taken = copies.lists.get_mut(&by)?.remove(&Name::from_slice(name))?;
        copies.bytes -= taken.bytes.capacity();
        Some(taken)
    }

    /// Stores a copy. A new one drops those of its list on which the sender bases no further diff,
    /// which bounds their memory while a log is replayed.
    pub(crate) fn put(&self, by: SentBy, name: &[u8], copy: SentString) {
        let Copies { lists, bytes } = &mut *self.0.lock();
        let list = lists.entry(by).or_default();
        if copy.opened == copy.sent {
            let ended = list.extract_if(.., |_, it| !it.lasts_until(copy.sent));
            ended.for_each(|(_, it)| *bytes -= it.bytes.capacity());
        }
        *bytes += copy.bytes.capacity();
        *bytes -= list.insert(Name::from_slice(name), copy).map_or(0, |it| it.bytes.capacity());
    }

    /// The memory that the copies take.
    pub(crate) fn bytes(&self) -> usize {
        self.0.lock().bytes
    }

    /// Drops the copies that have not been used lately.
    pub fn drop_unused(&self, now_ms: u64) {
        let Copies { lists, bytes } = &mut *self.0.lock();
        lists.retain(|_, list| {
            let unused = list.extract_if(.., |_, it| it.used_ms.abs_diff(now_ms) >= KEPT_MS);
            unused.for_each(|(_, it)| *bytes -= it.bytes.capacity());
            !list.is_empty()
        });
    }

    /// Drops all copies. Call this where a replay of the log may begin, because it has none.
    pub fn clear(&self) {
        *self.0.lock() = Copies::default();
    }
}
