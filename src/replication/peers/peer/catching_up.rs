//! What this node still has to get from a peer, and when that takes a round.

use super::PeerState;
use crate::caller::Now;
use crate::peers::HeldFrames;
use crate::wire::{Service, VersionVector, vector};
use headcount_base::MonoMs;

/// How long after one peer has connected the others may still be on their way. It exceeds the
/// longest pause between two dials.
const RECONNECTING_MS: u64 = 2_000;

impl PeerState {
    /// Whether an anti-entropy round with the peer is due. A node that `is_serving` clients does
    /// not compare itself with a new one that is still loading, which would differ in most keys.
    pub(crate) fn is_round_due(&self, is_serving: bool) -> bool {
        let is_ready = !is_serving || self.service() != Service::Loading;
        let is_new = !self.sync.is_acquainted() && is_ready;
        (self.sync.is_urgent() || self.sync.has_gap() || is_new) && self.is_up()
    }

    /// When the peer's current connection was accepted (monotonic ms).
    pub(crate) fn connected_since_ms(&self) -> Option<MonoMs> {
        self.incoming.as_ref().map(|incoming| incoming.since_ms())
    }

    /// Whether the peer has connected just now.
    pub(crate) fn is_new_connection(&self, now: Now) -> bool {
        self.connected_since_ms().is_some_and(|since_ms| now.mono_ms < since_ms + RECONNECTING_MS)
    }

    /// Whether a version report has arrived on the current connection. It follows the batches that
    /// the peer had kept for this node.
    pub(crate) fn has_reported_on_connection(&self) -> bool {
        self.incoming.as_ref().is_some_and(|incoming| incoming.has_reported)
    }

    /// When a part of these kept batches last arrived (monotonic ms), unless all have.
    pub(crate) fn replayed_ms(&self) -> Option<MonoMs> {
        self.incoming.as_ref().filter(|incoming| !incoming.has_reported)?.data_ms
    }

    /// Records that a batch or a part of a frame has arrived.
    pub(crate) fn note_data(&mut self, now: Now) {
        self.incoming.iter_mut().for_each(|incoming| incoming.data_ms = Some(now.mono_ms));
        // The answer that a round waits for is in this frame or after it.
        self.sync.extend_wait(now);
    }

    /// Whether a batch or a part of a frame has arrived in the last `period_ms`.
    pub(crate) fn has_sent_data(&self, period_ms: u64, now: Now) -> bool {
        let data_ms = self.incoming.as_ref().and_then(|incoming| incoming.data_ms);
        data_ms.is_some_and(|at_ms| now.mono_ms <= at_ms + period_ms)
    }

    /// Whether the peer may have yet to find the nodes that have the data.
    pub(crate) fn is_searching(&self) -> bool {
        self.version_report().is_none_or(|it| it.report.is_searching)
    }

    /// Records that the peer has finished loading before this node. What it had until then is not
    /// all that this node needs.
    pub(crate) fn note_loaded(&mut self, now: Now) {
        (self.first_bound, self.loaded_ms) = (None, now.mono_ms);
        if self.sync.is_pulling() || self.sync.is_suspended() {
            self.sync.request_round();
        } else if self.sync.compared_ms().is_some() {
            self.sync.set_acquainted(false);
        }
    }

    /// Whether a round with the peer has ended that began after [`PeerState::note_loaded`].
    pub(crate) fn is_compared(&self) -> bool {
        self.sync.compared_ms() >= Some(self.loaded_ms)
    }

    /// Whether a round with the peer has begun or ended since [`PeerState::note_loaded`].
    pub(crate) fn was_asked(&self) -> bool {
        self.sync.last_round_ms() > self.loaded_ms
    }

    /// Whether a node that `holds` these batches has all that the peer had at its first report.
    pub(crate) fn is_covered_by(&self, holds: &VersionVector) -> bool {
        self.first_bound.as_ref().is_some_and(|bound| vector::covers(holds, bound))
    }

    /// Whether the peer had nothing of any batch log at its first report, as in a new cluster.
    pub(crate) fn was_empty(&self) -> bool {
        self.is_covered_by(&VersionVector::new())
    }

    pub(crate) fn held(&self) -> Option<&HeldFrames> {
        self.incoming.as_ref().map(|incoming| &incoming.held)
    }

    pub(crate) fn held_mut(&mut self) -> Option<&mut HeldFrames> {
        self.incoming.as_mut().map(|incoming| &mut incoming.held)
    }
}
