//! The node: the state that all connections of a server share. [`Node`] holds one of each part.
//!
//! | folder | contents |
//! |---|---|
//! | `clients` | connected clients, their users and inboxes, and the limits that apply to them |
//! | `pubsub`, `tracking` | messages to clients: channels, keyspace events, invalidations |
//! | `single_server` | `single-server-view`: extends these and the script cache to the cluster |
//! | `scripts` | cached scripts and functions, and the one that is running |
//! | `cluster`, `disk` | what clients share with the threads of peers, consensus and the disk |
//! | `stats` | statistics for INFO, SLOWLOG, LATENCY and HOTKEYS |
//! | `health` | the problems of the node and its cluster |
//! | `lifecycle` | the current configuration, its changes, and the shutdown |
#![warn(unreachable_pub)]

pub mod clients;
pub mod clock;
mod cluster;
mod disk;
pub mod health;
mod lifecycle;
pub mod paths;
mod pubsub;
mod ready_tasks;
pub mod scripts;
mod single_server;
pub mod stats;
mod tracking;

pub use clients::access::{Access, Account, FileDigests, Followed};
pub use clients::flag as client_flag;
pub use clients::internal::{InternalClient, InternalConnector};
pub(crate) use clients::log_limit::LogLimits;
pub(crate) use clients::monitors::Monitors;
pub(crate) use clients::pause::Pause;
pub use clients::pause::PauseMode;
pub(crate) use clients::pops::PopVerdicts;
pub(crate) use clients::tokens::TokenCount;
pub use clients::tokens::{TokenLimit, TokenStatistics};
pub use clients::{ClientHandle, Clients, NewClient, Unblock};
pub use cluster::Cluster;
pub use cluster::addresses::{AddressBook, PeerSource};
pub use cluster::confirmed::Confirmation;
pub use cluster::consensus::{
    Consensus, ConsensusStats, RequestedMembershipChange, RequestedPage, SubmittedOperations,
};
pub use cluster::directory::{Listing, Listings, Preference, Presence};
pub use cluster::meetings::Met;
pub use cluster::outcomes::{DirectSender, OutcomeRelay};
pub use cluster::role::reported_primary;
pub use cluster::sentinel::{SentinelState, is_sentinel_event};
pub use disk::Disk;
pub(crate) use disk::DiskStats;
pub use disk::snapshots::Snapshots;
pub use lifecycle::config_cell::CachedConfig;
pub(crate) use lifecycle::config_cell::ConfigCell;
pub use lifecycle::reconfigure::{CannotListen, Reconfigure};
pub(crate) use lifecycle::shutdown::Shutdown;
pub use lifecycle::shutdown::ShutdownRequest;
pub use pubsub::Space;
pub(crate) use pubsub::{PubSub, Subscriptions};
pub use ready_tasks::yield_to_ready_tasks;
pub(crate) use scripts::ScriptKind;
pub use scripts::{NotKilled, Scripts};
pub use single_server::{Receipts, SingleServerView};
pub(crate) use stats::Stats;
pub use stats::ThreadStats;
pub(crate) use stats::hot_keys::HotKeys;
pub use stats::hot_keys::{Cost, HotKeysOptions, HotKeysReport};
pub(crate) use stats::latency::LatencyMonitor;
pub use stats::memory::MemoryStats;
pub(crate) use stats::slowlog::SlowLog;
pub(crate) use stats::timers::TimerStats;
pub(crate) use tracking::Tracking;
pub use tracking::{Overlap, Remember, TrackingOptions};

use headcount_base::UnixMs;
use headcount_config::Config;
use headcount_net::Tls;
use headcount_replication::DrainProgress;
use headcount_store::{CountedMemory, Keyspace, Room};
use pubsub::notify::Notifier;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, OnceLock};
use std::time::Instant;

/// The version of Redis that this server emulates. Clients read it from HELLO and INFO.
pub const REDIS_VERSION: &str = "7.4.0";

/// Writes the data of a node as an RDB file of this name, or returns why that failed.
pub type SaveRdb = fn(&Arc<Node>, &Path) -> Result<(), String>;

