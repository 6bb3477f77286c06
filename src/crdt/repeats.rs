//! Cancels increments that a client has retried on another node.
//!
//! The repeated increments stay in their writer's counter cell, and a second, *cancelling* cell
//! subtracts them. That cell is a function of the first one and of the set of repeated increments:
//! it has the opposite of each that the first cell includes, and resets each that is reset there.
//! Its sums only grow, and cells merge by maximum. So any node may compute the cancelling cell, at
//! any time and any number of times.

use super::score::DoubleDouble;
use super::{Counter, CounterCell, Field, FloatCell, Progress, Score, Value};
use crate::Mergeable;
use headcount_base::decimal::Decimal;
use headcount_base::{Replica, Stamp, Tag};
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_64;

/// What an increment has added to a counter cell, a float cell or the cell of a score.
#[derive(Clone, Debug, PartialEq)]
pub enum Amount {
    Integer(i64),
    Fraction(Decimal),
    Score(f64),
}

impl Amount {
    /// 1 for an integer subtraction, whose position is in the second sum of its cell; otherwise 0.
    pub fn direction(&self) -> usize {
        usize::from(matches!(self, Amount::Integer(..0)))
    }
}

/// The repeated increments in one counter cell. A clone shares them.
#[derive(Clone, Debug)]
pub struct RepeatedCounts {
    pub cell: RepeatedCell,
    /// The increments of each [direction](Amount::direction). They are ordered by position, so that
    /// all nodes round a sum of scores alike.
    counts: Arc<[Vec<RepeatedCount>; 2]>,
    /// Whether the cell is reset too, because all its live increments repeat ones that are.
    pub resets_cell: bool,
}

#[derive(Clone, Debug)]
struct RepeatedCount {
    /// The cell's sum after the increment or, for scores and fractions, its number of increments.
    position: u128,
    amount: Amount,
    /// What cancels this increment and all before it.
    opposite: Opposite,
}

/// The sum that cancels some increments. That of integers has no sign.
#[derive(Clone, Debug)]
pub(crate) enum Opposite {
    Integer(u128),
    Fraction(Decimal),
    Score(DoubleDouble),
}

impl Opposite {
    /// The sum that also cancels a further increment.
    fn of(before: Option<&Opposite>, amount: &Amount) -> Opposite {
        match (before, amount) {
            (Some(Opposite::Integer(sum)), Amount::Integer(by)) => {
                Opposite::Integer(sum + u128::from(by.unsigned_abs()))
            }
            (Some(Opposite::Fraction(sum)), Amount::Fraction(by)) => Opposite::Fraction(sum - by),
            (Some(Opposite::Score(sum)), Amount::Score(by)) => {
                Opposite::Score(sum.minus(DoubleDouble::of(*by)))
            }
            (_, Amount::Integer(by)) => Opposite::Integer(by.unsigned_abs().into()),
            (_, Amount::Fraction(by)) => Opposite::Fraction(&Decimal::default() - by),
            (_, Amount::Score(by)) => {
                Opposite::Score(DoubleDouble::default().minus(DoubleDouble::of(*by)))
            }
        }
    }
}

/// Identifies a counter cell with repeated increments, and the cell that cancels them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RepeatedCell {
    pub writer: Replica,
    pub opened: Stamp,
    /// Repeated increments are remembered for a limited time, but a cell's sums must not shrink. So
    /// each period has its own cancelling cell.
    pub period: u64,
}

impl RepeatedCounts {
    /// Begins without increments.
    pub fn new(cell: RepeatedCell) -> RepeatedCounts {
        RepeatedCounts { cell, counts: Arc::default(), resets_cell: false }
    }

    /// Adds increments, each with its position. That takes time in proportion to them, and to the
    /// known ones at later positions.
    pub fn extend(&mut self, mut new: Vec<(u128, Amount)>) {
        if new.is_empty() {
            return;
        }
        for (direction, counts) in Arc::make_mut(&mut self.counts).iter_mut().enumerate() {
            let mut later: Vec<_> =
                new.extract_if(.., |it| it.1.direction() == direction).collect();
            let Some(first) = later.iter().map(|(position, _)| *position).min() else { continue };
            let at = counts.partition_point(|it| it.position <= first);
            later.extend(counts.drain(at..).map(|it| (it.position, it.amount)));
            later.sort_by_key(|(position, _)| *position);
            // Most cells have one repeated increment.
            counts.reserve_exact(if counts.is_empty() { later.len() } else { 0 });
            for (position, amount) in later {
                let opposite = Opposite::of(counts.last().map(|it| &it.opposite), &amount);
                counts.push(RepeatedCount { position, amount, opposite });
            }
        }
    }

    /// The number of increments in one direction up to a position, and what cancels them. Returns
    /// `None` if there are none.
    pub(crate) fn upto(&self, direction: usize, position: u128) -> Option<(u64, &Opposite)> {
        let counts = &self.counts[direction];
        let len = counts.partition_point(|it| it.position <= position);
        Some((len as u64, &counts[len.checked_sub(1)?].opposite))
    }

