//! A counter of up to three replicas in 16 bytes, as most counters behind a load balancer are.
//!
//! Three things keep it small. The value is below 65,536. One of the cells was opened when the
//! counter was created, and the others soon after. And the few combinations of writers that a node
//! meets are in a table that all counters share. A counter that outgrows this form becomes a
//! `merged_count`.

use super::access_error::AccessError;
use super::atomic_counter::SharedCounter;
use super::form::{Form, FormContext};
use crate::locks::sync::{AtomicU16, Ordering};
use headcount_base::{Replica, ReplicaIndex, Stamp, WordTable};
use headcount_crdt::{Counter, LocalContribution, PlainCell, PlainCells, StringValue};
use std::num::NonZeroU16;

const CELLS_MAX: usize = 3;

/// A counter that was never set, reset or decremented. This replica's cell is the first, if it has
/// one. The sum of the first cell follows from the value and the other sums.
#[derive(Debug)]
pub(crate) struct SmallCount {
    value: SmallCounter,
    /// The sums of the second and the third cell; 0 for a cell that does not exist.
    added: [u16; CELLS_MAX - 1],
    /// The index of the [`Writers`] in [`WRITERS`].
    writers: NonZeroU16,
    /// When the cells were opened, except the one that created the counter.
    opened: [Opening; CELLS_MAX - 1],
}

/// The value of a [`SmallCount`].
#[derive(Debug)]
pub(crate) struct SmallCounter(AtomicU16);

impl SmallCounter {
    #[inline]
    pub(crate) fn value(&self) -> u16 {
        self.0.load(Ordering::Relaxed)
    }

    /// As `AtomicCounter::add`. A decrement, or a sum that does not fit, needs an exclusive lock,
    /// which gives the counter a larger form.
    #[inline]
    pub(crate) fn add(&self, by: i64) -> Result<i64, AccessError> {
        let step = u16::try_from(by).map_err(|_| AccessError::NeedsExclusive)?;
        let sum = |value: u16| value.checked_add(step);
        let before = self.0.try_update(Ordering::Relaxed, Ordering::Relaxed, sum);
        before.map(|before| i64::from(before) + by).map_err(|_| AccessError::NeedsExclusive)
    }
}

static WRITERS: WordTable = WordTable::empty();

/// The [`ReplicaIndex`] of each cell in 16 bits, and then the position of the cell that created the
/// counter. The index is 0 for this replica's cell, and for a cell that does not exist.
#[derive(Clone, Copy, Debug)]
struct Writers(u64);

impl Writers {
    /// The writer of the cell at a position, unless that is this replica or nobody.
    #[inline]
    fn other(self, at: usize) -> Option<ReplicaIndex> {
        ReplicaIndex::from_bytes(((self.0 >> (16 * at)) as u16).to_le_bytes())
    }

    #[inline]
    fn creator(self) -> usize {
        (self.0 >> (16 * CELLS_MAX)) as usize
    }
}

/// A stamp near the creation of its counter. The two lowest bits say how the other 30 are split
/// between its count and its time. Busy nodes have high counts, and idle ones need long times: with
/// counts below 1, 16, 256 or 4,096, the stamp can be 10 days, 16 hours, an hour or 3 minutes after
/// the creation. It can be a seventh of that before, for nodes that create a counter concurrently.
#[derive(Clone, Copy, Debug, Default)]
struct Opening(u32);

impl Opening {
    const BITS: u32 = 30;
    /// The bits of the count for each step of the split.
    const STEP_BITS: u32 = 4;

    /// How long before the creation the earliest stamp with a count of this width is.
    #[inline]
    fn lead_ms(count_bits: u32) -> u64 {
        (1 << (Self::BITS - count_bits)) / 8
    }

    /// Returns `None` if the stamp does not fit.
    fn of(stamp: Stamp, created: Stamp) -> Option<Opening> {
        let split = (0..4).find(|split| stamp.count() >> (Self::STEP_BITS * split) == 0)?;
        let count_bits = Self::STEP_BITS * split;
        let ms = (stamp.ms() + Self::lead_ms(count_bits)).checked_sub(created.ms())?;
        let bits = (ms << count_bits | stamp.count()) << 2 | u64::from(split);
        u32::try_from(bits).ok().map(Opening)
    }

    #[inline]
    fn stamp(self, created: Stamp) -> Stamp {
        let (count_bits, bits) = (Self::STEP_BITS * (self.0 & 3), u64::from(self.0 >> 2));
        let ms = created.ms() + (bits >> count_bits) - Self::lead_ms(count_bits);
        Stamp(Stamp::at_ms(ms).0 | bits & ((1 << count_bits) - 1))
    }
}

