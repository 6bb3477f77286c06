//! Tells whether this node's group has lost its data since a payload of DUMP was written.
//!
//! The deletions made since the payload were lost with the data, so such a group cannot respect
//! them. It merges the payload regardless of what was collected. docs/design/backup.md has the
//! argument.
//!
//! A stated loss is believed if no running node of the group was a member at the time of the
//! payload. That is also true of a healthy group that has replaced all its nodes in turn, or that
//! was added after the backup. In such a group `--lost` brings back deleted keys and reset counts.

use crate::wire::Payload;
use headcount_base::{Replica, UnixMs};

/// What the sender of a payload says about the group that is to merge it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Loss {
    /// The sender says nothing, so the node relies on what it has seen itself.
    #[default]
    Unstated,
    /// The group has lost its data since the payload was written.
    Stated,
}

/// This node, or a member that is connected to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LiveNode {
    pub(crate) writer: Replica,
    pub(crate) incarnation: u64,
    pub(crate) is_in_my_group: bool,
}

/// The nodes that are running, as far as this node knows.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Survivors {
    pub(crate) nodes: Vec<LiveNode>,
    /// The Unix time in milliseconds at which this node's group started again without its data, if
    /// the group knows of such a loss.
    pub(crate) lost_ms: Option<UnixMs>,
    /// Whether the cluster has several groups, or ever had.
    pub(crate) is_divided: bool,
}

impl Survivors {
    /// Whether this node's group has lost its data since the payload was written. If one of its
    /// running nodes was a member then, the answer is no, whatever the sender says.
    pub(crate) fn have_lost<S>(&self, payload: &Payload<S>, loss: Loss) -> bool {
        let was_member =
            |it: &LiveNode| payload.origin.met.contains(&(it.writer.node_id(), it.incarnation));
        let has_survivor = self.nodes.iter().any(|node| node.is_in_my_group && was_member(node));
        let is_evident = self.lost_ms.is_some_and(|lost_ms| payload.read_ms < lost_ms);
        !has_survivor && (loss == Loss::Stated || is_evident)
    }

    /// The replicas whose counts have all been sent to this node. A group that has lost its data
    /// has also lost what the other groups had counted before they handed their slots over.
    pub(crate) fn writers(&self, has_lost: bool) -> Vec<Replica> {
        let nodes = self.nodes.iter().filter(|node| node.is_in_my_group || !has_lost);
        nodes.map(|node| node.writer).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::PayloadOrigin;
    use headcount_base::NodeId;
    use headcount_crdt::Key;

    /// Node 1 is in another group than node 2.
    fn survivors(lost_ms: Option<u64>) -> Survivors {
        let node = |node| LiveNode {
            writer: Replica { node, epoch: 1 },
            incarnation: 10,
            is_in_my_group: node == 2,
        };
        Survivors {
            nodes: vec![node(1), node(2)],
            lost_ms: lost_ms.map(UnixMs::new),
            is_divided: true,
        }
    }

    fn payload(read_ms: u64, met: &[(u32, u64)]) -> Payload {
        let met =
            met.iter().map(|(node, incarnation)| (NodeId::new(*node), *incarnation)).collect();
        let origin = PayloadOrigin { met, ..PayloadOrigin::default() };
        Payload { read_ms: UnixMs::new(read_ms), origin, state: Key::default() }
    }

    #[test]
    fn a_loss_is_evident_for_payloads_from_before_it() {
        let is_evident = |lost_ms, read_ms, met: &[(u32, u64)]| {
            survivors(lost_ms).have_lost(&payload(read_ms, met), Loss::Unstated)
        };
        assert!(is_evident(Some(100), 99, &[(1, 10), (3, 10)]));
        assert!(is_evident(Some(100), 99, &[(1, 10), (2, 9)]), "the same id on an empty disk");
        assert!(!is_evident(None, 99, &[(1, 10), (3, 10)]), "the nodes were replaced in turn");
        assert!(!is_evident(Some(100), 100, &[(1, 10), (3, 10)]), "a later backup");
    }

    #[test]
    fn a_group_with_a_node_from_before_has_lost_nothing() {
        let (before, after) = (payload(99, &[(1, 10), (3, 10)]), payload(99, &[(1, 10), (2, 10)]));
        assert!(survivors(None).have_lost(&before, Loss::Stated));
        assert!(!survivors(Some(100)).have_lost(&after, Loss::Stated));
    }
}
