//! How much longer tests wait on a slow machine.

const SLOWNESS: &str = "HEADCOUNT_TESTS_SLOWNESS";

/// Returns the factor for every timeout that makes a test fail when it passes.
pub fn slowness() -> u32 {
    let text = std::env::var(SLOWNESS).unwrap_or_else(|_| "1".to_owned());
    text.parse().unwrap_or_else(|_| panic!("{SLOWNESS} must be a whole number"))
}
