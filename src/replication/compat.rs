//! Reads what earlier releases have stored.

use headcount_base::Replica;
use headcount_crdt::Key;

/// Whether the members, whose state of a key is `theirs`, have the counts of `writer` under the
/// replica `renamed`. Up to 4b6f60f8, a removed node repeats its writes as a new replica when it
/// rejoins, and it may have been upgraded before it has finished.
pub(crate) fn has_repeated_counts(writer: Replica, renamed: Replica, theirs: &Key) -> bool {
    // An empty key has no counts, so it is behind if `theirs` has any counts of `renamed`.
    renamed != writer && Key::default().is_behind_on(renamed, theirs)
}
