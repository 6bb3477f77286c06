//! The classes of commands, which decide where a command on a key without a prefix runs
//! (docs/design/order.md).

use headcount_base::{NodeId, is_planted};

/// What a request needs of the primary. Each class needs more than the one before.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Class {
    /// The request runs on the client's node, like INCR. So does any request on local keys.
    #[default]
    Count,
    /// The request runs on the client's node, like GET, unless that node is behind the primary.
    Read,
    /// The request runs on the primary, like SET. Without a primary it runs on the client's node.
    Update,
    /// The request runs only on the primary, like SET with NX. So does any request on keys of
    /// `primary-prefix`.
    Decision,
}

impl Class {
    /// The class of a request that follows one for the primary in its connection's pipeline. It
    /// goes along to the primary, so that it sees that request without a further round trip (D5).
    pub fn behind_forwarded(self) -> Class {
        if is_planted!(PipelineOvertaken) { self } else { self.max(Class::Update) }
    }
}

/// What a node does with a request on the keys of its group.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum PrimaryRoute {
    /// The request runs on this node without the primary.
    #[default]
    Local,
    /// The request runs on this node, which is the primary.
    Here,
    Forward(NodeId),
    /// The request waits, because this node is about to serve.
    Wait,
    /// The request is refused by `primary-quorum`.
    NoQuorum,
    /// The request is refused by `min-replicas-to-write`.
    NoReplicas,
}
