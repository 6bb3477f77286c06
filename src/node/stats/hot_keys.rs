//! The keys that take most CPU time and most bytes on the network (HOTKEYS).
//!
//! They are found by the algorithm *space-saving* (Metwally et al., 2005): a table has a fixed
//! number of keys, and a new key replaces the one with the least weight, whose weight it takes
//! over. So a key with a large part of the total is never missed.

use headcount_system::{CpuTimes, cpu_times};
use parking_lot::Mutex;
use std::cmp::Reverse;
use std::collections::HashMap;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

/// Number of keys in a table for each one that is returned. More keys make the result more exact.
const SPARE: usize = 10;

/// The options of HOTKEYS START.
#[derive(Clone, Copy, Debug)]
pub struct HotKeysOptions {
    pub by_cpu: bool,
    pub by_net: bool,
    pub count: usize,
    /// Time after which the session ends, or 0 for none.
    pub duration_ms: u64,
    /// The sampling ratio: one in `sample` commands is recorded.
    pub sample: u32,
}

/// The CPU time and network traffic of a command.
#[derive(Clone, Copy, Debug, Default)]
pub struct Cost {
    pub cpu_us: u64,
    pub net_bytes: u64,
}

/// The running session of HOTKEYS, or the last one.
#[derive(Default)]
pub struct HotKeys {
    is_active: AtomicBool,
    session: Mutex<Option<HotKeysSession>>,
}

struct HotKeysSession {
    options: HotKeysOptions,
    start_ms: u64,
    /// When the session has ended.
    end_ms: Option<u64>,
    cpu_at_start: CpuTimes,
    total: Cost,
    by_cpu: TopKeys,
    by_net: TopKeys,
}

/// The result of HOTKEYS GET.
pub struct HotKeysReport {
    pub is_active: bool,
    pub options: HotKeysOptions,
    pub start_ms: u64,
    pub duration_ms: u64,
    /// CPU time of the whole process.
    pub cpu: CpuTimes,
    /// The cost of all commands with keys.
    pub total: Cost,
    pub by_cpu: Vec<(Vec<u8>, u64)>,
    pub by_net: Vec<(Vec<u8>, u64)>,
}

impl HotKeys {
    /// Whether commands have to be recorded. This costs one atomic load.
    #[inline]
    pub fn is_active(&self) -> bool {
        self.is_active.load(Relaxed)
    }

    /// Starts a session. Returns `false` if there is one already.
    pub fn start(&self, options: HotKeysOptions, now_ms: u64) -> bool {
        let mut session = self.session.lock();
        if session.as_ref().is_some_and(|session| session.is_active(now_ms)) {
            return false;
        }
        let table = || TopKeys::new(options.count * SPARE);
        *session = Some(HotKeysSession {
            options,
            start_ms: now_ms,
            end_ms: None,
            cpu_at_start: cpu_times(),
            total: Cost::default(),
            by_cpu: table(),
            by_net: table(),
        });
        self.is_active.store(true, Relaxed);
        true
    }

    /// Ends the session. Returns `false` if there is none.
    pub fn stop(&self, now_ms: u64) -> bool {
        self.is_active.store(false, Relaxed);
        let mut session = self.session.lock();
        let running = session.as_mut().filter(|session| session.is_active(now_ms));
        running.map(|session| session.end_ms = Some(now_ms)).is_some()
    }

    /// Discards the results of the last session. Returns `false` if it is still running.
    pub fn reset(&self, now_ms: u64) -> bool {
        let mut session = self.session.lock();
        let is_running = session.as_ref().is_some_and(|session| session.is_active(now_ms));
        if !is_running {
            *session = None;
        }
        !is_running
    }

