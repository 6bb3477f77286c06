//! The messages between peers, and their encoding.
//!
//! Control messages are encoded by postcard, whose format is stable and specified. Batches and
//! pulled states are encoded by hand (`batch`), because there are many of them.

use super::departures::DepartureReport;
use super::frame::{EncodedFrame, PeerFrame};
use super::histories::OmittedHistories;
use super::member::ViewEntry;
use super::packet_body::append;
use super::transfer::{LargeCollection, TransferQuestion, TransferReply};
use super::vector::VersionVector;
use headcount_base::{NodeId, Replica, UnixMs};
use serde::{Deserialize, Deserializer, Serialize};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// Frame kind: a [`ControlMessage`]. The handshake has kinds of its own (`handshake`).
pub const KIND_CONTROL: u8 = 1;
/// Frame kind: a batch of the sender's batch log.
pub const KIND_BATCH: u8 = 2;
/// Frame kind: states that the receiver has asked for.
pub const KIND_STATES: u8 = 3;
/// Frame kind: pub/sub messages (`post`), which the engine does not see.
pub const KIND_POSTS: u8 = 4;
/// Frame kind: envelopes of the consensus protocol for linearizable keys (`paxos::router`), which
/// the engine does not see.
pub const KIND_ENVELOPES: u8 = 5;
/// Frame kind: [`EmptyBatches`].
pub const KIND_EMPTY_BATCHES: u8 = 6;
/// Frame kind: several small frames (`bundles`), which the reader takes apart.
pub const KIND_BUNDLE: u8 = 7;

/// A control message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ControlMessage {
    Ack(Ack),
    VersionReport(Box<VersionReport>),
    View(Vec<ViewEntry>),
    /// An encoded [`Packet`](super::Packet).
    Gossip(Vec<u8>),
    Ask(SyncRequest),
    Answer(SyncResponse),
    /// The sender is about to leave the cluster for good.
    Leaving,
}

/// Whether a frame has a [`ControlMessage::Ask`] or a [`ControlMessage::Answer`].
pub fn is_of_round(frame: &PeerFrame) -> bool {
    frame.kind == KIND_CONTROL && matches!(frame.payload.first(), Some(4 | 5))
}

/// An acknowledgement: how much of the receiver's batch log has arrived, and readings of both
/// clocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ack {
    /// The epoch of the batch log that `delivered` and `held` refer to.
    pub epoch: u32,
    /// The last batch of the receiver's batch log that the sender has merged, with or without gaps.
    pub delivered: u64,
    /// The batch up to which the sender has all of the receiver's batch log in memory.
    pub held: u64,
    /// The sender's wall clock now.
    pub wall_ms: UnixMs,
    /// The receiver's wall clock in its last acknowledgement; 0 if none has arrived yet.
    pub echo_wall_ms: UnixMs,
    /// How long ago the receiver's last acknowledgement arrived.
    pub echo_age_ms: u64,
    /// The batch up to which the sender durably has all of the receiver's batch log. It is 0 unless
    /// the receiver is in another group, and so gets few version reports.
    pub durable: u64,
    /// The sender's own last batch, which may not have been sent yet.
    #[serde(with = "always_some")]
    pub written: u64,
}

/// A range of batches that have nothing for the receiver's group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EmptyBatches {
    /// The epoch of the sender's batch log.
    pub epoch: u32,
    pub first: u64,
    pub last: u64,
}

impl EmptyBatches {
    /// Encodes the message as a frame.
    pub fn to_frame(self) -> EncodedFrame {
        // Serialising plain structures into memory cannot fail.
        EncodedFrame::new(KIND_EMPTY_BATCHES, postcard::to_vec(&self).unwrap_or_default())
    }

    /// Decodes the message; `None` if the payload is not one.
    pub fn read(payload: &[u8]) -> Option<EmptyBatches> {
        let batches: EmptyBatches = postcard::from_bytes(payload).ok()?;
        (1..=batches.last).contains(&batches.first).then_some(batches)
    }
}

