//! The contribution of one replica to a score.

use super::DoubleDouble;
use crate::LocalScore;
use headcount_base::Stamp;

/// The base that a replica wrote, and the slot in which it counts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct ScoreShare {
    pub base: ScoreBase,
    pub cell: ScoreCell,
}

/// The latest score that a replica wrote, unless it is forgotten. Only scores that were seen are
/// forgotten, so the forgotten stamp never exceeds the latest one.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct ScoreBase {
    /// `Stamp::NEVER` if the replica wrote no score.
    pub stamp: Stamp,
    pub score: Option<f64>,
}

/// The sum of a replica's increments, their number `seq`, and how much of both is forgotten. Only
/// the owning replica counts, so the state with the higher `seq` wins. The default, all zeros,
/// means that there is no slot.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct ScoreCell {
    pub opened: Stamp,
    pub seq: u64,
    pub sum: DoubleDouble,
    pub seq_reset: u64,
    pub sum_reset: DoubleDouble,
}

impl ScoreShare {
    /// The tombstone of the increments that a baseline has recorded.
    pub fn reset_of(own: &LocalScore) -> ScoreShare {
        let sum = DoubleDouble::of_bits(own.sum);
        let mut cell = ScoreCell { opened: own.opened, seq: own.seq, sum, ..ScoreCell::default() };
        cell.reset();
        ScoreShare { base: ScoreBase::default(), cell }
    }

    /// Whether anything is live.
    pub fn has_value(&self) -> bool {
        self.base.score.is_some() || !self.cell.is_reset()
    }

    pub fn reset(&mut self) {
        self.base.score = None;
        self.cell.reset();
    }

    pub fn merge(&mut self, other: &ScoreShare) {
        self.base.merge(other.base);
        self.cell.merge(&other.cell);
    }

    /// Drops what is entirely forgotten. Returns false if nothing live is left.
    pub fn collect(&mut self) -> bool {
        if self.base.score.is_none() {
            self.base = ScoreBase::default();
        }
        if self.cell.is_reset() {
            self.cell = ScoreCell::default();
        }
        self.has_value()
    }

    /// The forgotten parts only.
    pub fn tombstone(&self) -> ScoreShare {
        let base = if self.base.is_reset() { self.base } else { ScoreBase::default() };
        let cell =
            if self.cell.seq_reset > 0 { self.cell.tombstone() } else { ScoreCell::default() };
        ScoreShare { base, cell }
    }

    /// Whether [`ScoreShare::collect`] could drop anything.
    pub fn has_tombstones(&self) -> bool {
        self.base.is_reset() || (self.cell.exists() && self.cell.is_reset())
    }

    pub fn max_stamp(&self) -> Stamp {
        self.base.stamp.max(self.cell.opened)
    }
}

impl ScoreBase {
    pub fn is_reset(&self) -> bool {
        self.stamp != Stamp::NEVER && self.score.is_none()
    }

    /// The later score wins. At equal stamps, it is forgotten if either state has forgotten it.
    fn merge(&mut self, other: ScoreBase) {
        if other.stamp > self.stamp || (other.stamp == self.stamp && other.score.is_none()) {
            *self = other;
        }
    }
}

/// Compares scores by their bits, so 0 and -0 differ.
impl PartialEq for ScoreBase {
    fn eq(&self, other: &ScoreBase) -> bool {
        (self.stamp, self.score.map(f64::to_bits)) == (other.stamp, other.score.map(f64::to_bits))
    }
}

impl Eq for ScoreBase {}

impl ScoreCell {
    pub fn exists(&self) -> bool {
        self.seq > 0 || self.opened != Stamp::NEVER
    }

    /// Whether everything in the slot is forgotten.
    pub fn is_reset(&self) -> bool {
        self.seq == self.seq_reset
    }

    /// The sum of the increments that are not forgotten.
    pub fn value(&self) -> DoubleDouble {
        match self.seq_reset {
            0 => self.sum,
            _ => self.sum.minus(self.sum_reset),
        }
    }

    /// The slot after adding `by`. A slot that is entirely forgotten is replaced by one that is
    /// opened at `stamp`. Returns `None` if the sum is out of range.
    pub fn plus(&self, by: DoubleDouble, stamp: Stamp) -> Option<ScoreCell> {
        let cell = match self.is_reset() {
            true => ScoreCell { opened: stamp, ..ScoreCell::default() },
            false => *self,
        };
        let sum = cell.sum.plus(by);
        sum.is_finite().then_some(ScoreCell { seq: cell.seq + 1, sum, ..cell })
    }

    fn reset(&mut self) {
        self.seq_reset = self.seq;
        self.sum_reset = self.sum;
    }

    /// Merges another state of the slot. The slot that was opened later replaces the other one. Of
    /// two states of one slot, the later sum and the later forgotten sum win. Only in a slot that
    /// cancels repeated counts can two different sums be equally late. Their bits decide then.
    fn merge(&mut self, other: &ScoreCell) {
        if other.opened > self.opened {
            *self = *other;
        } else if other.opened == self.opened {
            if (other.seq, other.sum.bits()) > (self.seq, self.sum.bits()) {
                (self.seq, self.sum) = (other.seq, other.sum);
            }
            let reset = |cell: &ScoreCell| (cell.seq_reset, cell.sum_reset.bits());
            if reset(other) > reset(self) {
                (self.seq_reset, self.sum_reset) = (other.seq_reset, other.sum_reset);
            }
        }
    }

    /// The slot without its live counts. Merging it still replaces a slot that was opened earlier.
    pub fn tombstone(&self) -> ScoreCell {
        ScoreCell { seq: self.seq_reset, sum: self.sum_reset, ..*self }
    }
}