    /// Adds the cost of a command, in equal parts, to its keys.
    pub fn record<'k>(
        &self,
        keys: impl Iterator<Item = &'k [u8]> + Clone,
        cost: Cost,
        now_ms: u64,
    ) {
        let count = keys.clone().count() as u64;
        let mut session = self.session.lock();
        let Some(session) = session.as_mut().filter(|_| count > 0) else { return };
        if !session.is_active(now_ms) {
            return self.is_active.store(false, Relaxed);
        }
        session.total.cpu_us += cost.cpu_us;
        session.total.net_bytes += cost.net_bytes;
        let HotKeysOptions { by_cpu, by_net, sample, .. } = session.options;
        if sample > 1 && rand::random_range(0..sample) != 0 {
            return;
        }
        for key in keys {
            if by_cpu {
                session.by_cpu.add(key, cost.cpu_us / count);
            }
            if by_net {
                session.by_net.add(key, cost.net_bytes / count);
            }
        }
    }

    /// Returns what the running session, or the last one, has found.
    pub fn report(&self, now_ms: u64) -> Option<HotKeysReport> {
        let session = self.session.lock();
        let session = session.as_ref()?;
        let (options, cpu) = (session.options, cpu_times());
        let top = |table: &TopKeys| table.top(options.count, options.sample.into());
        Some(HotKeysReport {
            is_active: session.is_active(now_ms),
            options,
            start_ms: session.start_ms,
            duration_ms: session.end_ms(now_ms).unwrap_or(now_ms).saturating_sub(session.start_ms),
            cpu: CpuTimes {
                user_s: cpu.user_s - session.cpu_at_start.user_s,
                system_s: cpu.system_s - session.cpu_at_start.system_s,
            },
            total: session.total,
            by_cpu: top(&session.by_cpu),
            by_net: top(&session.by_net),
        })
    }
}

impl HotKeysSession {
    fn is_active(&self, now_ms: u64) -> bool {
        self.end_ms(now_ms).is_none()
    }

    fn end_ms(&self, now_ms: u64) -> Option<u64> {
        let planned_ms = self.start_ms.saturating_add(self.options.duration_ms);
        let is_over = self.options.duration_ms != 0 && now_ms >= planned_ms;
        self.end_ms.or(is_over.then_some(planned_ms))
    }
}

/// The keys with the largest weights.
struct TopKeys {
    capacity: usize,
    weights: HashMap<Vec<u8>, u64>,
}

impl TopKeys {
    fn new(capacity: usize) -> TopKeys {
        TopKeys { capacity, weights: HashMap::with_capacity(capacity) }
    }

    fn add(&mut self, key: &[u8], weight: u64) {
        if let Some(known) = self.weights.get_mut(key) {
            *known += weight;
            return;
        }
        let mut inherited = 0;
        if self.weights.len() == self.capacity
            && let Some(least) = self.weights.iter().min_by_key(|(_, weight)| **weight)
        {
            let least = least.0.clone();
            inherited = self.weights.remove(&least).unwrap_or_default();
        }
        self.weights.insert(key.to_vec(), inherited + weight);
    }

    /// Returns the first keys, with estimates for all commands if only one in `sample` was
    /// recorded.
    fn top(&self, count: usize, sample: u64) -> Vec<(Vec<u8>, u64)> {
        let mut all: Vec<_> = self.weights.iter().filter(|(_, weight)| **weight > 0).collect();
        all.sort_by_key(|(key, weight)| (Reverse(**weight), *key));
        let first = all.into_iter().take(count);
        first.map(|(key, weight)| (key.clone(), weight.saturating_mul(sample))).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OPTIONS: HotKeysOptions =
        HotKeysOptions { by_cpu: true, by_net: false, count: 3, duration_ms: 100, sample: 1 };

    #[test]
    fn hot_keys_are_found_among_many() {
        let hot = HotKeys::default();
        assert!(hot.start(OPTIONS, 0));
        for turn in 0..10_000 {
            let cold = format!("cold:{turn}");
            let keys = [b"hot:1", cold.as_bytes(), if turn % 2 == 0 { b"hot:2" } else { b"hot:3" }];
            for key in keys {
                hot.record([key].into_iter(), Cost { cpu_us: 2, net_bytes: 9 }, 1);
            }
        }
        let report = hot.report(2).expect("a session");
        let names: Vec<_> = report.by_cpu.iter().map(|(key, _)| &key[..]).collect();
        assert_eq!(names, [b"hot:1", b"hot:2", b"hot:3"]);
        assert_eq!((report.total.cpu_us, report.total.net_bytes), (60_000, 270_000));
        assert!(report.by_net.is_empty());
    }

    #[test]
    fn a_session_ends_after_its_duration() {
        let hot = HotKeys::default();
        assert!(hot.start(OPTIONS, 1_000) && !hot.start(OPTIONS, 1_050) && !hot.reset(1_099));
        hot.record([&b"late"[..]].into_iter(), Cost { cpu_us: 1, net_bytes: 1 }, 1_100);
        let report = hot.report(5_000).expect("a session");
        assert!(!report.is_active && report.by_cpu.is_empty());
        assert_eq!((report.duration_ms, hot.is_active()), (100, false));
        assert!(!hot.stop(5_000) && hot.reset(5_000) && hot.report(5_000).is_none());
    }
}
