//! How many cases randomised tests try.

use std::ops::Range;

/// The seeds to try: `count` of them, from 0 on.
///
/// `HEADCOUNT_SEEDS` in the environment sets another count, `HEADCOUNT_FIRST_SEED` another start.
/// `HEADCOUNT_SEED` selects a single seed, such as the one that a failure names.
pub fn seeds(count: u64) -> Range<u64> {
    if let Some(seed) = number("HEADCOUNT_SEED") {
        return seed..seed + 1;
    }
    let first = number("HEADCOUNT_FIRST_SEED").unwrap_or(0);
    first..first + number("HEADCOUNT_SEEDS").unwrap_or(count)
}

/// Factor for the number of cases of property tests: `HEADCOUNT_EFFORT` in the environment, or 1,
/// which keeps `cargo test` short.
pub fn effort() -> u32 {
    number("HEADCOUNT_EFFORT").map_or(1, |times| times as u32)
}

fn number(name: &str) -> Option<u64> {
    let value = std::env::var(name).ok()?;
    Some(value.parse().unwrap_or_else(|_| panic!("{name}={value} is no number")))
}
