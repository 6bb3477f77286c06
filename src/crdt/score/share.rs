//! Shares: one replica's part of a score.

use super::DoubleDouble;
use headcount_base::Stamp;

/// One replica's part of a score: the base that it has written, and the counter cell with its
/// increments.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct ScoreShare {
    pub(crate) base: ScoreBase,
    pub(crate) cell: ScoreCell,
}

/// The latest score that a replica has written, unless it is reset. Only observed scores are reset,
/// so one stamp is enough for both the write and its reset.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct ScoreBase {
    /// The stamp of the write, or `Stamp::NEVER` if the replica has written no score.
    pub(crate) stamp: Stamp,
    pub(crate) score: Option<f64>,
    /// How the score merges with concurrent ones. It means nothing once the score is reset.
    pub(crate) rule: ScoreRule,
}

/// What a written score does to an earlier one that its node had not seen.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ScoreRule {
    #[default]
    Replace,
    /// The higher one remains (ZADD with GT).
    Highest,
    /// The lower one remains (ZADD with LT).
    Lowest,
}

impl ScoreRule {
    /// The rule whose discriminant is `number`.
    pub(super) fn numbered(number: u64) -> Option<ScoreRule> {
        let all = [ScoreRule::Replace, ScoreRule::Highest, ScoreRule::Lowest];
        all.into_iter().find(|rule| *rule as u64 == number)
    }

    /// Whether `later`, which was written by this rule, takes the place of `earlier`.
    pub(super) fn replaces(self, earlier: f64, later: f64) -> bool {
        match self {
            ScoreRule::Replace => true,
            ScoreRule::Highest => later > earlier,
            ScoreRule::Lowest => later < earlier,
        }
    }
}

/// One replica's increments of a score: their sum, their number `seq`, and how much of both is
/// reset. Only the owning replica increments, so the state with the higher `seq` wins. The default,
/// all zeros, means that there is no cell.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct ScoreCell {
    pub(crate) opened: Stamp,
    pub(crate) seq: u64,
    pub(crate) sum: DoubleDouble,
    pub(crate) seq_reset: u64,
    pub(crate) sum_reset: DoubleDouble,
}

impl ScoreShare {
    /// Whether anything is live.
    pub(crate) fn has_value(&self) -> bool {
        self.base.score.is_some() || !self.cell.is_reset()
    }

    pub(crate) fn reset(&mut self) {
        self.base.score = None;
        self.cell.reset();
    }

    /// Resets the base and the cell, each if it was begun before `stamp`.
    pub(crate) fn reset_before(&mut self, stamp: Stamp) {
        self.base.score = self.base.score.filter(|_| self.base.stamp >= stamp);
        if self.cell.opened < stamp {
            self.cell.reset();
        }
    }

    pub(crate) fn merge(&mut self, other: &ScoreShare) {
        self.base.merge(other.base);
        self.cell.merge(&other.cell);
    }

    /// Drops the base and the cell if they are entirely reset. Returns false if nothing live is
    /// left.
    pub(crate) fn collect(&mut self) -> bool {
        if self.base.score.is_none() {
            self.base = ScoreBase::default();
        }
        if self.cell.is_reset() {
            self.cell = ScoreCell::default();
        }
        self.has_value()
    }

    /// Returns only the reset parts of the share.
    pub(crate) fn tombstone(&self) -> ScoreShare {
        let base = if self.base.is_reset() { self.base } else { ScoreBase::default() };
        let cell =
            if self.cell.seq_reset > 0 { self.cell.tombstone() } else { ScoreCell::default() };
        ScoreShare { base, cell }
    }

    /// Whether [`ScoreShare::collect`] could drop anything.
    pub(crate) fn has_tombstones(&self) -> bool {
        self.base.is_reset() || (self.cell.exists() && self.cell.is_reset())
    }

    pub(crate) fn max_stamp(&self) -> Stamp {
        self.base.stamp.max(self.cell.opened)
    }
}

impl ScoreBase {
    pub(crate) fn is_reset(&self) -> bool {
        self.stamp != Stamp::NEVER && self.score.is_none()
    }

    /// Merges another state. The later write wins. At equal stamps, a reset in either state wins.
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
    pub(crate) fn exists(&self) -> bool {
        self.seq > 0 || self.opened != Stamp::NEVER
    }

    /// Whether everything in the counter cell is reset.
    pub(crate) fn is_reset(&self) -> bool {
        self.seq == self.seq_reset
    }

    /// The sum of the increments that are not reset.
    pub(crate) fn value(&self) -> DoubleDouble {
        match self.seq_reset {
            0 => self.sum,
            _ => self.sum.minus(self.sum_reset),
        }
    }

    /// The counter cell after adding `by`. A cell that is entirely reset is replaced by one that is
    /// opened at `stamp`. Returns `None` if the sum is out of range.
    pub(crate) fn plus(&self, by: DoubleDouble, stamp: Stamp) -> Option<ScoreCell> {
        let cell = match self.is_reset() {
            true => ScoreCell { opened: stamp, ..ScoreCell::default() },
            false => *self,
        };
        let sum = cell.sum.plus(by);
        sum.is_finite().then_some(ScoreCell { seq: cell.seq + 1, sum, ..cell })
    }

    pub(super) fn reset(&mut self) {
        self.seq_reset = self.seq;
        self.sum_reset = self.sum;
    }

    /// Merges another state of the cell. A cell that was opened later replaces the other one.
    /// Otherwise the sum with more increments wins, and so does the reset sum with more increments.
    /// Only a cell that cancels repeated increments can have two different sums of equally many.
    /// Their bits decide then.
    pub(super) fn merge(&mut self, other: &ScoreCell) {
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

    /// The cell without its live increments. Merging it still replaces a cell that was opened
    /// earlier.
    pub(crate) fn tombstone(&self) -> ScoreCell {
        ScoreCell { seq: self.seq_reset, sum: self.sum_reset, ..*self }
    }
}
