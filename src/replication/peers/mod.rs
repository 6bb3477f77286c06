//! The other nodes that this node knows: its connections with them, their addresses, and their
//! latest reports.
//!
//! Rule R2: a version report is queued after all batches that were drained before it, on the same
//! connection ([`PeerState::acknowledge`]).

mod backlog;
mod clock_offset;
mod clocks;
mod connection;
mod dial_scheduler;
mod dialling;
mod effects;
mod freshness;
mod group_commit;
mod held_frames;
mod holding;
mod peer;
mod position;
mod regions;
mod remote;
mod reported;
mod rounds;
mod traffic;
mod tunnels;

pub use clock_offset::ClockOffset;
pub(crate) use connection::QueuedKind;
pub(crate) use effects::PeerEffect;
pub(crate) use held_frames::{HeldFrame, HeldFrames, follows_batches};
pub(crate) use holding::KnownCommands;
pub(crate) use peer::{ArrivedReport, PeerState, boots_digest};
pub(crate) use regions::{Distance, SilenceLimits, Source};
pub(crate) use reported::UrgentFacts;

use super::anti_entropy::DeferredRoots;
use super::caller::{ConnectionId, Now};
use super::settings::ReplicationSettings;
use super::wire::{EncodedFrame, Notice, PeerRefusal, Place, ProtocolVersion};
use dial_scheduler::DialScheduler;
use headcount_base::{MonoMs, Name, NodeId, Replica};
use reported::Reported;
use std::collections::{BTreeMap, BTreeSet};

const SILENT: &str = "the peer is silent";

/// All other members, by node id.
#[derive(Debug, Default)]
pub struct PeerTable {
    of_nodes: BTreeMap<NodeId, PeerState>,
    /// The node id for each connection, from its admission until its owner reports it as closed.
    /// The peer may have detached the connection before that.
    nodes_of_connections: BTreeMap<ConnectionId, NodeId>,
    /// The addresses to dial.
    dials: DialScheduler,
    /// The addresses that the configuration names.
    seeds: Vec<String>,
    /// Connections that the owner of the sockets has to close, each with the reason for the log.
    closings: Vec<(ConnectionId, String)>,
    /// No round begins before this time.
    rounds_from_ms: MonoMs,
    /// This node's own labels.
    place: Place,
    source: Source,
    /// When batches that wait for other regions have to be released.
    bundles_due_ms: MonoMs,
    /// When a silent peer has to be reached through a tunnel.
    ways_due_ms: MonoMs,
    /// When this node last resumed after a stall. The time before that is no silence of a peer.
    woke_ms: MonoMs,
    limits: SilenceLimits,
    /// The peers of which frames may be held.
    holding: BTreeSet<NodeId>,
    /// The messages of rounds that wait until this node has computed its fingerprints.
    pub(crate) deferred_roots: DeferredRoots,
    reported: Reported,
    /// Whether something has changed since the last tick that the next one has to act on.
    pub(crate) wants_tick: bool,
    /// Whether a tick is in progress, in which no drain is deferred.
    is_ticking: bool,
    counts: PeerCounts,
}

/// Counts of events since this node's start.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct PeerCounts {
    /// Number of anti-entropy rounds that have begun.
    pub(crate) rounds: u64,
    /// Number of rounds that have pulled the whole state.
    pub(crate) full_resyncs: u64,
    /// Number of keys that were pulled in rounds.
    pub(crate) keys_pulled: u64,
    /// Number of frames that were refused because their stamps were too far ahead.
    pub(crate) refused_stamps: u64,
    /// How often a peer was lost because nothing listened at its address.
    pub(crate) vacated: u64,
}

impl PeerTable {
    pub(crate) fn get(&self, node: &NodeId) -> Option<&PeerState> {
        self.of_nodes.get(node)
    }

    pub(crate) fn get_mut(&mut self, node: &NodeId) -> Option<&mut PeerState> {
        self.of_nodes.get_mut(node)
    }

