//! Float slots: what one replica has added to a counter by INCRBYFLOAT.

use headcount_base::Stamp;
use headcount_base::decimal::Decimal;

/// The sum of one replica's additions to a counter, their number `seq`, and how much of both is
/// forgotten. Only the owning replica adds, so of two states the one with the higher `seq` wins.
///
/// Two sums that only grow, as P and N of a PN-Counter, would be correct too. But they are exact
/// decimals, which get longer and longer as they grow. One signed sum does not.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FloatSlot {
    /// Stamp at which the slot was opened.
    opened: Stamp,
    seq: u64,
    sum: Decimal,
    seq_reset: u64,
    sum_reset: Decimal,
}

impl FloatSlot {
    pub fn new(opened: Stamp) -> FloatSlot {
        FloatSlot {
            opened,
            seq: 0,
            sum: Decimal::default(),
            seq_reset: 0,
            sum_reset: Decimal::default(),
        }
    }

    /// Creates a slot from the number and sum of all additions, and the number and sum of the
    /// forgotten ones.
    pub(super) fn of(opened: Stamp, sums: [(u64, Decimal); 2]) -> FloatSlot {
        let [(seq, sum), (seq_reset, sum_reset)] = sums;
        FloatSlot { opened, seq, sum, seq_reset, sum_reset }
    }

    /// Adds `by`. Only the owning replica may do this.
    pub fn add(&mut self, by: &Decimal) {
        self.seq += 1;
        self.sum += by;
    }

    /// The sum of the additions that are not forgotten.
    pub fn value(&self) -> Decimal {
        &self.sum - &self.sum_reset
    }

    /// Forgets everything that this node has seen of the slot.
    pub fn reset(&mut self) {
        self.seq_reset = self.seq;
        self.sum_reset = self.sum.clone();
    }

    /// Whether everything in the slot is forgotten.
    pub fn is_reset(&self) -> bool {
        self.seq == self.seq_reset
    }

    pub fn opened(&self) -> Stamp {
        self.opened
    }

    /// Returns the number and sum of all additions, and the number and sum of the forgotten ones.
    pub fn sums(&self) -> [(u64, &Decimal); 2] {
        [(self.seq, &self.sum), (self.seq_reset, &self.sum_reset)]
    }

    /// The slot without its live counts. Merging it still replaces a slot that was opened earlier.
    pub fn tombstone(&self) -> FloatSlot {
        FloatSlot { seq: self.seq_reset, sum: self.sum_reset.clone(), ..self.clone() }
    }

    /// Whether anything in the slot is forgotten.
    pub fn has_reset(&self) -> bool {
        self.seq_reset > 0
    }

    /// Whether a peer that has `known` lacks counts of this slot: the slot was opened later, or has
    /// counted more. A peer without the slot lacks nothing if everything in the slot is forgotten.
    pub fn exceeds(&self, known: Option<&FloatSlot>) -> bool {
        match known {
            None => !self.is_reset(),
            Some(known) => (self.opened, self.seq) > (known.opened, known.seq),
        }
    }

    /// Merges another state of the slot. The slot that was opened later replaces the other one. Of
    /// two states of one slot, the later sum and the later forgotten sum win.
    pub fn merge(&mut self, other: &FloatSlot) {
        if other.opened > self.opened {
            *self = other.clone();
        } else if other.opened == self.opened {
            if other.seq > self.seq {
                self.seq = other.seq;
                self.sum = other.sum.clone();
            }
            if other.seq_reset > self.seq_reset {
                self.seq_reset = other.seq_reset;
                self.sum_reset = other.sum_reset.clone();
            }
        }
    }
}
