//! Finds out whether this node's group has lost its data, so that operators are told and a backup
//! may be merged (see `tombstones::Survivors`).
//!
//! A node that starts without data assumes that its whole group has started empty, and says so in
//! its version reports. It drops that assumption in three cases:
//!
//! - A node of its group reports that it has not started empty.
//! - A backup has been merged.
//! - The group gets slots from another group. If the group had lost data and has not restored it,
//!   operators are still shown that loss.
//!
//! None of this is stored. After a node of the group restarts, the operator has to state the loss.

use super::CatchingUp;
use crate::caller::Now;
use crate::facts::Facts;
use crate::groups::SlotAssignment;
use crate::tombstones::{GcRecord, LiveNode, Survivors};
use crate::wire::message::{EmptyStart, Finding};
use headcount_base::{Stamp, UnixMs};
use std::collections::BTreeMap;

impl CatchingUp {
    /// What this node's version report says of the start of its group.
    pub(crate) fn empty_start(&self) -> Option<EmptyStart> {
        self.empty_start
    }

    /// Updates whether this node's group has started empty, and whether that means a loss of data.
    pub(crate) fn review_empty_start(&mut self, collected: &GcRecord, facts: Facts, now: Now) {
        let Some(mut own) = self.empty_start else { return };
        let (group, slot_map) = (&facts.settings().group, facts.view.slot_map());
        let has_assignment = |is_met: &dyn Fn(&SlotAssignment) -> bool| {
            slot_map.ranges().any(|range| is_met(range.assignment))
        };
        if own.finding == Finding::Pending && slot_map.latest() != Stamp::NEVER {
            // A move needs the consent of all members, so a finished move happened before this node
            // started. The cluster is thus older than this node, and the group has lost the keys of
            // any slots that it owns.
            let is_over = |assignment: &SlotAssignment| {
                !assignment.is_moving() && assignment.from() != assignment.to()
            };
            let is_lost = has_assignment(&is_over)
                && has_assignment(&|assignment| assignment.owner() == group);
            own.finding = if is_lost { Finding::Lost } else { Finding::New };
        }
        let peers = facts.peers.iter().filter(|(node, _)| facts.view.is_in_my_group(**node));
        let mut reports = peers.filter_map(|(_, peer)| peer.version_report());
        let joined = reports.try_fold(own, |own, it| Some(own.join(it.report.empty_start?)));
        let gets_slots =
            has_assignment(&|assignment| assignment.to() == group && assignment.owner() != group);
        let has_restored = collected.has_restored();
        let is_merging = collected.is_merging(now);
        self.empty_start = joined.and_then(|start| {
            let finding = match (start.finding, gets_slots) {
                (Finding::Lost, false) if has_restored => Finding::Restored,
                // The restore is over. Later backups must again include the group's deletions.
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
    pub(crate) fn losses(&self, facts: Facts) -> BTreeMap<String, UnixMs> {
        let mut starts = BTreeMap::from([(&*facts.settings().group, self.empty_start)]);
        for (node, peer) in facts.peers.iter().filter(|(_, peer)| peer.is_up()) {
            let reported = peer.version_report().and_then(|it| it.report.empty_start);
            let known = starts.entry(facts.view.slot_map().group_of(*node)).or_insert(reported);
            *known = known.zip(reported).map(|(known, reported)| known.join(reported));
        }
        let lost = starts.into_iter().filter_map(|(group, start)| {
            let EmptyStart { at_ms, finding } = start?;
            matches!(finding, Finding::Lost | Finding::LostBeforeMove)
                .then(|| (group.to_owned(), at_ms))
        });
        lost.collect()
    }

    /// Lists this node and its connected peers. RESTORE uses the list to decide whether a backup
    /// may be merged.
    pub(crate) fn survivors(&self, facts: Facts) -> Survivors {
        let incarnation = facts.settings().incarnation;
        let me = LiveNode { writer: facts.me(), incarnation, is_in_my_group: true };
        let peers = facts.peers.iter().filter(|(_, peer)| peer.is_up());
        let others = peers.filter_map(|(node, peer)| {
            Some(LiveNode {
                writer: peer.replica()?,
                incarnation: facts.view.get(*node).map_or(0, |entry| entry.incarnation),
                is_in_my_group: facts.view.is_in_my_group(*node),
            })
        });
        let lost =
            self.empty_start.filter(|it| matches!(it.finding, Finding::Lost | Finding::Restored));
        let lost_ms = lost.map(|EmptyStart { at_ms, .. }| at_ms);
        Survivors {
            nodes: others.chain([me]).collect(),
            lost_ms,
            is_divided: facts.view.slot_map().is_divided(),
        }
    }
}
