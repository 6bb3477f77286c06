//! The node's hybrid logical clock, and the check of its wall clock against those of other nodes.
//!
//! A wall clock that is within `cluster-clock-warning` of the median is used as it is. The node
//! that sets a deadline and the node that checks it can both be off by that much. Even if most
//! clocks are right, a key can therefore expire early or late by twice that setting, plus the
//! difference between the right clocks.

use super::Stamp;
use std::sync::atomic::{AtomicU64, Ordering};

/// Issues stamps that never repeat, never go back, and exceed every observed stamp.
#[derive(Debug)]
pub struct Clock {
    last: LastStamp,
    /// Stamps follow the wall clock only up to this time, in Unix milliseconds.
    limit_ms: AtomicU64,
    /// The limit minus the monotonic time at which it was set.
    limit_origin_ms: AtomicU64,
    /// The limit is never raised beyond this time.
    cap_ms: AtomicU64,
}

/// Every write changes this, so it shares its cache lines with nothing that other threads read.
#[derive(Debug, Default)]
#[repr(align(128))]
struct LastStamp(AtomicU64);

impl Default for Clock {
    fn default() -> Clock {
        Clock {
            last: LastStamp::default(),
            limit_ms: AtomicU64::new(u64::MAX),
            limit_origin_ms: AtomicU64::new(0),
            cap_ms: AtomicU64::new(u64::MAX),
        }
    }
}

impl Clock {
    /// Returns a new stamp. It is not before the wall clock `now_ms` (Unix milliseconds), or not
    /// before the limit if the wall clock is beyond that.
    pub fn stamp(&self, now_ms: u64) -> Stamp {
        let now_ms = self.followed(now_ms);
        let next = |last| Some(Stamp(last).next(now_ms).0);
        // The closure never returns `None`, so both arms hold the stamp before the new one.
        let (Ok(last) | Err(last)) =
            self.last.0.try_update(Ordering::Relaxed, Ordering::Relaxed, next);
        Stamp(last).next(now_ms)
    }

    /// Follows the wall clock only up to `until_ms` from the monotonic time `mono_ms` on.
    pub fn limit(&self, until_ms: u64, mono_ms: u64) {
        self.limit_origin_ms.store(until_ms.saturating_sub(mono_ms), Ordering::Relaxed);
        self.limit_ms.store(until_ms.min(self.cap_ms.load(Ordering::Relaxed)), Ordering::Release);
    }

    /// Keeps the limit at or below `cap_ms`, however much time passes.
    pub fn cap(&self, cap_ms: u64) {
        self.cap_ms.store(cap_ms, Ordering::Relaxed);
        self.limit_ms.fetch_min(cap_ms, Ordering::Release);
    }

    /// If the wall clock `now_ms` is beyond the limit, raises the limit by the monotonic time since
    /// it was set. After a pause of the process, new writes would otherwise get stamps from its
    /// beginning, and lose to earlier writes of other nodes.
    #[inline]
    pub fn extend_limit(&self, now_ms: u64, mono_ms: impl FnOnce() -> u64) {
        if now_ms > self.limit_ms.load(Ordering::Acquire) {
            let until_ms = self.limit_origin_ms.load(Ordering::Relaxed).saturating_add(mono_ms());
            self.limit_ms
                .fetch_max(until_ms.min(self.cap_ms.load(Ordering::Relaxed)), Ordering::Relaxed);
        }
    }

    /// The wall clock, capped at the limit.
    pub fn followed(&self, now_ms: u64) -> u64 {
        now_ms.min(self.limit_ms.load(Ordering::Relaxed))
    }

    /// The last stamp that was issued or observed. All later ones exceed it.
    pub fn last(&self) -> Stamp {
        Stamp(self.last.0.load(Ordering::Relaxed))
    }

    /// Records a stamp that was issued elsewhere. All later ones exceed it.
    pub fn observe(&self, stamp: Stamp) {
        self.last.0.fetch_max(stamp.0, Ordering::Relaxed);
    }
}

