//! The parsed configuration. See `table` for the documentation of the directives, which have the
//! same names.

use super::key_levels::KeyLevels;
use super::primary::PrimaryRules;
use super::recording::RecordingRules;
use core::net::IpAddr;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::PathBuf;

use super::backups::Backups;
use super::choice::{AppendFsync, LogFormat, LogLevel, MaxmemoryPolicy, Permission, Supervised};
use super::cluster::{Announce, MemberSettings};
use super::encodings::Encodings;
use super::events::EventClasses;
use super::http::Http;
use super::latency::{Latency, Slowlog};
use super::linearizable::Linearizable;
use super::once::Once;
use super::renaming::RenamedCommand;
use super::share::MemoryAmount;
use super::signals::OnSignals;
use super::syslog::SyslogSettings;
use super::tls::TlsSettings;
use super::users::UserSettings;

const MB: u64 = 1 << 20;
const GB: u64 = 1 << 30;

/// All settings of the server.
///
/// This is plain data, and the code that uses a setting decides when a change takes effect.
/// [`Config::default`] defines all default values, from which the example file and the
/// documentation are generated.
#[derive(Clone, Debug, PartialEq)]
pub struct Config {
    pub bind: Vec<BindAddress>,
    /// Local address for connections to peers, or `None` to let the system choose.
    pub bind_source_addr: Option<IpAddr>,
    /// TCP port, or 0 to disable TCP.
    pub port: u16,
    pub protected_mode: bool,
    pub tcp: Tcp,
    /// Maximum idle time of a client in seconds, or 0 for no limit.
    pub timeout_s: u32,
    pub unix_socket: UnixSocketSettings,
    pub tls: TlsSettings,
    pub http: Http,

    pub maxclients: u32,
    pub client_output_buffer_limit: BufferLimits,
    pub client_query_buffer_limit_bytes: u64,
    pub proto_max: ProtoMax,

    pub requirepass: Option<Vec<u8>>,
    pub renamed_commands: Vec<RenamedCommand>,
    pub users: UserSettings,
    pub enable: Enable,

    pub databases: u32,
    pub io_threads: u32,
    pub log: LogOutput,
    pub process: Process,
    pub syslog: SyslogSettings,
    pub shutdown_on: OnSignals,

    /// Memory limit in bytes, or 0 for no limit.
    pub maxmemory_bytes: u64,
    /// Memory limit for all clients together, where 0 means no limit.
    pub maxmemory_clients: MemoryAmount,
    pub maxmemory_policy: MaxmemoryPolicy,
    pub eviction: Eviction,
    pub once: Once,
    pub recording: RecordingRules,
    pub linearizable: Linearizable,
    pub one_address: OneAddress,

    pub background: BackgroundSettings,

    /// Port for other nodes, or 0 if the node is not in a cluster. The cluster settings below have
    /// no effect in that case.
    pub cluster_port: u16,
    /// Addresses of other nodes' cluster-ports, as `host:port`.
    pub cluster_peer: Vec<String>,
    pub cluster_announce: Announce,
    pub cluster_member: MemberSettings,
    /// Shared secret of the cluster, which may be empty. It must not appear in logs.
    pub cluster_secret: String,
    pub cluster_lag: LagLimits,
    pub cluster_sync_interval_s: u32,
    pub cluster_clocks: ClockLimits,
    pub cluster_node_timeout_ms: u32,
    pub node_forget_after_s: u32,

    pub appendfsync: AppendFsync,
    pub appendonly: bool,
    pub backups: Backups,
    pub redis_files: RedisFiles,
    pub dir: PathBuf,
    /// Conditions for automatic snapshots, of which any one is sufficient. `None` means that the
    /// configuration does not mention them; see [`Config::save_points`].
    pub save: Option<Vec<SavePoint>>,
    pub stop_writes_on_bgsave_error: bool,

    pub slowlog: Slowlog,
    /// Time after which a running script causes BUSY errors, in milliseconds. Scripts have no limit
    /// if this is 0 or negative.
    pub busy_reply_threshold_ms: i64,
    pub latency: Latency,
    pub notify_keyspace_events: EventClasses,
    /// Maximum number of keys tracked for client-side caching, or 0 for no limit.
    pub tracking_table_max_keys: u64,

    pub encodings: Encodings,

    pub inert: Inert,
}

/// Settings that have no effect, but are accepted from the files of Redis.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Inert {
    /// Values of directives. Only those that differ from the default are stored.
    pub values: BTreeMap<&'static str, Vec<u8>>,
    /// Names of settings for modules.
    pub(crate) module_settings: BTreeSet<String>,
}

/// Settings for clients that take a cluster for one server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OneAddress {
    pub levels: KeyLevels,
    pub rules: PrimaryRules,
    /// The directive's value. [`Config::has_single_server_view`] says whether it is in effect.
    pub single_server_view: bool,
    pub report_replica_role: bool,
    /// `sentinel-master-name`, in sorted order.
    pub sentinel_master_names: Vec<String>,
}

