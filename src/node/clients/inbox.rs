//! A client's inbox: messages from other connections, such as MONITOR lines, published messages,
//! and invalidations.
//!
//! A sender never waits. A client that reads too slowly for its inbox is closed instead.

use bytes::Bytes;
use headcount_config::BufferLimit;
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// Replaces a hard limit of 0, which means no limit in Redis: every queue needs a bound here.
const UNLIMITED_BYTES: u64 = 1 << 30;

/// Messages that wait until the client's connection sends them.
#[derive(Default)]
pub(super) struct Inbox {
    messages: Mutex<Messages>,
    /// Memory of the messages and their places in the queue.
    bytes: AtomicUsize,
}

#[derive(Default)]
struct Messages {
    queue: VecDeque<Bytes>,
    /// Whether the limit was exceeded. The client is being closed, and gets no more messages.
    is_full: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Pushed {
    /// The message was queued. The connection has already been woken for earlier ones.
    Queued,
    /// The message was queued, and the caller has to wake the connection.
    NeedsWake,
    /// The limit is exceeded, and the caller has to close the client.
    LimitExceeded,
    /// The client is being closed already, so the message was dropped.
    AlreadyClosing,
}

impl Inbox {
    /// Queues a message. `limit` applies to the inbox together with `unsent_bytes`, the client's
    /// other unsent output.
    pub(crate) fn push(&self, message: Bytes, limit: BufferLimit, unsent_bytes: usize) -> Pushed {
        let mut messages = self.messages.lock();
        if messages.is_full {
            return Pushed::AlreadyClosing;
        }
        let cost = cost(&message);
        let waited = self.bytes.load(Relaxed);
        let before = (waited + unsent_bytes) as u64;
        let after = before + cost as u64;
        if after > hard_bytes(limit) {
            *messages = Messages { queue: VecDeque::new(), is_full: true };
            self.bytes.store(0, Relaxed);
            return Pushed::LimitExceeded;
        }
        messages.queue.push_back(message);
        self.bytes.store(waited + cost, Relaxed);
        // The connection runs the timer of the soft limit, so it has to know when that is exceeded.
        let is_soft =
            limit.soft_bytes != 0 && before <= limit.soft_bytes && after > limit.soft_bytes;
        if waited == 0 || is_soft { Pushed::NeedsWake } else { Pushed::Queued }
    }

    /// Takes the oldest message.
    #[inline]
    pub(crate) fn pop(&self) -> Option<Bytes> {
        let mut messages = self.messages.lock();
        let message = messages.queue.pop_front()?;
        self.bytes.store(self.bytes.load(Relaxed).saturating_sub(cost(&message)), Relaxed);
        if messages.queue.is_empty() && messages.queue.capacity() > KEPT_MESSAGES {
            messages.queue = VecDeque::new();
        }
        Some(message)
    }

    /// Memory of the waiting messages, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes.load(Relaxed)
    }
}

/// Capacity up to which an empty queue keeps its memory.
const KEPT_MESSAGES: usize = 64;

/// The memory of a message, including its place in the queue.
fn cost(message: &Bytes) -> usize {
    message.len() + size_of::<Bytes>()
}

fn hard_bytes(limit: BufferLimit) -> u64 {
    if limit.hard_bytes == 0 { UNLIMITED_BYTES } else { limit.hard_bytes }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMIT: BufferLimit = BufferLimit { hard_bytes: 1000, soft_bytes: 500, soft_s: 1 };

    fn message(cost: usize) -> Bytes {
        Bytes::from(vec![b'x'; cost - size_of::<Bytes>()])
    }

    #[test]
    fn the_first_message_and_the_soft_limit_wake_the_connection() {
        let inbox = Inbox::default();
        assert_eq!(inbox.push(message(100), LIMIT, 0), Pushed::NeedsWake);
        assert_eq!(inbox.push(message(400), LIMIT, 0), Pushed::Queued);
        assert_eq!(inbox.push(message(100), LIMIT, 0), Pushed::NeedsWake);
        assert_eq!(inbox.push(message(100), LIMIT, 0), Pushed::Queued);
        assert_eq!(inbox.bytes(), 700);
    }

    #[test]
    fn other_unsent_output_counts_towards_the_limit() {
        let inbox = Inbox::default();
        assert_eq!(inbox.push(message(100), LIMIT, 900), Pushed::NeedsWake);
        assert_eq!(inbox.push(message(100), LIMIT, 900), Pushed::LimitExceeded);
        assert_eq!(inbox.push(message(100), LIMIT, 0), Pushed::AlreadyClosing);
        assert!(inbox.pop().is_none(), "waiting messages are freed at once");
        assert_eq!(inbox.bytes(), 0);
    }

    #[test]
    fn empty_messages_count_towards_the_limit() {
        let inbox = Inbox::default();
        let pushed = (0..100).map(|_| inbox.push(Bytes::from_static(b""), LIMIT, 0));
        let kept = pushed.take_while(|pushed| *pushed != Pushed::LimitExceeded).count();
        assert_eq!(kept, 1000 / size_of::<Bytes>());
    }

    #[test]
    fn a_hard_limit_of_zero_is_one_gibibyte() {
        let inbox = Inbox::default();
        let none = BufferLimit { hard_bytes: 0, soft_bytes: 0, soft_s: 0 };
        assert_eq!(inbox.push(message(1000), none, 1 << 20), Pushed::NeedsWake);
        assert_eq!(inbox.push(message(1000), none, 1 << 30), Pushed::LimitExceeded);
    }
}
