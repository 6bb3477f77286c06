//! One boot of a node: its engine, its store, and the memory that they hold.

use super::memory::Account;
use headcount_base::{MonoMs, Replica};
use headcount_config::Config;
use headcount_replication::{
    JournalRecord, JournalReplay, Now, ReplicationEngine, ReplicationSettings,
};
use headcount_store::{ChangeHistory, DrainExtent, Keyspace};
use headcount_testkit::engines::{self, Node};

/// Tables that a library allocates once for all threads may be charged to a node.
const UNFREED_BYTES_MAX: i64 = 1_000;

pub struct Process {
    node: Node,
    pub memory: Account,
}

impl Process {
    /// Starts a node with the records of its log.
    pub fn start(settings: &ReplicationSettings, log: &[JournalRecord], now: Now) -> Process {
        let mut memory = Account::default();
        Process { node: memory.charge(|| Process::load(settings, log, now)), memory }
    }

    /// Like [`Process::start`], without an account of its memory.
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

    /// Ends the process, and checks that its account had exactly what it held.
    pub fn end(self) {
        let Process { node, mut memory } = self;
        memory.charge(|| drop(node));
        assert!(memory.bytes.abs() < UNFREED_BYTES_MAX, "{} bytes are miscounted", memory.bytes);
    }

    /// The memory that counts towards `maxmemory`.
    pub fn counted_bytes(&self) -> u64 {
        let progress = self.engine().handles().progress;
        (self.memory.bytes as u64).saturating_sub(progress.window_bytes() + progress.buffer_bytes())
    }

    pub fn engine(&self) -> &ReplicationEngine {
        &self.node.engine
    }

    /// Runs the node's code at the charge of its account. No allocation may change its owner, so
    /// the caller gets a copy of the result, and `work` has to copy what it gives to the node.
    pub fn run<R: Clone>(
        &mut self,
        work: impl FnOnce(&mut ReplicationEngine, &Keyspace) -> R,
    ) -> R {
        let result = self.memory.charge(|| work(&mut self.node.engine, &self.node.keyspace));
        let copy = result.clone();
        self.memory.charge(|| drop(result));
        copy
    }

    /// Returns the monotonic time at which the engine wants its next tick.
    pub fn due_ms(&self) -> u64 {
        let Node { engine, keyspace } = &self.node;
        let drain_ms = if keyspace.has_dirty() { engine.ticks.drain_ms() } else { MonoMs::NEVER };
        drain_ms.min(engine.next_wake_ms()).get()
    }

    /// Takes the records for the log, which are durable at once.
    pub fn sync(&mut self, now: Now) -> Vec<JournalRecord> {
        self.run(|engine, keyspace| {
            engine.flush(keyspace, DrainExtent::Whole, now);
            engine.membership.note_files_aside();
            let Some(group) = engine.take_record_group(keyspace, now) else {
                return Vec::new();
            };
            engine.note_durable(group.number);
            group.records
        })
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
