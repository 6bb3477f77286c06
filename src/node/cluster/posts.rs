//! Published messages on their way to the other nodes. Delivery is best effort: each peer receives
//! a message at most once.
//!
//! `pubsub_dropped_for_peers` does not count every loss. It leaves out keyspace events and messages
//! that were already on a link when it broke. Under `single-server-view`, it also leaves out
//! messages for disconnected nodes.

use headcount_replication::Post;
use parking_lot::Mutex;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use tokio::sync::Notify;

/// Maximum size of the messages that wait for the peer thread.
const WAITING_BYTES: usize = 8 << 20;

/// Published messages that wait for the peer thread, and statistics of their delivery.
#[derive(Default)]
pub struct Posts {
    waiting: Mutex<QueuedPosts>,
    /// Notified when the first message is added.
    pub queued: Notify,
    /// Number of messages handed to connections of peers, counted once per peer.
    pub sent: AtomicU64,
    /// Number of messages that were dropped: on a full queue, or for a peer that did not keep up.
    pub dropped: AtomicU64,
    /// Number of messages received from peers.
    pub received: AtomicU64,
}

/// Encoded messages, and their number.
#[derive(Default)]
pub struct QueuedPosts {
    /// The encoded messages, one after the other.
    pub frame: Vec<u8>,
    pub messages: u64,
}

impl Posts {
    /// Queues a message for the peer thread, or drops it if the queue is full.
    pub(crate) fn push(&self, post: Post<'_>) {
        let mut waiting = self.waiting.lock();
        if waiting.frame.len() + post.len_max() > WAITING_BYTES {
            self.dropped.fetch_add(1, Relaxed);
            return;
        }
        post.write(&mut waiting.frame);
        waiting.messages += 1;
        if waiting.messages == 1 {
            self.queued.notify_one();
        }
    }

    pub fn take(&self) -> QueuedPosts {
        std::mem::take(&mut *self.waiting.lock())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_nobody_takes_is_bounded_and_counted() {
        let posts = Posts::default();
        let payload = vec![0; 1 << 20];
        for _ in 0..10 {
            posts.push(Post { is_sharded: false, channel: b"c", payload: &payload });
        }
        let waiting = posts.take();
        assert_eq!((waiting.messages, posts.dropped.load(Relaxed)), (7, 3));
        assert!(waiting.frame.len() <= WAITING_BYTES);
        assert_eq!(posts.take().messages, 0);
    }
}
