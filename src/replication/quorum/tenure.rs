//! A *tenure*: a period in which other nodes follow this one as their primary, without
//! interruption.
//!
//! The primary sends *probes*. Each probe names a *drain*, one of the
//! numbered steps in which writes go from the store into batches. A follower confirms the probe
//! once it has those writes. The probe also names a *ceiling*, the time up to which the primary may
//! use stamps.

mod probing;

use super::read_leases::ReadLeases;
use super::{Barrier, GroupMember, Majorities, VoteWait};
use crate::caller::ConnectionId;
use crate::settings::ReplicationSettings;
use crate::wire::{VersionVector, Vote, VoterRecord, vector};
use headcount_base::{MonoMs, NodeId, Stamp, UnixMs, is_planted};
use std::collections::{BTreeMap, VecDeque};

/// A confirmation lets the primary execute commands, and a follower read its own data, for this
/// many intervals of heartbeats.
pub(crate) const LEASE_HEARTBEATS: u64 = 3;

#[derive(Debug, Default)]
pub(crate) struct Tenure {
    pub(crate) id: u64,
    me: NodeId,
    heartbeat_ms: u64,
    pub(crate) majorities: Majorities,
    /// Without `primary-quorum`, the wait for the votes of the connected nodes. Such a tenure is
    /// its own majority.
    pub(crate) vote_wait: Option<VoteWait>,
    pub(crate) leases: ReadLeases,
    /// The last drain that the majority and all followers in step have confirmed (D2).
    shown: u64,
    supporters: BTreeMap<NodeId, Supporter>,
    /// The upper bound of the writes of other replicas that this primary's replies may show.
    /// Followers need these writes before they confirm. It is `None` until the tenure is
    /// established.
    base: Option<VersionVector>,
    /// A stamp above those of all earlier tenures, and below those of this one's commands.
    pub(crate) first_stamp: Stamp,
    /// Whether this node has had the votes and the data of all members of its group (Q7).
    pub(crate) has_fetched_all: bool,
    /// Like `has_fetched_all`, but without regard to nodes that have been removed.
    pub(crate) has_fetched_members: bool,
    unconfirmed: VecDeque<SentProbe>,
    confirmed: SentProbe,
    round_trip_ms: u64,
    /// The number of clients that were waiting when the last probe was confirmed, whether for that
    /// probe or for the next one.
    active_clients: u64,
    /// Whether this tenure follows one that ended because no majority confirmed its probes.
    pub(crate) is_retry: bool,
    /// When the tenure began, or a probe was last confirmed.
    confirmed_ms: MonoMs,
    /// When the next probe for all supporters is due.
    regular_ms: MonoMs,
    /// Whether the next probe names something that this node has to store, too.
    needs_disk: bool,
    ballot: Option<u64>,
    /// The next step of a change of the voters waits until a majority has confirmed this drain.
    step_drain: u64,
    /// The hash of a slot map, and the drain whose confirmation shows that a majority stores it.
    slot_map: Option<(u64, u64)>,
    /// When this node stopped executing commands, to hand over.
    pub(crate) released_ms: Option<MonoMs>,
    /// The drain of the first probe since then. A slow follower may never catch up with the latest
    /// probe, so the hand-over waits only for this one.
    final_drain: Option<u64>,
}

/// A node that has voted for this tenure.
#[derive(Debug)]
struct Supporter {
    vote: u64,
    data: Barrier,
    lacks_writes: bool,
    ceiling_ms: UnixMs,
    /// This vote counts only after a majority of other votes has confirmed this drain (Q2). That
    /// proves that no later tenure was established before this vote arrived.
    counts_from: u64,
    confirmed: u64,
    is_stopping: bool,
    /// Whether the node was in the majority that confirmed the last probe.
    is_fast: bool,
    /// Whether the node was sent the last probe.
    is_probed: bool,
    /// The connection on which the node was last probed.
    connection: Option<ConnectionId>,
    /// The writes of other replicas that no probe on that connection has named yet.
    needs: VersionVector,
    /// Whether the next probe has to carry the record of the voters.
    needs_voter_record: bool,
}

