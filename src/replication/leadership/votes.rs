//! A follower's side of a tenure: it votes for the node that it has chosen (Q1), and confirms that
//! node's probes (Q3).

use super::Leadership;
use super::probes::stamp_clock_ms;
use crate::caller::Now;
use crate::effects::{Effect, Effects};
use crate::facts::Facts;
use crate::peers::PeerEffect;
use crate::quorum::{Barrier, Follower, LEASE_HEARTBEATS, Tenure};
use crate::settings::ReplicationSettings;
use crate::wire::message::TrailingField;
use crate::wire::{LeaseRequest, Packet, QuorumMessage, Vote, VoterRecord};
use headcount_base::{NodeId, is_planted};
use headcount_store::Keyspace;
use rand::RngExt;
use rand::rngs::SmallRng;

impl Leadership {
    /// Continues with the voters that an earlier boot has stored.
    ///
    /// That boot may have confirmed a *ceiling*, a time up to which its primary could use stamps.
    /// Ceilings are not stored. So this node assumes the highest one that a primary could have
    /// named if its clock agreed with this node's.
    pub(crate) fn restore(
        &mut self,
        voters: VoterRecord,
        settings: &ReplicationSettings,
        now: Now,
    ) {
        if !voters.sets.is_empty() {
            let ahead_ms = LEASE_HEARTBEATS * settings.heartbeat_ms() + settings.clock_slack_ms();
            self.quorum.earlier_boot_until_ms = now.mono_ms + ahead_ms;
        }
        self.quorum.voters = voters;
    }

    /// Makes this node vote for the tenure of the node that it follows, and withdraws its vote for
    /// any other tenure.
    ///
    /// Returns true if the vote has to be sent. The caller then waits for the commands in progress,
    /// drains their writes, and calls [`Leadership::send_vote`].
    pub(crate) fn review_vote(&mut self, facts: Facts, rng: &mut SmallRng) -> (bool, Effects) {
        let mut effects = Effects::default();
        let followed = self.roster.entries.first().and_then(|me| me.follows);
        let peer = followed.and_then(|node| facts.peers.get(&node));
        let candidacy = peer.and_then(|peer| peer.candidacy()).unwrap_or_default();
        let is_for_majority = !candidacy.without_quorum.is_current;
        // A node that is loading may lack writes that it has confirmed before. So it does not vote
        // for a tenure that needs a majority.
        let wanted =
            followed.zip(candidacy.tenure).filter(|_| facts.is_serving || !is_for_majority);
        let is_stopping = self.quorum.is_stopping && is_for_majority && !self.is_needed_by_pair();
        let connection = peer.and_then(|peer| peer.outgoing_id());
        let up = connection.filter(|_| peer.is_some_and(|peer| peer.is_up()));
        let is_over = |it: &Follower| {
            Some((it.primary, it.tenure)) != wanted
                || is_stopping && (up.is_none() || up != it.sent_on)
        };
        if self.quorum.follower.as_ref().is_some_and(is_over) {
            self.quorum.withdraw_vote();
        }
        if let Some(follower) = self.quorum.follower.as_mut().filter(|_| is_stopping)
            && !std::mem::replace(&mut follower.has_said_stopping, true)
        {
            let frame = Packet::Quorum(QuorumMessage::Stopping { vote: follower.vote }).to_frame();
            effects.push(PeerEffect::SendAfterBatches(follower.primary, frame));
        }
        let Some((primary, tenure)) = wanted.filter(|_| !is_stopping) else {
            return (false, effects);
        };
        let new = || Follower::new((primary, tenure), rng.random(), is_for_majority);
        let sent_on = &mut self.quorum.follower.get_or_insert_with(new).sent_on;
        (std::mem::replace(sent_on, connection) != connection && connection.is_some(), effects)
    }

    /// Sends this node's vote, which names all data that the node has.
    pub(crate) fn send_vote(&self, keyspace: &Keyspace, facts: Facts, now: Now) -> Effects {
        let mut effects = Effects::default();
        let Some(follower) = &self.quorum.follower else { return effects };
        let ceiling_ms = self.quorum.earlier_ceiling_ms(stamp_clock_ms(keyspace, now), now.mono_ms);
        let vote = QuorumMessage::Vote(Box::new(Vote {
            tenure: follower.tenure,
            id: follower.vote,
            may: facts.versions().may().clone(),
            ceiling_ms: ceiling_ms.max(keyspace.last_stamp().time()),
            voters: self.quorum.voters.clone(),
        }));
        effects
            .push(PeerEffect::SendAfterBatches(follower.primary, Packet::Quorum(vote).to_frame()));
        effects
    }

