//! Keeps the baselines of a long absence from growing with every new key.
//!
//! If no member's copy of the batch log ends near a batch, one stamp says which of its writes a
//! member lacks: all that are later. Only the counter cells that were opened up to that stamp need
//! a baseline. The price is that a removed node has to go through all its keys.

use headcount_base::Stamp;
use std::ops::RangeInclusive;

/// Consecutive batches of which only the baselines of old counter cells are kept.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ThinnedBatches {
    pub(crate) first: u64,
    last: u64,
    /// The writes up to this stamp are in earlier batches. No later one precedes batch `first - 1`.
    pub(crate) since: Stamp,
}

impl ThinnedBatches {
    /// Whether a copy of the batch log that ends at batch `seq` has no write after the stamp.
    pub(crate) fn is_exact_for(self, seq: u64) -> bool {
        seq.saturating_add(1) < self.first
    }
}

/// The thinned batches, in ascending order.
#[derive(Debug, Default)]
pub(super) struct Thinning {
    ranges: Vec<ThinnedBatches>,
    /// The last batch that was dropped, and a stamp up to which it completes the writes.
    previous: (u64, Stamp),
}

impl Thinning {
    /// Records that a batch is dropped which completes the writes `upto` a stamp. If it is thinned,
    /// returns the stamp up to which counter cells count as old.
    pub(super) fn note(
        &mut self,
        (seq, upto): (u64, Stamp),
        possible_ends: &[RangeInclusive<u64>],
        is_wanted: bool,
    ) -> Option<Stamp> {
        let (previous, since) = std::mem::replace(&mut self.previous, (seq, upto));
        let has_end_from =
            |from: u64| possible_ends.iter().any(|ends| *ends.start() < seq && *ends.end() >= from);
        let continued = self.ranges.iter().position(|it| !has_end_from(it.first - 1));
        if let Some(at) = continued {
            self.ranges.truncate(at + 1);
            self.ranges[at].last = seq;
        } else if is_wanted
            && previous + 1 == seq
            && since != Stamp::NEVER
            && !has_end_from(previous)
        {
            let all_have = possible_ends.iter().map(|ends| *ends.start()).min();
            self.ranges.retain(|it| Some(it.last) > all_have);
            self.ranges.push(ThinnedBatches { first: seq, last: seq, since });
        } else {
            return None;
        }
        self.ranges.last().map(|it| it.since)
    }

    /// The first thinned batches of which some are after batch `seq`.
    pub(super) fn after(&self, seq: u64) -> Option<ThinnedBatches> {
        self.ranges.iter().copied().find(|it| it.last > seq)
    }
}
