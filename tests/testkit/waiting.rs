//! Bounded waits for conditions.

use std::time::{Duration, Instant};

const SLOWNESS: &str = "HEADCOUNT_TESTS_SLOWNESS";
const PAUSE_MIN: Duration = Duration::from_millis(5);
const PAUSE_MAX: Duration = Duration::from_millis(50);

/// Returns the factor for every timeout that makes a test fail when it passes.
pub fn slowness() -> u32 {
    let text = std::env::var(SLOWNESS).unwrap_or_else(|_| "1".to_owned());
    text.parse().unwrap_or_else(|_| panic!("{SLOWNESS} must be a whole number"))
}

/// Maximum time for a server to start or stop, or for a condition to become true.
pub fn patience() -> Duration {
    Duration::from_secs(30) * slowness()
}

/// Polls a condition until it is true. The pauses grow with the wait, because most polls cost a
/// server CPU time that other tests need.
///
/// # Errors
/// Says that the condition did not become true within [`patience`].
pub fn wait_until(what: &str, is_true: impl FnMut() -> bool) -> Result<(), String> {
    wait_within(patience(), what, is_true)
}

/// Waits like [`wait_until`], for work that takes a debug build seconds of CPU time.
///
/// # Errors
/// Says that the condition did not become true within `patience`.
pub fn wait_within(
    patience: Duration,
    what: &str,
    mut is_true: impl FnMut() -> bool,
) -> Result<(), String> {
    let start = Instant::now();
    while !is_true() {
        if start.elapsed() > patience {
            return Err(format!("in {patience:?} it never came true that {what}"));
        }
        std::thread::sleep((start.elapsed() / 10).clamp(PAUSE_MIN, PAUSE_MAX));
    }
    Ok(())
}

/// Waits like [`wait_until`].
///
/// # Panics
/// Panics if the condition does not become true.
#[track_caller]
pub fn eventually(what: &str, is_true: impl FnMut() -> bool) {
    if let Err(why) = wait_until(what, is_true) {
        panic!("{why}");
    }
}
