//! Node groups, whose nodes hold the same keys: which group has which key slots, how slots move,
//! and what follows for this node. docs/design/groups.md explains the design.
//!
//! Each request to move a slot has a stamp, and raises the slot's *turn*. Of two assignments of a
//! slot, the later turn wins, then the later phase, and then the later request.
//!
//! - A move to a group without members is abandoned at the next step, in either phase. The old
//!   group has kept the keys all along, and all members have just exchanged, so none of them can
//!   have ended the hand-over.
//! - A batch can overtake the copy of its stream. No client reads the new group yet, so these
//!   merges do not count for the stream's order of arrival. A restart that replays them may bring
//!   that order back.
//! - A node whose data belongs to another group than its `cluster-group` refuses to start. It would
//!   take that data for what it had in the new group.

mod division;
mod move_facts;
mod moves;
mod one_way;
mod owners;
mod slot_table;
mod step;

pub(crate) use crate::slot_map::GroupNodes;
pub use crate::slot_map::{HandingOver, SlotAssignment, SlotMap, SlotPhase};
pub(crate) use division::Division;
pub(crate) use move_facts::MoveFacts;
pub(crate) use moves::{MoveEffect, Moves};
pub use owners::{Owner, Owners, Sender};
pub use slot_table::SlotTable;
