//! Answers whether all members know a capability or a data type.

use crate::capabilities::{Capabilities, Capability};
use headcount_base::NodeId;
use parking_lot::Mutex;
use std::sync::atomic::{AtomicU8, AtomicU64, Ordering};

/// The capabilities of the other members, which commands read without the engine's lock.
#[derive(Debug)]
pub struct MemberCapabilities {
    /// The capabilities by node id. No other lock is taken while this one is held.
    of_nodes: Mutex<Vec<(NodeId, Capabilities)>>,
    /// Number of data types that all members know. Commands ask for these without a lock.
    common_types: AtomicU8,
    /// The encodings that all members know ([`Capabilities::to_stored`]); 0 if there is no member.
    common_encodings: AtomicU64,
}

impl Default for MemberCapabilities {
    fn default() -> MemberCapabilities {
        MemberCapabilities {
            of_nodes: Mutex::default(),
            common_types: AtomicU8::new(u8::MAX),
            common_encodings: AtomicU64::new(0),
        }
    }
}

impl MemberCapabilities {
    /// Returns the node id of a member that lacks a capability or a data type; `None` if all know
    /// it. Until its notice has arrived, a member has only [`Capabilities::PRESUMED`]. So the
    /// answer can change back when a node joins or restarts.
    pub fn lacking(&self, needed: impl Into<Capabilities>) -> Option<NodeId> {
        let needed = needed.into();
        if Capabilities::of_types(self.common_types.load(Ordering::Relaxed)).contains(needed) {
            return None;
        }
        self.of_nodes.lock().iter().find(|(_, has)| !has.contains(needed)).map(|(node, _)| *node)
    }

    /// Whether there are other members, and all of them have announced an encoding of data.
    pub fn all_read(&self, encoding: Capability) -> bool {
        Capabilities::default().with_stored(self.common_encodings()).contains(encoding)
    }

    pub(crate) fn common_encodings(&self) -> u64 {
        self.common_encodings.load(Ordering::Relaxed)
    }

    pub(super) fn publish(&self, of_nodes: Vec<(NodeId, Capabilities)>) {
        let common_types = of_nodes.iter().map(|(_, has)| has.types()).min();
        let encodings = of_nodes.iter().map(|(_, has)| has.to_stored()).reduce(|all, it| all & it);
        self.common_encodings.store(encodings.unwrap_or(0), Ordering::Relaxed);
        *self.of_nodes.lock() = of_nodes;
        self.common_types.store(common_types.unwrap_or(u8::MAX), Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::caller::Now;
    use crate::identity::ReplicaIdentity;
    use crate::peers::PeerTable;
    use crate::settings::ReplicationSettings;
    use crate::wire::{ClientAddress, Notice};
    use headcount_base::{MonoMs, UnixMs};
    use headcount_crdt::Kind;

    #[test]
    fn the_least_of_all_peers_counts() {
        let known = MemberCapabilities::default();
        assert_eq!(known.lacking(Kind::Stream), None);
        known.publish(vec![
            (NodeId::new(7), Kind::Stream.into()),
            (NodeId::new(8), Kind::List.into()),
        ]);
        assert_eq!(known.lacking(Kind::Stream), Some(NodeId::new(8)));
        assert_eq!(known.lacking(Kind::List), None);
        known.publish(vec![(NodeId::new(7), Kind::Stream.into())]);
        assert_eq!(known.lacking(Kind::Stream), None);
    }

    #[test]
    fn each_boot_has_to_announce_what_is_not_presumed() {
        let mut peers = PeerTable::default();
        let known = peers.capabilities();
        let lacking = || [known.lacking(Kind::Stream), known.lacking(Capability::Consent)];
        let node = NodeId::new(7);
        let mut identity = ReplicaIdentity::new(ReplicationSettings::for_tests(7), 1);
        let mut greeting = identity.greeting(ClientAddress::default(), Vec::new());
        let mut boot = |peers: &mut PeerTable| {
            greeting.boot_id.start += 1;
            peers.greeted(&greeting, Now::new(UnixMs::new(1), MonoMs::new(1)));
        };
        boot(&mut peers);
        assert_eq!(lacking(), [None, Some(node)]);
        peers.noticed(node, Notice { capabilities: Kind::List.into(), ..Notice::default() });
        assert_eq!(lacking(), [Some(node); 2]);
        boot(&mut peers);
        assert_eq!(lacking(), [Some(node); 2], "a restart is no upgrade");
        peers.noticed(node, Notice::default());
        assert_eq!(lacking(), [None; 2]);
        boot(&mut peers);
        assert_eq!(lacking(), [None, Some(node)]);
        peers.remove(node, "has left");
        assert_eq!(lacking(), [None; 2]);
    }
}
