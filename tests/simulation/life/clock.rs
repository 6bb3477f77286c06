//! Converts the time of the workloads and the network to that of the nodes.
//!
//! Three idle nodes exchange a million heartbeats a day, which take too long to simulate. So days
//! pass by skipping: the nodes run for the first second of each hour, and all are suspended for the
//! rest of it. Expiry times are stretched alike, and the nodes' own time limits are not.

#[derive(Clone, Copy)]
pub struct Clock {
    pub name: &'static str,
    /// The time that passes on the nodes for each second of the workload.
    pub second_ms: u64,
}

impl Clock {
    /// The time of the benchmark, in which nothing is skipped.
    pub const MINUTES: Clock = Clock { name: "minutes", second_ms: 1_000 };
    /// A life of 13 days, for four of which a node is down.
    pub const DAYS: Clock = Clock { name: "days", second_ms: 3_600_000 };
}
