//! Keeps the roster up to date, and has this node take the role that follows from it.

use super::ReplicationEngine;
use crate::caller::Now;
use crate::peers::{Distance, PeerState};
use crate::quorum::Tenure;
use crate::roster::{Election, Roster, RosterEntry};
use crate::wire::{Candidacy, Choice, Condition, Contact, Service};
use headcount_base::{MonoMs, NodeId, is_planted};
use headcount_store::Keyspace;

/// Interval of reviews while a peer is silent, and their shortest interval while nothing changes.
const SILENT_REVIEW_MS: u64 = 50;
const REVIEW_MS: u64 = 150;

/// Decides when the roster is reviewed, which is too much work for each tick.
#[derive(Debug, Default)]
pub(super) struct Review {
    pub(super) is_due: bool,
    /// Whether this node was stalled for so long that another may have replaced it.
    pub(super) was_frozen: bool,
    /// When a script last kept the engine from the keys.
    pub(super) script_ms: MonoMs,
    last_ms: MonoMs,
    has_silent_peer: bool,
    /// The sum of the ids of the connections, the hashes of view and slot map, and the service.
    inputs: ([u64; 3], Service),
    pub(super) is_disk_failing: bool,
}

impl Review {
    pub(super) fn deadline_ms(&self) -> MonoMs {
        match self.has_silent_peer {
            _ if self.is_due => MonoMs::ZERO,
            true => self.last_ms + SILENT_REVIEW_MS,
            false => MonoMs::NEVER,
        }
    }
}

impl ReplicationEngine {
    pub(super) fn accept_appointment(&mut self, now: Now) {
        let group = self.roles.roster.of_group(&self.identity.settings().group);
        self.roles.election.appoint(group, now.mono_ms + 2 * self.failover_ms());
        self.review_soon(now);
    }

    pub(super) fn review_soon(&mut self, now: Now) {
        self.roles.review.is_due = true;
        self.ticks.wake_now(now);
    }

    /// The silence after which a primary is replaced.
    pub(super) fn failover_ms(&self) -> u64 {
        match is_planted!(ShortSilenceCounts) {
            true => self.silent_ms(),
            false => self.silent_ms().max(self.settings().node_timeout_ms),
        }
    }

    /// Does what is due for the role of the primary. No script may run.
    pub(super) fn advance_roles(&mut self, keyspace: &Keyspace, now: Now) {
        if self.settings().is_alone() {
            return self.roles.review.is_due = false;
        }
        let connections =
            self.peers.values().filter(|peer| peer.is_up()).filter_map(PeerState::outgoing_id);
        let digests =
            [connections.fold(0, u64::wrapping_add), self.view.hash(), self.view.slot_map().hash()];
        let inputs = (digests, self.notices.latest().service);
        let due_ms = self.roles.review.deadline_ms().min(self.roles.review.last_ms + REVIEW_MS);
        if inputs != self.roles.review.inputs
            || now.mono_ms >= due_ms
            || self.roles.succession.is_bidding()
        {
            let review = &mut self.roles.review;
            (review.inputs, review.last_ms, review.is_due) = (inputs, now.mono_ms, false);
            self.review_roster(keyspace, now);
        }
        self.roles.succession.renew(now.mono_ms, self.lease_ms());
        self.send_releases(keyspace, now);
        self.advance_tenure(keyspace, now);
        self.confirm_probes(now);
    }

    pub(super) fn review_roster(&mut self, keyspace: &Keyspace, now: Now) {
        let (me, others) = (self.settings().node, self.list_other_members(now));
        let peers: Vec<_> = others.iter().filter(|it| self.view.is_in_my_group(it.node)).collect();
        let was_frozen = std::mem::take(&mut self.roles.review.was_frozen);
        if (self.roles.election.is_newly_cut_off(&peers) || was_frozen) && !peers.is_empty() {
            self.roles.election.resign();
            self.roles.succession.note_rival();
            self.notices.rank_last(self.last_seniority(now), now);
        }
        let merit =
            self.roles.election.merit(self.condition(&peers, now), self.roles.settings.priority);
        let facts = (me, self.notices.latest().service, merit);
        let own = self.roles.election.own(facts, &peers);
        let is_me = |choice: Option<Choice>| choice.is_some_and(|it| it.node == me);
        let mut choice = Election::choose(me, own, &peers);
        if self.review_tenure(keyspace, is_me(choice), &peers, now) {
            choice = own;
        }
        self.drop_unused_voters(choice, &peers);
        let followers = self.count_followers(&peers, now);
        self.roles.primary_role().set_followers(followers);
        let route = choice.map(|it| (it.node, Election::next_hop(it, &peers)));
        let group = self.advance_succession(route, now);
        // Followers that did not know of a tenure could leave it before its replies are confirmed.
        let is_established = self.roles.quorum.tenure.as_ref().is_some_and(Tenure::is_established);
        let serves =
            !self.roles.settings.is_wanted || self.roles.primary_role().is_held() || is_established;
        self.roles.election.note(me, choice, serves, now.mono_ms);
        if is_me(choice) {
            choice = self.roles.election.own(facts, &peers);
        }
        let tenure = self.roles.quorum.tenure.as_ref().map(|tenure| tenure.id);
        let vote_counts =
            self.roles.quorum.follower.as_ref().is_some_and(|it| it.counts_from.is_some());
        let takeovers =
            (is_established || vote_counts).then(|| self.roles.quorum.voters.takeovers());
        let candidacy = Candidacy { merit, choice, tenure, takeovers, served_ms: 0 };
        self.notices.set_candidacy(candidacy);
        self.send_notice(now);
        group.iter().for_each(|group| self.send_standings(keyspace, group, now));
        self.review_vote(keyspace, choice.map(|it| it.node), now);
        self.publish_roster(others, followers, now);
    }

