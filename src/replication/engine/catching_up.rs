//! Tells the gate (`service::readiness`) how far this node has caught up, and operators how old its
//! data may be.

use super::ReplicationEngine;
use crate::caller::Now;
use crate::peers::PeerState;
use crate::service::{ALONE, LocalData};
use crate::wire::Service;
use crate::wire::VersionVector;
use headcount_base::{MonoMs, NodeId, Replica, UnixMs};
use headcount_store::Keyspace;

/// The age of the data from which a restart does not forget it.
const STORED_AGE_MS: u64 = 3_000;

/// What this node knows of writes that it lacks.
#[derive(Default)]
pub(super) struct Staleness {
    /// The members that may have the rest, if this node has fetched only a part of the data.
    partial_sources: Vec<NodeId>,
    /// The Unix time in milliseconds since which writes may be missing, while the data is old.
    pub(super) old_since_ms: Option<UnixMs>,
    /// The age of the data on disk when this node started.
    pub(super) downtime_ms: u64,
    /// Since when a peer is known to hold more of a batch log that has ended.
    lacks_ended_since_ms: Option<MonoMs>,
}

pub(super) fn has_data(peer: &PeerState) -> bool {
    peer.service() != Service::Loading
}

impl ReplicationEngine {
    pub(super) fn group_peers(&self) -> impl Iterator<Item = &PeerState> {
        let group = self.other_members().filter(|(node, _)| self.view.is_in_my_group(*node));
        group.map(|(_, peer)| peer)
    }

    /// Whether this node has all that a peer had when they met.
    pub(super) fn has_data_of(&self, peer: &PeerState) -> bool {
        // The version vectors do not show the keys that have come with a move.
        let is_one_round_enough = || {
            self.moves.division().is_none()
                && self.group_peers().any(|other| has_data(other) && other.sync.is_acquainted())
        };
        peer.is_compared()
            || peer.was_empty()
            || peer.is_covered_by(self.versions.holds())
                && (peer.sync.is_acquainted() || is_one_round_enough())
    }

    /// Serves clients once this node has caught up, or has made no progress for long.
    pub(super) fn review_gate(&mut self, now: Now) {
        if self.gate.is_new() {
            self.review_joining(now);
        }
        if self.gate.is_open() || !self.peers.has_addresses() {
            return self.gate.open(ALONE);
        }
        let sources = self.sources();
        let lacked: Vec<_> = sources.iter().filter(|peer| !self.has_data_of(peer)).collect();
        let is_alone_in_group = self.group_peers().next().is_none();
        let has_fetched = lacked.len() < sources.len() && (lacked.is_empty() || is_alone_in_group);
        let is_complete =
            has_fetched && (sources.iter().any(|it| has_data(it)) || self.has_reached_all());
        let awaits_member = sources.iter().any(|it| self.reaches_more(it));
        let progress_ms = match !lacked.is_empty() && self.peers.are_syncing() {
            true => Some(now.mono_ms),
            false => self.peers.values().filter_map(PeerState::replayed_ms).max(),
        };
        let round =
            lacked.iter().filter_map(|it| Some((it.sync.is_pulling(), it.sync.progress()?))).max();
        let round = round.map(|(_, progress)| progress);
        let batches = self.replayed_of(&sources);
        let awaited =
            sources.iter().filter_map(|it| it.freshness.awaited_since_ms(self.held_of(it)));
        let delay_ms = awaited.min().map_or(0, |since_ms| now.mono_ms.since(since_ms));
        let why = match (sources.is_empty(), has_fetched && !is_complete) {
            (true, _) if self.gate.data() == Some(LocalData::Partial) => {
                "the nodes that have the rest are away"
            }
            (true, _) => "no other node was reached in time",
            (false, true) => "the nodes that were reached in time have just started, too",
            (false, false) if awaits_member => {
                "a node that the others reach has not answered in time"
            }
            (false, false) => "the node does not gain on the others",
        };
        if is_complete || round.is_some() && lacked.iter().any(|it| has_data(it)) {
            self.gate.note_partial(!is_complete);
        }
        self.staleness.partial_sources = self.unfetched_members();
        self.gate.note_done(round.unwrap_or(batches), now);
        if is_complete && !awaits_member {
            let pulling = self.peers.values().find(|peer| peer.sync.is_pulling());
            self.gate.open_if_current(delay_ms, pulling.map(|it| it.sync.last_round_ms()), now);
        } else if let Some(progress_ms) = progress_ms {
            self.gate.note_progress(progress_ms);
        }
        // A new incarnation cannot ask for data while it waits for its own disk.
        if self.journal.as_ref().is_some_and(|it| it.awaits_record_of(self.settings().incarnation))
        {
            self.gate.note_progress(now.mono_ms);
        }
        self.gate.open_if_overdue(why, self.settings().node_timeout_ms, now);
    }

