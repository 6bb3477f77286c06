//! Why a node stays out of the cluster (R8), and what an operator can do about that.

use headcount_base::NodeId;

/// Why a node neither merges its data with the cluster's nor gives it up. Of the reasons
/// that several judges give, the latest variant is reported.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Standoff {
    /// No other member is known to have the keys of the node's group.
    OnlyCopy,
    /// The node has to hear from these members of its group, which may have its keys.
    Awaits(Vec<NodeId>),
    /// The node and this other one each have to refuse the other's data.
    Apart(NodeId),
}

impl Standoff {
    /// Says in a sentence, without its full stop, why the node stays out.
    pub fn title(&self) -> String {
        let refused = "The cluster refuses this node, which was removed or has old data";
        match self {
            Standoff::OnlyCopy => format!("{refused}. It may have the only copy of its keys"),
            Standoff::Awaits(nodes) => format!("{refused}. It waits for {}", names(nodes)),
            Standoff::Apart(node) => {
                format!("This node and {node:08x} refuse each other's data, and stay apart")
            }
        }
    }

    /// Says what an operator can do.
    pub fn advice(&self) -> String {
        match self {
            Standoff::OnlyCopy => {
                "Save its keys by `headcount dump --own-group`. Start it again with a new, empty \
                 `dir`, and then run `headcount restore --lost` with that file."
                    .to_owned()
            }
            Standoff::Awaits(nodes) => format!(
                "Start {}. Remove each node that is gone for good by CLUSTER FORGET on a member.",
                names(nodes)
            ),
            Standoff::Apart(_) => "Choose one side to give up: stop all its nodes, and then start \
                 them with empty directories."
                .to_owned(),
        }
    }
}

fn names(nodes: &[NodeId]) -> String {
    nodes.iter().map(|node| format!("{node:08x}")).collect::<Vec<_>>().join(", ")
}
