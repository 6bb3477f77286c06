//! Garbage collection of tombstones, when every member has confirmed them (R3, R5, R6), and the
//! record of what was collected, by which RESTORE … MERGE is judged.

mod collected;
mod collector;
mod survivors;

pub use collected::{GcRecord, NotAdmitted};
pub use collector::{Collector, Confirmations, IncarnationStep, SharedTombstones};
pub use survivors::{LiveNode, Loss, Survivors};
