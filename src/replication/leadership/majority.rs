//! Decides whose majority a primary needs under `primary-quorum`, and whether it still has one.

use super::Leadership;
use crate::caller::Now;
use crate::effects::Effects;
use crate::facts::Facts;
use crate::peers::PeerEffect;
use crate::quorum::{Barrier, Majorities};
use crate::roster::RosterEntry;
use crate::service::BUSY_TIMEOUTS;
use crate::wire::{Choice, Claim, Condition, Contact, MemberState, Packet, QuorumMessage, Service};
use headcount_base::{NodeId, is_planted};
use headcount_store::Keyspace;

impl Leadership {
    /// The sets of voters of which a primary of this group needs a majority each. There are two
    /// sets while the voters change. Voters that have left the cluster do not count. If no voters
    /// are stored, the members of the group take their place.
    pub(super) fn majorities(&self, facts: Facts) -> Majorities {
        let mut sets = self.quorum.voters.sets.clone();
        let has_left =
            |node: &NodeId| facts.view.get(*node).is_some_and(|it| it.state == MemberState::Left);
        sets.iter_mut().for_each(|set| set.retain(|node| !has_left(node)));
        sets.retain(|set| !set.is_empty());
        if is_planted!(MembersAreVoters) {
            sets.clear();
        }
        // A node that has not found its cluster yet must not found another one.
        if sets.is_empty() && facts.peers.has_met_most(&facts.settings().address) {
            let members = facts.view.members().map(|entry| entry.node);
            sets.push(members.filter(|node| facts.view.is_in_my_group(*node)).collect());
        }
        Majorities(sets)
    }

    /// Whether the voters that are alive among this node and its `peers` are too few for a primary.
    pub(super) fn lacks_voters(&self, peers: &[&RosterEntry], facts: Facts) -> bool {
        let is_alive = |node| {
            node == facts.settings().node || peers.iter().any(|it| it.node == node && it.is_alive())
        };
        self.needs_quorum() && !self.majorities(facts).are_met_by(is_alive)
    }

    /// Decides what becomes of this node's tenure under `primary-quorum`. `is_kept` says whether
    /// the node wants to stay the primary.
    ///
    /// - The tenure is abandoned if it has lost its majority, or if its hand-over takes too long.
    /// - It is handed over if it is not kept, or if it needs followers that are about to shut down.
    ///   Commands stop, and a last probe has their replies confirmed. A tenure of which no probe
    ///   was ever confirmed is abandoned instead.
    /// - Otherwise it continues, and the followers that want to shut down are told that they may.
    pub(super) fn review_majority(
        &mut self,
        keyspace: &Keyspace,
        (is_kept, peers): (bool, &[&RosterEntry]),
        facts: Facts,
        now: Now,
    ) -> Effects {
        let mut effects = Effects::default();
        self.change_voters(peers, facts);
        let (majorities, is_overdue) =
            (self.majorities(facts), self.is_tenure_overdue(peers, facts, now));
        let Some(tenure) = &mut self.quorum.tenure else { return effects };
        tenure.majorities = majorities;
        let (me, timeout_ms) = (facts.settings().node, facts.settings().failover_ms());
        let follows = |node| peers.iter().any(|it| it.node == node && it.supports(me));
        let is_lost = tenure.is_established() && (is_overdue || !tenure.is_supported(follows))
            || tenure.released_ms.is_some_and(|at_ms| now.mono_ms >= at_ms + timeout_ms);
        let can_confirm = |node| follows(node) && is_connected(node, peers);
        let has_to_end = !is_kept || tenure.needs_stopping_nodes(can_confirm);
        if is_lost || has_to_end && tenure.confirmed() == 0 {
            self.abandon_tenure(keyspace, facts);
        } else if !has_to_end {
            for (node, vote) in tenure.drop_stopping() {
                let frame = Packet::Quorum(QuorumMessage::MayStop { vote }).to_frame();
                effects.push(PeerEffect::Send(node, frame));
            }
        } else if tenure.released_ms.is_none() {
            tenure.released_ms = Some(now.mono_ms);
            tenure.probe_now();
            self.stop_commands(keyspace);
        }
        effects
    }

