//! Identifies a node of a cluster.

use crate::Replica;
use serde::{Deserialize, Serialize};
use std::fmt;

/// The id of a node. It is encoded and formatted as its number.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct NodeId(u32);

impl NodeId {
    #[inline]
    pub const fn new(number: u32) -> NodeId {
        NodeId(number)
    }

    /// The id as a number, for the store and for encodings.
    #[inline]
    pub const fn get(self) -> u32 {
        self.0
    }

    /// The replica as which this node writes in an epoch.
    #[inline]
    pub const fn in_epoch(self, epoch: u32) -> Replica {
        Replica { node: self.0, epoch }
    }
}

impl Replica {
    /// The node that writes as this replica.
    #[inline]
    pub const fn node_id(self) -> NodeId {
        NodeId(self.node)
    }
}

impl fmt::Debug for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.0, f)
    }
}

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}

impl fmt::LowerHex for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::LowerHex::fmt(&self.0, f)
    }
}
