//! Returns unused memory of the allocator to the system.
//!
//! Every serving thread has to do this itself, also when it is idle, because mimalloc returns only
//! memory that the calling thread has allocated. That takes a cache miss for each block that was
//! freed since the last time, so a thread does it often while much data is being deleted.
//!
//! A burst of writes leaves freed buffers and outgrown tables in every thread. These are returned
//! once the allocated memory has come to rest, because a busy thread would soon need them again.

use headcount_store::{Keyspace, allocator};
use std::convert::Infallible;
use std::time::Duration;
use tokio::task::spawn_blocking;
use tokio::time::sleep;

/// The interval of the checks, and that while the allocated memory keeps falling.
const USUAL_INTERVAL: Duration = Duration::from_secs(1);
const SHORT_INTERVAL: Duration = Duration::from_millis(100);
/// The interval right after a fall, and during a flush, which frees values long before the
/// allocated memory falls.
const DELETION_INTERVAL: Duration = Duration::from_millis(25);
/// The number of short intervals that follow a fall, and how many of them count as a deletion.
const SHORT_INTERVALS: u32 = 36;
const DELETION_INTERVALS: u32 = 8;
/// The growth of unused memory after which a thread tries again to return it.
const SURPLUS_STEP_BYTES: u64 = 16 << 20;
/// The allocated memory has fallen if it is this much below its recent low.
const FALL_BYTES: u64 = 1 << 20;
/// A burst changes the allocated memory by at least this much.
const BURST_BYTES: u64 = 1 << 20;
/// The allocated memory is at rest if it changes by less than this at so many checks in a row.
const REST_BYTES: u64 = 64 << 10;
const REST_CHECKS: u32 = 3;

/// Runs on a serving thread, for as long as that does.
pub(crate) async fn keep_returning(keyspace: &Keyspace) -> Infallible {
    let mut surplus = Surplus::default();
    let mut bursts = Bursts::new(allocator::used_bytes());
    loop {
        sleep(surplus.interval(keyspace.is_flushing())).await;
        let used_bytes = allocator::used_bytes();
        let has_burst_ended = surplus.short_intervals == 0 && bursts.has_ended(used_bytes);
        if surplus.has_fallen(used_bytes) | surplus.has_grown(used_bytes) | has_burst_ended {
            allocator::take_back_freed();
            // Any thread can return whole segments, for which the system may take long.
            let _ = spawn_blocking(allocator::purge).await;
            allocator::purge();
            if has_burst_ended {
                allocator::request_purges();
            }
            surplus.left_bytes = Surplus::bytes();
        } else if keyspace.is_flushing() {
            allocator::take_back_freed();
        }
    }
}

/// Finds the ends of bursts in the allocated memory.
struct Bursts {
    /// The allocated memory at the end of the last burst, and at the last check.
    rested_bytes: u64,
    last_bytes: u64,
    is_in_burst: bool,
    /// The number of checks in a row that have found nearly no change.
    quiet_checks: u32,
}

impl Bursts {
    fn new(used_bytes: u64) -> Bursts {
        Bursts {
            rested_bytes: used_bytes,
            last_bytes: used_bytes,
            is_in_burst: false,
            quiet_checks: 0,
        }
    }

    /// Whether a burst has ended. Each burst ends once.
    fn has_ended(&mut self, used_bytes: u64) -> bool {
        self.is_in_burst |= used_bytes.abs_diff(self.rested_bytes) >= BURST_BYTES;
        let is_quiet = self.is_in_burst && used_bytes.abs_diff(self.last_bytes) < REST_BYTES;
        self.quiet_checks = if is_quiet { self.quiet_checks + 1 } else { 0 };
        self.last_bytes = used_bytes;
        let has_ended = self.quiet_checks == REST_CHECKS;
        if has_ended {
            *self = Bursts::new(used_bytes);
        }
        has_ended
    }
}

/// Decides when unused memory is returned.
#[derive(Default)]
struct Surplus {
    /// Unused memory that remained after the last attempt to return it.
    left_bytes: u64,
    /// Whether to try again at the next check, because other threads may have freed memory during
    /// the last attempt.
    again: bool,
    /// The recent low of the allocated memory.
    low_bytes: u64,
    short_intervals: u32,
}

impl Surplus {
    fn bytes() -> u64 {
        headcount_system::resident_bytes().saturating_sub(allocator::used_bytes())
    }

    /// The time until the next check.
    fn interval(&self, is_flushing: bool) -> Duration {
        if is_flushing || self.short_intervals > SHORT_INTERVALS - DELETION_INTERVALS {
            DELETION_INTERVAL
        } else if self.short_intervals > 0 {
            SHORT_INTERVAL
        } else {
            USUAL_INTERVAL
        }
    }

    /// Whether the allocated memory has reached a new low. Buffers that come and go rarely do that.
    fn has_fallen(&mut self, used_bytes: u64) -> bool {
        let has_fallen = used_bytes + FALL_BYTES < self.low_bytes;
        if has_fallen {
            (self.low_bytes, self.short_intervals) = (used_bytes, SHORT_INTERVALS);
        } else if self.short_intervals > 0 {
            self.short_intervals -= 1;
        } else {
            self.low_bytes += used_bytes.saturating_sub(self.low_bytes) / 2;
        }
        has_fallen
    }

    /// Whether there is much more unused memory than after the last attempt.
    fn has_grown(&mut self, used_bytes: u64) -> bool {
        let surplus_bytes = Surplus::bytes();
        let is_more = surplus_bytes > self.left_bytes + SURPLUS_STEP_BYTES.max(self.left_bytes / 8);
        let is_due = surplus_bytes > used_bytes / 8 && (is_more || self.again);
        if is_due {
            self.again = is_more;
        } else {
            // The threshold sinks slowly, because memory that could not be returned at the last
            // attempt may have become returnable.
            self.left_bytes = surplus_bytes.min(self.left_bytes - self.left_bytes / 64);
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_deletion_counts_at_each_check_and_buffers_rarely_do() {
        let mut surplus = Surplus::default();
        let mut falls =
            |mb: fn(u64) -> u64| (0..100).filter(|at| surplus.has_fallen(mb(*at) << 20)).count();
        assert!(falls(|at| 500 + at % 2 * 20) <= 4);
        assert_eq!(falls(|at| 490 - 2 * at), 100);
    }

    #[test]
    fn a_burst_ends_once_and_a_steady_load_never() {
        let mut bursts = Bursts::new(0);
        let mut ends = |kb: fn(u64) -> u64| -> Vec<u64> {
            (0..100).filter(|at| bursts.has_ended(kb(*at) << 10)).collect()
        };
        assert_eq!(ends(|at| 5_000 * at.min(10)), [13]);
        assert_eq!(ends(|at| 50_000 + at / 10 % 2 * 500), [0; 0]);
        assert_eq!(ends(|at| 50_000 + at % 2 * 5_000), [0; 0]);
        assert_eq!(ends(|_| 50_000), [3]);
    }

    #[test]
    fn checks_are_frequent_only_while_data_is_being_deleted() {
        let mut surplus = Surplus { low_bytes: 500 << 20, ..Surplus::default() };
        assert_eq!(surplus.interval(true), DELETION_INTERVAL);
        let check = |_| {
            surplus.has_fallen(400 << 20);
            surplus.interval(false)
        };
        let mut intervals: Vec<Duration> = (0..50).map(check).collect();
        intervals.dedup();
        assert_eq!(intervals, [DELETION_INTERVAL, SHORT_INTERVAL, USUAL_INTERVAL]);
    }
}
