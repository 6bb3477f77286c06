//! What a primary and its followers send each other. docs/design/primary.md explains the protocol.

use super::message::TrailingField;
use super::packet_body::PlainBody;
use super::vector::VersionVector;
use headcount_base::{NodeId, UnixMs};
use serde::{Deserialize, Serialize};

/// A message between a primary and a follower.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum QuorumMessage {
    Vote(Box<Vote>),
    Probe(Box<Probe>),
    /// The vote with this id still holds, and its node has all that the probe of this drain names.
    Confirm {
        vote: u64,
        drain: u64,
        request: TrailingField<LeaseRequest>,
    },
    /// The sender has all that was answered on the slots which its group gives to the receiver's,
    /// or which both get, by the slot map with this hash. Their old groups serve them no more.
    Release {
        slot_map: u64,
        /// No primary of those groups may have written with a later stamp (Unix ms).
        ceiling_ms: UnixMs,
        /// Spares the receiver a round, if the sender can vouch for it.
        batches: Option<ReleasedBatches>,
    },
    /// The node of this vote is about to end, and waits for [`QuorumMessage::MayStop`].
    Stopping {
        vote: u64,
    },
    /// No reply depends on this vote any more.
    MayStop {
        vote: u64,
    },
}

/// Asks for a read lease (D3).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaseRequest {
    /// The follower's monotonic time, from which the lease counts.
    pub(crate) sent_ms: u64,
    /// The follower's last batch, which the primary needs first.
    pub(crate) seq: u64,
}

/// Says that a copy of the slots and the sender's own batches together have all that it releases.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReleasedBatches {
    /// The hash of the membership view under which the copy has to have begun.
    pub(crate) copied_in: u64,
    /// The sender's last batch.
    pub(crate) seq: u64,
}

/// Says that the sender follows the receiver, and no other node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vote {
    pub(crate) tenure: u64,
    /// A random number. A node that has restarted, or has followed another, draws a new one.
    pub(crate) id: u64,
    /// The upper bound of the sender's state.
    pub(crate) may: VersionVector,
    /// No primary that the sender has followed may have written with a later stamp (Unix ms).
    pub(crate) ceiling_ms: UnixMs,
    pub(crate) voters: VoterRecord,
}

/// Asks a follower to confirm its vote, once it has all that the primary's replies show.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Probe {
    pub(crate) vote: u64,
    pub(crate) drain: u64,
    /// The primary's last batch.
    pub(crate) seq: u64,
    /// The primary asks to write with stamps up to this Unix time in milliseconds.
    pub(crate) ceiling_ms: UnixMs,
    /// The writes of other nodes that the follower needs, beyond those of earlier probes.
    pub(crate) needs: VersionVector,
    /// The record to store, unless an earlier probe had it.
    pub(crate) voters: Option<VoterRecord>,
    /// Whether the vote counts already, so that no later tenure can have answered anything.
    pub(crate) counts: bool,
    /// The end of the read lease that the follower has once it has confirmed this probe, by the
    /// follower's monotonic clock. It is 0 if the probe grants none.
    pub(crate) lease_end_ms: TrailingField<u64>,
}

/// Whose majority a primary needs. `quorum::voters` has the rules.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct VoterRecord {
    /// The highest ballot that a primary has reserved for a change.
    pub(crate) promised: u64,
    /// The ballot under which `sets` was written, and the number of that write.
    pub(crate) ballot: u64,
    pub(crate) step: u64,
    /// Sorted node ids: one list, two during a change, and none before the first primary.
    pub(crate) sets: Vec<Vec<NodeId>>,
    /// Whether the node that keeps this record may lack answered writes, because it has dropped its
    /// data or refused their primary. Merges leave this field alone.
    pub(crate) lacks_writes: bool,
}

impl PlainBody for QuorumMessage {}
