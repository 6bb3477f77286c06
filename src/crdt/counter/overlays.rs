//! The overlays of a counter: bits and HyperLogLog registers over its base.

use super::Counter;
use crate::WrittenCells;
use crate::{
    BitOverlay, CellKind, CellsDelta, Due, Overlays, Register, RegisterOverlay, StringParts,
    Tombstones, Visible, Write,
};
use headcount_base::{Replica, prefetch};

impl Counter {
    /// The bits over the string, if any are live.
    pub fn bits(&self) -> Option<&BitOverlay> {
        self.overlays.as_ref().map(|overlays| &overlays.bits).filter(|bits| bits.has_value())
    }

    /// The registers over the string, if any are live.
    pub fn registers(&self) -> Option<&RegisterOverlay> {
        let registers = self.overlays.as_ref().map(|overlays| &overlays.registers);
        registers.filter(|registers| registers.has_value())
    }

    /// Whether bits or registers are live.
    pub(crate) fn is_overlaid(&self) -> bool {
        self.overlays.as_ref().is_some_and(|overlays| overlays.has_value())
    }

    /// The kind of the visible overlay cells, unless the counter has counter cells too.
    #[inline]
    pub(crate) fn shown_cells(&self) -> Option<CellKind> {
        let overlays = self.overlays.as_ref().filter(|_| self.has_no_counter_cells())?;
        match overlays.bits.has_value() {
            true => Some(CellKind::Bits),
            false => overlays.registers.has_value().then_some(CellKind::Registers),
        }
    }

    #[inline]
    fn has_no_counter_cells(&self) -> bool {
        self.cells.is_empty() && self.floats.is_empty()
    }

    /// Prefetches the overlays.
    #[inline]
    pub fn load_overlays(&self) {
        self.overlays.iter().for_each(|overlays| prefetch(&**overlays));
    }

    /// Prefetches what the overlays point to, once [`Counter::load_overlays`] has run.
    pub fn load_overlay_cells(&self) {
        self.bits().into_iter().for_each(BitOverlay::load);
        self.registers().into_iter().for_each(RegisterOverlay::load);
    }

    /// Whether a replica of `node` has written live bits or registers.
    pub(crate) fn has_overlay_cells_of(&self, node: u32) -> bool {
        self.overlay_writers().any(|writer| writer.node == node)
    }

    /// Whether a node other than `node` has written live bits or registers.
    pub fn has_overlay_cells_of_others(&self, node: u32) -> bool {
        self.overlay_writers().any(|writer| writer.node != node)
    }

    fn overlay_writers(&self) -> impl Iterator<Item = Replica> {
        self.overlays.iter().flat_map(|all| all.bits.writers().chain(all.registers.writers()))
    }

    /// Whether the counter has live increments.
    pub(crate) fn is_counted(&self) -> bool {
        self.cells.iter().any(|(_, cell)| !cell.is_reset())
            || self.floats.iter().any(|(_, cell)| !cell.is_reset())
    }

    /// Whether there are overlays, including reset ones that are not collected yet.
    pub fn has_overlays(&self) -> bool {
        self.overlays.is_some()
    }

    /// Whether any overlay cell is unstable, that is, not yet known to be on all nodes.
    pub(crate) fn has_unstable_cells(&self) -> bool {
        self.overlays.as_ref().is_some_and(|overlays| overlays.has_unstable())
    }

    /// The memory that the overlay cells will free when they become stable.
    pub fn unstable_bytes(&self) -> usize {
        self.overlays
            .as_ref()
            .map_or(0, |it| it.bits.unstable_bytes() + it.registers.unstable_bytes())
    }

    pub(crate) fn has_late_resets(&self) -> bool {
        self.overlays
            .as_ref()
            .is_some_and(|it| it.bits.has_late_resets() || it.registers.has_late_resets())
    }

    pub(crate) fn has_bits_contradicted_by(&self, other: &Counter) -> bool {
        let both = self.overlays.as_ref().zip(other.overlays.as_ref());
        both.is_some_and(|(mine, theirs)| mine.bits.is_contradicted_by(&theirs.bits))
    }

    /// Whether a bit is 1 in the overlay or, if the overlay lacks that bit, in the base.
    pub(crate) fn shows_bit(&self, position: u32) -> bool {
        let below = || {
            let byte = self.base.get().and_then(|(_, string)| string.get(position as usize / 8));
            byte.is_some_and(|byte| byte & (0x80 >> (position % 8)) != 0)
        };
        self.bits().and_then(|bits| bits.visible().get(position)).unwrap_or_else(below)
    }

    /// The bits over the string, for a write of some.
    pub(crate) fn bits_to_write(&mut self, write: &Write) -> &mut BitOverlay {
        self.note_creation(write.stamp());
        &mut self.overlays.get_or_insert_default().bits
    }

    /// The registers over the string, for a write that raises some.
    pub(crate) fn registers_to_raise(&mut self, write: &Write) -> &mut RegisterOverlay {
        self.note_creation(write.stamp());
        &mut self.overlays.get_or_insert_default().registers
    }

