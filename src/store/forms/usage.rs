//! When a key was last used and, under an LFU policy, how often: one word per entry.
//!
//! Under LFU the last eight bits of the word are Redis's logarithmic counter. The higher it is, the
//! more rarely an access raises it, and it falls by one for every `lfu-decay-time` minutes without
//! an access. The other bits are the time of the last access under every policy, so both survive a
//! change of the policy.

use headcount_config::Config;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};

/// The value of the access clock at startup: five years, of the thirteen that it can represent. So
/// RESTORE can set idle times that began before the start. The last byte is the LFU counter of an
/// unused key.
const START_TENTHS: u32 = (5 * 365 * 24 * 36_000) & !COUNTER | FREQUENCY_OF_NEW as u32;

const COUNTER: u32 = 0xFF;
/// The initial LFU counter, as in Redis. It keeps a new key from being evicted first just because
/// it was used only once.
const FREQUENCY_OF_NEW: u8 = 5;

/// How accesses are counted under an LFU policy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Lfu {
    log_factor: u32,
    decay_minutes: u32,
}

/// The time of an access in tenths of a second, and the LFU settings, if accesses are counted.
#[derive(Clone, Copy, Debug)]
pub(crate) struct AccessTime {
    tenths: u32,
    lfu: Option<Lfu>,
}

impl AccessTime {
    /// The LFU counter in an entry's word, reduced by its decay up to this time.
    fn frequency(self, word: u32) -> u8 {
        let decay_minutes = self.lfu.map_or(0, |lfu| lfu.decay_minutes);
        let minutes = |tenths: u32| (tenths & !COUNTER) / 600;
        let passed = minutes(self.tenths).saturating_sub(minutes(word));
        let periods = passed.checked_div(decay_minutes).unwrap_or(0);
        (word as u8).saturating_sub(u8::try_from(periods).unwrap_or(u8::MAX))
    }

    fn word(self, frequency: u8) -> u32 {
        self.tenths & !COUNTER | u32::from(frequency)
    }
}

/// The LFU counter after one more access; `random` is between 0 and 1.
fn raised(frequency: u8, log_factor: u32, random: f64) -> u8 {
    let above_new = f64::from(frequency.saturating_sub(FREQUENCY_OF_NEW));
    let is_raised = random * (above_new * f64::from(log_factor) + 1.0) < 1.0;
    frequency.saturating_add(u8::from(is_raised))
}

/// When and how often an entry was used.
#[derive(Debug)]
pub(crate) struct AccessStats(AtomicU32);

impl Default for AccessStats {
    fn default() -> AccessStats {
        AccessStats(AtomicU32::new(START_TENTHS))
    }
}

impl AccessStats {
    /// Initialises the word of a new key.
    pub(crate) fn begin(&self, now: AccessTime) {
        self.set(if now.lfu.is_some() { now.word(FREQUENCY_OF_NEW) } else { now.tenths });
    }

    /// Records an access. The word is written only if it changes, which spares other cores a cache
    /// miss.
    #[inline]
    pub(crate) fn note(&self, now: AccessTime) {
        match now.lfu {
            None => self.set(now.tenths),
            Some(lfu) => self.count(now, lfu),
        }
    }

    /// Counts an access under LFU. If this were inlined, all callers would have to save registers.
    #[inline(never)]
    fn count(&self, now: AccessTime, lfu: Lfu) {
        self.set(now.word(raised(self.frequency(now), lfu.log_factor, rand::random())));
    }

    fn set(&self, word: u32) {
        if self.0.load(Ordering::Relaxed) != word {
            self.0.store(word, Ordering::Relaxed);
        }
    }

    /// RESTORE … IDLETIME: has no effect under an LFU policy, as in Redis.
    pub(crate) fn set_time(&self, then: AccessTime) {
        if then.lfu.is_none() {
            self.set(then.tenths);
        }
    }

    /// RESTORE … FREQ: has no effect without an LFU policy.
    pub(crate) fn set_frequency(&self, frequency: u8, now: AccessTime) {
        if now.lfu.is_some() {
            self.set(now.word(frequency));
        }
    }

    pub(crate) fn frequency(&self, now: AccessTime) -> u8 {
        now.frequency(self.0.load(Ordering::Relaxed))
    }

    /// Tenths of a second since the last access.
    pub(crate) fn idle_tenths(&self, now: AccessTime) -> u32 {
        now.tenths.saturating_sub(self.0.load(Ordering::Relaxed))
    }
}

