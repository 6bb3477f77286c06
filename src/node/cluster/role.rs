//! The role of this node, as clients and operators are told it.

use super::Cluster;
use crate::Node;
use headcount_base::NodeId;
use headcount_config::{KeyLevel, KeyLevels};
use headcount_replication::Status;

/// The primary of a group, as far as it is reported. A node that reaches no majority reports none
/// for its own group, so that load balancers leave it.
pub fn reported_primary(status: &Status, group: &str) -> Option<NodeId> {
    let is_refused = status.roster.lacks_quorum && group == status.group;
    status.roster.primary_of(group).filter(|_| !is_refused)
}

impl Node {
    /// Where the commands on a key run. All keys of a node without a cluster are local.
    pub fn level_of(&self, key: &[u8]) -> KeyLevel {
        let Some(cluster) = &self.cluster else { return KeyLevel::Local };
        cluster.primary.level_of(key, &self.config().one_address.levels)
    }

    /// The levels of all keys. While a member runs 0.5.0, the keys without a prefix are local.
    pub(crate) fn levels_in_effect(&self) -> KeyLevels {
        let levels = &self.config().one_address.levels;
        let has_old_member = self.cluster.as_ref().is_some_and(|it| it.primary.has_old_member());
        if has_old_member { levels.with_local_default() } else { levels.clone() }
    }

    /// Whether this node refuses every command on a key: it has no majority, all keys have a
    /// `primary-prefix`, and no other group or voter answers for any.
    pub fn refuses_all_keys(&self) -> bool {
        let Some(cluster) = self.cluster.as_ref().filter(|it| it.primary.lacks_quorum()) else {
            return false;
        };
        let levels = &self.config().one_address.levels;
        !(levels.has(KeyLevel::Local) || levels.has(KeyLevel::ByClass))
            && !cluster.slot_table.is_partial()
            && self.consensus.is_none()
    }
}

impl Cluster {
    /// Like [`Cluster::status_without_keys`], but the wait is bounded, so the caller may hold keys.
    /// Returns `None` until the engine runs.
    pub fn try_status(&self) -> Option<Status> {
        let is_noted = self.noted.lock().is_some();
        is_noted.then(|| self.status_without_keys())
    }
}
