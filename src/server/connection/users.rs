//! Holds the reply to a change of users back until the other nodes have that change.

use super::{Connection, End};
use headcount_command::shared_users;

impl Connection<'_> {
    /// Shares what the batch has done to users, and waits for all online nodes. If no majority has
    /// a change by then, the connection ends without replies, because the outcome is unknown.
    pub(super) async fn share_users(&mut self) -> Result<(), End> {
        let (node, edits) = (&self.shared.node, self.session.forwarding.user_edits.take());
        let Some((cluster, edits)) = node.cluster.as_ref().zip(edits) else { return Ok(()) };
        let needs_majority = !edits.changed.is_empty();
        shared_users::share(node, *edits);
        let drain = cluster.progress.ticket();
        self.session.drains.wrote = drain;
        self.held = std::mem::take(&mut self.shared.io_buffers.borrow_mut().replies.bytes);
        self.await_drain(drain, |_| needs_majority).await?;
        let voters = cluster.status_without_keys().roster.voters;
        let lacking = voters.iter().filter(|voter| cluster.progress.lacks(**voter, drain)).count();
        if needs_majority && lacking > 0 && 2 * lacking >= voters.len() {
            self.held.clear();
            return Err(self.close().await);
        }
        self.put_back_held();
        Ok(())
    }
}
