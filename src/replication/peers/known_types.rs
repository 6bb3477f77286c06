//! Tracks which data types all peers know. A node closes the connection if it receives an unknown
//! type, so nobody may create such keys during an upgrade.

use headcount_crdt::Kind;
use std::sync::atomic::{AtomicU64, Ordering};

/// Tells commands, without the engine's lock, which peer knows the fewest data types.
#[derive(Debug)]
pub struct KnownTypes {
    /// The number of types in the upper half, and the peer's node id in the lower one.
    fewest: AtomicU64,
}

impl Default for KnownTypes {
    fn default() -> KnownTypes {
        KnownTypes { fewest: AtomicU64::new(u64::MAX) }
    }
}

impl KnownTypes {
    /// Returns the node id of a peer that does not know a data type.
    pub fn lacking(&self, kind: Kind) -> Option<u32> {
        let fewest = self.fewest.load(Ordering::Relaxed);
        (fewest >> 32 <= kind as u64).then_some(fewest as u32)
    }

    /// Records how many types each peer knows, by node id.
    pub(super) fn publish(&self, peers: impl Iterator<Item = (u32, u8)>) {
        let fewest = peers.map(|(node, types)| u64::from(types) << 32 | u64::from(node)).min();
        self.fewest.store(fewest.unwrap_or(u64::MAX), Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_least_of_all_peers_counts() {
        let known = KnownTypes::default();
        assert_eq!(known.lacking(Kind::Stream), None);
        known.publish([(7, 6), (8, 5)].into_iter());
        assert_eq!(known.lacking(Kind::Stream), Some(8));
        assert_eq!(known.lacking(Kind::List), None);
        known.publish([(7, 6)].into_iter());
        assert_eq!(known.lacking(Kind::Stream), None);
    }
}
