//! Holds the replies of a primary back until a majority has what they show (`primary-quorum`).

use super::{Connection, End};
use headcount_command::After;
use headcount_node::clients::flag;
use headcount_replication::QuorumOutcome;

impl Connection<'_> {
    /// Waits for the outcome of the commands that the session has executed as the primary. If that
    /// is unknown, the connection ends without their replies, as if the node had failed.
    pub(super) async fn await_majority(&mut self) -> Result<(), End> {
        let (shared, first) = (self.shared, self.session.drains.as_primary.take());
        let Some((cluster, first)) = shared.node.cluster.as_ref().zip(first) else { return Ok(()) };
        let has_replies = !shared.io_buffers.borrow().replies.bytes.is_empty();
        if matches!(self.session.after, After::AwaitScript { .. } | After::AwaitFlush { .. }) {
            // The last command has yet to end.
            self.session.drains.as_primary.set(Some(first));
            if !has_replies {
                return Ok(());
            }
        }
        let spare = shared.io_buffers.borrow_mut().replies.spare();
        let replies = std::mem::replace(&mut shared.io_buffers.borrow_mut().replies.bytes, spare);
        match self.finish(flag::AWAITS_REPLY, cluster.outcome_since(first)).await? {
            QuorumOutcome::Confirmed => shared.io_buffers.borrow_mut().replies.put_back(replies),
            QuorumOutcome::Unknown => return Err(self.close().await),
        }
        Ok(())
    }
}
