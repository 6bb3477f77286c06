//! Latencies of quorums, for INFO only.

use super::settings::Now;
use headcount_base::Latencies;
use std::hash::{Hash, Hasher};

/// Latencies measured per register, from the first request on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Times {
    /// Time until a read quorum had promised the ballot and returned its states.
    pub prepare: Latencies,
    /// Time until a write quorum had accepted a state.
    pub accept: Latencies,
}

/// Latencies do not distinguish states. Otherwise a model checker, which searches all states, would
/// never end.
impl Hash for Times {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

/// Notes the latency of a phase that started at `since_us`.
pub(super) fn note(latencies: &mut Latencies, since_us: u64, now: Now) {
    latencies.note(now.elapsed_us.saturating_sub(since_us).saturating_mul(1000));
}
