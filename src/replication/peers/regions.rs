//! What differs for peers in other regions: they may be silent for longer, their batches wait for
//! bundles, and a node that loads its data prefers its own region to them.
//!
//! A peer is *near* if both nodes have the same region, and *far* if their regions differ. The way
//! to a far peer is *long* if a round trip takes 10 ms or more. On a long way, a connection is
//! closed only after a whole `cluster-node-timeout` of silence. The roster still counts the peer as
//! silent after the shorter time, so a failover takes no longer than within a region.
//!
//! # Bundles
//!
//! On a long way, batches wait for half of the round trip, and for 50 ms at most. They are released
//! at once in these cases:
//!
//! - No batch was sent during that time, or 16 kB wait.
//! - WAIT, a vote, a probe, SYNCED or the recorder waits for their confirmation.
//! - A heartbeat, a published message or a message of Paxos is sent.
//! - A batch changes a limit, the node stops, or `maxmemory` leaves a window of under 64 kB.
//!
//! # One copy for a region
//!
//! A loading node begins no round with a far peer that has data while any of these holds:
//!
//! 1. A near peer of its group serves clients, and has not been asked.
//! 2. The node is empty, and a near peer of its group says that it fetches from afar.
//! 3. The node is empty, and a near peer of its group with a lower id is loading, and has been
//!    connected for under 3 seconds.
//! 4. The node has known of a member of its group for under a second, and is not connected to it.
//!
//! Otherwise the node fetches from afar, and says so in its notice. Of two nodes that do so at
//! once, the higher id gives way. The waiting nodes refuse clients for as long as the fetching node
//! does, even if the region is cut off. If a region has missed more than `cluster-window` holds,
//! each of its nodes pulls the difference itself.
//!
//! # Why batches are not relayed
//!
//! One node could receive each batch for its region, and forward it. That would save at most two
//! thirds of the traffic with three nodes, and would break these rules:
//!
//! - R1: an epoch closes when nothing older is in flight, but a relay may still hold batches.
//! - R2, and so R3, R5 and R6: a version report would overtake the relayed batches that it covers.
//! - R4: only the writer knows from which batch a new member may be served.
//! - R7: a relay must never acknowledge for other nodes.
//! - R8: a refusal assumes that closed connections deliver nothing more.

use super::{PeerState, PeerTable};
use crate::caller::Now;
use crate::outbound::BatchAudience;
use crate::outbound::BatchLog;
use crate::wire::Place;
use headcount_base::{MonoMs, NodeId};
use xxhash_rust::xxh3::xxh3_64;

/// How long a loading node waits to learn the region of a member that it has just heard of.
const UNKNOWN_MS: u64 = 1_000;
/// How long it leaves the first step to a loading node of its region that has a lower id.
const YIELDED_MS: u64 = 3_000;
/// Shorter round trips, as between two zones, are treated like those within a region.
const LONG_TRIP_MS: u64 = 10;

/// Where a peer is, as seen from this node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Distance {
    /// One of the two nodes has no region.
    #[default]
    Unknown,
    Near,
    /// The peer is in another region, whose name has this hash.
    Far(u64),
}

impl Distance {
    pub(super) fn between(own: &Place, other: &Place) -> Distance {
        match own.is_far(other) {
            true => Distance::Far(xxh3_64(other.region.as_bytes())),
            false if own.is_near(other) => Distance::Near,
            false => Distance::Unknown,
        }
    }
}

/// The times of silence after which connections are closed. Over a long way, TCP stretches a loss
/// of one second to several.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct SilenceLimits {
    pub(crate) near_ms: u64,
    pub(crate) far_ms: u64,
}

impl SilenceLimits {
    pub(super) fn of(self, peer: &PeerState) -> u64 {
        if peer.long_trip_ms().is_some() { self.far_ms } else { self.near_ms }
    }
}

/// Where a node that is loading gets its data.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Source {
    /// Regions make no difference.
    #[default]
    Any,
    /// No round with another region begins, because the data is on its way within this one.
    Region,
    /// This node fetches for its region.
    Afar,
}

