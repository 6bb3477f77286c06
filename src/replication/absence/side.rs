//! A *side* is a set of members that have all stopped exchanging data with the others.
//!
//! Each of them announces the absent members with a random mark, and withdraws that before any data
//! goes to or comes from one of them. Once all announce the same, a node fetches what the others
//! have, and notes all names that it then has. That is its *fence*: no absent member knows what is
//! written here under another name.

use crate::caller::Now;
use crate::peers::boots_digest;
use crate::versions::VersionReports;
use crate::wire::message::SideReport;
use headcount_base::{MonoMs, NodeId, is_planted};
use headcount_store::{Keyspace, NameScan, OldNames};

/// The side that this node announces.
#[derive(Debug)]
pub(crate) struct Side {
    /// The hash of the membership view, with which the side ends.
    pub(crate) view: u64,
    /// The ids of the absent members, in ascending order.
    pub(crate) absent: Vec<NodeId>,
    mark: u64,
    /// The size of the garbage when all nodes of the side were last connected.
    pub(crate) connected_bytes: u64,
    /// The id of the fence, which is a digest of all marks, and how far this node has built it.
    fence: Option<(u64, FenceStage)>,
}

#[derive(Debug)]
enum FenceStage {
    Fetching { since_ms: MonoMs },
    Scanning(NameScan),
    Standing,
}

/// What the engine has to do for the fence.
pub(crate) enum FenceChange {
    /// The node has to compare itself with the others of the side.
    Begun,
    /// Garbage may be collected, except under these names.
    Built(OldNames),
}

impl Side {
    pub(crate) fn new(view: u64, absent: Vec<NodeId>, mark: u64, connected_bytes: u64) -> Side {
        Side { view, absent, mark, connected_bytes, fence: None }
    }

    pub(crate) fn report(&self) -> SideReport {
        SideReport { absent: self.absent.clone(), mark: self.mark, fence: self.fence() }
    }

    /// The id of the fence, if it is active.
    pub(crate) fn fence(&self) -> Option<u64> {
        self.fence.as_ref().filter(|(_, it)| matches!(it, FenceStage::Standing)).map(|(id, _)| *id)
    }

    pub(crate) fn is_scanning(&self) -> bool {
        matches!(self.fence, Some((_, FenceStage::Scanning(_))))
    }

    /// The other nodes of the side.
    pub(crate) fn others<'a>(
        &'a self,
        reports: VersionReports<'a>,
    ) -> impl Iterator<Item = NodeId> {
        reports.view.others().map(|entry| entry.node).filter(|node| !self.absent.contains(node))
    }

    /// Gives up the fence if a node has withdrawn its mark.
    pub(crate) fn check_fence(&mut self, reports: VersionReports<'_>) {
        let agreed = self.agreed_id(reports);
        self.fence.take_if(|(id, _)| Some(*id) != agreed);
    }

    /// Takes the next step in building the fence, which may read `budget` names.
    pub(crate) fn build_fence(
        &mut self,
        keyspace: &Keyspace,
        reports: VersionReports<'_>,
        budget: usize,
        now: Now,
    ) -> Option<FenceChange> {
        if let Some((id, FenceStage::Fetching { since_ms })) = self.fence
            && (self.others(reports).all(|node| reports.has_compared_with(node, since_ms))
                || is_planted!(FenceWithoutRounds))
        {
            self.fence = Some((id, FenceStage::Scanning(NameScan::default())));
        }
        let Some((_, stage)) = &mut self.fence else {
            self.fence =
                Some((self.agreed_id(reports)?, FenceStage::Fetching { since_ms: now.mono_ms }));
            return Some(FenceChange::Begun);
        };
        let FenceStage::Scanning(scan) = stage else { return None };
        let names = scan.step(keyspace, budget)?;
        *stage = FenceStage::Standing;
        Some(FenceChange::Built(if is_planted!(NoOldNames) { OldNames::default() } else { names }))
    }

    /// The id of the fence, if all nodes of the side announce the same absent members.
    fn agreed_id(&self, reports: VersionReports<'_>) -> Option<u64> {
        self.others(reports).try_fold(boots_digest([(reports.view.me(), self.mark)]), |id, node| {
            let report = reports.of(node).filter(|report| report.view == self.view)?;
            let side = report.side.as_ref().filter(|side| side.absent == self.absent)?;
            Some(id.wrapping_add(boots_digest([(node, side.mark)])))
        })
    }
}