impl Default for OneAddress {
    fn default() -> OneAddress {
        OneAddress {
            levels: KeyLevels::default(),
            rules: PrimaryRules::default(),
            single_server_view: true,
            report_replica_role: false,
            sentinel_master_names: Vec::new(),
        }
    }
}

/// Limits of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProtoMax {
    pub bulk_len_bytes: u64,
    /// Maximum number of arguments.
    pub multibulk_len: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Tcp {
    /// Maximum number of connections that wait to be accepted.
    pub backlog: u32,
    /// Interval of keepalive probes in seconds, or 0 to disable them.
    pub keepalive_s: u32,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UnixSocketSettings {
    /// Path of the socket, or `None` for no socket.
    pub path: Option<PathBuf>,
    /// Mode of the socket, or 0 to leave it to the umask.
    pub permissions: u32,
}

/// Permissions for dangerous features.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Enable {
    pub debug_command: Permission,
    pub protected_configs: Permission,
}

impl Default for Enable {
    fn default() -> Enable {
        Enable { debug_command: Permission::No, protected_configs: Permission::No }
    }
}

/// Where and how messages are logged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogOutput {
    /// Path of the log file, or `None` for standard output.
    pub file: Option<PathBuf>,
    pub level: LogLevel,
    pub format: LogFormat,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Process {
    /// Whether the process detaches from the terminal.
    pub daemonize: bool,
    pub pidfile: Option<PathBuf>,
    pub supervised: Supervised,
    /// Warnings about the command line, which wait here until the log is open.
    pub flag_warnings: Vec<String>,
}

impl Default for Process {
    fn default() -> Process {
        Process {
            daemonize: false,
            pidfile: None,
            supervised: Supervised::No,
            flag_warnings: Vec::new(),
        }
    }
}

/// How the keys to evict are chosen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Eviction {
    /// Number of keys that are compared.
    pub samples: u32,
    /// How slowly the access frequency of a key increases, for the LFU policies.
    pub lfu_log_factor: u32,
    /// Minutes after which the access frequency of an idle key is decreased by one, or 0 for never.
    pub lfu_decay_minutes: u32,
}

impl Default for Eviction {
    fn default() -> Eviction {
        Eviction { samples: 5, lfu_log_factor: 10, lfu_decay_minutes: 1 }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BackgroundSettings {
    /// Effort spent on expired keys, from 1 to 10.
    pub active_expire_effort: u32,
    /// Rounds of background work per second, from 1 to 500.
    pub hz: u32,
    pub lazyfree_lazy: LazyFree,
}

impl Default for BackgroundSettings {
    fn default() -> BackgroundSettings {
        BackgroundSettings { active_expire_effort: 1, hz: 10, lazyfree_lazy: LazyFree::default() }
    }
}

/// Operations that free memory in a background thread.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LazyFree {
    pub(crate) eviction: bool,
    pub(crate) expire: bool,
    pub(crate) server_del: bool,
    pub user_del: bool,
    pub user_flush: bool,
}

/// Redis's default save points, which apply if the configuration has none and the log is disabled.
const DEFAULT_SAVE_POINTS: [SavePoint; 3] = [
    SavePoint { seconds: 3600, changes: 1 },
    SavePoint { seconds: 300, changes: 100 },
    SavePoint { seconds: 60, changes: 10_000 },
];

impl Config {
    /// Returns the save points that apply. If the configuration has none, these are Redis's
    /// defaults without a log, and none with a log, which already contains all writes.
    #[inline]
    pub fn save_points(&self) -> &[SavePoint] {
        match &self.save {
            Some(points) => points,
            None if self.appendonly => &[],
            None => &DEFAULT_SAVE_POINTS,
        }
    }

    /// Returns whether data is persisted, in a log or in snapshots.
    pub fn keeps_data(&self) -> bool {
        self.appendonly || !self.save_points().is_empty()
    }
}

/// A condition for an automatic snapshot: at least `changes` writes, and `seconds` since the last
/// one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SavePoint {
    pub seconds: u64,
    pub changes: u64,
}

/// An address or host name on which the server listens.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BindAddress {
    /// The address as written, without the leading `-`. `*` stands for every IPv4 address and `::*`
    /// for every IPv6 address.
    pub address: String,
    /// Whether the server starts even if the machine does not have this address.
    pub may_fail: bool,
}

impl BindAddress {
    /// Returns the address for the resolver, in which wildcards are replaced by `0.0.0.0` and `::`.
    pub fn host(&self) -> &str {
        match self.address.as_str() {
            "*" => "0.0.0.0",
            "::*" => "::",
            host => host,
        }
    }
}

/// Formats the address as in redis.conf.
impl fmt::Display for BindAddress {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}{}", if self.may_fail { "-" } else { "" }, self.address)
    }
}

