//! The messages of the recorder.

use super::packet_body::PlainBody;
use super::vector::VersionVector;
use headcount_base::{EntryId, UnixMs};
use serde::{Deserialize, Serialize};

/// What the recorder of a group and the other nodes tell each other.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RecorderMessage {
    /// Tells the sender's group whether it could record.
    Fitness(Fitness),
    /// Begins the poll with this number. It follows the sender's batches.
    Question(u64),
    /// It follows the sender's batches too.
    Answer(PollAnswer),
    Parcel(Parcel),
    /// Says that a majority of the sender's group has the events of the parcel with this number.
    Receipt(u64),
    /// Says when the sender last restored events from a backup (Unix ms).
    Restored(UnixMs),
    FeedQuery(FeedQuery),
    FeedPage(FeedPage),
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

/// A node's answer to the question of a poll.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PollAnswer {
    pub(crate) poll: u64,
    /// Whether the sender has chosen the receiver as the recorder.
    pub(crate) is_yes: bool,
    /// Whether a client is restoring keys on the sender.
    pub(crate) is_restoring: bool,
    pub(crate) wall_ms: UnixMs,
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

/// Asks the recorder of a feed's group for a page of the feed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FeedQuery {
    /// The number of the audit that asks.
    pub(crate) audit: u64,
    pub(crate) feed: Vec<u8>,
    pub(crate) from: FeedCursor,
}

/// A database, and the highest entry id of a page in it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FeedCursor {
    pub(crate) db: u16,
    pub(crate) ms: u64,
    pub(crate) seq: u64,
}

impl FeedCursor {
    pub(crate) fn at(db: u16, EntryId { ms, seq }: EntryId) -> FeedCursor {
        FeedCursor { db, ms, seq }
    }
}

/// The answer to a [`FeedQuery`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FeedPage {
    pub(crate) query: FeedQuery,
    /// The encoded entries, the newest first.
    pub(crate) bodies: Vec<Vec<u8>>,
    /// The time up to which entries may have been trimmed or deleted (Unix ms).
    pub(crate) trimmed_ms: UnixMs,
    /// `None` after the oldest entry of the last database.
    pub(crate) next: Option<FeedCursor>,
}

impl PlainBody for RecorderMessage {}
