//! Counter cells: one replica's entry in a PN-Counter with observed reset.

use super::{LocalContribution, PlainCell};
use headcount_base::{Stamp, is_planted};

/// One replica's entry in a PN-Counter: what it has added (`p`) and subtracted (`n`) since the cell
/// was `opened`, and how much of each DEL and SET have reset.
///
/// Only the owning replica raises `p` and `n`. Once the whole cell is reset, the owner opens a new
/// one, which replaces the old cell because its `opened` is later. If the two were merged by
/// maximum, the increments from before a deletion would swallow those after it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CounterCell {
    opened: Stamp,
    sums: Sums,
}

/// Selects one of the four sums.
#[derive(Clone, Copy)]
enum SumKind {
    Added,
    Subtracted,
    AddedReset,
    SubtractedReset,
}

const SUMS: [SumKind; 4] =
    [SumKind::Added, SumKind::Subtracted, SumKind::AddedReset, SumKind::SubtractedReset];

/// The four sums, in 64 bits each as long as they fit. Three INCRBY commands can exceed that.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Sums {
    Narrow([u64; 4]),
    Wide(Box<[u128; 4]>),
}

impl CounterCell {
    pub fn new(opened: Stamp) -> CounterCell {
        CounterCell { opened, sums: Sums::Narrow([0; 4]) }
    }

    /// Creates a cell from four sums: additions, subtractions, and how much of each is reset.
    pub(super) fn of(opened: Stamp, sums: [u128; 4]) -> CounterCell {
        let mut cell = CounterCell::new(opened);
        for (sum, value) in SUMS.into_iter().zip(sums) {
            cell.set(sum, value);
        }
        cell
    }

    #[inline]
    pub(super) fn of_plain(PlainCell { opened, added, subtracted }: PlainCell) -> CounterCell {
        CounterCell { opened, sums: Sums::Narrow([added, subtracted, 0, 0]) }
    }

    pub fn opened(&self) -> Stamp {
        self.opened
    }

    /// The sum of all additions (P of the PN-Counter).
    pub fn added(&self) -> u128 {
        self.get(SumKind::Added)
    }

    /// The sum of all subtractions (N of the PN-Counter).
    pub fn subtracted(&self) -> u128 {
        self.get(SumKind::Subtracted)
    }

    /// Adds `by`. Only the owning replica may do this.
    #[inline]
    pub fn add(&mut self, by: i128) {
        if by >= 0 {
            self.set(SumKind::Added, self.added() + by.unsigned_abs());
        } else {
            self.set(SumKind::Subtracted, self.subtracted() + by.unsigned_abs());
        }
    }

    /// The cell in its compact form. Returns `None` if it has no increments, has a reset part, or
    /// has a sum of more than 64 bits.
    #[inline]
    pub fn plain(&self) -> Option<PlainCell> {
        let Sums::Narrow([added, subtracted, 0, 0]) = self.sums else { return None };
        let (opened, is_counted) = (self.opened, (added, subtracted) != (0, 0));
        is_counted.then_some(PlainCell { opened, added, subtracted })
    }

    /// The contribution of a replica that has only this cell.
    pub fn contribution(&self) -> LocalContribution {
        let (opened, added, subtracted) = (self.opened, self.added(), self.subtracted());
        LocalContribution { opened, added, subtracted, float: None, score: None }
    }

    /// The sum of the live increments: (p − p_reset) − (n − n_reset).
    pub fn value(&self) -> i128 {
        let added = self.added().saturating_sub(self.get(SumKind::AddedReset));
        let subtracted = self.subtracted().saturating_sub(self.get(SumKind::SubtractedReset));
        // Both are far below 2^127, because one request adds at most 2^63.
        (added as i128).wrapping_sub(subtracted as i128)
    }

    /// Resets everything that this node has seen of the cell.
    pub fn reset(&mut self) {
        self.set(SumKind::AddedReset, self.added());
        self.set(SumKind::SubtractedReset, self.subtracted());
    }

    /// Whether the cell has no live increments, because all are reset or it never had any.
    pub fn is_reset(&self) -> bool {
        self.added() == self.get(SumKind::AddedReset)
            && self.subtracted() == self.get(SumKind::SubtractedReset)
    }

