//! What a node tells another one of its group about the role of the primary.

use super::packet_body::PlainBody;
use super::vector::VersionVector;
use headcount_base::NodeId;
use serde::{Deserialize, Serialize};

/// A node's part in the change of primaries. Each connection begins with the default.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Standing {
    /// The number of the sender's bid, while it waits to become the primary.
    pub(crate) bid: Option<u64>,
    /// The number of the last bid that has made the sender the primary; 0 if none has.
    pub(crate) last_served: u64,
    /// The answer to the receiver's bid.
    pub(crate) consent: Option<Consent>,
}

/// Says that the sender does not execute commands as the primary.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Consent {
    pub(crate) bid: u64,
    /// The nodes of the group with which the sender has a connection.
    pub(crate) connected: Vec<NodeId>,
}

impl PlainBody for (Standing, VersionVector) {}
