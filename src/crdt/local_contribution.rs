//! Local contributions: the increments of one replica in a key.

use headcount_base::Stamp;
use headcount_base::decimal::Decimal;
use serde::{Deserialize, Serialize};

/// A copy of one replica's counter cells in the newest generation of a key. The default value, all
/// zeros, means that the replica has no cells there.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LocalContribution {
    /// The stamp at which the integer cell was opened. No other cell of the replica in this key has
    /// this stamp.
    pub opened: Stamp,
    /// The sum of all additions in the integer cell (P of the PN-Counter).
    pub added: u128,
    /// The sum of all subtractions in the integer cell (N of the PN-Counter).
    pub subtracted: u128,
    /// The float cell; few keys have one.
    pub float: Option<Box<LocalFloat>>,
    /// The counter cell of a score. Members of sorted sets have no other cell.
    pub score: Option<Box<LocalScore>>,
}

/// The counter cell of one replica in the score of a sorted set's member.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LocalScore {
    pub opened: Stamp,
    /// The number of increments.
    pub seq: u64,
    /// Bits of the two doubles that make up the sum.
    pub(crate) sum: [u64; 2],
}

/// The float cell of one replica.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LocalFloat {
    pub opened: Stamp,
    /// The number of additions.
    pub seq: u64,
    pub sum: Decimal,
}

impl LocalContribution {
    /// Whether the integer cell and the float cell, as far as they exist, are later than a stamp.
    pub fn is_opened_after(&self, stamp: Stamp) -> bool {
        (self.opened == Stamp::NEVER || self.opened > stamp)
            && self.float.as_ref().is_none_or(|float| float.opened > stamp)
    }

    /// Returns the sum of all integer and float increments that were made after the copy `before`.
    pub fn since(&self, before: &LocalContribution) -> Decimal {
        let (mut added, mut subtracted) = (self.added, self.subtracted);
        if self.opened == before.opened {
            added = added.saturating_sub(before.added);
            subtracted = subtracted.saturating_sub(before.subtracted);
        }
        let mut sum = Decimal::from(i128::try_from(added).unwrap_or(i128::MAX));
        sum = &sum - &Decimal::from(i128::try_from(subtracted).unwrap_or(i128::MAX));
        match (&self.float, &before.float) {
            (Some(now), Some(then)) if now.opened == then.opened => sum += &(&now.sum - &then.sum),
            (Some(now), _) => sum += &now.sum,
            (None, _) => {}
        }
        sum
    }
}
