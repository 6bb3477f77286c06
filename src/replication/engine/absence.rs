//! Connects the rules for absent members (R9) with the other parts of the engine.

use super::ReplicationEngine;
use crate::absence::{FenceChange, FenceFacts, HeldGarbage, Presence, Side, budget_bytes};
use crate::anti_entropy::SecondRound;
use crate::caller::Now;
use crate::journal::Journal;
use crate::peers::PeerState;
use crate::status::GarbageStatus;
use crate::versions::VersionReports;
use crate::wire::message::{SideReport, VersionReport};
use crate::wire::{Greeting, Packet, vector};
use headcount_base::{NodeId, is_planted};
use headcount_store::Keyspace;
use rand::RngExt;

/// A connected member lags if garbage has waited this long for it.
const LAGGING_MS: u64 = 5_000;

impl ReplicationEngine {
    /// Measures what waits for other members, and acts if that is too much.
    pub(super) fn review_absence(&mut self, keyspace: &Keyspace, now: Now) {
        let away = self.review_members(now);
        let waits_long = self.collector.since_ms().is_some_and(|it| now.mono_ms >= it + LAGGING_MS);
        if keyspace.has_peers() && (waits_long || !self.absence.awaited.is_empty()) {
            self.absence.garbage.measure(keyspace, self.absence.stored.heap_bytes(), now);
        } else {
            self.absence.garbage = HeldGarbage::default();
        }
        let (bytes, memory) = (self.absence.garbage.bytes(), keyspace.memory.get());
        let budget = budget_bytes(self.settings(), memory);
        self.absence.is_over_budget = bytes > budget || self.sides_of_peers().next().is_some();
        let awaited = self.absence.awaited.iter().copied().filter(|_| bytes > budget);
        self.gate.published().set_garbage_waits_for(awaited.collect());
        // A smaller side needs a new fence, which makes all names old. So a node of the side that
        // loses its connections gets a budget of its own.
        let is_needed = match &mut self.absence.side {
            Some(side) if side.absent == away => {
                side.connected_bytes = bytes;
                false
            }
            side => {
                bytes > budget.saturating_add(side.as_ref().map_or(0, |it| it.connected_bytes))
                    || self.sides_of_peers().any(|side| side.absent == away)
                    || self.absence.stored.records().any(|fence| fence.absent == away)
            }
        };
        if is_needed && !away.is_empty() && self.may_have_side(now) {
            self.end_side();
            self.absence.side = Some(Side::new(self.view.hash(), away, self.rng.random(), bytes));
        }
    }

    /// Finds the members for which garbage waits. Returns those without a connection.
    fn review_members(&mut self, now: Now) -> Vec<NodeId> {
        self.absence.visits.advance(|node| self.view.is_member(node));
        let (mut away, mut awaited) = (Vec::new(), Vec::new());
        for node in self.view.others().map(|entry| entry.node) {
            let since_ms = self.collector.since_ms().unwrap_or(now.mono_ms);
            let presence = match self.peers.get(&node).is_some_and(PeerState::is_connected) {
                false => Presence::Away,
                true if self.lags(node, LAGGING_MS, now) => Presence::Lagging,
                true if Some(since_ms) > self.absence.visits.began_ms(node) => Presence::Collected,
                true => Presence::UpToDate,
            };
            let is_away = self.absence.visits.note(node, presence);
            away.extend(is_away.then_some(node));
            if is_away || matches!(presence, Presence::Away | Presence::Lagging) {
                awaited.push(node);
            }
        }
        self.absence.awaited = awaited;
        away
    }

    /// Whether garbage has waited this long for a member to confirm writes of running nodes.
    fn lags(&self, node: NodeId, for_ms: u64, now: Now) -> bool {
        let oldest = self.collector.oldest_unconfirmed();
        oldest.filter(|(since_ms, _)| now.mono_ms >= *since_ms + for_ms).is_some_and(|(_, may)| {
            let Some(report) = self.reports().of(node) else { return true };
            let mut lacked = may.exceeding(&report.holds).map(|(batch_log, _)| batch_log);
            lacked.any(|batch_log| batch_log == self.me() || self.peers.arrives(batch_log))
        })
    }

    fn sides_of_peers(&self) -> impl Iterator<Item = &SideReport> {
        let connected = self.peers.values().filter(|peer| peer.has_reported_on_connection());
        connected.filter_map(|peer| peer.version_report()?.report.side.as_deref())
    }

    /// Whether data can reach this node only from its clients and its connected peers.
    fn may_have_side(&self, now: Now) -> bool {
        !self.identity.is_asking() && !self.collector.record().is_merging(now)
    }

    /// Ends the side or its fence if they no longer hold. Call this before relying on either.
    pub(super) fn check_side(&mut self, now: Now) {
        let Some(side) = &self.absence.side else { return };
        if side.view != self.view.hash() || !self.may_have_side(now) {
            return self.end_side();
        }
        let ReplicationEngine { identity, versions, view, peers, absence, .. } = self;
        if let Some(side) = &mut absence.side {
            let fence = side.fence();
            side.check_fence(VersionReports { identity, versions, view, peers });
            if side.fence() != fence {
                self.end_fence();
            }
        }
    }

