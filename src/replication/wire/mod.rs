//! What nodes send each other: frames, the handshake, batches of states, control messages and
//! packets. docs/design/messages.md lists them.

pub mod batch;
mod batch_start;
mod bundles;
mod candidacy;
mod deflate;
mod departures;
mod frame;
mod frame_writer;
mod greeting;
pub mod handshake;
mod health_report;
mod histories;
mod lineage;
mod member;
pub mod message;
mod notice;
mod packet;
mod packet_body;
mod payload;
mod place;
mod post;
mod protocol_version;
mod quorum_message;
mod recorder_message;
mod shared_settings;
mod short_frames;
mod single_server_packet;
mod stored_fence;
mod synced_message;
mod ties;
pub mod transfer;
mod tunnel;
pub(crate) mod vector;

pub use candidacy::Contact;
pub(crate) use candidacy::{Candidacy, Choice, Claim, Condition, Merit, WithoutQuorum};
pub(crate) use departures::{DepartureReport, Departures, Electorate, Electors};
pub(crate) use frame::decompress;
pub use frame::{EncodedFrame, FrameError, FrameReader, HEADER_BYTES, PeerFrame};
pub use frame_writer::FrameWriter;
pub use greeting::{ClientAddress, Greeting, PeerRefusal, Resume};
pub use health_report::{
    CatchUp, HealthReport, KeyCounts, MovingKeys, NodeStatistics, RegionStatistics, Remedy,
    WorstProblem,
};
pub(crate) use histories::{Histories, ReportFrames};
pub(crate) use lineage::{Confirmation, Confirmed, Objection};
pub use lineage::{Lineage, Verdict};
pub use member::BootId;
pub(crate) use member::{MemberState, ViewEntry};
pub(crate) use notice::Notice;
pub use notice::Service;
pub use packet::Packet;
pub use payload::{Payload, PayloadError, PayloadHead, PayloadOrigin};
pub use place::Place;
pub use post::Post;
pub(crate) use protocol_version::ProtocolVersion;
pub use quorum_message::QuorumMessage;
pub(crate) use quorum_message::{LeaseRequest, Probe, ReleasedBatches, Vote, VoterRecord};
pub(crate) use recorder_message::{
    FeedCursor, FeedEntries, FeedPage, FeedQuery, Fitness, Parcel, PollAnswer, RecorderMessage,
};
pub use shared_settings::{SharedSettings, UserDigest, UserDigests};
pub use single_server_packet::{SingleServerMessage, SingleServerPacket};
pub(crate) use stored_fence::{FenceRecord, FenceReport, NamesId, NamesMessage, NamesPage};
pub(crate) use synced_message::{SyncedAnswer, SyncedMessage};
pub(crate) use ties::{OF_ANSWER, TIED_MAX, Tied, Ties};
pub use tunnel::Tunnel;
pub(crate) use vector::VersionVector;