#[derive(Clone, Copy, Debug, Default)]
struct SentProbe {
    drain: u64,
    sent_ms: MonoMs,
    clients: u64,
    ceiling_ms: UnixMs,
    /// The drain that has to be on this node's disk.
    stored_by: u64,
    /// Whether only the fastest majority was probed. If its confirmations are late, the next probe
    /// goes to all followers.
    is_narrow: bool,
}

/// The state of the primary after a drain.
pub(crate) struct ProbeFacts<'f> {
    pub(crate) drain: u64,
    pub(crate) seq: u64,
    /// The number of clients that wait for this drain.
    pub(crate) clients: u64,
    /// The time that a new stamp is based on (Unix ms).
    pub(crate) clock_ms: UnixMs,
    /// The time in this node's last stamp (Unix ms).
    pub(crate) stamp_ms: UnixMs,
    pub(crate) voters: &'f VoterRecord,
    pub(crate) now_ms: MonoMs,
}

impl Tenure {
    pub(crate) fn new(id: u64, me: NodeId, heartbeat_ms: u64, now_ms: MonoMs) -> Tenure {
        Tenure { id, me, heartbeat_ms, confirmed_ms: now_ms, ..Tenure::default() }
    }

    pub(crate) fn needs_majority(&self) -> bool {
        self.vote_wait.is_none()
    }

    /// Whether the tenure needs no majority, and has yet to be established.
    pub(crate) fn awaits_connected_nodes(&self) -> bool {
        !self.needs_majority() && !self.is_established()
    }

    /// Establishes a tenure that needs no majority, if none of the `others` has to be waited for.
    /// `may` is the upper bound of this node's state.
    pub(crate) fn establish_by_connected(
        &mut self,
        (others, may): (&[GroupMember], &VersionVector),
        settings: &ReplicationSettings,
        now_ms: MonoMs,
    ) -> bool {
        let voters = self.vote_wait.as_mut();
        let have_voted = voters.is_some_and(|it| it.have_voted(others, settings, now_ms));
        self.base = have_voted.then(|| may.clone());
        have_voted
    }

    /// Whether this node has had enough votes, and has fetched the data that they name.
    pub(crate) fn is_established(&self) -> bool {
        self.base.is_some()
    }

    fn is_probing(&self) -> bool {
        !self.unconfirmed.is_empty()
    }

    pub(super) fn is_busy(&self) -> bool {
        if self.is_established() {
            self.is_probing()
                || self.shown < self.confirmed.drain
                || self.regular_ms == MonoMs::ZERO
        } else {
            self.is_majority(|_, _| true)
        }
    }

    /// The last drain whose commands may be answered.
    pub(crate) fn shown(&self) -> u64 {
        self.shown
    }

    /// The length of a read lease.
    pub(crate) fn read_lease_ms(&self) -> u64 {
        LEASE_HEARTBEATS * self.heartbeat_ms
    }

    /// Until when this node has all that any primary has answered, because a successor waits for
    /// it that long (D3).
    pub(crate) fn read_lease_end_ms(&self) -> MonoMs {
        if self.confirmed.drain == 0 {
            MonoMs::ZERO
        } else {
            self.confirmed.sent_ms + self.read_lease_ms()
        }
    }

    /// The last drain that a majority has confirmed; 0 if none.
    pub(crate) fn confirmed(&self) -> u64 {
        self.confirmed.drain
    }

    pub(crate) fn confirmed_ms(&self) -> MonoMs {
        self.confirmed_ms
    }

    /// The time up to which a majority has allowed this node's stamps (Unix ms).
    pub(crate) fn ceiling_ms(&self) -> UnixMs {
        self.confirmed.ceiling_ms
    }

    /// Until when commands may begin (monotonic ms). Safety does not depend on this lease, because
    /// each reply waits for a majority anyway. The lease keeps a primary that is cut off from
    /// executing many commands that it cannot answer.
    pub(crate) fn lease_end_ms(&self) -> MonoMs {
        if self.confirmed.drain == 0 || self.released_ms.is_some() {
            return MonoMs::ZERO;
        }
        let end_ms = match self.unconfirmed.front() {
            Some(oldest) => oldest.sent_ms + self.heartbeat_ms,
            None => self.confirmed_ms + LEASE_HEARTBEATS * self.heartbeat_ms,
        };
        end_ms + 2 * self.round_trip_ms
    }

