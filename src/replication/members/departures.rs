//! Decides which side of a partition may remove members.
//!
//! The *electors* are the nodes whose majority may remove members. A new member takes the place of
//! an absent one among them. Otherwise nodes that were replaced would soon outnumber the others,
//! and nobody could remove them. As in Raft's joint consensus, the old and the new electors both
//! decide until a majority of each knows of the change.
//!
//! A member is removed without an operator if another node has run at its address for a minute, if
//! a new member took its place among the electors seven days ago, or if `node-forget-after` has
//! passed. A member at whose address another node runs counts as present, because no node can be on
//! the other side under that address. Nodes store the minutes of the seven days and take the
//! highest count from each other, so restarts do not reset it.

use super::MembershipView;
use crate::wire::{Departures, Electorate, Electors};
use headcount_base::{MonoMs, NodeId};
use std::collections::BTreeMap;

const MINUTE_MS: u64 = 60_000;

impl Electors {
    /// Whether this side of a network partition may remove members. Only the majority may or, of
    /// two halves, the one with the lowest node id; otherwise each side would remove the other. The
    /// condition has to hold both among the electors and among the current members, some of which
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
        let mut electors: Vec<NodeId> = absent.chain(&self.nodes).copied().collect();
        electors.sort_unstable();
        electors.dedup();
        decides(&electors) && decides(&members)
    }
}

impl MembershipView {
    /// Unless some are displaced, the electors are the members that last agreed on the view.
    fn electors(&self) -> Electors {
        match &self.departures.electorate {
            Electorate { current, before: None, .. } if current.displaced.is_empty() => {
                Electors { nodes: self.quorum().to_vec(), displaced: Vec::new() }
            }
            Electorate { current, .. } => current.clone(),
        }
    }

    /// Whether the nodes that `is_here` accepts may remove the others.
    pub(super) fn decides(&self, is_here: &dyn Fn(&NodeId) -> bool) -> bool {
        let before = self.departures.electorate.before.iter();
        before.chain([&self.electors()]).all(|electors| electors.decide(self, is_here))
    }

    /// For how long a new member has had this one's place among the electors; 0 if none has.
    pub(crate) fn displaced_ms(&self, node: NodeId) -> u64 {
        self.departures.displaced_minutes.get(&node).map_or(0, |it| u64::from(*it) * MINUTE_MS)
    }

    /// Adds the time that has passed to that of the displaced members. The monotonic clock counts
    /// it, so a wrong wall clock removes nobody.
    pub(crate) fn count_displaced_time(&mut self, now_ms: MonoMs) {
        let counted_ms = self.counted_ms.get_or_insert(now_ms);
        let passed = now_ms.since(*counted_ms) / MINUTE_MS;
        *counted_ms += passed * MINUTE_MS;
        let Departures { electorate, displaced_minutes: minutes, .. } = &mut self.departures;
        minutes.retain(|node, _| electorate.current.displaced.contains(node));
        for node in &electorate.current.displaced {
            let minutes = minutes.entry(*node).or_default();
            *minutes = minutes.saturating_add(passed.try_into().unwrap_or(u32::MAX));
        }
    }

    /// Begins or completes a change of the electors. `reported` returns the electorate of each
    /// other member that is connected and knows of electorates.
    pub(crate) fn review_electorate<'r>(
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
            (self.electors(), |node: &NodeId| *node == me || reported(*node).is_some());
        let (nodes, displaced): (Vec<NodeId>, Vec<NodeId>) =
            self.members().map(|entry| entry.node).partition(is_here);
        let is_due = match displaced.is_empty() {
            true => !old.displaced.is_empty() && self.is_quorum(),
            false => {
                nodes.len() >= old.nodes.len()
                    && (!old.nodes.iter().all(is_here) || old.displaced.iter().any(is_here))
            }
        };
        // Only one node proposes, so that the others have nothing to choose between.
        let proposer = old.nodes.iter().chain(&nodes).copied().find(is_here);
        if is_due && proposer == Some(me) && (displaced.is_empty() || self.decides(&is_here)) {
            // Once all members are here, there is no other side whose majority could matter.
            let before = Some(old).filter(|old| old.decide(self, &is_here));
            self.departures.electorate =
                Electorate { number, current: Electors { nodes, displaced }, before };
        }
    }

    /// Merges what a peer knows, or what an earlier boot has stored.
    pub(crate) fn merge_departures(
        &mut self,
        electorate: &Electorate,
        minutes: &BTreeMap<NodeId, u32>,
    ) {
        let known = &mut self.departures;
        if *electorate > known.electorate {
            known.electorate.clone_from(electorate);
            known.displaced_minutes.clear();
        }
        for (node, minutes) in minutes.iter().filter(|_| *electorate == known.electorate) {
            let own = known.displaced_minutes.entry(*node).or_default();
            if minutes > own {
                // The peer has counted the current minute, so this node must not count it again.
                (*own, self.counted_ms) = (*minutes, None);
            }
        }
    }
}
