//! Visits the entries of all databases one by one, while clients write.

use crate::forms::Entry;
use crate::table::{Keyspace, db_of};

/// The position of a scan, which visits each entry that exists throughout at least once.
#[derive(Debug, Default)]
pub(super) struct EntryCursor {
    /// The lock numbers of the shards that are left; `None` before the first entry.
    locks: Option<Vec<u32>>,
    /// The number of entries that are left in the last of them. The scan goes backwards, because a
    /// removal moves the last entry.
    left: Option<usize>,
}

impl EntryCursor {
    /// Passes the next entry and its database to `read`. Returns `None` at the end.
    pub(super) fn read_next<R>(
        &mut self,
        keyspace: &Keyspace,
        read: impl FnOnce(u16, &Entry) -> R,
    ) -> Option<R> {
        let locks = self.locks.get_or_insert_with(|| keyspace.locks_in_use().collect());
        loop {
            let lock = *locks.last()?;
            let shard = keyspace.shard(lock).read();
            self.left = self.left.unwrap_or(usize::MAX).min(shard.len()).checked_sub(1);
            match self.left.and_then(|position| shard.at(position)) {
                Some(entry) => return Some(read(db_of(lock), entry)),
                None => _ = locks.pop(),
            }
        }
    }
}
