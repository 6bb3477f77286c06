//! Groups of nodes that hold the same keys: which group has which key slots, how slots move, and
//! what that means for this node. docs/design/groups.md explains it.

mod division;
mod owners;
mod slot_map;
mod slot_table;

pub use division::Division;
pub use owners::{Owner, Owners, Sender, Stage};
pub use slot_map::{HandingOver, Home, Phase, Run, SlotMap};
pub use slot_table::SlotTable;