    /// The cells that cancelling these increments changes in a counter, ordered by replica.
    pub(crate) fn changed_cells<C: Cancellable>(
        &self,
        cell_of: impl Fn(Replica) -> Option<C>,
    ) -> Vec<(Replica, C)> {
        let (writer, canceller) = (self.cell.writer, self.cell.canceller());
        let [mut counted, known] = [writer, canceller]
            .map(|replica| cell_of(replica).filter(|cell| cell.opened() == self.cell.opened));
        let mut changed = Vec::new();
        if let Some(counted) = counted.as_mut().filter(|it| self.resets_cell && !it.is_reset()) {
            counted.reset();
            changed.push((writer, counted.clone()));
        }
        let cancelling = match (&counted, known.clone()) {
            // Another node may have cancelled what is reset now, so that needs a tombstone.
            (Some(counted), None) => {
                counted.opposite(self).filter(|cell| !cell.is_reset() || !changed.is_empty())
            }
            (Some(counted), Some(mut cell)) => counted.opposite(self).map(|opposite| {
                cell.merge(&opposite);
                cell
            }),
            // The writer's counter cell was reset as a whole, and then collected or replaced.
            (None, mut cell) => {
                cell.iter_mut().for_each(C::reset);
                cell
            }
        };
        changed
            .extend(cancelling.filter(|it| known.as_ref() != Some(it)).map(|it| (canceller, it)));
        changed.sort_unstable_by_key(|(replica, _)| *replica);
        changed
    }
}

/// A counter cell, a float cell or the cell of a score.
pub(crate) trait Cancellable: Clone + PartialEq {
    fn opened(&self) -> Stamp;

    fn is_reset(&self) -> bool;

    fn reset(&mut self);

    fn merge(&mut self, other: &Self);

    /// Builds the cancelling cell for those `repeats` that this cell includes. Returns `None` if
    /// their sum is out of range.
    fn opposite(&self, repeats: &RepeatedCounts) -> Option<Self>;
}

impl RepeatedCell {
    /// The replica of the cancelling cell. It has the writer's node id, so that the node's
    /// contribution is reported without the repeated increments.
    pub fn canceller(&self) -> Replica {
        let seed = (u128::from(self.period) << 32 | u128::from(self.writer.epoch)).to_le_bytes();
        Replica { epoch: xxh3_64(&seed) as u32, ..self.writer }
    }
}

/// A value of a member in which repeated increments can be cancelled.
pub trait Cancel: Value {
    /// Adds the cells of the value to `progress`.
    fn note_progress(&self, progress: &mut Progress);

    /// Returns the value with these increments cancelled, or `None` if they are cancelled already.
    fn cancelled(&self, repeats: &RepeatedCounts) -> Option<Self>;
}

impl Counter {
    /// The number of counter cells and float cells.
    pub fn cell_count(&self) -> usize {
        self.cells().len() + self.floats().len()
    }

    /// The live sum of each cell, by the tag with which it was opened.
    pub fn cell_sums(&self) -> Vec<(Tag, Decimal)> {
        let integers = self.cells().filter(|(_, cell)| !cell.is_reset());
        // Two nodes may have given a cancelling cell that is reset two different sums.
        let fractions = self.floats().filter(|(_, cell)| !cell.is_reset());
        let integers = integers.map(|(by, it)| (Tag::new(it.opened(), by), it.value().into()));
        integers.chain(fractions.map(|(by, it)| (Tag::new(it.opened(), by), it.value()))).collect()
    }

    /// Returns a state that cancels these increments when it is merged, or `None` if they are
    /// cancelled already.
    pub(crate) fn cancellation(&self, repeats: &RepeatedCounts) -> Option<Counter> {
        // An integer cell and a float cell are never opened at the same stamp.
        let cells = repeats.changed_cells(|replica| self.cell(replica).cloned());
        let floats = repeats.changed_cells(|replica| self.float(replica).cloned());
        (!cells.is_empty() || !floats.is_empty()).then(|| {
            let mut counter = Counter::merged(Stamp::NEVER, cells.into_iter());
            floats.into_iter().for_each(|(replica, cell)| counter.put_float(replica, cell));
            counter
        })
    }
}

impl Cancellable for FloatCell {
    fn opened(&self) -> Stamp {
        self.opened()
    }

    fn is_reset(&self) -> bool {
        self.is_reset()
    }

    fn reset(&mut self) {
        self.reset();
    }

    fn merge(&mut self, other: &FloatCell) {
        self.merge(other);
    }

    fn opposite(&self, repeats: &RepeatedCounts) -> Option<FloatCell> {
        let sum_upto = |(seq, _)| match repeats.upto(0, u128::from(seq)) {
            Some((seq, Opposite::Fraction(sum))) => (seq, sum.clone()),
            _ => Default::default(),
        };
        Some(FloatCell::of(self.opened(), self.sums().map(sum_upto)))
    }
}

impl Cancellable for CounterCell {
    fn opened(&self) -> Stamp {
        self.opened()
    }

    fn is_reset(&self) -> bool {
        self.is_reset()
    }

    fn reset(&mut self) {
        self.reset();
    }

    fn merge(&mut self, other: &CounterCell) {
        self.merge(other);
    }

    fn opposite(&self, repeats: &RepeatedCounts) -> Option<CounterCell> {
        let sum_upto = |direction, position| match repeats.upto(direction, position) {
            Some((_, Opposite::Integer(sum))) => *sum,
            _ => 0,
        };
        let [added, subtracted, added_reset, subtracted_reset] = self.sums();
        let sums = [
            sum_upto(1, subtracted),
            sum_upto(0, added),
            sum_upto(1, subtracted_reset),
            sum_upto(0, added_reset),
        ];
        Some(CounterCell::of(self.opened(), sums))
    }
}

impl Cancel for Field {
    fn note_progress(&self, progress: &mut Progress) {
        progress.add_counter(&self.to_counter());
    }

    fn cancelled(&self, repeats: &RepeatedCounts) -> Option<Field> {
        let mut counter = self.to_counter();
        counter.merge(&counter.cancellation(repeats)?);
        Some(Field::of_counter(counter))
    }
}

impl Cancel for Score {
    fn note_progress(&self, progress: &mut Progress) {
        progress.cells.extend(self.progress());
    }

    fn cancelled(&self, repeats: &RepeatedCounts) -> Option<Score> {
        let mut score = self.cancellation(repeats)?;
        score.merge(self);
        Some(score)
    }
}
