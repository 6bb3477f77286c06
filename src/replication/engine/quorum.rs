//! Connects the primary's side of `primary-quorum` with the other parts of the engine.

use super::votes::has_fetched;
use super::{ReplicationEngine, Roles};
use crate::caller::Now;
use crate::quorum::{Barrier, Majorities, ProbeFacts, Tenure};
use crate::roster::RosterEntry;
use crate::service::BUSY_TIMEOUTS;
use crate::settings::ReplicationSettings;
use crate::wire::{
    Choice, Claim, Condition, Contact, MemberState, Packet, QuorumMessage, VersionVector, Vote,
};
use headcount_base::{MonoMs, NodeId, Stamp, UnixMs, is_planted};
use headcount_store::{Keyspace, ServedTenure};
use rand::RngExt;

/// Stamps follow the clock only up to this much below the ceiling, and then count.
const COUNTING_MS: u64 = 100;
/// How far a new tenure may advance the stamps.
const FENCE_AHEAD_MS_MAX: u64 = 10_000;

impl ReplicationEngine {
    /// Lets this node stop marking removals once it has the pops of all its group's `peers` (Q7).
    pub(super) fn end_doubt(&mut self, peers: &[&RosterEntry]) {
        let Some(tenure) = self.roles.quorum.tenure.as_mut().filter(|it| !it.has_fetched_all)
        else {
            return;
        };
        let is_fetched = |it: &&RosterEntry| {
            let compared_ms = self.peers.get(&it.node).and_then(|peer| peer.sync.compared_ms());
            let is_passed = |data: &Barrier| data.is_passed(self.versions.holds(), compared_ms);
            tenure.has_vote_of(it.node) && tenure.data_of(it.node).is_some_and(is_passed)
        };
        // The pops of a removed node can still arrive through others, and it does not vote.
        let is_none_removed = self.view.count_known() == self.view.members().count();
        tenure.has_fetched_all =
            tenure.is_established() && is_none_removed && peers.iter().all(is_fetched);
    }

    pub(super) fn needs_quorum(&self) -> bool {
        self.roles.settings.is_wanted && self.roles.settings.needs_quorum
    }

    /// The majorities that a primary of this group needs.
    pub(super) fn majorities(&self) -> Majorities {
        let mut sets = self.roles.quorum.voters.sets.clone();
        let has_left =
            |node: &NodeId| self.view.get(*node).is_some_and(|it| it.state == MemberState::Left);
        sets.iter_mut().for_each(|set| set.retain(|node| !has_left(node)));
        sets.retain(|set| !set.is_empty());
        if is_planted!(MembersAreVoters) {
            sets.clear();
        }
        // A node that has not found its cluster yet must not found another one.
        if sets.is_empty() && self.peers.has_met_most(&self.settings().address) {
            let members = self.view.members().map(|entry| entry.node);
            sets.push(members.filter(|node| self.view.is_in_my_group(*node)).collect());
        }
        Majorities(sets)
    }

    /// Whether the voters that are alive among this node and its `peers` are too few for a primary.
    pub(super) fn lacks_voters(&self, peers: &[&RosterEntry]) -> bool {
        let is_alive = |node| {
            node == self.settings().node || peers.iter().any(|it| it.node == node && it.is_alive())
        };
        self.needs_quorum() && !self.majorities().are_met_by(is_alive)
    }

