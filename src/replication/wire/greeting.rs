//! The handshake messages: the identity of a node, and the reason for refusing a connection.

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
    /// Other epochs that the node has written in during its current incarnation.
    pub epochs: Vec<u32>,
    /// Identifies the node's state. A node that has lost its state gets a later incarnation.
    pub incarnation: u64,
    pub boot_id: BootId,
    /// How many record groups were durable when this boot began. This number only rises.
    pub kept: u64,
    /// Whether the node knows that its disk is an old copy. It then has to be removed, and rejoin.
    pub is_outdated: bool,
    /// Where peers dial the node: `host:port`.
    pub address: String,
    /// Where clients reach the node.
    pub clients: ClientAddress,
    /// Number of connections that the node has dialled since its start.
    pub connection_number: u64,
    /// Number of databases, which has to be the same on all nodes.
    pub databases: u16,
    /// The incarnations of other nodes that this node has met, as pairs of node id and incarnation.
    pub met: Vec<(NodeId, u64)>,
}

impl Greeting {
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
    #[error("it was removed from the cluster (node-forget-after, CLUSTER FORGET)")]
    Removed(Box<RemovalNotice>),
    #[error("the node that was dialled is still starting")]
    NotReady,
    #[error(
        "the data in the `dir` of the node that connects is out of date: others have met it with later data"
    )]
    Outdated,
    #[error(
        "it was removed from the cluster (node-forget-after, CLUSTER FORGET), and {}, which may have more of its writes, is away",
        .0.names()
    )]
    Awaiting(Box<Awaiting>),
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
}

/// The answer to a removed node while members are away. `refusal` ignores these members. The node
/// waits if it needs the data of one of them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Awaiting {
    pub(crate) refusal: RemovalNotice,
    pub(crate) away: Vec<Away>,
}

impl Awaiting {
    /// The ids of the members that are away.
    fn names(&self) -> String {
        let names: Vec<String> =
            self.away.iter().map(|away| format!("{:08x}", away.node)).collect();
        names.join(", ")
    }
}

/// A member that no other member can reach.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Away {
    pub(crate) node: NodeId,
    /// The member's latest boot.
    pub(crate) boot_id: BootId,
    /// Number of the last connection that the refused node had dialled to the member when the
    /// member sent its last version report. That connection had ended. `None` if it is not known.
    pub(crate) last_connection: Option<u64>,
}

/// What the members have of a batch log whose incarnation was removed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownBatchLog {
    pub epoch: u32,
    /// The batch up to which some member had the whole batch log when the incarnation was removed.
    pub held: u64,
    /// The last batch of which any member has a part.
    pub upto: u64,
}

/// The refusal of a node whose incarnation is no longer a member, or must not become one. The node
/// may rejoin as a new incarnation.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemovalNotice {
    /// The node that refuses.
    pub by: NodeId,
    /// The incarnation that was refused.
    pub incarnation: u64,
    /// The latest known incarnation of the refused node.
    pub latest: u64,
    /// Whether all members have agreed that the incarnation is removed, and the refusing node has
    /// everything that they had of its batch logs.
    pub settled: bool,
    /// What the members have of the batch logs of the refused node.
    pub batch_logs: Vec<KnownBatchLog>,
    /// The membership view of the refusing node.
    pub members: Vec<ViewEntry>,
}
