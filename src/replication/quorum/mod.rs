//! Tenures and votes, by which a node becomes the primary of its group.
//!
//! Under `primary-quorum`, the primary holds each reply back until a majority of the voters has
//! confirmed two things: that they still follow this primary, and that they have all writes which
//! the reply shows (Q1 to Q9). The reply also waits for each follower that reads its own data (D1
//! to D3). docs/design/primary.md has the rules.
//!
//! # Ceilings (Q4)
//!
//! A ceiling is two heartbeats and a round trip ahead of the clock. It is not stored: a voter that
//! restarts assumes the highest ceiling that a clock within `cluster-clock-warning` can have named.
//! A primary that hands over ends with a probe whose ceiling is its last stamp, and keeps its
//! followers until they have confirmed that probe.
//!
//! A deletion normally spares a SET that it has not seen. So a serving primary rewrites a string
//! before deleting it, unless the key is local. A former primary's delayed SET is then older, and
//! cannot restore the key.
//!
//! # Late writes (Q9)
//!
//! Only a serving primary can overrule late writes. By Q2, whatever is new to it was not
//! acknowledged. By Q4, it has stopped serving before it merges a write of its own successor.
//!
//! A deposed primary's batches cannot be dropped, because they also have its counts and its writes
//! to local keys, which were acknowledged. Removing that node from the cluster instead would cost a
//! full transfer for each failover.

mod barrier;
mod follower;
mod read_leases;
mod tenure;
mod vote_wait;
mod voters;

pub(crate) use barrier::Barrier;
pub(crate) use follower::Follower;
pub(crate) use tenure::{LEASE_HEARTBEATS, ProbeFacts, Tenure};
pub(crate) use vote_wait::{GroupMember, VoteState, VoteWait};
pub(crate) use voters::Majorities;

use crate::wire::VoterRecord;
use headcount_base::{MonoMs, UnixMs};

/// One node's state in this protocol. A node never has a tenure of its own while it follows another
/// node.
#[derive(Debug, Default)]
pub(crate) struct Quorum {
    pub(crate) voters: VoterRecord,
    /// The majorities that a primary needs, as of the last review of the roster.
    pub(crate) majorities: Majorities,
    pub(crate) tenure: Option<Tenure>,
    /// The number of tenures that this node has established without `primary-quorum`. When the
    /// number rises, its peers know that it may have written as the primary.
    pub(crate) served_without_majority: u64,
    /// Whether a merge has changed a key of `primary-prefix` in a slot that is moving to this
    /// node's group.
    pub(crate) has_copied_key: bool,
    pub(crate) follower: Option<Follower>,
    /// Whether this node is about to end, and so gives no further vote (Q8).
    pub(crate) is_stopping: bool,
    /// The highest ceiling of the primaries that this node no longer follows (Unix ms).
    earlier_ceiling_ms: UnixMs,
    /// When the wall clock will have passed all ceilings that an earlier boot may have confirmed.
    /// This is a monotonic time, because at a start the wall clock has not been compared with those
    /// of the peers yet.
    pub(crate) earlier_boot_until_ms: MonoMs,
    /// The drain that has to be on this node's disk before the latest probe can be confirmed.
    pub(crate) stored_by: u64,
    /// When the next probe stops waiting for more clients.
    pub(crate) probe_ms: Option<MonoMs>,
    /// The inputs of the last call of `send_releases`, which sends nothing while they stay the
    /// same: the hash of the slot map, whether this node has released slots, whether it has fetched
    /// released slots, and the number of the heartbeat.
    pub(crate) last_releases: Option<(u64, bool, bool, u64)>,
}

impl Quorum {
    /// This node's tenure, if it has one that needs a majority.
    pub(crate) fn majority_tenure(&self) -> Option<&Tenure> {
        self.tenure.as_ref().filter(|tenure| tenure.needs_majority())
    }

    pub(crate) fn majority_tenure_mut(&mut self) -> Option<&mut Tenure> {
        self.tenure.as_mut().filter(|tenure| tenure.needs_majority())
    }

    /// The highest ceiling that this node may have confirmed for an earlier tenure. The stamps of
    /// the next primary have to exceed it. `clock_ms` is the time that new stamps follow.
    pub(crate) fn earlier_ceiling_ms(&self, clock_ms: UnixMs, now_ms: MonoMs) -> UnixMs {
        self.earlier_ceiling_ms.max(clock_ms + self.earlier_boot_until_ms.since(now_ms))
    }

    pub(crate) fn withdraw_vote(&mut self) {
        if let Some(follower) = self.follower.take() {
            self.earlier_ceiling_ms = self.earlier_ceiling_ms.max(follower.ceiling_ms);
        }
    }

    /// Whether the tenure or the vote waits for something that no message may announce, such as
    /// this node's disk or a timeout.
    pub(crate) fn is_busy(&self) -> bool {
        self.tenure.as_ref().is_some_and(Tenure::is_busy)
            || self.follower.as_ref().is_some_and(Follower::is_busy)
    }
}
