//! Collects tombstones once every member has confirmed them (R3, R5, R6), and keeps the record that
//! decides whether RESTORE … MERGE is safe.

mod closing;
mod collected;
mod collector;
mod gc_cycle;
mod merged_backups;
mod survivors;

pub(crate) use closing::ListedGcCycle;
pub use collected::{BackupMerge, GcRecord, NotAdmitted};
pub(crate) use collector::{Collector, CollectorStep, Confirmations};
pub(crate) use gc_cycle::SharedTombstones;
pub use survivors::Loss;
pub(crate) use survivors::{LiveNode, Survivors};