/// A version report says what the sender has for certain. It arrives after everything that the
/// sender had sent before, and all later frames come from a state that includes what it confirms.
/// Causal stability rests on both properties (docs/design/replication.md).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VersionReport {
    /// The hash of the membership view under which the report was made.
    pub(crate) view: u64,
    /// The batches up to which the sender durably has all of each batch log.
    pub holds: VersionVector,
    /// Upper bound of the sender's state, for those batch logs of which it may have more than
    /// `holds`.
    pub(crate) may: VersionVector,
    /// Only 0.5.0 uses this vector and `parted`.
    pub(crate) ends: VersionVector,
    /// Every generation within this vector that had expired by `swept_ms` is causally stable on
    /// the sender (see `collector`).
    pub(crate) stable: VersionVector,
    /// The sender's wall clock at its last search for expired generations whose results are all
    /// causally stable.
    pub(crate) swept_ms: UnixMs,
    /// Upper bound of the state that the sender has collected (see `collected`).
    pub(crate) collected: VersionVector,
    /// How many record groups the sender has made durable. This number only rises.
    pub(crate) kept: u64,
    /// The peers that have a connection to the sender, each with the nonce of its boot.
    pub(crate) met: Vec<(NodeId, u64)>,
    pub(crate) parted: Vec<(NodeId, u64, u64)>,
    /// The sender's progress in the current step of the move protocol, under the same view.
    pub move_progress: MoveProgress,
    /// When the sender's group started without any data; `None` if the group may have earlier data.
    pub(crate) empty_start: Option<EmptyStart>,
    /// Whether the sender needs no further report until it differs in more than its times.
    pub(crate) is_at_rest: bool,
    /// The sender has drained all that it wrote before its clock showed this Unix time. It is 0
    /// while writes from before its removal wait, and then the report confirms no deletion.
    #[serde(with = "always_some")]
    pub(crate) passed_ms: UnixMs,
    /// Whether the sender is loading, and may have yet to find the nodes that have the data.
    pub(crate) is_searching: bool,
    /// Whether the sender has started in a hand-over, and has yet to fetch its keys.
    pub(crate) is_copying: bool,
    pub(crate) side: Option<Box<SideReport>>,
    /// How many fences of the sender have ended in its current boot.
    pub(crate) ended_fences: u64,
    #[serde(with = "always_some")]
    pub(crate) departures: Box<DepartureReport>,
    pub(crate) omitted: OmittedHistories,
    /// The writers of the repeated commands of ONCE that the sender remembers. They are not folded.
    pub(crate) retried_writers: TrailingField<Vec<Replica>>,
    /// The field of this name in `departures`, which does not encode it.
    pub(crate) displaced_minutes: TrailingField<BTreeMap<NodeId, u32>>,
    pub(crate) fences: TrailingField<Option<Box<super::FenceReport>>>,
}

impl VersionReport {
    /// The id of the sender's fence. While it has one, `stable` covers only young generations.
    pub(crate) fn fence(&self) -> Option<u64> {
        self.side.as_ref()?.fence
    }
}

/// Says that a node has exchanged no data with the `absent` members since it drew the `nonce` (see
/// `absence`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SideReport {
    pub(crate) absent: Vec<NodeId>,
    pub(crate) nonce: u64,
    pub(crate) fence: Option<u64>,
}

/// Records that a group's first node has started without data, and has received none from its
/// group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EmptyStart {
    /// Unix time in milliseconds.
    pub(crate) at_ms: UnixMs,
    pub(crate) finding: Finding,
}

/// What an empty start means for the group's data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Finding {
    /// The node knows of no move of slots yet.
    Pending,
    /// The group had no slots yet, or no slots had moved before its start.
    New,
    /// The group had slots already, so it has lost their keys.
    Lost,
    /// The group has lost its keys, and slots have been moved to it since, whose keys are not lost.
    LostBeforeMove,
    /// The group has lost its keys, and has merged some from a backup that precedes the loss.
    Restored,
}

