//! Tells commands whether other nodes may write the same key at the same time.

use headcount_node::Node;

/// Whether several nodes write a key. A write then uses an encoding that settles races between
/// them. The keys of a primary and of a node without peers do not need that.
pub(crate) fn has_several_writers(node: &Node, name: &[u8]) -> bool {
    node.keyspace.stamps_deadlines() && !node.config().is_on_primary(name)
}
