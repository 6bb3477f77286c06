//! What the checks need to know about the node. Nothing here waits for a script or for a key.

use super::away::is_away;
use super::moves::{Move, Stall};
use super::rises::Event;
use super::settings::changed_directives;
use super::traffic::Traffic;
use crate::TokenStatistics;
use crate::clock::wall_ms;
use crate::{ConsensusStats, Node, ScriptKind};
use headcount_base::{NodeId, UnixMs};
use headcount_config::{Config, KeyLevels, MaxmemoryPolicy};
use headcount_net::Expiry;
use headcount_replication::{
    HealthReport, KeyCounts, NodeStatistics, SharedSettings, Status, UserDigests,
};
use headcount_store::{Conflict, RecordingMemory, RecordingStatus, allocator};
use headcount_system as system;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

/// Minimum lag that a node reports to its peers. A smaller lag is normal, and changes all the time.
const REPORTED_LAG_MS: u64 = 300;

/// Returns 0 for an age of data that the time between heartbeats explains.
fn noticeable(age_ms: u64) -> u64 {
    if age_ms >= 2_000 { age_ms } else { 0 }
}

/// How long a node that rests keeps its sample of memory, which comes from a dozen files.
const MEMORY_KEPT_MS: u128 = 10_000;

/// What the system has said of this process's memory.
#[derive(Clone, Copy)]
struct MemorySample {
    taken_at: Instant,
    resident_bytes: u64,
    total: system::TotalMemory,
}

impl MemorySample {
    fn take() -> MemorySample {
        let (resident_bytes, total) = (system::resident_bytes(), system::total_memory());
        MemorySample { taken_at: Instant::now(), resident_bytes, total }
    }
}

/// The last known values of the measurements that can fail while a lock is held.
#[derive(Default)]
pub(crate) struct Measured {
    pub(crate) free_bytes: Option<u64>,
    /// The folders with data that this node has given up.
    pub(crate) folders_aside: Vec<PathBuf>,
    pub(crate) users: Option<UserDigests>,
    keys: KeyCounts,
    /// The recent health reports of the peers.
    reports: BTreeMap<NodeId, HealthReport>,
    /// The last details of each member, however old.
    details: BTreeMap<NodeId, NodeStatistics>,
    traffic: Traffic,
    memory: Option<MemorySample>,
}

impl Measured {
    /// Samples the memory, unless the node `is_resting` and has a recent sample.
    pub(crate) fn sample_memory(&mut self, is_resting: bool) {
        let is_recent = |it: &MemorySample| it.taken_at.elapsed().as_millis() < MEMORY_KEPT_MS;
        let kept = self.memory.filter(|it| is_resting && is_recent(it));
        self.memory = Some(kept.unwrap_or_else(MemorySample::take));
    }

    fn memory(&self) -> MemorySample {
        self.memory.unwrap_or_else(MemorySample::take)
    }

    /// Takes the values that could be measured.
    pub(crate) fn update(
        &mut self,
        status: Option<&Status>,
        reports: Option<BTreeMap<NodeId, HealthReport>>,
        keys: Option<KeyCounts>,
    ) {
        if let Some(keys) = keys {
            self.keys = keys;
        }
        if let Some(status) = status {
            self.traffic.note(status, Instant::now());
        }
        let Some((status, reports)) = status.zip(reports) else { return };
        let details = status.peers.iter().filter_map(|peer| {
            let details = match reports.get(&peer.node) {
                Some(report) => report.details.as_ref(),
                None => self.details.get(&peer.node).filter(|_| !peer.is_reached()),
            };
            Some((peer.node, details?.clone()))
        });
        self.details = details.collect();
        self.reports = reports;
    }
}

/// This node or a peer.
#[derive(Clone, Copy)]
pub(crate) struct Member<'f> {
    pub(crate) node: NodeId,
    pub(crate) group: &'f str,
    pub(crate) address: &'f str,
    /// The member's region; empty if it has none, or if that is not known yet.
    pub(crate) region: &'f str,
    pub(crate) is_away: bool,
}

impl Member<'_> {
    /// The member's address and id, by which problems name it.
    pub(crate) fn name(&self) -> String {
        format!("{} ({:08x})", self.address, self.node)
    }
}