    /// Sets `has_fetched_all` once this node has the votes and the data of all `peers`.
    ///
    /// Until then, a blocking pop of an earlier primary may still arrive, and its element may have
    /// to be returned. So the store records which elements this primary removes, in order not to
    /// return those (Q7). After that, it can stop recording them.
    pub(super) fn note_if_all_are_fetched(&mut self, peers: &[&RosterEntry], facts: Facts) {
        let Some(tenure) = self.quorum.tenure.as_mut().filter(|it| !it.has_fetched_all) else {
            return;
        };
        let is_fetched = |it: &&RosterEntry| {
            let compared_ms = facts.peers.get(&it.node).and_then(|peer| peer.sync.compared_ms());
            let is_passed = |data: &Barrier| data.is_passed(facts.versions().holds(), compared_ms);
            tenure.has_vote_of(it.node) && tenure.data_of(it.node).is_some_and(is_passed)
        };
        // A former member sends no vote, but its pops can still arrive through other nodes.
        let is_none_removed = facts.view.count_known() == facts.view.members().count();
        let has_members = tenure.is_established() && peers.iter().all(is_fetched);
        tenure.has_fetched_members |= has_members;
        tenure.has_fetched_all = has_members && is_none_removed;
    }

    /// Whether this node, as the primary, has merged all data that the follower `node` had when it
    /// voted. The primary hands its role to that follower only then. The result is true if this
    /// node has no established tenure under `primary-quorum`.
    ///
    /// The follower may be a deposed primary with writes that were never answered. When these *late
    /// writes* are merged, they could hide writes that were answered. Only a primary that is
    /// serving prevents that (Q9), so they must not arrive during the hand-over.
    pub(super) fn has_late_writes_of(
        &mut self,
        node: NodeId,
        facts: Facts,
        effects: &mut Effects,
        now: Now,
    ) -> bool {
        let tenure = self.quorum.majority_tenure_mut().filter(|it| it.is_established());
        tenure.is_none_or(|it| {
            it.data_of_mut(node).is_some_and(|data| facts.has_fetched((node, data), effects, now))
        })
    }

    /// Whether no majority has confirmed this node's tenure for too long. The limit is longer while
    /// a majority is alive and has working disks, because those nodes may only be busy.
    pub(super) fn is_tenure_overdue(&self, peers: &[&RosterEntry], facts: Facts, now: Now) -> bool {
        let Some(tenure) = self.quorum.majority_tenure() else { return false };
        let counts = |node| !tenure.is_established() || tenure.has_vote_of(node);
        let can_confirm = |node| counts(node) && self.has_disk(node, peers, facts);
        let timeouts = if tenure.majorities.are_met_by(can_confirm) { BUSY_TIMEOUTS } else { 1 };
        let since_ms = tenure.confirmed_ms().max(self.review.script_ms);
        now.mono_ms >= since_ms + timeouts * facts.settings().failover_ms()
    }

    /// Whether too few voters can write to their disks, under `appendfsync always`.
    pub(super) fn lacks_disks(&self, peers: &[&RosterEntry], facts: Facts) -> bool {
        self.needs_quorum()
            && facts.settings().syncs_before_sending
            && peers.iter().any(|it| it.condition() == Some(Condition::DiskFails))
            && !self.majorities(facts).are_met_by(|node| self.has_disk(node, peers, facts))
    }

    /// Whether a voter is alive and can write to its disk. A removed node cannot.
    pub(super) fn has_disk(&self, node: NodeId, peers: &[&RosterEntry], facts: Facts) -> bool {
        match peers.iter().find(|it| it.node == node) {
            Some(peer) => peer.is_alive() && peer.condition() != Some(Condition::DiskFails),
            None => node == facts.settings().node && !self.review.is_disk_failing,
        }
    }

    /// Clears the stored voters once most nodes follow a primary that runs without
    /// `primary-quorum`. Such a primary does not update the voters, so they could be out of date
    /// when the setting is turned on again.
    pub(super) fn drop_unused_voters(&mut self, choice: Option<Choice>, peers: &[&RosterEntry]) {
        let needs_majority = |it: &&RosterEntry| {
            it.candidacy.is_some_and(|it| it.tenure.is_some() && !it.without_quorum.is_current)
        };
        let is_primary =
            |it: Choice| it.claim == Claim::OfMajority && it.contact == Contact::Connected;
        if !self.needs_quorum()
            && self.quorum.majority_tenure().is_none()
            && choice.is_some_and(is_primary)
            && !peers.iter().any(|it| it.is_alive() && needs_majority(it))
        {
            self.quorum.voters.clear();
        }
    }

