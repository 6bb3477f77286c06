//! The applications. Each checks its replies by what it has sent, and knows nothing of merge rules.

mod counters;
mod heartbeats;
mod limiters;
mod mixed;
mod sessions;

use super::balancer::Balancer;
use super::report::Wrong;
use super::run::Size;
use counters::DailyCounters;
use heartbeats::Heartbeats;
use limiters::{NewNames, ReusedNames};
use mixed::Mixed;
use sessions::Sessions;
use std::collections::BTreeMap;
use std::io;
use std::mem::take;

/// No check depends on a write or an expiry that is less than this away.
const SLACK_MS: u64 = 1_000;

pub(super) trait Application {
    /// Serves one request of a user, which may take several commands.
    fn request(&mut self, balancer: &mut Balancer<'_>) -> io::Result<()>;

    /// Checks the data on all present nodes, at the end of a phase.
    fn audit(&mut self, balancer: &mut Balancer<'_>) -> io::Result<()>;
}

pub struct Workload {
    pub name: &'static str,
    pub(super) start: fn(Size) -> Box<dyn Application>,
}

pub const WORKLOADS: [Workload; 6] = [
    Workload { name: "limiter-reused", start: |size| Box::new(ReusedNames::new(size)) },
    Workload { name: "limiter-new", start: |size| Box::new(NewNames::new(size)) },
    Workload { name: "sessions", start: |size| Box::new(Sessions::new(size)) },
    Workload { name: "large-set", start: |size| Box::new(Heartbeats::in_large_set(size)) },
    Workload { name: "small-sets", start: |size| Box::new(Heartbeats::in_small_sets(size)) },
    Workload { name: "daily-counters", start: |size| Box::new(DailyCounters::new(size)) },
];

/// All workloads on one cluster.
pub const MIXED: Workload = Workload { name: "all", start: |size| Box::new(Mixed::new(size)) };

/// When a key or member expires. The application knows only that the server has read its clock
/// between the command and the reply.
#[derive(Clone, Copy, Default)]
struct Expiry {
    earliest_ms: u64,
    latest_ms: u64,
}

impl Expiry {
    /// Returns the expiry that a command has set whose reply has just arrived.
    fn after(ttl_s: u64, sent_ms: u64, balancer: &Balancer<'_>) -> Expiry {
        let ttl_ms = ttl_s * 1_000;
        Expiry { earliest_ms: sent_ms + ttl_ms, latest_ms: balancer.now_ms() + ttl_ms }
    }

    fn is_ahead(self, now_ms: u64) -> bool {
        now_ms + SLACK_MS < self.earliest_ms
    }

    fn has_passed(self, now_ms: u64) -> bool {
        self.latest_ms + SLACK_MS < now_ms
    }
}

/// Checks that the keys whose expiry has passed are gone, and takes them off the list.
fn audit_expired(
    keys: &mut BTreeMap<String, Expiry>,
    balancer: &mut Balancer<'_>,
) -> io::Result<()> {
    let now_ms = balancer.now_ms();
    let (expired, left) = take(keys).into_iter().partition(|(_, it)| it.has_passed(now_ms));
    *keys = left;
    balancer.expect_gone(&BTreeMap::into_keys(expired).collect::<Vec<_>>(), Wrong::Endless)
}
