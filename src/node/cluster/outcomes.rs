//! Wakes the clients that wait for a majority under `primary-quorum`.

use super::Cluster;
use headcount_replication::QuorumOutcome;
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
        let (confirmations, mut relayed) = (&cluster.primary.confirmations, 0);
        loop {
            self.wanted.notified().await;
            let decided = cluster.decided.0.notified();
            if confirmations.decided() == relayed {
                decided.await;
            }
            relayed = confirmations.decided();
            self.decided.notify_waiters();
        }
    }

    /// Waits for the outcome of what a client has executed as the primary since the ticket `first`.
    /// The engine bounds the wait, by ending a tenure that no majority confirms.
    pub async fn since(&self, cluster: &Cluster, first: u64) -> QuorumOutcome {
        let tickets = first..=cluster.progress.ticket();
        if cluster.primary.confirmations.request() {
            cluster.probe_due.notify_one();
        }
        loop {
            let decided = self.decided.notified();
            if let Some(outcome) = cluster.primary.confirmations.outcome(&tickets) {
                return outcome;
            }
            self.wanted.notify_one();
            decided.await;
        }
    }
}
