//! What a node does when a member has given a verdict on its data.
//!
//! A refused node gives up its keys only to a judge of its own group that has its oldest origin.
//! Otherwise an empty node, or a node of another group, could wipe the only copy. A removed node
//! does not hand over the writes that the members lack. It could not tell them from deleted writes
//! without a record of every earlier count and of every deletion.

use super::{Admission, STANDOFF_MS};
use crate::caller::Now;
use crate::status::Standoff;
use crate::versions::VersionReports;
use crate::wire::{Objection, Verdict, ViewEntry};
use headcount_base::NodeId;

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
    /// The node has keys, and its group needs a majority.
    KeysOfVoter,
}

impl Admission {
    /// Decides what this node does about a verdict on it.
    pub(crate) fn decide(
        &mut self,
        own: VersionReports<'_>,
        data: OwnData,
        verdict: &Verdict,
        now: Now,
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
        if data == OwnData::NoKeys {
            return Decision::GiveUp;
        }
        if is_of_group && self.provenance.is_kept_by(lineage) {
            // Half of a group may lack answered writes, or may have been removed by the other half.
            let is_away = |node: &NodeId| verdict.members.iter().all(|it| it.node != *node);
            let away = Vec::from_iter(group.iter().copied().filter(is_away));
            let is_removed = *objection == Some(Objection::Removed);
            if data == OwnData::KeysOfVoter && is_removed && 2 * away.len() >= group.len() {
                return Decision::StayOut(Standoff::Awaits(away));
            }
            // In a ring of nodes that have each removed the next one, all would give up at once.
            let refused = self.refused.filter(|(node, at_ms)| {
                now.mono_ms.since(*at_ms) < STANDOFF_MS && !own.view.is_member(*node)
            });
            let apart = |(node, _)| Decision::StayOut(Standoff::Apart(node));
            return refused.map_or(Decision::GiveUp, apart);
        }
        self.judges_without_keys.retain(|node| group.contains(node));
        self.judges_without_keys.extend(is_of_group.then_some(*judge));
        let may_have_keys =
            |node: &NodeId| *node != own.view.me() && !self.judges_without_keys.contains(node);
        let others = group.iter().copied().filter(may_have_keys);
        Decision::StayOut(match others.collect::<Vec<_>>() {
            others if is_of_group || others.is_empty() => Standoff::OnlyCopy,
            others => Standoff::Awaits(others),
        })
    }
}