/// Limits of a client's output buffer. A client that exceeds them is disconnected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BufferLimit {
    /// Size at which the client is disconnected immediately, or 0 for no limit.
    pub hard_bytes: u64,
    /// Size that the client may exceed for up to `soft_s` seconds, or 0 for no limit.
    pub soft_bytes: u64,
    pub soft_s: u32,
}

/// Output buffer limits of each class of clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BufferLimits {
    pub normal: BufferLimit,
    pub(crate) replica: BufferLimit,
    pub pubsub: BufferLimit,
}

impl Default for BufferLimits {
    /// Returns Redis's defaults, except that normal clients are limited too. Otherwise a single
    /// client that does not read its replies could use up the machine's memory.
    fn default() -> BufferLimits {
        BufferLimits {
            normal: BufferLimit { hard_bytes: GB, soft_bytes: 256 * MB, soft_s: 60 },
            replica: BufferLimit { hard_bytes: 256 * MB, soft_bytes: 64 * MB, soft_s: 60 },
            pubsub: BufferLimit { hard_bytes: 32 * MB, soft_bytes: 8 * MB, soft_s: 60 },
        }
    }
}

impl Default for Config {
    fn default() -> Config {
        Config {
            bind: default_bind(),
            bind_source_addr: None,
            port: 6379,
            protected_mode: true,
            tcp: Tcp { backlog: 511, keepalive_s: 300 },
            timeout_s: 0,
            unix_socket: UnixSocketSettings::default(),
            tls: TlsSettings::default(),
            http: Http::default(),
            maxclients: 10_000,
            client_output_buffer_limit: BufferLimits::default(),
            client_query_buffer_limit_bytes: GB,
            proto_max: ProtoMax { bulk_len_bytes: 512 * MB, multibulk_len: i32::MAX as u32 },
            requirepass: None,
            renamed_commands: Vec::new(),
            users: UserSettings::default(),
            enable: Enable::default(),
            databases: 16,
            io_threads: 0,
            log: LogOutput { file: None, level: LogLevel::Notice, format: LogFormat::Legacy },
            process: Process::default(),
            syslog: SyslogSettings::default(),
            shutdown_on: OnSignals::default(),
            maxmemory_bytes: 0,
            maxmemory_clients: MemoryAmount::Bytes(0),
            maxmemory_policy: MaxmemoryPolicy::NoEviction,
            eviction: Eviction::default(),
            once: Once::default(),
            recording: RecordingRules::default(),
            linearizable: Linearizable::default(),
            one_address: OneAddress::default(),
            background: BackgroundSettings::default(),
            cluster_port: 0,
            cluster_peer: Vec::new(),
            cluster_announce: Announce::default(),
            cluster_member: MemberSettings::default(),
            cluster_secret: String::new(),
            cluster_lag: LagLimits::default(),
            cluster_sync_interval_s: 10,
            cluster_clocks: ClockLimits { max_stamp_ahead_ms: 60_000, warning_ms: 500 },
            cluster_node_timeout_ms: 5000,
            node_forget_after_s: 0,
            appendfsync: AppendFsync::EverySec,
            appendonly: true,
            backups: Backups::default(),
            redis_files: RedisFiles::default(),
            dir: PathBuf::from("./data"),
            save: None,
            stop_writes_on_bgsave_error: true,
            slowlog: Slowlog::default(),
            busy_reply_threshold_ms: 5000,
            latency: Latency::default(),
            notify_keyspace_events: EventClasses::NONE,
            tracking_table_max_keys: 1_000_000,
            encodings: Encodings::default(),
            inert: Inert::default(),
        }
    }
}

/// How much a node keeps for nodes that lag, are away or are gone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LagLimits {
    pub window_bytes: u64,
    pub garbage_budget_bytes: u64,
    pub folds_writers: bool,
}

impl Default for LagLimits {
    fn default() -> LagLimits {
        LagLimits { window_bytes: 64 * MB, garbage_budget_bytes: 16 * MB, folds_writers: true }
    }
}

/// How far the clocks of nodes may differ.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClockLimits {
    pub max_stamp_ahead_ms: u32,
    pub warning_ms: u32,
}

/// Settings for data files of Redis in `dir`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RedisFiles {
    pub dbfilename: PathBuf,
    /// Whether a server without data of its own imports these files.
    pub are_imported: bool,
    /// Whether snapshots keep the file `dbfilename` up to date.
    pub are_exported: bool,
}

impl Default for RedisFiles {
    fn default() -> RedisFiles {
        RedisFiles { dbfilename: PathBuf::from("dump.rdb"), are_imported: true, are_exported: true }
    }
}

/// Returns the loopback addresses. The IPv6 one is optional, because not every machine has it.
pub(super) fn default_bind() -> Vec<BindAddress> {
    vec![
        BindAddress { address: "127.0.0.1".to_owned(), may_fail: false },
        BindAddress { address: "::1".to_owned(), may_fail: true },
    ]
}
