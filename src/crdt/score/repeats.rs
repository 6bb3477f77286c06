//! Cancels repeated increments of a score, as `crdt/repeats.rs` explains.

use super::Score;
use super::share::{ScoreCell, ScoreShare};
use crate::repeats::{Cancellable, Opposite};
use crate::{CellProgress, RepeatedCounts};
use headcount_base::Stamp;

impl Score {
    pub(crate) fn progress(&self) -> Vec<CellProgress> {
        let of_share = |(writer, ScoreShare { cell, .. }): (_, &ScoreShare)| {
            CellProgress::numbered(writer, cell.opened, [cell.seq, cell.seq_reset])
        };
        self.shares(|shares| shares.iter().map(of_share).collect())
    }

    /// Returns a state that cancels these increments when it is merged, or `None` if they are
    /// cancelled already.
    pub(crate) fn cancellation(&self, repeats: &RepeatedCounts) -> Option<Score> {
        let cell_of = |replica| self.shares(|shares| shares.get(replica).map(|share| share.cell));
        let cells = repeats.changed_cells(cell_of);
        let share_of = |(replica, cell)| (replica, ScoreShare { cell, ..ScoreShare::default() });
        (!cells.is_empty()).then(|| Score::of(cells.into_iter().map(share_of).collect()))
    }
}

impl Cancellable for ScoreCell {
    fn opened(&self) -> Stamp {
        self.opened
    }

    fn is_reset(&self) -> bool {
        self.is_reset()
    }

    fn reset(&mut self) {
        self.reset();
    }

    fn merge(&mut self, other: &ScoreCell) {
        self.merge(other);
    }

    fn opposite(&self, repeats: &RepeatedCounts) -> Option<ScoreCell> {
        let upto = |seq: u64| match repeats.upto(0, seq.into()) {
            Some((seq, Opposite::Score(sum))) => (seq, *sum),
            _ => Default::default(),
        };
        let ((seq, sum), (seq_reset, sum_reset)) = (upto(self.seq), upto(self.seq_reset));
        let cell = ScoreCell { opened: self.opened, seq, sum, seq_reset, sum_reset };
        sum.is_finite().then_some(cell)
    }
}
