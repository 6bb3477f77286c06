//! Tells the *gate* (`service::readiness`), which decides whether clients are served, how far this
//! node has caught up.
//!
//! The node needs all that each serving peer of its group had when they met. A round brings that.
//! So do batches, once `holds` covers the peer's first report, if the node has ever compared itself
//! with that peer or, with one group, with any serving peer. An unfinished fetch is stored in the
//! `ReplicaState`, so that a restart does not take a part of the data for all of it.

use super::CatchingUp;
use crate::caller::Now;
use crate::facts::Facts;
use crate::peers::{PeerState, Source};
use crate::service::{ALONE, LocalData};
use crate::wire::Service;
use headcount_base::NodeId;

impl CatchingUp {
    /// Sets whether a node with stored data waits for its peers as long as a node without data
    /// does. That is needed if the group has a primary. A node that stopped waiting early would
    /// become a second primary, with old data.
    pub(crate) fn set_patient(&mut self, is_patient: bool) {
        self.gate.is_patient = is_patient;
    }

    /// Serves clients once this node has caught up, or has made no progress for long.
    pub(crate) fn review(&mut self, facts: Facts, now: Now) {
        if self.gate.is_new() {
            self.review_joining(facts, now);
        }
        if self.gate.is_open() || !facts.peers.has_addresses() {
            return self.gate.open(ALONE);
        }
        let sources = sources(facts);
        let lacked: Vec<_> = sources.iter().filter(|peer| !facts.has_data_of(peer)).collect();
        let is_alone_in_group = facts.group().next().is_none();
        let has_fetched = lacked.len() < sources.len() && (lacked.is_empty() || is_alone_in_group);
        let is_complete =
            has_fetched && (sources.iter().any(|it| it.is_loaded()) || self.has_reached_all(facts));
        let awaits_member = sources.iter().any(|it| reaches_more(facts, it));
        let progress_ms = match !lacked.is_empty() && facts.peers.are_syncing() {
            true => Some(now.mono_ms),
            false => facts.peers.values().filter_map(PeerState::replayed_ms).max(),
        };
        let round =
            lacked.iter().filter_map(|it| Some((it.sync.is_pulling(), it.sync.progress()?))).max();
        let round = round.map(|(_, progress)| progress);
        let awaited = sources.iter().filter_map(|it| it.freshness.awaited_since_ms(facts.held(it)));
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
        if is_complete || round.is_some() && lacked.iter().any(|it| it.is_loaded()) {
            self.gate.note_partial(!is_complete);
        }
        self.staleness.partial_sources = self.unfetched_members(facts);
        self.gate.note_done(round.unwrap_or_else(|| replayed_of(facts, &sources)), now);
        if is_complete && !awaits_member {
            let pulling = facts.peers.values().find(|peer| peer.sync.is_pulling());
            self.gate.open_if_current(delay_ms, pulling.map(|it| it.sync.last_round_ms()), now);
        } else if let Some(progress_ms) = progress_ms {
            self.gate.note_progress(progress_ms);
        }
        // A new incarnation cannot ask for data while it waits for its own disk.
        let incarnation = facts.settings().incarnation;
        if facts.logs.journal.as_ref().is_some_and(|it| it.awaits_record_of(incarnation)) {
            self.gate.note_progress(now.mono_ms);
        }
        self.gate.open_if_overdue(why, facts.settings().node_timeout_ms, now);
    }

    /// Updates the state of a node that has never joined its cluster:
    ///
    /// - It has *joined* once it has the data of a peer of its group. If no such peer is connected,
    ///   any connected peer is enough. A node that finds no other node in its cluster has joined,
    ///   too.
    /// - It is *isolated* until it has joined.
    /// - It is *refused* while a peer refuses it and no connected peer serves clients.
    fn review_joining(&mut self, facts: Facts, now: Now) {
        let connected = || facts.peers.values().filter(|peer| peer.is_up());
        let is_connected = connected().next().is_some();
        let is_only_node = !is_connected
            && facts.peers.has_reached_all_addresses(&facts.settings().address)
            && facts.view.others().next().is_none();
        let has_joined = is_only_node
            || match facts.group_peers().any(PeerState::is_up) {
                true => facts.group_peers().any(|peer| peer.is_up() && facts.has_data_of(peer)),
                false => is_connected,
            };
        // Two new nodes may admit each other while the cluster refuses both.
        let serves = |peer: &PeerState| matches!(peer.service(), Service::Since(_));
        let is_admitted = is_only_node || connected().any(serves);
        if !is_admitted && facts.peers.has_untried_address() {
            self.gate.note_progress(now.mono_ms);
        }
        match facts.peers.refusal().filter(|_| !is_admitted) {
            Some(reason) => self.gate.refuse(reason, now),
            None => self.gate.end_refusal(now),
        }
        self.gate.set_new(!(has_joined && self.gate.is_open()), !has_joined);
    }