/// The median of several wall clocks, in Unix milliseconds. An even number of clocks has two middle
/// values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MedianClock {
    pub(crate) low_ms: u64,
    pub(crate) high_ms: u64,
}

impl MedianClock {
    /// Computes the median. Returns `None` for fewer than three clocks: of two that differ, either
    /// may be wrong.
    pub fn of(mut clocks_ms: Vec<u64>) -> Option<MedianClock> {
        let count = clocks_ms.len();
        if count < 3 {
            return None;
        }
        clocks_ms.sort_unstable();
        Some(MedianClock { low_ms: clocks_ms[(count - 1) / 2], high_ms: clocks_ms[count / 2] })
    }
}

/// Time for which the median must lag behind its expected value before the node accepts it. Late
/// messages, and a suspension of this machine, make other clocks appear slow for a moment.
const LAG_MS: u64 = 5_000;

/// A clock that equals the node's wall clock while that is close to the median of the cluster's
/// clocks, and the median otherwise. So keys expire on time even if the clock of one node is wrong.
///
/// `elapsed_ms` is a clock that never jumps and also counts while the machine sleeps. The median
/// advances with it, so the result is also right between two calls of
/// [`follow`](CheckedClock::follow).
#[derive(Debug)]
pub struct CheckedClock {
    /// The median of the wall clocks at the moment when `elapsed_ms` was 0.
    low_ms: AtomicU64,
    high_ms: AtomicU64,
    /// How far the wall clock may differ from the median. It is `u64::MAX` while no median is
    /// known, so that any wall clock is accepted.
    slack_ms: AtomicU64,
    /// The `elapsed_ms` at which the median began to lag behind; `u64::MAX` if it does not lag.
    lags_since_ms: AtomicU64,
}

impl Default for CheckedClock {
    fn default() -> CheckedClock {
        CheckedClock::new()
    }
}

impl CheckedClock {
    pub const fn new() -> CheckedClock {
        CheckedClock {
            low_ms: AtomicU64::new(0),
            high_ms: AtomicU64::new(0),
            slack_ms: AtomicU64::new(u64::MAX),
            lags_since_ms: AtomicU64::new(u64::MAX),
        }
    }

    /// Whether a median is known. Without one, [`CheckedClock::check`] accepts any time.
    #[inline]
    pub fn has_median(&self) -> bool {
        self.slack_ms.load(Ordering::Acquire) != u64::MAX
    }

    /// Updates the median. Only one thread may call this.
    pub fn follow(&self, median: Option<MedianClock>, slack_ms: u64, elapsed_ms: u64) {
        let Some(median) = median else {
            self.slack_ms.store(u64::MAX, Ordering::Relaxed);
            return;
        };
        let known = self.median(elapsed_ms);
        let is_behind = median.low_ms.saturating_add(slack_ms) < known.low_ms
            || median.high_ms.saturating_add(slack_ms) < known.high_ms;
        if is_behind && self.slack_ms.load(Ordering::Relaxed) != u64::MAX {
            let since_ms = self.lags_since_ms.fetch_min(elapsed_ms, Ordering::Relaxed);
            if elapsed_ms.saturating_sub(since_ms) < LAG_MS {
                return;
            }
        }
        self.lags_since_ms.store(u64::MAX, Ordering::Relaxed);
        self.low_ms.store(median.low_ms.saturating_sub(elapsed_ms), Ordering::Relaxed);
        self.high_ms.store(median.high_ms.saturating_sub(elapsed_ms), Ordering::Relaxed);
        self.slack_ms.store(slack_ms, Ordering::Release);
    }

    /// Returns `wall_ms`, the time of the wall clock, or the median if the two differ too much.
    pub fn check(&self, wall_ms: u64, elapsed_ms: u64) -> u64 {
        if crate::is_planted!(ClockNotChecked) {
            return wall_ms;
        }
        let slack_ms = self.slack_ms.load(Ordering::Relaxed);
        let MedianClock { low_ms, high_ms } = self.median(elapsed_ms);
        if wall_ms > high_ms.saturating_add(slack_ms) {
            high_ms
        } else if wall_ms.saturating_add(slack_ms) < low_ms {
            low_ms
        } else {
            wall_ms
        }
    }

