//! Settings and times that the driver passes to the protocol.

/// The current time, which the driver passes in because the protocol reads no clock.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Now {
    /// Unix time, by which keys expire. It may go back. The driver checks it against the other
    /// nodes' clocks ([`CheckedClock`](headcount_base::clock::CheckedClock)), so that one wrong
    /// clock has no effect.
    pub unix_ms: u64,
    /// Milliseconds since a moment before the start of the process, including the time that the
    /// machine was suspended (`CLOCK_BOOTTIME`). It never goes back.
    pub elapsed_ms: u64,
    /// `elapsed_ms` in microseconds. It is only used to measure latencies.
    pub elapsed_us: u64,
}

/// How many tokens a register stores, and for how long.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct TokenLimits {
    pub max: usize,
    /// Age at which a token expires, counted from the stamp that the register had when it was used.
    pub age_ms: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct PaxosSettings {
    pub tokens: TokenLimits,
    /// Maximum number of unfinished operations; further ones are refused at once.
    pub operations_max: usize,
    /// Maximum number of proposals in flight for one key.
    pub pipeline_max: usize,
    /// Maximum number of operations in one proposal.
    pub batch_max: usize,
    /// Approximate number of idle registers whose last state a node caches as proposer.
    pub cached_keys_max: usize,
    /// Time after which an unanswered request is sent again.
    pub resend_ms: u64,
    /// Backoff after the first refused ballot. It doubles with each further refusal.
    pub backoff_min_ms: u64,
    pub backoff_max_ms: u64,
    /// Age at which an abandoned tombstone is swept.
    pub collect_after_ms: u64,
    /// Length of a lease, at most [`LEASE_MAX_MS`](super::LEASE_MAX_MS); 0 disables leases. If the
    /// leaseholder crashes, no other node can take over before the lease has ended.
    pub lease_ms: u64,
    /// Maximum relative difference in speed between two clocks, in thousandths.
    pub lease_drift_permille: u64,
}

impl Default for PaxosSettings {
    fn default() -> PaxosSettings {
        PaxosSettings {
            tokens: TokenLimits { max: 1000, age_ms: 10 * 60 * 1000 },
            operations_max: 100_000,
            pipeline_max: 4,
            batch_max: 1024,
            cached_keys_max: 100_000,
            resend_ms: 100,
            backoff_min_ms: 4,
            backoff_max_ms: 500,
            collect_after_ms: 2000,
            lease_ms: 700,
            lease_drift_permille: 10,
        }
    }
}
