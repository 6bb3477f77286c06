//! How the values of members merge.

use headcount_base::{Replica, Stamp};
use std::fmt::Debug;

/// The value of a member as a CRDT. The default value is the one that no replica has written.
///
/// Every change of a value comes with a new dot of the writer. So a replica that misses the change
/// notices that it lacks the dot.
pub trait Mergeable: Clone + Debug + Default + Eq + Send + Sync + 'static {
    /// Joins the state of another replica. This must be commutative, associative and idempotent.
    fn merge(&mut self, other: &Self);

    /// Cancels all that this node has seen of the value, because its member is removed. A value
    /// without increments only has to free its memory.
    fn reset(&mut self) {}

    /// Drops the writes of the replicas that `is_kept` rejects. A value needs this only if it keeps
    /// the writes of different replicas apart.
    fn keep_writes_of(&mut self, _is_kept: &dyn Fn(Replica) -> bool) {}

    /// A seeded hash of the parts that are not reset. It must be the same in every process.
    fn digest(&self, seed: u64) -> u64;

    /// The latest stamp in the value, which later writes have to exceed.
    fn max_stamp(&self) -> Stamp {
        Stamp::NEVER
    }
}
