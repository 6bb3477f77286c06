//! Paces the version reports for peers in other groups.
//!
//! A report has an entry for every node. If each node sent one to all others whenever it had more,
//! its traffic would grow with the square of the number of nodes. Other groups need these reports
//! only to collect garbage, which can wait. So they get theirs in turn, a few in each second. Peers
//! in other regions get one in each second, and more only while they wait for a confirmation.
//!
//! A report goes to another group at once if the view, the connections, the progress of a move or
//! an ended batch log has changed, and when a step of a move waits for it.

use super::PeerTable;
use crate::caller::Now;
use crate::wire::VersionVector;
use headcount_base::{MonoMs, NodeId};

/// Maximum number of peers in other groups that get a regular version report in one second.
const REMOTE_REPORTS_MAX: usize = 16;

/// Which version reports a peer in another group still has to get.
#[derive(Debug, Default)]
pub(crate) struct OwedReports {
    /// Since when a regular report waits for its turn.
    since_ms: Option<MonoMs>,
    /// The peer's last batch at its latest request for an acknowledgement, until that is durable.
    requested: Option<u64>,
}

impl OwedReports {
    /// Records that the peer waits for the acknowledgement of its batches up to `seq`.
    pub(crate) fn note_requested(&mut self, seq: u64) {
        self.requested = Some(seq);
    }
}

impl PeerTable {
    /// Schedules the heartbeats and version reports of this second. Unless the report
    /// `has_changed`, peers at rest get only a heartbeat.
    pub(super) fn schedule_regular_reports(
        &mut self,
        has_changed: bool,
        is_in_my_group: impl Fn(NodeId) -> bool,
        now: Now,
    ) {
        let mut waiting = Vec::new();
        for (node, peer) in self.iter_mut() {
            peer.heartbeat_soon();
            let is_at_rest = peer.version_report().is_some_and(|it| it.report.is_at_rest);
            let is_wanted = has_changed || !is_at_rest;
            // A new connection begins with a report.
            let is_owed =
                peer.outgoing_id().is_some() && (is_wanted || peer.owed.since_ms.is_some());
            if is_owed && !is_in_my_group(*node) {
                waiting.push((*peer.owed.since_ms.get_or_insert(now.mono_ms), peer));
            } else if is_owed {
                peer.owed.since_ms = None;
                peer.report_soon();
            }
        }
        waiting.sort_by_key(|(since_ms, _)| *since_ms);
        for (_, peer) in waiting.into_iter().take(REMOTE_REPORTS_MAX) {
            peer.owed.since_ms = None;
            peer.report_soon();
        }
    }

    /// Schedules a version report for the peers that need to know at once that this node now has
    /// the batches in `certain`. Other groups do so only while the nodes `exchange` their keys, and
    /// only for batches that they have waited for.
    pub(crate) fn report_certain(
        &mut self,
        certain: &VersionVector,
        exchange: bool,
        is_in_my_group: impl Fn(NodeId) -> bool,
    ) {
        for (node, peer) in self.iter_mut() {
            let held = peer.replica().and_then(|it| certain.get(&it)).copied().unwrap_or(0);
            let is_prompt = !peer.is_far() || exchange || peer.owed.requested.is_some();
            let is_awaited = peer.owed.requested.take_if(|seq| *seq <= held).is_some();
            if is_awaited && exchange || is_prompt && is_in_my_group(*node) {
                peer.report_soon();
            }
        }
    }
}
