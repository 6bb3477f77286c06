//! Replicas in two bytes, for the entries that name one.

use super::{Replica, WordTable};
use std::num::NonZeroU16;

/// A replica's index in a table that lasts as long as the process. It must not be stored or sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplicaIndex(NonZeroU16);

static REPLICAS: WordTable = WordTable::empty();

impl ReplicaIndex {
    /// The index of a replica; `None` if there are too many replicas.
    pub fn of(replica: Replica) -> Option<ReplicaIndex> {
        let bits = u64::from(replica.node) << 32 | u64::from(replica.epoch);
        REPLICAS.index_of(bits).map(ReplicaIndex)
    }

    pub fn to_bytes(self) -> [u8; 2] {
        self.0.get().to_le_bytes()
    }

    /// The index that [`ReplicaIndex::to_bytes`] has returned.
    #[inline]
    pub fn from_bytes(bytes: [u8; 2]) -> Option<ReplicaIndex> {
        NonZeroU16::new(u16::from_le_bytes(bytes)).map(ReplicaIndex)
    }

    #[inline]
    pub fn replica(self) -> Replica {
        let bits = REPLICAS.get(self.0);
        Replica { node: (bits >> 32) as u32, epoch: bits as u32 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_replica_has_one_index() {
        let replicas = (0..1_000).map(|at| Replica { node: at / 10, epoch: 1_000_000 + at % 10 });
        let index = |replica| ReplicaIndex::of(replica).expect("a place");
        let known: Vec<_> = replicas.clone().map(|replica| (replica, index(replica))).collect();
        for (replica, known) in known {
            assert_eq!((index(replica), known.replica()), (known, replica));
        }
        assert_eq!(ReplicaIndex::of(Replica::NOBODY), None);
    }
}