/// The LFU settings in force, packed into one word because every access reads them.
#[derive(Debug, Default)]
struct LfuSettings(AtomicU64);

impl LfuSettings {
    const IS_ON: u64 = 1 << 63;

    fn get(&self) -> Option<Lfu> {
        let word = self.0.load(Ordering::Relaxed);
        let log_factor = (word >> 32) as u32 & i32::MAX as u32;
        (word != 0).then_some(Lfu { log_factor, decay_minutes: word as u32 })
    }

    fn set(&self, lfu: Option<Lfu>) {
        let pack =
            |lfu: Lfu| Self::IS_ON | u64::from(lfu.log_factor) << 32 | u64::from(lfu.decay_minutes);
        self.0.store(lfu.map_or(0, pack), Ordering::Relaxed);
    }
}

/// The clock of accesses, and how they are counted.
#[derive(Debug)]
pub struct AccessClock {
    started_ms: u64,
    lfu: LfuSettings,
}

impl AccessClock {
    pub(crate) fn new(started_ms: u64) -> AccessClock {
        AccessClock { started_ms, lfu: LfuSettings::default() }
    }

    /// Applies the eviction policy and the LFU settings of a configuration to the accesses from now
    /// on.
    pub fn configure(&self, config: &Config) {
        let is_lfu = config.maxmemory_policy.is_lfu();
        self.lfu.set(is_lfu.then_some(Lfu {
            log_factor: config.eviction.lfu_log_factor,
            decay_minutes: config.eviction.lfu_decay_minutes,
        }));
    }

    pub(crate) fn time(&self, now_ms: u64) -> AccessTime {
        let since_start =
            (u64::from(START_TENTHS) * 100).saturating_add(now_ms).saturating_sub(self.started_ms);
        let tenths = u32::try_from(since_start / 100).unwrap_or(u32::MAX);
        AccessTime { tenths, lfu: self.lfu.get() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: u32 = 600;

    fn at(minutes: u32) -> AccessTime {
        let lfu = Some(Lfu { log_factor: 10, decay_minutes: 1 });
        AccessTime { tenths: START_TENTHS + minutes * MINUTE, lfu }
    }

    #[test]
    fn a_frequency_falls_by_one_in_each_period() {
        let usage = AccessStats::default();
        usage.set_frequency(100, at(0));
        let fallen = [0, 10, 99, 100, 1_000].map(|minutes| usage.frequency(at(minutes)));
        // The clock has steps of 25.6 seconds under LFU, so a minute may be missing.
        for (seen, expected) in fallen.into_iter().zip([100, 90, 1, 0, 0]) {
            assert!(seen.abs_diff(expected) <= 1, "{fallen:?}");
        }
        let never = AccessTime { lfu: Some(Lfu { log_factor: 10, decay_minutes: 0 }), ..at(1_000) };
        assert_eq!(usage.frequency(never), 100);
    }

    /// By the table in redis.conf, with the factor 10 a thousand accesses come to 18, and a million
    /// to 255.
    #[test]
    fn a_counter_rises_ever_more_rarely() {
        let mut random =
            (0..u32::MAX).map(|step| f64::from(step % 100_003 * 7_919 % 100_003) / 100_003.0);
        let mut after = |accesses: u32| {
            (0..accesses).fold(0, |counter, _| raised(counter, 10, random.next().expect("endless")))
        };
        assert!((15..=22).contains(&after(1_000)));
        assert!(after(1_000_000) > 200);
        assert_eq!(raised(255, 0, 0.0), 255);
        assert_eq!(raised(3, 10, 0.999), 4, "below that of a new key every access counts");
    }

    #[test]
    fn without_counting_the_word_is_a_time() {
        let plain = |minutes| AccessTime { lfu: None, ..at(minutes) };
        let usage = AccessStats::default();
        usage.begin(plain(1));
        usage.note(plain(2));
        assert_eq!(usage.idle_tenths(plain(5)), 3 * MINUTE);
        // After a change to LFU the time of the last access is kept, in coarser steps.
        usage.note(at(5));
        assert!(usage.idle_tenths(plain(6)).abs_diff(MINUTE) <= COUNTER);
    }

    #[test]
    fn settings_fit_into_their_word() {
        let settings = LfuSettings::default();
        assert_eq!(settings.get(), None);
        for value in [0, 10, i32::MAX as u32] {
            let lfu = Lfu { log_factor: value, decay_minutes: value };
            settings.set(Some(lfu));
            assert_eq!(settings.get(), Some(lfu));
        }
    }
}