/// Everything that the connections of one server share.
pub struct Node {
    /// The current configuration.
    pub config: Arc<ConfigCell>,
    /// The configuration file that the server was started with. CONFIG REWRITE writes to it.
    pub config_file: Option<PathBuf>,
    pub keyspace: Keyspace,
    /// Replication with peers; `None` if the node has no `cluster-port`.
    pub cluster: Option<Arc<Cluster>>,
    /// See [`Node::disk`].
    disk: OnceLock<Arc<Disk>>,
    /// Consensus on linearizable keys; `None` if there is no `linearizable-prefix`.
    pub consensus: Option<Arc<Consensus>>,
    /// Certificates and settings for connections that use TLS.
    pub tls: Tls,
    /// The users of the ACL.
    pub access: Access,
    pub clients: Arc<Clients>,
    pub stats: Stats,
    pub timer_stats: TimerStats,
    /// Raised by requests and by data from peers. Without it, the timers run only once a second.
    pub activity: headcount_store::WriteSignal,
    /// The problems of the node and its cluster.
    pub health: health::Board,
    pub slowlog: SlowLog,
    /// Rate limits for the log messages that unauthenticated connections cause.
    pub log_limits: LogLimits,
    /// Latencies of slow events, for LATENCY.
    pub latency: LatencyMonitor,
    /// Keys that take most time and bytes, for HOTKEYS.
    pub hot_keys: HotKeys,
    /// Clients in MONITOR mode.
    pub monitors: Monitors,
    pub pubsub: Arc<PubSub>,
    /// Client-side caching.
    pub tracking: Arc<Tracking>,
    /// The state of `single-server-view`.
    pub single_server: Arc<SingleServerView>,
    /// Held by the thread that serves blocked clients, so that keys are served in the order in
    /// which they have changed. It is taken after the script lock, and before any key.
    pub serving_blocked: parking_lot::Mutex<()>,
    pub pops: PopVerdicts,
    /// CLIENT PAUSE.
    pub pause: Pause,
    /// Cached scripts, function libraries, and the running script.
    pub scripts: Scripts,
    /// What Sentinel clients have asked for, and have been told.
    pub sentinel: SentinelState,
    /// Where peers are reached while their host names are out of date.
    pub peer_addresses: parking_lot::Mutex<AddressBook>,
    pub shutdown: Shutdown,
    /// The number of idempotency tokens that ONCE has stored.
    pub tokens: TokenCount,
    /// The server around the node, which applies configuration changes to sockets and the log.
    server: OnceLock<Box<dyn Reconfigure>>,
    /// Whether timers remove expired keys (DEBUG SET-ACTIVE-EXPIRE). Reads always hide them.
    pub active_expiry: AtomicBool,
    /// When the last scheduled backup was complete, in Unix seconds; 0 if there is none.
    pub last_backup_s: AtomicU64,
    /// When a scheduled backup was last left out because there were no keys, in Unix seconds.
    pub backup_unneeded_s: AtomicU64,
    /// Writes the data as an RDB file, for `export-redis-data`. The program sets it, because the
    /// exporter belongs to a higher layer.
    pub save_rdb: Option<SaveRdb>,
    /// Whether the last scheduled backup has failed.
    pub has_backup_failed: AtomicBool,
    /// Whether the start still imports the data files of another server, or searches the data for
    /// keys that a new `linearizable-prefix` would hide.
    pub is_importing: AtomicBool,
    /// Whether timers neither remove keys nor close clients (DEBUG PAUSE-CRON).
    pub are_timers_paused: AtomicBool,
    /// When the server started, on the monotonic clock.
    pub(crate) started: Instant,
    /// When the server started, in Unix milliseconds.
    pub started_ms: UnixMs,
    /// Allocated bytes before the first client connected.
    startup_bytes: u64,
    /// A random id of 40 hexadecimal digits, new at every start.
    pub run_id: String,
}

fn configure_new_keyspace(keyspace: &Keyspace, config: &Config) {
    keyspace.observed.select_events(config.notify_keyspace_events);
    keyspace.recording.configure(config);
    keyspace.access_clock.configure(config);
}

impl Node {
    /// Creates a node without connections. `commands` is the length of the command registry, which
    /// determines the size of the statistics.
    pub fn new(config: Config, keyspace: Keyspace, commands: usize) -> Node {
        let scripts = Scripts::new(keyspace.locks.overrun());
        let access = Access::new(config.requirepass.as_deref());
        configure_new_keyspace(&keyspace, &config);
        let (config, pubsub) = (Arc::new(ConfigCell::new(config)), Arc::new(PubSub::default()));
        let stats = Stats::new(commands);
        stats.track_latencies(config.get().latency.tracking);
        let (clients, single_server) = <(Arc<Clients>, Arc<SingleServerView>)>::default();
        let tracking =
            Arc::new(Tracking::new(config.clone(), clients.clone(), single_server.clone()));
        keyspace.observed.set_observer(Notifier {
            config: config.clone(),
            pubsub: pubsub.clone(),
            tracking: tracking.clone(),
            single_server: single_server.clone(),
        });
        Node {
            access,
            config,
            config_file: None,
            keyspace,
            cluster: None,
            peer_addresses: parking_lot::Mutex::default(),
            disk: OnceLock::new(),
            consensus: None,
            tls: Tls::default(),
            clients,
            stats,
            timer_stats: TimerStats::default(),
            activity: Default::default(),
            health: health::Board::default(),
            slowlog: SlowLog::default(),
            log_limits: LogLimits::default(),
            latency: LatencyMonitor::default(),
            hot_keys: HotKeys::default(),
            monitors: Monitors::default(),
            pubsub,
            tracking,
            single_server,
            serving_blocked: parking_lot::Mutex::default(),
            pops: PopVerdicts::default(),
            pause: Pause::default(),
            scripts,
            sentinel: SentinelState::default(),
            shutdown: Shutdown::default(),
            tokens: TokenCount::default(),
            server: OnceLock::new(),
            active_expiry: AtomicBool::new(true),
            last_backup_s: AtomicU64::new(0),
            backup_unneeded_s: AtomicU64::new(0),
            save_rdb: None,
            has_backup_failed: AtomicBool::new(false),
            is_importing: AtomicBool::new(false),
            are_timers_paused: AtomicBool::new(false),
            started: Instant::now(),
            started_ms: clock::wall_ms(),
            startup_bytes: headcount_store::allocator::used_bytes(),
            run_id: random_hex_40(),
        }
    }

