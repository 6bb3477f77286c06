//! Begins and ends this node's tenure, and collects its votes.

use super::Leadership;
use crate::caller::Now;
use crate::effects::Effects;
use crate::facts::Facts;
use crate::peers::PeerState;
use crate::quorum::{GroupMember, Majorities, Quorum, Tenure, VoteState, VoteWait};
use crate::roster::RosterEntry;
use crate::wire::{Service, Vote};
use headcount_base::{MonoMs, NodeId};
use headcount_store::Keyspace;
use rand::RngExt;
use rand::rngs::SmallRng;

impl Leadership {
    /// Begins, keeps or ends this node's tenure. `peers` are the other members of its group.
    pub(super) fn review_tenure(
        &mut self,
        keyspace: &Keyspace,
        (is_chosen, peers): (bool, &[&RosterEntry]),
        (facts, rng): (Facts, &mut SmallRng),
        now: Now,
    ) -> Effects {
        let mut effects = Effects::default();
        let is_wanted = is_chosen && self.settings.is_wanted;
        let has_rival = std::mem::take(&mut self.review.has_rival);
        let is_retry = self.is_tenure_overdue(peers, facts, now);
        if self.quorum.majority_tenure().is_some() {
            let is_kept = is_wanted && self.needs_quorum();
            effects = self.review_majority(keyspace, (is_kept, peers), facts, now);
        } else if let Some(tenure) = &self.quorum.tenure {
            // Another node may have served as the primary: a peer says so, or this node's lease has
            // run out. This node then begins a new tenure, whose votes bring that node's writes.
            let is_in_doubt =
                tenure.is_established() && (has_rival || !self.role.serves(now.mono_ms));
            if !is_wanted || self.needs_quorum() || is_in_doubt {
                self.abandon_tenure(keyspace, facts);
            }
        }
        if is_wanted && self.quorum.tenure.is_none() && self.refused(facts).is_none() {
            self.quorum.withdraw_vote();
            self.stop_commands(keyspace);
            let (me, heartbeat_ms) = (facts.settings().node, facts.settings().heartbeat_ms());
            let mut tenure = Tenure::new(rng.random(), me, heartbeat_ms, now.mono_ms);
            match self.needs_quorum() {
                true => (tenure.majorities, tenure.is_retry) = (self.majorities(facts), is_retry),
                false => {
                    tenure.vote_wait = Some(VoteWait::new(now.mono_ms));
                    tenure.majorities = Majorities(vec![vec![me]]);
                }
            }
            self.quorum.tenure = Some(tenure);
        }
        self.review_followers(keyspace, peers, facts);
        self.count_connected_votes(keyspace, facts, &mut effects, now);
        effects
    }

    /// Decides which followers the replies of this node's tenure wait for.
    fn review_followers(&mut self, keyspace: &Keyspace, peers: &[&RosterEntry], facts: Facts) {
        self.note_if_all_are_fetched(peers, facts);
        let (me, has_leases) = (facts.settings().node, self.has_keys_by_class());
        let Some(tenure) = &mut self.quorum.tenure else { return };
        let may_read = |it: &&RosterEntry| it.is_alive() && it.service != Service::Loading;
        tenure.leases.retain(|node| peers.iter().any(|it| it.node == node && may_read(it)));
        let is_alone = peers.is_empty() && tenure.majorities.are_met_by(|node| node == me);
        let holds_replies = !is_alone && (tenure.needs_majority() || has_leases);
        if holds_replies != self.role.holds_replies() {
            self.role.set_holds_replies(holds_replies);
            // The next probe has to cover the commands that were answered without one.
            keyspace.await_commands();
        }
    }