    /// Decides whether a new node is refused, is isolated, or has joined.
    fn review_joining(&mut self, now: Now) {
        let connected = || self.peers.values().filter(|peer| peer.is_up());
        let is_connected = connected().next().is_some();
        let is_only_node = !is_connected
            && self.peers.has_reached_all_addresses(&self.settings().address)
            && self.view.others().next().is_none();
        let has_joined = is_only_node
            || match self.group_peers().any(PeerState::is_up) {
                true => self.group_peers().any(|peer| peer.is_up() && self.has_data_of(peer)),
                false => is_connected,
            };
        // Two new nodes may admit each other while the cluster refuses both.
        let serves = |peer: &PeerState| matches!(peer.service(), Service::Since(_));
        let is_admitted = is_only_node || connected().any(serves);
        if !is_admitted && self.peers.has_untried_address() {
            self.gate.note_progress(now.mono_ms);
        }
        match self.peers.refusal().filter(|_| !is_admitted) {
            Some(reason) => self.gate.refuse(reason, now),
            None => self.gate.end_refusal(now),
        }
        self.gate.set_new(!(has_joined && self.gate.is_open()), !has_joined);
    }

    /// The members that may have the rest, while this node has fetched only a part of the data.
    fn unfetched_members(&self) -> Vec<NodeId> {
        let has_rest = |(node, peer): &(NodeId, &PeerState)| {
            self.gate.data() == Some(LocalData::Partial)
                && self.view.is_in_my_group(*node)
                && (has_data(peer) || !peer.is_up())
                && !self.has_data_of(peer)
        };
        self.other_members().filter(has_rest).map(|(node, _)| node).collect()
    }

    /// Whether this node has yet to get the rest of the data from one of `partial_sources`.
    pub(super) fn is_partial(&self) -> bool {
        let sources =
            || self.staleness.partial_sources.iter().filter_map(|node| self.peers.get(node));
        sources().next().is_some() && !sources().any(|peer| self.has_data_of(peer))
    }

    /// Whether a round has begun to bring data that this node lacks, and has not brought all.
    pub(super) fn has_unfinished_fetch(&self) -> bool {
        self.gate.data() == Some(LocalData::Partial)
            || self.is_partial()
            || self.group_peers().any(|it| it.sync.has_gap() && it.sync.progress().is_some())
    }

    /// The number of batches that have arrived from the peers that need no round, and of all that
    /// have to.
    fn replayed_of(&self, sources: &[&PeerState]) -> (u64, u64) {
        let known =
            sources.iter().filter(|it| it.sync.is_acquainted() && it.sync.compared_ms().is_none());
        let each = known
            .filter_map(|it| Some(it.freshness.progress(self.versions.delivered(it.replica()?))));
        each.fold((0, 0), |sum, it| (sum.0.saturating_add(it.0), sum.1.saturating_add(it.1)))
    }

    /// Serves clients although a connected peer has not answered in a round, unless this node has
    /// only a part of the data.
    pub(super) fn open_after_stall(&mut self) {
        if self.gate.data() != Some(LocalData::Partial) {
            self.gate.open("the other node did not answer in time");
        }
    }

    /// The connected peers with which this node has to catch up: those of its group, if it has any,
    /// and of them those that serve clients, if any does.
    fn sources(&self) -> Vec<&PeerState> {
        let mut sources: Vec<&PeerState> = self.group_peers().collect();
        if sources.is_empty() {
            sources.extend(self.peers.values());
        }
        sources.retain(|peer| peer.is_up());
        if sources.iter().any(|peer| has_data(peer)) {
            sources.retain(|peer| has_data(peer));
        }
        sources
    }

    /// Whether a node that serves clients has named all members.
    fn knows_members(&self) -> bool {
        self.peers.values().any(|peer| has_data(peer) && peer.has_reported_on_connection())
    }

    /// Whether this node is loading, and may have yet to find the nodes that have the data.
    pub(super) fn is_searching(&self) -> bool {
        !self.gate.is_open()
            && !self.knows_members()
            && !self.peers.has_reached_all_addresses(&self.settings().address)
    }

    /// Whether every node is connected that may have this group's data.
    fn has_reached_all(&self) -> bool {
        self.group_peers().all(PeerState::is_up)
            && !self.is_searching()
            && (self.knows_members() || !self.peers.values().any(PeerState::is_searching))
    }

    /// Whether a source may reach a node of this group that is not connected here. That node may
    /// have writes which the source still lacks.
    fn reaches_more(&self, source: &PeerState) -> bool {
        let is_awaited = |(node, peer): (NodeId, &PeerState)| {
            !peer.is_up() && self.view.is_in_my_group(node) && source.reaches(node)
        };
        source.version_report().is_none() || self.other_members().any(is_awaited)
    }

