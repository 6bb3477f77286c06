//! What a change writes decides which form its entry needs, and how much of it peers get.

use crate::forms::{Entry, PARTLY_DIRTY};
use crate::table::Keyspace;

/// What a change writes, as far as that saves work.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Written {
    Anything,
    /// A new string and its deadline, which replace a plain or deleted string of any replica.
    String,
    /// A part of a string, which may be a plain string of any replica.
    StringPart,
    /// The tombstones of everything in the key.
    Deletion,
    /// Only the key's deadline.
    Deadline,
    /// An integer increment.
    Count,
    /// Members of a collection. The edit itself says whether peers need more than its increments.
    Members,
}

impl Written {
    /// Gives an entry a form that can hold what is written.
    #[inline]
    pub(super) fn prepare(self, entry: &mut Entry, keyspace: &Keyspace, now_ms: u64) {
        let is_in_place = self == Written::Count && entry.atomic_counter(now_ms).is_some();
        if self == Written::Members {
            entry.make_changeable(keyspace.me(), now_ms);
        } else if self != Written::Deadline && !is_in_place {
            entry.flags.lower(PARTLY_DIRTY);
            let replaces = match self {
                Written::String => entry.is_replaceable_string(),
                Written::StringPart => entry.state.only_string().is_some(),
                Written::Deletion => entry.after_deletion(keyspace.me()).is_some(),
                _ => false,
            };
            if !replaces || entry.is_past(now_ms) {
                entry.make_changeable(keyspace.me(), now_ms);
            }
        } else if self == Written::Deadline && entry.is_merged_count() {
            // The counter may expire on a peer before its new deadline arrives, so that needs the
            // counts of all nodes.
            entry.flags.lower(PARTLY_DIRTY);
        }
    }
}