    /// Establishes a tenure without `primary-quorum`, once the connected nodes have voted for it
    /// and this node has their data. This node then serves as the primary.
    fn count_connected_votes(
        &mut self,
        keyspace: &Keyspace,
        facts: Facts,
        effects: &mut Effects,
        now: Now,
    ) {
        let Some(tenure) = self.quorum.tenure.as_mut().filter(|it| it.awaits_connected_nodes())
        else {
            return;
        };
        let settings = facts.settings();
        let describe = |(node, peer): (NodeId, &PeerState)| {
            // A node that is not connected, or announces a tenure, may have taken its vote back.
            let is_kept = peer.is_up() && peer.candidacy().is_some_and(|it| it.tenure.is_none());
            let vote = match tenure.data_of_mut(node).filter(|_| is_kept) {
                None => VoteState::Missing,
                Some(data) => match facts.has_fetched((node, data), effects, now) {
                    true => VoteState::Fetched,
                    false => VoteState::Fetching,
                },
            };
            let writer = peer.replica().filter(|_| peer.has_sent_data(settings.silent_ms(), now));
            GroupMember {
                node,
                vote,
                service: peer.service(),
                is_connected: peer.is_connected(),
                is_busy: peer.has_sent_keepalive(settings.silent_ms(), now),
                was_heard: peer.heard_ms().is_some(),
                silence_ms: facts.silence_ms(peer, now),
                backlog_since_ms: writer
                    .and_then(|it| peer.freshness.awaited_since_ms(facts.versions().delivered(it))),
                is_pulled_from: peer.sync.is_pulling(),
            }
        };
        // Without a quorum, a node of 0.5.0 does not vote.
        let others = facts.group().filter(|(_, peer)| !peer.has_oldest_version());
        let others: Vec<GroupMember> = others.map(describe).collect();
        if tenure.establish_by_connected((&others, facts.versions().may()), settings, now.mono_ms) {
            tracing::info!("This node is the primary of its group");
            self.quorum.served_without_majority += 1;
            self.begin_serving(keyspace, now);
            self.serve_keys(keyspace);
            self.role.set_lease(now.mono_ms + settings.lease_ms());
        }
    }

    pub(super) fn receive_vote(
        &mut self,
        keyspace: &Keyspace,
        (node, vote): (NodeId, Vote),
        facts: Facts,
        now: Now,
    ) {
        let Some(tenure) = self.quorum.tenure.as_mut().filter(|it| it.id == vote.tenure) else {
            return;
        };
        let has_later_voters = tenure.needs_majority() && self.quorum.voters.merge(&vote.voters);
        tenure.receive_vote(node, vote, facts.logs.progress.ticket(), now.mono_ms);
        if has_later_voters && tenure.is_established() {
            self.abandon_tenure(keyspace, facts);
        }
        self.review_soon(now);
    }

    /// Waits for the commands that this node executes as the primary, and lets no more begin.
    pub(super) fn stop_commands(&self, keyspace: &Keyspace) {
        if self.role.is_held() {
            self.role.set_lease(MonoMs::ZERO);
            keyspace.await_commands();
        }
        // A serving primary deletes a string with a fresh stamp, which also removes values that it
        // has not seen. That has to end here: a large flush goes on after the role is lost, and
        // must not delete what the next primary writes (Q4).
        keyspace.quorum_keys.clear();
        keyspace.cap_stamps(u64::MAX);
    }

    /// Ends a tenure without an answer to the commands that no majority has confirmed.
    pub(super) fn abandon_tenure(&mut self, keyspace: &Keyspace, facts: Facts) {
        let Some(tenure) = self.quorum.tenure.take() else { return };
        self.stop_commands(keyspace);
        let (confirmations, ticket) = (&self.role.confirmations, facts.logs.progress.ticket());
        if tenure.needs_majority() && tenure.confirmed() > 0 {
            tracing::warn!("This node is no longer the primary: no majority of its group follows");
            confirmations.abandon(ticket);
        }
        confirmations.confirm(ticket);
        confirmations.wake_at_count(1);
        self.review.is_due = true;
    }

    /// Ends this node's tenure and vote, because its data is old. The node may lack writes that it
    /// has confirmed. So under `primary-quorum`, its next vote establishes a tenure only together
    /// with the votes of all other voters.
    pub(crate) fn note_old_data(&mut self, keyspace: &Keyspace, facts: Facts) {
        self.abandon_tenure(keyspace, facts);
        self.quorum.withdraw_vote();
        self.quorum.voters.lacks_writes = self.needs_quorum();
    }

    /// Ends this node's tenure and vote, and forgets the voters, for CLUSTER RESET.
    pub(crate) fn reset(&mut self, keyspace: &Keyspace, facts: Facts) {
        self.abandon_tenure(keyspace, facts);
        self.quorum = Quorum::default();
    }
}
