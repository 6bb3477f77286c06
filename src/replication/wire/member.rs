//! What nodes tell each other about the members of the cluster.

use headcount_base::NodeId;
use serde::{Deserialize, Serialize};

/// Identifies one boot of a node: the life of one process.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct BootId {
    /// How often this node incarnation was started, this boot included. Two boots have the same
    /// number only if one of them started from an outdated copy of the other's disk.
    pub(crate) start: u64,
    /// A random number, drawn at the start, that tells such boots apart.
    pub(crate) nonce: u64,
}

impl BootId {
    /// Whether this boot started from an older disk than the one that `known`, a boot of the same
    /// incarnation, has left behind.
    pub(crate) fn is_outdated_by(&self, known: BootId) -> bool {
        self.start < known.start || self.start == known.start && self.nonce != known.nonce
    }
}

/// The membership state of a node. When views are merged, the later variant wins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum MemberState {
    Member,
    /// The node has left the cluster by itself.
    Left,
    /// The other members have removed the node.
    Removed,
}

/// One node in the membership view.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ViewEntry {
    pub node: NodeId,
    pub(crate) incarnation: u64,
    pub state: MemberState,
    /// The latest incarnation of the node that was removed, 0 for none.
    pub(crate) removed: u64,
    /// The latest boot of the node that any member has met.
    pub(crate) boot_id: BootId,
    pub(crate) address: String,
}

impl ViewEntry {
    pub(crate) fn member(node: NodeId, incarnation: u64, address: &str) -> ViewEntry {
        ViewEntry {
            node,
            incarnation,
            state: MemberState::Member,
            removed: 0,
            boot_id: BootId::default(),
            address: address.to_owned(),
        }
    }

    pub(crate) fn is_member(&self) -> bool {
        self.state == MemberState::Member
    }

    /// Returns this entry with its current incarnation removed.
    pub(crate) fn removed(self) -> ViewEntry {
        ViewEntry { state: MemberState::Removed, removed: self.incarnation, ..self }
    }
}
