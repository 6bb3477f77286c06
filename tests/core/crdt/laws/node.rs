//! One node's replica of one key, for tests that play out a scenario step by step.

use headcount_base::clock::Clock;
use headcount_base::{Replica, Tag};
use headcount_crdt::{Key, Tombstones, Visible, Write};

/// Unix time in milliseconds from which scenarios count.
pub const START_MS: u64 = 1_000_000;

pub struct Node {
    pub key: Key,
    pub clock: Clock,
    pub replica: Replica,
}

impl Node {
    pub fn new(node: u32) -> Node {
        Node { key: Key::default(), clock: Clock::default(), replica: Replica { node, epoch: 1 } }
    }

    /// Writes `ms` milliseconds after the start, by this node's wall clock.
    pub fn write<R>(&mut self, ms: u64, write: impl FnOnce(&mut Key, &Write) -> R) -> R {
        let now_ms = START_MS + ms;
        let tag = Tag::new(self.clock.stamp(now_ms), self.replica);
        let context = Write::new(now_ms, tag, Tombstones::KEEP);
        self.key.purge_expired(now_ms, Tombstones::KEEP);
        write(&mut self.key, &context)
    }

    /// Merges the state of the key on another node, as if it had arrived in a batch.
    pub fn merge(&mut self, key: &Key) {
        self.clock.observe(key.max_stamp());
        self.key.merge(key, Tombstones::KEEP);
    }
}

/// Returns the visible string.
pub fn string_at(key: &Key, ms: u64) -> Option<String> {
    Some(match key.string(START_MS + ms)? {
        Visible::Integer(value) => value.to_string(),
        Visible::Bytes(string) => String::from_utf8_lossy(string).into_owned(),
        Visible::Number(string) => string,
        Visible::Composed(string) => String::from_utf8_lossy(&string).into_owned(),
    })
}