    /// Changes a peer, if there is one with this node id.
    pub(crate) fn with(&mut self, node: NodeId, change: impl FnOnce(&mut PeerState)) {
        if let Some(peer) = self.get_mut(&node) {
            change(peer);
        }
    }

    /// Takes over the timeouts of the settings, and the time at which this node last resumed after
    /// a stall. Each tick begins with this.
    pub(crate) fn begin_tick(&mut self, settings: &ReplicationSettings, woke_ms: MonoMs) {
        let near_ms = settings.silent_ms();
        self.limits = SilenceLimits { near_ms, far_ms: near_ms.max(settings.node_timeout_ms) };
        (self.woke_ms, self.is_ticking) = (woke_ms, true);
    }

    /// Records that a tick has acted on all changes so far.
    pub(crate) fn end_tick(&mut self) {
        (self.wants_tick, self.is_ticking) = (false, false);
    }

    pub(crate) fn silence_limits(&self) -> SilenceLimits {
        self.limits
    }

    /// Updates whether each peer counts as connected, silent or lost. A peer is lost after
    /// `failover_ms` of silence. `silence_ms` tells how much of an absence this node has witnessed.
    pub(crate) fn review_contacts(
        &mut self,
        failover_ms: u64,
        silence_ms: impl Fn(u64) -> u64,
        now: Now,
    ) {
        for peer in self.of_nodes.values_mut() {
            let is_responsive = peer.is_responsive(self.limits, &silence_ms, now);
            peer.contact =
                peer.review_contact(is_responsive, |ms| silence_ms(ms) >= failover_ms, now);
        }
    }

    /// The peer for which a connection was admitted, with its node id.
    pub(crate) fn of_connection(&self, connection: ConnectionId) -> Option<(NodeId, &PeerState)> {
        let node = *self.nodes_of_connections.get(&connection)?;
        Some((node, self.get(&node)?))
    }

    fn of_connection_mut(&mut self, connection: ConnectionId) -> Option<(NodeId, &mut PeerState)> {
        let node = *self.nodes_of_connections.get(&connection)?;
        Some((node, self.get_mut(&node)?))
    }

    /// Returns the peer with this node id, and adds it if it was not known.
    fn get_or_add(&mut self, node: NodeId, address: &str, now: Now) -> &mut PeerState {
        self.of_nodes.entry(node).or_insert_with(|| PeerState::new(address, now))
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&NodeId, &PeerState)> + Clone {
        self.of_nodes.iter()
    }

    pub(crate) fn iter_mut(&mut self) -> impl Iterator<Item = (&NodeId, &mut PeerState)> {
        self.of_nodes.iter_mut()
    }

    pub(crate) fn values(&self) -> impl Iterator<Item = &PeerState> + Clone {
        self.of_nodes.values()
    }

    pub(crate) fn values_mut(&mut self) -> impl Iterator<Item = &mut PeerState> {
        self.of_nodes.values_mut()
    }

    /// The node ids of all peers.
    pub(crate) fn nodes(&self) -> Vec<NodeId> {
        self.of_nodes.keys().copied().collect()
    }

    /// Iterates over the connections on which this node sends, each with the node id of its peer.
    pub fn outgoing_ids(&self) -> impl Iterator<Item = (NodeId, ConnectionId)> {
        self.iter().filter_map(|(node, peer)| Some((*node, peer.outgoing_id()?)))
    }

    /// The peers that have a connection to this node, each with the nonce of its boot.
    pub(crate) fn met(&self) -> Vec<(NodeId, u64)> {
        let connected = self.iter().filter(|(_, peer)| peer.incoming_id().is_some());
        connected.map(|(node, peer)| (*node, peer.boot_id().nonce)).collect()
    }

    /// Whether this node has a connection to the peer that no dial should replace.
    fn is_dialled(&self, node: NodeId) -> bool {
        self.get(&node).is_some_and(PeerState::is_dialled)
    }

    /// The lowest protocol version of all peers. Without peers it is the oldest one, because a node
    /// of that version may join.
    pub(crate) fn common_version(&self) -> ProtocolVersion {
        self.values().map(|peer| peer.version).min().unwrap_or_default()
    }