    /// Begins, keeps or ends this node's tenure. Returns whether it has one, which it does for a
    /// moment after it `is_chosen` no more.
    pub(super) fn review_tenure(
        &mut self,
        keyspace: &Keyspace,
        is_chosen: bool,
        peers: &[&RosterEntry],
        now: Now,
    ) -> bool {
        let (me, is_wanted) = (self.settings().node, is_chosen && self.needs_quorum());
        if !is_wanted && self.roles.quorum.tenure.is_none() {
            return false;
        }
        self.change_voters(peers);
        self.end_doubt(peers);
        let (majorities, timeout_ms) = (self.majorities(), self.failover_ms());
        let is_overdue = self.is_tenure_overdue(peers, now);
        if let Some(tenure) = &mut self.roles.quorum.tenure {
            tenure.majorities = majorities.clone();
            let follows = |node| peers.iter().any(|it| it.node == node && it.supports(me));
            let is_lost = tenure.is_established() && (is_overdue || !tenure.is_supported(follows))
                || tenure.released_ms.is_some_and(|at_ms| now.mono_ms >= at_ms + timeout_ms);
            let can_confirm = |node| follows(node) && is_connected(node, peers);
            let has_to_end = !is_wanted || tenure.needs_stopping_nodes(can_confirm);
            if is_lost || has_to_end && tenure.confirmed() == 0 {
                self.abandon_tenure(keyspace);
            } else if !has_to_end {
                for (node, vote) in tenure.drop_stopping() {
                    let frame = Packet::Quorum(QuorumMessage::MayStop { vote }).to_frame();
                    if let Some(peer) = self.peers.get_mut(&node) {
                        peer.send(frame);
                    }
                }
            } else if tenure.released_ms.is_none() {
                tenure.released_ms = Some(now.mono_ms);
                tenure.probe_now();
                self.stop_commands(keyspace);
            }
        }
        if is_wanted && self.roles.quorum.tenure.is_none() {
            self.roles.quorum.withdraw_vote();
            self.stop_commands(keyspace);
            let heartbeat_ms = self.settings().heartbeat_ms();
            let mut tenure = Tenure::new(self.rng.random(), me, heartbeat_ms, now.mono_ms);
            (tenure.majorities, tenure.is_retry) = (majorities, is_overdue);
            self.roles.quorum.tenure = Some(tenure);
        }
        self.roles.quorum.tenure.is_some()
    }

    /// Whether no majority has answered for too long. Busy nodes get more time than failing disks.
    pub(super) fn is_tenure_overdue(&self, peers: &[&RosterEntry], now: Now) -> bool {
        let Some(tenure) = &self.roles.quorum.tenure else { return false };
        let counts = |node| !tenure.is_established() || tenure.has_vote_of(node);
        let can_confirm = |node| counts(node) && self.has_disk(node, peers);
        let timeouts = if tenure.majorities.are_met_by(can_confirm) { BUSY_TIMEOUTS } else { 1 };
        let since_ms = tenure.confirmed_ms().max(self.roles.review.script_ms);
        now.mono_ms >= since_ms + timeouts * self.failover_ms()
    }

    /// Whether too few voters can write to their disks, although each write has to be on most.
    pub(super) fn lacks_disks(&self, peers: &[&RosterEntry]) -> bool {
        self.needs_quorum()
            && self.settings().syncs_before_sending
            && peers.iter().any(|it| it.condition() == Some(Condition::DiskFails))
            && !self.majorities().are_met_by(|node| self.has_disk(node, peers))
    }

    fn has_disk(&self, node: NodeId, peers: &[&RosterEntry]) -> bool {
        match peers.iter().find(|it| it.node == node) {
            Some(peer) => peer.is_alive() && peer.condition() != Some(Condition::DiskFails),
            None => !self.roles.review.is_disk_failing,
        }
    }

    /// Drops the voters once a majority follows a primary that has no quorum. Nobody would keep
    /// them up to date until the directive is set again.
    pub(super) fn drop_unused_voters(&mut self, choice: Option<Choice>, peers: &[&RosterEntry]) {
        let has_tenure = |it: &&RosterEntry| it.candidacy.is_some_and(|it| it.tenure.is_some());
        let is_primary =
            |it: Choice| it.claim == Claim::OfMajority && it.contact == Contact::Connected;
        if !self.needs_quorum()
            && self.roles.quorum.tenure.is_none()
            && choice.is_some_and(is_primary)
            && !peers.iter().any(|it| it.is_alive() && has_tenure(it))
        {
            self.roles.quorum.voters.clear();
        }
    }

