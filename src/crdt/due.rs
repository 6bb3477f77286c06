//! Selects what one step of garbage collection handles in a key.

use crate::GcEpoch;

/// The tombstones of members that a step of garbage collection may drop.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Due {
    pub(crate) upto: GcEpoch,
    /// Whether all members have confirmed `upto`, so that [held](GcEpoch::HELD) tombstones are due,
    /// and overlay cells become stable.
    pub(crate) has_held: bool,
    /// The first and the last position in scan order.
    pub(crate) first: u32,
    pub(crate) last: u32,
}

impl Due {
    pub const NOTHING: Due = Due { upto: GcEpoch::HELD, has_held: false, first: 0, last: 0 };

    /// The tombstones up to a GC epoch that only the members on this node's side have confirmed.
    pub fn on_side(upto: GcEpoch) -> Due {
        Due { has_held: false, ..upto.into() }
    }

    /// What is left for the next step, if anything is.
    pub fn rest(self) -> Option<Due> {
        Some(Due { first: self.last.checked_add(1)?, last: u32::MAX, ..self })
    }

    /// Whether an earlier step has handled the key's first tombstones.
    pub fn is_rest(self) -> bool {
        self.first > 0
    }

    /// The GC epoch up to which overlay cells become stable.
    pub(crate) fn of_overlays(self) -> GcEpoch {
        if self.has_held { self.upto } else { GcEpoch::HELD }
    }

    pub(crate) fn includes(self, position: u32, gc_epoch: GcEpoch) -> bool {
        (self.first..=self.last).contains(&position)
            && gc_epoch <= self.upto
            && (self.has_held || gc_epoch != GcEpoch::HELD)
    }
}

/// All tombstones up to a GC epoch that all members have confirmed.
impl From<GcEpoch> for Due {
    fn from(upto: GcEpoch) -> Due {
        Due { upto, has_held: true, first: 0, last: u32::MAX }
    }
}

/// What [`Key::reset_expired`](crate::Key::reset_expired) has done with the due tombstones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Postponed {
    /// All of them may be dropped.
    #[default]
    Nothing,
    /// Some have moved to a later GC epoch as they are.
    Unchanged,
    /// Some have moved to a later GC epoch with a change that peers have to receive.
    Reset,
}
