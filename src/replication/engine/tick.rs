//! Does what time has made due. Once a second a tick also does the *housekeeping* of each part.

use super::ReplicationEngine;
use crate::caller::Now;
use crate::membership::Restart;
use crate::peers::{PeerState, Source};
use crate::ticks::HOUSEKEEPING_MS;
use headcount_base::{MonoMs, NodeId};
use headcount_store::{DrainExtent, Keyspace};
use std::borrow::Cow;

impl ReplicationEngine {
    /// Does everything that is due. Each step needs the results of the steps before it.
    pub fn tick(&mut self, keyspace: &Keyspace, now: Now) {
        self.begin_tick(keyspace, DrainExtent::Whole, now);
        // No batch may be written before this node knows its incarnation and epoch (R1).
        self.advance_membership(keyspace, now);
        self.exchange_batches(keyspace, now);
        // Members confirm a deletion by reporting its batch, so this step follows the drain (R3).
        self.advance_garbage(keyspace, now);
        // An anti-entropy round compares digests, which must leave out the garbage just listed.
        self.advance_catching_up(keyspace, now);
        self.advance_moves(keyspace, now);
        // Leadership needs both results: only a node that has caught up can be the primary, and a
        // primary releases the slots that a move hands over.
        self.advance_leadership(keyspace, now);
        // The recorder is chosen from the roster.
        self.advance_recorder(keyspace, now);
        self.advance_synced(keyspace, now);
        // A version report covers all that the other steps have done (R2).
        self.end_tick(keyspace, now);
    }

    /// Replaces [`ReplicationEngine::tick`] while a script runs. It takes only the steps that need
    /// none of the keys which the script holds. So this node keeps sending heartbeats during a long
    /// script.
    pub fn tick_beside_script(&mut self, keyspace: &Keyspace, now: Now) {
        self.begin_tick(keyspace, DrainExtent::BesideScript, now);
        let effects = self.membership.advance_detector(false, now);
        self.carry_out(effects);
        self.peers.close_silent(now);
        self.flush(keyspace, DrainExtent::BesideScript, now);
        self.leadership.review_service(facts!(self), now);
        self.leadership.note_script(now);
        self.end_tick(keyspace, now);
        self.ticks.plan(now.mono_ms, self.membership.settings());
    }

    /// Does what comes first in each tick. `extent` says whether the tick can lock all keys, or
    /// runs beside a script.
    ///
    /// A late tick means that this node was stalled, perhaps by a merge. The messages that its
    /// peers have sent meanwhile are still unread, so the stall must not count as their silence.
    fn begin_tick(&mut self, keyspace: &Keyspace, extent: DrainExtent, now: Now) {
        let settings = self.membership.settings();
        self.leadership.begin_tick(self.ticks.long_stall(settings.lease_ms(), now), now);
        self.catching_up.set_patient(self.leadership.wants_primary());
        if self.ticks.begin(now) {
            self.catching_up.wait_longer(now);
        }
        self.peers.begin_tick(settings, self.ticks.woke_ms());
        self.peers.follow_place(&self.leadership.notices.latest().place);
        let has_writes = keyspace.has_dirty() || self.logs.outbound.open_batch().is_some();
        if has_writes || self.ticks.was_signalled {
            self.ticks.pace_drain(settings.tick_ms, now.mono_ms);
        }
        if extent == DrainExtent::Whole {
            self.ticks.begin_housekeeping(now);
            // Stamps may run this far ahead of the peers' clocks. The limit is renewed only in a
            // tick, so it includes the longest pause between two ticks.
            let limit_ms = settings.clock_slack_ms() + settings.longest_tick_pause_ms();
            self.peers.limit_stamps(keyspace, limit_ms, now);
            keyspace.set_stamps_deadlines(self.peers.count() > 0);
        }
    }

