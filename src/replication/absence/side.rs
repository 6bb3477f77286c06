//! A *side* is a set of members that have all stopped exchanging data with the others.
//!
//! Each of them announces the absent members with a nonce, and withdraws that before any data goes
//! to or comes from one of them. Once all announce the same, a node fetches what the others have,
//! and notes all names that it then has. That moment is its *fence*, and these are the *old names*.
//! No absent member knows what is written here under another name. The old names of an earlier
//! fence serve as well, as long as the absent members have learnt nothing since (see
//! `stored_fences`).

use super::StoredFences;
use super::noting::{Noting, continued_fence};
use crate::caller::Now;
use crate::peers::boots_digest;
use crate::versions::VersionReports;
use crate::wire::message::SideReport;
use crate::wire::{FenceRecord, NamesId, NamesMessage};
use headcount_base::{MonoMs, NodeId, is_planted};
use headcount_store::{Keyspace, OldNames};
use std::sync::Arc;

/// The side that this node announces.
#[derive(Debug)]
pub(crate) struct Side {
    /// The hash of the membership view, with which the side ends.
    pub(crate) view: u64,
    /// The ids of the absent members, in ascending order.
    pub(crate) absent: Vec<NodeId>,
    nonce: u64,
    /// The size of the garbage when all nodes of the side were last connected.
    pub(crate) connected_bytes: u64,
    /// The id of the fence, which is a digest of all nonces, and how far this node has built it.
    fence: Option<(u64, FenceStage)>,
}

#[derive(Debug)]
enum FenceStage {
    Fetching {
        since_ms: MonoMs,
    },
    /// What the node has fetched is durable once its own batch `synced_by` is.
    Noting {
        noting: Noting,
        synced_by: u64,
    },
    Standing,
}

/// What the engine has to do for the fence.
pub(crate) enum FenceChange {
    /// The node has to compare itself with the others of the side.
    Begun,
    /// The node has to add a batch to its batch log, and sync its log.
    Fetched,
    /// The node has to ask a peer for old names.
    Asking(NodeId, NamesMessage),
    /// Garbage may be collected, except under these names.
    Built(FenceRecord, Arc<OldNames>),
}

/// What building a fence depends on.
#[derive(Clone, Copy)]
pub(crate) struct FenceFacts<'a> {
    pub(crate) reports: VersionReports<'a>,
    pub(crate) stored: &'a StoredFences,
}

impl Side {
    pub(crate) fn new(view: u64, absent: Vec<NodeId>, nonce: u64, connected_bytes: u64) -> Side {
        Side { view, absent, nonce, connected_bytes, fence: None }
    }

    pub(crate) fn report(&self) -> SideReport {
        SideReport { absent: self.absent.clone(), nonce: self.nonce, fence: self.fence() }
    }

    /// The id of the fence, if it is active.
    pub(crate) fn fence(&self) -> Option<u64> {
        self.fence.as_ref().filter(|(_, it)| matches!(it, FenceStage::Standing)).map(|(id, _)| *id)
    }

    pub(crate) fn is_scanning(&self) -> bool {
        matches!(&self.fence, Some((_, FenceStage::Noting { noting, .. })) if noting.is_scanning())
    }

    /// The old names, while this node is still getting them.
    pub(crate) fn noting(&mut self) -> Option<&mut Noting> {
        match &mut self.fence {
            Some((_, FenceStage::Noting { noting, .. })) => Some(noting),
            _ => None,
        }
    }

    /// The other nodes of the side.
    pub(crate) fn others<'a>(
        &'a self,
        reports: VersionReports<'a>,
    ) -> impl Iterator<Item = NodeId> {
        reports.view.others().map(|entry| entry.node).filter(|node| !self.absent.contains(node))
    }

    /// Gives up the fence if a node has withdrawn its nonce.
    pub(crate) fn check_fence(&mut self, reports: VersionReports<'_>) {
        let agreed = self.agreed_id(reports);
        self.fence.take_if(|(id, _)| Some(*id) != agreed);
    }

    /// Takes the next step in building the fence, which may read `budget` names.
    pub(crate) fn build_fence(
        &mut self,
        keyspace: &Keyspace,
        facts: FenceFacts<'_>,
        budget: usize,
        now: Now,
    ) -> Option<FenceChange> {
        let (reports, me) = (facts.reports, facts.reports.identity.replica());
        if let Some((id, FenceStage::Fetching { since_ms })) = self.fence
            && (self.others(reports).all(|node| reports.has_compared_with(node, since_ms))
                || is_planted!(FenceWithoutRounds))
        {
            let (noting, synced_by) = (self.begin_noting(id, facts), reports.versions.held(me) + 1);
            self.fence = Some((id, FenceStage::Noting { noting, synced_by }));
            return Some(FenceChange::Fetched);
        }
        let Some((_, stage)) = &mut self.fence else {
            self.fence =
                Some((self.agreed_id(reports)?, FenceStage::Fetching { since_ms: now.mono_ms }));
            return Some(FenceChange::Begun);
        };
        let FenceStage::Noting { noting, synced_by } = stage else { return None };
        noting.scan_some(keyspace, budget);
        if let Some((node, question)) = noting.take_question(now.mono_ms) {
            return Some(FenceChange::Asking(node, question));
        }
        let is_synced = reports.certain().get(&me).is_some_and(|seq| seq >= synced_by);
        let names = noting.names().filter(|_| is_synced)?.clone();
        let record = FenceRecord { id: noting.id, absent: self.absent.clone() };
        *stage = FenceStage::Standing;
        Some(FenceChange::Built(
            record,
            if is_planted!(NoOldNames) { Arc::default() } else { names },
        ))
    }

    /// Chooses the old names for the fence with this id.
    fn begin_noting(&self, fence: u64, facts: FenceFacts<'_>) -> Noting {
        let FenceFacts { reports, stored } = facts;
        let (own, of) =
            (stored.report(self.absent.iter().copied()), |it| reports.of(it)?.fences.0.as_deref());
        let all = self.others(reports).map(of).chain([Some(&own)]);
        let continued = continued_fence(all, &self.absent);
        // A group whose move is cancelled keeps its copies, but gets no further deletions. So each
        // change of the slots makes all names old.
        let slots = reports.view.slot_map().hash_of_slots();
        let id = NamesId { fence: continued.unwrap_or(fence), slots };
        let holder = self.others(reports).find(|node| {
            reports.view.is_in_my_group(*node)
                && of(*node).is_some_and(|it| it.stored.iter().any(|record| record.id == id))
        });
        Noting::new(id, stored, holder.filter(|_| continued.is_some()))
    }

    /// The id of the fence, if all nodes of the side announce the same absent members.
    fn agreed_id(&self, reports: VersionReports<'_>) -> Option<u64> {
        self.others(reports).try_fold(
            boots_digest([(reports.view.me(), self.nonce)]),
            |id, node| {
                let report = reports.of(node).filter(|report| report.view == self.view)?;
                let side = report.side.as_ref().filter(|side| side.absent == self.absent)?;
                Some(id.wrapping_add(boots_digest([(node, side.nonce)])))
            },
        )
    }
}
