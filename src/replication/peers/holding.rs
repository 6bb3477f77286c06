//! Holds states back that may show a part of a third node's multi-key command, until this node has
//! the whole command (see `outbound::atomic_writes`).
//!
//! The ties of such states name the batches that they *need*. These usually arrive from their
//! writer within a moment. Otherwise this node asks the sender for the commands, and merges the
//! answer together with all that it has held. Whatever has to follow a held frame is held, too, so
//! R2 is not affected.

use super::{HeldFrame, HeldFrames, PeerTable};
use crate::caller::{ConnectionId, Now};
use crate::wire::message::{ControlMessage, SyncQuestion, SyncRequest};
use crate::wire::{Ties, VersionVector};
use headcount_base::{NodeId, Replica};
use std::collections::BTreeSet;

/// How long a frame waits for a batch whose writer is connected, before its sender is asked.
const IN_FLIGHT_MS: u64 = 200;
/// How long a connection is not read before its frames are merged without what they need.
const STUCK_MS: u64 = 1_000;

/// The multi-key commands that this node has whole.
pub(crate) trait KnownCommands {
    /// The batches whose commands this node has.
    fn all(&self) -> VersionVector;
    /// The batch logs of which this node lacks some of the commands that a frame `needs`.
    fn lacked(&self, needs: &VersionVector) -> impl Iterator<Item = Replica>;
}

impl PeerTable {
    /// The peers of which frames may be held.
    pub(crate) fn holding(&self) -> &BTreeSet<NodeId> {
        &self.holding
    }

    /// Whether so many frames of a connection are held that no more may be read from it. The caller
    /// has to report the peer as [`heard`](PeerTable::heard) meanwhile.
    pub fn is_held_up(&self, connection: ConnectionId) -> bool {
        let peer = self.of_connection(connection).filter(|_| !self.holding.is_empty());
        peer.and_then(|(_, peer)| peer.held()).is_some_and(HeldFrames::is_full)
    }

    pub(crate) fn held_mut(&mut self, node: NodeId) -> Option<&mut HeldFrames> {
        self.get_mut(&node)?.held_mut()
    }

    /// Records the ties of a peer's next frame. That frame and all after it are held, unless this
    /// node has the commands that they need.
    pub(crate) fn note_ties(&mut self, node: NodeId, ties: Ties, known: &impl KnownCommands) {
        if known.lacked(&ties.needs).next().is_some()
            && let Some(held) = self.held_mut(node)
        {
            held.needs.clone_from(&ties.needs);
            self.holding.insert(node);
            self.wants_tick = true;
        }
        self.with(node, |peer| peer.tied(ties));
    }

    /// Whether any frame is held, or any question waits for fingerprints.
    pub(crate) fn holds_messages(&self) -> bool {
        !self.holding.is_empty() || self.deferred_roots.is_waiting()
    }

    /// Takes a peer out of [`PeerTable::holding`] if none of its frames is held or has to be.
    pub(crate) fn review_holding(&mut self, node: NodeId) {
        if !self.held_mut(node).is_some_and(|held| held.is_holding()) {
            self.holding.remove(&node);
        }
    }

    /// Takes the next held frame of a peer, if its wait is over. Otherwise asks the peer for the
    /// commands, once that is due.
    pub(crate) fn take_released(
        &mut self,
        node: NodeId,
        known: &impl KnownCommands,
        now: Now,
    ) -> Option<HeldFrame> {
        let peer = self.get(&node)?;
        let held = peer.held()?;
        let lacked: Vec<Replica> = known.lacked(&held.needs).collect();
        if lacked.is_empty() || held.is_overrun {
            return self.held_mut(node)?.pop(now);
        }
        let is_stuck = held.is_full() && now.mono_ms >= held.changed_ms + STUCK_MS;
        // The answer would come after the peer's backlog, and repeat that of the writer.
        let is_late = held.waited_ms(now) >= IN_FLIGHT_MS
            && (held.has_report || peer.has_reported_on_connection());
        let is_absent = |batch_log: &Replica| {
            !self.arrives(*batch_log) && !self.may_arrive_soon(*batch_log, peer, now)
        };
        // Only a round brings skipped batches, and none begins before that with the sender ends.
        let has_gap = |it: &Replica| self.get(&it.node_id()).is_some_and(|it| it.sync.has_gap());
        let blocks_round = peer.sync.is_pulling() && lacked.iter().any(has_gap);
        let is_due = is_stuck
            || is_late && (blocks_round || !peer.is_new_connection(now))
            || lacked.iter().any(is_absent)
            || self.waits_for_itself(node, known);
        let asks = is_due && !held.is_asked && peer.is_up();
        let peer = self.get_mut(&node)?;
        if asks {
            let what = SyncQuestion::Commands { has: known.all() };
            peer.send(ControlMessage::Ask(SyncRequest { round: 0, what }).to_frame());
        }
        let held = peer.held_mut()?;
        (held.is_asked, held.is_overrun) = (held.is_asked || asks, is_stuck);
        None
    }

    /// Whether the frames of a peer wait for those of others that in turn wait for them. That
    /// happens if the batches that they need were skipped.
    fn waits_for_itself(&self, node: NodeId, known: &impl KnownCommands) -> bool {
        let (mut awaited, mut next) = (BTreeSet::new(), vec![node]);
        while let Some(waiting) = next.pop() {
            let held = self.get(&waiting).and_then(|peer| peer.held());
            let lacked = held.into_iter().flat_map(|it| known.lacked(&it.needs));
            next.extend(lacked.map(|it| it.node_id()).filter(|writer| awaited.insert(*writer)));
        }
        awaited.contains(&node)
    }
}
