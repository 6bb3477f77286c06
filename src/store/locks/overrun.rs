//! Whether the running script has exceeded `busy-reply-threshold`, so that clients get an error
//! instead of waiting.
//!
//! A script may be in a long library call that never checks the clock. So the threads that wait for
//! the script check it, and so does a timer of the server.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

/// The bit of an [`Overrun`]'s word that says that the script has exceeded its limit.
const RAISED: u64 = 1 << 63;

/// The time limit of the running script, and whether the script has exceeded it.
#[derive(Debug)]
pub struct Overrun {
    started: Instant,
    /// The limit in milliseconds after `started`, and the flag [`RAISED`]; 0 if there is no limit.
    limit_word: AtomicU64,
}

impl Default for Overrun {
    fn default() -> Overrun {
        Overrun { started: Instant::now(), limit_word: AtomicU64::new(0) }
    }
}

impl Overrun {
    /// Starts the timer of a script that may run for `limit`, or without limit if that is `None`.
    pub fn begin(&self, now: Instant, limit: Option<Duration>) {
        let ms =
            |limit: Duration| (now + limit).saturating_duration_since(self.started).as_millis();
        let limit_word = limit.map_or(0, |limit| u64::try_from(ms(limit)).unwrap_or(0).max(1));
        self.limit_word.store(limit_word & !RAISED, Ordering::Release);
    }

    /// Stops the timer at the end of the script.
    pub fn end(&self) {
        self.limit_word.store(0, Ordering::Release);
    }

    /// Whether the limit had been exceeded when a thread last checked the clock.
    #[inline]
    pub fn is_raised(&self) -> bool {
        self.limit_word.load(Ordering::Relaxed) & RAISED != 0
    }

    /// Identifies the script that has exceeded its limit; `None` if there is none.
    #[inline]
    pub(crate) fn raised_by(&self) -> Option<u64> {
        Some(self.limit_word.load(Ordering::Acquire)).filter(|limit_word| limit_word & RAISED != 0)
    }

    /// Checks the clock, and returns whether the limit is exceeded.
    pub fn look(&self) -> bool {
        let limit_word = self.limit_word.load(Ordering::Acquire);
        if limit_word == 0 || limit_word & RAISED != 0 {
            return limit_word != 0;
        }
        let is_past = self.started.elapsed() >= Duration::from_millis(limit_word);
        // The exchange fails if the script has ended meanwhile.
        let (new, success, failure) = (limit_word | RAISED, Ordering::AcqRel, Ordering::Acquire);
        is_past && self.limit_word.compare_exchange(limit_word, new, success, failure).is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_is_raised_by_the_clock_until_the_script_ends() {
        let (overrun, now) = (Overrun::default(), Instant::now());
        assert!(!overrun.look());
        overrun.begin(now, Some(Duration::from_secs(3600)));
        assert!(!overrun.look() && !overrun.is_raised());
        overrun.begin(now, Some(Duration::ZERO));
        std::thread::sleep(Duration::from_millis(2));
        assert!(!overrun.is_raised() && overrun.look() && overrun.is_raised() && overrun.look());
        overrun.end();
        assert!(!overrun.is_raised() && !overrun.look());
        overrun.begin(now, None);
        assert!(!overrun.look());
    }
}
