//! Decides which side of a partition may remove members, and remembers the latest removals.
//!
//! A new member takes over the vote of an absent one. Otherwise nodes that were replaced would soon
//! outnumber the others, and nobody could remove them. As in Raft's joint consensus, the old and
//! the new voters both decide until a majority of each knows of the change.

use super::MembershipView;
use crate::wire::{Departures, Electorate, MemberState, Removal, Voters};
use headcount_base::{NodeId, Replica};
use std::cmp::Reverse;

/// At least this many removals are remembered.
const REMOVALS_MIN: usize = 2;

impl Removal {
    /// Whether the node may return with writes of this replica that nobody else has.
    pub(crate) fn may_bring(&self, writer: Replica) -> bool {
        writer.node_id() == self.node
            && (self.epochs.is_empty() || self.epochs.contains(&writer.epoch))
    }
}

impl Voters {
    /// Whether this side of a network partition may remove members. Only the majority may or, of
    /// two halves, the one with the lowest node id; otherwise each side would remove the other. The
    /// condition has to hold both among the voters and among the current members, some of which
    /// may have joined on this side since.
    fn decide(&self, view: &MembershipView, is_here: &dyn Fn(&NodeId) -> bool) -> bool {
        let members = view.members().map(|entry| entry.node);
        let members: Vec<NodeId> = members.filter(|node| !self.displaced.contains(node)).collect();
        let decides = |members: &[NodeId]| {
            let here = members.iter().filter(|node| is_here(node)).count();
            let has_lowest = members.first().is_some_and(is_here);
            here * 2 > members.len() || here * 2 == members.len() && has_lowest
        };
        // The other side may have agreed on a later view, so every absent member counts.
        let absent = members.iter().filter(|node| !is_here(node));
        let mut voters: Vec<NodeId> = absent.chain(&self.nodes).copied().collect();
        voters.sort_unstable();
        voters.dedup();
        decides(&voters) && decides(&members)
    }
}

impl MembershipView {
    /// Unless some are displaced, the voters are the members that last agreed on the view.
    fn voters(&self) -> Voters {
        match &self.departures.electorate {
            Electorate { current, before: None, .. } if current.displaced.is_empty() => {
                Voters { nodes: self.quorum().to_vec(), displaced: Vec::new() }
            }
            Electorate { current, .. } => current.clone(),
        }
    }

    /// Whether the nodes that `is_here` accepts may remove the others.
    pub(super) fn decides(&self, is_here: &dyn Fn(&NodeId) -> bool) -> bool {
        let before = self.departures.electorate.before.iter();
        before.chain([&self.voters()]).all(|voters| voters.decide(self, is_here))
    }

    /// Begins or completes a change of the voters. `reported` returns the electorate of each other
    /// member that is connected and knows of electorates.
    pub(crate) fn review_voters<'r>(
        &mut self,
        reported: impl Fn(NodeId) -> Option<&'r Electorate>,
    ) {
        let (me, known) = (self.me(), &self.departures.electorate);
        let number = known.number.saturating_add(1);
        if known.before.is_some() {
            if self.decides(&|node| *node == me || reported(*node) == Some(known)) {
                self.departures.electorate = Electorate { number, before: None, ..known.clone() };
            }
            return;
        }
        if known.current.displaced.is_empty() && self.is_quorum() {
            return;
        }
        let (old, is_here) =
            (self.voters(), |node: &NodeId| *node == me || reported(*node).is_some());
        let (nodes, displaced): (Vec<NodeId>, Vec<NodeId>) =
            self.members().map(|entry| entry.node).partition(is_here);
        let is_due = match displaced.is_empty() {
            true => !old.displaced.is_empty() && self.is_quorum(),
            false => nodes.len() >= old.nodes.len() && !old.nodes.iter().all(is_here),
        };
        // Only one node proposes, so that the others have nothing to choose between.
        let proposer = old.nodes.iter().chain(&nodes).copied().find(is_here);
        if is_due && proposer == Some(me) && (displaced.is_empty() || self.decides(&is_here)) {
            // Once all members are here, there is no other side whose majority could matter.
            let before = Some(old).filter(|old| old.decide(self, &is_here));
            self.departures.electorate =
                Electorate { number, current: Voters { nodes, displaced }, before };
        }
    }

    /// Merges what a peer knows, or what an earlier boot has stored.
    pub(crate) fn merge_departures(&mut self, other: &Departures) {
        if other.electorate > self.departures.electorate {
            self.departures.electorate.clone_from(&other.electorate);
        }
        if other.removals != self.departures.removals {
            self.add_removals(&other.removals);
        }
    }

    /// Records the removal of a member, which may have undelivered writes in these epochs.
    pub(crate) fn note_removal(&mut self, node: NodeId, epochs: Vec<u32>) {
        let number = self.departures.removals.first().map_or(0, |it| it.number.saturating_add(1));
        self.add_removals(&[Removal { number, node, epochs }]);
    }

    /// Keeps enough removals for the minority of a partition, and drops the nodes that are back.
    pub(super) fn add_removals(&mut self, more: &[Removal]) {
        let mut all = [&self.departures.removals, more].concat();
        all.retain(|it| self.get(it.node).is_some_and(|entry| entry.state == MemberState::Removed));
        all.sort_unstable_by_key(|it| (it.node, Reverse(it.number)));
        all.dedup_by(|other, kept| {
            if other.node == kept.node {
                kept.epochs.append(&mut other.epochs);
                kept.epochs.sort_unstable();
                kept.epochs.dedup();
            }
            other.node == kept.node
        });
        all.sort_unstable_by(|one, other| other.cmp(one));
        all.truncate(self.others().count().max(REMOVALS_MIN));
        self.departures.removals = all;
    }
}