/// The state of the node at one moment.
pub(crate) struct Facts {
    pub(crate) now_ms: UnixMs,
    pub(crate) started_ms: UnixMs,
    pub(crate) config: Arc<Config>,
    /// The levels of the keys that are in effect.
    pub(crate) levels: KeyLevels,
    /// Whether clients get LOADING errors.
    pub(crate) is_loading: bool,
    /// Whether the node is new and has the data of no peer, and why it cannot join.
    pub(crate) is_isolated: bool,
    pub(crate) join_refusal: Option<String>,
    /// Bytes that were read from the disk at the start, and how many there are.
    pub(crate) loaded_bytes: (u64, u64),
    /// The running script, if other clients get BUSY errors because of it.
    pub(crate) busy_script: Option<(ScriptKind, Duration)>,
    pub(crate) clients: usize,
    pub(crate) certificate_expiry: Option<Expiry>,
    pub(crate) used_bytes: u64,
    /// Memory that waits to be written to disk, which does not count towards `maxmemory`.
    pub(crate) uncounted_bytes: u64,
    pub(crate) resident_bytes: u64,
    pub(crate) total_memory: system::TotalMemory,
    pub(crate) has_disk: bool,
    /// Why the log cannot be written, which makes the node refuse writes.
    pub(crate) log_failure: Option<String>,
    /// Why the disk cannot be written, although writes are accepted.
    pub(crate) disk_failure: Option<String>,
    pub(crate) has_snapshot_failed: bool,
    /// Free space of the file system, if it is known.
    pub(crate) free_bytes: Option<u64>,
    /// The folders with data that this node has given up.
    pub(crate) folders_aside: Vec<PathBuf>,
    /// Bytes that the next snapshot takes beside the present files.
    pub(crate) snapshot_bytes: u64,
    pub(crate) has_backup_failed: bool,
    /// When the last backup was completed, or was left out because there were no keys; otherwise 0.
    pub(crate) last_backup_s: u64,
    /// The other nodes; `None` without a `cluster-port`.
    pub(crate) cluster: Option<Status>,
    /// The recent health reports of the nodes, by node id. This node is among them, with id 0 if it
    /// has no `cluster-port`.
    pub(crate) reports: BTreeMap<NodeId, HealthReport>,
    /// The details in the nodes' health reports, and the last ones of members that are away.
    pub(crate) details: BTreeMap<NodeId, NodeStatistics>,
    /// The moves of slots, and why they have stalled. The board fills in both.
    pub(crate) moves: Vec<Move>,
    pub(crate) stall: Option<Stall>,
    /// Why connections to other nodes were refused, by address.
    pub(crate) refusals: BTreeMap<String, String>,
    pub(crate) consensus: Option<ConsensusStats>,
    /// Number of errors that clients got, by code.
    pub(crate) errors: BTreeMap<String, u64>,
    /// The latest conflicts with other nodes, the oldest first.
    pub(crate) conflicts: Vec<Conflict>,
    /// When the level of any key was last seen to change, or 0. The board fills this in.
    pub(crate) prefixes_changed_ms: UnixMs,
    pub(crate) recording: RecordingStatus,
    /// The memory of events and history.
    pub(crate) recording_memory: RecordingMemory,
    pub(crate) tokens: TokenStatistics,
    /// The counters of events.
    pub(crate) events: Vec<(Event, u64)>,
}

