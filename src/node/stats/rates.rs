//! Rates per second, averaged over the last samples.

use std::collections::VecDeque;

/// Number of intervals that the average covers.
const SAMPLES: usize = 16;
/// A node at rest takes fewer samples. Those that are older than this do not count then.
const AGE_MAX_MS: u64 = 1_700;

/// The totals at one point in time.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct RateSample {
    pub(crate) unix_ms: u64,
    pub(crate) commands: u64,
    pub(crate) read_bytes: u64,
    pub(crate) written_bytes: u64,
}

/// Rates per second.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Rates {
    pub commands_per_second: u64,
    pub read_bytes_per_second: u64,
    pub written_bytes_per_second: u64,
}

/// The last samples, from which the rates are computed.
#[derive(Default)]
pub(crate) struct Sampler {
    samples: VecDeque<RateSample>,
}

impl Sampler {
    /// Adds a sample, and drops those that the average no longer covers.
    pub(crate) fn add(&mut self, sample: RateSample) {
        let is_old = |it: &RateSample| sample.unix_ms.saturating_sub(it.unix_ms) > AGE_MAX_MS;
        while self.samples.len() > SAMPLES
            || self.samples.len() > 1 && self.samples.front().is_some_and(is_old)
        {
            self.samples.pop_front();
        }
        self.samples.push_back(sample);
    }

    /// The average rates between the oldest sample and the newest.
    pub(crate) fn rates(&self) -> Rates {
        let (Some(old), Some(new)) = (self.samples.front(), self.samples.back()) else {
            return Rates::default();
        };
        // If the clock was set back, the rates must not become enormous.
        let elapsed_ms = new.unix_ms.saturating_sub(old.unix_ms).max(1);
        let rate = |old: u64, new: u64| {
            let per_second = u128::from(new.saturating_sub(old)) * 1000 / u128::from(elapsed_ms);
            u64::try_from(per_second).unwrap_or(u64::MAX)
        };
        Rates {
            commands_per_second: rate(old.commands, new.commands),
            read_bytes_per_second: rate(old.read_bytes, new.read_bytes),
            written_bytes_per_second: rate(old.written_bytes, new.written_bytes),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_are_of_the_last_samples() {
        let mut sampler = Sampler::default();
        assert_eq!(sampler.rates(), Rates::default());
        // 10 commands every 100 ms, and a burst of 1000 that is too old to count.
        for tick in 0..100 {
            let commands = if tick < 50 { 10 * tick } else { 1000 + 10 * tick };
            sampler.add(RateSample { unix_ms: tick * 100, commands, ..RateSample::default() });
        }
        assert_eq!(sampler.rates().commands_per_second, 100);
    }

    #[test]
    fn a_rest_does_not_lower_the_rates_after_it() {
        let mut sampler = Sampler::default();
        let resting = (0..20).map(|second| (second * 1_000, 0));
        let busy = (1..=10).map(|tick| (19_000 + tick * 100, tick * 10));
        for (unix_ms, commands) in resting.chain(busy) {
            sampler.add(RateSample { unix_ms, commands, ..RateSample::default() });
        }
        assert_eq!(sampler.rates().commands_per_second, 100);
    }
}
