//! The commands on one key, as the checks of its final value see them.

use super::{Atom, Seen, Slot, slot_of};
use crate::simulator::keys::KeyId;
use crate::simulator::oracle::{Done, Event, EventId};
use crate::simulator::world::World;

/// What is known about the fate of a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fate {
    /// The command may be missing.
    Open,
    Sure,
}

/// The commands on a key, and the time at which it is checked.
pub struct Story<'w> {
    pub key_id: KeyId,
    pub now_ms: u64,
    /// How long a command may take to reach all nodes in this setting, by their clocks.
    pub race_ms: u64,
    pub done: Vec<(EventId, Fate, &'w Event, &'w Done)>,
    pub world: &'w World,
}

/// Something that a command has written.
#[derive(Clone, Copy)]
pub enum Element {
    Atom(Atom),
    Value(Slot, u32),
}

impl Element {
    /// The member or field that the element belongs to.
    pub fn slot(self) -> Slot {
        match self {
            Element::Atom(atom) => slot_of(atom),
            Element::Value(slot, _) => slot,
        }
    }

    pub fn is_in(self, seen: &Seen) -> bool {
        match self {
            Element::Atom(atom) => seen.atoms.contains(&atom),
            Element::Value(slot, value) => seen.slots.get(&slot) == Some(&value),
        }
    }
}