impl Facts {
    pub(crate) fn of(node: &Node, cluster: Option<Status>, measured: &Measured) -> Facts {
        let (config, disk) = (node.config(), node.disk());
        let snapshot = disk.map(|disk| disk.snapshots.get());
        let stats = |read: fn(&crate::DiskStats) -> u64| disk.map_or(0, |disk| read(&disk.stats));
        let (errors, memory) = (node.stats.errors().1, measured.memory());
        let (me, own) = (
            cluster.as_ref().map_or(NodeId::default(), |it| it.node),
            own_report(node, cluster.as_ref(), measured),
        );
        let mut details = measured.details.clone();
        details.extend(own.details.clone().map(|own| (me, own)));
        let consensus = node.consensus.as_ref().map(|consensus| consensus.stats());
        Facts {
            now_ms: wall_ms(),
            started_ms: node.started_ms,
            levels: node.levels_in_effect(),
            is_loading: node.is_loading(),
            is_isolated: node.is_isolated(),
            join_refusal: node.join_refusal(),
            loaded_bytes: (
                stats(|it| it.loaded_bytes.load(Relaxed)),
                stats(|it| it.loading_bytes.load(Relaxed)),
            ),
            busy_script: busy_script(node),
            clients: node.clients.len(),
            certificate_expiry: node.tls.expiry(),
            used_bytes: allocator::used_bytes(),
            uncounted_bytes: node.uncounted_bytes(),
            resident_bytes: memory.resident_bytes,
            total_memory: memory.total,
            has_disk: disk.is_some(),
            log_failure: disk.and_then(|disk| disk.refusal()),
            disk_failure: disk.and_then(|disk| disk.failure()),
            has_snapshot_failed: snapshot.is_some_and(|last| last.has_last_failed()),
            free_bytes: measured.free_bytes,
            folders_aside: measured.folders_aside.clone(),
            snapshot_bytes: snapshot.map_or(0, |last| last.bytes)
                + stats(|it| it.log_bytes.load(Relaxed)),
            has_backup_failed: node.has_backup_failed.load(Relaxed),
            last_backup_s: node
                .last_backup_s
                .load(Relaxed)
                .max(node.backup_unneeded_s.load(Relaxed)),
            reports: measured.reports.clone().into_iter().chain([(me, own)]).collect(),
            details,
            moves: Vec::new(),
            stall: None,
            refusals: node.cluster.as_ref().map_or_else(BTreeMap::new, |it| it.refusals()),
            conflicts: node.keyspace.claims.recent_conflicts(),
            prefixes_changed_ms: UnixMs::ZERO,
            recording: node.keyspace.recording.status.lock().clone(),
            recording_memory: node.keyspace.recording.memory(),
            tokens: node.tokens.statistics(),
            events: events(node, consensus.as_ref(), &errors),
            errors,
            cluster,
            consensus,
            config,
        }
    }

    /// Returns the age of the oldest write that a node has not confirmed, among the writes of this
    /// node and of the peers that answer.
    pub(crate) fn lag_ms(&self, node: NodeId) -> u64 {
        let peers = || self.cluster.iter().flat_map(|status| &status.peers);
        let answering = peers().filter(|peer| !is_away(peer));
        let reported =
            answering.filter_map(|peer| self.details.get(&peer.node)?.lags_ms.get(&node));
        let own = peers().filter(|peer| peer.node == node).map(|peer| peer.lag_ms);
        // The reports of the peers may be as late as their writes.
        let me = self.cluster.as_ref().filter(|status| status.node == node && !self.is_loading);
        let group = peers().filter(|peer| {
            peer.is_reached() && !is_away(peer) && me.is_some_and(|me| me.group == peer.group)
        });
        let lacked = group.map(|peer| {
            noticeable(peer.data_age_ms.saturating_sub(peer.last_contact_ms.unwrap_or(0)))
        });
        reported.copied().chain(own).chain(lacked).max().unwrap_or(0)
    }

    /// The health reports of this node and of the peers that answer.
    pub(crate) fn current_reports(&self) -> impl Iterator<Item = (Member<'_>, &HealthReport)> {
        let answering = self.members().filter(|member| !member.is_away);
        answering.filter_map(|member| Some((member, self.reports.get(&member.node)?)))
    }

