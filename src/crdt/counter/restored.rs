//! Restores the part of a field that a node has reset by a deadline which another had renewed.
//!
//! A reset cannot be undone, so a second counter cell repeats the increments. It has them at their
//! positions in the first one, so several nodes may write it, and the maximum is right.

use super::Counter;
use crate::{Ages, CounterCell, FloatCell, Register};
use headcount_base::{Replica, Stamp, Tag};

impl Counter {
    /// Implements [`Counting::ages`](crate::Counting::ages).
    pub(crate) fn ages(&self) -> Option<Ages> {
        let cells = self.cells().filter(|(_, it)| !it.is_reset()).map(|(_, it)| it.opened());
        let floats = self.floats().filter(|(_, it)| !it.is_reset()).map(|(_, it)| it.opened());
        let base = self.base.get().map(|(tag, _)| tag.stamp);
        let (oldest, has_base) = (cells.chain(floats).chain(base).min()?, base.is_some());
        Some(Ages { oldest, created: self.created, has_base })
    }

    /// Implements [`Counting::restored`](crate::Counting::restored).
    pub(crate) fn restored(&self, theirs: &Counter, after: Stamp) -> Counter {
        let mut restored = Counter::default();
        if theirs.base.tag().stamp > self.created {
            return restored;
        }
        if let Some((tag, string)) = self.base.get().filter(|(tag, _)| tag.stamp > after)
            && theirs.base == Register::written(tag, None)
        {
            let next = Replica { epoch: tag.replica.epoch.saturating_add(1), ..tag.replica };
            restored.base.write(Tag::new(tag.stamp, next), string.into());
        }
        for (replica, mine) in self.cells().filter(|(_, it)| it.opened() > after) {
            let second = replica.for_restored(mine.opened());
            let cell = theirs.cell(replica).and_then(|it| cell(mine, it, self.cell(second)));
            cell.into_iter().for_each(|cell| restored.put_cell(second, cell));
        }
        for (replica, mine) in self.floats().filter(|(_, it)| it.opened() > after) {
            let second = replica.for_restored(mine.opened());
            let cell = theirs.float(replica).and_then(|it| float(mine, it, self.float(second)));
            cell.into_iter().for_each(|cell| restored.put_float(second, cell));
        }
        restored
    }

    /// Implements [`Counting::unrestored`](crate::Counting::unrestored).
    pub(crate) fn unrestored(&self, theirs: &Counter, upto: Stamp) -> Counter {
        let (mut resets, own, other) = (Counter::default(), self.base.tag(), theirs.base.tag());
        let is_overwritten = theirs.base.is_live() && other.stamp > own.stamp;
        let upto = if is_overwritten { upto.max(other.stamp) } else { upto };
        let is_second_base = (own.stamp, own.replica.node) == (other.stamp, other.replica.node);
        if is_second_base
            && own > other
            && own.stamp <= upto
            && self.base.is_live()
            && !theirs.base.is_live()
        {
            resets.base = Register::written(own, None);
        }
        for (second, mine) in self.cells().filter(|(_, it)| !it.is_reset() && it.opened() <= upto) {
            let mut reset = mine.clone();
            reset.reset();
            if theirs.cells().any(|(first, _)| first.for_restored(mine.opened()) == second)
                && theirs.cell(second).is_none_or(|it| it.is_reset() && *it != reset)
            {
                resets.put_cell(second, reset);
            }
        }
        for (second, mine) in self.floats().filter(|(_, it)| !it.is_reset() && it.opened() <= upto)
        {
            let mut reset = mine.clone();
            reset.reset();
            if theirs.floats().any(|(first, _)| first.for_restored(mine.opened()) == second)
                && theirs.float(second).is_none_or(|it| it.is_reset() && *it != reset)
            {
                resets.put_float(second, reset);
            }
        }
        resets
    }
}

/// The increments of `mine` that `theirs` resets or replaces. They extend the `known` second cell
/// if they follow its last one.
fn cell(
    mine: &CounterCell,
    theirs: &CounterCell,
    known: Option<&CounterCell>,
) -> Option<CounterCell> {
    let mut merged = mine.clone();
    if theirs.opened() > mine.opened() {
        merged.reset()
    } else {
        merged.merge(theirs)
    }
    let (before, [.., added, subtracted]) = (mine.sums(), merged.sums());
    let from = known.map(CounterCell::sums).filter(|it| it[..2] == before[2..]).unwrap_or(before);
    (before[2..] != [added, subtracted])
        .then(|| CounterCell::of(mine.opened(), [added, subtracted, from[2], from[3]]))
}

/// As [`cell`], for decimal increments.
fn float(mine: &FloatCell, theirs: &FloatCell, known: Option<&FloatCell>) -> Option<FloatCell> {
    let mut merged = mine.clone();
    if theirs.opened() > mine.opened() {
        merged.reset()
    } else {
        merged.merge(theirs)
    }
    let ([_, before], [_, upto]) = (mine.sums(), merged.sums());
    let from = known.map(FloatCell::sums).filter(|it| it[0] == before).map_or(before, |it| it[1]);
    let sums = [upto, from].map(|(seq, sum)| (seq, sum.clone()));
    (upto != before).then(|| FloatCell::of(mine.opened(), sums))
}
