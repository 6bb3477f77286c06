//! Measures the execution times of commands with few clock readings.

use crate::Args;
use crate::registry::CommandEntry;
use crate::table::Flags;
use headcount_config::Config;
use headcount_node::ThreadStats;
use std::time::{Duration, Instant};

/// Maximum number of words in a short request. A longer one may be slow even if its command is
/// flagged as `FAST`.
const SHORT_MAX_ARGUMENTS: usize = 8;
/// If the slow log's threshold is below this, every command is measured individually.
const PRECISE_THRESHOLD_US: i64 = 1000;

/// Measures the commands of one batch.
///
/// Reading the clock costs about as much as a lookup, so it is read at most once between two
/// commands: the end of one is the start of the next. A run of short requests of one `FAST` command
/// is measured as a whole, and its time is divided equally, since none of them is slow enough for
/// the slow log. If `slowlog-log-slower-than` is below a millisecond or the latency monitor is on,
/// every command is measured individually.
pub(crate) struct Stopwatch {
    /// The end of the last command whose time has been recorded.
    boundary: Instant,
    run: Option<Run>,
    /// Time that counts as the current command's although it has not passed yet.
    extra: Duration,
}

/// Commands that ended after `boundary` and are not yet recorded.
#[derive(Clone, Copy)]
struct Run {
    /// The command's index in the registry.
    index: usize,
    calls: u64,
    failed: u64,
}

impl Stopwatch {
    pub(crate) fn start() -> Stopwatch {
        Stopwatch { boundary: Instant::now(), run: None, extra: Duration::ZERO }
    }

    /// The last clock reading.
    pub(crate) fn boundary(&self) -> Instant {
        self.boundary
    }

    /// Must be called before each command. Records the current run if this command cannot join it.
    pub(crate) fn before(&mut self, entry: &CommandEntry, alone: bool, thread_stats: &ThreadStats) {
        if self.run.is_some_and(|run| alone || run.index != entry.index) {
            self.settle(thread_stats);
        }
    }

    /// Must be called after each command. Returns its duration if it was measured individually.
    pub(crate) fn after(
        &mut self,
        entry: &CommandEntry,
        alone: bool,
        failed: bool,
        thread_stats: &ThreadStats,
    ) -> Option<Duration> {
        let first = Run { index: entry.index, calls: 0, failed: 0 };
        let run = self.run.get_or_insert(first);
        run.calls += 1;
        run.failed += u64::from(failed);
        alone.then(|| self.settle(thread_stats))
    }

    /// Counts a delay that follows the current command (DEBUG SLEEP) as part of its time. The
    /// command must be measured individually.
    pub(crate) fn add(&mut self, extra: Duration) {
        self.extra = extra;
    }

    /// Records the commands since the last clock reading, and returns how long they took.
    pub(crate) fn settle(&mut self, thread_stats: &ThreadStats) -> Duration {
        let Some(run) = self.run.take() else { return Duration::ZERO };
        let now = Instant::now();
        let extra = std::mem::take(&mut self.extra);
        let elapsed = now.saturating_duration_since(self.boundary).saturating_add(extra);
        self.boundary = now;
        let elapsed_ns = u64::try_from(elapsed.as_nanos()).unwrap_or(u64::MAX);
        thread_stats.ran(run.index, run.calls, run.failed, elapsed_ns);
        elapsed
    }
}

/// Whether this request must be measured individually; see [`Stopwatch`].
pub(crate) fn alone(entry: &CommandEntry, args: Args<'_>, config: &Config) -> bool {
    let short = entry.command.flags.has(Flags::FAST) && args.len() <= SHORT_MAX_ARGUMENTS;
    !short || is_precise(config)
}

/// Whether every command must be measured individually.
pub(crate) fn is_precise(config: &Config) -> bool {
    (0..PRECISE_THRESHOLD_US).contains(&config.slowlog.slower_than_us)
        || config.latency.monitor_threshold_ms != 0
}
