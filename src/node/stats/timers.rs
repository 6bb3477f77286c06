//! Statistics of the timers: the expiry cycle, and memory above `maxmemory`.

use parking_lot::Mutex;
use std::time::{Duration, Instant};

/// Statistics since the start or the last CONFIG RESETSTAT.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TimerTotals {
    /// Total time that the expiry cycle has taken.
    pub expiring: Duration,
    /// How often the expiry cycle ran out of time before all expired keys were removed.
    pub expiring_cut_short: u64,
    /// Total time during which memory use exceeded `maxmemory`.
    pub over_limit: Duration,
    /// Duration of the current excess over `maxmemory`; zero if there is none.
    pub over_limit_now: Duration,
}

#[derive(Default)]
pub struct TimerStats {
    state: Mutex<TimerHistory>,
}

#[derive(Default)]
struct TimerHistory {
    totals: TimerTotals,
    over_limit_since: Option<Instant>,
}

impl TimerStats {
    /// Records one run of the expiry cycle, and whether it ran out of time.
    pub fn record_expiry_cycle(&self, took: Duration, cut_short: bool) {
        let totals = &mut self.state.lock().totals;
        totals.expiring += took;
        totals.expiring_cut_short += u64::from(cut_short);
    }

    /// Records whether memory use exceeds `maxmemory` at `now`.
    pub fn record_memory_excess(&self, over: bool, now: Instant) {
        let mut state = self.state.lock();
        if over {
            state.over_limit_since.get_or_insert(now);
        } else if let Some(since) = state.over_limit_since.take() {
            state.totals.over_limit += now.saturating_duration_since(since);
        }
    }

    /// The statistics as of `now`.
    pub fn totals(&self, now: Instant) -> TimerTotals {
        let state = self.state.lock();
        let since = state.over_limit_since;
        let current = since.map_or(Duration::ZERO, |since| now.saturating_duration_since(since));
        TimerTotals {
            over_limit: state.totals.over_limit + current,
            over_limit_now: current,
            ..state.totals
        }
    }

    /// Resets all statistics (CONFIG RESETSTAT).
    pub fn reset(&self) {
        *self.state.lock() = TimerHistory::default();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_over_the_limit_adds_up() {
        let background = TimerStats::default();
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let seconds = |now| {
            let totals = background.totals(at(now));
            (totals.over_limit.as_secs(), totals.over_limit_now.as_secs())
        };
        for (now, over) in [(0, false), (1, true), (2, true), (4, false), (5, false), (6, true)] {
            background.record_memory_excess(over, at(now));
        }
        assert_eq!(seconds(6), (3, 0));
        assert_eq!(seconds(8), (5, 2));
        background.record_memory_excess(false, at(9));
        assert_eq!(seconds(20), (6, 0));
        background.reset();
        assert_eq!(seconds(20), (0, 0));
    }
}
