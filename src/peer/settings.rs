//! Derives the settings of the replication engine from the configuration.

use super::identity::{IdentityError, IdentityFile, StoredIdentity};
use super::{announce, joining};
use headcount_base::{MonoMs, NodeId, Replica, UnixMs};
use headcount_config::{AppendFsync, Config};
use headcount_node::Cluster;
use headcount_node::clock::wall_ms;
use headcount_replication::{Now, Place, ReplicationEngine, ReplicationSettings};
use std::num::NonZeroU32;

/// Interval at which a busy node drains local writes into a batch.
const TICK_MS: u64 = 5;
/// A node scrubs after this many times `cluster-sync-interval` without an anti-entropy round.
const SCRUB_INTERVALS: u64 = 60;
/// Interval at which local writes are drained on a node without peers. Only its disk waits for
/// them.
const STANDALONE_TICK_MS: u64 = 1_000;

/// Creates the replication engine of a node. Returns `None` if the node has no `cluster-port` and
/// keeps nothing on disk. `has_files` means that `dir` has a log or snapshot of an earlier start,
/// which contains the node's identity.
pub fn make_cluster(config: &Config, has_files: bool) -> Result<Option<Cluster>, IdentityError> {
    let is_standalone = config.cluster_port == 0;
    if is_standalone && !config.keeps_data() {
        return Ok(None);
    }
    let now = Now::new(wall_ms(), MonoMs::ZERO);
    let StoredIdentity { node, incarnation } = identity(config, has_files, now.wall_ms)?;
    let address = if is_standalone { String::new() } else { announce::address(config) };
    if !is_standalone {
        tracing::info!("Node {node:08x}; other nodes connect to it at {address}");
    }
    let survives = config.keeps_data();
    let id = NodeIdentity { node, epoch: rand::random(), incarnation, address, survives };
    let settings =
        if is_standalone { standalone_settings(config, id) } else { settings(config, id) };
    let mut engine = ReplicationEngine::new(settings, rand::random(), now);
    let clients = announce::for_clients(config, &engine.settings().address);
    engine.leadership.notices.set_clients(clients);
    engine.leadership.notices.set_place(Place::of(config));
    if !is_standalone && joining::begin(config, has_files)? {
        engine.catching_up.note_new();
    }
    if survives {
        engine.logs.keep_journal();
    }
    Ok(Some(Cluster::new(engine)))
}

/// Creates the replication engine of a node without a `cluster-port` that begins to keep its data
/// on disk while it runs. `me` is the replica as which the node has written in memory so far.
pub fn make_standalone_cluster(config: &Config, me: Replica) -> Cluster {
    let now = Now::new(wall_ms(), MonoMs::ZERO);
    let (node, epoch) = (me.node_id(), me.epoch);
    let (incarnation, address) = (now.wall_ms.get(), String::new());
    let id = NodeIdentity { node, epoch, incarnation, address, survives: true };
    Cluster::new(ReplicationEngine::new(standalone_settings(config, id), rand::random(), now))
}

fn standalone_settings(config: &Config, id: NodeIdentity) -> ReplicationSettings {
    ReplicationSettings { seeds: Vec::new(), tick_ms: STANDALONE_TICK_MS, ..settings(config, id) }
}

fn identity(
    config: &Config,
    has_files: bool,
    now_ms: UnixMs,
) -> Result<StoredIdentity, IdentityError> {
    let drawn = NodeId::new(rand::random::<NonZeroU32>().get());
    let (file, configured) = (IdentityFile::of(config), config.cluster_member.id.map(NodeId::new));
    match (config.cluster_port, has_files) {
        (_, true) => {
            // The engine later adopts the identity in the log. It refuses a log that is older than
            // the identity in the file, because the node has run without the log since.
            let known = file.read()?.unwrap_or(StoredIdentity { node: drawn, incarnation: 0 });
            Ok(StoredIdentity { node: configured.unwrap_or(known.node), ..known })
        }
        (0, false) => {
            Ok(StoredIdentity { node: configured.unwrap_or(drawn), incarnation: now_ms.get() })
        }
        (_, false) => file.begin(configured, drawn, now_ms),
    }
}

/// The settings of the replication engine that identify the node. They do not follow from the
/// configuration alone.
pub(crate) struct NodeIdentity {
    pub(crate) node: NodeId,
    pub(crate) epoch: u32,
    pub(crate) incarnation: u64,
    pub(crate) address: String,
    /// Whether the node keeps its data on disk.
    pub(crate) survives: bool,
}

impl NodeIdentity {
    pub(crate) fn of(settings: &ReplicationSettings) -> NodeIdentity {
        let ReplicationSettings { node, epoch, incarnation, ref address, survives, .. } = *settings;
        NodeIdentity { node, epoch, incarnation, address: address.clone(), survives }
    }
}

pub(crate) fn settings(config: &Config, id: NodeIdentity) -> ReplicationSettings {
    let NodeIdentity { node, epoch, incarnation, address, survives } = id;
    ReplicationSettings {
        node,
        epoch,
        incarnation,
        address,
        group: config.cluster_member.group.clone(),
        seeds: config.cluster_peer.clone(),
        tick_ms: TICK_MS,
        window_bytes: usize::try_from(config.cluster_lag.window_bytes).unwrap_or(usize::MAX),
        unsent_kept_ms: 1_000,
        garbage_budget_bytes: config.cluster_lag.garbage_budget_bytes,
        folds_writers: config.cluster_lag.folds_writers,
        page: headcount_replication::PageSize::USUAL,
        sync_interval_ms: u64::from(config.cluster_sync_interval_s) * 1000,
        scrub_interval_ms: u64::from(config.cluster_sync_interval_s) * 1000 * SCRUB_INTERVALS,
        forget_after_ms: match config.node_forget_after_s {
            0 => u64::MAX,
            seconds => u64::from(seconds.max(60)) * 1000,
        },
        max_stamp_ahead_ms: config.cluster_clocks.max_stamp_ahead_ms.into(),
        // Clocks cannot differ by more: writes with stamps further ahead are refused.
        clock_warning_ms: config.cluster_clocks.warning_ms.into(),
        node_timeout_ms: config.cluster_node_timeout_ms.into(),
        databases: u16::try_from(config.databases).unwrap_or(u16::MAX),
        survives,
        syncs_before_sending: config.appendonly && config.appendfsync == AppendFsync::Always,
    }
}
