//! Cancels counts that a client has repeated on another node.
//!
//! The counts stay in the slot of their writer. Their sum is subtracted in a second slot, which is
//! a function of the first one and of the set of repeated counts: it has all of them that are in
//! the first slot, and has forgotten those that are forgotten there. Both sums only grow, and slots
//! merge by maximum. So any node may compute that slot, at any time and any number of times.

use super::{Counter, CounterCell, Field, Score, Value};
use headcount_base::{Replica, Stamp};
use xxhash_rust::xxh3::xxh3_64;

/// The repeated counts of one slot. Each is an amount and its position: how far the slot had
/// counted after it.
#[derive(Clone, Debug, PartialEq)]
pub struct RepeatedCounts<A> {
    pub cell: RepeatedSlot,
    /// Ordered by position, so that all nodes round a sum of scores alike.
    pub counts: Vec<(u128, A)>,
}

/// Names the slot that has repeated counts, and the one that cancels them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RepeatedSlot {
    pub writer: Replica,
    pub opened: Stamp,
    /// Repeated counts are remembered for a limited time, and their sum must not shrink. So each
    /// period has a slot of its own.
    pub period: u64,
}

impl RepeatedSlot {
    /// The replica of the slot that cancels the counts. It has the writer's node id, so that the
    /// node's contribution is reported without them.
    pub fn canceller(&self) -> Replica {
        let seed = (u128::from(self.period) << 32 | u128::from(self.writer.epoch)).to_le_bytes();
        Replica { epoch: xxh3_64(&seed) as u32, ..self.writer }
    }
}

/// A value of a member in which counts can be cancelled.
pub trait Cancel: Value {
    type Amount;

    /// The value with these counts cancelled; `None` if they are already.
    fn cancelled(&self, repeats: &RepeatedCounts<Self::Amount>) -> Option<Self>;
}

impl Counter {
    /// The state that cancels these counts when it is merged; `None` if they are cancelled already.
    pub fn cancellation(&self, repeats: &RepeatedCounts<i64>) -> Option<Counter> {
        let RepeatedSlot { writer, opened, .. } = repeats.cell;
        let cell_of = |replica| self.cell(replica).filter(|cell| cell.opened() == opened);
        let canceller = repeats.cell.canceller();
        let known = cell_of(canceller);
        let mut cell = known.cloned().unwrap_or_else(|| CounterCell::new(opened));
        match cell_of(writer) {
            Some(counted) => cell.merge(&opposite_of(counted, &repeats.counts)),
            // The writer's slot was forgotten as a whole, and then collected or replaced.
            None => cell.reset(),
        }
        let is_update = known.map_or(!cell.is_reset(), |known| *known != cell);
        is_update.then(|| Counter::merged(Stamp::NEVER, [(canceller, cell)].into_iter()))
    }
}

/// The slot with the opposite of those `counts` that are in the slot `counted`.
fn opposite_of(counted: &CounterCell, counts: &[(u128, i64)]) -> CounterCell {
    let sum_upto = |upto: u128, are_positive: bool| -> u128 {
        let counts = counts.iter().filter(|(at, by)| *at <= upto && (*by > 0) == are_positive);
        counts.map(|(_, by)| u128::from(by.unsigned_abs())).sum()
    };
    let [added, subtracted, added_reset, subtracted_reset] = counted.sums();
    let sums = [
        sum_upto(subtracted, false),
        sum_upto(added, true),
        sum_upto(subtracted_reset, false),
        sum_upto(added_reset, true),
    ];
    CounterCell::of(counted.opened(), sums)
}

impl Cancel for Field {
    type Amount = i64;

    fn cancelled(&self, repeats: &RepeatedCounts<i64>) -> Option<Field> {
        let mut counter = self.to_counter();
        counter.merge(&counter.cancellation(repeats)?);
        Some(Field::of_counter(counter))
    }
}

impl Cancel for Score {
    type Amount = f64;

    fn cancelled(&self, repeats: &RepeatedCounts<f64>) -> Option<Score> {
        let mut score = self.cancellation(repeats)?;
        score.merge(self);
        Some(score)
    }
}
