//! The increments of repeated commands in one counter, ordered by their cells and positions, and
//! which of them are cancelled.

use super::period::remembered_until_ms;
use super::run::{Cancellation, Fact, Run};
use headcount_base::{Stamp, Tag};
use headcount_crdt::{Amount, CellProgress, Progress, RepeatedCell, RepeatedCounts};
use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Included};

/// Identifies an increment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Place {
    pub(super) cell: RepeatedCell,
    direction: u8,
    pub(super) position: u128,
    salt: u64,
}

impl Place {
    pub(super) fn of_fact(fact: &Fact) -> Place {
        match fact {
            Fact::Run(run) => Place::of(run),
            Fact::Cancellation(Cancellation { cell, count, salt }) => {
                Place::in_cell(*cell, count.position, &count.amount.to_amount(), *salt)
            }
        }
    }

    pub(super) fn of(run: &Run) -> Place {
        Place::in_cell(run.cell_of(&run.count), run.count.position, &run.amount(), run.salt)
    }

    fn in_cell(cell: RepeatedCell, position: u128, amount: &Amount, salt: u64) -> Place {
        Place { cell, direction: amount.direction() as u8, position, salt }
    }
}

/// Whether an increment counts. It only ever moves to a later variant.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Verdict {
    Counts,
    Cancelled,
    /// The increment is cancelled on every node, whatever the counter has there.
    Final,
}

#[derive(Debug)]
pub(super) struct RepeatedIncrement {
    pub(super) amount: Amount,
    pub(super) verdict: Verdict,
    /// `None` if only the cancellation is known.
    pub(super) token: Option<u64>,
}

/// The cancelled increments of one cell. Facts come in any order, so new increments wait until the
/// sums are needed.
#[derive(Debug)]
struct CancelledCounts {
    counts: RepeatedCounts,
    waiting: Vec<(u128, Amount)>,
}

#[derive(Debug, Default)]
pub(super) struct Increments {
    places: BTreeMap<Place, RepeatedIncrement>,
    /// The cells by the stamps at which they were opened.
    cells: BTreeMap<Stamp, Vec<CancelledCounts>>,
}

impl Increments {
    pub(super) fn len(&self) -> usize {
        self.places.len()
    }

    /// Adds the increment of a fact. Returns false if the fact was known.
    pub(super) fn add(&mut self, fact: &Fact) -> bool {
        let (place, amount) = (Place::of_fact(fact), fact.count().amount.to_amount());
        self.counts_of(place.cell);
        let new = RepeatedIncrement { amount, verdict: Verdict::Counts, token: None };
        let known = self.places.entry(place).or_insert(new);
        match fact {
            Fact::Run(run) => known.token.replace(run.token).is_none(),
            Fact::Cancellation(_) => self.raise(place, Verdict::Final),
        }
    }

    /// Raises the verdict on a known increment. Returns false if it was that high already.
    pub(super) fn raise(&mut self, place: Place, verdict: Verdict) -> bool {
        let Some(known) = self.places.get_mut(&place).filter(|it| it.verdict < verdict) else {
            return false;
        };
        if std::mem::replace(&mut known.verdict, verdict) == Verdict::Counts {
            let count = (place.position, known.amount.clone());
            self.counts_of(place.cell).waiting.push(count);
        }
        true
    }

    /// Adds a cell if it is new.
    fn counts_of(&mut self, cell: RepeatedCell) -> &mut CancelledCounts {
        let cells = self.cells.entry(cell.opened).or_default();
        let at = cells.iter().position(|it| it.counts.cell == cell).unwrap_or_else(|| {
            cells.reserve_exact(1);
            cells.push(CancelledCounts { counts: RepeatedCounts::new(cell), waiting: Vec::new() });
            cells.len() - 1
        });
        &mut cells[at]
    }

    pub(super) fn token_at(&self, place: &Place) -> Option<u64> {
        self.places.get(place)?.token
    }

    pub(super) fn is_final(&self, run: &Run) -> bool {
        self.places.get(&Place::of(run)).is_some_and(|it| it.verdict == Verdict::Final)
    }

    /// Whether the cell that was opened with this tag cancels increments of another.
    pub(super) fn is_canceller(&self, Tag { stamp, replica }: Tag) -> bool {
        self.cells.get(&stamp).into_iter().flatten().any(|it| it.counts.cell.canceller() == replica)
    }

    /// The increments of a cell after the lower and up to the higher of two positions in each sum.
    pub(super) fn between(
        &self,
        &CellProgress { writer, opened, .. }: &CellProgress,
        [one, other]: [[u128; 2]; 2],
    ) -> impl Iterator<Item = (&Place, &RepeatedIncrement)> {
        let directions = move |cell| (0..2).filter(move |at| one[*at] != other[*at]).zip([cell; 2]);
        let cells = self.cells.get(&opened).into_iter().flatten().map(|it| it.counts.cell);
        cells.filter(move |it| it.writer == writer).flat_map(directions).flat_map(
            move |(at, cell)| {
                let place =
                    |position| Place { cell, direction: at as u8, position, salt: u64::MAX };
                let (one, other) = (place(one[at]), place(other[at]));
                self.places.range((Excluded(one.min(other)), Included(one.max(other))))
            },
        )
    }

    /// The cancelled increments in each cell of which a counter has the cell or its cancelling one.
    pub(super) fn cancelled_in(&mut self, counter: &Progress) -> Vec<RepeatedCounts> {
        let mut stamps: Vec<Stamp> = counter.cells.iter().map(|cell| cell.opened).collect();
        stamps.sort_unstable();
        stamps.dedup();
        let mut found = Vec::new();
        for opened in stamps {
            for cancelled in self.cells.get_mut(&opened).into_iter().flatten() {
                cancelled.counts.extend(std::mem::take(&mut cancelled.waiting));
                found.push(cancelled.counts.clone());
            }
        }
        found
    }

    /// The time at which the next increments are forgotten.
    pub(super) fn first_expiry_ms(&self) -> Option<u64> {
        self.cells.values().flatten().map(|it| remembered_until_ms(it.counts.cell)).min()
    }

    /// Forgets the increments whose time is over.
    pub(super) fn expire(&mut self, now_ms: u64) {
        self.places.retain(|place, _| remembered_until_ms(place.cell) > now_ms);
        self.cells.retain(|_, cells| {
            cells.retain(|it| remembered_until_ms(it.counts.cell) > now_ms);
            !cells.is_empty()
        });
    }
}
