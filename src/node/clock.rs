//! The wall clock, and a clock that never jumps.

use rustix::time::{ClockId, clock_gettime};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// The time since the Unix epoch; zero if the clock is set to an earlier time.
pub fn since_epoch() -> Duration {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default()
}

/// The time since the Unix epoch in milliseconds.
pub fn unix_ms() -> u64 {
    u64::try_from(since_epoch().as_millis()).unwrap_or(u64::MAX)
}

/// The time since the machine started, including the time that it was suspended (`CLOCK_BOOTTIME`).
/// This clock never goes back.
pub fn since_boot() -> Duration {
    let since_boot = clock_gettime(ClockId::Boottime);
    Duration::try_from(since_boot).unwrap_or_default()
}