impl SmallCount {
    /// Packs the cells of a counter. Returns `None` if they need a larger form.
    pub(crate) fn of(created: Stamp, cells: &[(Replica, PlainCell)], me: Replica) -> Option<Self> {
        (cells.len() <= CELLS_MAX).then_some(())?;
        let (own, others) =
            (cells.iter().filter(|it| it.0 == me), cells.iter().filter(|it| it.0 != me));
        let (mut added, mut opened) = ([0; CELLS_MAX], [Opening::default(); CELLS_MAX - 1]);
        let (mut writers, mut creator) = (0, None);
        for (at, (replica, cell)) in own.chain(others).enumerate() {
            added[at] = u16::try_from(cell.added).ok().filter(|_| cell.subtracted == 0)?;
            if *replica != me {
                let index = u16::from_le_bytes(ReplicaIndex::of(*replica)?.to_bytes());
                writers |= u64::from(index) << (16 * at);
            }
            if creator.is_none() && cell.opened == created {
                creator = Some(at as u64);
            } else {
                let opening = opened.get_mut(at - usize::from(creator.is_some()))?;
                *opening = Opening::of(cell.opened, created)?;
            }
        }
        let value = SmallCounter(AtomicU16::new(sum_of(added)?));
        let writers = WRITERS.index_of(creator? << (16 * CELLS_MAX) | writers)?;
        Some(SmallCount { value, added: [added[1], added[2]], writers, opened })
    }

    /// Merges cells that the counter has, which may have further additions. Returns whether the
    /// counter has changed. Returns `None`, and changes nothing, for any other cells, or if the
    /// value would not fit.
    #[inline]
    pub(crate) fn raise(
        &mut self,
        created: Stamp,
        theirs: &[(Replica, PlainCell)],
        me: Replica,
    ) -> Option<bool> {
        let (writers, mut added) = (self.writers(), self.sums());
        for (by, cell) in theirs {
            let at = (0..CELLS_MAX).find(|at| writer(writers, *at, me) == Some(*by))?;
            (cell.opened == self.opened(writers, at, created) && cell.subtracted == 0)
                .then_some(())?;
            added[at] = added[at].max(u16::try_from(cell.added).ok()?);
        }
        let value = sum_of(added)?;
        let has_changed = value != self.value.value();
        (self.value, self.added) = (SmallCounter(AtomicU16::new(value)), [added[1], added[2]]);
        Some(has_changed)
    }

    #[inline]
    fn writers(&self) -> Writers {
        Writers(WRITERS.get(self.writers))
    }

    /// The sum of each cell, with this replica's latest increments.
    #[inline]
    fn sums(&self) -> [u16; CELLS_MAX] {
        let [second, third] = self.added;
        [self.value.value() - second - third, second, third]
    }

    /// When the cell at a position was opened.
    #[inline]
    fn opened(&self, writers: Writers, at: usize, created: Stamp) -> Stamp {
        match at == writers.creator() {
            true => created,
            false => self.opened[at - usize::from(at > writers.creator())].stamp(created),
        }
    }

    /// The cells, in the order of their positions.
    #[inline]
    fn cells(&self, context: &FormContext) -> impl Iterator<Item = (Replica, PlainCell)> {
        let (FormContext { me, created, .. }, writers) = (*context, self.writers());
        self.sums().into_iter().enumerate().map_while(move |(at, added)| {
            let (by, opened) = (writer(writers, at, me)?, self.opened(writers, at, created));
            Some((by, PlainCell { opened, added: added.into(), subtracted: 0 }))
        })
    }

    /// The cells, ordered by replica. Only the first one can be out of that order.
    #[inline]
    fn sorted_cells(&self, context: &FormContext) -> PlainCells {
        let mut cells = PlainCells::new();
        self.cells(context).for_each(|cell| cells.push(cell));
        for at in 1..cells.len() {
            if cells[at].0 < cells[at - 1].0 {
                cells.swap(at, at - 1);
            }
        }
        cells
    }
}

/// The writer of the cell at a position; `None` if there is no such cell.
#[inline]
fn writer(writers: Writers, at: usize, me: Replica) -> Option<Replica> {
    writers.other(at).map(ReplicaIndex::replica).or((at == 0).then_some(me))
}

#[inline]
fn sum_of(added: [u16; CELLS_MAX]) -> Option<u16> {
    added.into_iter().try_fold(0, u16::checked_add)
}