    fn advance_membership(&mut self, keyspace: &Keyspace, now: Now) {
        let facts = facts!(self);
        let is_fetched = |(_, it): &(NodeId, &PeerState)| {
            !it.origins.is_empty() && it.is_up() && facts.has_data_of(it)
        };
        for node in Vec::from_iter(facts.group().filter(is_fetched).map(|(node, _)| node)) {
            self.peers
                .with(node, |it| self.membership.note_fetched(&std::mem::take(&mut it.origins)));
        }
        loop {
            let data = (keyspace, self.leadership.needs_quorum());
            let (restart, effects) =
                self.membership.next_restart(data, (&self.peers, &self.logs), now);
            self.carry_out(effects);
            let Some(restart) = restart else { break };
            self.restart(keyspace, restart, now);
        }
        let (known, awaits_data) = ((&self.peers, &self.logs), self.catching_up.awaits_data());
        let mut effects = self.membership.settle_epoch(keyspace, known, awaits_data, now);
        let is_heartbeat = self.ticks.is_heartbeat_due(self.settings().heartbeat_ms(), now);
        effects.append(self.membership.advance_detector(is_heartbeat, now));
        self.carry_out(effects);
        self.peers.close_silent(now);
        if self.ticks.is_housekeeping() {
            let retires = self.garbage.retires_epochs(facts!(self), now);
            self.membership.review_epochs(&self.peers, &self.logs, retires);
            let effects = self.membership.remove_missing(&self.peers, now);
            self.carry_out(effects);
        }
        self.membership.review_electorate(&self.peers, now);
    }

    /// Tells all parts that this node gives up its data, or continues as a new incarnation.
    fn restart(&mut self, keyspace: &Keyspace, restart: Restart, now: Now) {
        let is_reset = restart == Restart::FromScratch { is_reset: true };
        self.logs.close_batch(self.membership.cluster(&self.peers));
        self.catching_up.stop_serving(now);
        let effects = self.garbage.give_up_fences();
        self.carry_out(effects);
        match is_reset {
            true => self.leadership.reset(keyspace, facts!(self)),
            false => self.leadership.note_old_data(keyspace, facts!(self)),
        }
        if let Restart::Renew(_) | Restart::GiveUp = restart {
            self.peers.hang_up_all("this node's data is old");
        }
        match restart {
            Restart::GiveUp => {}
            Restart::Renew(next) => {
                let known = (&self.peers, &self.logs);
                let (slot_map, effects) = self.membership.renew(next, known, &mut self.rng);
                self.carry_out(effects);
                self.peers.values_mut().for_each(|peer| peer.sync.set_acquainted(false));
                self.learn_slot_map(keyspace, &slot_map);
            }
            Restart::FromScratch { .. } => {
                self.membership.start_from_scratch(keyspace, &mut self.rng, now);
                keyspace.sent_strings.clear();
                self.logs.start_from_scratch();
                self.garbage.start_from_scratch();
                self.peers.start_from_scratch();
                self.moves
                    .restart_step(self.membership.slot_map(), &self.membership.settings().group);
                self.ticks.stalls.set_addresses(Vec::new());
                self.ticks.put_off_housekeeping(now);
                self.catching_up.release();
                let state = self.replica_state();
                self.logs.journal.iter_mut().for_each(|it| it.start_from_scratch(state.clone()));
                match is_reset {
                    true => self.peers.remove_addresses(),
                    false => self.catching_up.note_new(),
                }
            }
        }
    }

    fn advance_garbage(&mut self, keyspace: &Keyspace, now: Now) {
        let mut effects = self.garbage.check_side(facts!(self), now);
        if self.ticks.is_housekeeping() {
            let up = self.peers.values().filter(|peer| peer.is_up());
            let me = self.membership.identity().replica();
            let active: Vec<_> = up.filter_map(PeerState::replica).chain([me]).collect();
            self.logs.versions.settle(&active);
            let known = (facts!(self), &mut self.rng);
            effects.append(self.garbage.review_writers(keyspace, active, known, now));
            effects.append(self.garbage.begin_closing(keyspace, facts!(self), now));
            self.moves.check_for_foreign_keys(keyspace);
        }
        self.carry_out(effects);
        if let Some(budget) = self.garbage.listing_step(facts!(self)) {
            self.close_gc_cycle(keyspace, budget, now);
        }
        if let Some(effects) = self.garbage.collect(keyspace, facts!(self), now) {
            self.carry_out(effects);
            let collected = (&self.garbage.record().all(), self.garbage.fenced_off());
            self.membership.review_confirmed(collected, &self.peers, &self.logs);
        }
        if self.ticks.is_housekeeping() {
            let cluster = self.membership.cluster(&self.peers);
            self.logs.trim(cluster, self.garbage.fenced_off(), keyspace, now);
            self.logs.discard_confirmed_merges(cluster);
            keyspace.sent_strings.drop_unused(now.wall_ms.get());
            let effects = self.garbage.review_absence(keyspace, facts!(self), &mut self.rng, now);
            self.carry_out(effects);
        }
        let (needs_batch, effects) = self.garbage.build_fence(keyspace, facts!(self), now);
        if needs_batch {
            let cluster = self.membership.cluster(&self.peers);
            self.logs.append_empty_batch(cluster, keyspace, self.moves.division(), now);
        }
        self.carry_out(effects);
        if self.garbage.advance_folding(keyspace, facts!(self), now) {
            self.drain(keyspace, now);
            self.garbage.note_proposals_drained(facts!(self));
        }
    }

