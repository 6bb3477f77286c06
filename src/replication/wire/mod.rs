//! What nodes send each other: frames, the handshake, batches of states, and control messages.

pub mod batch;
mod frame;
mod greeting;
pub mod handshake;
mod marks;
mod member;
pub mod message;
mod notice;
mod payload;
mod post;
pub mod vector;
mod vitals;

pub use frame::{Frame, FrameError, FrameReader, HEADER_BYTES, SealedFrame, decompress};
pub use greeting::{
    Awaiting, Away, ClientAddress, Forgotten, Greeting, KnownStream, Refusal, Resume,
};
pub use marks::{Marked, Marks};
pub use member::{Entry, Run, Standing};
pub use notice::{FIRST_TYPES, Notice, Service};
pub use payload::{Origin, Payload, PayloadError};
pub use post::Post;
pub use vector::VersionVector;
pub use vitals::{Details, KeyCounts, MovingKeys, Remedy, Vitals, Worst};