    fn is_majority(&self, agrees: impl Fn(NodeId, &Supporter) -> bool) -> bool {
        let of_peer = |node| self.supporters.get(&node).is_some_and(|it| agrees(node, it));
        self.majorities.are_met_by(|node| node == self.me || of_peer(node))
    }

    fn counts(&self, supporter: &Supporter) -> bool {
        supporter.counts_from <= self.confirmed.drain || is_planted!(LateVoteCounts)
    }

    /// Whether `node` has voted for this tenure, and its vote counts already. The primary's own
    /// vote always counts.
    pub(crate) fn has_vote_of(&self, node: NodeId) -> bool {
        node == self.me || self.supporters.get(&node).is_some_and(|it| self.counts(it))
    }

    /// Whether a majority still supports this tenure. A node supports it if its vote counts and
    /// `follows` is true of it.
    pub(crate) fn is_supported(&self, follows: impl Fn(NodeId) -> bool) -> bool {
        self.is_majority(|node, it| self.counts(it) && follows(node))
    }

    /// Records a vote. `ticket` is the number of the next drain.
    pub(crate) fn receive_vote(&mut self, node: NodeId, vote: Vote, ticket: u64, now_ms: MonoMs) {
        self.regular_ms = MonoMs::ZERO;
        if self.supporters.get(&node).is_none_or(|known| known.vote != vote.id) {
            let supporter = Supporter {
                vote: vote.id,
                data: Barrier::new(vote.may, now_ms),
                lacks_writes: vote.voters.lacks_writes,
                ceiling_ms: vote.ceiling_ms,
                counts_from: ticket,
                confirmed: 0,
                is_stopping: false,
                is_fast: false,
                is_probed: false,
                connection: None,
                needs: VersionVector::new(),
                needs_voter_record: true,
            };
            self.supporters.insert(node, supporter);
        }
    }

    pub(crate) fn receive_stop(&mut self, node: NodeId, vote: u64) {
        if let Some(supporter) = self.supporters.get_mut(&node).filter(|it| it.vote == vote) {
            (supporter.is_stopping, self.regular_ms) = (true, MonoMs::ZERO);
        }
    }

    /// Whether this tenure would lose its majority if the followers that are shutting down went
    /// away (Q8). Of the other followers, only those count for which `can_confirm` is true.
    pub(crate) fn needs_stopping_nodes(&self, can_confirm: impl Fn(NodeId) -> bool) -> bool {
        self.is_established()
            && self.supporters.values().any(|it| it.is_stopping)
            && !self.is_majority(|node, it| self.counts(it) && can_confirm(node) && !it.is_stopping)
    }

    /// Drops the vote of a node whose process has ended, unless that node is a voter. Its next
    /// process must not become a voter by that vote, because a new vote does not count at once.
    pub(crate) fn drop_lost(&mut self, node: NodeId) {
        if !self.majorities.0.iter().any(|voters| voters.contains(&node)) {
            self.supporters.remove(&node);
        }
    }

    /// Drops the votes of the nodes that are about to end, and returns them by node.
    pub(crate) fn drop_stopping(&mut self) -> Vec<(NodeId, u64)> {
        let stopping = self.supporters.iter().filter(|(_, it)| it.is_stopping);
        let votes = stopping.map(|(node, it)| (*node, it.vote)).collect();
        self.leases.retain(|node| self.supporters.get(&node).is_none_or(|it| !it.is_stopping));
        self.supporters.retain(|_, it| !it.is_stopping);
        votes
    }