    fn advance_catching_up(&mut self, keyspace: &Keyspace, now: Now) {
        let is_housekeeping = self.ticks.is_housekeeping();
        if is_housekeeping {
            self.peers.values_mut().for_each(|it| it.note_caught_up(self.logs.versions.holds()));
            let effects = self.catching_up.close_ended_gaps(facts!(self), now);
            self.carry_out(effects);
            if self.peers.give_up_stalled_rounds(self.ticks.woke_ms(), now) {
                self.catching_up.note_stalled_round();
            }
            let effects = self.garbage.review_second_round(facts!(self), now);
            self.carry_out(effects);
        }
        let (holds, is_serving) = (self.logs.versions.holds(), self.catching_up.is_serving());
        let mut settings = Cow::Borrowed(self.membership.settings());
        let is_in_my_group = |node| self.membership.view().is_in_my_group(node);
        if is_housekeeping && !self.peers.has_rounds(is_serving) {
            if !self.garbage.fenced_off().is_empty() {
                // A scrub is a periodic round without a known gap. While a fence is active, each
                // scrub would send all the garbage that waits for the absent members.
                settings.to_mut().scrub_interval_ms = u64::MAX;
            }
            self.peers.plan_round(holds, is_in_my_group, &settings, (HOUSEKEEPING_MS, now));
        }
        // A node that is loading keeps clients waiting, so it plans rounds in every tick.
        if !is_serving && !self.peers.has_rounds(is_serving) {
            self.peers.plan_round(holds, is_in_my_group, &settings, (0, now));
        }
        if is_housekeeping {
            self.catching_up.review_missed_writes(keyspace, facts!(self), now);
        }
        let source = self.peers.choose_source((settings.node, !is_serving), is_in_my_group, now);
        self.leadership.notices.set_fetching(source == Source::Afar);
        self.catching_up.note_source(source, now);
        self.peers.begin_round(holds, is_in_my_group, (is_serving, settings.page), now);
        self.catching_up.review(facts!(self), now);
        self.catching_up.review_empty_start(self.garbage.record(), facts!(self), now);
    }

    fn advance_leadership(&mut self, keyspace: &Keyspace, now: Now) {
        self.leadership.review_service(facts!(self), now);
        if self.leadership.take_due_review(facts!(self), now) {
            self.review_roles(keyspace, now);
        }
        let effects = self.leadership.send_releases(keyspace, facts!(self), now);
        self.carry_out(effects);
        self.probe(keyspace, now);
        let effects = self.leadership.confirm_probes(facts!(self), now);
        self.carry_out(effects);
    }

    /// Chooses the primary, and votes for it.
    fn review_roles(&mut self, keyspace: &Keyspace, now: Now) {
        let silence_ms = |away_ms| self.ticks.silence_ms(away_ms, now);
        self.peers.review_contacts(self.membership.settings().failover_ms(), silence_ms, now);
        let is_partial = self.catching_up.is_partial(facts!(self));
        self.leadership.note_data(self.catching_up.is_old(), is_partial);
        let effects = self.leadership.review(keyspace, facts!(self), &mut self.rng, now);
        self.carry_out(effects);
        let (has_to_vote, effects) = self.leadership.review_vote(facts!(self), &mut self.rng);
        self.carry_out(effects);
        if has_to_vote {
            keyspace.await_commands();
            self.drain(keyspace, now);
            self.carry_out(self.leadership.send_vote(keyspace, facts!(self), now));
        }
    }

