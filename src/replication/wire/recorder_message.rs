//! The messages of the recorder. They travel as gossip packets, which older releases drop (see
//! `notice`).

use super::frame::EncodedFrame;
use super::message::ControlMessage;
use super::vector::VersionVector;
use serde::{Deserialize, Serialize};

const MARK: [u8; 5] = [0xf9; 5];

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum RecorderMessage {
    /// Tells the sender's group whether it could record.
    Fitness(Fitness),
    /// Begins the round with this number. It follows the sender's batches.
    Question(u64),
    /// It follows the sender's batches too.
    Answer(RoundAnswer),
    Parcel(Parcel),
    /// Says that a majority of the sender's group has the events of the parcel with this number.
    Receipt(u64),
}

/// Whether a node could be the recorder, the best first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Fitness {
    Fit,
    /// The node's clock was ahead, so it may have removed members too early.
    WasAhead,
    #[default]
    Unfit,
}

/// A node's answer to the question of a round.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RoundAnswer {
    pub(crate) round: u64,
    /// Whether the sender has chosen the receiver as the recorder.
    pub(crate) is_yes: bool,
    /// Whether a client is restoring keys on the sender.
    pub(crate) is_restoring: bool,
    pub(crate) wall_ms: u64,
    /// The lower and the upper bound of what the sender has of its group's batch logs.
    pub(crate) holds: VersionVector,
    pub(crate) may: VersionVector,
}

/// Events for the feeds of another node group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Parcel {
    pub(crate) number: u64,
    pub(crate) feeds: Vec<FeedEntries>,
}

/// The encoded entries for one feed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FeedEntries {
    pub(crate) db: u16,
    pub(crate) name: Vec<u8>,
    pub(crate) bodies: Vec<Vec<u8>>,
}

impl RecorderMessage {
    pub(crate) fn to_frame(&self) -> EncodedFrame {
        // Serialising plain structures into memory cannot fail.
        let message = postcard::to_stdvec(self).unwrap_or_default();
        ControlMessage::Gossip([&MARK[..], &message].concat()).to_frame()
    }

    pub(crate) fn is_in(packet: &[u8]) -> bool {
        packet.starts_with(&MARK)
    }

    /// Decodes the message in a gossip packet; `None` if the packet has none.
    pub(crate) fn read(packet: &[u8]) -> Option<RecorderMessage> {
        postcard::take_from_bytes(packet.strip_prefix(&MARK)?).ok().map(|(message, _)| message)
    }
}
