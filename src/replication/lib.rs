//! Replication between nodes, as a state machine without I/O. Time, randomness and messages come in
//! as arguments, and the caller asks what has to be sent or dialled. The server runs the state
//! machine on TCP, the simulator on a virtual network in virtual time.
//!
//! Every node keeps a stream of the batches that it has drained from its own store. It dials every
//! other node and sends on that connection, in order: its stream, its acknowledgements, and its
//! answers to what the peer has asked on the peer's connection. The node that has accepted a
//! connection sends nothing on it but its part of the handshake. docs/design/replication.md
//! explains the algorithms.

mod anti_entropy;
mod caller;
mod engine;
mod garbage;
mod groups;
mod identity;
mod journal;
mod members;
mod merging;
mod outbound;
mod peers;
mod progress;
mod rejoin;
mod service;
mod settings;
mod status;
mod versions;
mod wire;

pub use caller::{Dial, Fault, LinkId, Now};
pub use engine::Engine;
pub use garbage::{Collected, Loss, NotAdmitted};
pub use groups::{
    HandingOver, Home, Owner, Owners, Phase, Run as SlotRun, Sender, SlotMap, SlotTable,
};
pub use identity::Epochs;
pub use journal::replay::{self, Replay};
pub use journal::saving::{self, Saving, StateBlock};
pub use journal::{CannotResume, Group, Record, ReplicaState, without_states};
pub use peers::{ClockOffset, KnownTypes};
pub use progress::Progress;
pub use service::Readiness;
pub use settings::Settings;
pub use status::{CounterReport, GroupStatus, Health, PeerStatus, Status};
pub use wire::{
    ClientAddress, Details, Entry, Forgotten, Frame, FrameError, FrameReader, Greeting,
    HEADER_BYTES, KeyCounts, KnownStream, MovingKeys, Origin, Payload, PayloadError, Post, Refusal,
    Remedy, Resume, Run, SealedFrame, Service, Standing, VersionVector, Vitals, Worst,
};
pub use wire::{batch, handshake, message};
