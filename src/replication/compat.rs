//! What replication does only for earlier releases, which docs/operate/upgrading.md lists. The rest
//! of the crate asks for a [`Capability`], never for a release.

use crate::capabilities::{Capabilities, Capability};
use headcount_base::Replica;
use headcount_crdt::{Key, Kind};

/// Number of data types in f80affc and 7d72417, which do not announce that number.
pub(crate) const UNANNOUNCED_TYPES: u8 = 5;

/// The capabilities of f80affc, which sends no notice. All later releases begin each connection
/// with one, so a peer that begins with another frame is taken for f80affc.
pub(crate) const WITHOUT_NOTICE: Capabilities = Capabilities::of_types(UNANNOUNCED_TYPES);

/// Since when a connected node of f80affc counts as serving clients, which it does not announce.
pub(crate) const UNANNOUNCED_SINCE_MS: u64 = 0;

/// Adds the capabilities that releases have gained without a flag in their notices.
pub(crate) fn with_implied(announced: Capabilities) -> Capabilities {
    announced
        // 7d72417 is the first release with a notice.
        .with(Capability::StampsAhead, true)
        // 4b6f60f8 is the first release with limits.
        .with(Capability::Forwarding, announced.contains(Kind::Limit))
        // 795faf89 is the first release with flags.
        .with(Capability::BatchMarks, announced.contains(Capability::AckRequests))
}

/// Whether the members, whose state of a key is `theirs`, have the counts of `writer` under the
/// replica `renamed`. Up to 4b6f60f8, a removed node repeats its writes as a new replica when it
/// rejoins, and it may have been upgraded before it has finished.
pub(crate) fn has_repeated_counts(writer: Replica, renamed: Replica, theirs: &Key) -> bool {
    // An empty key has no counts, so it is behind if `theirs` has any counts of `renamed`.
    renamed != writer && Key::default().is_behind_on(renamed, theirs)
}
