//! Holds back the events and messages of a command that runs as the primary, until all nodes that
//! read their own data have its writes (D2). A subscriber that reads a key because of a message
//! then sees the write, whichever node it asks.
//!
//! Messages are published deep inside commands, also by the store's observer, which knows no
//! session. So the dispatcher marks its thread while it runs such a command.

use super::delivery::{Delivery, Topic};
use crate::{Cluster, Node};
use parking_lot::Mutex;
use std::cell::Cell;
use std::collections::VecDeque;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::{Arc, OnceLock};

/// Size of the held messages at which all of them are delivered without further waiting.
const HELD_BYTES_MAX: usize = 64 << 20;

thread_local! {
    /// Whether this thread's batch has run a command whose reply waits for a probe.
    static IS_HOLDING: Cell<bool> = const { Cell::new(false) };
}

/// The messages that wait, in the order in which they were published. While there are any, all
/// other messages queue behind them.
#[derive(Default)]
pub(crate) struct HeldMessages {
    has_any: AtomicBool,
    queue: Mutex<Queue>,
    /// Set when a thread is first marked.
    cluster: OnceLock<Arc<Cluster>>,
}

#[derive(Default)]
struct Queue {
    messages: VecDeque<HeldMessage>,
    bytes: usize,
}

struct HeldMessage {
    /// The drain whose confirmation releases the message; 0 if it only waits for earlier messages.
    drain: u64,
    topic: Topic,
    channel: Box<[u8]>,
    payload: Box<[u8]>,
}

impl HeldMessage {
    fn bytes(&self) -> usize {
        size_of::<HeldMessage>() + self.channel.len() + self.payload.len()
    }
}

impl HeldMessages {
    /// Queues a message if it has to wait. Returns false if the caller has to deliver it now.
    pub(super) fn hold(
        &self,
        to: Delivery<'_>,
        topic: Topic,
        channel: &[u8],
        payload: &[u8],
    ) -> bool {
        let is_holding = IS_HOLDING.get();
        let cluster = self.cluster.get().filter(|_| is_holding || self.has_any.load(SeqCst));
        let Some(cluster) = cluster else { return false };
        let mut queue = self.queue.lock();
        if queue.bytes >= HELD_BYTES_MAX {
            self.deliver(&mut queue, Delivery { cluster: Some(cluster), ..to }, u64::MAX);
        }
        if !is_holding && queue.messages.is_empty() {
            return false;
        }
        let drain = if is_holding { cluster.progress.ticket() } else { 0 };
        let message =
            HeldMessage { drain, topic, channel: channel.into(), payload: payload.into() };
        queue.bytes += message.bytes();
        queue.messages.push_back(message);
        self.has_any.store(true, SeqCst);
        true
    }

    /// Delivers the first messages, as far as they wait for no later drain than `confirmed`.
    fn deliver(&self, queue: &mut Queue, to: Delivery<'_>, confirmed: u64) {
        while let Some(message) = queue.messages.pop_front_if(|it| it.drain <= confirmed) {
            queue.bytes -= message.bytes();
            to.deliver(message.topic, &message.channel, &message.payload);
        }
        if queue.messages.is_empty() {
            *queue = Queue::default();
            self.has_any.store(false, SeqCst);
        }
    }
}

impl Node {
    /// Holds back what this thread publishes from now on, until the next probe is confirmed.
    pub fn begin_holding_messages(&self, cluster: &Arc<Cluster>) {
        self.pubsub.held.cluster.get_or_init(|| cluster.clone());
        IS_HOLDING.set(true);
    }

    /// Undoes [`Node::begin_holding_messages`] for the thread's next messages.
    #[inline]
    pub fn end_holding_messages(&self) {
        IS_HOLDING.set(false);
    }

    /// Delivers the held messages whose commands have an outcome. A node that has stopped waiting
    /// for a primary delivers all of them. The caller must hold no key.
    pub fn release_messages(&self) {
        let held = &self.pubsub.held;
        let Some(cluster) = self.cluster.as_ref().filter(|_| held.has_any.load(SeqCst)) else {
            return;
        };
        let role = &cluster.primary;
        let confirmed = if role.is_unserved() { u64::MAX } else { role.confirmations.decided() };
        held.deliver(&mut held.queue.lock(), self.delivery(), confirmed);
    }
}
