//! Nodes that are killed, lost, paused or partitioned, or whose clocks are wrong.

mod campaign;
mod clock_jump;
mod crashes;
pub mod cuts;
mod load;
mod namespaces;
mod pauses;
mod recovery;
