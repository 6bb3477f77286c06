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

pub use frame::{Frame, FrameError, FrameReader, HEADER_BYTES, SealedFrame, decompress};
pub use greeting::{
    Awaiting, Away, ClientAddress, Forgotten, Greeting, KnownStream, Refusal, Resume,
};
pub use health_report::{Details, KeyCounts, MovingKeys, Remedy, Vitals, Worst};
pub use marks::{Marked, Marks};
pub use member::{Entry, Run, Standing};
pub use notice::{FIRST_TYPES, Notice, Service};
pub use payload::{Origin, Payload, PayloadError};
pub use post::Post;
pub use vector::VersionVector;
