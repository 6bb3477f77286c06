//! How a removed node reacts when the cluster rejects it.

use super::Rejoining;
use crate::caller::Now;
use crate::members::MembershipView;
use crate::versions::VersionReports;
use crate::wire::{Away, RemovalNotice, ViewEntry};
use headcount_base::NodeId;
use std::cmp::Reverse;

/// How long a removed node waits for the members to meet the nodes that only it knows.
const UNKNOWN_NODES_WAIT_MS: u64 = 10_000;

/// How a node that was removed becomes a member again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RejoinMode {
    /// The node fetches the members' data, and merges its undelivered writes.
    FromScratch,
    /// The node keeps its data, because no member is known to have it. Its group may have no other
    /// node, its data may come from nodes or epochs that the members have never met, or the members
    /// may run on old copies.
    WithData,
}

impl Rejoining {
    /// Decides whether and how this node may rejoin, after the peer at `address` has refused it as
    /// removed. `away` are the members that the others cannot reach. If the node cannot rejoin, the
    /// reason is logged.
    pub(crate) fn may_rejoin(
        &mut self,
        VersionReports { identity, view, .. }: VersionReports<'_>,
        address: &str,
        refusal: &RemovalNotice,
        away: &[Away],
        now: Now,
    ) -> Option<RejoinMode> {
        let how = match refusal.settled {
            true => Some(RejoinMode::FromScratch),
            false => self.despite_unknown_nodes(view, address, refusal, now),
        };
        let (in_sync_replicas, is_divided) =
            (in_sync_replicas(view, refusal), view.slot_map().is_divided());
        let is_away = |node: &NodeId| away.iter().any(|away| away.node == *node);
        // In-sync replicas that are away may yet be removed, and then nobody else has this node's
        // keys.
        let are_all_away =
            is_divided && !in_sync_replicas.is_empty() && in_sync_replicas.iter().all(is_away);
        if how.is_none() || are_all_away {
            self.wait_for(away);
            return None;
        }
        if !identity.is_witness(address) && !should_yield(view, address, refusal) {
            return None;
        }
        (self.awaited, self.refused_since_ms) = (Vec::new(), None);
        let has_only_copy = is_divided && in_sync_replicas.is_empty()
            || has_gone_back(view, refusal)
            || identity.epochs().has_unlisted && has_received_nothing(view, refusal);
        match has_only_copy {
            true => Some(RejoinMode::WithData),
            false => how,
        }
    }

    /// Decides how this node rejoins if it has met nodes that the refusing one does not know. No
    /// refusal is settled in that case, but these nodes may be gone for good, so this node must not
    /// wait for ever.
    ///
    /// The node drops its data only if the refusing node knows all members that last agreed with it
    /// on the view. Otherwise the data may be that of another cluster, which nobody else has.
    fn despite_unknown_nodes(
        &mut self,
        view: &MembershipView,
        address: &str,
        refusal: &RemovalNotice,
        now: Now,
    ) -> Option<RejoinMode> {
        let knows = |(node, incarnation): (NodeId, u64)| {
            refusal.members.iter().any(|it| it.node == node && it.incarnation >= incarnation)
        };
        let since_ms = *self.refused_since_ms.get_or_insert(now.mono_ms);
        if now.mono_ms < since_ms + UNKNOWN_NODES_WAIT_MS || view.met().all(knows) {
            return None;
        }
        if view.quorum().len() > 1 && view.quorum().iter().all(|node| knows((*node, 0))) {
            return Some(RejoinMode::FromScratch);
        }
        if view.others().all(|entry| knows((entry.node, entry.incarnation))) {
            return Some(RejoinMode::WithData);
        }
        tracing::error!(
            "This node cannot rejoin, because it has met nodes that the one at {address} does not \
             know. Introduce them to each other by CLUSTER MEET, or CLUSTER FORGET here those that \
             are gone"
        );
        self.refused_since_ms = None;
        None
    }

