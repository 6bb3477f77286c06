//! Bounds the garbage that waits for absent members (R9). docs/design/absence.md has the argument.
//!
//! Deadlines of young names are collected, too, which changes how some writes of a returning member
//! merge. Keeping the last deadline of each young name would let memory grow for as long as the
//! member is away. Keeping only the offers would still lose a deadline whose EXPIRE has found
//! another generation of the key.

use crate::members::MembershipView;
use crate::wire::FenceReport;
use headcount_base::NodeId;

mod held_garbage;
mod name_pages;
mod noting;
mod side;
mod side_reports;
mod stored_fences;
mod visits;

pub(crate) use held_garbage::{HeldGarbage, budget_bytes, window_bytes};
pub(crate) use name_pages::{ArrivedNames, page_of};
pub(crate) use side::{FenceChange, FenceFacts, Side};
pub(crate) use side_reports::SideReports;
pub(crate) use stored_fences::StoredFences;
pub(crate) use visits::{Presence, Visits};

/// What this node does about members that do not confirm its garbage.
#[derive(Debug, Default)]
pub(crate) struct Absence {
    pub(crate) garbage: HeldGarbage,
    /// The members for which the garbage waits.
    pub(crate) awaited: Vec<NodeId>,
    /// Whether this node or a connected one has more garbage than its budget allows.
    pub(crate) is_over_budget: bool,
    pub(crate) side: Option<Side>,
    pub(crate) stored: StoredFences,
    /// The number of fences that have ended in this boot.
    pub(crate) ended_fences: u64,
    pub(crate) visits: Visits,
}

impl Absence {
    /// Whether garbage is being collected without some members.
    pub(crate) fn has_fence(&self) -> bool {
        self.side.as_ref().is_some_and(|side| side.fence().is_some())
    }

    /// What this node's version report says of earlier fences.
    pub(crate) fn fence_report(&self, view: &MembershipView) -> Option<Box<FenceReport>> {
        let report = self.stored.report(view.others().map(|entry| entry.node));
        (report != FenceReport::default()).then(|| Box::new(report))
    }
}
