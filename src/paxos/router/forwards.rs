//! Operations that this node has forwarded to other nodes. If a node fails, it is unknown whether
//! it has executed them, so only reads and operations with a token are forwarded again.
//!
//! An operation that was forwarded again never ends as NOQUORUM, but as UNKNOWN. The second node's
//! NOQUORUM says nothing about what the first node has done.

use super::peers::PeerId;
use super::request_batches::BatchPosition;
use crate::operation::Request;
use headcount_base::Name;
use std::collections::BTreeMap;

/// Operations that were forwarded in one message.
#[derive(Clone, Debug)]
pub(super) struct ForwardedBatch {
    pub(crate) to: PeerId,
    /// How often the operations have been forwarded, this time included.
    pub(crate) hops: u64,
    pub(crate) requests: Vec<(BatchPosition, Name, Request)>,
    pub(crate) deadline_ms: u64,
}

/// The forwarded operations that have not been answered, by the id of their message.
#[derive(Clone, Debug)]
pub(super) struct Forwards {
    unanswered: BTreeMap<u64, ForwardedBatch>,
    last_id: u64,
}

impl Forwards {
    /// Creates an empty set whose ids begin after `start`, which differs at every start of the
    /// process. So a reply to a message of an earlier process matches no current one.
    pub(super) fn new(start: u64) -> Forwards {
        Forwards { unanswered: BTreeMap::new(), last_id: start }
    }

    pub(super) fn add(&mut self, forwarded: ForwardedBatch) -> u64 {
        self.last_id = self.last_id.wrapping_add(1);
        self.unanswered.insert(self.last_id, forwarded);
        self.last_id
    }

    /// Removes and returns the operations that `from` has answered.
    pub(super) fn take_answered(&mut self, id: u64, from: PeerId) -> Option<ForwardedBatch> {
        self.unanswered.get(&id).filter(|it| it.to == from)?;
        self.unanswered.remove(&id)
    }

    /// Removes and returns the operations whose deadline has passed or whose node has failed.
    pub(super) fn take_lost(
        &mut self,
        now_ms: u64,
        is_alive: impl Fn(PeerId) -> bool,
    ) -> Vec<ForwardedBatch> {
        let is_lost = |it: &ForwardedBatch| it.deadline_ms <= now_ms || !is_alive(it.to);
        let lost: Vec<u64> =
            self.unanswered.iter().filter(|(_, it)| is_lost(it)).map(|(id, _)| *id).collect();
        lost.into_iter().filter_map(|id| self.unanswered.remove(&id)).collect()
    }

    pub(super) fn len(&self) -> usize {
        self.unanswered.len()
    }
}