impl PeerState {
    pub(crate) fn is_far(&self) -> bool {
        matches!(self.distance, Distance::Far(_))
    }

    /// The round trip to a peer in another region, unless it is short or unknown.
    pub(crate) fn long_trip_ms(&self) -> Option<u64> {
        let trip_ms = self.is_far().then(|| self.clock.offset.round_trip_ms())?;
        trip_ms.filter(|ms| *ms >= LONG_TRIP_MS)
    }

    /// Whether the peer is in another region, and may have much data.
    pub(super) fn is_far_source(&self) -> bool {
        self.is_far() && self.is_loaded() && !self.was_empty()
    }
}

impl PeerTable {
    /// Applies this node's own labels, if they have changed.
    pub(crate) fn follow_place(&mut self, place: &Place) {
        if self.place != *place {
            self.place = place.clone();
            for peer in self.of_nodes.values_mut() {
                peer.set_distance(Distance::between(place, &peer.place));
            }
        }
    }

    /// Releases the batches that wait for other regions, as far as that is due or they
    /// `are_urgent`. Returns when the next ones are due.
    pub(crate) fn release_bundles(
        &mut self,
        batch_log: &BatchLog,
        is_in_my_group: impl Fn(NodeId) -> bool,
        are_urgent: bool,
        now: Now,
    ) -> MonoMs {
        let far = self.iter_mut().filter(|(_, peer)| peer.is_far());
        let due = far.map(|(node, peer)| {
            let reader = BatchAudience::of(is_in_my_group(*node));
            peer.release_bundle((batch_log, reader), are_urgent, now)
        });
        self.bundles_due_ms = due.fold(MonoMs::NEVER, MonoMs::min);
        self.bundles_due_ms
    }

    /// Decides where the node `me` gets its data while it `is_loading`, so that only one copy of
    /// the data enters a region.
    pub(crate) fn choose_source(
        &mut self,
        (me, is_loading): (NodeId, bool),
        is_in_my_group: impl Fn(NodeId) -> bool,
        now: Now,
    ) -> Source {
        if !is_loading || self.place.region.is_empty() {
            self.source = Source::Any;
            return self.source;
        }
        let group = || self.iter().filter(|(node, _)| is_in_my_group(**node));
        let near = || group().filter(|(_, peer)| peer.distance == Distance::Near && peer.is_up());
        let serving = || near().filter(|(_, peer)| peer.is_loaded());
        let is_fetching = self.source == Source::Afar;
        let is_due = group().any(|(_, peer)| peer.is_far_source() && peer.is_round_due(false));
        // A node that has had the data lacks less than an empty one, and must not wait for that.
        let is_empty = !group().any(|(_, peer)| peer.is_far_source() && peer.sync.is_acquainted());
        let is_ahead = |(node, peer): (&NodeId, &PeerState)| {
            let is_new = peer.connected_since_ms() > Some(now.mono_ms.saturating_sub(YIELDED_MS));
            match peer.fetches_from_afar {
                true => !is_fetching || *node < me,
                false => !is_fetching && *node < me && is_new,
            }
        };
        let may_be_near = |(_, peer): (&NodeId, &PeerState)| {
            !(peer.has_sent_notice() && peer.is_up()) && peer.known_for_ms(now) < UNKNOWN_MS
        };
        let mut asked = None;
        self.source = if !is_due && !is_fetching || serving().any(|(_, it)| it.was_asked()) {
            Source::Any
        } else if let Some((node, _)) = serving().next().filter(|_| !is_fetching) {
            asked = Some(*node);
            Source::Region
        } else if is_empty && near().any(is_ahead) || !is_fetching && group().any(may_be_near) {
            Source::Region
        } else {
            Source::Afar
        };
        asked
            .and_then(|node| self.get_mut(&node))
            .into_iter()
            .for_each(|it| it.sync.request_round());
        if is_fetching && self.source == Source::Region {
            self.values_mut().filter(|it| it.is_far()).for_each(|it| it.sync.abandon_round());
        }
        self.source
    }
}
