//! How the values of members merge.

use headcount_base::{Replica, Stamp};
use std::fmt::Debug;

/// The value of a member as a CRDT.
///
/// Every change of a value comes with a new dot of the writer. So a replica that misses the change
/// notices that it lacks the dot. Reset parts of a value are replicated and collected like those of
/// a counter.
///
/// The default methods suit a value without increments.
pub trait Mergeable: Clone + Debug + Default + Eq + Send + Sync + 'static {
    fn merge(&mut self, other: &Self);

    /// Whether the value is visible. A member without a visible value does not exist.
    fn has_value(&self) -> bool {
        true
    }

    fn is_blank(&self) -> bool {
        true
    }

    /// Resets everything that this node has seen of the value.
    fn reset(&mut self) {
        self.drop_value();
    }

    /// Resets a value that has expired at a stamp. A type without a stamp of creation spares the
    /// parts that were begun since, because they may be those of the next value.
    fn reset_expired(&mut self, _at: Stamp) {
        self.reset();
    }

    /// Drops the writes of the replicas that `is_kept` rejects, whose additions were removed. Only
    /// values that keep a separate write for each replica need to implement this.
    fn keep_writes_of(&mut self, _is_kept: &dyn Fn(Replica) -> bool) {}

    /// Drops the contents that no replica needs once the member is removed.
    fn drop_value(&mut self) {}

    /// Drops the reset parts. The caller must know that the reset is causally stable.
    fn collect(&mut self) {}

    /// A hash of the reset parts that [`Mergeable::collect`] could drop. It is 0 if there are none.
    fn tombstones_hash(&self) -> u64 {
        0
    }

    /// Returns only the reset parts of the value.
    fn only_tombstones(&self) -> Self {
        Self::default()
    }

    /// A seeded hash of the live parts, which is the same in every process.
    fn digest(&self, seed: u64) -> u64;

    fn max_stamp(&self) -> Stamp {
        Stamp::NEVER
    }

    /// The part of the value that the replicas of a node have written.
    fn written_by(&self, _node: u32) -> Self {
        self.clone()
    }
}
