//! Defers the first question of a round, and its answer, until this node's digests are up to date.
//!
//! The store computes fingerprints on demand, and millions may have become stale since the last
//! round. They are computed in steps, so that the node goes on sending batches and heartbeats.

use crate::caller::ConnectionId;
use crate::wire::message::{ControlMessage, SyncQuestion, SyncReply, SyncRequest, SyncResponse};
use headcount_base::NodeId;
use headcount_store::Keyspace;
use std::collections::BTreeMap;

/// The number of keys and members whose fingerprints the first steps compute. That takes a few
/// milliseconds. Tests and simulators have few keys, and have to see deferred messages too.
const STEP: usize = if cfg!(debug_assertions) { 16 } else { 4_096 };
/// After this many steps, each takes one more [`STEP`], so that they overtake clients that keep
/// writing.
const STEPS_PER_GROWTH: usize = if cfg!(debug_assertions) { 8 } else { 1_024 };

/// The messages that wait for digests.
#[derive(Debug, Default)]
pub(crate) struct DeferredRoots {
    /// For each peer its latest question (true) and its latest answer (false), with the connection
    /// on which they came.
    messages: BTreeMap<(NodeId, bool), (ConnectionId, ControlMessage)>,
    steps: usize,
}

impl DeferredRoots {
    /// Keeps a message that needs the digests of all databases, and returns any other.
    pub(crate) fn defer(
        &mut self,
        node: NodeId,
        connection: ConnectionId,
        message: ControlMessage,
    ) -> Option<ControlMessage> {
        let is_question = match message {
            ControlMessage::Ask(SyncRequest { what: SyncQuestion::Roots { .. }, .. }) => true,
            ControlMessage::Answer(SyncResponse { what: SyncReply::Roots { .. }, .. }) => false,
            other => return Some(other),
        };
        self.messages.insert((node, is_question), (connection, message));
        None
    }

    pub(crate) fn is_waiting(&self) -> bool {
        !self.messages.is_empty()
    }

    /// Computes some stale fingerprints if messages wait. Once none is left, returns the messages,
    /// each with its sender and its connection.
    pub(crate) fn step(
        &mut self,
        keyspace: &Keyspace,
    ) -> Vec<(NodeId, ConnectionId, ControlMessage)> {
        let budget = STEP * (1 + self.steps / STEPS_PER_GROWTH);
        if self.is_waiting() && !keyspace.refresh_fingerprints(budget) {
            self.steps += 1;
            return Vec::new();
        }
        let messages = std::mem::take(self).messages.into_iter();
        messages.map(|((node, _), (connection, message))| (node, connection, message)).collect()
    }
}