    /// Takes the delta for the batch log of `me`. It is the whole counter, except in one with
    /// overlays: there it leaves out the overlay cells and the base that were sent before, or that
    /// other nodes send.
    pub(crate) fn take_delta(&mut self, me: Replica) -> Counter {
        let Some(overlays) = &mut self.overlays else { return self.clone() };
        let is_all = overlays.is_all_unsent();
        let part = overlays.take_delta(me);
        let base = match overlays.must_send_base(me, &self.base) || is_all {
            true => self.base.clone(),
            false => Register::default(),
        };
        Counter {
            created: self.created,
            base,
            cells: self.cells.clone(),
            floats: self.floats.clone(),
            overlays: Some(part).filter(|part| *part != Overlays::default()).map(Box::new),
        }
    }

    /// As [`Counter::take_delta`], if the delta has only some new overlay cells.
    pub(crate) fn take_written(&mut self, me: Replica) -> Option<(CellKind, WrittenCells)> {
        self.has_no_counter_cells().then_some(())?;
        self.overlays.as_mut()?.take_written(me, &self.base)
    }

    /// The counter that a delta stands for.
    pub(crate) fn of_cells(delta: &CellsDelta) -> Counter {
        let overlays = Some(Box::new(Overlays::of_written(delta.kind, &delta.cells)));
        Counter { created: delta.created, overlays, ..Counter::default() }
    }

    /// Merges the cells of a delta if they are all new, and returns whether it has.
    pub(crate) fn merge_written(&mut self, theirs: &CellsDelta, tombstones: Tombstones) -> bool {
        let overlays = self.overlays.as_mut();
        overlays.is_some_and(|it| it.merge_written(theirs.kind, &theirs.cells, tombstones))
    }

    /// The current state of the counter. If it has overlays, the result includes only those overlay
    /// cells, and the base, that `delta` has changed.
    pub(crate) fn part(&self, delta: &Counter) -> Counter {
        if *delta == Counter::omitted(self.created) {
            return delta.clone();
        }
        let Some(overlays) = &self.overlays else { return self.clone() };
        let part = delta.overlays.as_ref().map(|delta| overlays.part(delta));
        let has_base = delta.base != Register::default();
        Counter {
            created: self.created,
            base: if has_base { self.base.clone() } else { Register::default() },
            cells: self.cells.clone(),
            floats: self.floats.clone(),
            overlays: part.filter(|part| *part != Overlays::default()).map(Box::new),
        }
    }

    pub(crate) fn mark_overlays_unsent(&mut self) {
        self.overlays.iter_mut().for_each(|overlays| overlays.mark_all_unsent());
    }

    /// Resets everything that this node has seen, including overlays (DEL).
    pub(crate) fn reset_with_overlays(&mut self, tombstones: Tombstones) {
        self.reset();
        self.reset_overlays(tombstones);
    }

    /// Resets the bits and registers that this node has seen, but not the base below them.
    pub(crate) fn reset_overlays(&mut self, tombstones: Tombstones) {
        self.overlays.iter_mut().for_each(|overlays| overlays.reset(tombstones));
        self.drop_blank_overlays();
    }

    /// Merges the state of another replica, including overlays.
    pub(crate) fn merge_with_overlays(&mut self, other: &Counter, tombstones: Tombstones) {
        self.merge(other);
        if let Some(theirs) = &other.overlays {
            self.overlays.get_or_insert_default().merge(theirs, tombstones);
        }
    }

    /// Makes the overlay cells stable that are due. If the `whole` key is causally stable,
    /// also drops everything that is reset.
    pub(crate) fn collect_with_overlays(&mut self, due: Due, whole: bool) {
        self.overlays.iter_mut().for_each(|overlays| overlays.collect(due, whole));
        self.drop_blank_overlays();
        if whole {
            self.collect();
        }
    }

    /// Drops everything that is reset, but leaves the overlay cells unstable.
    pub(crate) fn drop_tombstones(&mut self) {
        self.overlays.iter_mut().for_each(|overlays| overlays.drop_tombstones());
        self.drop_blank_overlays();
        self.collect();
    }

    /// Writes the visible string into the base and drops the overlays. Only a node without peers
    /// and log may do this, because it loses which replica wrote which part.
    ///
    /// A counter with increments, or with both bits and registers, stays as it is: it has hidden
    /// parts that a merge may uncover.
    pub(crate) fn flatten(&mut self) {
        if !self.is_overlaid() {
            self.overlays = None;
            return;
        }
        if self.is_counted() || (self.bits().is_some() && self.registers().is_some()) {
            return;
        }
        let mut reading = StringParts::default();
        reading.include(self);
        let Some(Visible::Composed(string)) = reading.value() else { return };
        let overlays = self.overlays.take();
        let tag = overlays.map_or(self.base.tag(), |all| all.max_tag().max(self.base.tag()));
        *self = Counter { created: self.created, ..Counter::default() };
        self.base.write(tag, string.into());
    }

    fn drop_blank_overlays(&mut self) {
        self.overlays.take_if(|overlays| overlays.is_blank());
    }
}
