//! What a node tells all others of its fitness to be the primary, and of the one that it follows.

use headcount_base::NodeId;
use serde::{Deserialize, Serialize};

/// The part of a notice that follows the protocol version.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Candidacy {
    pub(crate) merit: Merit,
    /// The node that the sender takes for the primary of its group, which may be itself.
    pub(crate) choice: Option<Choice>,
    /// The tenure for which the sender collects votes.
    pub(crate) tenure: Option<u64>,
    /// How often the voters were replaced by force. It is `None` unless the sender leads or
    /// supports a tenure that has fetched from a majority (Q2).
    pub(crate) takeovers: Option<u64>,
    /// How long the sender has had its seniority, by its monotonic clock.
    pub(crate) served_ms: u64,
    /// This field is written last in the notice, after the labels.
    #[serde(skip)]
    pub(crate) without_quorum: WithoutQuorum,
}

/// What a node says of its tenures without `primary-quorum`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct WithoutQuorum {
    /// Whether the current tenure is one of them.
    pub(crate) is_current: bool,
    /// The number of them in which the node has executed commands.
    pub(crate) served: u64,
}

/// The reasons for which a primary hands its role over to another node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Merit {
    pub(crate) condition: Condition,
    /// The number of the FAILOVER that has named the node, or 0.
    pub(crate) appointment: u64,
    /// `replica-priority`.
    pub(crate) priority: u32,
}

/// The worst thing that keeps a node from being a good primary. Later variants are worse.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Condition {
    #[default]
    Healthy,
    WrongClock,
    Stale,
    DiskFails,
    /// The node reaches less than half of its group, or no majority of its voters.
    CutOff,
    /// The node shuts down, or is leaving the cluster.
    Stopping,
}

/// A node that could be the primary, as another node knows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Choice {
    pub(crate) node: NodeId,
    pub(crate) claim: Claim,
    pub(crate) merit: Merit,
    /// The number in the node's `Service::Since`. The lowest one is the most senior.
    pub(crate) seniority: u64,
    pub(crate) contact: Contact,
}

/// Whether a node is the primary already. Earlier variants are stronger.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Claim {
    OfMajority,
    OfMinority,
    None,
}

/// Whether one node reaches another one directly.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Contact {
    /// Both connections are open.
    Connected,
    /// The connections were open less than `cluster-node-timeout` ago, and may come back.
    Silent,
    /// The node has been silent for longer, has shut down, or no longer listens at its address.
    #[default]
    Lost,
}
