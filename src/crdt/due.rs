//! Selects what one step of garbage collection handles in a key.

use crate::GcCycle;

/// The tombstones of members that a step of garbage collection may drop.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Due {
    pub(crate) upto: GcCycle,
    /// Whether [held](GcCycle::HELD) tombstones are due, and bits become stable.
    pub(crate) has_held: bool,
    /// Whether the registers of a HyperLogLog become stable.
    has_registers: bool,
    /// The first and the last position in scan order.
    pub(crate) first: u32,
    pub(crate) last: u32,
}

impl Due {
    pub const NOTHING: Due =
        Due { upto: GcCycle::HELD, has_held: false, has_registers: false, first: 0, last: 0 };

    /// What is due if only the members on this node's side have confirmed the GC cycle.
    #[must_use]
    pub fn on_side(self) -> Due {
        Due { has_held: false, has_registers: false, ..self }
    }

    /// Adds the registers of a HyperLogLog. No absent member may know the key.
    #[must_use]
    pub fn with_registers(self) -> Due {
        Due { has_registers: true, ..self }
    }

    /// What is left for the next step, if anything is.
    pub fn rest(self) -> Option<Due> {
        Some(Due { first: self.last.checked_add(1)?, last: u32::MAX, ..self })
    }

    /// Whether an earlier step has handled the key's first tombstones.
    pub fn is_rest(self) -> bool {
        self.first > 0
    }

    /// The GC cycle up to which bits become stable.
    pub(crate) fn of_bits(self) -> GcCycle {
        if self.has_held { self.upto } else { GcCycle::HELD }
    }

    /// The GC cycle up to which registers become stable.
    pub(crate) fn of_registers(self) -> GcCycle {
        if self.has_registers { self.upto } else { GcCycle::HELD }
    }

    pub(crate) fn includes(self, position: u32, gc_cycle: GcCycle) -> bool {
        (self.first..=self.last).contains(&position)
            && gc_cycle <= self.upto
            && (self.has_held || gc_cycle != GcCycle::HELD)
    }
}

/// All tombstones up to a GC cycle that all members have confirmed.
impl From<GcCycle> for Due {
    fn from(upto: GcCycle) -> Due {
        Due { upto, has_held: true, has_registers: true, first: 0, last: u32::MAX }
    }
}

/// What [`Key::reset_expired`](crate::Key::reset_expired) has done with the due tombstones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Postponed {
    /// All of them may be dropped.
    #[default]
    Nothing,
    /// Some have moved to a later GC cycle as they are.
    Unchanged,
    /// Some have moved to a later GC cycle with a change that peers have to receive.
    Reset,
}
