//! Histograms of durations, with buckets that double in width.

/// Number of buckets. Bucket `i` counts durations below 2^i nanoseconds and not below half of that;
/// the last one begins at 18 minutes, and counts all longer ones.
pub const LATENCY_BUCKETS: usize = 42;

/// The first bucket that Redis has. Its upper bound is a microsecond.
const FIRST_BUCKET: usize = 10;

/// A histogram of durations: how many fell into each bucket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Latencies(pub [u64; LATENCY_BUCKETS]);

impl Default for Latencies {
    fn default() -> Latencies {
        Latencies([0; LATENCY_BUCKETS])
    }
}

impl Latencies {
    #[inline]
    pub fn bucket_of(duration_ns: u64) -> usize {
        ((u64::BITS - duration_ns.leading_zeros()) as usize).min(LATENCY_BUCKETS - 1)
    }

    /// The upper bound of a bucket in microseconds, as Redis reports it. Redis's histograms have
    /// two significant digits, so its bounds are 1/128 above the power of two.
    pub fn bound_us(bucket: usize) -> u64 {
        let bound_ns = 1_u64 << bucket.max(FIRST_BUCKET);
        (bound_ns + bound_ns / 128 - 1) / 1000
    }

    pub fn note(&mut self, duration_ns: u64) {
        if let Some(bucket) = self.0.get_mut(Latencies::bucket_of(duration_ns)) {
            *bucket += 1;
        }
    }

    pub fn count(&self) -> u64 {
        self.0.iter().sum()
    }

    /// An upper bound of the given percentile, in microseconds. Durations in the last bucket count
    /// as 2^41 nanoseconds (37 minutes), however long they were.
    pub fn percentile_us(&self, percent: f64) -> f64 {
        let rank = ((self.count() as f64 * percent / 100.0).ceil() as u64).max(1);
        let mut sum = 0;
        let reaches_rank = |count: &u64| {
            sum += count;
            sum >= rank
        };
        match self.0.iter().position(reaches_rank) {
            Some(bucket) => (1_u64 << bucket) as f64 / 1000.0,
            None => 0.0,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentiles_are_bounds() {
        let mut latencies = Latencies::default();
        assert_eq!(latencies.percentile_us(99.0), 0.0);
        [7, 7, 7, 16_000].into_iter().for_each(|duration_ns| latencies.note(duration_ns));
        assert_eq!(latencies.percentile_us(50.0), 0.008);
        assert_eq!(latencies.percentile_us(100.0), 16.384);
        latencies.note(10_000_000_000);
        assert!((1e7..2e7).contains(&latencies.percentile_us(100.0)), "10 seconds");
        latencies.note(u64::MAX);
        assert_eq!((latencies.count(), latencies.0[LATENCY_BUCKETS - 1]), (6, 1));
    }
}