    /// The state of the log and snapshots; `None` while the node keeps its data in memory only.
    /// CONFIG SET can turn persistence on later.
    #[inline]
    pub fn disk(&self) -> Option<&Arc<Disk>> {
        self.disk.get()
    }

    /// Turns persistence on. If the node has a disk already, `disk` is ignored.
    pub fn set_disk(&self, disk: Arc<Disk>) {
        self.disk.get_or_init(|| disk);
    }

    /// Ends client-side caching for this client, so that it receives no more invalidations.
    pub fn stop_tracking(&self, client: &ClientHandle) {
        if client.has(client_flag::TRACKING) {
            self.tracking.end(client, |on| self.keyspace.observed.report_changes(on));
            self.announce_tracking(client);
        }
    }

    /// CLIENT PAUSE: commands selected by `mode` wait until `until_ms` (Unix milliseconds), and no
    /// key expires or is evicted.
    pub fn pause_clients(&self, mode: PauseMode, until_ms: u64, now_ms: u64) {
        self.pause.begin(mode, until_ms, now_ms);
        if let Some((_, until_ms)) = self.pause.active(now_ms) {
            self.keyspace.sweep.pause_until(until_ms);
        }
    }

    /// CLIENT UNPAUSE: ends the pause, and lets keys expire again.
    pub fn unpause_clients(&self) {
        self.keyspace.sweep.pause_until(0);
        self.pause.end();
    }

    /// The current configuration. Serving threads use a [`CachedConfig`] instead, which is cheaper.
    #[inline]
    pub fn config(&self) -> Arc<Config> {
        self.config.get()
    }

    /// Whether protected mode refuses a client: it is on another machine, and the default user
    /// needs no password.
    pub fn is_protected_from(&self, client: SocketAddr) -> bool {
        self.config().protected_mode
            && !client.ip().to_canonical().is_loopback()
            && self.access.default_account().user().needs_no_password()
    }

    /// Whether the data is still being loaded from the disk or from peers. Clients are answered
    /// `-LOADING` until then.
    #[inline]
    pub fn is_loading(&self) -> bool {
        self.is_importing.load(Relaxed) || self.lacks_data()
    }

    /// Whether the data of this node's disk, or that of its peers, has yet to arrive.
    #[inline]
    pub fn lacks_data(&self) -> bool {
        self.disk().is_some_and(|disk| disk.is_loading())
            || self.cluster.as_ref().is_some_and(|cluster| !cluster.readiness.is_ready())
    }

    /// How far the node has come with fetching data from its peers, while it is loading.
    pub fn catch_up(&self) -> Option<headcount_replication::CatchUp> {
        self.cluster.as_ref()?.readiness.catch_up()
    }

    /// The members for which more deleted and expired data waits than the budget allows.
    pub fn garbage_waits_for(&self) -> Vec<headcount_base::NodeId> {
        self.cluster
            .as_ref()
            .map(|cluster| cluster.readiness.garbage_waits_for())
            .unwrap_or_default()
    }

    /// Why this new node cannot join its cluster, while it is loading for that reason.
    pub fn join_refusal(&self) -> Option<String> {
        self.cluster.as_ref()?.readiness.refusal()
    }

    /// Whether this node is new, and has not got the data of any of its peers. It may serve
    /// clients, but is not ready for them.
    pub fn is_isolated(&self) -> bool {
        self.cluster.as_ref().is_some_and(|cluster| cluster.readiness.is_isolated())
    }

    /// Whether this node has a vote on linearizable keys.
    pub fn is_linearizable_voter(&self) -> bool {
        self.consensus.as_ref().is_some_and(|consensus| consensus.stats().is_voter)
    }

