//! Replicas in two bytes, for the entries that name one.

use super::Replica;
use std::num::NonZeroU16;
use std::sync::atomic::{AtomicU64, Ordering};

/// A replica's index in a table that lasts as long as the process. It must not be stored or sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplicaIndex(NonZeroU16);

/// A hash table of all replicas that were ever given an index. Free buckets hold 0, and an index
/// never changes, so that threads need no lock.
static REPLICAS: [AtomicU64; PLACES] = [const { AtomicU64::new(0) }; PLACES];

const PLACES: usize = 1 << 16;
/// Maximum number of buckets that a search tries.
const TRIES: usize = 64;

impl ReplicaIndex {
    /// The index of a replica; `None` if there are too many replicas.
    pub fn of(replica: Replica) -> Option<ReplicaIndex> {
        let bits = u64::from(replica.node) << 32 | u64::from(replica.epoch);
        if replica == Replica::NOBODY {
            return None;
        }
        // Multiplicative hashing: the high bits depend on all others.
        let start = (bits.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 48) as usize;
        let indexes = (start..start + TRIES).map(|place| place % PLACES);
        let is_taken = |index: &usize| {
            let place = &REPLICAS[*index];
            let found = match place.load(Ordering::Relaxed) {
                0 => place.compare_exchange(0, bits, Ordering::Relaxed, Ordering::Relaxed),
                found => Err(found),
            };
            found.map_or_else(|found| found == bits, |_| true)
        };
        let index = indexes.filter(|index| *index > 0).find(is_taken)?;
        NonZeroU16::new(index as u16).map(ReplicaIndex)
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
        let bits = REPLICAS[usize::from(self.0.get())].load(Ordering::Relaxed);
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