    /// Takes the next step in building the fence of this node's side.
    pub(super) fn build_fence(&mut self, keyspace: &Keyspace, now: Now) {
        let ReplicationEngine { identity, versions, view, peers, absence, moves, .. } = self;
        let Some(side) = &mut absence.side else { return };
        let (reports, page) =
            (VersionReports { identity, versions, view, peers }, identity.settings().page);
        let slots = moves.division().map(|division| division.kept());
        let facts = FenceFacts { reports, stored: &absence.stored, slots };
        match side.build_fence(keyspace, facts, 8 * page.budget().members, now) {
            Some(FenceChange::Begun) => {
                let others: Vec<NodeId> = side.others(reports).collect();
                others.into_iter().for_each(|node| peers.compare_after(node, now));
            }
            Some(FenceChange::Fetched) => {
                self.append_empty_batch(keyspace, now);
                self.persist_all();
                self.ticks.wake_soon();
            }
            Some(FenceChange::Asking(node, question)) => {
                let frame = Packet::OldNames(question).to_frame();
                peers.get_mut(&node).into_iter().for_each(|peer| peer.send_if_room(frame.clone()));
            }
            Some(FenceChange::Built(record, names)) => {
                let absent: Vec<_> = side.absent.iter().map(|node| format!("{node:08x}")).collect();
                tracing::info!(
                    "Too much deleted and expired data waits for {} (cluster-garbage-budget). \
                     Nothing waits of keys and members that are created during the absence",
                    absent.join(", ")
                );
                absence.stored.store(record, names.clone());
                self.collector.begin_fence(names, versions.may(), now);
                self.journal.iter_mut().for_each(Journal::withdraw_stable);
            }
            None => {}
        }
    }

    /// Ends the side before any data goes to or comes from one of its absent members.
    #[inline]
    pub(super) fn end_side_without(&mut self, node: NodeId) {
        if self.absence.side.as_ref().is_some_and(|side| side.absent.contains(&node))
            && !is_planted!(FenceOutlivesContact)
        {
            self.end_side();
        }
    }

    pub(super) fn end_side(&mut self) {
        if self.absence.has_fence() {
            self.end_fence();
        }
        self.absence.side = None;
    }

    fn end_fence(&mut self) {
        self.collector.end_fence();
        self.journal.iter_mut().for_each(Journal::withdraw_stable);
        self.absence.ended_fences += 1;
        self.second_round = SecondRound::AfterFirstRounds;
        self.ticks.wake_soon();
        // By R4, the absent members must not get batches with data that was collected without them.
        let last = self.outbound.batch_log().last();
        self.outbound.note_sent(last);
        for node in self.absence.side.iter().flat_map(|side| &side.absent) {
            self.peers.get_mut(node).into_iter().for_each(|peer| peer.note_joined(last));
        }
    }

    /// Whether garbage is being collected without a member.
    pub(super) fn is_fenced_off(&self, node: NodeId) -> bool {
        self.absence
            .side
            .as_ref()
            .is_some_and(|it| it.fence().is_some() && it.absent.contains(&node))
    }

    /// Treats a peer that may have collected garbage without this node like one that it has just
    /// met. Call this before the report replaces the previous one.
    pub(super) fn note_ended_fences(&mut self, node: NodeId, report: &VersionReport) {
        let before = self.reports().of(node).map(|it| it.ended_fences);
        let has_ended = before.unwrap_or(0) != report.ended_fences;
        if has_ended {
            self.second_round = SecondRound::AfterFirstRounds;
        }
        if has_ended
            || before.is_none() && !vector::covers(self.versions.holds(), &report.collected)
        {
            self.collector.record().learn(&report.collected);
        }
    }

    /// Records that data is about to be exchanged with a peer.
    pub(super) fn note_visit(&mut self, node: NodeId, now: Now) {
        self.absence.stored.note_contact(node);
        if let Some(peer) = self.peers.get(&node) {
            self.absence.visits.note_contact(node, (peer.address(), peer.boot_id()), now);
        }
    }

    /// Whether a peer on probation has to stay out. A minority needs every node that it can get,
    /// unless one failed visit could fill its memory.
    pub(super) fn keeps_out(&mut self, peer: &Greeting) -> bool {
        let here = 1 + self.peers.values().filter(|peer| peer.is_up()).count();
        let is_outside = self.is_fenced_off(peer.node) || !self.view.is_member(peer.node);
        let is_wary = is_outside && self.absence.has_fence() && self.absence.garbage.is_tight();
        (is_wary || self.absence.is_over_budget && 2 * here >= self.view.members().count())
            && self.absence.visits.keeps_out(peer, is_wary)
    }

    pub(super) fn garbage_status(&self) -> GarbageStatus {
        let awaited = self.absence.awaited.iter().copied().filter(|it| self.view.is_member(*it));
        let awaited: Vec<NodeId> = awaited.collect();
        GarbageStatus {
            bytes: self.absence.garbage.bytes(),
            is_over_budget: self.absence.is_over_budget,
            is_bounded: !awaited.is_empty() && awaited.iter().all(|it| self.is_fenced_off(*it)),
            full_in_ms: self.absence.garbage.full_in_ms(),
            kept_out: self.absence.visits.kept_out().collect(),
            awaited,
        }
    }
}
