//! Tracks how much of this node's batch log a peer has.

use crate::wire::message::Ack;
use headcount_base::{assert_rule, is_planted};

/// A peer's position in this node's batch log, as far as acknowledgements and sent frames tell.
#[derive(Debug, Default)]
pub(crate) struct PeerPosition {
    /// The last batch that the peer has merged, with or without gaps.
    delivered: u64,
    /// The batch up to which the peer has the whole batch log, at least in memory.
    has: u64,
    /// The batch up to which the peer durably has the whole batch log, by its acknowledgements.
    durable: u64,
    /// The last batch of which any part was ever sent to the peer.
    sent: u64,
    /// The last batch that any node had when the peer became a member. The peer gets later ones
    /// only: others may have deleted what is in an earlier one, and have collected the tombstones
    /// since. Instead the peer pulls a state that reflects those deletions.
    joined_after: u64,
}

impl PeerPosition {
    /// Records that the peer has become a member. At that time no other node had any batch after
    /// `last`.
    pub(crate) fn note_joined(&mut self, last: u64) {
        self.joined_after = last;
    }

    /// Discards what an earlier boot of the peer has acknowledged.
    pub(crate) fn note_restart(&mut self) {
        (self.delivered, self.has, self.durable) = (0, 0, 0);
    }

    /// Discards what the peer has acknowledged as durable, because it may have lost that.
    pub(crate) fn discard_durable(&mut self) {
        self.durable = 0;
    }

    /// Records that the peer has merged the batch log up to batch `delivered`, and returns the
    /// number of the next batch to send.
    pub(crate) fn resume(&mut self, delivered: u64) -> u64 {
        self.delivered = delivered;
        1 + if is_planted!(OldBatchesSent) { delivered } else { delivered.max(self.joined_after) }
    }

    /// Asserts R4 for the last batch that was sent on a connection, which is 0 for none.
    pub(crate) fn assert_joined_before(&self, sent: u64) {
        assert_rule!(
            "R4",
            sent == 0 || sent > self.joined_after,
            "batch {sent} is sent to a node that has joined after batch {}",
            self.joined_after
        );
    }

    /// Handles an acknowledgement. Returns true if the peer has more than before.
    pub(crate) fn acknowledged(&mut self, ack: &Ack) -> bool {
        self.delivered = self.delivered.max(ack.delivered);
        self.durable = self.durable.max(ack.durable);
        let has_more = ack.held > self.has;
        self.has = self.has.max(ack.held);
        has_more
    }

    /// The last batch that the peer has merged, with or without gaps.
    pub(crate) fn delivered(&self) -> u64 {
        self.delivered
    }

    /// Records that batches up to `seq` were sent.
    pub(crate) fn note_sent(&mut self, seq: u64) {
        self.sent = self.sent.max(seq);
    }

    /// Records that states were sent which contain everything up to the current last batch.
    pub(crate) fn note_sent_states(&mut self, last: u64) {
        self.sent = last;
    }

    /// The batch up to which the peer has the whole batch log, at least in memory. `held` is that
    /// batch according to the peer's latest version report.
    pub(crate) fn has(&self, held: u64) -> u64 {
        self.has.max(held)
    }

    /// The batch up to which the peer durably has the whole batch log. `held` is that batch
    /// according to the peer's latest version report.
    pub(crate) fn keeps(&self, held: u64) -> u64 {
        self.durable.max(held)
    }

    /// The batch after which the peer may have to be sent batches again. `held` is the one up to
    /// which it durably has the batch log.
    pub(crate) fn needs_after(&self, held: u64) -> u64 {
        held.min(self.delivered)
    }

    /// The last batch of which the peer may have a part.
    pub(crate) fn reach(&self, held: u64) -> u64 {
        held.max(self.delivered).max(self.sent)
    }
}