    /// This node and then its peers; none without a `cluster-port`.
    pub(crate) fn members(&self) -> impl Iterator<Item = Member<'_>> {
        self.cluster.iter().flat_map(|status| {
            let Status { node, group, address, place, .. } = status;
            let own = Member { node: *node, group, address, region: &place.region, is_away: false };
            let peers = status.peers.iter().map(|peer| Member {
                node: peer.node,
                group: &peer.group,
                address: &peer.address,
                region: &peer.place.region,
                is_away: is_away(peer),
            });
            std::iter::once(own).chain(peers)
        })
    }

    /// The policy by which keys are evicted. Cluster nodes evict nothing.
    pub(crate) fn policy(&self) -> MaxmemoryPolicy {
        match self.config.cluster_port {
            0 => self.config.maxmemory_policy,
            _ => MaxmemoryPolicy::NoEviction,
        }
    }

    /// A node without peers that keeps its data on disk, in perfect order.
    #[cfg(test)]
    pub(crate) fn healthy() -> Facts {
        Facts {
            now_ms: UnixMs::ZERO,
            started_ms: UnixMs::ZERO,
            config: Arc::default(),
            levels: KeyLevels::default(),
            is_loading: false,
            is_isolated: false,
            join_refusal: None,
            loaded_bytes: (0, 0),
            busy_script: None,
            clients: 1,
            recording: RecordingStatus::default(),
            recording_memory: RecordingMemory::default(),
            tokens: TokenStatistics::default(),
            certificate_expiry: None,
            used_bytes: 1 << 20,
            uncounted_bytes: 0,
            resident_bytes: 1 << 20,
            total_memory: system::TotalMemory { bytes: 1 << 30, is_cgroup_limit: false },
            has_disk: true,
            log_failure: None,
            disk_failure: None,
            has_snapshot_failed: false,
            free_bytes: Some(1 << 40),
            folders_aside: Vec::new(),
            snapshot_bytes: 0,
            has_backup_failed: false,
            last_backup_s: 0,
            cluster: None,
            reports: BTreeMap::new(),
            details: BTreeMap::new(),
            moves: Vec::new(),
            stall: None,
            refusals: BTreeMap::new(),
            consensus: None,
            errors: BTreeMap::new(),
            conflicts: Vec::new(),
            prefixes_changed_ms: UnixMs::ZERO,
            events: Vec::new(),
        }
    }
}

/// The statistics that this node reports to its peers.
fn own_report(node: &Node, cluster: Option<&Status>, measured: &Measured) -> HealthReport {
    let answering = || cluster.iter().flat_map(|it| &it.peers).filter(|peer| !is_away(peer));
    let late = answering().filter(|peer| peer.lag_ms >= REPORTED_LAG_MS);
    let details = NodeStatistics {
        version: env!("CARGO_PKG_VERSION").to_owned(),
        keys: measured.keys.clone(),
        keys_pulled: cluster.map_or(0, |status| status.keys_pulled),
        last_backup_s: node.last_backup_s.load(Relaxed),
        lags_ms: late.map(|peer| (peer.node, peer.lag_ms)).collect(),
        remedy: None,
    };
    let config = node.config();
    HealthReport {
        commands_per_second: node.stats.rates().commands_per_second,
        memory_bytes: allocator::used_bytes(),
        memory_max_bytes: config.maxmemory_bytes,
        clients: node.clients.len() as u64,
        problem: None,
        data_age_ms: cluster.map(|status| noticeable(status.data_age_ms)),
        catch_up: node.catch_up(),
        regions: cluster.map(|status| measured.traffic.by_region(status)).unwrap_or_default(),
        relays: answering().filter_map(|peer| Some((peer.node, peer.relay?))).collect(),
        details: Some(details),
        settings: Some(SharedSettings {
            primary_prefixes: config.one_address.levels.primary.to_vec(),
            single_server_view: config.has_single_server_view(),
            users: measured.users.clone(),
            recording: changed_directives(&config),
        }),
        is_recorder: node.keyspace.recording.status.lock().is_recorder,
    }
}

fn busy_script(node: &Node) -> Option<(ScriptKind, Duration)> {
    let running = &node.scripts.running;
    Some((running.kind(), running.busy_for()?))
}

fn events(
    node: &Node,
    consensus: Option<&ConsensusStats>,
    errors: &BTreeMap<String, u64>,
) -> Vec<(Event, u64)> {
    let delayed = node.disk().map_or(0, |disk| disk.stats.delayed.load(Relaxed));
    vec![
        (Event::OutOfMemory, errors.get("OOM").copied().unwrap_or(0)),
        (Event::Eviction, node.keyspace.evicted_keys()),
        (Event::RefusedClient, node.stats.totals().refused_connections),
        (Event::SlowDisk, delayed),
        (Event::NoQuorum, consensus.map_or(0, |stats| stats.counts.no_quorum)),
        (Event::SlotsAsked, node.single_server.slots_asked.load(Relaxed)),
        (Event::ClusterWideSum, node.single_server.sums_asked.load(Relaxed)),
    ]
}
