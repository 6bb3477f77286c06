//! The messages of the recorder.

use super::packet_body::PlainBody;
use super::vector::VersionVector;
use serde::{Deserialize, Serialize};

/// What the recorder of a group and the other nodes tell each other.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RecorderMessage {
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
pub enum Fitness {
    Fit,
    /// The node's clock was ahead, so it may have removed members too early.
    WasAhead,
    #[default]
    Unfit,
}

/// A node's answer to the question of a round.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RoundAnswer {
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
pub struct Parcel {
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

impl PlainBody for RecorderMessage {}
