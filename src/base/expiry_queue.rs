//! A queue of deadlines, the earliest first: when members of a collection may expire.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

/// A lazy heap of expiry times, each with the hash of its owner's name.
///
/// The deadline itself is stored with its owner, and the queue only guarantees an entry that is no
/// later. So extending a deadline costs nothing here: when the old entry is popped, the caller
/// reads the owner's current deadline and queues that.
#[derive(Clone, Debug, Default)]
pub struct ExpiryQueue {
    due: BinaryHeap<Reverse<(u64, u64)>>,
}

/// Stale entries are removed once the queue is longer than twice the number of live owners plus
/// this.
const SLACK: usize = 64;

impl ExpiryQueue {
    /// Adds an entry: the owner with this hash must be looked at by `at_ms`. Not needed if the
    /// owner has an earlier entry.
    pub fn note(&mut self, at_ms: u64, hash: u64) {
        self.due.push(Reverse((at_ms, hash)));
    }

    /// The time of the first entry. Its owner may have a later deadline by then.
    pub fn next_ms(&self) -> Option<u64> {
        self.due.peek().map(|Reverse((at_ms, _))| *at_ms)
    }

    /// Pops an entry whose time has come at `now_ms`, and returns its hash.
    pub fn pop_expired(&mut self, now_ms: u64) -> Option<u64> {
        if self.next_ms()? > now_ms {
            return None;
        }
        let Reverse(first) = self.due.pop()?;
        // Equal entries count as one, so those of an owner that was added repeatedly become one
        // when they come up.
        while self.due.peek() == Some(&Reverse(first)) {
            self.due.pop();
        }
        self.shrink_if_sparse();
        Some(first.1)
    }

    /// Whether the queue has so many stale entries, with this number of `living` owners, that
    /// [`ExpiryQueue::rebuild`] should run.
    pub fn is_overgrown(&self, living: usize) -> bool {
        self.due.len() > 2 * living + SLACK
    }

    /// Replaces all entries by those of the live owners, each given as its expiry time and its
    /// hash.
    pub fn rebuild(&mut self, living: impl Iterator<Item = (u64, u64)>) {
        self.due = living.map(Reverse).collect();
    }

    pub fn clear(&mut self) {
        self.due.clear();
        self.due.shrink_to(SLACK);
    }

    /// Frees memory once most entries are gone, in steps that keep the cost of an entry constant.
    fn shrink_if_sparse(&mut self) {
        if self.due.capacity() > SLACK && self.due.len() < self.due.capacity() / 8 {
            self.due.shrink_to(2 * self.due.len());
        }
    }

    pub fn heap_bytes(&self) -> usize {
        self.due.capacity() * size_of::<(u64, u64)>()
    }
}
