//! What two nodes tell each other in a handshake, to decide whether their data may merge (R8).
//! `admission` has the rules.

use super::member::ViewEntry;
use super::vector::VersionVector;
use headcount_base::NodeId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;

/// Where a node's data comes from, and what has been collected in it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lineage {
    /// The members of each group, by the node's view.
    pub(crate) groups: BTreeMap<String, Vec<NodeId>>,
    /// The oldest origins of which the node has the data, in ascending order. An *origin* is the
    /// incarnation with which some node started empty.
    pub(crate) origins: Vec<u64>,
    pub(crate) confirmed: Confirmed,
    /// The nodes that have admitted a joining node, each with its incarnation. The list is empty
    /// once all members have agreed on a view with the joining node.
    pub(crate) joined_through: Vec<(NodeId, u64)>,
}

impl Lineage {
    /// The members of a group.
    pub(crate) fn members_of(&self, group: &str) -> &[NodeId] {
        self.groups.get(group).map_or(&[], Vec::as_slice)
    }

    /// Whether a node is known to be no member. A node of 0.5.0 tells no members.
    pub(crate) fn excludes(&self, node: NodeId) -> bool {
        !self.groups.is_empty() && !self.groups.values().flatten().any(|it| *it == node)
    }
}

/// The batches whose deletions a node has collected, and who has confirmed them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Confirmed {
    /// What all members have confirmed.
    pub(crate) by_all: Confirmation,
    /// What only the nodes of one side have confirmed beyond that, while their fence was active
    /// (R9).
    pub(crate) by_side: Confirmation,
}

/// Says that each of some nodes has durably held some batches.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Confirmation {
    /// The nodes, each with its incarnation.
    pub(crate) nodes: Vec<(NodeId, u64)>,
    pub(crate) upto: VersionVector,
}

/// What a membership view says against a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Objection {
    /// The node's incarnation has left the cluster, or was removed.
    Removed,
    /// The node has had later data than it has now, so it runs on an old copy of its disk.
    Outdated,
}

/// Why a node's data must not merge with that of the dialler as things are.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Verdict {
    /// The node that gives the verdict, which is called the judge.
    pub(crate) judge: NodeId,
    /// The dialler's incarnation, and its latest one that the judge knows.
    pub(crate) incarnation: u64,
    pub(crate) latest: u64,
    pub(crate) objection: Option<Objection>,
    /// Whether the judge lacks deletions that the dialler has collected.
    pub(crate) judge_lacks: bool,
    /// The judge, and the members that are connected to it.
    pub(crate) members: Vec<ViewEntry>,
    pub(crate) lineage: Lineage,
}

impl fmt::Display for Verdict {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(match self.objection {
            Some(Objection::Removed) => "the node that connects was removed from the cluster",
            None if self.judge_lacks => "the node that was dialled has old data in its `dir`",
            Some(Objection::Outdated) | None => "the node that connects has old data in its `dir`",
        })
    }
}