    fn list_other_members(&mut self, now: Now) -> Vec<RosterEntry> {
        let (failover_ms, slot_map) = (self.failover_ms(), self.view.slot_map());
        let (limits, silence_ms) = (self.silence_limits(), |ms| self.ticks.silence_ms(ms, now));
        let is_overdue = |away_ms| silence_ms(away_ms) >= failover_ms;
        let entry = |(node, peer): (&NodeId, &mut PeerState)| {
            let is_responsive = peer.is_responsive(limits, silence_ms, now);
            let (group, contact) =
                (slot_map.group_of(*node), peer.review_contact(is_responsive, is_overdue, now));
            let entry = RosterEntry::new((*node, group), contact, peer.service(), peer.candidacy());
            RosterEntry {
                address: peer.address().to_owned(),
                boot_mark: peer.boot_id().mark,
                is_near: peer.distance == Distance::Near,
                dials_through_tunnel: peer.dials_through_tunnel(),
                ..entry
            }
        };
        let members = self.peers.iter_mut().filter(|(node, _)| self.view.is_member(**node));
        let mut entries: Vec<RosterEntry> = members.map(entry).collect();
        for entry in &mut entries {
            let relay = self.peers.get(&entry.node).and_then(PeerState::relay);
            entry.tunnel = relay.and_then(|relay| self.tunnel(entry.node, relay));
        }
        entries
    }

    fn publish_roster(&mut self, others: Vec<RosterEntry>, followers: usize, now: Now) {
        self.roles.review.has_silent_peer = others.iter().any(|it| it.contact == Contact::Silent);
        let (settings, notice) = (self.settings(), self.notices.latest());
        let name = (settings.node, &*settings.group);
        let own = RosterEntry::new(name, Contact::Connected, notice.service, notice.candidacy);
        let voters = self.needs_quorum().then(|| self.majorities().0.pop()).flatten();
        let choice = notice.candidacy.and_then(|it| it.choice).filter(|it| it.node != own.node);
        let is_served = choice.is_some_and(|it| it.merit.condition != Condition::CutOff);
        let peers = Vec::from_iter(&others);
        let lacks_quorum = self.is_tenure_overdue(&peers, now)
            || self.roles.quorum.tenure.as_ref().is_some_and(|it| it.is_retry)
            || self.lacks_voters(&peers) && !is_served && self.gate.is_open();
        self.roles.primary_role().set_lacks_quorum(lacks_quorum);
        // A follower leaves that refusal to the primary, which may still answer reads.
        let lacks_quorum = lacks_quorum || choice.is_some() && self.lacks_disks(&peers);
        self.roles.roster = Roster {
            entries: [own].into_iter().chain(others).collect(),
            failovers: self.roles.election.failovers(),
            followers,
            voters: voters.unwrap_or_default(),
            lacks_quorum,
        };
    }

    fn condition(&self, peers: &[&RosterEntry], now: Now) -> Condition {
        // A primary lacks no write that it has to order, however late its peers' own writes are.
        let is_old = self.staleness.old_since_ms.is_some() && !self.roles.election.is_incumbent();
        if self.notices.latest().service == Service::Ending || self.roles.leaving.is_some() {
            Condition::Stopping
        } else if self.lacks_voters(peers) {
            Condition::CutOff
        } else if self.roles.review.is_disk_failing {
            Condition::DiskFails
        } else if is_old || self.is_partial() {
            Condition::Stale
        } else if now.wall_ms.abs_diff(now.system_ms) > self.settings().clock_slack_ms() {
            Condition::WrongClock
        } else {
            Condition::Healthy
        }
    }

    /// Counts the nodes that follow this one and keep up with it, for `min-replicas-to-write`.
    fn count_followers(&self, peers: &[&RosterEntry], now: Now) -> usize {
        let keeps_up = |node: NodeId, peer: &PeerState| {
            let lacked = self.outbound.batch_log().unconfirmed(self.lacks_none_upto(node, peer));
            let lag_ms = lacked.since_ms.map_or(0, |since_ms| now.mono_ms.since(since_ms));
            self.ticks.silence_ms(lag_ms.max(peer.away_ms(now)), now)
                <= self.roles.settings.lag_max_ms
        };
        let counts = |it: &&&RosterEntry| {
            it.supports(self.settings().node)
                && self.peers.get(&it.node).is_some_and(|peer| keeps_up(it.node, peer))
        };
        peers.iter().filter(counts).count()
    }

    /// A seniority after that of all peers, whatever their clocks say. It is not before this
    /// node's wall clock either.
    pub(super) fn last_seniority(&self, now: Now) -> u64 {
        let after = |peer: &PeerState| match peer.service() {
            Service::Since(seniority) => seniority.saturating_add(1),
            _ => 0,
        };
        self.group_peers().map(after).fold(now.wall_ms.get(), u64::max)
    }
}
