//! The role of this node, as clients and operators are told it.

use super::Cluster;
use headcount_base::NodeId;
use headcount_replication::Status;

/// The primary of a group, as far as it is reported. A node that reaches no majority reports none
/// for its own group, so that load balancers leave it.
pub fn reported_primary(status: &Status, group: &str) -> Option<NodeId> {
    let is_refused = status.roster.lacks_quorum && group == status.group;
    status.roster.primary_of(group).filter(|_| !is_refused)
}

impl Cluster {
    /// Like [`Cluster::status_without_keys`], but the wait is bounded, so the caller may hold keys.
    /// Returns `None` until the engine runs.
    pub fn try_status(&self) -> Option<Status> {
        let is_noted = self.noted.lock().is_some();
        is_noted.then(|| self.status_without_keys())
    }
}