    /// Records from where this node fetches its data.
    pub(crate) fn note_source(&mut self, source: Source, now: Now) {
        if source == Source::Region {
            self.gate.note_progress(now.mono_ms);
            // This node waits for a peer of its region that is fetching the data from afar. So the
            // data exists, and this node must not serve clients as if it had all of it.
            if self.gate.data() == Some(LocalData::Lacking) {
                self.gate.note_partial(true);
            }
        }
    }

    /// Serves clients although a connected peer has not answered in a round, unless this node has
    /// only a part of the data.
    pub(crate) fn note_stalled_round(&mut self) {
        if self.gate.data() != Some(LocalData::Partial) {
            self.gate.open("the other node did not answer in time");
        }
    }

    /// The members of this group that may have the data which this node still lacks. The list is
    /// empty unless this node has begun to fetch the data and has not finished.
    fn unfetched_members(&self, facts: Facts) -> Vec<NodeId> {
        let has_rest = |(_, peer): &(NodeId, &PeerState)| {
            self.gate.data() == Some(LocalData::Partial)
                && (peer.is_loaded() || !peer.is_up())
                && !facts.has_data_of(peer)
        };
        facts.group().filter(has_rest).map(|(node, _)| node).collect()
    }

    /// Whether this node is loading, and may have yet to find the nodes that have the data.
    pub(crate) fn is_searching(&self, facts: Facts) -> bool {
        !self.gate.is_open()
            && !knows_members(facts)
            && !facts.peers.has_reached_all_addresses(&facts.settings().address)
    }

    /// Whether every node is connected that may have this group's data.
    fn has_reached_all(&self, facts: Facts) -> bool {
        facts.group_peers().all(PeerState::is_up)
            && !self.is_searching(facts)
            && (knows_members(facts) || !facts.peers.values().any(PeerState::is_searching))
    }
}

/// The connected peers with which this node has to catch up. These are the peers of its group, or
/// all peers if it is alone in its group. If any of them has loaded its data, only those count.
fn sources(facts: Facts<'_>) -> Vec<&PeerState> {
    let mut sources: Vec<&PeerState> = facts.group_peers().collect();
    if sources.is_empty() {
        sources.extend(facts.peers.values());
    }
    sources.retain(|peer| peer.is_up());
    if sources.iter().any(|peer| peer.is_loaded()) {
        sources.retain(|peer| peer.is_loaded());
    }
    sources
}

/// Measures the progress of catching up by batches alone, for the `sources` that need no
/// anti-entropy round. Returns the number of their batches that have arrived, and the total number
/// that have to arrive.
fn replayed_of(facts: Facts, sources: &[&PeerState]) -> (u64, u64) {
    let known =
        sources.iter().filter(|it| it.sync.is_acquainted() && it.sync.compared_ms().is_none());
    let each = known
        .filter_map(|it| Some(it.freshness.progress(facts.versions().delivered(it.replica()?))));
    each.fold((0, 0), |sum, it| (sum.0.saturating_add(it.0), sum.1.saturating_add(it.1)))
}

/// Whether this node can be sure that it knows all members, because a peer that has loaded its data
/// has sent its view and a version report.
fn knows_members(facts: Facts) -> bool {
    facts.peers.values().any(|peer| peer.is_loaded() && peer.has_reported_on_connection())
}

/// Whether the peer `source` may be connected to a node of this group to which this node is not.
/// That third node may have writes which `source` still lacks.
fn reaches_more(facts: Facts, source: &PeerState) -> bool {
    source.version_report().is_none()
        || facts.group().any(|(node, peer)| !peer.is_up() && source.reaches(node))
}
