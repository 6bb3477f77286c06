//! The classes of commands, which decide where a command on a key without a prefix runs
//! (docs/design/primary.md).
//!
//! | class | a command belongs here if |
//! |---|---|
//! | count | it adds or renews something, and concurrent ones merge without loss |
//! | read | it changes nothing |
//! | update | it overwrites or removes something, and has a merge rule for any condition |
//! | decision | its effect depends on data that another node could change |
//!
//! A script that may write is a decision, whatever it calls: Redisson's lock consists of a read and
//! two counts. XREAD is a decision because its reader continues after the last id, and so needs the
//! entries in one order.
//!
//! Commands on a local key are placed as counts, and those on a key of `primary-prefix` as
//! decisions. A request that uses local keys on the primary is *mixed*. The client's node sends it
//! when the primary has confirmed that node's writes, and the primary answers when that node has
//! confirmed the writes of the request.
//!
//! It would not be enough to run an update on the client's node and wait for the peers. A SET would
//! escape another client's WATCH, and two DELs of a one-time token would both reply 1.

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