    /// Takes over what [`PeerTable::common_version`] has returned in an earlier boot.
    pub(crate) fn restore_version(&mut self, common: ProtocolVersion) {
        self.values_mut().for_each(|peer| peer.version = common);
    }

    /// Closes the connections with a peer of a release before 0.5.0, and refuses further ones until
    /// it restarts.
    pub(crate) fn refuse_as_too_old(&mut self, node: NodeId) {
        self.get_mut(&node).into_iter().for_each(|peer| peer.is_too_old = true);
        self.hang_up(node, &PeerRefusal::TooOld(node).to_string());
    }

    /// Handles a peer's notice.
    pub(crate) fn noticed(&mut self, node: NodeId, notice: Notice) {
        if let Some(peer) = self.of_nodes.get_mut(&node) {
            peer.set_distance(Distance::between(&self.place, &notice.place));
            peer.noticed(notice);
        }
    }

    /// Whether an anti-entropy round with any peer is in progress.
    pub(crate) fn are_syncing(&self) -> bool {
        self.values().any(|peer| peer.sync.is_pulling())
    }

    /// Sends a frame to every connected peer.
    pub(crate) fn send_to_all(&mut self, frame: &EncodedFrame) {
        self.values_mut().for_each(|peer| peer.send(frame.clone()));
    }

    /// Sends this node's view or slot map to every connected peer. It replaces an earlier one that
    /// is still queued, so that many changes in a row are not all sent.
    pub(crate) fn send_latest_to_all(&mut self, kind: QueuedKind, frame: &EncodedFrame) {
        self.values_mut().for_each(|peer| peer.send_latest(kind, frame.clone()));
    }

    /// Sends a frame to every connected peer, after the batches up to `seq`.
    pub(crate) fn send_to_all_after(&mut self, seq: u64, frame: &EncodedFrame) {
        self.values_mut().for_each(|peer| peer.send_after(seq, frame.clone()));
    }

    /// Schedules an acknowledgement and a version report to every connected peer.
    pub(crate) fn report_to_all(&mut self) {
        self.values_mut().for_each(PeerState::report_soon);
    }

    /// When the next acknowledgement, bundle, dial, tunnel or closing of a silent connection is due
    /// (monotonic ms).
    pub(crate) fn deadline_ms(&self) -> MonoMs {
        let PeerTable { limits, woke_ms, .. } = *self;
        let of_peer = |peer: &PeerState| peer.ack_due_ms().min(peer.silent_at_ms(limits, woke_ms));
        self.values()
            .map(of_peer)
            .chain([self.bundles_due_ms, self.ways_due_ms])
            .fold(self.dials.next_ms(|node| self.is_dialled(node)), MonoMs::min)
    }

    /// Schedules an anti-entropy round with every peer.
    pub(crate) fn compare_with_all(&mut self) {
        self.values_mut().for_each(|peer| peer.sync.request_round());
    }

    /// Schedules an anti-entropy round with every peer, which begins later than `now`.
    pub(crate) fn compare_with_all_after(&mut self, now: Now) {
        self.rounds_from_ms = now.mono_ms + 1;
        self.compare_with_all();
    }

    pub(crate) fn counts(&self) -> PeerCounts {
        self.counts
    }

    /// Asks the owner of the sockets to close these connections.
    pub(crate) fn close(&mut self, connections: impl IntoIterator<Item = ConnectionId>, why: &str) {
        self.closings
            .extend(connections.into_iter().map(|connection| (connection, why.to_owned())));
    }

    /// Closes the connection on which a node sends.
    pub(crate) fn close_incoming(&mut self, node: NodeId, why: &str) {
        let Some(peer) = self.get_mut(&node) else { return };
        let connection = peer.incoming_id().inspect(|connection| _ = peer.closed(*connection));
        self.close(connection, why);
    }

    /// Closes the connections with a node and discards its version report.
    pub(crate) fn hang_up(&mut self, node: NodeId, why: &str) {
        let Some(peer) = self.of_nodes.get_mut(&node) else { return };
        peer.discard_report();
        let connections = peer.hang_up();
        self.close(connections, why);
    }

