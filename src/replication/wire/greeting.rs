//! The handshake messages: the identity of a node, and the reason for refusing a connection.

use super::lineage::{Lineage, Verdict};
use super::member::{BootId, ViewEntry};
use headcount_base::{NodeId, Replica};
use serde::{Deserialize, Serialize};

/// The identity of a node, as sent in the handshake.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Greeting {
    /// The node's persistent id.
    pub node: NodeId,
    /// The epoch that the node writes in.
    pub epoch: u32,
    /// Only 0.5.0 uses this list, `is_outdated` and `met`.
    pub epochs: Vec<u32>,
    /// Identifies the node's data. A node that has lost or given up its data, or has started from
    /// an old copy of it, gets a later incarnation.
    pub incarnation: u64,
    pub boot_id: BootId,
    /// How many record groups were durable when this boot began. This number only rises.
    pub kept: u64,
    pub is_outdated: bool,
    /// Where peers dial the node: `host:port`.
    pub address: String,
    /// Where clients reach the node.
    pub clients: ClientAddress,
    /// Number of connections that the node has dialled since its start.
    pub connection_number: u64,
    /// Number of databases, which has to be the same on all nodes.
    pub databases: u16,
    /// The members by the node's view, each with its incarnation.
    pub met: Vec<(NodeId, u64)>,
    /// `None` from 0.5.0. The handshake appends it to the message that has the greeting.
    #[serde(skip)]
    pub lineage: Option<Lineage>,
}

impl Greeting {
    /// The node's entry in the membership view.
    pub(crate) fn entry(&self) -> ViewEntry {
        ViewEntry {
            boot_id: self.boot_id,
            ..ViewEntry::member(self.node, self.incarnation, &self.address)
        }
    }

    /// The origins of the node's data (see [`Lineage`]). That of 0.5.0 is taken to come from all
    /// members.
    pub(crate) fn origins(&self) -> Vec<u64> {
        match &self.lineage {
            Some(lineage) => lineage.origins.clone(),
            None => self.met.iter().map(|it| it.1).chain([self.incarnation]).collect(),
        }
    }

    pub(crate) fn replica(&self) -> Replica {
        self.node.in_epoch(self.epoch)
    }
}

/// Where clients reach a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientAddress {
    /// A host name or an IP address, without brackets.
    pub host: String,
    /// The port for clients without TLS; 0 if there is none or it is not known.
    pub port: u16,
    /// The port for clients with TLS; 0 if there is none or it is not known. Only notices contain
    /// it, because nodes refuse a greeting with trailing bytes.
    #[serde(skip)]
    pub tls_port: u16,
}

impl ClientAddress {
    /// The port for clients with TLS or without.
    pub fn port_for(&self, uses_tls: bool) -> u16 {
        if uses_tls { self.tls_port } else { self.port }
    }
}

/// The position from which the dialler continues its batch log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Resume {
    /// The last batch of the dialler's batch log that the acceptor has merged, 0 for none.
    pub delivered: u64,
}

/// Why a node refuses another one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum PeerRefusal {
    #[error("the nodes have different values of cluster-secret")]
    Secret,
    #[error("it is this node itself")]
    Myself,
    #[error(
        "another running node has the same id. If one of them was started with a copy of the other's `dir`, stop \
         that one and start it with an empty `dir`: it gets an id of its own, and fetches the data. If both are \
         configured with the same cluster-node-id, change one"
    )]
    SameId,
    #[error(
        "it has {acceptor} databases, and the node that connects to it {dialler}: `databases` must be the same"
    )]
    Databases { dialler: u16, acceptor: u16 },
    #[error("there is a newer connection of the same node")]
    Superseded,
    /// Only 0.5.0 sends this refusal, `Outdated` and `Awaiting`. What follows them is not read.
    #[error("it was removed from the cluster, and joins again once all nodes are upgraded")]
    Removed,
    #[error("the node that was dialled is still starting")]
    NotReady,
    #[error("it has old data in its `dir`, and joins again once all nodes are upgraded")]
    Outdated,
    #[error("it was removed from the cluster, and joins again once all nodes are upgraded")]
    Awaiting,
    #[error(
        "it has come and gone without catching up, and is admitted once it has run for longer (cluster-garbage-budget)"
    )]
    OnProbation,
    #[error("the nodes have different values of tls-cluster")]
    Tls,
    #[error("in protected mode, nodes of other machines need a cluster-secret")]
    Protected,
    #[error(
        "node {0:08x} runs a release before 0.5.0. Upgrade all nodes to 0.5.0 first, or stop all nodes and start \
         them with this release"
    )]
    TooOld(NodeId),
    #[error("{0}")]
    Verdict(Box<Verdict>),
    #[error(
        "node {0:08x} runs 0.5.0, which shares primary-prefix with this release only under primary-quorum. Run \
         CONFIG SET primary-quorum yes on all nodes, add it to their configuration, and go on with the upgrade"
    )]
    NeedsQuorum(NodeId),
    #[error("node {0:08x} was removed from its cluster, and connects with no new node")]
    StaysOut(NodeId),
    #[error(
        "node {0:08x} has given up its data, and connects with its former peers only once it has joined again"
    )]
    FormerPeer(NodeId),
}
