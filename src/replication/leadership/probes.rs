//! The work of a primary (Q2 to Q4, D2).
//!
//! The primary first fetches the data of a majority of the voters. Then it sends *probes*, which
//! ask its followers to confirm that they still follow it and have its writes. A reply is sent only
//! after a majority has confirmed a probe from after its command, and so have all followers that
//! are in step. Without `primary-quorum`, the primary is its own majority.
//!
//! Each probe also names a *ceiling*, a time that the primary's stamps must stay below. The next
//! primary begins its stamps above that ceiling, so that its writes win over all earlier ones.

use super::Leadership;
use crate::caller::Now;
use crate::effects::{Effect, Effects};
use crate::facts::Facts;
use crate::merging::MergedFrame;
use crate::peers::PeerEffect;
use crate::quorum::{ProbeFacts, Quorum, Tenure};
use crate::roster::RosterEntry;
use crate::wire::{Condition, LeaseRequest, Packet, QuorumMessage, VersionVector};
use headcount_base::{NodeId, Stamp, UnixMs, is_planted};
use headcount_store::{Keyspace, ServedTenure};

/// The time in a new stamp stays this far below the confirmed ceiling, even if the wall clock gets
/// further. Stamps then rise only by their counter, which carries over into their time. The margin
/// keeps such stamps below the ceiling.
const CEILING_MARGIN_MS: u64 = 100;
/// Another node's ceiling advances this node's stamps by at most this much.
const CEILING_AHEAD_MS_MAX: u64 = 10_000;
/// The gaps of O7 are kept at least this long, because `once-retention` may have been lowered.
const GAPS_KEPT_MIN_MS: u64 = 86_400_000;

impl Leadership {
    /// Establishes this node's tenure if the node has the votes and the data of a majority (Q2).
    ///
    /// Returns true if that has just happened. The caller then has to call `review`, so that the
    /// followers learn that this node is the primary before they get its first probe.
    pub(crate) fn establish(
        &mut self,
        keyspace: &Keyspace,
        facts: Facts,
        now: Now,
    ) -> (bool, Effects) {
        let mut effects = Effects::default();
        let (lacks_writes, roster) = (self.quorum.voters.lacks_writes, &self.roster);
        // A vote may have named other voters since the last review.
        let is_ready = |it: &&mut Tenure| !it.is_established() && !self.review.is_due;
        let Some(tenure) = self.quorum.majority_tenure_mut().filter(is_ready) else {
            return (false, effects);
        };
        let has_fetched = |node, data: &mut _| {
            is_planted!(PrimaryFetchesNothing) || facts.has_fetched((node, data), &mut effects, now)
        };
        let fails = |it: &&RosterEntry| it.condition() == Some(Condition::DiskFails);
        let has_disk = |node| !roster.entries.iter().filter(fails).any(|it| it.node == node);
        let established =
            tenure.establish(has_fetched, has_disk, facts.versions().may(), lacks_writes);
        let Some(of_voters_ms) = established else { return (false, effects) };
        if !is_planted!(StampsBelowOldCeiling) {
            let own_ms = self.quorum.earlier_ceiling_ms(stamp_clock_ms(keyspace, now), now.mono_ms);
            keyspace.observe(stamp_above(of_voters_ms.max(own_ms), keyspace, now));
        }
        self.begin_serving(keyspace, now);
        self.note_unfetched_decisions(keyspace, facts, now);
        effects.push(Effect::ForeignWritesShown);
        (true, effects)
    }

    /// Records that no majority has confirmed the decisions of earlier primaries that this new one
    /// lacks, so that no retry with ONCE gets their replies (O7).
    fn note_unfetched_decisions(&self, keyspace: &Keyspace, facts: Facts, now: Now) {
        let Some(tenure) = &self.quorum.tenure else { return };
        let others = Vec::from_iter(facts.group().map(|(node, _)| node));
        let kept_ms = self.settings.retention_ms.max(GAPS_KEPT_MIN_MS);
        // Decisions from before the group's oldest member can only come from a backup.
        let group = facts.view.members().filter(|it| facts.view.is_in_my_group(it.node));
        let founded = Stamp::at_ms(group.map(|it| it.incarnation).min().unwrap_or_default());
        let gaps = keyspace.unfetched_decisions();
        gaps.begin_tenure(&others, founded..tenure.first_stamp, kept_ms, now.wall_ms.get());
    }

    /// Prepares a tenure that has just been established. Its first replies wait for all nodes that
    /// may still have a read lease of an earlier primary, whether or not they have voted (D3).
    pub(super) fn begin_serving(&mut self, keyspace: &Keyspace, now: Now) {
        let has_leases = self.has_keys_by_class();
        let (Some(tenure), Some(me)) = (&mut self.quorum.tenure, self.roster.entries.first())
        else {
            return;
        };
        tenure.first_stamp = keyspace.stamp(now.wall_ms.get());
        let end_ms = now.mono_ms + tenure.read_lease_ms();
        for peer in self.roster.others().filter(|it| has_leases && it.group == me.group) {
            if peer.is_online() {
                tenure.leases.inherit(peer.node, end_ms);
            }
        }
    }