    fn median(&self, elapsed_ms: u64) -> MedianClock {
        let at_ms = |start: &AtomicU64| start.load(Ordering::Relaxed).saturating_add(elapsed_ms);
        MedianClock { low_ms: at_ms(&self.low_ms), high_ms: at_ms(&self.high_ms) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_clocks_have_no_median() {
        assert_eq!(MedianClock::of(vec![1, 9]), None);
        assert_eq!(MedianClock::of(vec![9, 1, 5]), Some(MedianClock { low_ms: 5, high_ms: 5 }));
        let of_four = MedianClock { low_ms: 5, high_ms: 6 };
        assert_eq!(MedianClock::of(vec![6, 9, 1, 5]), Some(of_four));
    }

    #[test]
    fn a_wall_clock_far_from_the_median_is_replaced_by_it() {
        let clock = CheckedClock::default();
        assert_eq!([0, 1 << 50].map(|wall_ms| clock.check(wall_ms, 7)), [0, 1 << 50]);
        clock.follow(Some(MedianClock { low_ms: 10_000, high_ms: 10_010 }), 500, 100);
        // The median has advanced by 50 ms.
        let checked = [9_550, 10_560, 9_549, 10_561, 0, 99_999].map(|ms| clock.check(ms, 150));
        assert_eq!(checked, [9_550, 10_560, 10_050, 10_060, 10_050, 10_060]);
        clock.follow(None, 500, 200);
        assert_eq!(clock.check(0, 200), 0);
    }

    #[test]
    fn a_median_that_goes_back_is_accepted_after_some_seconds() {
        let clock = CheckedClock::default();
        let follow = |ms, at_ms| {
            clock.follow(Some(MedianClock { low_ms: ms, high_ms: ms }), 500, at_ms);
            clock.check(0, at_ms)
        };
        assert_eq!(follow(100_000, 0), 100_000);
        assert_eq!(follow(41_000, 1_000), 101_000, "it is a minute behind");
        assert_eq!(follow(102_000, 2_000), 102_000);
        assert_eq!(follow(43_000, 3_000), 103_000);
        assert_eq!(follow(47_000, 7_000), 107_000);
        assert_eq!(follow(48_000, 8_000), 48_000);
        assert_eq!(follow(109_000, 9_000), 109_000, "this machine was suspended");
    }

    #[test]
    fn stamps_rise_even_if_the_wall_clock_goes_back() {
        let clock = Clock::default();
        let mut last = clock.stamp(1_000);
        for now_ms in [1_000, 1_000, 999, 0, 1_001, 5] {
            let stamp = clock.stamp(now_ms);
            assert!(stamp > last);
            last = stamp;
        }
        clock.observe(Stamp::at_ms(9_000));
        assert!(clock.stamp(2_000) > Stamp::at_ms(9_000));
    }

    #[test]
    fn the_limit_follows_a_pause_but_not_a_jump() {
        let clock = Clock::default();
        clock.limit(5_000, 100);
        clock.extend_limit(4_000, || unreachable!("the clock is read in vain"));
        clock.extend_limit(7_000, || 3_100);
        assert_eq!(clock.stamp(7_000), Stamp::at_ms(7_000));
        clock.extend_limit(900_000, || 3_200);
        assert_eq!(clock.stamp(900_000), Stamp::at_ms(8_100));
    }

    #[test]
    fn stamps_follow_the_wall_clock_up_to_the_limit() {
        let clock = Clock::default();
        clock.limit(5_000, 0);
        assert_eq!(clock.stamp(4_000), Stamp::at_ms(4_000));
        assert_eq!(clock.stamp(9_000), Stamp::at_ms(5_000));
        assert!(clock.stamp(9_000) > Stamp::at_ms(5_000));
        clock.limit(u64::MAX, 0);
        assert_eq!(clock.stamp(9_000), Stamp::at_ms(9_000));
    }
}
