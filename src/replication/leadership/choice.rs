//! Chooses the node that this one follows as its primary, and announces that choice. Each such
//! *review* also rebuilds the *roster*: the published list of the members, which says who is alive
//! and who is the primary.

use super::Leadership;
use super::majority::is_connected;
use crate::caller::Now;
use crate::effects::Effects;
use crate::facts::Facts;
use crate::peers::{Distance, PeerEffect, PeerState};
use crate::quorum::{Follower, Tenure};
use crate::roster::{Election, Roster, RosterEntry};
use crate::wire::{
    Candidacy, Choice, Condition, Contact, Merit, Notice, Packet, PeerRefusal, Service,
    WithoutQuorum,
};
use headcount_base::{MonoMs, NodeId};
use headcount_store::Keyspace;
use rand::rngs::SmallRng;
use std::collections::BTreeSet;

/// The interval of reviews while a peer is silent.
const SILENT_REVIEW_MS: u64 = 50;
/// The shortest interval of reviews while nothing changes.
const REVIEW_MS: u64 = 150;

/// Decides when the roster is reviewed, which is too much work for each tick. Also collects what
/// the next review has to act on.
#[derive(Debug, Default)]
pub(super) struct Review {
    pub(super) is_due: bool,
    /// Set if the next review must not wait for the pause between two ticks.
    pub(super) urgent_ms: Option<MonoMs>,
    last_ms: MonoMs,
    has_silent_peer: bool,
    /// What the last review depended on: digests of the connections, the view and the slot map, and
    /// whether this node serves clients. A change of any of them makes a review due.
    inputs: ([u64; 3], Service),
    /// When a tick last ran beside a script, and so could not lock the keys.
    pub(super) script_ms: MonoMs,
    /// Whether this node was stalled for so long that another may have replaced it.
    pub(super) was_frozen: bool,
    /// Whether another node may have served as the primary without this node's vote.
    pub(super) has_rival: bool,
    pub(super) is_disk_failing: bool,
    /// Whether this node has lacked writes for several seconds.
    is_data_old: bool,
    /// Whether this node has fetched only a part of its group's data.
    is_data_partial: bool,
    /// The nodes that FAILOVER has named, which may include this one.
    pub(super) appointees: BTreeSet<NodeId>,
    /// Whether an operator has told this node to replace the voters.
    pub(super) takes_over: bool,
    /// The node that this one has last logged as its primary.
    logged_primary: Option<NodeId>,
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

impl Leadership {
    /// Makes a review due at once.
    pub(super) fn review_soon(&mut self, now: Now) {
        (self.review.is_due, self.review.urgent_ms) = (true, Some(now.mono_ms));
    }

    /// Records what this node lacks of its group's data, which makes it a worse candidate.
    pub(crate) fn note_data(&mut self, is_old: bool, is_partial: bool) {
        (self.review.is_data_old, self.review.is_data_partial) = (is_old, is_partial);
    }

    /// Records that FAILOVER on another node has named this one.
    pub(crate) fn note_appointment(&mut self, facts: Facts, now: Now) {
        self.review.appointees.insert(facts.settings().node);
        self.review_soon(now);
    }

    /// Updates whether this node's notice says that it serves clients.
    pub(crate) fn review_service(&mut self, facts: Facts, now: Now) {
        if self.notices.set_open(facts.is_serving) {
            self.notices.rank_last(last_seniority(facts, now), now);
        }
    }

    /// Learns from a peer's notice. Call this before the notice replaces the peer's previous one.
    pub(crate) fn note_notice(&mut self, node: NodeId, notice: &Notice, facts: Facts, now: Now) {
        self.review_soon(now);
        if !facts.view.is_in_my_group(node) {
            return;
        }
        let served = |it: Option<Candidacy>| it.map_or(0, |it| it.without_quorum.served);
        let before = facts.peers.get(&node).and_then(PeerState::candidacy);
        self.review.has_rival |= served(notice.candidacy) > served(before);
        if self.notices.is_falsely_senior(notice, now) {
            let seniority = last_seniority(facts, now).max(after(notice.service));
            self.notices.rank_last(seniority, now);
        }
    }