    /// Establishes the tenure if this node has the votes and the data of a majority (Q2). Returns
    /// the highest ceiling that a vote has named, which this node's stamps have to exceed (Q4).
    ///
    /// `has_fetched` tells whether this node has the data that a vote has named. `may` is the upper
    /// bound of this node's state. `lacks_writes` says that this node may lack answered writes.
    pub(crate) fn establish(
        &mut self,
        mut has_fetched: impl FnMut(NodeId, &mut Barrier) -> bool,
        has_disk: impl Fn(NodeId) -> bool,
        may: &VersionVector,
        lacks_writes: bool,
    ) -> Option<UnixMs> {
        let fetched = self.supporters.iter_mut();
        let fetched =
            fetched.filter_map(|(node, it)| has_fetched(*node, &mut it.data).then_some(*node));
        let fetched: Vec<NodeId> = fetched.collect();
        let is_fetched = |node| node == self.me || fetched.contains(&node);
        let lacks = |node| self.supporters.get(&node).map_or(lacks_writes, |it| it.lacks_writes);
        // A node that has dropped its data may lack writes that it has confirmed. So its vote
        // counts only if this node has fetched from every voter.
        let has_all = self.majorities.0.iter().flatten().all(|node| is_fetched(*node));
        if !self.majorities.are_met_by(|node| is_fetched(node) && (has_all || !lacks(node))) {
            return None;
        }
        // A majority must have working disks, because it has to store the first probe. A vote that
        // arrives later cannot help, since it counts only after a probe has been confirmed.
        if !self.majorities.are_met_by(|node| is_fetched(node) && has_disk(node)) {
            return None;
        }
        let counted = self.supporters.iter_mut().filter(|(node, _)| fetched.contains(node));
        counted.for_each(|(_, supporter)| supporter.counts_from = 0);
        (self.base, self.needs_disk) = (Some(may.clone()), true);
        Some(self.supporters.values().map(|it| it.ceiling_ms).fold(UnixMs::ZERO, UnixMs::max))
    }

    /// The data that a node had when it voted.
    pub(crate) fn data_of(&self, node: NodeId) -> Option<&Barrier> {
        self.supporters.get(&node).map(|supporter| &supporter.data)
    }

    pub(crate) fn data_of_mut(&mut self, node: NodeId) -> Option<&mut Barrier> {
        self.supporters.get_mut(&node).map(|supporter| &mut supporter.data)
    }

    /// Records that replies may now show these writes of other replicas (Q3).
    pub(crate) fn note_merged(&mut self, may: &VersionVector, needs_disk: bool) {
        let Some(base) = &mut self.base else { return };
        vector::join(base, may);
        self.supporters.values_mut().for_each(|it| vector::join(&mut it.needs, may));
        self.needs_disk |= needs_disk;
    }

    /// Takes a step towards the `wanted` voters, if one is due (Q5). `ticket` is the number of the
    /// next drain.
    pub(crate) fn change_voters(
        &mut self,
        voters: &mut VoterRecord,
        wanted: Vec<NodeId>,
        ticket: u64,
    ) {
        let is_done = matches!(&voters.sets[..], [only] if *only == wanted);
        if is_done || self.confirmed.drain < self.step_drain.max(1) || self.released_ms.is_some() {
            return;
        }
        voters.advance(&mut self.ballot, &self.majorities, wanted);
        self.step_drain = ticket;
        self.probe_disks();
    }

    /// Makes a probe due by which a majority stores the slot map with this hash (Q6). `ticket` is
    /// the number of the next drain. Returns false, and does nothing, if the last call had the same
    /// hash.
    pub(crate) fn store_slot_map(&mut self, hash: u64, ticket: u64) -> bool {
        let is_new = self.slot_map.is_none_or(|(known, _)| known != hash);
        if is_new {
            self.slot_map = Some((hash, ticket));
            self.probe_disks();
        }
        is_new
    }

    pub(crate) fn is_slot_map_stored(&self) -> bool {
        self.slot_map.is_some_and(|(_, drain)| drain <= self.confirmed.drain)
    }

    /// Makes a probe due that a node confirms only once it has the record of the voters and the
    /// slot map on disk.
    fn probe_disks(&mut self) {
        self.supporters.values_mut().for_each(|supporter| supporter.needs_voter_record = true);
        (self.needs_disk, self.regular_ms) = (true, MonoMs::ZERO);
    }

    /// Whether a probe from after the last command is confirmed.
    pub(crate) fn is_handed_over(&self) -> bool {
        self.final_drain.is_some_and(|drain| drain <= self.shown)
    }
}
