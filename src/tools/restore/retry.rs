//! Retries of keys that the server cannot take yet, because it has to hear from its peers first.

use std::time::{Duration, Instant};

/// Time to wait without a success. The peers are considered unreachable after that.
const PATIENCE: Duration = Duration::from_secs(15);
const PAUSE: Duration = Duration::from_millis(200);

/// Keeps track of the time spent on retries.
#[derive(Debug, Default)]
pub struct Retry {
    begun: Option<Instant>,
}

impl Retry {
    /// Waits before the next attempt. Returns `false` if the time is used up.
    pub fn pause(&mut self) -> bool {
        let begun = *self.begun.get_or_insert_with(Instant::now);
        if begun.elapsed() >= PATIENCE {
            return false;
        }
        std::thread::sleep(PAUSE);
        true
    }

    /// Records that a retry has succeeded, so that a later wait gets the whole time again.
    pub fn succeed(&mut self) {
        self.begun = None;
    }
}
