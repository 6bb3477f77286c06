//! One peer: the queue of messages to it, and what it has said in the current pairing.

use super::missed::Undelivered;
use super::primaries::Placement;
use super::receipts::Receipts;
use super::subscribers::SubscriberCounts;
use headcount_base::NodeId;
use headcount_replication::{ConnectionId, Post, SingleServerMessage};
use std::sync::Arc;
use tokio::sync::Notify;

/// Size of the waiting messages, and of the waiting posts, at which no more are queued for a peer.
const QUEUE_BYTES: usize = 16 << 20;

pub(super) struct Member {
    pub(super) node: NodeId,
    /// The connection on which this node sends to the peer.
    pub(super) connection: ConnectionId,
    /// Wakes the task of that connection.
    wake: Arc<Notify>,
    /// Whether a packet has to be sent, even an empty one.
    pub(super) is_due: bool,
    /// Encoded posts. They outlast a pairing, since they depend on no state.
    pub(super) posts: Vec<u8>,
    pub(super) pairing: Pairing,
    pub(super) undelivered: Undelivered,
}

/// A period in which two nodes have received all of each other's messages.
#[derive(Default)]
pub(super) struct Pairing {
    pub(super) tokens: Tokens,
    /// Whether the peer has echoed this node's token.
    pub(super) is_answered: bool,
    /// Whether the peer has fallen behind, so that the next tick ends the pairing.
    pub(super) is_broken: bool,
    /// Encoded messages that wait for the connection.
    pub(super) messages: Vec<u8>,
    /// Size of the snapshot that began the pairing, which does not count against the queue's limit.
    pub(super) snapshot_bytes: usize,
    /// The number of the last message or post that was queued. The snapshot has number 1.
    pub(super) queued: u64,
    pub(super) acknowledged: u64,
    /// The number of the peer's last message or post that this node has applied.
    pub(super) applied: u64,
    pub(super) id_base: Option<u64>,
    pub(super) placement: Placement,
    pub(super) subscribers: SubscriberCounts,
    /// The prefixes of the keys that the peer's clients read from this node.
    pub(super) reads_here: Vec<Vec<u8>>,
    /// The prefixes of the keys that this node's clients read from the peer.
    pub(super) read_there: Vec<Vec<u8>>,
}

/// The random numbers that identify a pairing. That of a node whose view is off is 0.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Tokens {
    pub(super) own: u64,
    pub(super) peer: u64,
}

impl Tokens {
    pub(super) fn are_complete(self) -> bool {
        self.own != 0 && self.peer != 0
    }
}

impl Member {
    pub(super) fn new(
        node: NodeId,
        connection: ConnectionId,
        wake: Arc<Notify>,
        undelivered: Undelivered,
    ) -> Member {
        let (posts, pairing) = Default::default();
        Member { node, connection, wake, is_due: false, posts, pairing, undelivered }
    }

    /// Whether messages are sent to the peer.
    pub(super) fn is_paired(&self) -> bool {
        self.pairing.tokens.are_complete() && !self.pairing.is_broken
    }

    /// Whether both nodes have applied each other's snapshot.
    pub(super) fn is_settled(&self) -> bool {
        self.is_paired() && self.pairing.acknowledged > 0 && self.pairing.applied > 0
    }

    /// Queues a message. No message may be skipped, so a full queue ends the pairing.
    pub(super) fn send(&mut self, message: &SingleServerMessage<'_>) {
        let pairing = &mut self.pairing;
        pairing.is_broken |= pairing.messages.len() > pairing.snapshot_bytes + QUEUE_BYTES;
        if self.is_paired() {
            message.write(&mut self.pairing.messages);
            self.note_queued();
        }
    }

    /// Queues a published message. Returns false if too many are waiting.
    pub(super) fn post(&mut self, post: Post<'_>) -> bool {
        let has_room = self.posts.len() < QUEUE_BYTES;
        if has_room {
            post.write(&mut self.posts);
            self.undelivered.in_flight.add(post.channel);
            self.note_queued();
        } else {
            self.undelivered.missed.add(post.channel);
        }
        has_room
    }

    /// Tells the peer which channels it has missed, once it has acknowledged the last such report.
    pub(super) fn report_missed(&mut self) {
        let Undelivered { missed, report, .. } = &self.undelivered;
        if self.is_paired() && report.is_none() && !missed.is_empty() {
            let missed = std::mem::take(&mut self.undelivered.missed);
            let number = self.pairing.queued + 1;
            self.send(&missed.to_message());
            self.undelivered.report = Some((missed, number));
        }
    }

    /// Whether the peer may have subscribers to keyspace events of which this node does not know.
    pub(super) fn misses_events(&self) -> bool {
        self.undelivered.expects_events && self.pairing.applied == 0
    }

    fn note_queued(&mut self) {
        if self.is_paired() {
            self.pairing.queued += 1;
            Receipts::expect_from(self);
        }
        self.send_soon();
    }

    pub(super) fn send_soon(&mut self) {
        if !std::mem::replace(&mut self.is_due, true) {
            self.wake.notify_one();
        }
    }
}
