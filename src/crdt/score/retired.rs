//! Folds the increments of a score, as `crdt/fold` explains.

use super::share::{ScoreCell, ScoreShare};
use super::{DoubleDouble, Score};
use crate::fold::{self, FoldChange};
use crate::fold_cell::FoldCell;
use crate::{Mergeable, ReplicaMap};
use headcount_base::Stamp;

/// Implements [`Counting::fold_change`](crate::Counting::fold_change).
pub(super) fn change_of(score: &Score, change: FoldChange<'_>, other: &Score) -> Option<Score> {
    let cells = change.of(&score.shares(cells_of), &other.shares(cells_of));
    let part = (!cells.is_empty()).then(|| Score::of(shares_of(&cells)))?;
    let mut after = score.clone();
    after.merge(&part);
    // The order of the additions changes, which must not change how the score is rounded.
    let is_same = after.get().map(f64::to_bits) == score.get().map(f64::to_bits);
    (is_same || !matches!(change, FoldChange::Step(..))).then_some(part)
}

#[cold]
pub(super) fn reset_void_proposals(shares: &mut ReplicaMap<ScoreShare>) {
    if shares.iter().any(|(by, _)| fold::is_counterweight(by)) {
        shares.merge_with(&shares_of(&fold::voided(&cells_of(shares))), ScoreShare::merge);
    }
}

pub(super) fn cells_of(shares: &ReplicaMap<ScoreShare>) -> ReplicaMap<ScoreCell> {
    shares.iter().map(|(by, share)| (by, share.cell)).filter(|(_, cell)| cell.exists()).collect()
}

fn shares_of(cells: &ReplicaMap<ScoreCell>) -> ReplicaMap<ScoreShare> {
    cells
        .iter()
        .map(|(by, cell)| (by, ScoreShare { cell: *cell, ..ScoreShare::default() }))
        .collect()
}

impl FoldCell for ScoreCell {
    fn empty(opened: Stamp) -> ScoreCell {
        ScoreCell { opened, ..ScoreCell::default() }
    }

    fn opened(&self) -> Stamp {
        self.opened
    }

    fn is_live(&self) -> bool {
        !self.is_reset()
    }

    fn has_reset(&self) -> bool {
        self.seq_reset > 0
    }

    fn into_reset(self) -> ScoreCell {
        ScoreCell { seq_reset: self.seq, sum_reset: self.sum, ..self }
    }

    fn weight(&self) -> u128 {
        self.seq.into()
    }

    fn joined(&self, other: &ScoreCell) -> Option<ScoreCell> {
        let (seq, sum) = (self.seq.checked_add(other.seq)?, self.sum.plus(other.sum));
        let leaves = |one, other: DoubleDouble| sum.minus(one).parts() == other.parts();
        (sum.is_finite() && leaves(self.sum, other.sum) && leaves(other.sum, self.sum))
            .then_some(ScoreCell { seq, sum, ..*self })
    }

    fn opposite(&self, opened: Stamp) -> ScoreCell {
        ScoreCell {
            seq: 1,
            sum: DoubleDouble::default().minus(self.sum),
            ..ScoreCell::empty(opened)
        }
    }
}