impl EmptyStart {
    /// Combines what two nodes of a group know: the earlier start counts, with its latest finding.
    pub(crate) fn join(self, other: EmptyStart) -> EmptyStart {
        std::cmp::max_by_key(self, other, |start| (Reverse(start.at_ms), start.finding))
    }
}

/// How much of its part a node has done in the current step of the move protocol (see
/// `groups::moves`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum MoveProgress {
    #[default]
    Begun,
    /// The other members have what the node had written when the step began, at least in memory.
    Delivered,
    /// The node has fetched what the others had for it. That and its own writes are durable.
    Exchanged,
    /// No slot is moving, and the node has dropped the keys that it does not keep.
    Dropped,
}

/// Encodes a mandatory field as `Some`, because 0.5.0 reads an `Option` in its place.
mod always_some {
    use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error};

    pub(super) fn serialize<T: Serialize, S: Serializer>(it: &T, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_some(it)
    }

    pub(super) fn deserialize<'de, T: Deserialize<'de>, D: Deserializer<'de>>(
        from: D,
    ) -> Result<T, D::Error> {
        Option::deserialize(from)?.ok_or_else(|| D::Error::custom("a mandatory field is missing"))
    }
}

/// The content of a variant that only reserves its number, so that later variants keep theirs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reserved {}

/// A field at the end of a message or record, which has its default if the writer does not know
/// it. Readers ignore what follows the fields that they know.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct TrailingField<T>(pub T);

impl<'de, T: Deserialize<'de> + Default> Deserialize<'de> for TrailingField<T> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<TrailingField<T>, D::Error> {
        Ok(TrailingField(T::deserialize(from).unwrap_or_default()))
    }
}

/// A question in an anti-entropy round, asked by the node that pulls.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SyncRequest {
    pub round: u64,
    pub what: SyncQuestion,
}

/// What a node asks another one in order to pull from it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SyncQuestion {
    /// Begins a round: asks for digests of all databases. `holds` is what the asking node holds.
    Roots {
        holds: VersionVector,
    },
    Reserved1(Reserved),
    Reserved2(Reserved),
    Reserved3(Reserved),
    Reserved4(Reserved),
    /// Asks for the states of these keys, outside of any round.
    Named {
        keys: Vec<(u16, Vec<u8>)>,
    },
    /// A question of a transfer. Its reply repeats the `turn`.
    Transfer {
        turn: u32,
        what: TransferQuestion,
    },
    /// Asks, outside of any round, for what third nodes have written by multi-key commands beyond
    /// the batches whose commands the asking node `has`.
    Commands {
        has: VersionVector,
    },
}

/// An answer to a [`SyncRequest`]. States are sent in frames of [`KIND_STATES`] instead.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SyncResponse {
    pub(crate) round: u64,
    pub what: SyncReply,
}

/// What a node answers to a [`SyncQuestion`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SyncReply {
    /// Digests of the databases that are in use, and what the answering node held when it read
    /// them.
    Roots {
        roots: Vec<(u16, u64)>,
        holds: VersionVector,
    },
    Reserved1(Reserved),
    Reserved2(Reserved),
    Transfer {
        turn: u32,
        what: TransferReply,
    },
    /// The large collections that the following answer to `Named` leaves out.
    Large(Vec<LargeCollection>),
    /// Follows the states that answer `Commands`. With them, the asking node has the multi-key
    /// commands of all these batches.
    Commands {
        upto: VersionVector,
    },
}

/// The capacity with which the encoding of a control message begins. The frequent ones fit.
pub(super) const CONTROL_BYTES: usize = 96;

impl ControlMessage {
    /// Encodes the message as a frame.
    pub fn to_frame(&self) -> EncodedFrame {
        EncodedFrame::new(KIND_CONTROL, append(Vec::with_capacity(CONTROL_BYTES), self))
    }

    /// Decodes a message; `None` if the payload is not one.
    pub fn read(payload: &[u8]) -> Option<ControlMessage> {
        postcard::from_bytes(payload).ok()
    }
}
