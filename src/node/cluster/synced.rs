//! Waits until this node has all writes that were acknowledged before a call of SYNCED.

use super::Cluster;
use headcount_base::NodeId;
use headcount_replication::SyncedCall;

impl Cluster {
    /// Begins a call, and has the peers asked for their writes.
    pub fn begin_synced(&self) -> SyncedCall {
        let call = self.synced.begin();
        self.wake.notify_one();
        call
    }

    /// Waits until a call is passed, which may never happen.
    pub async fn synced(&self, call: &SyncedCall) {
        loop {
            // Subscribe before the check, so that a tick in between is not missed.
            let ticked = self.confirmed.notified();
            if call.is_passed() {
                return;
            }
            ticked.await;
        }
    }

    /// Waits until this node has all that a majority of the `voters` has now, which may never
    /// happen.
    pub async fn synced_with_majority(&self, voters: &[NodeId]) {
        let call = self.synced.begin_for_all_writers();
        self.wake.notify_one();
        loop {
            let ticked = self.confirmed.notified();
            let is_seen = call.is_seen();
            let missing = call.missing();
            if is_seen && is_majority(voters, |node| missing.iter().all(|it| it.node != node)) {
                return;
            }
            ticked.await;
        }
    }

    /// Waits until a majority of the `voters` has a drain of this node, which may never happen.
    pub async fn stored_by_majority(&self, drain: u64, voters: &[NodeId]) {
        loop {
            let ticked = self.confirmed.notified();
            if is_majority(voters, |node| !self.progress.lacks(node, drain)) {
                return;
            }
            ticked.await;
        }
    }
}

/// Whether most of the `voters` have something. A group without voters needs no majority.
fn is_majority(voters: &[NodeId], has: impl Fn(NodeId) -> bool) -> bool {
    voters.is_empty() || 2 * voters.iter().filter(|node| has(**node)).count() > voters.len()
}