    /// Whether [`Leadership::review`] is due in this tick.
    pub(crate) fn take_due_review(&mut self, facts: Facts, now: Now) -> bool {
        let up = facts.peers.values().filter(|peer| peer.is_up());
        let connections = up.filter_map(PeerState::outgoing_id);
        let connections = connections.fold(facts.peers.counts().vacated << 32, u64::wrapping_add);
        let inputs =
            ([connections, facts.view.hash(), facts.view.slot_map().hash()], self.own_service());
        let is_due = inputs != self.review.inputs
            || now.mono_ms >= self.review.deadline_ms().min(self.review.last_ms + REVIEW_MS)
            || self.quorum.tenure.as_ref().is_some_and(Tenure::awaits_connected_nodes);
        if is_due {
            let review = &mut self.review;
            (review.inputs, review.last_ms, review.is_due) = (inputs, now.mono_ms, false);
        }
        is_due && !facts.settings().is_alone()
    }

    /// Chooses the primary, based on which peers are alive and what they have announced. This node
    /// then becomes that primary or follows it, and publishes the new roster. No script may run.
    pub(crate) fn review(
        &mut self,
        keyspace: &Keyspace,
        facts: Facts,
        rng: &mut SmallRng,
        now: Now,
    ) -> Effects {
        self.role.note_time(now.wall_ms);
        let mut effects = self.obey_operators(keyspace, facts, now);
        let has_old_member = facts.peers.values().any(|peer| peer.was_oldest_version);
        if has_old_member != self.role.has_old_member() {
            self.note_old_members(has_old_member);
        }
        let (me, others) = (facts.settings().node, list_others(facts));
        let peers: Vec<_> = others.iter().filter(|it| facts.view.is_in_my_group(it.node)).collect();
        let was_frozen = std::mem::take(&mut self.review.was_frozen);
        if (self.election.is_newly_cut_off(&peers) || was_frozen) && !peers.is_empty() {
            self.election.resign();
            self.review.has_rival = true;
            self.notices.rank_last(last_seniority(facts, now), now);
        }
        let merit = self.election.merit(self.condition(&peers, facts, now), self.settings.priority);
        let as_candidate = (me, self.own_service(), merit);
        let own = self.election.own(as_candidate, &peers);
        let is_me = |choice: Option<Choice>| choice.is_some_and(|it| it.node == me);
        let may_succeed = |node| self.has_late_writes_of(node, facts, &mut effects, now);
        let mut choice = Election::choose(me, own, &peers, may_succeed);
        effects.append(self.review_tenure(keyspace, (is_me(choice), &peers), (facts, rng), now));
        // A primary that hands over keeps its followers until they have confirmed its last probe.
        if self.quorum.tenure.is_some() {
            choice = own;
        }
        self.drop_unused_voters(choice, &peers);
        let followers = self.count_followers(&peers, facts, now);
        self.role.set_followers(followers);
        self.follow(choice.filter(|it| it.node != me), &peers);
        // This node claims to be the primary as soon as its tenure is established. Without that
        // claim, its followers could choose another node before they have confirmed its replies.
        let is_established = self.quorum.tenure.as_ref().is_some_and(Tenure::is_established);
        self.election.note(me, choice, !self.settings.is_wanted || is_established, now.mono_ms);
        if is_me(choice) {
            choice = self.election.own(as_candidate, &peers);
        }
        self.notices.set_candidacy(self.candidacy(merit, choice));
        effects.append(self.send_notice(now));
        self.refuse_peers(facts, &mut effects);
        self.publish_roster(others, followers, facts, now);
        self.review_reach(facts, now);
        effects
    }

