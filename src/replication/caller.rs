//! The types that the engine and its caller exchange besides messages: the time, connection ids,
//! and addresses to dial.

use headcount_base::{MonoMs, UnixMs};

/// The clocks of a node, in milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Now {
    /// Unix time, which may jump. It is `system_ms` unless most clocks of the cluster disagree with
    /// that ([`CheckedClock`](headcount_base::clock::CheckedClock)).
    pub wall_ms: UnixMs,
    /// Unix time by the machine's own clock, which nodes tell each other.
    pub system_ms: UnixMs,
    /// Monotonic time since an arbitrary start. All timers use this clock.
    pub mono_ms: MonoMs,
}

impl Now {
    /// The time on a node that goes by its machine's clock.
    pub const fn new(wall_ms: UnixMs, mono_ms: MonoMs) -> Now {
        Now { wall_ms, system_ms: wall_ms, mono_ms }
    }
}

/// Identifies a connection. The owner of the sockets assigns the numbers, and uses none twice.
pub type ConnectionId = u64;

/// An address to dial: `host:port` of a peer's `cluster-announce` or of a `cluster-peer` line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Dial {
    pub address: String,
}

/// For which peers the engine may have new frames after it has received one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Affected {
    /// Only for the sender. This holds for all frequent frames, so that their cost does not grow
    /// with the number of peers.
    Sender,
    AllPeers,
}

/// Why an incoming connection has to be closed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InputFault {
    #[error("invalid data: {0}")]
    Malformed(&'static str),
    #[error("a batch of another epoch than the one in the handshake")]
    OutOfSequence,
    #[error("there is a newer connection of the same peer")]
    Superseded,
    #[error("timestamps too far ahead of this node's clock (cluster-max-stamp-ahead)")]
    StampAhead,
}
