//! What a node tells another one of its group about the role of the primary. It travels as a gossip
//! packet, which older releases drop (see `notice`).

use super::frame::EncodedFrame;
use super::message::ControlMessage;
use super::vector::VersionVector;
use serde::{Deserialize, Serialize};

const MARK: [u8; 5] = [0xfb; 5];

/// A node's part in the change of primaries. Each connection begins with the default.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Standing {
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
    pub(crate) connected: Vec<u32>,
}

impl Standing {
    /// Encodes the standing with `may`, the upper bound of the sender's state.
    pub(crate) fn to_frame(&self, may: &VersionVector) -> EncodedFrame {
        // Serialising plain structures into memory cannot fail.
        let standing = postcard::to_stdvec(&(self, may)).unwrap_or_default();
        ControlMessage::Gossip([&MARK[..], &standing].concat()).to_frame()
    }

    /// Decodes the standing in a gossip packet; `None` if the packet has none.
    pub(crate) fn read(packet: &[u8]) -> Option<(Standing, VersionVector)> {
        postcard::take_from_bytes(packet.strip_prefix(&MARK)?).ok().map(|(standing, _)| standing)
    }
}