    /// Carries out FAILOVER, and the forced replacement of the voters.
    fn obey_operators(&mut self, keyspace: &Keyspace, facts: Facts, now: Now) -> Effects {
        let (mut effects, settings) = (Effects::default(), facts.settings());
        if std::mem::take(&mut self.review.takes_over) {
            let online = self.roster.of_group(&settings.group).filter(|it| it.is_online());
            let mut voters: Vec<NodeId> = online.map(|it| it.node).collect();
            voters.sort_unstable();
            self.abandon_tenure(keyspace, facts);
            self.quorum.voters.force(voters);
            self.review.appointees.insert(settings.node);
        }
        for node in std::mem::take(&mut self.review.appointees) {
            if node == settings.node {
                let until_ms = now.mono_ms + 2 * settings.failover_ms();
                self.election.appoint(self.roster.of_group(&settings.group), until_ms);
            } else {
                effects.push(PeerEffect::Send(node, Packet::Appointment(()).to_frame()));
            }
        }
        effects
    }

    /// Returns a member of release 0.5.0 that this node refuses (see `refuses`), if there is one.
    /// That member gets no notice from this node, and so may choose a second primary.
    pub(super) fn refused(&self, facts: Facts) -> Option<NodeId> {
        facts.peers.iter().find(|(_, peer)| self.refuses(peer)).map(|(node, _)| *node)
    }

    /// Hangs up on the members of release 0.5.0 that this node refuses.
    ///
    /// Such a member may act as a primary, whose writes this node misses. So this node records that
    /// it may lack writes. If `primary-quorum` is turned on later, its vote then establishes a
    /// tenure only together with the votes of all other voters.
    fn refuse_peers(&mut self, facts: Facts, effects: &mut Effects) {
        for (&node, _) in facts.peers.iter().filter(|it| it.1.is_connected() && self.refuses(it.1))
        {
            effects.push(PeerEffect::HangUp(node, PeerRefusal::NeedsQuorum(node).to_string()));
        }
        if !self.needs_quorum() {
            self.quorum.voters.lacks_writes = self.refused(facts).is_some();
        }
    }

    /// Tells commands where to forward requests for a `primary` that is another node.
    fn follow(&mut self, primary: Option<Choice>, peers: &[&RosterEntry]) {
        let primary = primary.filter(|_| self.settings.is_wanted);
        if primary.is_some_and(|it| Election::is_cut_off_from(it, peers)) {
            // The primary may take this node for dead, and then waits for its lease no more (D3).
            self.role.end_read_lease();
            self.quorum.follower.iter_mut().for_each(Follower::drop_leases);
        }
        let node = primary.map(|it| it.node);
        self.role.set_followed(node);
        if std::mem::replace(&mut self.review.logged_primary, node) != node
            && let Some(node) = node
        {
            tracing::info!("Node {node:08x} is the primary of this node's group");
        }
    }

    fn candidacy(&self, merit: Merit, choice: Option<Choice>) -> Candidacy {
        let (tenure, follower) = (self.quorum.tenure.as_ref(), self.quorum.follower.as_ref());
        let has_majority = self.quorum.majority_tenure().is_some_and(Tenure::is_established)
            || follower.is_some_and(|it| it.counts_from.is_some());
        Candidacy {
            merit,
            choice,
            tenure: tenure.map(|it| it.id),
            takeovers: has_majority.then(|| self.quorum.voters.takeovers()),
            served_ms: 0,
            without_quorum: WithoutQuorum {
                is_current: tenure.is_some_and(|it| !it.needs_majority()),
                served: self.quorum.served_without_majority,
            },
        }
    }

