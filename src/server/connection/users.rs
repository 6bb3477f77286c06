//! The two waits of a change of users: for the changes that a majority has, and until the other
//! nodes have this one.

use super::{Connection, End};
use headcount_command::shared_users::{self, UserEdits};
use headcount_node::Cluster;
use headcount_node::clients::flag;
use std::time::Duration;
use tokio::time::timeout;

impl Connection<'_> {
    /// Shares what the batch has done to users, and fetches what its next command needs. If no
    /// majority gets a change, the connection ends without replies, because the outcome is unknown.
    pub(super) async fn share_users(&mut self) -> Result<(), End> {
        let (node, edits) = (&self.shared.node, self.session.forwarding.user_edits.take());
        let Some((cluster, edits)) = node.cluster.as_ref().zip(edits) else { return Ok(()) };
        let wants_latest = edits.wants_latest;
        self.held = std::mem::take(&mut self.shared.io_buffers.borrow_mut().replies.bytes);
        if !self.spread(cluster, *edits).await? {
            self.held.clear();
            return Err(self.close().await);
        }
        if wants_latest {
            let voters = cluster.status_without_keys().roster.voters;
            let fetched = timeout(self.patience(), cluster.synced_with_majority(&voters));
            let has_latest = self.wait_for(flag::AWAITS_REPLY, fetched).await?.is_ok();
            self.session.forwarding.has_latest_users = Some(has_latest);
        }
        self.put_back_held();
        Ok(())
    }

    /// How long a command waits for a majority, before its change and after it.
    fn patience(&self) -> Duration {
        Duration::from_millis(self.shared.node.config().cluster_node_timeout_ms.into())
    }

    /// Writes the edits, and waits for all online nodes. Returns whether a majority has them.
    async fn spread(&mut self, cluster: &Cluster, mut edits: UserEdits) -> Result<bool, End> {
        let (node, directive) = (&self.shared.node, edits.directive.take());
        let has_changes = !edits.changed.is_empty();
        shared_users::share(node, edits);
        let drain = cluster.progress.ticket();
        self.session.drains.wrote = drain;
        self.await_drain(drain, |_| has_changes).await?;
        let voters = cluster.status_without_keys().roster.voters;
        // A voter that has just reconnected may not count as online yet.
        let stored = timeout(self.patience(), cluster.stored_by_majority(drain, &voters));
        let is_stored = !has_changes || self.finish(flag::AWAITS_REPLY, stored).await?.is_ok();
        if let Some(request) = directive {
            cluster.list_all_members();
            self.ask_nodes(&request, |other| other != node.keyspace.me().node_id()).await?;
        }
        Ok(is_stored)
    }
}
