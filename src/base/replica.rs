//! Identifies the writer of a contribution.

use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

/// A node in one of its epochs.
///
/// Only a replica writes its own contributions. A node that has lost state must not keep counting
/// in an epoch whose counts its peers remember. So every start takes a new epoch, or one of which
/// nobody has more than the node itself.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Replica {
    pub node: u32,
    pub epoch: u32,
}

/// The node id of all replicas that only change deadlines.
const DEADLINES: u32 = u32::MAX;

impl Replica {
    /// No replica. It sorts before all others and never writes.
    pub const NOBODY: Replica = Replica { node: 0, epoch: 0 };

    /// The replica under which this one merges the writes of an external writer. No other node
    /// writes under it. So a node that has all of this replica's writes also has all that it merged
    /// for the external writer.
    pub fn of_guest(self, node: u32) -> Replica {
        let seed = (u64::from(self.node) << 32 | u64::from(self.epoch)).to_le_bytes();
        Replica { node, epoch: xxh3_64(&seed) as u32 }
    }

    /// The replica as which this one changes the deadlines of set members (see
    /// `crdt/collection/dots.rs`).
    pub fn for_deadlines(self) -> Replica {
        self.of_guest(DEADLINES)
    }

    /// The replica as which this one offers deadlines to members that it has not found.
    pub fn for_offers(self) -> Replica {
        self.for_deadlines().for_deadlines()
    }

    /// A replica whose dots add no member, and that is the same on all nodes.
    pub const fn reserved(number: u32) -> Replica {
        Replica { node: DEADLINES, epoch: number }
    }

    /// The replica under which any node restores the base or counter cell that this one has begun
    /// at a stamp.
    pub fn for_restored(self, begun: crate::Stamp) -> Replica {
        let seed = (u128::from(begun.0) << 64 | u128::from(self.epoch)).to_le_bytes();
        Replica { epoch: xxh3_64(&seed) as u32, ..self }
    }

    /// A replica whose counter cells replace those of retired writers. No node has its node id, and
    /// it sorts before all other writers.
    pub const fn for_fold(number: u32) -> Replica {
        Replica { node: 0, epoch: number }
    }

    /// Whether this writer is one of [`Replica::for_fold`].
    #[inline]
    pub fn is_for_folds(self) -> bool {
        self.node == 0
    }

    /// Whether this is a replica that only changes deadlines.
    pub fn is_for_deadlines(self) -> bool {
        self.node == DEADLINES
    }

    /// Whether this replica has written as `writer`: as itself, or to change a deadline.
    pub fn has_written_as(self, writer: Replica) -> bool {
        writer == self || writer.is_for_deadlines() && writer == self.for_deadlines()
    }

    /// Whether peers learn of the writes of `writer` from this replica: `writer` is this replica,
    /// or one of its external writers.
    pub fn reports(self, writer: Replica) -> bool {
        writer == self || writer == self.of_guest(writer.node)
    }
}