    fn publish_roster(
        &mut self,
        others: Vec<RosterEntry>,
        followers: usize,
        facts: Facts,
        now: Now,
    ) {
        self.review.has_silent_peer = others.iter().any(|it| it.contact == Contact::Silent);
        self.quorum.majorities = self.majorities(facts);
        let (settings, notice) = (facts.settings(), self.notices.latest());
        let name = (settings.node, &*settings.group);
        let own = RosterEntry::new(name, Contact::Connected, notice.service, notice.candidacy);
        let voters = self.quorum.majorities.0.last().filter(|_| self.needs_quorum());
        let choice = notice.candidacy.and_then(|it| it.choice).filter(|it| it.node != own.node);
        let is_served = choice.is_some_and(|it| it.merit.condition != Condition::CutOff);
        let (peers, refused) = (Vec::from_iter(&others), self.refused(facts));
        let lacks_quorum = self.is_tenure_overdue(&peers, facts, now)
            || self.quorum.tenure.as_ref().is_some_and(|it| it.is_retry)
            || self.lacks_voters(&peers, facts) && !is_served && facts.is_serving
            || refused.is_some() && !self.role.is_held();
        self.role.set_lacks_quorum(lacks_quorum);
        let is_reached = |node| node == own.node || is_connected(node, &peers);
        let has_majority = !self.needs_quorum() || self.quorum.majorities.are_met_by(is_reached);
        self.role.set_in_minority(!has_majority);
        // If too few voters have working disks, a follower only reports that in the roster. It
        // still forwards requests, because the primary may be able to answer reads.
        let lacks_quorum = lacks_quorum || choice.is_some() && self.lacks_disks(&peers, facts);
        self.roster = Roster {
            voters: voters.cloned().unwrap_or_default(),
            entries: [own].into_iter().chain(others).collect(),
            failovers: self.election.failovers(),
            followers,
            lacks_quorum,
            refused,
        };
    }

    fn condition(&self, peers: &[&RosterEntry], facts: Facts, now: Now) -> Condition {
        // Old data does not count against the current primary. It has all writes to the keys of
        // `primary-prefix`, even if its peers' writes to other keys arrive late.
        let is_old = self.review.is_data_old && !self.election.is_incumbent();
        if self.own_service() == Service::Ending || self.leaving.is_some() {
            Condition::Stopping
        } else if self.lacks_voters(peers, facts) {
            Condition::CutOff
        } else if self.review.is_disk_failing {
            Condition::DiskFails
        } else if is_old || self.review.is_data_partial {
            Condition::Stale
        } else if now.wall_ms.abs_diff(now.system_ms) > facts.settings().clock_slack_ms() {
            Condition::WrongClock
        } else {
            Condition::Healthy
        }
    }

    /// Counts the nodes that follow this one and keep up with it, for `min-replicas-to-write`.
    fn count_followers(&self, peers: &[&RosterEntry], facts: Facts, now: Now) -> usize {
        let keeps_up = |node: NodeId, peer: &PeerState| {
            let batch_log = facts.logs.outbound.batch_log();
            let lacked = batch_log.unconfirmed(facts.lacks_none_upto(node, peer));
            let lag_ms = lacked.since_ms.map_or(0, |since_ms| now.mono_ms.since(since_ms));
            facts.ticks.silence_ms(lag_ms.max(peer.away_ms(now)), now) <= self.settings.lag_max_ms
        };
        let counts = |it: &&&RosterEntry| {
            it.supports(facts.settings().node)
                && facts.peers.get(&it.node).is_some_and(|peer| keeps_up(it.node, peer))
        };
        peers.iter().filter(counts).count()
    }
}

fn list_others(facts: Facts) -> Vec<RosterEntry> {
    let entry = |(node, peer): (&NodeId, &PeerState)| {
        let name = (*node, facts.view.slot_map().group_of(*node));
        RosterEntry {
            address: peer.address().to_owned(),
            boot_nonce: peer.boot_id().nonce,
            is_near: peer.distance == Distance::Near,
            tunnel: peer.relay().and_then(|relay| facts.tunnel(*node, relay)),
            dials_through_tunnel: peer.dials_through_tunnel(),
            ..RosterEntry::new(name, peer.contact, peer.service(), peer.candidacy())
        }
    };
    facts.peers.iter().map(entry).collect()
}

/// The lowest seniority that ranks after a node with this `service`. A *seniority* orders the nodes
/// by when they began to serve clients: the lower number ranks first.
fn after(service: Service) -> u64 {
    if let Service::Since(seniority) = service { seniority.saturating_add(1) } else { 0 }
}

/// A seniority that ranks this node after all peers of its group, whatever their clocks say. It is
/// at least the present time of this node's wall clock.
fn last_seniority(facts: Facts, now: Now) -> u64 {
    facts.group_peers().map(|peer| after(peer.service())).fold(now.wall_ms.get(), u64::max)
}
