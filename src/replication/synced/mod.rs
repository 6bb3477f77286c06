//! Finds out when this node has every write that was acknowledged before a call of SYNCED.
//!
//! Calls are numbered. The node asks each peer of its group on behalf of all calls so far. The peer
//! drains its writes, and answers with the upper bound of its state, which is a
//! [`Barrier`](crate::quorum::Barrier). A call may run once a barrier of every peer is passed whose
//! question was sent after the call had arrived. docs/design/synced.md has the rules.
//!
//! A question has no timeout, only the calls have. It is repeated when one of the two connections
//! with its peer is replaced.
//!
//! A batch with a causal gap does not raise `holds`, so it takes a round. A bound that was passed
//! is remembered, because one that names a gap in an ended batch log would take a round for each
//! call.
//!
//! Another group may have left keys out of its batches before it knew of a move. The move's own
//! round with each member brings those keys. Once all members have begun the step, that round
//! counts for calls too (S4).

mod asking;
mod calls;
mod inquiry;

pub use calls::{Lack, MissingNode, SyncedCall, SyncedCalls};
use inquiry::{ConnectionPair, Inquiry};

use crate::caller::ConnectionId;
use headcount_base::{NodeId, Replica};
use std::collections::BTreeMap;
use std::sync::Arc;

/// This node's side of SYNCED, for its own calls and for those of its peers.
#[derive(Debug, Default)]
pub(crate) struct Synced {
    pub(crate) calls: Arc<SyncedCalls>,
    sources: Sources,
    inquiries: BTreeMap<NodeId, Inquiry>,
    /// The latest unanswered question of each peer, and the connection on which it has arrived.
    questions: BTreeMap<NodeId, (u64, ConnectionId)>,
    /// The value of `Owners::hand_overs` when all members were last known to have exchanged their
    /// keys.
    exchanged_hand_overs: Option<u64>,
}

/// The nodes that may have acknowledged writes to this node's keys.
#[derive(Debug, Default, PartialEq, Eq)]
struct Sources {
    /// The hash of the membership view.
    view: u64,
    /// Each peer that is asked, with the replica as which it writes.
    writers: BTreeMap<NodeId, Option<Replica>>,
}

impl Synced {
    /// Discards all answers if the sources have changed. A node that has gone or restarted may have
    /// left its last writes with a peer that had answered before (S3).
    fn set_sources(&mut self, sources: Sources) {
        if sources != self.sources {
            self.inquiries = sources.writers.keys().map(|it| (*it, Inquiry::default())).collect();
            self.sources = sources;
        }
    }
}

impl Sources {
    /// Whether the writer of a batch log is asked, and so says itself how far that log goes.
    fn has_writer_of(&self, batch_log: Replica) -> bool {
        self.writers.get(&batch_log.node_id()) == Some(&Some(batch_log))
    }
}
