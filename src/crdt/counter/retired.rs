//! What a counter does with the cells of replicas that no longer write.

use super::Counter;
use crate::fold::{self, FoldChange};
use crate::{CounterCell, FloatCell};
use headcount_base::Replica;

impl Counter {
    /// Returns a state that makes the change when it is merged; `None` if nothing changes.
    pub fn fold_change(&self, change: FoldChange<'_>, other: &Counter) -> Option<Counter> {
        let (cells, floats) =
            (change.of(&self.cells, &other.cells), change.of(&self.floats, &other.floats));
        (!cells.is_empty() || !floats.is_empty()).then(|| Counter {
            cells,
            floats,
            ..Counter::default()
        })
    }

    #[cold]
    pub(super) fn reset_void_proposals(&mut self) {
        self.cells.merge_with(&fold::voided(&self.cells), CounterCell::merge);
        self.floats.merge_with(&fold::voided(&self.floats), FloatCell::merge);
    }

    /// Leaves the cells of all but the `active` replicas out of a delta, if there are several.
    /// Resets of a client stay, or a peer could get half of a deletion.
    pub(crate) fn omit_inactive(&mut self, active: &[Replica]) {
        let inactive = || self.cells.iter().filter(|(by, _)| !active.contains(by));
        let is_folded = inactive().any(|(by, it)| by.is_for_folds() && !it.has_reset());
        if (2..self.cells.len()).contains(&inactive().count())
            && (is_folded || inactive().all(|(_, it)| !it.has_reset()))
        {
            self.cells.retain(|by, _| active.contains(&by));
        }
    }
}
