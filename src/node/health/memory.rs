//! Problems with memory.

use super::board::Check;
use super::facts::Facts;
use super::rises::{Event, Rises};
use super::text::size;
use super::{Problem, Severity};
use headcount_config::MaxmemoryPolicy;
use headcount_system::TotalMemory;

pub(crate) const CHECKS: &[Check] = &[full, evicting, nearly_full, machine_full];

/// Time after a refused write for which memory counts as full. It may be below the limit again for
/// a moment, because a key has expired.
const REFUSED_MS: u64 = 15_000;
const EVICTED_MS: u64 = 60_000;

/// Memory that counts towards the limit, and the limit, if there is one.
fn use_and_limit(facts: &Facts) -> Option<(u64, u64)> {
    let used_bytes = facts.used_bytes.saturating_sub(facts.uncounted_bytes);
    let limit_bytes = facts.config.maxmemory_bytes;
    (limit_bytes > 0).then_some((used_bytes, limit_bytes))
}

/// The command that sets the limit to 1.5 times the larger of both sizes, in full megabytes.
fn raise(used_bytes: u64, limit_bytes: u64) -> String {
    let bytes = used_bytes.max(limit_bytes);
    format!("CONFIG SET maxmemory {}mb", (bytes.saturating_mul(3) >> 21).max(1))
}

fn full(facts: &Facts, rises: &Rises) -> Option<Problem> {
    let (used_bytes, limit_bytes) = use_and_limit(facts)?;
    let refused = rises.recent(Event::OutOfMemory, REFUSED_MS, facts.now_ms);
    let is_over = used_bytes > limit_bytes && facts.policy() == MaxmemoryPolicy::NoEviction;
    if !is_over && refused.is_none() {
        return None;
    }
    let title = format!("Writes are refused: memory is full ({})", size(limit_bytes));
    let problem = Problem::new(Severity::Critical, "memory-full", title)
        .effect("Commands that need memory get OOM errors. Reads and deletions work.")
        .advice(match facts.config.cluster_port {
            0 => "Raise maxmemory, delete keys, or choose a maxmemory-policy that evicts some.",
            _ => "Raise maxmemory on each node, or delete keys. Cluster nodes evict nothing.",
        })
        .command(raise(used_bytes, limit_bytes));
    Some(match refused {
        Some(refused) => problem.since(refused.first_ms),
        None => problem,
    })
}

fn evicting(facts: &Facts, rises: &Rises) -> Option<Problem> {
    let (used_bytes, limit_bytes) = use_and_limit(facts)?;
    let evicted = rises.recent(Event::Eviction, EVICTED_MS, facts.now_ms)?;
    let title = format!("Keys are evicted: memory is full ({})", size(limit_bytes));
    let policy = facts.policy().name();
    Some(
        Problem::new(Severity::Warning, "evicting", title)
            .effect(format!("Counts in evicted keys are lost. The policy {policy} chooses them."))
            .advice("Raise maxmemory, unless this node is a cache that may lose keys.")
            .command(raise(used_bytes, limit_bytes))
            .since(evicted.first_ms),
    )
}

fn nearly_full(facts: &Facts, rises: &Rises) -> Option<Problem> {
    let (used_bytes, limit_bytes) = use_and_limit(facts)?;
    let evicts = facts.policy() != MaxmemoryPolicy::NoEviction;
    let is_told = full(facts, rises).is_some() || evicts;
    if is_told || used_bytes < limit_bytes / 10 * 9 {
        return None;
    }
    let title = format!("Memory is nearly full: {} of {}", size(used_bytes), size(limit_bytes));
    Some(
        Problem::new(Severity::Warning, "memory-nearly-full", title)
            .effect("At the limit, commands that need memory are refused.")
            .advice("Raise maxmemory, or delete keys.")
            .command(raise(used_bytes, limit_bytes)),
    )
}

fn machine_full(facts: &Facts, _: &Rises) -> Option<Problem> {
    let TotalMemory { bytes: total_bytes, is_cgroup_limit } = facts.total_memory;
    if total_bytes == 0 || facts.resident_bytes < total_bytes / 10 * 9 {
        return None;
    }
    let (resident, total) = (size(facts.resident_bytes), size(total_bytes));
    let title = match is_cgroup_limit {
        true => format!(
            "This node uses {resident} of the {total} that its container or service may use"
        ),
        false => format!("This node uses {resident} of the machine's {total} of memory"),
    };
    let problem = Problem::new(Severity::Critical, "machine-full", title)
        .effect("If it needs more, the system may kill it.");
    let safe_bytes = total_bytes / 10 * 8;
    // The command must not raise a limit that has proved too high.
    Some(if (1..=safe_bytes).contains(&facts.config.maxmemory_bytes) {
        problem.advice("Give it more memory, or lower maxmemory and delete keys.")
    } else {
        problem
            .advice("Set a limit at which writes are refused instead, and free memory.")
            .command(format!("CONFIG SET maxmemory {}mb", (safe_bytes >> 20).max(1)))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use headcount_config::Config;

    fn found(used_mb: u64, limit_mb: u64, policy: MaxmemoryPolicy, cluster_port: u16) -> String {
        let config = Config {
            maxmemory_bytes: limit_mb << 20,
            maxmemory_policy: policy,
            cluster_port,
            ..Config::default()
        };
        let facts = Facts { config: config.into(), used_bytes: used_mb << 20, ..Facts::healthy() };
        let rises = Rises::default();
        let found: Vec<_> = CHECKS.iter().filter_map(|check| check(&facts, &rises)).collect();
        found.iter().map(|problem| &*problem.kind).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn memory_is_compared_with_its_limit() {
        use MaxmemoryPolicy::{AllkeysLru, NoEviction};
        assert_eq!(found(80, 0, NoEviction, 0), "");
        assert_eq!(found(80, 100, NoEviction, 0), "");
        assert_eq!(found(95, 100, NoEviction, 0), "memory-nearly-full");
        assert_eq!(found(101, 100, NoEviction, 0), "memory-full");
        assert_eq!(found(101, 100, AllkeysLru, 0), "", "a moment later there is room");
        assert_eq!(found(101, 100, AllkeysLru, 7000), "memory-full", "cluster nodes evict nothing");
    }

    #[test]
    fn the_advised_limit_has_room_for_what_is_used() {
        let config = Config { maxmemory_bytes: 10 << 20, ..Config::default() };
        let facts = Facts { config: config.into(), used_bytes: 20 << 20, ..Facts::healthy() };
        let problem = full(&facts, &Rises::default()).expect("memory is full");
        assert_eq!(problem.command.as_deref(), Some("CONFIG SET maxmemory 30mb"));
    }

    #[test]
    fn a_full_container_is_never_told_to_raise_maxmemory() {
        let found = |resident_mb: u64, maxmemory_mb: u64| {
            let facts = Facts {
                config: Config { maxmemory_bytes: maxmemory_mb << 20, ..Config::default() }.into(),
                resident_bytes: resident_mb << 20,
                total_memory: TotalMemory { bytes: 100 << 20, is_cgroup_limit: true },
                ..Facts::healthy()
            };
            let problem = machine_full(&facts, &Rises::default());
            problem.map(|problem| format!("{problem:?}").contains("CONFIG SET maxmemory 80mb"))
        };
        assert_eq!(found(89, 0), None);
        assert_eq!([0, 200, 70].map(|limit| found(90, limit)), [true, true, false].map(Some));
    }
}
