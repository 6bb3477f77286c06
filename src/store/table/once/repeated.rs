//! Decides which runs of repeated commands are cancelled in one counter, by the rules O1 and O2 of
//! docs/design/once.md. A review looks only at the runs that the counter has gained or reset since
//! the last one, so its cost does not grow with their number.
//!
//! The cancelling cell has a replica id that is derived from the writer's. It has all cancelled
//! runs that the writer's cell has, and has reset those that are reset there. Without these resets,
//! a DEL that has seen both runs would leave a negative value. A cell for each run would add
//! thousands of cells to a busy counter in one partition.
//!
//! - In a field or score the cancelling cell adds no dot, because that would survive a concurrent
//!   removal.
//! - A cell whose live increments are all cancelled by O1 is reset, as the deletion would have
//!   done. Otherwise the key would return as 0.
//! - A history always keeps the later run, since nothing flushes it.

use super::increments::{Increments, Place, RepeatedIncrement, Verdict};
use super::period::remembered_until_ms;
use super::run::{Fact, Run};
use headcount_base::decimal::Decimal;
use headcount_base::{Tag, is_planted};
use headcount_crdt::{Amount, CellProgress, Fate, Progress, RepeatedCounts};
use std::collections::{BTreeMap, BTreeSet};

/// The repeated commands of one string, field or score.
#[derive(Debug, Default)]
pub(super) struct Repeated {
    /// The runs by their tokens.
    runs: BTreeMap<u64, Vec<Run>>,
    increments: Increments,
    /// The counter at the last review.
    reviewed: Progress,
    /// The tokens of the facts that were added since then; `None` stands for cancellations.
    unreviewed: BTreeSet<Option<u64>>,
    /// The tokens of which the counter had one run and lacked another. A later cell of that one's
    /// writer shows that it was reset.
    incomplete: BTreeSet<u64>,
    /// The time at which [`Repeated::expire`] next has something to do.
    pub(super) first_expiry_ms: Option<u64>,
}

impl Repeated {
    /// The approximate number of repeated commands, most of which have two increments.
    pub(super) fn len(&self) -> usize {
        self.runs.len().max(self.increments.len().div_ceil(2))
    }

    /// Adds a fact. Returns false if it was known. A run whose own period is over only shows why an
    /// earlier run is cancelled, because the other increments of its cell are forgotten.
    pub(super) fn add(&mut self, fact: &Fact, now_ms: u64) -> bool {
        let period_ms = Some(remembered_until_ms(Place::of_fact(fact).cell));
        let period_ms = period_ms.filter(|until_ms| *until_ms > now_ms);
        let run = if let Fact::Run(run) = fact { Some(run) } else { None };
        let is_new_increment = period_ms.is_some() && self.increments.add(fact);
        let is_new_run = run.is_some_and(|run| self.add_run(run));
        if !is_new_increment && !is_new_run {
            return false;
        }
        let until_ms = period_ms.unwrap_or(fact.expires_at_ms());
        self.first_expiry_ms = self.first_expiry_ms.into_iter().chain([until_ms]).min();
        // The first review reads all runs. A node that lacks the key never makes one.
        if self.reviewed != Progress::default() {
            self.unreviewed.insert(run.map(|it| it.token));
        }
        true
    }

    /// Returns false if the run was known, and is not needed for longer than before.
    fn add_run(&mut self, run: &Run) -> bool {
        let runs = self.runs.entry(run.token).or_insert_with(|| Vec::with_capacity(2));
        match runs.iter_mut().find(|known| Place::of(known) == Place::of(run)) {
            Some(known) if known.needed_until_ms >= run.needed_until_ms => return false,
            Some(known) => known.needed_until_ms = run.needed_until_ms,
            None => runs.push(run.clone()),
        }
        true
    }

