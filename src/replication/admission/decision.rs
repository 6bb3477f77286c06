//! What a node does when a member has given a verdict on its data.

use super::Admission;
use crate::status::Standoff;
use crate::versions::VersionReports;
use crate::wire::{Objection, Verdict, ViewEntry};

/// What a node does about a verdict.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Decision {
    /// The verdict is about the judge's own data, so it is the judge that has to act.
    Nothing,
    /// The node's disk is an old copy that lacks nothing which was collected. The node keeps its
    /// data, and continues as a new incarnation.
    Renew,
    /// The node sets its data aside, and joins empty.
    GiveUp,
    StayOut(Standoff),
}

/// Whether a node has anything to lose.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OwnData {
    NoKeys,
    Keys,
}

impl Admission {
    /// Decides what this node does about a verdict on it.
    pub(crate) fn decide(
        &self,
        own: VersionReports<'_>,
        data: OwnData,
        verdict: &Verdict,
    ) -> Decision {
        let Verdict { judge, objection, judge_lacks, lineage, .. } = verdict;
        let is_old = *objection == Some(Objection::Removed) || self.lacks(own, *judge, lineage);
        let group = lineage.members_of(&own.identity.settings().group);
        let is_of_group = group.contains(judge);
        if !is_old {
            let renews = objection.is_some() && !judge_lacks;
            return if renews { Decision::Renew } else { Decision::Nothing };
        }
        let is_refused_here = |entry: &ViewEntry| match own.view.objection_to(entry) {
            Some(Objection::Removed) => true,
            Some(Objection::Outdated) => entry.node == *judge,
            None => false,
        };
        if is_of_group && *judge_lacks || verdict.members.iter().any(is_refused_here) {
            return Decision::StayOut(Standoff::Apart(*judge));
        }
        if data == OwnData::NoKeys || is_of_group && self.provenance.is_kept_by(lineage) {
            return Decision::GiveUp;
        }
        let others = group.iter().copied().filter(|node| *node != own.view.me());
        Decision::StayOut(match others.collect::<Vec<_>>() {
            others if is_of_group || others.is_empty() => Standoff::OnlyCopy,
            others => Standoff::Awaits(others),
        })
    }
}
