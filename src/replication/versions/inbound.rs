//! Tracks how much of a peer's batch log has arrived at this node.

use crate::wire::{VersionVector, vector};
use headcount_base::Replica;
use serde::{Deserialize, Serialize};

/// The latest contiguous range of batches that have arrived from one replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Inbound {
    /// The last batch that was merged.
    delivered: u64,
    /// The first batch of the latest sequence without a gap.
    contiguous_from: u64,
}

impl Default for Inbound {
    fn default() -> Self {
        Inbound { delivered: 0, contiguous_from: 1 }
    }
}

impl Inbound {
    pub(crate) fn delivered(&self) -> u64 {
        self.delivered
    }

    /// Whether batch `seq` was not merged before.
    pub(crate) fn is_new(&self, seq: u64) -> bool {
        seq > self.delivered
    }

    /// Records that batch `seq` is merged. `incomplete` means that a delta had a causal gap.
    /// Returns true if this node now lacks something of the batch log.
    pub(crate) fn merged(&mut self, seq: u64, incomplete: bool) -> bool {
        let gap = seq != self.delivered.saturating_add(1);
        if gap {
            self.contiguous_from = seq;
        }
        if incomplete {
            self.contiguous_from = seq.saturating_add(1);
        }
        self.delivered = seq;
        gap || incomplete
    }

    /// Records that the batches from `first` to `last` have nothing to merge. Returns true if an
    /// earlier batch is missing.
    pub(crate) fn skipped(&mut self, first: u64, last: u64) -> bool {
        let gap = self.is_new(first) && self.merged(first, false);
        self.delivered = self.delivered.max(last);
        gap
    }

    /// Raises the entry of this batch log by [`Inbound::held`].
    pub(crate) fn extend(&self, holds: &mut VersionVector, batch_log: Replica) {
        let held = self.held(holds.get(&batch_log).copied().unwrap_or(0));
        vector::raise(holds, batch_log, held);
    }

    /// Extends `held`, up to which this node had all batches, by the contiguous batches that have
    /// arrived since.
    pub(crate) fn held(&self, held: u64) -> u64 {
        if held.saturating_add(1) >= self.contiguous_from { held.max(self.delivered) } else { held }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_gap_is_held_up_until_it_is_known_to_be_closed() {
        let mut inbound = Inbound::default();
        assert!(!inbound.merged(1, false));
        assert!(!inbound.merged(2, false));
        assert_eq!(inbound.held(0), 2);
        assert!(inbound.merged(5, false), "3 and 4 are missing");
        assert_eq!(inbound.held(2), 2);
        assert_eq!(inbound.held(4), 5);
        assert!(!inbound.is_new(5));
    }

    #[test]
    fn empty_batches_count_like_single_ones() {
        let mut inbound = Inbound::default();
        assert!(!inbound.skipped(1, 4));
        assert!(!inbound.skipped(3, 6));
        assert!(!inbound.skipped(1, 2));
        assert_eq!(inbound.held(0), 6);
        assert!(inbound.skipped(8, 9), "7 is missing");
        assert_eq!((inbound.held(6), inbound.held(7)), (6, 9));
    }

    #[test]
    fn what_did_not_fit_holds_up_what_follows() {
        let mut inbound = Inbound::default();
        assert!(inbound.merged(1, true));
        assert!(!inbound.merged(2, false));
        assert_eq!(inbound.held(0), 0);
        assert_eq!(inbound.held(1), 2);
    }
}