    /// Takes a step towards the voters that this primary wants. A node that follows the primary
    /// becomes a voter. A voter that is leaving, or is no longer a member, is dropped. So is the
    /// other node of a group of two while it shuts down, because it would take the majority along.
    fn change_voters(&mut self, peers: &[&RosterEntry], facts: Facts) {
        let me = facts.settings().node;
        let Some(tenure) = &mut self.quorum.tenure else { return };
        peers.iter().filter(|it| !it.is_alive()).for_each(|it| tenure.drop_lost(it.node));
        let is_dropped =
            |it: &RosterEntry| it.is_leaving() || peers.len() == 1 && it.service == Service::Ending;
        let peers = &Vec::from_iter(peers.iter().copied().filter(|it| !is_dropped(it)));
        let is_voter =
            |node: NodeId| tenure.majorities.0.last().is_some_and(|it| it.contains(&node));
        let is_new = |it: &RosterEntry| {
            !is_voter(it.node) && it.is_online() && it.supports(me) && tenure.has_vote_of(it.node)
        };
        // A node that comes back without its data has a new id, and its old id stays among the
        // voters as a lost node. After a few such restarts, the lost voters would be the majority.
        // So each new voter takes the place of a lost one.
        let new = peers.iter().filter(|it| is_new(it)).count() + usize::from(!is_voter(me));
        let lost = peers.iter().filter(|it| is_voter(it.node) && !it.is_alive()).skip(new);
        let present = peers.iter().filter(|it| is_voter(it.node) && it.is_alive() || is_new(it));
        let mut wanted: Vec<NodeId> = present.chain(lost).map(|it| it.node).collect();
        wanted.push(me);
        wanted.sort_unstable();
        // A change that the new voters cannot confirm would leave the group without a primary.
        let is_here = |node| node == me || is_connected(node, peers);
        if Majorities(vec![wanted.clone()]).are_met_by(|it| is_here(it) && tenure.has_vote_of(it)) {
            tenure.change_voters(&mut self.quorum.voters, wanted, facts.logs.progress.ticket());
        }
    }

    /// Whether the group of `node` would lack a reachable majority of its voters without that node.
    /// Removing the node would not help, because a majority of the old voters has to agree to any
    /// change of the voters (Q5).
    pub fn is_needed_for_majority(&self, node: NodeId) -> bool {
        let member = self.roster.member(node).filter(|_| self.needs_quorum());
        let Some((member, me)) = member.zip(self.roster.entries.first()) else { return false };
        let group = self.roster.of_group(&member.group);
        let rest: Vec<_> = group.filter(|it| it.node != node && it.is_online()).collect();
        if member.group != me.group {
            // The voters of another group are not known here, only whether they have a primary.
            return !rest.is_empty() && rest.iter().all(|it| it.lacks_majority());
        }
        self.is_voter(node)
            && !self.quorum.majorities.are_met_by(|voter| rest.iter().any(|it| it.node == voter))
    }

    /// Whether this node is a voter in a group of two, whose other node is online. If this node
    /// shuts down, it keeps voting until the other node has dropped it from the voters.
    pub(super) fn is_needed_by_pair(&self) -> bool {
        let Some(me) = self.roster.entries.first().filter(|me| self.is_voter(me.node)) else {
            return false;
        };
        let mut peers = self.roster.others().filter(|it| it.group == me.group);
        peers.next().is_some_and(RosterEntry::is_online) && peers.next().is_none()
    }

    /// Whether a node counts in a majority that the primary of this node's group needs.
    pub fn is_voter(&self, node: NodeId) -> bool {
        self.needs_quorum() && self.quorum.majorities.0.iter().flatten().any(|it| *it == node)
    }
}

pub(super) fn is_connected(node: NodeId, peers: &[&RosterEntry]) -> bool {
    peers.iter().any(|it| it.node == node && it.contact == Contact::Connected)
}
