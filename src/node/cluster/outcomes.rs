//! Wakes the clients that wait until a probe of the primary is confirmed.

use super::Cluster;
use headcount_replication::QuorumOutcome;
use headcount_replication::forwarding::Class;
use tokio::sync::Notify;

/// Wakes the waiting clients of one thread. The peers' thread would need a system call for each.
#[derive(Default)]
pub struct OutcomeRelay {
    wanted: Notify,
    decided: Notify,
}

impl OutcomeRelay {
    /// Has to run on the clients' thread, and never returns.
    pub async fn run(&self, cluster: &Cluster) {
        let (role, mut relayed) = (&cluster.primary, 0);
        loop {
            self.wanted.notified().await;
            let decided = cluster.decided.0.notified();
            if role.progress() == relayed {
                decided.await;
            }
            relayed = role.progress();
            self.decided.notify_waiters();
        }
    }

    /// Waits for the outcome of what a client has executed as the primary since the ticket `first`.
    /// The engine bounds the wait, by ending a tenure that no majority confirms.
    ///
    /// `class` is the highest class of those commands. Unless it is that of decisions, the outcome
    /// is unknown as soon as this node stops waiting for a primary (D6).
    pub async fn since(&self, cluster: &Cluster, first: u64, class: Class) -> QuorumOutcome {
        let tickets = first..=cluster.progress.ticket();
        if cluster.primary.confirmations.request() {
            cluster.probe_due.notify_one();
        }
        loop {
            let decided = self.decided.notified();
            if let Some(outcome) = cluster.primary.confirmations.outcome(&tickets) {
                return outcome;
            }
            if class != Class::Decision && cluster.primary.is_unserved() {
                return QuorumOutcome::Unknown;
            }
            self.wanted.notify_one();
            decided.await;
        }
    }
}