    /// Whether each connected node of this group that is not stopping is loading, or lacks what
    /// this one holds of a batch log whose writer is gone.
    pub(super) fn is_only_source(&self) -> bool {
        let lacks = |peer: &PeerState| {
            let nothing = VersionVector::new();
            let theirs = peer.version_report().map_or(&nothing, |it| &it.report.holds);
            let is_gone = |log: Replica| log != self.me() && !self.peers.arrives(log);
            let mut lacked = self.versions.holds().exceeding(theirs);
            !has_data(peer) || lacked.any(|(log, seq)| seq > 0 && is_gone(log))
        };
        let stays = |peer: &&PeerState| peer.is_connected() && peer.service() != Service::Ending;
        let mut staying = self.group_peers().filter(stays).peekable();
        staying.peek().is_some() && staying.all(lacks)
    }

    fn held_of(&self, peer: &PeerState) -> u64 {
        peer.replica().map_or(0, |batch_log| self.versions.held(batch_log))
    }

    /// The age of the oldest write of a peer that this node may lack.
    pub(super) fn data_age_of(&self, peer: &PeerState, now: Now) -> u64 {
        match peer.freshness.complete_ms(self.held_of(peer)) {
            Some(complete_ms) => now.mono_ms.since(complete_ms),
            None if peer.sync.is_acquainted() || self.staleness.old_since_ms.is_some() => {
                peer.known_for_ms(now) + self.staleness.downtime_ms
            }
            None => peer.known_for_ms(now),
        }
    }

    fn heard_members(&self, now: Now) -> impl Iterator<Item = &PeerState> {
        let members = self.other_members().map(|(_, peer)| peer);
        members.filter(move |it| it.incoming_id().is_some() && it.away_ms(now) <= self.silent_ms())
    }

    /// Whether this node is cut off from most members, or by its own disk.
    fn is_cut_off(&self, now: Now) -> bool {
        2 * (1 + self.heard_members(now).count()) < 1 + self.inspection().peer_count()
            || self.durability().is_under_back_pressure()
    }

    /// The batch logs of which a connected node of this group holds more than this one.
    fn lacked_logs(&self) -> impl Iterator<Item = Replica> {
        let reports =
            self.group_peers().filter(|it| it.is_up()).filter_map(PeerState::version_report);
        reports.flat_map(move |it| {
            let is_lacked =
                move |log: &Replica| it.report.holds.get(log) > Some(&self.versions.held(*log));
            it.ahead.keys().copied().filter(is_lacked)
        })
    }

    /// Records whether this node lacks writes that it can expect to get.
    pub(super) fn review_missed_writes(&mut self, keyspace: &Keyspace, now: Now) {
        let is_suspended = || self.peers.values().any(|peer| peer.sync.is_suspended());
        keyspace.collector().set_awaits_writes(
            self.peers.values().any(|peer| peer.sync.has_gap())
                && (self.has_rounds() || is_suspended() || self.is_cut_off(now)),
        );
        if !self.staleness.partial_sources.is_empty() && !self.is_partial() {
            self.staleness.partial_sources.clear();
        }
        let has_ended =
            |log: Replica| self.peers.get(&log.node_id()).and_then(PeerState::replica) != Some(log);
        let lacks_ended = self.lacked_logs().any(has_ended);
        self.staleness.lacks_ended_since_ms =
            lacks_ended.then(|| self.staleness.lacks_ended_since_ms.unwrap_or(now.mono_ms));
        let age_ms = self.data_age_ms(now);
        self.staleness.old_since_ms = (age_ms >= STORED_AGE_MS)
            .then(|| self.staleness.old_since_ms.unwrap_or(now.wall_ms.saturating_sub(age_ms)));
    }

    /// The age of the oldest write to its group's keys that this node may lack.
    ///
    /// A member that no connected node reaches is taken to be down, and to write nothing, unless
    /// this node is the one that is cut off, or has fetched only a part of its data.
    pub(super) fn data_age_ms(&self, now: Now) -> u64 {
        let is_cut_off = self.is_cut_off(now);
        let counts = |(node, peer): &(NodeId, &PeerState)| {
            is_cut_off
                || self.staleness.partial_sources.contains(node)
                || peer.incoming_id().is_some()
                || self.heard_members(now).any(|other| other.reaches(*node))
                || self.lacked_logs().any(|log| peer.replica() == Some(log))
        };
        let group = self.other_members().filter(|(node, _)| self.view.is_in_my_group(*node));
        let of_ended = self.staleness.lacks_ended_since_ms.map(|at_ms| now.mono_ms.since(at_ms));
        group
            .filter(counts)
            .map(|(_, it)| self.data_age_of(it, now))
            .chain(of_ended)
            .max()
            .unwrap_or(0)
    }
}