    /// Makes voters of the nodes that follow, and drops those that are leaving or are no members
    /// any more.
    fn change_voters(&mut self, peers: &[&RosterEntry]) {
        let me = self.settings().node;
        let Some(tenure) = &mut self.roles.quorum.tenure else { return };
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
            tenure.change_voters(&mut self.roles.quorum.voters, wanted, self.progress.ticket());
        }
    }

    /// Waits for the commands that this node executes as the primary, and lets no more begin.
    fn stop_commands(&self, keyspace: &Keyspace) {
        if self.roles.primary_role().is_held() {
            self.roles.primary_role().set_lease(MonoMs::ZERO);
            keyspace.await_commands();
        }
        // The rest of a large flush goes on, and must spare what a successor writes (Q4).
        keyspace.quorum_keys.clear();
        keyspace.cap_stamps(u64::MAX);
    }

    /// Ends a tenure without an answer to the commands that no majority has confirmed.
    pub(super) fn abandon_tenure(&mut self, keyspace: &Keyspace) {
        let Some(tenure) = self.roles.quorum.tenure.take() else { return };
        self.stop_commands(keyspace);
        if tenure.confirmed() > 0 {
            tracing::warn!("This node is no longer the primary: no majority of its group follows");
            self.roles.primary_role().confirmations.abandon(self.progress.ticket());
        }
        self.roles.primary_role().confirmations.confirm(self.progress.ticket());
        self.roles.primary_role().confirmations.wake_at_count(1);
        self.roles.review.is_due = true;
    }

    /// Has to precede the merge of a stamp, which all later stamps of this node exceed (Q4).
    pub(super) fn keep_below_ceiling(&mut self, keyspace: &Keyspace, stamp: Stamp) {
        if let Some(tenure) = &mut self.roles.quorum.tenure
            && stamp.time() + COUNTING_MS > tenure.ceiling_ms()
            && self.roles.succession.published().is_held()
        {
            tenure.probe_now();
            self.stop_commands(keyspace);
            self.ticks.wake_soon();
        }
    }

    /// Has to follow the merge of a frame. `may` returns the upper bound of its states (Q3).
    pub(super) fn note_foreign_writes(&mut self, may: impl FnOnce() -> VersionVector) {
        if std::mem::take(&mut self.merger.has_changed_quorum_key)
            && let Some(tenure) = &mut self.roles.quorum.tenure
            && !is_planted!(ForeignWritesUnconfirmed)
        {
            tenure.note_merged(&may(), self.identity.settings().syncs_before_sending);
            self.moves.copy.note_fetched(self.view.hash());
        }
    }

    pub(super) fn receive_vote(&mut self, keyspace: &Keyspace, node: NodeId, vote: Vote, now: Now) {
        let Some(tenure) = self.roles.quorum.tenure.as_mut().filter(|it| it.id == vote.tenure)
        else {
            return;
        };
        let has_later_voters = self.roles.quorum.voters.merge(&vote.voters);
        tenure.receive_vote(node, vote, self.progress.ticket(), now.mono_ms);
        if has_later_voters && tenure.is_established() {
            self.abandon_tenure(keyspace);
        }
        self.review_soon(now);
    }

    /// Fetches, probes, and publishes what is confirmed. Returns whether probes were sent.
    pub(super) fn advance_tenure(&mut self, keyspace: &Keyspace, now: Now) -> bool {
        if self.roles.quorum.tenure.as_ref().is_some_and(|it| !it.is_established()) {
            self.establish_tenure(keyspace, now);
        }
        self.count_confirmations(keyspace, now);
        let confirmations = &self.roles.primary_role().confirmations;
        let waiting = confirmations.waiting();
        let Some(tenure) = self.roles.quorum.tenure.as_ref().filter(|it| it.is_established())
        else {
            if waiting > 0 {
                // No command is in doubt. A ticket may just be later than the end of its tenure.
                confirmations.take_requests();
                confirmations.confirm(self.progress.ticket());
            }
            return false;
        };
        let is_due = tenure.is_probe_due(waiting, self.settings().tick_ms, now.mono_ms)
            && !self.durability().is_under_back_pressure();
        if is_due {
            self.send_probes(keyspace, now);
            self.count_confirmations(keyspace, now);
        }
        self.roles.quorum.probe_ms =
            self.roles.quorum.tenure.as_ref().and_then(|it| it.gathers_until_ms(now.mono_ms));
        is_due
    }

    fn establish_tenure(&mut self, keyspace: &Keyspace, now: Now) {
        let ReplicationEngine {
            roles: Roles { quorum, review, roster, .. }, peers, versions, ..
        } = self;
        // A vote may have named other voters since the last review.
        let Some(tenure) = quorum.tenure.as_mut().filter(|_| !review.is_due) else { return };
        let fetched = |node, data: &mut _| {
            is_planted!(PrimaryFetchesNothing) || has_fetched(peers, versions, node, data, now)
        };
        let fails = |it: &&RosterEntry| it.condition() == Some(Condition::DiskFails);
        let has_disk = |node| !roster.entries.iter().filter(fails).any(|it| it.node == node);
        let established =
            tenure.establish(fetched, has_disk, versions.may(), quorum.voters.lacks_writes);
        let Some(fence_ms) = established else { return };
        if !is_planted!(StampsNotFenced) {
            let (clock_ms, latest_ms) =
                (stamp_clock_ms(keyspace, now), latest_fence_ms(keyspace, now));
            let fence_ms = fence_ms.max(quorum.fence_ms(clock_ms, now.mono_ms)).min(latest_ms);
            keyspace.observe(Stamp::at(fence_ms + 1));
        }
        quorum.tenure.iter_mut().for_each(|it| it.first_stamp = keyspace.stamp(now.wall_ms.get()));
        self.moves.copy.note_fetched(self.view.hash());
        // The notice with this node's claim has to precede its first probe.
        self.review_roster(keyspace, now);
    }

    fn send_probes(&mut self, keyspace: &Keyspace, now: Now) {
        self.roles.primary_role().confirmations.wake_at_count(u64::MAX);
        let clients = self.roles.primary_role().confirmations.take_requests();
        self.drain(keyspace, now);
        keyspace.extend_stamp_limit(now.wall_ms.get(), || now.mono_ms.get());
        let Some(tenure) = &mut self.roles.quorum.tenure else { return };
        let ReplicationSettings { group, syncs_before_sending, .. } = self.identity.settings();
        if self.moves.one_way().is_some_and(|it| it.has_fetched())
            && self.view.slot_map().is_moving_to(group)
            && std::mem::take(&mut self.merger.has_copied_quorum_key)
        {
            tenure.note_merged(self.versions.may(), *syncs_before_sending);
            self.moves.copy.note_fetched(self.view.hash());
        }
        let facts = ProbeFacts {
            drain: self.progress.begun(),
            seq: self.outbound.batch_log().last(),
            clients,
            clock_ms: stamp_clock_ms(keyspace, now),
            stamp_ms: keyspace.last_stamp().time(),
            voters: &self.roles.quorum.voters,
            now_ms: now.mono_ms,
        };
        for (node, probe) in tenure.probe(&facts, |node| self.peers.get(&node)?.outgoing_id()) {
            if let Some(peer) = self.peers.get_mut(&node) {
                let packet = Packet::Quorum(QuorumMessage::Probe(Box::new(probe)));
                peer.send_after(facts.seq, packet.to_frame());
            }
        }
        self.roles.quorum.stored_by = tenure.stored_by();
        self.ticks.wake_soon();
    }

    fn count_confirmations(&mut self, keyspace: &Keyspace, now: Now) {
        let (stored, role) = (self.stored_drain(), self.roles.succession.published());
        let Some(tenure) = &mut self.roles.quorum.tenure else { return };
        let was_confirmed = tenure.confirmed() > 0;
        let is_step_done = tenure.count(stored, role.confirmations.waiting(), now.mono_ms);
        if !was_confirmed && tenure.confirmed() > 0 {
            tracing::info!("This node is the primary of its group");
            self.roles.quorum.voters.lacks_writes = false;
        }
        role.confirmations.confirm(tenure.confirmed());
        let clients = tenure.clients_for_probe(self.identity.settings().tick_ms, now.mono_ms);
        role.confirmations.wake_at_count(if tenure.is_handed_over() { 1 } else { clients });
        let (end_ms, cap_ms) =
            (tenure.lease_end_ms(), tenure.ceiling_ms().saturating_sub(COUNTING_MS));
        let is_over = tenure.is_handed_over();
        if now.mono_ms < end_ms && keyspace.last_stamp().time() <= cap_ms {
            keyspace.cap_stamps(cap_ms.get());
            let (first_stamp, is_in_doubt) = (tenure.first_stamp, !tenure.has_fetched_all);
            keyspace
                .quorum_keys
                .serve(&self.roles.settings.prefixes, ServedTenure { first_stamp, is_in_doubt });
            role.set_lease(end_ms);
        } else {
            self.stop_commands(keyspace);
        }
        if is_over {
            role.confirmations.confirm(self.progress.ticket());
            self.roles.quorum.tenure = None;
        }
        if is_over || is_step_done {
            self.review_soon(now);
        }
    }
}

fn is_connected(node: NodeId, peers: &[&RosterEntry]) -> bool {
    peers.iter().any(|it| it.node == node && it.contact == Contact::Connected)
}

/// The highest fence that is accepted. A wrong clock must not take all stamps into the future.
pub(super) fn latest_fence_ms(keyspace: &Keyspace, now: Now) -> UnixMs {
    stamp_clock_ms(keyspace, now).max(keyspace.last_stamp().time()) + FENCE_AHEAD_MS_MAX
}

/// The time that new stamps follow: the wall clock, up to the limit that is set for them.
pub(super) fn stamp_clock_ms(keyspace: &Keyspace, now: Now) -> UnixMs {
    UnixMs::new(keyspace.stamp_ms(now.wall_ms.get()))
}
