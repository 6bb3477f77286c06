//! Finds a detour to a leaseholder that this node cannot reach. When the link between two nodes is
//! cut, both may still reach a third one.

use crate::NodeId;

/// A lease counts as renewed if its end moves by at least this much. Smaller differences arise
/// because voters grant the lease at different times.
const RENEWED_MS: u64 = 100;

/// What refusals have revealed about the lease that blocks this proposer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct LeaseDetour {
    /// The end of the lease according to the first refusal.
    until_ms: u64,
    /// A voter that has renewed the lease since, and therefore reaches the leaseholder.
    through: Option<NodeId>,
}

impl LeaseDetour {
    /// Notes that a voter refuses ballots for another `wait_ms`.
    pub(super) fn refused(&mut self, by: NodeId, wait_ms: u64, elapsed_ms: u64) {
        let until_ms = elapsed_ms + wait_ms;
        if self.until_ms == 0 {
            self.until_ms = until_ms;
        } else if until_ms >= self.until_ms + RENEWED_MS {
            *self = LeaseDetour { until_ms, through: Some(by) };
        }
    }

    pub(super) fn through(&self) -> Option<NodeId> {
        self.through
    }
}