    /// Forgets the increments whose time is over.
    pub(super) fn expire(&mut self, now_ms: u64) {
        self.increments.expire(now_ms);
        self.runs.retain(|_, runs| {
            runs.retain(|run| run.remembered_until_ms() > now_ms);
            !runs.is_empty()
        });
        let of_runs = self.runs.values().flatten().map(Run::remembered_until_ms);
        self.first_expiry_ms = of_runs.chain(self.increments.first_expiry_ms()).min();
        self.incomplete.retain(|token| self.runs.contains_key(token));
        self.unreviewed.retain(|token| token.is_none_or(|it| self.runs.contains_key(&it)));
    }

    /// Returns what has to be cancelled in a counter, or nothing if that cannot have changed since
    /// the last call. `decided` gets the cancellations that other nodes have to learn of.
    pub(super) fn review(
        &mut self,
        counter: &Progress,
        decided: &mut Vec<Fact>,
    ) -> Vec<RepeatedCounts> {
        let mut tokens = std::mem::take(&mut self.unreviewed);
        let has_changed = self.find_changed(counter, &mut tokens) || !tokens.is_empty();
        self.reviewed.clone_from(counter);
        if !has_changed {
            return Vec::new();
        }
        tokens.into_iter().flatten().for_each(|token| self.decide(token, counter, decided));
        let mut cells = self.increments.cancelled_in(counter);
        for counts in &mut cells {
            let cell = counter.cell_of(counts.cell);
            counts.resets_cell = cell.is_some_and(|cell| self.is_surplus(cell, counter));
        }
        cells
    }

    /// Adds the tokens of which a run may have another fate than at the last review. Returns
    /// whether a cell has come or gone, or a cancelling one has changed.
    fn find_changed(&self, counter: &Progress, tokens: &mut BTreeSet<Option<u64>>) -> bool {
        let same_in = |counter: &Progress, cell: &CellProgress| {
            let name = |it: &CellProgress| (it.writer, it.opened, it.is_integer);
            counter.cells.iter().find(|it| name(it) == name(cell)).copied()
        };
        let mut add = |cell: &CellProgress, positions| {
            tokens.extend(self.increments.between(cell, positions).map(|(_, it)| it.token));
        };
        let mut has_other_cells = counter.has_one_generation != self.reviewed.has_one_generation;
        let mut is_canceller_changed = false;
        for cell in &counter.cells {
            let before = same_in(&self.reviewed, cell);
            add(cell, [before.map_or([0; 2], |it| it.counted), cell.counted]);
            before.inspect(|before| add(cell, [before.reset, cell.reset]));
            has_other_cells |= before.is_none();
            is_canceller_changed |= before != Some(*cell)
                && self.increments.is_canceller(Tag::new(cell.opened, cell.writer));
        }
        for gone in self.reviewed.cells.iter().filter(|it| same_in(counter, it).is_none()) {
            add(gone, [gone.reset, gone.counted]);
            has_other_cells = true;
        }
        if has_other_cells {
            tokens.extend(self.incomplete.iter().copied().map(Some));
        }
        has_other_cells || is_canceller_changed
    }

    /// Cancels those runs of a token for which the state of their counter demands that.
    fn decide(&mut self, token: u64, counter: &Progress, decided: &mut Vec<Fact>) {
        let Some(runs) = self.runs.get(&token) else { return };
        let (mut is_open, mut lacks_one) = (false, false);
        for run in runs {
            let (fate, is_final) = (run.fate_in(counter), |it: &Run| self.increments.is_final(it));
            lacks_one |= fate == Fate::Missing;
            if fate == Fate::Missing || is_final(run) {
                continue;
            }
            if fate == Fate::Live && is_twin_taken(run, runs, counter, is_final) {
                // The decision is replicated, because the cell of the other run will be collected.
                if self.increments.raise(Place::of(run), Verdict::Final) {
                    decided.push(Fact::Cancellation(run.cancellation_of(&run.count)));
                }
                continue;
            }
            is_open |= fate == Fate::Live;
            // Cancelling a run that is reset changes no value. But another node may have cancelled
            // it, and the sums of a cancelling cell have to include all that other nodes' do.
            if fate == Fate::Reset || has_later_twin(run, runs, counter) {
                self.increments.raise(Place::of(run), Verdict::Cancelled);
            }
        }
        match is_open && lacks_one {
            true => self.incomplete.insert(token),
            false => self.incomplete.remove(&token),
        };
    }

