//! Replaces the counter cells of retired writers by one cell with their sum
//! (docs/design/folding.md).
//!
//! A fold consists of two ordinary writes, neither of which changes the value. The *proposal* adds
//! the *sum* and a *counterweight* with the opposite value. Once all members have these, the
//! *commit* resets the counterweight and the retired cells. So a deletion that is concurrent with
//! the commit has seen the sum, and one that has not seen the sum prevents the commit.
//!
//! The sum has the stamp of the oldest retired cell, and the counterweight that of the newest. Both
//! belong to replicas with the node id 0, and the next fold includes the sum. Cells that are partly
//! reset are not folded, and neither are scores whose sum would be rounded.

use super::ReplicaMap;
use super::fold_cell::FoldCell;
use headcount_base::{Replica, Stamp, is_planted};

/// The writers whose cells and dots are folded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RetiredWriters {
    /// The sorted replicas, including those as which they have changed deadlines.
    all: Vec<Replica>,
}

impl RetiredWriters {
    /// None of the `writers` may ever write again.
    pub fn new(writers: impl Iterator<Item = Replica>) -> RetiredWriters {
        let mut all: Vec<Replica> =
            writers.flat_map(|it| [it, it.for_deadlines(), it.for_offers()]).collect();
        all.sort_unstable();
        RetiredWriters { all }
    }

    pub(crate) fn contains(&self, writer: Replica) -> bool {
        self.all.binary_search(&writer).is_ok()
    }

    pub(crate) fn folds_cells_of(&self, writer: Replica) -> bool {
        writer.is_for_folds() || self.contains(writer)
    }
}

/// One attempt to fold any number of counters.
#[derive(Clone, Debug)]
pub struct Fold {
    pub writers: RetiredWriters,
    /// A random number, from which the replicas of the sums and counterweights follow.
    pub id: u32,
}

/// The two writes of a fold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FoldStep {
    Propose,
    Commit,
}

/// How much the node of one state had received of the writes that another state has of a writer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Received {
    Nothing,
    /// The node may have had any of them.
    Some,
    All,
}

/// A change that folding requires of a counter, field or score.
#[derive(Clone, Copy)]
pub enum FoldChange<'a> {
    Step(FoldStep, &'a Fold),
    /// Resets the cells that another state has folded. That state was read at this stamp.
    Supersede(Stamp, &'a dyn Fn(Replica) -> Received),
    /// The same, unless the cells have more than was folded, and for dots, too. This tells whether
    /// a state has anything new.
    SupersedeIfIncluded,
}

impl FoldChange<'_> {
    /// Returns the cells that have to be merged into `mine`.
    pub(crate) fn of<C: FoldCell>(
        self,
        mine: &ReplicaMap<C>,
        other: &ReplicaMap<C>,
    ) -> ReplicaMap<C> {
        let change = match self {
            FoldChange::Step(FoldStep::Propose, fold) => fold.proposal(mine),
            FoldChange::Step(FoldStep::Commit, fold) => fold.commit(mine),
            FoldChange::Supersede(read_at, received) => superseded(mine, other, read_at, received),
            FoldChange::SupersedeIfIncluded => {
                let resets = superseded(mine, other, Stamp(u64::MAX), &|_| Received::Some);
                resets.filter(|resets| {
                    weight(resets.iter().filter(|it| !is_proposed(mine, it.0)))
                        <= weight(committed(other))
                })
            }
        };
        change.unwrap_or_default()
    }
}

impl Fold {
    /// The replicas of the sum and of the counterweight.
    fn replicas(&self) -> [Replica; 2] {
        [self.id & !1 | 2, self.id | 3].map(Replica::for_fold)
    }

    /// The cells to be folded, with those that correct them.
    fn parts<'c, C: FoldCell>(&self, cells: &'c ReplicaMap<C>) -> Vec<(Replica, &'c C)> {
        let plain = live(cells).filter(|(by, it)| !it.has_reset() && !is_proposed(cells, *by));
        let (mut parts, mut others): (Vec<_>, Vec<_>) =
            plain.partition(|(by, _)| self.writers.folds_cells_of(*by));
        others.retain(|other| parts.iter().any(|part| origin(part) == origin(other)));
        parts.append(&mut others);
        parts
    }

    /// The sum and the counterweight; `None` if there is nothing to gain, or no exact sum.
    fn pair<C: FoldCell>(&self, parts: &[(Replica, &C)]) -> Option<[(Replica, C); 2]> {
        let stamps = parts.iter().map(|(_, cell)| cell.opened());
        let oldest = stamps.clone().min()?;
        let newest = stamps.max().filter(|newest| *newest > oldest)?;
        let sum = parts.iter().try_fold(C::empty(oldest), |sum, (_, cell)| sum.joined(cell))?;
        let ([of_sum, of_counterweight], counterweight) = (self.replicas(), sum.opposite(newest));
        Some([(of_sum, sum), (of_counterweight, counterweight)])
    }

    fn proposal<C: FoldCell>(&self, cells: &ReplicaMap<C>) -> Option<ReplicaMap<C>> {
        if cells.len() < 2 || cells.get(self.replicas()[0]).is_some() {
            return None;
        }
        Some(self.pair(&self.parts(cells))?.into_iter().collect())
    }

    /// The commit also resets abandoned proposals. If the retired cells have changed since the
    /// proposal, it only withdraws that.
    fn commit<C: FoldCell>(&self, cells: &ReplicaMap<C>) -> Option<ReplicaMap<C>> {
        let [sum, counterweight] = self.replicas().map(|by| Some((by, cells.get(by)?)));
        let proposed = [sum?, counterweight.filter(|(_, it)| it.is_live())?];
        let parts = self.parts(cells);
        Some(match self.pair(&parts) == Some(proposed.map(|(by, it)| (by, it.clone()))) {
            true => {
                let is_obsolete = |by: Replica| is_proposed(cells, by) && by != proposed[0].0;
                resets(parts.into_iter().chain(live(cells).filter(|(by, _)| is_obsolete(*by))))
            }
            false => resets(proposed.into_iter()),
        })
    }
}

