//! The arithmetic that a fold needs of counter cells.

use crate::{CounterCell, FloatCell};
use headcount_base::Stamp;
use headcount_base::decimal::Decimal;

/// The increments of one replica: integers, decimals or those of a score.
pub(crate) trait FoldCell: Clone + PartialEq {
    fn empty(opened: Stamp) -> Self;
    fn opened(&self) -> Stamp;
    fn is_live(&self) -> bool;
    fn has_reset(&self) -> bool;
    fn into_reset(self) -> Self;
    /// A number that each increment raises.
    fn weight(&self) -> u128;
    /// Adds all increments of `other`, even reset ones. Returns `None` if the sum is not exact.
    fn joined(&self, other: &Self) -> Option<Self>;
    fn opposite(&self, opened: Stamp) -> Self;
}

impl FoldCell for CounterCell {
    fn empty(opened: Stamp) -> CounterCell {
        CounterCell::new(opened)
    }

    fn opened(&self) -> Stamp {
        CounterCell::opened(self)
    }

    fn is_live(&self) -> bool {
        !self.is_reset()
    }

    fn has_reset(&self) -> bool {
        CounterCell::has_reset(self)
    }

    fn into_reset(mut self) -> CounterCell {
        self.reset();
        self
    }

    fn weight(&self) -> u128 {
        self.added().saturating_add(self.subtracted())
    }

    fn joined(&self, other: &CounterCell) -> Option<CounterCell> {
        let added = self.added().checked_add(other.added())?;
        let subtracted = self.subtracted().checked_add(other.subtracted())?;
        Some(CounterCell::of(self.opened(), [added, subtracted, 0, 0]))
    }

    fn opposite(&self, opened: Stamp) -> CounterCell {
        CounterCell::of(opened, [self.subtracted(), self.added(), 0, 0])
    }
}

impl FoldCell for FloatCell {
    fn empty(opened: Stamp) -> FloatCell {
        FloatCell::new(opened)
    }

    fn opened(&self) -> Stamp {
        FloatCell::opened(self)
    }

    fn is_live(&self) -> bool {
        !self.is_reset()
    }

    fn has_reset(&self) -> bool {
        FloatCell::has_reset(self)
    }

    fn into_reset(mut self) -> FloatCell {
        self.reset();
        self
    }

    fn weight(&self) -> u128 {
        self.sums()[0].0.into()
    }

    fn joined(&self, other: &FloatCell) -> Option<FloatCell> {
        let ([(seq, sum), _], [(more, added), _]) = (self.sums(), other.sums());
        let mut sum = sum.clone();
        sum += added;
        Some(FloatCell::of(self.opened(), [(seq.checked_add(more)?, sum), Default::default()]))
    }

    fn opposite(&self, opened: Stamp) -> FloatCell {
        FloatCell::of(opened, [(1, &Decimal::default() - &self.value()), Default::default()])
    }
}
