//! Decides whose majority a primary needs under `primary-quorum`, and whether it still has one.

use super::Leadership;
use crate::caller::Now;
use crate::effects::Effects;
use crate::facts::Facts;
use crate::peers::PeerEffect;
use crate::quorum::{Barrier, Majorities};
use crate::roster::RosterEntry;
use crate::service::BUSY_TIMEOUTS;
use crate::wire::{Choice, Claim, Condition, Contact, MemberState, Packet, QuorumMessage};
use headcount_base::{NodeId, is_planted};
use headcount_store::Keyspace;

impl Leadership {
    /// The majorities that a primary of this group needs.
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

    /// Keeps a tenure that needs a majority, hands it over, or abandons it. A tenure that `is_kept`
    /// ends only if the majority is lost or about to stop.
    pub(super) fn review_majority(
        &mut self,
        keyspace: &Keyspace,
        (is_kept, peers): (bool, &[&RosterEntry]),
        facts: Facts,
        now: Now,
    ) -> Effects {
        let mut effects = Effects::default();
        self.change_voters(peers, facts);
        self.note_if_all_are_fetched(peers, facts);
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

    /// Records it once this node has the votes and the data of all `peers`. No pop of an earlier
    /// primary can arrive after that, so the store need not record which elements it removes (Q7).
    fn note_if_all_are_fetched(&mut self, peers: &[&RosterEntry], facts: Facts) {
        let Some(tenure) = self.quorum.tenure.as_mut().filter(|it| !it.has_fetched_all) else {
            return;
        };
        let is_fetched = |it: &&RosterEntry| {
            let compared_ms = facts.peers.get(&it.node).and_then(|peer| peer.sync.compared_ms());
            let is_passed = |data: &Barrier| data.is_passed(facts.versions().holds(), compared_ms);
            tenure.has_vote_of(it.node) && tenure.data_of(it.node).is_some_and(is_passed)
        };
        // The pops of a removed node can still arrive through others, and it does not vote.
        let is_none_removed = facts.view.count_known() == facts.view.members().count();
        tenure.has_fetched_all =
            tenure.is_established() && is_none_removed && peers.iter().all(is_fetched);
    }

    /// Whether this node, as a primary, has merged all that a follower had when it voted. The
    /// follower may be a deposed primary. Its late writes must not arrive during a hand-over,
    /// because only a primary that serves keeps them from hiding answered ones (Q9).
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

    /// Whether no majority has answered for too long. The limit is longer if a majority has working
    /// disks, because those nodes may only be busy.
    pub(super) fn is_tenure_overdue(&self, peers: &[&RosterEntry], facts: Facts, now: Now) -> bool {
        let Some(tenure) = self.quorum.majority_tenure() else { return false };
        let counts = |node| !tenure.is_established() || tenure.has_vote_of(node);
        let can_confirm = |node| counts(node) && self.has_disk(node, peers);
        let timeouts = if tenure.majorities.are_met_by(can_confirm) { BUSY_TIMEOUTS } else { 1 };
        let since_ms = tenure.confirmed_ms().max(self.review.script_ms);
        now.mono_ms >= since_ms + timeouts * facts.settings().failover_ms()
    }

    /// Whether too few voters can write to their disks, under `appendfsync always`.
    pub(super) fn lacks_disks(&self, peers: &[&RosterEntry], facts: Facts) -> bool {
        self.needs_quorum()
            && facts.settings().syncs_before_sending
            && peers.iter().any(|it| it.condition() == Some(Condition::DiskFails))
            && !self.majorities(facts).are_met_by(|node| self.has_disk(node, peers))
    }

    fn has_disk(&self, node: NodeId, peers: &[&RosterEntry]) -> bool {
        match peers.iter().find(|it| it.node == node) {
            Some(peer) => peer.is_alive() && peer.condition() != Some(Condition::DiskFails),
            None => !self.review.is_disk_failing,
        }
    }

    /// Drops the voters once most nodes follow a primary that needs no majority. Nobody would keep
    /// the voters up to date until `primary-quorum` is set again.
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

    /// Makes voters of the nodes that follow, and drops those that are leaving or are no members
    /// any more.
    fn change_voters(&mut self, peers: &[&RosterEntry], facts: Facts) {
        let me = facts.settings().node;
        let Some(tenure) = &mut self.quorum.tenure else { return };
        let peers = &Vec::from_iter(peers.iter().copied().filter(|it| !it.is_leaving()));
        let is_voter =
            |node: NodeId| tenure.majorities.0.last().is_some_and(|it| it.contains(&node));
        let is_new = |it: &RosterEntry| {
            !is_voter(it.node) && it.is_online() && it.supports(me) && tenure.has_vote_of(it.node)
        };
        // A node that comes back without its data has another id. Its old ones would soon be the
        // majority, so each new voter takes the place of a lost one.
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

    /// Whether the group of a member would lack a majority of its voters without that member. A
    /// removal cannot change that, because the old voters have to agree to the new ones (Q5).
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

    /// Whether a node counts in a majority that the primary of this node's group needs.
    pub fn is_voter(&self, node: NodeId) -> bool {
        self.needs_quorum() && self.quorum.majorities.0.iter().flatten().any(|it| *it == node)
    }
}

fn is_connected(node: NodeId, peers: &[&RosterEntry]) -> bool {
    peers.iter().any(|it| it.node == node && it.contact == Contact::Connected)
}