    /// The run that has made an increment, and all runs of its token.
    fn runs_of(&self, place: &Place, increment: &RepeatedIncrement) -> Option<(&Run, &[Run])> {
        let runs = self.runs.get(&increment.token?)?;
        Some((runs.iter().find(|run| Place::of(run) == *place)?, runs))
    }

    /// Whether O1 cancels all live increments of a cell.
    fn is_surplus(&self, cell: &CellProgress, counter: &Progress) -> bool {
        let mut reached = cell.reset;
        let mut live = self.increments.between(cell, [cell.reset, cell.counted]);
        let is_next_surplus = |(place, increment): (&Place, &RepeatedIncrement)| {
            let reached = &mut reached[increment.amount.direction()];
            *reached += match increment.amount {
                Amount::Integer(by) => by.unsigned_abs().into(),
                Amount::Fraction(_) | Amount::Score(_) => 1,
            };
            let is_final = |run: &Run| self.increments.is_final(run);
            let is_taken = |(run, runs)| is_twin_taken(run, runs, counter, is_final);
            *reached == place.position && self.runs_of(place, increment).is_some_and(is_taken)
        };
        live.all(is_next_surplus) && reached == cell.counted
    }

    /// The increments on which a new fact may change the verdict: its own, and those of its twins.
    pub(super) fn places_near(&self, fact: &Fact) -> impl Iterator<Item = Place> {
        let place = Place::of_fact(fact);
        let runs = self.increments.token_at(&place).and_then(|token| self.runs.get(&token));
        runs.into_iter().flatten().map(Place::of).chain([place])
    }

    pub(super) fn is_canceller(&self, opened: Tag) -> bool {
        self.increments.is_canceller(opened)
    }

    /// By how much an earlier state of the counter was too high, whose cells had these `sums`: what
    /// should have been cancelled in it, less what was.
    pub(super) fn surplus_in(&self, counter: &Progress, sums: &[(Tag, Decimal)]) -> Decimal {
        let mut surplus = Decimal::default();
        sums.iter().filter(|it| self.increments.is_canceller(it.0)).for_each(|it| surplus += &it.1);
        let live = |cell| self.increments.between(cell, [cell.reset, cell.counted]);
        for (place, increment) in counter.cells.iter().flat_map(live) {
            match &increment.amount {
                _ if !self.was_surplus(place, increment, counter) => {}
                Amount::Integer(by) => surplus += &i128::from(*by).into(),
                Amount::Fraction(by) => surplus += by,
                Amount::Score(_) => {}
            }
        }
        surplus
    }

    fn was_surplus(&self, place: &Place, it: &RepeatedIncrement, counter: &Progress) -> bool {
        let Some((run, runs)) = self.runs_of(place, it) else {
            return it.verdict == Verdict::Final;
        };
        // Two nodes may have cancelled each run for the other. One of them still has to count.
        let has_finals = !runs.iter().all(|run| self.increments.is_final(run));
        let is_final = |run: &Run| has_finals && self.increments.is_final(run);
        is_final(run)
            || is_twin_taken(run, runs, counter, is_final)
            || has_later_twin(run, runs, counter)
    }
}

/// Whether O1 applies to one of a token's `runs`, because a client has reset another one.
fn is_twin_taken(
    run: &Run,
    runs: &[Run],
    counter: &Progress,
    is_final: impl Fn(&Run) -> bool,
) -> bool {
    let was_taken = |other: &Run| other.fate_in(counter) == Fate::Reset && !is_final(other);
    run.twins_among(runs).any(was_taken) && !is_planted!(ResetRunIgnored)
}

/// Whether O2 applies to one of a token's `runs`.
fn has_later_twin(run: &Run, runs: &[Run], counter: &Progress) -> bool {
    run.twins_among(runs).any(|it| it.tag > run.tag && it.fate_in(counter) != Fate::Missing)
}
