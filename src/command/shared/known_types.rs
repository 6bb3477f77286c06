//! Refuses data types that some members of the cluster do not know yet.

use crate::CommandError;
use headcount_node::Node;
use headcount_store::Kind;

/// Refuses to create a key of a type while a member of the cluster runs a release that lacks the
/// type: it would close the connection.
pub(crate) fn check_type(node: &Node, kind: Kind) -> Result<(), CommandError> {
    let cluster = node.cluster.as_ref();
    match cluster.and_then(|cluster| cluster.capabilities.lacking(kind)) {
        None => Ok(()),
        Some(node) => Err(CommandError::text(format!(
            "ERR node {node:08x} runs a release without {}s. Upgrade all nodes first",
            kind.name()
        ))),
    }
}
