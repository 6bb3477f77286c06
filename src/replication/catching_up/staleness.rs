//! Tells how old the oldest write is that this node may lack.

use super::CatchingUp;
use crate::caller::Now;
use crate::facts::Facts;
use crate::peers::PeerState;
use crate::wire::{Service, VersionVector};
use headcount_base::{MonoMs, NodeId, Replica, UnixMs};
use headcount_store::Keyspace;

/// This node's data counts as *old* if a write that it may lack is at least this old. That state is
/// stored, so it outlasts a restart.
const OLD_MS: u64 = 3_000;

/// What this node knows of writes that it lacks.
#[derive(Default)]
pub(super) struct Staleness {
    /// If this node has fetched only a part of the data, the members that may have the rest.
    pub(super) partial_sources: Vec<NodeId>,
    /// The Unix time in milliseconds since which writes may be missing, while the data is old.
    pub(super) old_since_ms: Option<UnixMs>,
    /// The age of the data on disk when this node started.
    downtime_ms: u64,
    /// Since when this node has known that a peer has batches which it lacks, and whose writer has
    /// stopped writing to that batch log.
    lacks_ended_since_ms: Option<MonoMs>,
}

impl Staleness {
    pub(super) fn restored(old_since_ms: Option<UnixMs>, downtime_ms: u64) -> Staleness {
        Staleness { old_since_ms, downtime_ms, ..Staleness::default() }
    }
}

impl CatchingUp {
    /// Whether this node has lacked writes for several seconds.
    pub(crate) fn is_old(&self) -> bool {
        self.staleness.old_since_ms.is_some()
    }

    /// Whether this node has fetched only a part of the data, and no member has given it the rest.
    pub(crate) fn is_partial(&self, facts: Facts) -> bool {
        let sources =
            || self.staleness.partial_sources.iter().filter_map(|node| facts.peers.get(node));
        sources().next().is_some() && !sources().any(|peer| facts.has_data_of(peer))
    }

    /// Tells the store whether this node lacks writes that it can expect to get, and updates since
    /// when its data has been old.
    pub(crate) fn review_missed_writes(&mut self, keyspace: &Keyspace, facts: Facts, now: Now) {
        let is_suspended = || facts.peers.values().any(|peer| peer.sync.is_suspended());
        keyspace.collector().set_awaits_writes(
            facts.peers.values().any(|peer| peer.sync.has_gap())
                && (facts.has_rounds() || is_suspended() || is_cut_off(facts, now)),
        );
        if !self.is_partial(facts) {
            self.staleness.partial_sources.clear();
        }
        let has_ended = |log: Replica| {
            facts.peers.get(&log.node_id()).and_then(PeerState::replica) != Some(log)
        };
        let since_ms = self.staleness.lacks_ended_since_ms.unwrap_or(now.mono_ms);
        self.staleness.lacks_ended_since_ms = lacked_logs(facts).any(has_ended).then_some(since_ms);
        let age_ms = self.data_age_ms(facts, now);
        self.staleness.old_since_ms = (age_ms >= OLD_MS)
            .then(|| self.staleness.old_since_ms.unwrap_or(now.wall_ms.saturating_sub(age_ms)));
    }

    /// The age of the oldest write of a peer that this node may lack.
    pub(crate) fn data_age_of(&self, facts: Facts, peer: &PeerState, now: Now) -> u64 {
        match peer.freshness.complete_ms(facts.held(peer)) {
            Some(complete_ms) => now.mono_ms.since(complete_ms),
            None if peer.sync.is_acquainted() || self.is_old() => {
                peer.known_for_ms(now) + self.staleness.downtime_ms
            }
            None => peer.known_for_ms(now),
        }
    }

    /// The age of the oldest write to its group's keys that this node may lack.
    ///
    /// A member that no connected node reaches is normally taken to be down, and so to write
    /// nothing. Its writes do count in these cases:
    ///
    /// - This node is the one that is cut off.
    /// - This node has fetched only a part of the data, and the member may have the rest.
    /// - A connected peer has batches of the member that this node lacks.
    pub(crate) fn data_age_ms(&self, facts: Facts, now: Now) -> u64 {
        let is_cut_off = is_cut_off(facts, now);
        let counts = |(node, peer): &(NodeId, &PeerState)| {
            is_cut_off
                || self.staleness.partial_sources.contains(node)
                || peer.incoming_id().is_some()
                || heard_members(facts, now).any(|other| other.reaches(*node))
                || lacked_logs(facts).any(|log| peer.replica() == Some(log))
        };
        let of_peers = facts.group().filter(counts).map(|(_, it)| self.data_age_of(facts, it, now));
        let of_ended = self.staleness.lacks_ended_since_ms.map(|at_ms| now.mono_ms.since(at_ms));
        of_peers.chain(of_ended).max().unwrap_or(0)
    }
}

/// Whether some data would be out of reach without this node. That is so if this node has connected
/// peers in its group that are not shutting down, and none of them has all the data. Such a peer is
/// either still loading, or lacks batches whose writer is no longer connected.
pub(crate) fn is_only_source(facts: Facts) -> bool {
    let lacks = |peer: &PeerState| {
        let nothing = VersionVector::new();
        let theirs = peer.version_report().map_or(&nothing, |it| &it.report.holds);
        let is_gone = |log: Replica| log != facts.me() && !facts.peers.arrives(log);
        let mut lacked = facts.versions().holds().exceeding(theirs);
        !peer.is_loaded() || lacked.any(|(log, seq)| seq > 0 && is_gone(log))
    };
    let stays = |peer: &&PeerState| peer.is_connected() && peer.service() != Service::Ending;
    let mut staying = facts.group_peers().filter(stays).peekable();
    staying.peek().is_some() && staying.all(lacks)
}

fn heard_members(facts: Facts<'_>, now: Now) -> impl Iterator<Item = &PeerState> {
    let (members, silent_ms) = (facts.peers.values(), facts.settings().silent_ms());
    members.filter(move |it| it.incoming_id().is_some() && it.away_ms(now) <= silent_ms)
}

/// Whether this node misses writes through a fault of its own: it hears less than half of the
/// members, itself included, or its disk is so slow that it has stopped receiving.
fn is_cut_off(facts: Facts, now: Now) -> bool {
    2 * (1 + heard_members(facts, now).count()) < 1 + facts.peers.count()
        || facts.logs.is_under_back_pressure()
}

/// The batch logs of which a connected node of this group holds more than this one.
fn lacked_logs(facts: Facts) -> impl Iterator<Item = Replica> {
    let reports = facts.group_peers().filter(|it| it.is_up()).filter_map(PeerState::version_report);
    reports.flat_map(move |it| {
        let is_lacked =
            move |log: &Replica| it.report.holds.get(log) > Some(&facts.versions().held(*log));
        it.ahead.keys().copied().filter(is_lacked)
    })
}