    /// The sums of additions and subtractions, then how much of each is reset.
    pub fn sums(&self) -> [u128; 4] {
        SUMS.map(|sum| self.get(sum))
    }

    /// The cell without its live increments. Merging it still replaces a cell that was opened
    /// earlier.
    pub(crate) fn tombstone(&self) -> CounterCell {
        let [_, _, added, subtracted] = self.sums();
        CounterCell::of(self.opened, [added, subtracted, added, subtracted])
    }

    /// Whether anything in the cell is reset.
    pub(crate) fn has_reset(&self) -> bool {
        self.get(SumKind::AddedReset) > 0 || self.get(SumKind::SubtractedReset) > 0
    }

    /// Whether a peer that has `known` lacks increments of this cell, because the cell was opened
    /// later or has higher sums. A peer without the cell lacks nothing if the whole cell is reset.
    pub(crate) fn exceeds(&self, known: Option<&CounterCell>) -> bool {
        match known {
            None => !self.is_reset(),
            Some(known) if self.opened != known.opened => self.opened > known.opened,
            Some(known) => self.added() > known.added() || self.subtracted() > known.subtracted(),
        }
    }

    /// Merges another state of the cell. A cell that was opened later replaces the other one.
    /// Otherwise each sum takes the maximum.
    pub fn merge(&mut self, other: &CounterCell) {
        let is_later = other.opened > self.opened && !is_planted!(OpeningIgnored);
        if is_later || is_planted!(LastWriteMerge) {
            *self = other.clone();
        } else if other.opened == self.opened || is_planted!(OpeningIgnored) {
            if let (Sums::Narrow(mine), Sums::Narrow(theirs)) = (&mut self.sums, &other.sums) {
                *mine = std::array::from_fn(|at| mine[at].max(theirs[at]));
                return;
            }
            for sum in SUMS {
                self.set(sum, self.get(sum).max(other.get(sum)));
            }
        }
    }

    /// The heap bytes of the cell, without the cell itself.
    pub(crate) fn heap_bytes(&self) -> usize {
        match self.sums {
            Sums::Narrow(_) => 0,
            Sums::Wide(_) => size_of::<[u128; 4]>(),
        }
    }

    #[inline]
    fn get(&self, sum: SumKind) -> u128 {
        match &self.sums {
            Sums::Narrow(sums) => u128::from(sums[sum as usize]),
            Sums::Wide(sums) => sums[sum as usize],
        }
    }

    #[inline]
    fn set(&mut self, sum: SumKind, value: u128) {
        match (&mut self.sums, u64::try_from(value)) {
            (Sums::Narrow(sums), Ok(value)) => sums[sum as usize] = value,
            (Sums::Narrow(sums), Err(_)) => {
                let mut wide = sums.map(u128::from);
                wide[sum as usize] = value;
                self.sums = Sums::Wide(Box::new(wide));
            }
            // Wide sums never become narrow again, because sums only grow.
            (Sums::Wide(sums), _) => sums[sum as usize] = value,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cell_widens_when_64_bits_do_not_hold_its_sums() {
        let mut cell = CounterCell::new(Stamp(1));
        for _ in 0..3 {
            cell.add(i128::from(i64::MAX));
            cell.add(-i128::from(i64::MAX));
        }
        assert_eq!(cell.value(), 0);
        assert_eq!(cell.added(), 3 * i64::MAX as u128);
        cell.add(7);
        cell.reset();
        cell.add(-2);
        assert_eq!(cell.value(), -2);
    }

    #[test]
    fn a_cell_that_was_opened_later_replaces_the_old_one() {
        let mut old = CounterCell::new(Stamp(1));
        old.add(100);
        old.reset();
        let mut new = CounterCell::new(Stamp(2));
        new.add(3);
        old.merge(&new);
        assert_eq!(old.value(), 3);
        let mut late = CounterCell::new(Stamp(1));
        late.add(100);
        old.merge(&late);
        assert_eq!(old.value(), 3, "a late state of the old cell changes nothing");
    }
}
