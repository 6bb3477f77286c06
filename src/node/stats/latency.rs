//! The latency monitor (LATENCY): for each kind of event, when it took longer than
//! `latency-monitor-threshold`, and how long.

use parking_lot::Mutex;
use std::collections::{BTreeMap, VecDeque};

/// Maximum number of samples per kind of event, as in Redis.
const HISTORY: usize = 160;

/// The slowest event of its kind within one second.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sample {
    pub unix_seconds: u64,
    pub latency_ms: u32,
}

/// The recorded latencies of one kind of event.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct History {
    /// The latest samples, the oldest first.
    pub samples: VecDeque<Sample>,
    /// The highest latency since the last reset.
    pub max_ms: u32,
}

/// The histories by event name (`command`, `fast-command`, `expire-cycle`, `eviction-cycle`).
#[derive(Default)]
pub struct LatencyMonitor {
    events: Mutex<BTreeMap<&'static str, History>>,
}

impl LatencyMonitor {
    /// Records a slow event. The caller has compared its duration with `latency-monitor-threshold`.
    pub fn record(&self, event: &'static str, unix_seconds: u64, latency_ms: u32) {
        let mut events = self.events.lock();
        let history = events.entry(event).or_default();
        history.max_ms = history.max_ms.max(latency_ms);
        match history.samples.back_mut() {
            Some(last) if last.unix_seconds == unix_seconds => {
                last.latency_ms = last.latency_ms.max(latency_ms);
            }
            _ => {
                if history.samples.len() == HISTORY {
                    history.samples.pop_front();
                }
                history.samples.push_back(Sample { unix_seconds, latency_ms });
            }
        }
    }

    /// The name and history of one kind of event.
    pub fn history(&self, event: &[u8]) -> Option<(&'static str, History)> {
        let events = self.events.lock();
        let found = events.iter().find(|(name, _)| name.as_bytes() == event)?;
        Some((found.0, found.1.clone()))
    }

    /// The histories of all events.
    pub fn all(&self) -> Vec<(&'static str, History)> {
        self.events.lock().iter().map(|(name, history)| (*name, history.clone())).collect()
    }

    /// Deletes the history of one event. Returns whether there was one.
    pub fn reset(&self, event: &[u8]) -> bool {
        let mut events = self.events.lock();
        let before = events.len();
        events.retain(|name, _| name.as_bytes() != event);
        events.len() < before
    }

    /// Deletes all histories, and returns their number.
    pub fn reset_all(&self) -> usize {
        std::mem::take(&mut *self.events.lock()).len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_second_has_its_worst_sample() {
        let monitor = LatencyMonitor::default();
        for (second, latency_ms) in [(1, 5), (1, 9), (1, 7), (2, 3)] {
            monitor.record("command", second, latency_ms);
        }
        let (_, history) = monitor.history(b"command").expect("it was recorded");
        let samples: Vec<_> =
            history.samples.iter().map(|sample| (sample.unix_seconds, sample.latency_ms)).collect();
        assert_eq!((samples, history.max_ms), (vec![(1, 9), (2, 3)], 9));
        assert!(monitor.history(b"COMMAND").is_none());
        assert!(monitor.reset(b"command") && !monitor.reset(b"command"));
    }

    #[test]
    fn old_samples_go() {
        let monitor = LatencyMonitor::default();
        (0..1000).for_each(|second| monitor.record("command", second, 1));
        let (_, history) = monitor.history(b"command").expect("it was recorded");
        assert_eq!(history.samples.len(), HISTORY);
        assert_eq!(history.samples.back().map(|sample| sample.unix_seconds), Some(999));
    }
}