    /// Sends a *probe* if one is due: the primary asks its followers to confirm its latest
    /// writes, and to send their counts. Clients ask for a probe with
    /// [`Confirmations::request`](crate::Confirmations::request).
    ///
    /// Returns the peers that were probed. The caller has to send their frames now, while the
    /// frames for other peers can wait for the next tick. No script may run.
    pub fn probe(&mut self, keyspace: &Keyspace, now: Now) -> Vec<NodeId> {
        let (is_newly_established, effects) =
            self.leadership.establish(keyspace, facts!(self), now);
        self.carry_out(effects);
        if is_newly_established {
            self.review_roles(keyspace, now);
        }
        let Some(clients) = self.leadership.take_due_probe(keyspace, facts!(self), now) else {
            return Vec::new();
        };
        self.drain(keyspace, now);
        let effects = self.leadership.send_probes(keyspace, clients, facts!(self), now);
        self.carry_out(effects);
        self.leadership.last_probed().collect()
    }

    fn advance_synced(&mut self, keyspace: &Keyspace, now: Now) {
        if !self.synced.is_busy() && !self.ticks.is_housekeeping() {
            return;
        }
        self.synced.review_hand_overs(facts!(self));
        if self.synced.has_to_answer(facts!(self)) {
            self.drain(keyspace, now);
            let effects = self.synced.answer(facts!(self));
            self.carry_out(effects);
        }
        let facts = facts!(self);
        let age_ms = |peer: &PeerState| self.catching_up.data_age_of(facts, peer, now);
        let effects = self.synced.advance(age_ms, facts, now);
        self.carry_out(effects);
    }

    /// Tells the peers and this node's commands what has changed, and plans the next tick.
    fn end_tick(&mut self, keyspace: &Keyspace, now: Now) {
        let effects = self.leadership.end_tick(facts!(self), now);
        self.carry_out(effects);
        if self.ticks.is_housekeeping() {
            self.garbage.review_rest(keyspace, facts!(self));
            let (report, view) = (self.version_report(), self.membership.view());
            self.peers.report_regularly(report, |node| view.is_in_my_group(node), now);
            self.peers.send_claims(keyspace, |node| view.is_in_my_group(node));
            self.peers.warn_of_clocks(self.membership.settings().clock_warning_ms);
            debug_assert!(view.others().map(|it| it.node).eq(self.peers.nodes()), "other peers");
        }
        self.send_acks(now);
        self.logs.publish_confirmed(self.membership.cluster(&self.peers));
        self.garbage.publish_members(self.catching_up.survivors(facts!(self)), facts!(self));

        // The caller decides how long the writes wait that clients have made during this tick.
        let is_signalled = self.ticks.follows_write_signal && keyspace.written.is_raised();
        let is_busy = !self.catching_up.is_serving()
            || self.garbage.is_busy()
            || self.synced.is_busy()
            || self.moves.is_busy(self.membership.slot_map())
            || self.peers.has_rounds(true)
            || self.peers.holds_messages()
            || self.logs.is_under_back_pressure()
            || self.logs.outbound.batch_log().is_freeing()
            || keyspace.is_flushing()
            || keyspace.has_dirty() && !is_signalled;
        let deadline_ms = || {
            let of_parts = [self.membership.deadline_ms(), self.leadership.deadline_ms()];
            let all = of_parts
                .into_iter()
                .chain(self.recorder.due_ms())
                .chain([self.peers.deadline_ms()]);
            all.fold(now.mono_ms + self.settings().longest_tick_pause_ms(), MonoMs::min)
        };
        let deadline_ms = if is_busy { MonoMs::ZERO } else { deadline_ms() };
        self.ticks.follows_drains = is_busy || !self.recorder.is_idle(keyspace);
        self.peers.end_tick();
        self.ticks.plan(deadline_ms, self.membership.settings());
    }
}
