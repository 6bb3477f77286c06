//! Finds out whether this node's group has lost its data, so that operators are told and a backup
//! may be merged (see `garbage::Survivors`).
//!
//! A node that starts without data assumes that its whole group has started empty, and says so in
//! its version reports. It drops that assumption when a node of its group contradicts it, when a
//! backup has been merged, or when the group gets slots from another one. In the last case
//! operators are still shown a loss that was not restored. None of this is stored: after a node of
//! the group restarts, the operator has to state the loss.

use super::ReplicationEngine;
use crate::caller::Now;
use crate::garbage::{LiveNode, Survivors};
use crate::groups::SlotAssignment;
use crate::wire::message::{EmptyStart, Finding};
use headcount_base::{Stamp, UnixMs};
use std::collections::BTreeMap;

impl ReplicationEngine {
    /// Updates whether this node's group has started empty, and whether that means a loss of data.
    pub(super) fn review_empty_start(&mut self, now: Now) {
        let Some(mut own) = self.empty_start else { return };
        let (group, slot_map) = (&self.settings().group, self.view.slot_map());
        let has_assignment = |is_met: &dyn Fn(&SlotAssignment) -> bool| {
            slot_map.ranges().any(|range| is_met(range.assignment))
        };
        if own.finding == Finding::Pending && slot_map.latest() != Stamp::NEVER {
            // A move needs the consent of all members, so a finished one happened before this node
            // started.
            let is_over = |assignment: &SlotAssignment| {
                !assignment.is_moving() && assignment.from() != assignment.to()
            };
            let is_lost = has_assignment(&is_over)
                && has_assignment(&|assignment| assignment.owner() == group);
            own.finding = if is_lost { Finding::Lost } else { Finding::New };
        }
        let peers = self.peers.iter().filter(|(node, _)| self.view.is_in_my_group(**node));
        let mut reports = peers.filter_map(|(_, peer)| peer.version_report());
        let joined = reports.try_fold(own, |own, it| Some(own.join(it.report.empty_start?)));
        let gets_slots =
            has_assignment(&|assignment| assignment.to() == group && assignment.owner() != group);
        let has_restored = self.collector.record().has_restored();
        let is_merging = self.collector.record().is_merging(now);
        self.empty_start = joined.and_then(|start| {
            let finding = match (start.finding, gets_slots) {
                (Finding::Lost, false) if has_restored => Finding::Restored,
                // From now on a backup has to respect the group's deletions again.
                (Finding::Restored, _) if has_restored && !is_merging => return None,
                (Finding::LostBeforeMove, _) if has_restored => return None,
                (Finding::Lost | Finding::LostBeforeMove, true) => Finding::LostBeforeMove,
                (_, true) => return None,
                (finding, false) => finding,
            };
            Some(EmptyStart { finding, ..start })
        });
    }

    /// Returns the groups whose connected nodes agree that they have lost the group's data and have
    /// not restored it, each with the Unix time in milliseconds at which it started empty.
    pub(super) fn losses(&self) -> BTreeMap<String, UnixMs> {
        let mut starts = BTreeMap::from([(&*self.settings().group, self.empty_start)]);
        for (node, peer) in self.peers.iter().filter(|(_, peer)| peer.is_up()) {
            let reported = peer.version_report().and_then(|it| it.report.empty_start);
            let known = starts.entry(self.view.slot_map().group_of(*node)).or_insert(reported);
            *known = known.zip(reported).map(|(known, reported)| known.join(reported));
        }
        let lost = starts.into_iter().filter_map(|(group, start)| {
            let EmptyStart { at_ms, finding } = start?;
            matches!(finding, Finding::Lost | Finding::LostBeforeMove)
                .then(|| (group.to_owned(), at_ms))
        });
        lost.collect()
    }

    /// Whether a group that has lost its data is merging a backup.
    pub(super) fn is_any_group_restoring(&self, now: Now) -> bool {
        let record = self.collector.record();
        let peers = self.peers.values().filter(|peer| peer.is_up());
        let mut starts = peers.filter_map(|peer| peer.version_report()?.report.empty_start);
        record.has_restored() && record.is_merging(now)
            || starts.any(|start| start.finding == Finding::Restored)
    }

    pub(super) fn survivors(&self) -> Survivors {
        let incarnation = self.settings().incarnation;
        let me = LiveNode { writer: self.me(), incarnation, is_in_my_group: true };
        let peers = self.peers.iter().filter(|(_, peer)| peer.is_up());
        let others = peers.filter_map(|(node, peer)| {
            Some(LiveNode {
                writer: peer.replica()?,
                incarnation: self.view.get(*node).map_or(0, |entry| entry.incarnation),
                is_in_my_group: self.view.is_in_my_group(*node),
            })
        });
        let lost =
            self.empty_start.filter(|it| matches!(it.finding, Finding::Lost | Finding::Restored));
        let lost_ms = lost.map(|EmptyStart { at_ms, .. }| at_ms);
        Survivors {
            nodes: others.chain([me]).collect(),
            lost_ms,
            is_divided: self.view.slot_map().is_divided(),
        }
    }
}
