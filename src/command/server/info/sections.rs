//! The short sections of INFO.

use super::report::{InfoReport, InfoValue};
use crate::Call;
use headcount_config::Config;
use headcount_node::clients::flag;
use headcount_node::{Node, REDIS_VERSION, clock};
use headcount_system as system;
use std::sync::LazyLock;
use std::sync::atomic::Ordering::Relaxed;

const SECONDS_PER_DAY: u64 = 86_400;

static EXECUTABLE: LazyLock<String> = LazyLock::new(|| path_text(std::env::current_exe().ok()));

pub(crate) fn server(node: &Node, report: &mut InfoReport) {
    let config = node.config();
    let uptime_s = node.uptime_seconds();
    let now = clock::since_epoch();
    report.field("redis_version", REDIS_VERSION);
    report.field("headcount_version", env!("CARGO_PKG_VERSION"));
    report.field("redis_git_sha1", "00000000");
    report.field("redis_git_dirty", 0);
    report.field("redis_build_id", "0");
    report.field("redis_mode", config.cluster_member.mode());
    report.field("os", system::description());
    report.field("arch_bits", usize::BITS);
    report.field("monotonic_clock", "POSIX clock_gettime");
    report.field("multiplexing_api", "tokio");
    report.field("process_id", std::process::id());
    report.field("process_supervised", "no");
    report.field("run_id", node.run_id.clone());
    let port = if config.port == 0 { config.tls.port } else { config.port };
    report.field("tcp_port", port);
    report.field("server_time_usec", now.as_micros());
    report.field("uptime_in_seconds", uptime_s);
    report.field("uptime_in_days", uptime_s / SECONDS_PER_DAY);
    report.field("hz", config.background.hz);
    report.field("configured_hz", config.background.hz);
    report.field("lru_clock", now.as_secs() & 0xff_ffff);
    report.field("executable", EXECUTABLE.as_str());
    report.field("config_file", path_text(node.config_file.clone()));
    report.field("io_threads_active", config.io_threads != 1);
    report.field("availability_zone", config.cluster_member.zone());
    for (number, listener) in listeners(&config).into_iter().enumerate() {
        report.field(format!("listener{number}"), listener);
    }
}

/// Returns the sockets on which the server listens, in Redis's format.
fn listeners(config: &Config) -> Vec<String> {
    let mut listeners = Vec::new();
    let binds: String = config.bind.iter().map(|bind| format!(",bind={bind}")).collect();
    for (name, port) in [("tcp", config.port), ("tls", config.tls.port)] {
        if port != 0 {
            listeners.push(format!("name={name}{binds},port={port}"));
        }
    }
    listeners.extend(
        config.unix_socket.path.iter().map(|path| format!("name=unix,bind={}", path.display())),
    );
    listeners
}

fn path_text(path: Option<std::path::PathBuf>) -> String {
    path.map(|path| path.display().to_string()).unwrap_or_default()
}

pub(crate) fn clients(node: &Node, report: &mut InfoReport) {
    let clients = node.clients.all();
    let most = |bytes: fn(&headcount_node::ClientHandle) -> usize| {
        clients.iter().map(|client| bytes(client)).max().unwrap_or(0)
    };
    let blocked = clients.iter().filter(|client| client.has(flag::BLOCKED)).count();
    report.field("connected_clients", node.clients.len());
    report.field("cluster_connections", 0);
    report.field("maxclients", node.config().maxclients);
    report.field(
        "client_recent_max_input_buffer",
        most(|client| client.activity.query_bytes.load(Relaxed)),
    );
    report.field(
        "client_recent_max_output_buffer",
        most(|client| client.activity.output_bytes.load(Relaxed)),
    );
    report.field("blocked_clients", blocked);
    report.field("tracking_clients", node.tracking.clients());
    report.field("pubsub_clients", node.pubsub.clients());
    report.constant(
        0,
        &["clients_in_timeout_table", "total_blocking_keys", "total_blocking_keys_on_nokey"],
    );
}

pub(crate) fn cpu(_node: &Node, report: &mut InfoReport) {
    let times = system::cpu_times();
    report.field("used_cpu_sys", InfoValue::Decimal { number: times.system_s, places: 6 });
    report.field("used_cpu_user", InfoValue::Decimal { number: times.user_s, places: 6 });
    report.constant("0.000000", &["used_cpu_sys_children", "used_cpu_user_children"]);
}

/// Cluster mode is enabled if the node redirects clients. A `cluster-port` alone does not enable
/// it.
pub(crate) fn cluster(node: &Node, report: &mut InfoReport) {
    report.field("cluster_enabled", node.config().cluster_member.redirects);
}

pub(crate) fn keyspace(call: &Call<'_, '_>, report: &mut InfoReport) {
    for database in &call.keys.listing().stats().databases {
        let parts = vec![
            ("keys", database.keys.into()),
            ("expires", database.with_deadline.into()),
            ("avg_ttl", database.average_ttl_ms.into()),
        ];
        report.field(format!("db{}", database.db), InfoValue::Parts(parts));
    }
}
