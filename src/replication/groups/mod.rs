//! Node groups, whose nodes hold the same keys: which group has which key slots, how slots move,
//! and what follows for this node. docs/design/groups.md explains the design.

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
