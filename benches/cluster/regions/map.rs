//! The three regions, and the links between them.

use headcount_testkit::proxy::Way;
use std::time::Duration;

pub const REGIONS: [&str; 3] = ["eu", "us", "ap"];
const ROUND_TRIPS_MS: [[u64; 3]; 3] = [[0, 80, 240], [80, 0, 160], [240, 160, 0]];
/// 100 Mbit/s.
const BYTES_PER_S: u32 = 12_500_000;

/// Returns what happens to the data between two servers in these regions.
pub fn link(from: usize, to: usize) -> Way {
    let delay = Duration::from_millis(ROUND_TRIPS_MS[from][to] / 2);
    if from == to { Way::Open } else { Way::Throttled { bytes_per_s: BYTES_PER_S, delay } }
}
