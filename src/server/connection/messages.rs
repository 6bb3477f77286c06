//! Sends messages from other clients (channels, MONITOR, invalidations) to this one.

use super::{Connection, End, WRITE_BYTES};
use headcount_node::ClientHandle;
use headcount_store::{WaitState, Waiter};

impl Connection<'_> {
    /// Sends the messages in the inbox. With `appendfsync always`, a message waits for the disk as
    /// a reply does, so it never reveals a write that a crash could undo.
    pub(super) async fn send_messages(&mut self) -> Result<(), End> {
        while self.output.is_empty() && self.collect_messages() {
            self.await_disk().await?;
            self.send().await?;
        }
        Ok(())
    }

    /// Appends messages to the replies, up to the size of one write. Returns false if none wait.
    fn collect_messages(&self) -> bool {
        // A thread that serves this client's waiter locks the stage too, so messages about the
        // served operation follow its reply.
        let stage = self.session.waiter().map(Waiter::stage);
        if stage.as_ref().is_some_and(|stage| matches!(**stage, WaitState::Served(_))) {
            return false;
        }
        let replies = &mut self.shared.io_buffers.borrow_mut().replies.bytes;
        collect(&self.session.client, replies)
    }
}

/// Moves messages from the inbox of `client` to `replies`. Returns false if there are none.
pub(super) fn collect(client: &ClientHandle, replies: &mut Vec<u8>) -> bool {
    let before = replies.len();
    while replies.len() < before + WRITE_BYTES
        && let Some(message) = client.pop()
    {
        replies.extend_from_slice(&message);
    }
    replies.len() > before
}
