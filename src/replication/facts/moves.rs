//! Answers the questions of the move protocol (`groups::Moves`).

use crate::batch_logs::{BatchLogs, Cluster};
use crate::groups::{MoveFacts, SlotMap};
use crate::journal::Journal;
use crate::peers::PeerState;
use crate::settings::ReplicationSettings;
use crate::versions::VersionReports;
use crate::wire::VersionVector;
use crate::wire::message::MoveProgress;
use headcount_base::{MonoMs, NodeId};

/// What the move protocol reads of this node and its peers.
pub(crate) struct MoveView<'a> {
    reports: VersionReports<'a>,
    journal: Option<&'a Journal>,
    is_hand_over_stored: bool,
}

impl<'a> MoveView<'a> {
    pub(crate) fn new(cluster: Cluster<'a>, logs: &'a BatchLogs) -> MoveView<'a> {
        MoveView {
            reports: cluster.reports(&logs.versions),
            journal: logs.journal.as_ref(),
            is_hand_over_stored: logs.stored_drain() >= logs.hand_over_drain,
        }
    }
}

impl MoveFacts for MoveView<'_> {
    fn settings(&self) -> &ReplicationSettings {
        self.reports.identity.settings()
    }

    fn slot_map(&self) -> &SlotMap {
        self.reports.view.slot_map()
    }

    fn others(&self) -> impl Iterator<Item = NodeId> {
        self.reports.view.others().map(|entry| entry.node)
    }

    fn view_hash(&self) -> u64 {
        self.reports.view.hash()
    }

    fn members_hash(&self) -> u64 {
        self.reports.view.hash_of_members()
    }

    fn is_view_agreed(&self) -> bool {
        // A node that has not reached its seeds is the only member of its view. That must not count
        // as the agreement of all members.
        let has_met = self.settings().seeds.is_empty() || self.reports.view.count_known() > 1;
        has_met && self.reports.settled()
    }

    fn is_up(&self, node: NodeId) -> bool {
        self.reports.peers.get(&node).is_some_and(PeerState::is_up)
    }

    fn has_batch(&self, node: NodeId, seq: u64) -> bool {
        let me = self.reports.identity.replica();
        self.reports.peers.get(&node).is_some_and(|peer| peer.has(me) >= seq)
    }

    fn has_received(&self, node: NodeId, seq: u64) -> bool {
        let VersionReports { peers, versions, .. } = self.reports;
        let writer = peers.get(&node).and_then(PeerState::replica);
        writer.is_some_and(|it| versions.held(it).min(versions.delivered(it)) >= seq)
    }

    fn is_copying(&self, node: NodeId) -> bool {
        let arrived = self.reports.peers.get(&node).and_then(PeerState::version_report);
        arrived.is_some_and(|it| it.report.is_copying)
    }

    fn has_compared(&self, node: NodeId, since_ms: MonoMs) -> bool {
        self.reports.has_compared_with(node, since_ms)
    }

    fn has_reached(&self, node: NodeId, progress: MoveProgress) -> bool {
        self.reports.has_moved(node, progress)
    }

    fn have_reached(&self, progress: MoveProgress) -> bool {
        self.reports.have_moved(progress)
    }

    fn next_record_group(&self) -> u64 {
        self.journal.map_or(0, Journal::next_record_group)
    }

    fn is_durable(&self, record_group: u64) -> bool {
        self.journal.is_none_or(|journal| journal.total_durable() >= record_group)
    }

    fn is_exchange_durable(&self, record_group: u64, seq: u64) -> bool {
        let batches = VersionVector::from([(self.reports.identity.replica(), seq)]);
        self.is_hand_over_stored
            && (!self.journal.is_some_and(Journal::is_whole)
                || self.is_durable(record_group) && self.reports.all_hold(&batches))
    }
}