    /// Whether the data is still being read from the disk, or imported.
    #[inline]
    pub fn is_reading(&self) -> bool {
        self.is_importing.load(Relaxed) && self.cluster.is_none()
            || self.disk().is_some_and(|disk| disk.is_loading())
    }

    /// Calls `Evictor::make_room`, without counting the records that wait for the disk. Nothing is
    /// evicted while the node reads its files, because that takes memory for a while.
    pub fn make_room(&self, config: &Config, now_ms: u64, is_needed: bool) -> Room {
        if self.disk().is_some_and(|disk| disk.is_loading()) {
            return Room::Enough;
        }
        self.keyspace.evictor().make_room(config, || self.counted_memory(), now_ms, is_needed)
    }

    /// Whether memory use is above `maxmemory`, and eviction has found no key. This evicts nothing.
    pub fn is_out_of_memory(&self) -> bool {
        let config = self.config();
        config.maxmemory_bytes != 0
            && self.keyspace.evictor().is_exhausted(&config, self.counted_memory().bytes)
    }

    /// The memory that counts towards `maxmemory`.
    #[inline]
    pub fn counted_memory(&self) -> CountedMemory {
        let counted_bytes = || {
            // A buffer that is freed meanwhile is in the first size, and so never counts.
            let uncounted_bytes = self.uncounted_bytes();
            headcount_store::allocator::used_bytes().saturating_sub(uncounted_bytes)
        };
        match self.progress() {
            Some(progress) => progress.copies.measure(counted_bytes),
            None => CountedMemory { bytes: counted_bytes(), is_current: true },
        }
    }

    /// Memory of the records that wait to be written to disk, in bytes.
    #[inline]
    pub fn log_buffer_bytes(&self) -> u64 {
        self.disk().map_or(0, |disk| {
            disk.stats.buffer_bytes.load(Relaxed)
                + disk.stats.snapshot_buffer_bytes.load(Relaxed)
                + disk.cluster.progress.buffer_bytes()
                + self.keyspace.removals.unlogged_bytes()
        })
    }

    /// The memory that does not count towards `maxmemory`, because it only waits to be written to
    /// the log or a backup, or confirmed by peers.
    pub fn uncounted_bytes(&self) -> u64 {
        self.log_buffer_bytes()
            + self.progress().map_or(0, DrainProgress::window_bytes)
            + self.keyspace.moments.copied_bytes()
    }

    /// How far this node's writes are drained, durable, and confirmed by peers; `None` if the node
    /// has neither peers nor a disk.
    #[inline]
    pub fn progress(&self) -> Option<&DrainProgress> {
        Some(&self.engine()?.progress)
    }

    /// Number of changes since the start, by clients, peers and garbage collection. Save points
    /// count them.
    pub fn changes(&self) -> u64 {
        let merged = self.progress().map_or(0, DrainProgress::merged);
        self.stats.changes() + merged + self.keyspace.collector().gc_changes()
    }

    /// The replication engine; `None` if the node has neither peers nor a disk.
    pub fn engine(&self) -> Option<&Cluster> {
        let of_disk = self.disk().map(|disk| &disk.cluster);
        of_disk.or(self.cluster.as_ref()).map(Arc::as_ref)
    }

    pub fn uptime_seconds(&self) -> u64 {
        self.started.elapsed().as_secs()
    }
}

/// A random id in the format of Redis's run ids: 40 hexadecimal digits.
fn random_hex_40() -> String {
    let bytes: [u8; 20] = rand::random();
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use headcount_base::Replica;
    use headcount_store::ChangeHistory;

    #[test]
    fn protected_mode_keeps_other_machines_out() {
        let node = |protected_mode, password: Option<&[u8]>| {
            let requirepass = password.map(<[u8]>::to_vec);
            let config = Config { protected_mode, requirepass, ..Config::default() };
            let me = Replica { node: 1, epoch: 1 };
            Node::new(config, Keyspace::new(1, me, ChangeHistory::None, 0), 1)
        };
        let is_refused = |node: &Node, peer: &str| node.is_protected_from(peer.parse().unwrap());
        let protected = node(true, None);
        assert!(is_refused(&protected, "10.0.0.1:1234"));
        assert!(is_refused(&protected, "[2001:db8::1]:1234"));
        assert!(!is_refused(&protected, "127.0.0.1:1234"));
        assert!(!is_refused(&protected, "[::1]:1234"));
        assert!(!is_refused(&protected, "[::ffff:127.0.0.1]:1234"));
        assert!(!is_refused(&node(true, Some(b"secret")), "10.0.0.1:1234"));
        assert!(!is_refused(&node(false, None), "10.0.0.1:1234"));
    }
}
