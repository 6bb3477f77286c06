//! What nodes send each other: frames, the handshake, batches of states, and control messages.

pub mod batch;
mod frame;
mod greeting;
pub mod handshake;
mod health_report;
mod marks;
mod member;
pub mod message;
mod notice;
mod payload;
mod post;
pub mod vector;

pub use frame::{EncodedFrame, FrameError, FrameReader, HEADER_BYTES, PeerFrame, decompress};
pub use greeting::{
    Awaiting, Away, ClientAddress, Greeting, KnownBatchLog, PeerRefusal, RemovalNotice, Resume,
};
pub use health_report::{
    HealthReport, KeyCounts, MovingKeys, NodeStatistics, Remedy, WorstProblem,
};
pub use marks::{Marked, Marks};
pub use member::{BootId, MemberState, ViewEntry};
pub use notice::{FIRST_TYPES, Notice, Service};
pub use payload::{Payload, PayloadError, PayloadOrigin};
pub use post::Post;
pub use vector::VersionVector;
