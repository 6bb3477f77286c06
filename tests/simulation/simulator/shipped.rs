//! The settings that the server ships with, on hardware that works.

use super::plan::{Hardware, Setting};
use headcount_config::{AppendFsync, Config};

/// Most simulations run each command on its client's node, unless its key has a `primary-prefix`.
const LOCAL_KEYS: &str = "local-prefix * single-server-view no";

/// Returns the configuration with [`LOCAL_KEYS`] and these directives, of which each is a name and
/// a value.
pub fn config_of(directives: &str) -> Config {
    let words = [LOCAL_KEYS, directives].into_iter().flat_map(str::split_whitespace);
    let (mut config, words) = (Config::default(), Vec::from_iter(words));
    for directive in words.chunks(2) {
        config.apply(directive[0], &directive[1..]).expect("a directive");
    }
    config
}

impl Default for Hardware {
    fn default() -> Hardware {
        Hardware {
            counts_memory: true,
            bytes_per_ms: 100_000,
            write_ms: 0,
            merge_us_per_kb: 0,
            handshake_trips: 0,
            second_ms: 1_000,
        }
    }
}

impl Setting {
    /// Machines with logs, none of which runs yet, and the settings that `src/peer/settings.rs`
    /// derives from the directives.
    pub fn shipped(machines: usize, directives: &str, hardware: Hardware) -> Setting {
        let config = config_of(directives);
        Setting {
            nodes: 0,
            groups: vec![0; machines],
            regions: Vec::new(),
            far_ms: 0,
            skew_ms: vec![0; machines],
            start_ms: Vec::new(),
            delay_ms: (1, 1),
            buffer_bytes: 256 << 10,
            durable: true,
            snapshots_only: false,
            syncs_before_sending: config.appendfsync == AppendFsync::Always,
            has_redo: false,
            tick_ms: 5,
            snapshot_step_ms: 40,
            window_bytes: config.cluster_lag.window_bytes as usize,
            garbage_budget_bytes: config.cluster_lag.garbage_budget_bytes,
            has_tiny_pages: false,
            unsent_kept_ms: 1_000,
            sync_interval_ms: u64::from(config.cluster_sync_interval_s) * 1_000,
            forget_after_ms: match config.node_forget_after_s {
                0 => u64::MAX,
                seconds => u64::from(seconds) * 1_000,
            },
            max_stamp_ahead_ms: config.cluster_clocks.max_stamp_ahead_ms.into(),
            node_timeout_ms: config.cluster_node_timeout_ms.into(),
            settle_ms: 0,
            directives: directives.to_owned(),
            hardware: Some(hardware),
        }
    }
}