    /// Handles a message of a primary or a follower. No script may run.
    pub(crate) fn receive(
        &mut self,
        keyspace: &Keyspace,
        (node, message): (NodeId, QuorumMessage),
        facts: Facts,
        now: Now,
    ) -> Effects {
        let mut effects = Effects::default();
        match (message, &mut self.quorum.follower, &mut self.quorum.tenure) {
            (QuorumMessage::Vote(vote), ..) => {
                self.receive_vote(keyspace, (node, *vote), facts, now);
            }
            (QuorumMessage::Probe(probe), Some(follower), _) if follower.vote == probe.vote => {
                if let Some(voters) = &probe.voters {
                    self.review.is_due |= self.quorum.voters.merge(voters);
                }
                let syncs =
                    facts.settings().syncs_before_sending && !is_planted!(ConfirmedBeforeDurable);
                let syncs = syncs && follower.is_for_majority;
                follower.receive(*probe, syncs, now.mono_ms);
                self.served_ms = now.mono_ms;
                self.review_reach(facts, now);
                effects = self.confirm_probes(facts, now);
            }
            (QuorumMessage::Confirm { vote, drain, request }, ..) => {
                self.receive_confirmation((node, vote, drain), request.0, facts, now);
            }
            (QuorumMessage::Stopping { vote }, _, Some(tenure)) => {
                tenure.receive_stop(node, vote);
                self.review_soon(now);
            }
            (QuorumMessage::MayStop { vote }, Some(follower), _) if follower.vote == vote => {
                self.quorum.withdraw_vote();
                self.review_soon(now);
            }
            (QuorumMessage::Release { slot_map, ceiling_ms, batches }, ..)
                if slot_map == facts.view.slot_map().hash() =>
            {
                effects = self.receive_release(keyspace, (node, ceiling_ms, batches), facts, now);
            }
            _ => {}
        }
        effects
    }

    /// Whether this node waits for something that no message may announce, such as its own disk or
    /// a timeout. The engine then has to keep ticking.
    pub(crate) fn is_busy(&self) -> bool {
        let is_idle = |it: &Tenure| it.is_established() && !self.sends_probes();
        self.quorum.is_busy() && !self.quorum.tenure.as_ref().is_some_and(is_idle)
    }

    /// Confirms the probes whose data has arrived, and is on disk if it has to be (Q3). From then
    /// on, this node has the read lease that they grant.
    pub(crate) fn confirm_probes(&mut self, facts: Facts, now: Now) -> Effects {
        let (mut effects, sends_counts) = (Effects::default(), self.has_keys_by_class());
        let Some(follower) = &mut self.quorum.follower else { return effects };
        let (node, vote, ticket) = (follower.primary, follower.vote, facts.logs.progress.ticket());
        let has =
            |seq, needs: &mut _| has_probed_data((node, seq), needs, facts, &mut effects, now);
        if follower.note_arrivals(has, ticket) {
            self.quorum.stored_by = ticket;
        }
        let Some((drain, lease_end_ms)) = follower.take_confirmed(facts.logs.stored_drain()) else {
            return effects;
        };
        self.role.extend_read_lease(lease_end_ms);
        self.quorum.voters.lacks_writes &= follower.counts_from.is_none_or(|it| drain < it);
        let request = LeaseRequest { sent_ms: now.mono_ms.get(), seq: facts.logs.last_batch() };
        let confirm = QuorumMessage::Confirm { vote, drain, request: TrailingField(request) };
        let frame = Packet::Quorum(confirm).to_frame();
        if sends_counts {
            // The primary then has this node's counts (D1), and knows that its own writes are here.
            effects.push(Effect::Acknowledge(node, now));
            effects.push(PeerEffect::SendAfterBatches(node, frame));
        } else {
            effects.push(PeerEffect::Send(node, frame));
        }
        effects
    }
}

/// Whether this node has the batches of a `primary` up to `seq`, and the writes of other nodes that
/// its probe `needs`. If batches will not bring them, this adds the request for a round to
/// `effects`.
fn has_probed_data(
    (primary, seq): (NodeId, u64),
    needs: &mut Barrier,
    facts: Facts,
    effects: &mut Effects,
    now: Now,
) -> bool {
    let Some(peer) = facts.peers.get(&primary).filter(|peer| peer.is_up()) else { return false };
    let (versions, has_batches) = (facts.versions(), facts.held(peer) >= seq);
    if has_batches && needs.is_passed(versions.holds(), peer.sync.compared_ms()) {
        return true;
    }
    // A probe follows the primary's batches, but can overtake the counts of a third node.
    let is_on_its_way = |it| facts.peers.arrives(it) && versions.delivered(it) <= versions.held(it);
    let can_wait =
        has_batches && needs.awaits_batches(versions.holds(), is_on_its_way, now.mono_ms);
    if !can_wait && !peer.sync.is_pulling() && needs.take_round(now.mono_ms) {
        effects.push(PeerEffect::Compare(primary, now));
    }
    false
}
