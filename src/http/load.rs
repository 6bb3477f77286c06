//! The load of the server between two moments.

use headcount_base::Latencies;
use headcount_node::Node;
use headcount_node::clock::unix_ms;
use headcount_store::allocator;
use headcount_system as system;
use serde_json::{Value, json};
use std::time::Instant;

/// Counts since the start of the server. CONFIG RESETSTAT may set them back.
#[derive(Clone, Default)]
pub(crate) struct LoadCounters {
    at: Option<Instant>,
    commands: u64,
    errors: u64,
    hits: u64,
    misses: u64,
    cpu_s: f64,
    latencies: Latencies,
    clients: usize,
}

/// The server's activity in an interval, and its state at the end of the interval.
#[derive(Clone)]
pub(crate) struct Load {
    /// The end of the interval, in Unix milliseconds.
    pub(crate) time_ms: u64,
    pub(crate) commands_per_second: u64,
    errors_per_second: f64,
    /// CPU seconds per second.
    cpu: f64,
    p50_us: f64,
    p99_us: f64,
    hits: u64,
    misses: u64,
    memory_bytes: u64,
    clients: usize,
}

impl LoadCounters {
    pub(crate) fn of(node: &Node) -> LoadCounters {
        let (totals, cpu) = (node.stats.totals(), system::cpu_times());
        let mut latencies = Latencies::default();
        for command in node.stats.commands() {
            latencies.0.iter_mut().zip(&command.latencies.0).for_each(|(sum, it)| *sum += it);
        }
        LoadCounters {
            at: Some(Instant::now()),
            commands: totals.calls,
            errors: node.stats.errors().0,
            hits: totals.hits,
            misses: totals.misses,
            cpu_s: cpu.user_s + cpu.system_s,
            latencies,
            clients: node.clients.len(),
        }
    }
}

impl Load {
    /// Computes the load from the totals at two moments, of which the second is now.
    pub(crate) fn between(before: &LoadCounters, now: &LoadCounters) -> Load {
        let elapsed = now.at.zip(before.at).map(|(now, before)| now.duration_since(before));
        let seconds = elapsed.map_or(1.0, |elapsed| elapsed.as_secs_f64().max(0.001));
        let mut latencies = now.latencies;
        for (count, before) in latencies.0.iter_mut().zip(&before.latencies.0) {
            *count = count.saturating_sub(*before);
        }
        Load {
            time_ms: unix_ms(),
            commands_per_second: (now.commands.saturating_sub(before.commands) as f64 / seconds)
                .round() as u64,
            errors_per_second: now.errors.saturating_sub(before.errors) as f64 / seconds,
            cpu: (now.cpu_s - before.cpu_s).max(0.0) / seconds,
            p50_us: latencies.percentile_us(50.0),
            p99_us: latencies.percentile_us(99.0),
            hits: now.hits.saturating_sub(before.hits),
            misses: now.misses.saturating_sub(before.misses),
            memory_bytes: allocator::used_bytes(),
            clients: now.clients,
        }
    }

    pub(crate) fn to_json(&self) -> Value {
        let rounded = |value: f64| (value * 1000.0).round() / 1000.0;
        json!({
            "time_ms": self.time_ms,
            "commands": self.commands_per_second,
            "errors": rounded(self.errors_per_second),
            "cpu": rounded(self.cpu),
            "p50_us": self.p50_us,
            "p99_us": self.p99_us,
            "hits": self.hits,
            "misses": self.misses,
            "memory": self.memory_bytes,
            "clients": self.clients,
        })
    }
}
