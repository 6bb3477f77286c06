//! One boot of a node: its engine, its store, and the memory that they hold.

use headcount_base::Replica;
use headcount_config::Config;
use headcount_replication::{
    JournalRecord, JournalReplay, Now, ReplicationEngine, ReplicationSettings,
};
use headcount_store::{ChangeHistory, Keyspace};
use headcount_testkit::engines::{self, Node};

pub struct Process;

impl Process {
    /// Starts a node with the records of its log.
    pub fn load(settings: &ReplicationSettings, log: &[JournalRecord], now: Now) -> Node {
        let replica = settings.node.in_epoch(settings.epoch);
        let keyspace = Keyspace::new(1, replica, ChangeHistory::Replicated, now.wall_ms.get());
        let mut replay = JournalReplay::default();
        for JournalRecord { kind, payload } in log {
            replay.apply(&keyspace, *kind, payload, now.wall_ms).expect("a valid record");
        }
        let state = replay.into_replica_state();
        let incarnation = if state.is_some() { 0 } else { now.wall_ms.get() };
        let settings = ReplicationSettings { incarnation, ..settings.clone() };
        let mut engine = ReplicationEngine::new(settings, replica.epoch.into(), now);
        engine.logs.keep_journal();
        if let Some(state) = state {
            engine.resume(&keyspace, state, now).expect("the node's own log");
        }
        engine.logs.resume_journal();
        keyspace
            .converter()
            .rewrite_as(engine.membership.identity().writes_as(), now.wall_ms.get());
        Node { engine, keyspace }
    }
}

pub fn address_of(id: u32) -> String {
    engines::settings(id, 0).address
}

/// Returns what `src/peer/settings.rs` derives from the default configuration.
pub fn default_settings(replica: Replica, seeds: &[String]) -> ReplicationSettings {
    let config = Config::default();
    let sync_interval_ms = u64::from(config.cluster_sync_interval_s) * 1_000;
    ReplicationSettings {
        seeds: seeds.to_vec(),
        window_bytes: config.cluster_lag.window_bytes as usize,
        garbage_budget_bytes: config.cluster_lag.garbage_budget_bytes,
        sync_interval_ms,
        scrub_interval_ms: 60 * sync_interval_ms,
        forget_after_ms: u64::MAX,
        node_timeout_ms: config.cluster_node_timeout_ms.into(),
        survives: true,
        ..engines::settings(replica.node, replica.epoch)
    }
}
