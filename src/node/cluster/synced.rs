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
        let call = self.begin_synced();
        loop {
            let ticked = self.confirmed.notified();
            if call.is_seen() {
                let lacked = call.missing().iter().filter(|it| voters.contains(&it.node)).count();
                if lacked == 0 || 2 * lacked < voters.len() {
                    return;
                }
            }
            ticked.await;
        }
    }
}