    /// Closes the connections with a node that is no longer a member, and discards its state.
    pub(crate) fn remove(&mut self, node: NodeId, why: &str) {
        let Some(mut peer) = self.of_nodes.remove(&node) else { return };
        self.close(peer.hang_up(), &format!("node {node:08x} {why}"));
        // The node's last batches may have reached only some of the members, so this node compares
        // itself with all of them.
        self.compare_with_all();
        self.dials.remove_node(node);
    }

    /// Closes all connections, and discards the state of all peers except their addresses.
    pub(crate) fn start_from_scratch(&mut self) {
        for node in self.nodes() {
            let address = self.get(&node).map(|peer| peer.address().to_owned());
            self.remove(node, "is disconnected, because this node starts empty");
            address.iter().for_each(|address| self.dials.add_member(address, node));
        }
    }

    /// Records that this node begins a new batch log, of which no peer has anything, and closes all
    /// connections.
    pub(crate) fn note_new_batch_log(&mut self) {
        self.values_mut().for_each(PeerState::note_new_batch_log);
        self.hang_up_all("this node writes in a new epoch");
    }

    /// Closes all connections and discards all version reports.
    pub(crate) fn hang_up_all(&mut self, why: &str) {
        self.nodes().into_iter().for_each(|node| self.hang_up(node, why));
    }

    /// Records keys that a merge has revived, for peers that are comparing themselves with this
    /// node.
    pub(crate) fn note_revived(&mut self, keys: &[(u16, Name)]) {
        if !keys.is_empty() {
            self.values_mut().for_each(|peer| peer.sync.server().note_revived(keys));
        }
    }

    /// Closes the connections of silent peers, because a connection across a network partition
    /// reports no error. A new connection succeeds as soon as the network is back.
    pub(crate) fn close_silent(&mut self, now: Now) {
        let PeerTable { limits, woke_ms, .. } = *self;
        self.review_ways(now);
        let connections: Vec<ConnectionId> =
            self.values_mut().flat_map(|peer| peer.take_silent(limits, woke_ms, now)).collect();
        self.close(connections, SILENT);
    }

    /// Records that a whole frame has arrived on a connection that a peer has dialled. Returns the
    /// peer's node id and the replica that it writes as; `None` if the connection was replaced.
    pub(crate) fn note_frame(
        &mut self,
        connection: ConnectionId,
        is_for_engine: bool,
        now: Now,
    ) -> Option<(NodeId, Replica)> {
        let (node, peer) = self.of_connection_mut(connection)?;
        Some((node, peer.heard(connection, is_for_engine, now)?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::identity::ReplicaIdentity;
    use crate::wire::{ClientAddress, Lineage};
    use headcount_base::UnixMs;

    #[test]
    fn the_common_version_is_the_lowest_that_a_peer_has_announced() {
        let mut peers = PeerTable::default();
        let boot = |peers: &mut PeerTable, node, nonce| {
            let mut identity = ReplicaIdentity::new(ReplicationSettings::for_tests(node), nonce);
            let greeting =
                identity.greeting(ClientAddress::default(), Vec::new(), Lineage::default());
            peers.greeted(&greeting, Now::new(UnixMs::new(1), MonoMs::new(1)));
        };
        assert_eq!(peers.common_version(), ProtocolVersion::OLDEST);
        [7, 8].into_iter().for_each(|node| boot(&mut peers, node, 1));
        peers.noticed(NodeId::new(7), Notice::default());
        assert_eq!(peers.common_version(), ProtocolVersion::OLDEST, "one has announced nothing");
        let old = Notice { version: ProtocolVersion::OLDEST, ..Notice::default() };
        peers.noticed(NodeId::new(8), old);
        assert_eq!(peers.common_version(), ProtocolVersion::OLDEST);
        peers.noticed(NodeId::new(8), Notice::default());
        boot(&mut peers, 8, 2);
        assert_eq!(peers.common_version(), ProtocolVersion::CURRENT, "it outlasts a restart");
    }
}
