//! The contribution of one replica to a score.

use super::Sum;
use crate::LocalScore;
use headcount_base::Stamp;

/// The base that a replica wrote, and the slot in which it counts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Share {
    pub base: Base,
    pub slot: ScoreSlot,
}

/// The latest score that a replica wrote, unless it is forgotten. Only scores that were seen are
/// forgotten, so the forgotten stamp never exceeds the latest one.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Base {
    /// `Stamp::NEVER` if the replica wrote no score.
    pub stamp: Stamp,
    pub score: Option<f64>,
}

/// The sum of a replica's increments, their number `seq`, and how much of both is forgotten. Only
/// the owning replica counts, so the state with the higher `seq` wins. The default, all zeros,
/// means that there is no slot.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct ScoreSlot {
    pub opened: Stamp,
    pub seq: u64,
    pub sum: Sum,
    pub seq_forgotten: u64,
    pub sum_forgotten: Sum,
}

impl Share {
    /// The tombstone of the increments that a baseline has recorded.
    pub fn forgetting(own: &LocalScore) -> Share {
        let sum = Sum::of_bits(own.sum);
        let mut slot = ScoreSlot { opened: own.opened, seq: own.seq, sum, ..ScoreSlot::default() };
        slot.forget();
        Share { base: Base::default(), slot }
    }

    /// Whether anything is live.
    pub fn has_value(&self) -> bool {
        self.base.score.is_some() || !self.slot.is_forgotten()
    }

    pub fn forget(&mut self) {
        self.base.score = None;
        self.slot.forget();
    }

    pub fn merge(&mut self, other: &Share) {
        self.base.merge(other.base);
        self.slot.merge(&other.slot);
    }

    /// Drops what is entirely forgotten. Returns false if nothing live is left.
    pub fn collect(&mut self) -> bool {
        if self.base.score.is_none() {
            self.base = Base::default();
        }
        if self.slot.is_forgotten() {
            self.slot = ScoreSlot::default();
        }
        self.has_value()
    }

    /// The forgotten parts only.
    pub fn tombstone(&self) -> Share {
        let base = if self.base.is_forgotten() { self.base } else { Base::default() };
        let slot =
            if self.slot.seq_forgotten > 0 { self.slot.tombstone() } else { ScoreSlot::default() };
        Share { base, slot }
    }

    /// Whether [`Share::collect`] could drop anything.
    pub fn has_tombstones(&self) -> bool {
        self.base.is_forgotten() || (self.slot.exists() && self.slot.is_forgotten())
    }

    pub fn max_stamp(&self) -> Stamp {
        self.base.stamp.max(self.slot.opened)
    }
}

impl Base {
    pub fn is_forgotten(&self) -> bool {
        self.stamp != Stamp::NEVER && self.score.is_none()
    }

    /// The later score wins. At equal stamps, it is forgotten if either state has forgotten it.
    fn merge(&mut self, other: Base) {
        if other.stamp > self.stamp || (other.stamp == self.stamp && other.score.is_none()) {
            *self = other;
        }
    }
}

/// Compares scores by their bits, so 0 and -0 differ.
impl PartialEq for Base {
    fn eq(&self, other: &Base) -> bool {
        (self.stamp, self.score.map(f64::to_bits)) == (other.stamp, other.score.map(f64::to_bits))
    }
}

impl Eq for Base {}

impl ScoreSlot {
    pub fn exists(&self) -> bool {
        self.seq > 0 || self.opened != Stamp::NEVER
    }

    /// Whether everything in the slot is forgotten.
    pub fn is_forgotten(&self) -> bool {
        self.seq == self.seq_forgotten
    }

    /// The sum of the increments that are not forgotten.
    pub fn value(&self) -> Sum {
        match self.seq_forgotten {
            0 => self.sum,
            _ => self.sum.minus(self.sum_forgotten),
        }
    }

    /// The slot after adding `by`. A slot that is entirely forgotten is replaced by one that is
    /// opened at `stamp`. Returns `None` if the sum is out of range.
    pub fn plus(&self, by: Sum, stamp: Stamp) -> Option<ScoreSlot> {
        let slot = match self.is_forgotten() {
            true => ScoreSlot { opened: stamp, ..ScoreSlot::default() },
            false => *self,
        };
        let sum = slot.sum.plus(by);
        sum.is_finite().then_some(ScoreSlot { seq: slot.seq + 1, sum, ..slot })
    }

    fn forget(&mut self) {
        self.seq_forgotten = self.seq;
        self.sum_forgotten = self.sum;
    }

    /// Merges another state of the slot. The slot that was opened later replaces the other one. Of
    /// two states of one slot, the later sum and the later forgotten sum win. Only in a slot that
    /// cancels repeated counts can two different sums be equally late. Their bits decide then.
    fn merge(&mut self, other: &ScoreSlot) {
        if other.opened > self.opened {
            *self = *other;
        } else if other.opened == self.opened {
            if (other.seq, other.sum.bits()) > (self.seq, self.sum.bits()) {
                (self.seq, self.sum) = (other.seq, other.sum);
            }
            let forgotten = |slot: &ScoreSlot| (slot.seq_forgotten, slot.sum_forgotten.bits());
            if forgotten(other) > forgotten(self) {
                (self.seq_forgotten, self.sum_forgotten) =
                    (other.seq_forgotten, other.sum_forgotten);
            }
        }
    }

    /// The slot without its live counts. Merging it still replaces a slot that was opened earlier.
    pub fn tombstone(&self) -> ScoreSlot {
        ScoreSlot { seq: self.seq_forgotten, sum: self.sum_forgotten, ..*self }
    }
}
