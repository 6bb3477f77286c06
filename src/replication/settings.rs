//! The settings of the replication engine.

use headcount_base::{NodeId, is_planted};
use headcount_config::{Config, KeyLevels};
use headcount_crdt::ScanBudget;

/// Bounds of the interval of heartbeats. A peer closes a connection after 1.5 s of silence at the
/// earliest.
const HEARTBEAT_MS_MIN: u64 = 200;
pub(crate) const HEARTBEAT_MS_MAX: u64 = 500;

/// Minimum time of silence, several heartbeats long, after which a connection is closed. If a third
/// of `cluster-node-timeout` is longer, that applies.
const SILENT_MS_MIN: u64 = 1_500;

/// The approximate size of the states in one answer, in bytes. The other limits of a transfer
/// follow from it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PageSize(pub usize);

impl PageSize {
    /// Such a page takes a few milliseconds to read or merge, and 26 to send at 10 Mbit/s.
    pub const USUAL: PageSize = PageSize(32 << 10);

    /// What one step of a scan may do.
    pub(crate) fn budget(self) -> ScanBudget {
        ScanBudget { members: self.0 / 16, bytes: self.0 }
    }

    /// The number of members and tombstones up to which a collection is sent whole.
    pub(crate) fn small_max(self) -> usize {
        self.0 / 64
    }
}

/// The directives that concern the primary.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PrimarySettings {
    /// Whether any commands have to run on the primary.
    pub(crate) is_wanted: bool,
    pub(crate) needs_quorum: bool,
    pub(crate) levels: KeyLevels,
    pub(crate) priority: u32,
    /// The lag up to which a follower counts for `min-replicas-to-write`.
    pub(crate) lag_max_ms: u64,
    /// How long ONCE keeps a token at most.
    pub(crate) retention_ms: u64,
}

impl PrimarySettings {
    pub fn of(config: &Config) -> PrimarySettings {
        PrimarySettings {
            is_wanted: config.needs_primary(),
            needs_quorum: config.one_address.rules.quorum,
            levels: config.one_address.levels.clone(),
            priority: config.one_address.rules.priority,
            // Redis compares whole seconds.
            lag_max_ms: u64::from(config.one_address.rules.min_replicas_max_lag_s) * 1_000 + 999,
            retention_ms: u64::from(config.once.retention_s) * 1_000,
        }
    }
}

/// The identity of a node, and the limits and intervals of its engine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicationSettings {
    pub node: NodeId,
    pub epoch: u32,
    pub incarnation: u64,
    /// Where other nodes dial this one; empty if the node has no peers.
    pub address: String,
    /// The group of nodes that hold the same keys as this one.
    pub group: String,
    /// The addresses of the `cluster-peer` lines.
    pub seeds: Vec<String>,
    /// Interval of ticks while the node is busy. An idle node ticks as soon as something happens.
    pub tick_ms: u64,
    /// Bytes of batches that are kept for peers that lag.
    pub window_bytes: usize,
    /// How long a drain that is larger than that waits to be sent to a peer that keeps up.
    pub unsent_kept_ms: u64,
    /// The size of the garbage beyond which it is collected without the absent members.
    pub garbage_budget_bytes: u64,
    /// Whether this node agrees to folding the state of retired writers.
    pub folds_writers: bool,
    pub page: PageSize,
    /// Time between two anti-entropy rounds with a peer that has writes which do not arrive here.
    pub sync_interval_ms: u64,
    /// Longest time without any anti-entropy round, although nothing is known to be missing.
    pub scrub_interval_ms: u64,
    /// A member that is away for longer than this is removed; `u64::MAX` for never.
    pub forget_after_ms: u64,
    /// Stamps that are more than this ahead of this node's clock are refused.
    pub max_stamp_ahead_ms: u64,
    /// The node warns of a peer's clock that is off by more than this.
    pub clock_warning_ms: u64,
    /// A member that is silent for longer than this is declared down.
    pub node_timeout_ms: u64,
    /// Number of databases, which is the same on all peers.
    pub databases: u16,
    /// Whether the node keeps its state on disk, where it survives a crash once it is reported as
    /// durable. Otherwise everything in memory counts as durable, because after a crash the node is
    /// a new incarnation that has confirmed nothing.
    pub survives: bool,
    /// Whether a node with a full log sends a batch to peers only once it is on disk.
    pub syncs_before_sending: bool,
}

impl ReplicationSettings {
    /// Whether the node has no address for peers, so that it can never meet one.
    pub(crate) fn is_alone(&self) -> bool {
        self.address.is_empty()
    }

    /// Returns the difference up to which two clocks are considered to agree. It is small enough
    /// that no peer refuses stamps that are this far ahead.
    pub fn clock_slack_ms(&self) -> u64 {
        self.clock_warning_ms.min(self.max_stamp_ahead_ms / 2)
    }

    /// Returns the longest time between two ticks. It is short enough that no stamp can get further
    /// ahead meanwhile than clocks may differ.
    pub(crate) fn longest_tick_pause_ms(&self) -> u64 {
        self.heartbeat_ms().min(self.clock_slack_ms())
    }

    /// Returns the interval of heartbeats.
    pub(crate) fn heartbeat_ms(&self) -> u64 {
        (self.node_timeout_ms / 10).clamp(HEARTBEAT_MS_MIN, HEARTBEAT_MS_MAX)
    }

    /// Returns the time of silence after which a peer counts as silent, and the connections with a
    /// peer in the same region are closed.
    pub(crate) fn silent_ms(&self) -> u64 {
        SILENT_MS_MIN.max(self.node_timeout_ms / 3)
    }

    /// Returns the time of silence after which a primary is replaced.
    pub(crate) fn failover_ms(&self) -> u64 {
        match is_planted!(ShortSilenceCounts) {
            true => self.silent_ms(),
            false => self.silent_ms().max(self.node_timeout_ms),
        }
    }

    /// Returns for how long after a tick no peer can have replaced this node as the primary.
    pub(crate) fn lease_ms(&self) -> u64 {
        self.failover_ms() - self.heartbeat_ms()
    }

    /// Usual settings of a node with peers.
    #[cfg(test)]
    pub(crate) fn for_tests(node: u32) -> ReplicationSettings {
        ReplicationSettings {
            node: NodeId::new(node),
            epoch: 1,
            incarnation: 1,
            address: "a:1".to_owned(),
            group: headcount_base::FIRST_GROUP.to_owned(),
            seeds: Vec::new(),
            tick_ms: 5,
            window_bytes: 1 << 20,
            unsent_kept_ms: 1_000,
            garbage_budget_bytes: 16 << 20,
            folds_writers: true,
            page: PageSize::USUAL,
            sync_interval_ms: 10_000,
            scrub_interval_ms: u64::MAX,
            forget_after_ms: 60_000,
            max_stamp_ahead_ms: 60_000,
            clock_warning_ms: 500,
            syncs_before_sending: false,
            node_timeout_ms: 5_000,
            survives: false,
            databases: 1,
        }
    }
}
