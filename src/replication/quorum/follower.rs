//! A node's vote for a primary, and the probes that it has yet to confirm (Q1, Q3).

use super::Barrier;
use crate::caller::ConnectionId;
use crate::wire::Probe;
use headcount_base::{MonoMs, NodeId, UnixMs};
use std::collections::VecDeque;

/// At most this many probes wait for their confirmation. A further probe is merged into the last
/// one.
const WAITING_MAX: usize = 8;

/// This node's vote for the tenure of a primary. The vote stays valid when a connection closes. It
/// ends when this node follows another node or tenure, or stops.
#[derive(Debug, Default)]
pub(crate) struct Follower {
    pub(crate) primary: NodeId,
    pub(crate) tenure: u64,
    pub(crate) vote: u64,
    /// Whether the tenure needs a majority.
    pub(crate) is_for_majority: bool,
    /// Whether the primary has been told that this node is about to end (Q8).
    pub(crate) has_said_stopping: bool,
    /// The connection on which the vote was sent.
    pub(crate) sent_on: Option<ConnectionId>,
    /// The ceiling of the latest probe: the time up to which the primary may use stamps.
    pub(super) ceiling_ms: UnixMs,
    seq: u64,
    /// The drain of the first probe in which the primary has said that this vote counts towards its
    /// majority.
    pub(crate) counts_from: Option<u64>,
    waiting: VecDeque<WaitingProbe>,
}

#[derive(Debug)]
struct WaitingProbe {
    drain: u64,
    seq: u64,
    needs: Barrier,
    needs_disk: bool,
    /// The end of the read lease that this node has once it has confirmed the probe.
    lease_end_ms: MonoMs,
    /// The drain that has to be on this node's disk before the probe is confirmed, or 0 if none has
    /// to. It is `None` until all data of the probe has arrived.
    stored_by: Option<u64>,
}

impl Follower {
    pub(crate) fn new(
        (primary, tenure): (NodeId, u64),
        vote: u64,
        is_for_majority: bool,
    ) -> Follower {
        Follower { primary, tenure, vote, is_for_majority, ..Follower::default() }
    }

    pub(super) fn is_busy(&self) -> bool {
        !self.waiting.is_empty()
    }

    /// Queues a probe. `syncs_data` is set under `appendfsync always`.
    pub(crate) fn receive(&mut self, probe: Probe, syncs_data: bool, now_ms: MonoMs) {
        let Probe { drain, seq, ceiling_ms, needs, voters, counts, .. } = probe;
        let lease_end_ms = MonoMs::new(probe.lease_end_ms.0);
        self.counts_from = self.counts_from.or(counts.then_some(drain));
        let has_data = std::mem::replace(&mut self.seq, seq) != seq || !needs.is_empty();
        let needs_disk = voters.is_some() || syncs_data && has_data;
        self.ceiling_ms = ceiling_ms;
        if let Some(last) = self.waiting.get_mut(WAITING_MAX - 1) {
            (last.drain, last.seq, last.stored_by) = (drain, seq, None);
            last.needs_disk |= needs_disk;
            last.lease_end_ms = last.lease_end_ms.max(lease_end_ms);
            return last.needs.add(&needs, now_ms);
        }
        let needs = Barrier::new(needs, now_ms);
        let probe = WaitingProbe { drain, seq, needs, needs_disk, lease_end_ms, stored_by: None };
        self.waiting.push_back(probe);
    }

    /// Gives up the read leases that the waiting probes would grant.
    pub(crate) fn drop_leases(&mut self) {
        self.waiting.iter_mut().for_each(|probe| probe.lease_end_ms = MonoMs::ZERO);
    }

    /// Records which of the waiting probes have all their data now. `has` tells that for one probe,
    /// from the number of the primary's last batch and the barrier for other nodes' writes.
    ///
    /// `ticket` is the number of this node's next drain. Returns whether a probe has begun to wait
    /// until that drain is on disk.
    pub(crate) fn note_arrivals(
        &mut self,
        mut has: impl FnMut(u64, &mut Barrier) -> bool,
        ticket: u64,
    ) -> bool {
        let mut needs_disk = false;
        for probe in self.waiting.iter_mut().filter(|probe| probe.stored_by.is_none()) {
            if !has(probe.seq, &mut probe.needs) {
                break;
            }
            probe.stored_by = Some(if probe.needs_disk { ticket } else { 0 });
            needs_disk |= probe.needs_disk;
        }
        needs_disk
    }

    /// Removes the probes that can be confirmed, now that this node's drains up to `stored` are on
    /// disk. Returns the primary's drain that the last of them names, and the end of the read lease
    /// that they grant.
    pub(crate) fn take_confirmed(&mut self, stored: u64) -> Option<(u64, MonoMs)> {
        let is_done = |probe: &&WaitingProbe| probe.stored_by.is_some_and(|it| it <= stored);
        let done = self.waiting.iter().take_while(is_done).count();
        let done = self.waiting.drain(..done).map(|probe| (probe.drain, probe.lease_end_ms));
        done.reduce(|earlier, later| (later.0, later.1.max(earlier.1)))
    }
}
