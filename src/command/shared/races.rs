//! Tells commands whether other nodes may write the same key at the same time.

use crate::Call;
use headcount_config::KeyLevel;
use headcount_node::Node;
use headcount_store::{KeyRef, Kind};

/// Whether several nodes write a key. A write then uses an encoding that settles races between
/// them. The keys of `primary-prefix` and of a node without peers do not need that.
pub(crate) fn has_several_writers(node: &Node, name: &[u8]) -> bool {
    node.keyspace.stamps_deadlines() && node.level_of(name) != KeyLevel::Primary
}

/// Whether a SET has to replace a string as SET with XX does, so that a concurrent DEL removes the
/// new string, too. That is so if the SET belongs on the primary, and runs here without one (D7).
#[inline]
pub(crate) fn keeps_origin(call: &Call<'_, '_>, key: KeyRef<'_>) -> bool {
    let Some(cluster) = &call.node.cluster else { return false };
    cluster.primary.is_unserved()
        && !call.session.execution.is_own
        && cluster.primary.set_keeps_origin(call.node.level_of(key.name))
        && call.keys.kind(key) == Ok(Some(Kind::String))
}