    /// Records a follower's confirmation of a drain. The follower gets a read lease if it keeps up,
    /// and if this node has all its writes.
    pub(super) fn receive_confirmation(
        &mut self,
        (node, vote, drain): (NodeId, u64, u64),
        request: LeaseRequest,
        facts: Facts,
        now: Now,
    ) {
        let has_leases = self.has_keys_by_class();
        let Some(tenure) = &mut self.quorum.tenure else { return };
        if !tenure.receive_confirm(node, vote, drain) {
            return;
        }
        let has_writes = facts.peers.get(&node).is_some_and(|it| facts.held(it) >= request.seq);
        let requested_ms = (has_leases && has_writes).then_some(request.sent_ms);
        // A confirmation is not late because this node was too busy to read it.
        let stalled_ms = facts.ticks.woke_ms().max(self.review.script_ms);
        let patience = (facts.settings().heartbeat_ms(), stalled_ms);
        if tenure.leases.note_confirmation((node, drain), requested_ms, patience, now.mono_ms) {
            tenure.probe_now();
        }
    }

    /// Tells the waiting clients which commands a majority has confirmed. If another probe is due,
    /// returns the number of clients that wait for it. The caller then drains the store, and calls
    /// [`Leadership::send_probes`].
    pub(crate) fn take_due_probe(
        &mut self,
        keyspace: &Keyspace,
        facts: Facts,
        now: Now,
    ) -> Option<u64> {
        self.count_confirmations(keyspace, facts, now);
        let confirmations = &self.role.confirmations;
        let waiting = confirmations.waiting();
        let is_probing = |it: &&Tenure| it.is_established() && self.sends_probes();
        let Some(tenure) = self.quorum.tenure.as_ref().filter(is_probing) else {
            if waiting > 0 {
                // Without an established tenure, each command has its outcome already. A client may
                // still wait because it took its ticket, a drain's number, after the tenure ended.
                confirmations.take_requests();
                confirmations.confirm(facts.logs.progress.ticket());
            }
            return None;
        };
        let is_due = tenure.is_probe_due(waiting, facts.settings().tick_ms, now.mono_ms)
            && !facts.logs.is_under_back_pressure();
        self.quorum.probe_ms = tenure.waits_for_clients_until_ms(now.mono_ms);
        is_due.then(|| {
            confirmations.wake_at_count(u64::MAX);
            confirmations.take_requests()
        })
    }

    /// Asks the followers to confirm the drain that has just ended, for which `clients` wait.
    pub(crate) fn send_probes(
        &mut self,
        keyspace: &Keyspace,
        clients: u64,
        facts: Facts,
        now: Now,
    ) -> Effects {
        let mut effects = Effects::default();
        keyspace.extend_stamp_limit(now.wall_ms.get(), || now.mono_ms.get());
        let Quorum { tenure: Some(tenure), voters, has_copied_key, .. } = &mut self.quorum else {
            return effects;
        };
        if facts.moves.one_way().is_some_and(|it| it.has_fetched())
            && facts.view.slot_map().is_moving_to(&facts.settings().group)
            && std::mem::take(has_copied_key)
        {
            tenure.note_merged(facts.versions().may(), facts.settings().syncs_before_sending);
            effects.push(Effect::ForeignWritesShown);
        }
        let state = ProbeFacts {
            drain: facts.logs.progress.begun(),
            seq: facts.logs.last_batch(),
            clients,
            clock_ms: stamp_clock_ms(keyspace, now),
            stamp_ms: keyspace.last_stamp().time(),
            voters,
            now_ms: now.mono_ms,
        };
        for (node, probe) in tenure.probe(&state, |node| facts.peers.get(&node)?.outgoing_id()) {
            let frame = Packet::Quorum(QuorumMessage::Probe(Box::new(probe))).to_frame();
            effects.push(PeerEffect::SendAfterBatches(node, frame));
        }
        self.quorum.stored_by = tenure.stored_by();
        effects.push(Effect::WakeSoon);
        self.count_confirmations(keyspace, facts, now);
        let tenure = self.quorum.tenure.as_ref();
        self.quorum.probe_ms = tenure.and_then(|it| it.waits_for_clients_until_ms(now.mono_ms));
        effects
    }

    /// The peers that were sent the last probe.
    pub(crate) fn last_probed(&self) -> impl Iterator<Item = NodeId> {
        self.quorum.tenure.iter().flat_map(Tenure::last_probed)
    }