/// Returns the resets of the proposals whose newest retired cell a concurrent write has deleted.
/// They would otherwise keep a deleted counter alive, with the value 0.
pub(crate) fn voided<C: FoldCell>(cells: &ReplicaMap<C>) -> ReplicaMap<C> {
    let is_void = |(by, cell): &(Replica, &C)| {
        is_counterweight(*by)
            && !live(cells).any(|(by, it)| it.opened() == cell.opened() && !is_proposed(cells, by))
            && !is_planted!(ProposalOutlivesDeletion)
    };
    let with_sum = |(by, cell)| Some([(partner(by), cells.get(partner(by))?), (by, cell)]);
    resets(live(cells).filter(is_void).filter_map(with_sum).flatten())
}

/// The cells of `older` that a sum of `newer` includes. A state from before a fold is recognised by
/// its oldest retired cell, or by a smaller sum of the same stamp. If it has neither, only the
/// cells count that the node of `newer` is known to have `received`.
fn superseded<C: FoldCell>(
    older: &ReplicaMap<C>,
    newer: &ReplicaMap<C>,
    read_at: Stamp,
    received: &dyn Fn(Replica) -> Received,
) -> Option<ReplicaMap<C>> {
    let gone = || live(older).filter(|(by, it)| newer.get(*by).map(C::opened) != Some(it.opened()));
    let recognised = committed(newer).find(|(_, sum)| {
        gone().any(|(_, it)| it.opened() == sum.opened() && it.weight() < sum.weight())
    });
    let (_, sum) =
        recognised.or_else(|| committed(newer).find(|(by, _)| older.get(*by).is_none()))?;
    let needed = if recognised.is_some() { Received::Some } else { Received::All };
    let is_included = |(by, it): &(Replica, &C)| {
        (sum.opened()..=read_at).contains(&it.opened())
            && if by.is_for_folds() { recognised.is_some() } else { received(*by) >= needed }
    };
    let included: Vec<_> = gone().filter(is_included).map(|it| origin(&it)).collect();
    Some(resets(gone().filter(|it| included.contains(&origin(it)))))
}

/// A cell that cancels or restores increments has the origin of the cell that it corrects.
fn origin<C: FoldCell>((by, cell): &(Replica, &C)) -> (u32, Stamp) {
    (by.node, cell.opened())
}

/// Whether a live cell is a sum with its counterweight, or that counterweight.
fn is_proposed<C: FoldCell>(cells: &ReplicaMap<C>, by: Replica) -> bool {
    by.is_for_folds() && cells.get(partner(by)).is_some_and(C::is_live)
}

/// The live sums that have no counterweight.
fn committed<C: FoldCell>(cells: &ReplicaMap<C>) -> impl Iterator<Item = (Replica, &C)> {
    let sums = live(cells).filter(|(by, _)| by.is_for_folds() && !is_counterweight(*by));
    sums.filter(|(by, _)| !is_proposed(cells, *by))
}

pub(crate) fn is_counterweight(replica: Replica) -> bool {
    replica.is_for_folds() && replica.epoch & 1 == 1
}

/// The replica of the counterweight of a sum, and the other way round.
fn partner(replica: Replica) -> Replica {
    Replica::for_fold(replica.epoch ^ 1)
}

fn live<C: FoldCell>(cells: &ReplicaMap<C>) -> impl Iterator<Item = (Replica, &C)> {
    cells.iter().filter(|(_, cell)| cell.is_live())
}

fn resets<'c, C: FoldCell + 'c>(cells: impl Iterator<Item = (Replica, &'c C)>) -> ReplicaMap<C> {
    cells.map(|(by, cell)| (by, cell.clone().into_reset())).collect()
}

fn weight<'c, C: FoldCell + 'c>(cells: impl Iterator<Item = (Replica, &'c C)>) -> u128 {
    cells.fold(0, |sum, (_, cell)| sum.saturating_add(cell.weight()))
}
