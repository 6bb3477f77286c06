//! Estimates how far a node has come that catches up before it serves clients.

use crate::caller::Now;
use crate::wire::CatchUp;
use headcount_base::MonoMs;

/// The speed is not estimated from a shorter time than this.
const MEASURED_MS_MIN: u64 = 300;
/// The speed differs between the steps of a round, so a measurement ends after twice this time.
const RECENT_MS: u64 = 5_000;

/// Measures the speed of a catch-up.
#[derive(Debug, Default)]
pub(super) struct Estimator {
    /// The steps that were done when the measurement began, and its time (monotonic ms).
    first: Option<(u64, MonoMs)>,
    /// The same for the next measurement, which overlaps this one.
    next: Option<(u64, MonoMs)>,
    done: u64,
}

impl Estimator {
    /// Records that `done` of `total` steps are. Fewer than before begin another measurement.
    pub(super) fn estimate(&mut self, done: u64, total: u64, now: Now) -> CatchUp {
        if done < self.done {
            *self = Estimator::default();
        }
        self.first =
            self.next.take_if(|(_, at_ms)| now.mono_ms >= *at_ms + RECENT_MS).or(self.first);
        self.next.get_or_insert((done, now.mono_ms));
        self.done = done;
        let (first, began_ms) = *self.first.get_or_insert((done, now.mono_ms));
        let took_ms = Some(now.mono_ms - began_ms).filter(|ms| *ms >= MEASURED_MS_MIN);
        let left_ms =
            |ms: u64| ms.saturating_mul(total.saturating_sub(done)).checked_div(done - first);
        CatchUp {
            percent: (done.saturating_mul(100) / total.max(1)).min(99) as u8,
            left_s: took_ms.and_then(left_ms).map(|ms| ms.div_ceil(1_000).max(1)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use headcount_base::UnixMs;

    #[test]
    fn the_time_left_follows_from_the_recent_speed() {
        let mut estimator = Estimator::default();
        let mut text =
            |done, ms| estimator.estimate(done, 200, Now::new(UnixMs::ZERO, ms)).to_string();
        assert_eq!(text(20, MonoMs::new(1_000)), "10% done");
        assert_eq!(text(80, MonoMs::new(4_000)), "40% done, about 6 s left");
        assert_eq!(text(0, MonoMs::new(5_000)), "0% done");
        assert_eq!(text(1, MonoMs::new(8_000)), "0% done, about 10 min left");
        assert_eq!(text(200, MonoMs::new(9_000)), "99% done, about 1 s left");
        [(0, 10_000), (100, 15_000)]
            .into_iter()
            .for_each(|(done, ms)| _ = text(done, MonoMs::new(ms)));
        assert_eq!(text(120, MonoMs::new(20_000)), "60% done, about 20 s left");
    }
}