    fn count_confirmations(&mut self, keyspace: &Keyspace, facts: Facts, now: Now) {
        let Quorum { tenure: Some(tenure), voters, .. } = &mut self.quorum else { return };
        let (confirmations, was_confirmed) = (&self.role.confirmations, tenure.confirmed() > 0);
        let is_step_done =
            tenure.count(facts.logs.stored_drain(), confirmations.waiting(), now.mono_ms);
        let has_quorum = tenure.needs_majority();
        if has_quorum && !was_confirmed && tenure.confirmed() > 0 {
            tracing::info!("This node is the primary of its group");
            voters.lacks_writes = false;
        }
        confirmations.confirm(tenure.shown());
        self.role.extend_read_lease(tenure.read_lease_end_ms());
        let (clients, is_over) = (
            tenure.clients_for_probe(facts.settings().tick_ms, now.mono_ms),
            tenure.is_handed_over(),
        );
        confirmations.wake_at_count(if is_over { 1 } else { clients });
        let (end_ms, cap_ms) =
            (tenure.lease_end_ms(), tenure.ceiling_ms().saturating_sub(CEILING_MARGIN_MS));
        if !has_quorum {
            // Each tick extends the lease of such a tenure, and its stamps have no ceiling.
            self.serve_keys(keyspace);
        } else if now.mono_ms < end_ms && keyspace.last_stamp().time() <= cap_ms {
            keyspace.cap_stamps(cap_ms.get());
            self.serve_keys(keyspace);
            self.role.set_lease(end_ms);
        } else {
            self.stop_commands(keyspace);
        }
        if is_over {
            self.role.confirmations.confirm(facts.logs.progress.ticket());
            self.quorum.tenure = None;
        }
        if is_over || is_step_done {
            self.review_soon(now);
        }
    }

    /// Tells the store that this node serves its keys, if its tenure is established.
    pub(super) fn serve_keys(&self, keyspace: &Keyspace) {
        if let Some(tenure) = self.quorum.tenure.as_ref().filter(|it| it.is_established()) {
            let (first_stamp, is_in_doubt) = (tenure.first_stamp, !tenure.has_fetched_all);
            let served =
                ServedTenure { first_stamp, is_in_doubt, has_quorum: tenure.needs_majority() };
            keyspace.quorum_keys.serve(&self.levels, served);
        }
    }

    /// Advances this node's stamps past a `stamp` of another node. If that takes them within
    /// `CEILING_MARGIN_MS` of the confirmed ceiling or beyond it, commands stop until a majority
    /// has confirmed a higher ceiling (Q4).
    #[inline]
    pub(crate) fn observe(&mut self, keyspace: &Keyspace, stamp: Stamp) -> Effects {
        let mut effects = Effects::default();
        if let Some(tenure) = self.quorum.majority_tenure_mut()
            && stamp.time() + CEILING_MARGIN_MS > tenure.ceiling_ms()
            && self.role.is_held()
        {
            tenure.probe_now();
            self.stop_commands(keyspace);
            effects.push(Effect::WakeSoon);
        }
        keyspace.observe(stamp);
        effects
    }

    /// Records that a peer's frame was merged. If the frame has changed keys that are not local,
    /// this primary's replies may show those writes. So the next probe asks the followers to have
    /// them, too (Q3). `may` returns the upper bound of the frame's states.
    #[inline]
    pub(crate) fn note_merged(
        &mut self,
        merged: &MergedFrame,
        may: impl FnOnce() -> VersionVector,
        facts: Facts,
    ) -> Effects {
        let mut effects = Effects::default();
        self.quorum.has_copied_key |= merged.has_copied_quorum_key;
        if merged.has_changed_served_key
            && let Some(tenure) = &mut self.quorum.tenure
            && !is_planted!(ForeignWritesUnconfirmed)
        {
            // Only the keys of `primary-prefix` have no other writers. The counts of a follower are
            // on its own disk already, and reach the new group of a moving slot in its own batches.
            let is_late_write = merged.has_changed_primary_key && tenure.needs_majority();
            tenure.note_merged(&may(), is_late_write && facts.settings().syncs_before_sending);
            effects.0.extend(is_late_write.then_some(Effect::ForeignWritesShown));
        }
        effects
    }
}

/// Returns the first stamp above another node's ceiling. A ceiling that is more than
/// `CEILING_AHEAD_MS_MAX` ahead of this node is lowered to that distance. Otherwise one wrong clock
/// would take the stamps of all later primaries into the future.
pub(super) fn stamp_above(ceiling_ms: UnixMs, keyspace: &Keyspace, now: Now) -> Stamp {
    let here_ms = stamp_clock_ms(keyspace, now).max(keyspace.last_stamp().time());
    Stamp::at(ceiling_ms.min(here_ms + CEILING_AHEAD_MS_MAX) + 1)
}

/// The time that a new stamp is based on. It is the wall clock, unless the peers' clocks or the
/// confirmed ceiling limit stamps to an earlier time.
pub(crate) fn stamp_clock_ms(keyspace: &Keyspace, now: Now) -> UnixMs {
    UnixMs::new(keyspace.stamp_ms(now.wall_ms.get()))
}
