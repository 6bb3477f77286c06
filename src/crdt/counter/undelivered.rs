//! The part of a counter that a removed node brings back when it rejoins.

use super::Counter;
use crate::{CounterCell, DeliveredWrites, FloatCell, FoldChange, GcEpoch, Tombstones};
use headcount_base::Tag;

impl Counter {
    /// Returns the writes that were not `delivered`, and all tombstones. `theirs` is the state that
    /// the cluster has now.
    ///
    /// A counter cell that the cluster has deleted comes back with its delivered increments reset.
    /// If it is unknown which increments were delivered, the cell does not come back.
    pub(crate) fn undelivered(&self, delivered: &DeliveredWrites<'_>, theirs: &Counter) -> Counter {
        let (writer, mut part) = (delivered.writer, Counter::default());
        if self.base.is_live() && delivered.lacks(self.base.tag()) {
            part.base = self.base.clone();
        }
        let cell = self.cell(writer).and_then(|mine| cell(mine, delivered, theirs.cell(writer)));
        cell.into_iter().for_each(|cell| part.put_cell(writer, cell));
        let sum = self.float(writer).and_then(|mine| float(mine, delivered, theirs.float(writer)));
        sum.into_iter().for_each(|sum| part.put_float(writer, sum));
        let known = theirs.overlays.as_deref();
        let cells = self.overlays.as_ref().map(|mine| mine.undelivered(delivered, known));
        part.overlays = cells.filter(|cells| !cells.is_blank()).map(Box::new);
        if part != Counter::default() {
            part.created = self.created;
        }
        if !self.has_commit() {
            part.merge_with_overlays(&self.only_tombstones(), Tombstones::KEEP);
            theirs.fold_change(FoldChange::Delete(delivered), self).inspect(|it| part.merge(it));
        }
        part
    }

    /// The tombstones of the writes of `node`.
    pub(crate) fn tombstones_for(&self, node: u32, upto: GcEpoch) -> Counter {
        let overlays = self.overlays.as_ref().map(|it| Box::new(it.tombstones_for(node, upto)));
        Counter {
            overlays: overlays.filter(|it| !it.is_blank()),
            ..self.only_tombstones().written_by(node)
        }
    }

    /// Removes the undelivered writes that the `archived` tombstones cover, and the string of the
    /// SET whose `deadline` has arrived.
    pub(crate) fn remove_archived(&mut self, archived: &Counter, deadline: Tag) {
        if *self == Counter::default() {
            return;
        }
        if self.base.is_live() && self.base.tag() == deadline {
            self.base = Counter::default().base;
        }
        let created = self.created;
        self.merge(archived);
        self.created = created;
        if let Some((mine, archived)) = self.overlays.as_mut().zip(archived.overlays.as_ref()) {
            **mine = mine.without_archived(archived);
        }
    }
}

fn cell(
    mine: &CounterCell,
    delivered: &DeliveredWrites<'_>,
    theirs: Option<&CounterCell>,
) -> Option<CounterCell> {
    let opened = mine.opened();
    let is_live = theirs.is_some_and(|theirs| theirs.opened() == opened && !theirs.is_reset());
    let mut cell = mine.clone();
    if delivered.is_deleted(opened, is_live) {
        let had = delivered.counts.filter(|had| had.opened == opened)?;
        cell.merge(&CounterCell::of(
            opened,
            [had.added, had.subtracted, had.added, had.subtracted],
        ));
    }
    cell.exceeds(theirs).then_some(cell)
}

fn float(
    mine: &FloatCell,
    delivered: &DeliveredWrites<'_>,
    theirs: Option<&FloatCell>,
) -> Option<FloatCell> {
    let opened = mine.opened();
    let is_live = theirs.is_some_and(|theirs| theirs.opened() == opened && !theirs.is_reset());
    let mut cell = mine.clone();
    if delivered.is_deleted(opened, is_live) {
        let had = delivered.counts?.float.as_deref().filter(|had| had.opened == opened)?;
        let had = (had.seq, had.sum.clone());
        cell.merge(&FloatCell::of(opened, [had.clone(), had]));
    }
    cell.exceeds(theirs).then_some(cell)
}
