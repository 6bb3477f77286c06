//! The part of a counter that a removed node brings back when it rejoins.

use super::Counter;
use crate::{Delivery, FloatSlot, Slot, Tombstones};

impl Counter {
    /// Returns the writes that were not `delivered`, and all tombstones. `theirs` is the state that
    /// the members have now.
    ///
    /// If they have deleted a slot, it comes back with the delivered counts forgotten. If it is
    /// unknown which counts were delivered, it does not come back.
    pub fn undelivered(&self, delivered: &Delivery<'_>, theirs: &Counter) -> Counter {
        let (writer, mut part) = (delivered.writer, Counter::default());
        if self.base.is_live() && delivered.lacks(self.base.tag()) {
            part.base = self.base.clone();
        }
        let slot = self.slot(writer).and_then(|mine| slot(mine, delivered, theirs.slot(writer)));
        slot.into_iter().for_each(|slot| part.put_slot(writer, slot));
        let sum = self.float(writer).and_then(|mine| float(mine, delivered, theirs.float(writer)));
        sum.into_iter().for_each(|sum| part.put_float(writer, sum));
        let known = theirs.overlays.as_deref();
        let cells = self.overlays.as_ref().map(|mine| mine.undelivered(delivered, known));
        part.overlays = cells.filter(|cells| !cells.is_blank()).map(Box::new);
        if part != Counter::default() {
            part.created = self.created;
        }
        part.merge_with_cells(&self.only_tombstones(), Tombstones::KEEP);
        part
    }
}

fn slot(mine: &Slot, delivered: &Delivery<'_>, theirs: Option<&Slot>) -> Option<Slot> {
    let opened = mine.opened();
    let is_live = theirs.is_some_and(|theirs| theirs.opened() == opened && !theirs.is_forgotten());
    let mut slot = mine.clone();
    if delivered.is_deleted(opened, is_live) {
        let had = delivered.counts.filter(|had| had.opened == opened)?;
        slot.merge(&Slot::of(opened, [had.added, had.subtracted, had.added, had.subtracted]));
    }
    slot.exceeds(theirs).then_some(slot)
}

fn float(
    mine: &FloatSlot,
    delivered: &Delivery<'_>,
    theirs: Option<&FloatSlot>,
) -> Option<FloatSlot> {
    let opened = mine.opened();
    let is_live = theirs.is_some_and(|theirs| theirs.opened() == opened && !theirs.is_forgotten());
    let mut slot = mine.clone();
    if delivered.is_deleted(opened, is_live) {
        let had = delivered.counts?.float.as_deref().filter(|had| had.opened == opened)?;
        let had = (had.seq, had.sum.clone());
        slot.merge(&FloatSlot::of(opened, [had.clone(), had]));
    }
    slot.exceeds(theirs).then_some(slot)
}
