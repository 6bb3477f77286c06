//! Collects tombstones once every member has confirmed them (R3, R5, R6), and keeps the record that
//! decides whether RESTORE … MERGE is safe.

mod closing;
mod collected;
mod collector;
mod gc_epoch;
mod merged_backups;
mod survivors;

pub(crate) use closing::ListedGcEpoch;
pub use collected::{GcRecord, NotAdmitted};
pub(crate) use collector::{Collector, CollectorStep, Confirmations};
pub(crate) use gc_epoch::SharedTombstones;
pub use survivors::Loss;
pub(crate) use survivors::{LiveNode, Survivors};