impl Form for SmallCount {
    fn string(&self, _now_ms: u64) -> Result<Option<StringValue<'_>>, AccessError> {
        Ok(Some(StringValue::of_integer(self.value.value().into())))
    }

    #[inline]
    fn atomic_counter(&self) -> Option<SharedCounter<'_>> {
        self.writers().other(0).is_none().then_some(SharedCounter::Small(&self.value))
    }

    fn to_counter(&self, context: &FormContext) -> Counter {
        let cells = self.sorted_cells(context).into_iter();
        Counter::merged(context.created, cells.map(|(by, cell)| (by, cell.to_cell())))
    }

    fn plain_cells(&self, context: &FormContext) -> Option<PlainCells> {
        Some(self.sorted_cells(context))
    }

    fn own(&self, context: &FormContext) -> LocalContribution {
        // A counter that was loaded before the epoch was decided names even this replica.
        let own = self.cells(context).find(|(by, _)| *by == context.me);
        own.map(|(_, cell)| cell.to_cell().contribution()).unwrap_or_default()
    }

    fn heap_bytes(&self) -> usize {
        size_of::<SmallCount>()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use headcount_crdt::Count;

    const CREATED: Stamp = Stamp(Stamp::at_ms(1_800_000_000_000).0 + 500);

    fn context(node: u32) -> FormContext {
        let me = Replica { node, epoch: 5 };
        FormContext { me, writer: me, created: CREATED }
    }

    fn stamp(after_ms: i64, count: u64) -> Stamp {
        Stamp::new(CREATED.ms().wrapping_add_signed(after_ms), count).unwrap()
    }

    fn cell(node: u32, opened: Stamp, added: u64) -> (Replica, PlainCell) {
        (context(node).me, PlainCell { opened, added, subtracted: 0 })
    }

    #[test]
    fn an_opening_is_held_exactly_or_not_at_all() {
        for (count, range_ms) in [(0, 1 << 30), (15, 1 << 26), (16, 1 << 22), (4_095, 1 << 18)] {
            let (first_ms, last_ms) = (-range_ms / 8, range_ms / 8 * 7 - 1);
            for ms in [first_ms - 1, first_ms, 0, last_ms, last_ms + 1, 1 << 47] {
                let (stamp, fits) = (stamp(ms, count), (first_ms..=last_ms).contains(&ms));
                let held = Opening::of(stamp, CREATED).map(|it| it.stamp(CREATED));
                assert_eq!(held, fits.then_some(stamp), "{ms} ms, count {count}");
            }
        }
        assert!(Opening::of(stamp(0, 4_096), CREATED).is_none());
    }

    #[test]
    fn each_node_gets_back_the_cells_that_it_has_packed() {
        let openings = [CREATED, stamp(-3, 70), stamp(86_400_000, 0), CREATED];
        for (len, turn, node) in (0..48).map(|at| (2 + at % 2, at / 2 % 4, 1 + at as u32 / 12)) {
            let cells = (0..len).map(|at| cell(at as u32 + 1, openings[(at + turn) % 4], 9 << at));
            let (cells, context) = (cells.collect::<PlainCells>(), context(node));
            let small = SmallCount::of(CREATED, &cells, context.me);
            assert_eq!(small.is_some(), cells.iter().any(|it| it.1.opened == CREATED));
            let Some(small) = small else { continue };
            let counter = Counter::merged(CREATED, cells.iter().map(|it| (it.0, it.1.to_cell())));
            assert_eq!(small.plain_cells(&context), Some(cells));
            assert_eq!(small.own(&context), counter.own(context.me));
            assert_eq!(small.to_counter(&context), counter);
            assert_eq!(small.atomic_counter().is_some(), node as usize <= len);
        }
    }

    #[test]
    fn raising_is_merging() {
        let (context, later) = (context(2), stamp(40, 1));
        let cells = [cell(1, later, 10), cell(2, later, 20), cell(3, CREATED, 30)];
        let decremented = (cells[0].0, PlainCell { subtracted: 1, ..cells[0].1 });
        for (theirs, is_raised) in [
            (&[cell(1, later, 9)][..], true),
            (&[cell(1, later, 11), cell(2, later, 19), cell(3, CREATED, 31)], true),
            (&[cell(2, later, 21)], true),
            (&[cell(3, CREATED, 65_505)], true),
            (&[cell(1, later, 11), cell(3, CREATED, 65_505)], false),
            (&[cell(1, later, 65_536 + 11)], false),
            (&[cell(1, later, 11), cell(3, later, 31)], false),
            (&[cell(4, later, 1)], false),
            (&[decremented], false),
        ] {
            let count = |cells: &[_]| Count { cells: cells.into(), ..Count::default() };
            let mut merged = count(&cells);
            let has_changed = is_raised.then(|| merged.merge(&count(theirs)));
            let mut small = SmallCount::of(CREATED, &cells, context.me).unwrap();
            assert_eq!(small.raise(CREATED, theirs, context.me), has_changed);
            assert_eq!(small.plain_cells(&context), Some(merged.cells));
        }
    }
}
