//! The wall clock, checked against those of the other nodes.

use headcount_base::UnixMs;
use headcount_base::clock::{CheckedClock, MedianClock};
use headcount_system::since_boot;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// The check of the machine's clock against those of the other nodes. A process has one wall clock,
/// so that deadlines, stamps and TIME agree.
static CHECKED: CheckedClock = CheckedClock::new();

/// The time since the Unix epoch, by the clock that [`wall_ms`] uses.
pub fn since_epoch() -> Duration {
    let system = system_time();
    match checked_ms(UnixMs::new(as_ms(system))).get() {
        ms if ms == as_ms(system) => system,
        ms => Duration::from_millis(ms),
    }
}

/// Unix time in milliseconds: the machine's clock, or the median of the cluster's clocks if the two
/// differ too much.
pub fn wall_ms() -> UnixMs {
    checked_ms(system_ms())
}

/// [`wall_ms`] as a plain number, which the store and commands count in.
pub fn unix_ms() -> u64 {
    wall_ms().get()
}

/// Unix time in milliseconds by the machine's own clock; zero if that is set to an earlier time.
pub(crate) fn system_ms() -> UnixMs {
    UnixMs::new(as_ms(system_time()))
}

/// Returns [`wall_ms`] for a time that the machine's clock has just shown.
pub(crate) fn checked_ms(system_ms: UnixMs) -> UnixMs {
    if CHECKED.has_median() {
        UnixMs::new(CHECKED.check(system_ms.get(), as_ms(since_boot())))
    } else {
        system_ms
    }
}

/// Updates the median of the cluster's clocks and the tolerated deviation from it.
pub fn follow_clocks(median: Option<MedianClock>, slack_ms: u64) {
    CHECKED.follow(median, slack_ms, as_ms(since_boot()));
}

fn system_time() -> Duration {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default()
}

fn as_ms(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