    /// Whether half of the members of this node's group are `away`, and so have to be awaited under
    /// `primary-quorum`. The others may lack acknowledged writes, or have been removed themselves.
    pub(crate) fn awaits_majority(
        &mut self,
        view: &MembershipView,
        refusal: &RemovalNotice,
        away: &[Away],
    ) -> bool {
        let is_peer = |it: &&ViewEntry| it.is_member() && view.is_in_my_group(it.node);
        let members = refusal.members.iter().filter(is_peer).count();
        let absent = away.iter().filter(|it| view.is_in_my_group(it.node)).count();
        let waits = absent > 0 && 2 * absent >= members;
        if waits {
            self.wait_for(away);
        }
        waits
    }

    /// Records and logs that this node cannot rejoin before these members are back.
    fn wait_for(&mut self, away: &[Away]) {
        let nodes: Vec<NodeId> = away.iter().map(|away| away.node).collect();
        if nodes.is_empty() || self.awaited == nodes {
            return;
        }
        let names: Vec<String> = nodes.iter().map(|node| format!("{node:08x}")).collect();
        let names = names.join(", ");
        tracing::error!(
            "The cluster has removed this node. The node cannot rejoin while {names} is away, which \
             may have writes that the others lack. Until then this node and the others count \
             apart. Start {names}, or run CLUSTER FORGET {names} on a member"
        );
        self.awaited = nodes;
    }
}

/// Whether this node is the one that has to rejoin. That needs a decision if each of the two nodes
/// has removed the other.
///
/// Two sides that once were one cluster stay apart, because an operator has divided them. Two sides
/// that never were one refuse each other only because both have met a removed node. Then the
/// smaller side rejoins or, if they are equal, the one without the lowest node id.
fn should_yield(view: &MembershipView, address: &str, refusal: &RemovalNotice) -> bool {
    let theirs = |node: NodeId| refusal.members.iter().find(|entry| entry.node == node);
    let (Some(by), Some(known)) = (theirs(refusal.by), view.get(refusal.by)) else { return true };
    if known.incarnation != by.incarnation || known.is_member() {
        return true;
    }
    if known.was_connected() && theirs(view.me()).is_none_or(ViewEntry::was_connected) {
        tracing::error!(
            "This node and the one at {address} have removed each other, and stay apart. Choose one \
             side to give up: stop all its nodes, and then start them with empty directories"
        );
        return false;
    }
    rank(view.members()) < rank(refusal.members.iter().filter(|entry| entry.is_member()))
}

/// Whether the refusing side runs on old copies: it has never met this node, although one of its
/// members has agreed with this node on the view.
fn has_gone_back(view: &MembershipView, refusal: &RemovalNotice) -> bool {
    let has_agreed = |entry: &ViewEntry| {
        view.quorum().contains(&entry.node)
            && view.get(entry.node).is_some_and(|known| known.incarnation == entry.incarnation)
    };
    !has_met(view, refusal) && refusal.members.iter().any(|it| it.is_member() && has_agreed(it))
}

/// Whether the refusing side has none of this incarnation's writes.
fn has_received_nothing(view: &MembershipView, refusal: &RemovalNotice) -> bool {
    !has_met(view, refusal) && refusal.batch_logs.iter().all(|known| known.upto == 0)
}

/// Whether the refusing side has been connected with this node.
pub(crate) fn has_met(view: &MembershipView, refusal: &RemovalNotice) -> bool {
    let mine = refusal.members.iter().find(|entry| entry.node == view.me());
    // If the members know a later incarnation, it is this node that runs on an old copy.
    let is_met = |entry: &ViewEntry| {
        entry.incarnation > refusal.incarnation
            || entry.incarnation == refusal.incarnation && entry.was_connected()
    };
    mine.is_some_and(is_met)
}

/// Orders the sides of a cluster by their members. The greater side keeps its data.
fn rank<'a>(members: impl Iterator<Item = &'a ViewEntry>) -> (usize, Reverse<Option<NodeId>>) {
    let nodes: Vec<NodeId> = members.map(|entry| entry.node).collect();
    (nodes.len(), Reverse(nodes.into_iter().min()))
}

/// The members that are known to have this node's keys, in a cluster with several groups.
fn in_sync_replicas(view: &MembershipView, refusal: &RemovalNotice) -> Vec<NodeId> {
    let members = refusal.members.iter().filter(|entry| entry.is_member());
    members.filter(|entry| view.is_in_sync_replica(entry)).map(|entry| entry.node).collect()
}
