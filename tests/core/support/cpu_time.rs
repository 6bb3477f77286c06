//! A clock for tests that compare costs.

use rustix::time::{ClockId, clock_gettime};

/// The CPU time of this thread, which a busy machine does not lengthen.
pub fn cpu_ns() -> i64 {
    let time = clock_gettime(ClockId::ThreadCPUTime);
    time.tv_sec * 1_000_000_000 + time.tv_nsec
}
