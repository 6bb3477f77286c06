//! How far the cells of a counter have come, which tells whether it has a given increment.

use super::{Amount, Cancel, Counter, RepeatedCell};
use headcount_base::{Replica, Stamp, Tag};

/// The positions that one cell has reached. An integer cell has two of each: its sums of additions
/// and of subtractions. Other cells have only the first, which is their number of increments.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CellProgress {
    pub writer: Replica,
    pub opened: Stamp,
    pub is_integer: bool,
    pub counted: [u128; 2],
    pub reset: [u128; 2],
}

/// The cells of a string, field or score, in all generations of its key that have not expired.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    pub cells: Vec<CellProgress>,
    pub has_one_generation: bool,
}

/// What a counter has of an increment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    /// The increment has not arrived, or its cell has been collected.
    Missing,
    Live,
    Reset,
}

impl CellProgress {
    /// Describes a cell by the numbers of its increments, and of those that are reset.
    pub(crate) fn numbered(writer: Replica, opened: Stamp, numbers: [u64; 2]) -> CellProgress {
        let [counted, reset] = numbers.map(|number| [number.into(), 0]);
        CellProgress { writer, opened, is_integer: false, counted, reset }
    }
}

impl Progress {
    /// Describes a member by its values in all generations that have it.
    pub fn of<V: Cancel>(values: &[V]) -> Progress {
        let mut progress = Progress { cells: Vec::new(), has_one_generation: values.len() == 1 };
        values.iter().for_each(|value| value.note_progress(&mut progress));
        progress
    }

    pub(crate) fn add_counter(&mut self, counter: &Counter) {
        self.cells.extend(counter.cells().map(|(writer, cell)| {
            let [added, subtracted, added_reset, subtracted_reset] = cell.sums();
            let (counted, reset) = ([added, subtracted], [added_reset, subtracted_reset]);
            CellProgress { writer, opened: cell.opened(), is_integer: true, counted, reset }
        }));
        self.cells.extend(counter.floats().map(|(writer, cell)| {
            CellProgress::numbered(writer, cell.opened(), cell.sums().map(|(seq, _)| seq))
        }));
    }

    /// The cell that has these repeated increments, unless it was collected or replaced.
    pub fn cell_of(
        &self,
        RepeatedCell { writer, opened, .. }: RepeatedCell,
    ) -> Option<&CellProgress> {
        self.cells.iter().find(|it| (it.writer, it.opened) == (writer, opened))
    }

    /// The fate of the increment at a position of the cell that was `opened` with this tag.
    pub fn fate(&self, opened: Tag, position: u128, amount: &Amount) -> Fate {
        let is_integer = matches!(amount, Amount::Integer(_));
        let mut of_writer = self
            .cells
            .iter()
            .filter(|it| it.writer == opened.replica && it.is_integer == is_integer);
        match of_writer.clone().find(|cell| cell.opened == opened.stamp) {
            Some(cell) if position <= cell.reset[amount.direction()] => Fate::Reset,
            Some(cell) if position <= cell.counted[amount.direction()] => Fate::Live,
            // Within a generation, a replica opens a cell only once its last one is reset.
            None if self.has_one_generation && of_writer.any(|it| it.opened > opened.stamp) => {
                Fate::Reset
            }
            _ => Fate::Missing,
        }
    }
}
