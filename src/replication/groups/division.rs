//! What the slot map means for the data of one node: which keys it keeps, and which ones other
//! groups need.

use crate::slot_map::{SlotAssignment, SlotMap, SlotPhase};
use headcount_base::key_slot;
use headcount_store::{SlotSet, is_hidden};

/// The key slots that this node keeps, and those that other groups keep.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Division {
    /// The slots that this node holds or fetches.
    kept: SlotSet,
    /// The slots that nodes of other groups hold or fetch.
    remote: SlotSet,
}

impl Division {
    /// Computes the division for the nodes of a group; `None` if all nodes keep all keys.
    pub(crate) fn of(map: &SlotMap, group: &str) -> Option<Division> {
        let is_remote = |assignment: &SlotAssignment| {
            assignment.to() != group
                || assignment.phase() != SlotPhase::Done && assignment.from() != group
        };
        map.is_divided().then(|| Division {
            kept: map.slots(|assignment| assignment.is_kept_by(group)),
            remote: map.slots(is_remote),
        })
    }

    /// The slots that this node holds or fetches.
    pub(crate) fn kept(&self) -> &SlotSet {
        &self.kept
    }

    /// Whether this node keeps a key. All nodes keep the hidden databases.
    pub(crate) fn keeps(&self, db: u16, name: &[u8]) -> bool {
        is_hidden(db) || self.kept.contains(key_slot(name))
    }

    /// Whether nodes of other groups need the writes to a key. They always need function libraries
    /// and ONCE tokens.
    pub(crate) fn is_remote(&self, db: u16, name: &[u8]) -> bool {
        is_hidden(db) || self.remote.contains(key_slot(name))
    }
}
