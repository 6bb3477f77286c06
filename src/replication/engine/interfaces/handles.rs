//! The state that the engine publishes to other threads.

use crate::engine::ReplicationEngine;
use crate::garbage::GcRecord;
use crate::groups::SlotTable;
use crate::progress::DrainProgress;
use crate::service::{Readiness, Stalls};
use crate::synced::SyncedCalls;
use std::sync::Arc;

/// What other threads use without the engine's lock.
pub struct Handles {
    /// Which writes the peers and the disk have confirmed. WAIT reads it.
    pub progress: Arc<DrainProgress>,
    /// The record of garbage collection, which DUMP and RESTORE consult.
    pub collected: Arc<GcRecord>,
    /// Which slots this node serves.
    pub slot_table: Arc<SlotTable>,
    /// Whether clients are served.
    pub readiness: Arc<Readiness>,
    /// Whether the engine is stalled, so that keepalives have to be sent.
    pub stalls: Arc<Stalls>,
    /// The calls of SYNCED, which wait until this node has all acknowledged writes.
    pub synced_calls: Arc<SyncedCalls>,
}

impl ReplicationEngine {
    /// Returns handles to the published state. They stay valid for the life of the engine.
    pub fn handles(&self) -> Handles {
        Handles {
            progress: self.progress.clone(),
            collected: self.collector.record().clone(),
            slot_table: self.moves.table().clone(),
            readiness: self.gate.published(),
            stalls: self.stalls.clone(),
            synced_calls: self.synced.calls.clone(),
        }
    }
}
