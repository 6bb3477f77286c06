//! `primary-quorum`: a primary replies only once a majority has confirmed that it still follows,
//! and has all that the reply shows. docs/design/quorum.md has the rules Q1 to Q8.

mod barrier;
mod follower;
mod tenure;
mod voters;

pub(crate) use barrier::Barrier;
pub(crate) use follower::Follower;
pub(crate) use tenure::{LEASE_HEARTBEATS, ProbeFacts, Tenure};
pub(crate) use voters::Majorities;

use crate::wire::VoterRecord;
use headcount_base::{MonoMs, UnixMs};

/// One node's part. It never has a tenure and follows another node at the same time.
#[derive(Debug, Default)]
pub(crate) struct Quorum {
    pub(crate) voters: VoterRecord,
    pub(crate) tenure: Option<Tenure>,
    pub(crate) follower: Option<Follower>,
    /// Whether this node is about to end, and so gives no further vote (Q8).
    pub(crate) is_stopping: bool,
    /// The highest ceiling of the primaries that this node no longer follows (Unix ms).
    fence_ms: UnixMs,
    /// When the clock will have passed all ceilings that an earlier boot has confirmed (monotonic
    /// ms). The wall clock at a start has not been checked against others yet.
    pub(crate) boot_fence_ms: MonoMs,
    /// The last drain that has to be on disk before something is confirmed.
    pub(crate) stored_by: u64,
    /// When the next probe stops waiting for more clients.
    pub(crate) probe_ms: Option<MonoMs>,
    /// The drain that has to be on disk before this node lets a hand-over end. A restart would
    /// otherwise bring back a slot map by which the old group serves.
    pub(crate) hand_over_drain: u64,
    /// What the last releases depended on: the slot map, whether slots were released and fetched,
    /// and the number of the heartbeat.
    pub(crate) last_releases: Option<(u64, bool, bool, u64)>,
}

impl Quorum {
    /// The time that the stamps of the next primary have to exceed, if they follow `clock_ms` now.
    pub(crate) fn fence_ms(&self, clock_ms: UnixMs, now_ms: MonoMs) -> UnixMs {
        self.fence_ms.max(clock_ms + self.boot_fence_ms.since(now_ms))
    }

    pub(crate) fn withdraw_vote(&mut self) {
        if let Some(follower) = self.follower.take() {
            self.fence_ms = self.fence_ms.max(follower.ceiling_ms);
        }
    }

    /// Whether a step is awaited for which no message may arrive.
    pub(crate) fn is_busy(&self) -> bool {
        self.tenure.as_ref().is_some_and(Tenure::is_busy)
            || self.follower.as_ref().is_some_and(Follower::is_busy)
    }
}
