//! What the protocol asks of its runtime.

use super::{BatchId, PeerId};
use crate::envelope::Envelope;
use crate::message::VoterRecord;
use crate::{Outcome, RecordBatch};

/// An instruction to the runtime. The effects of one call may be executed in any order or
/// concurrently, but batches of records must be written in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Send an envelope to one peer, or to all reachable peers if `to` is `None`. Everything that
    /// the envelope reflects is already durable.
    Send { to: Option<PeerId>, envelope: Envelope },
    /// Write these records, make them durable, then call
    /// [`Router::persisted`](super::Router::persisted).
    Persist { position: RecordBatch, records: Vec<VoterRecord> },
    /// Report the outcomes of a batch, all of whose operations have ended.
    Reply { batch: BatchId, outcomes: Vec<Outcome> },
}
