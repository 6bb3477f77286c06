//! Passes the whole state of a small entry to an encoder, for snapshots and backups.

use crate::forms::Entry;
use headcount_base::Replica;
use headcount_crdt::Delta;

/// A larger value is copied, so that its shard is not locked while it is encoded.
const SMALL_MEMBERS_MAX: usize = 512;
const SMALL_BYTES_MAX: usize = 64 << 10;

impl Entry {
    /// Whether the entry has one generation in a compact form, and may be encoded under the lock of
    /// its shard.
    pub(crate) fn is_small(&self) -> bool {
        self.is_compact()
            && !self.has_superseded()
            && self.state.members().is_none_or(|it| it.known_len() <= SMALL_MEMBERS_MAX)
            && self.heap_bytes() <= SMALL_BYTES_MAX
    }

    /// Passes what [`Entry::to_key`] returns to `sink`. The common forms are not copied.
    pub(crate) fn with_whole_state<R>(&self, me: Replica, sink: impl FnOnce(&Delta<'_>) -> R) -> R {
        if let Some(plain) = self.plain(me) {
            sink(&Delta::Plain(plain))
        } else if let Some(members) = self.state.members().filter(|it| !it.is_empty()) {
            sink(&Delta::AllMembers(self.id(), self.deadline(me), members))
        } else if let Some(count) = self.count(me) {
            sink(&Delta::Count(&count))
        } else {
            sink(&Delta::Key(&self.to_key(me)))
        }
    }
}
