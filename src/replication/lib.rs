//! Replication between nodes, as a state machine without I/O. Time, randomness and messages come in
//! as arguments, and the caller asks what has to be sent or dialled. The server runs the state
//! machine on TCP, the simulator on a virtual network in virtual time.
//!
//! Every node keeps a *batch log*: the numbered batches that it has drained from its own store. It
//! dials every other node, and on that connection sends its batches, its acknowledgements, and its
//! answers to the peer's questions, in order. The node that has accepted a connection sends only
//! its part of the handshake on it. docs/design/replication.md explains the algorithms.
#![warn(unreachable_pub)]

mod absence;
mod admission;
mod anti_entropy;
mod batch_logs;
mod caller;
mod catching_up;
mod class;
mod effects;
mod engine;
mod facts;
mod folding;
pub mod forwarding;
mod garbage;
mod groups;
mod identity;
mod journal;
mod leadership;
mod members;
mod membership;
mod merging;
mod outbound;
mod peers;
mod progress;
mod quorum;
mod recorder;
mod roster;
mod service;
mod settings;
mod slot_map;
mod status;
mod synced;
mod ticks;
mod timeline;
mod tombstones;
mod versions;
mod wire;

pub use batch_logs::BatchLogs;
pub use caller::{Affected, ConnectionId, Dial, InputFault, Now};
pub use catching_up::CatchingUp;
pub use class::PrimaryRoute;
pub use engine::{Arrival, Handles, ReplicationEngine};
pub use groups::{
    HandingOver, Owner, Owners, Sender, SlotAssignment, SlotMap, SlotPhase, SlotTable,
};
pub use identity::ReplicaIdentity;
pub use journal::replay::{self, JournalReplay};
pub use journal::saving::{self, Saving, StateBlock};
pub use journal::{JournalRecord, RecordGroup, ReplicaState, without_states};
pub use leadership::{Leadership, LeaveRefusal, LeaveWait};
pub use membership::Membership;
pub use peers::{ClockOffset, PeerTable};
pub use progress::{Copies, DrainProgress};
pub use recorder::EventRecorder;
pub use roster::{NoSuccessor, Roster, RosterEntry};
pub use service::{
    BUSY_TIMEOUTS, Confirmations, KEEPALIVE_MS, PrimaryRole, QuorumOutcome, Readiness,
    ServiceNotices, Stalls,
};
pub use settings::{PageSize, PrimarySettings, ReplicationSettings};
pub use status::{CounterReport, GarbageStatus, GroupStatus, Health, PeerStatus, Standoff, Status};
pub use synced::{Lack, MissingNode, SyncedCall, SyncedCalls};
pub use ticks::{Ticks, Urgency};
pub use tombstones::{BackupMerge, GcRecord, Loss, NotAdmitted};
pub use wire::{
    BootId, CatchUp, ClientAddress, EncodedFrame, FrameError, FrameReader, FrameWriter, Greeting,
    HEADER_BYTES, HealthReport, KeyCounts, Lineage, MovingKeys, NodeStatistics, Payload,
    PayloadError, PayloadHead, PayloadOrigin, PeerFrame, PeerRefusal, Place, Post,
    RegionStatistics, Remedy, Resume, Service, Tunnel, Verdict, WorstProblem,
};
pub use wire::{
    Contact, Packet, QuorumMessage, SingleServerMessage, SingleServerPacket, batch, handshake,
    message, transfer,
};
pub use wire::{SharedSettings, UserDigest, UserDigests};
