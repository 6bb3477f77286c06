//! Connects a follower's side of `primary-quorum` with the other parts of the engine.

use super::quorum::stamp_clock_ms;
use super::{ReplicationEngine, Roles};
use crate::caller::{Affected, Now};
use crate::peers::{PeerState, PeerTable};
use crate::quorum::{Barrier, Follower, LEASE_HEARTBEATS};
use crate::versions::Versions;
use crate::wire::{Packet, QuorumMessage, Vote, VoterRecord};
use headcount_base::{NodeId, is_planted};
use headcount_store::Keyspace;
use rand::RngExt;

impl ReplicationEngine {
    /// Continues with the voters that an earlier boot has stored. The ceilings that it has
    /// confirmed are not stored, so this assumes the highest that agreeing clocks allow.
    pub(super) fn restore_voters(&mut self, voters: VoterRecord, now: Now) {
        if !voters.sets.is_empty() {
            let ahead_ms = LEASE_HEARTBEATS * self.settings().heartbeat_ms();
            self.roles.quorum.boot_fence_ms =
                now.mono_ms + ahead_ms + self.settings().clock_slack_ms();
        }
        self.roles.quorum.voters = voters;
    }

    /// Votes for the node that this one follows, and for no other (Q1).
    pub(super) fn review_vote(&mut self, keyspace: &Keyspace, followed: Option<NodeId>, now: Now) {
        let peer = followed.filter(|_| self.gate.is_open()).and_then(|it| self.peers.get(&it));
        let wanted = followed.zip(peer.and_then(|peer| peer.candidacy()?.tenure));
        let connection = peer.and_then(|peer| peer.outgoing_id());
        let up = connection.filter(|_| peer.is_some_and(PeerState::is_up));
        let is_unheard = |it: &Follower| up.is_none() || up != it.sent_on;
        let is_over = |it: &Follower| {
            Some((it.primary, it.tenure)) != wanted
                || self.roles.quorum.is_stopping && is_unheard(it)
        };
        if self.roles.quorum.follower.as_ref().is_some_and(is_over) {
            self.roles.quorum.withdraw_vote();
        }
        let Some((primary, tenure)) = wanted.filter(|_| !self.roles.quorum.is_stopping) else {
            return;
        };
        let new = || Follower::new(primary, tenure, self.rng.random());
        let follower = self.roles.quorum.follower.get_or_insert_with(new);
        if std::mem::replace(&mut follower.sent_on, connection) == connection
            || connection.is_none()
        {
            return;
        }
        let id = follower.vote;
        keyspace.await_commands();
        self.drain(keyspace, now);
        let fence_ms = self.roles.quorum.fence_ms(stamp_clock_ms(keyspace, now), now.mono_ms);
        let fence_ms = fence_ms.max(keyspace.last_stamp().time());
        let (may, voters) = (self.versions.may().clone(), self.roles.quorum.voters.clone());
        let vote = QuorumMessage::Vote(Box::new(Vote { tenure, id, may, fence_ms, voters }));
        if let Some(peer) = self.peers.get_mut(&primary) {
            peer.send_after(self.outbound.batch_log().last(), Packet::Quorum(vote).to_frame());
        }
    }

    pub(super) fn receive_for_quorum(
        &mut self,
        keyspace: &Keyspace,
        node: NodeId,
        message: QuorumMessage,
        now: Now,
    ) -> Affected {
        let mut has_probed = false;
        match (message, &mut self.roles.quorum.follower, &mut self.roles.quorum.tenure) {
            (QuorumMessage::Vote(vote), ..) => self.receive_vote(keyspace, node, *vote, now),
            (QuorumMessage::Probe(probe), Some(follower), _) if follower.vote == probe.vote => {
                if let Some(voters) = &probe.voters {
                    self.roles.review.is_due |= self.roles.quorum.voters.merge(voters);
                }
                let syncs = self.identity.settings().syncs_before_sending;
                follower.receive(
                    *probe,
                    syncs && !is_planted!(ConfirmedBeforeDurable),
                    now.mono_ms,
                );
                self.confirm_probes(now);
            }
            (QuorumMessage::Confirm { vote, drain }, _, Some(tenure)) => {
                tenure.receive_confirm(node, vote, drain);
                has_probed = self.advance_tenure(keyspace, now);
            }
            (QuorumMessage::Stopping { vote }, _, Some(tenure)) => {
                tenure.receive_stop(node, vote);
                self.review_soon(now);
            }
            (QuorumMessage::MayStop { vote }, Some(follower), _) if follower.vote == vote => {
                self.roles.quorum.withdraw_vote();
                self.ticks.wake_now(now);
            }
            (QuorumMessage::Release { slot_map, fence_ms, batches }, ..)
                if slot_map == self.view.slot_map().hash() =>
            {
                self.receive_release(keyspace, node, fence_ms, batches, now);
            }
            _ => {}
        }
        if self.roles.quorum.is_busy() {
            self.ticks.wake_soon();
        }
        if has_probed || self.awaits_disk() { Affected::AllPeers } else { Affected::Sender }
    }

    /// Confirms the probes whose data has arrived, and is on disk if it has to be (Q3).
    pub(super) fn confirm_probes(&mut self, now: Now) {
        let (stored, ticket) = (self.stored_drain(), self.progress.ticket());
        let ReplicationEngine { roles: Roles { quorum, .. }, peers, versions, .. } = self;
        let Some(follower) = &mut quorum.follower else { return };
        let (node, vote) = (follower.primary, follower.vote);
        let Some(writer) = peers.get(&node).and_then(|peer| peer.replica()) else { return };
        let has = |seq, needs: &mut _| {
            versions.held(writer) >= seq && has_fetched(peers, versions, node, needs, now)
        };
        if follower.note_arrivals(has, ticket) {
            quorum.stored_by = ticket;
        }
        if let Some((drain, peer)) = follower.take_confirmed(stored).zip(peers.get_mut(&node)) {
            peer.send(Packet::Quorum(QuorumMessage::Confirm { vote, drain }).to_frame());
            quorum.voters.lacks_writes &= follower.counts_from.is_none_or(|first| drain < first);
        }
    }

    /// The last drain whose records are on disk, as far as this node keeps any.
    pub(super) fn stored_drain(&self) -> u64 {
        if self.journal.is_some() { self.progress.logged() } else { u64::MAX }
    }

    /// Whether a confirmation or a hand-over waits for this node's disk.
    pub(super) fn awaits_disk(&self) -> bool {
        self.roles.quorum.stored_by.max(self.roles.quorum.hand_over_drain) > self.stored_drain()
    }
}

/// Whether this node has the data that a connected peer has named. If batches do not bring that,
/// it asks for a round.
pub(super) fn has_fetched(
    peers: &mut PeerTable,
    versions: &Versions,
    node: NodeId,
    data: &mut Barrier,
    now: Now,
) -> bool {
    let Some(peer) = peers.get(&node).filter(|peer| peer.is_up()) else { return false };
    let is_passed = data.is_passed(versions.holds(), peer.sync.compared_ms());
    if !is_passed && !peer.sync.is_pulling() && data.take_round(now.mono_ms) {
        peers.compare_after(node, now);
    }
    is_passed
}
