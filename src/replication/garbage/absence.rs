//! Measures the garbage that waits for absent members, and decides when to collect without them
//! (R9).
//!
//! Once the garbage exceeds its budget, this node and its connected peers form a *side*: a set of
//! members that have all stopped exchanging data with the others. The side then builds a *fence*
//! (see `fences`), after which it collects the garbage of newly created keys and members on its
//! own.

use super::Garbage;
use crate::absence::{HeldGarbage, Presence, Side, budget_bytes};
use crate::caller::Now;
use crate::effects::{Effect, Effects};
use crate::facts::Facts;
use crate::peers::PeerState;
use crate::status::GarbageStatus;
use crate::wire::Greeting;
use crate::wire::message::SideReport;
use headcount_base::NodeId;
use headcount_store::Keyspace;
use rand::RngExt;
use rand::rngs::SmallRng;

/// A connected member lags if garbage has waited this long for it.
const LAGGING_MS: u64 = 5_000;

impl Garbage {
    /// Measures what waits for other members, and forms a side if that is too much.
    pub(crate) fn review_absence(
        &mut self,
        keyspace: &Keyspace,
        facts: Facts,
        rng: &mut SmallRng,
        now: Now,
    ) -> Effects {
        let (mut effects, away) = (Effects::default(), self.review_members(facts, now));
        let waits_long = self.collector.since_ms().is_some_and(|it| now.mono_ms >= it + LAGGING_MS);
        if keyspace.has_peers() && (waits_long || !self.absence.awaited.is_empty()) {
            self.absence.garbage.measure(keyspace, self.absence.stored.heap_bytes(), now);
        } else {
            self.absence.garbage = HeldGarbage::default();
        }
        let bytes = self.absence.garbage.bytes();
        let budget = budget_bytes(facts.settings(), keyspace.memory.get());
        self.absence.is_over_budget = bytes > budget || sides_of_peers(facts).next().is_some();
        let awaited = self.absence.awaited.iter().copied().filter(|_| bytes > budget);
        effects.push(Effect::GarbageWaitsFor(awaited.collect()));
        // If a node of the side goes away, the rest need a new fence, and all garbage so far would
        // have to wait for that node. So they form the smaller side only after the garbage has
        // grown by another budget. They also form a side that a peer announces, or whose fence is
        // stored.
        let is_needed = match &mut self.absence.side {
            Some(side) if side.absent == away => {
                side.connected_bytes = bytes;
                false
            }
            side => {
                bytes > budget.saturating_add(side.as_ref().map_or(0, |it| it.connected_bytes))
                    || sides_of_peers(facts).any(|side| side.absent == away)
                    || self.absence.stored.records().any(|fence| fence.absent == away)
            }
        };
        if is_needed && !away.is_empty() && self.may_have_side(facts, now) {
            effects.append(self.end_side());
            self.absence.side = Some(Side::new(facts.view.hash(), away, rng.random(), bytes));
        }
        effects
    }

    /// Finds the members for which garbage waits. Returns those that count as absent.
    fn review_members(&mut self, facts: Facts, now: Now) -> Vec<NodeId> {
        self.absence.visits.advance(|node| facts.view.is_member(node));
        let (mut away, mut awaited) = (Vec::new(), Vec::new());
        for node in facts.view.others().map(|entry| entry.node) {
            let since_ms = self.collector.since_ms().unwrap_or(now.mono_ms);
            let presence = match facts.peers.get(&node).is_some_and(PeerState::is_connected) {
                false => Presence::Away,
                true if self.lags(node, facts, now) => Presence::Lagging,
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

    /// Whether the oldest garbage has waited at least `LAGGING_MS` for this member's confirmation.
    /// A batch that the member lacks counts only if its writer is this node or a connected peer.
    fn lags(&self, node: NodeId, facts: Facts, now: Now) -> bool {
        let oldest = self.collector.oldest_unconfirmed();
        let overdue = oldest.filter(|(since_ms, _)| now.mono_ms >= *since_ms + LAGGING_MS);
        overdue.is_some_and(|(_, may)| {
            let Some(report) = facts.reports().of(node) else { return true };
            let mut lacked = may.exceeding(&report.holds).map(|(batch_log, _)| batch_log);
            lacked.any(|batch_log| batch_log == facts.me() || facts.peers.arrives(batch_log))
        })
    }

    /// Whether this node may be on a side. It may not while it is still choosing its epoch. Nor may
    /// it while it merges a backup, because absent members may know the keys in that backup.
    pub(super) fn may_have_side(&self, facts: Facts, now: Now) -> bool {
        !facts.identity.is_asking() && !self.record().is_merging(now)
    }

    /// What this node's version report says of its side, if it is on one.
    pub(crate) fn side_report(&self) -> Option<SideReport> {
        self.absence.side.as_ref().map(Side::report)
    }

    /// Records that data is about to be exchanged with a peer.
    pub(crate) fn note_visit(&mut self, node: NodeId, facts: Facts, now: Now) {
        self.absence.stored.note_contact(node);
        if let Some(peer) = facts.peers.get(&node) {
            self.absence.visits.note_contact(node, (peer.address(), peer.boot_id()), now);
        }
    }

    /// Whether to refuse a peer for now because it is on *probation*. Each visit of an absent
    /// member ends the fence, so a member that keeps leaving before it has caught up makes the
    /// garbage grow. Probation applies in two cases:
    ///
    /// - The garbage is over its budget, and at least half of the members are here.
    /// - A fence is active, the peer is not on this node's side, and as much garbage again would
    ///   not fit into memory. Even a peer without a failed visit then has to wait.
    pub(crate) fn keeps_out(&mut self, peer: &Greeting, facts: Facts) -> bool {
        let here = 1 + facts.peers.values().filter(|peer| peer.is_up()).count();
        let is_outside = self.fenced_off().contains(&peer.node) || !facts.view.is_member(peer.node);
        let is_wary = is_outside && self.absence.has_fence() && self.absence.garbage.is_tight();
        (is_wary || self.absence.is_over_budget && 2 * here >= facts.view.members().count())
            && self.absence.visits.keeps_out(peer, is_wary)
    }

    /// Whether a node without a log should take a snapshot because of its garbage. Such a node
    /// confirms a deletion only once a snapshot has it. A snapshot is due in two cases:
    ///
    /// - The garbage has grown by more than its budget, and by more than `min_bytes`.
    /// - Memory is running out, and dropping the garbage would help.
    pub(crate) fn needs_snapshot(
        &mut self,
        keyspace: &Keyspace,
        min_bytes: u64,
        facts: Facts,
    ) -> bool {
        let (memory, garbage) = (keyspace.memory.get(), &mut self.absence.garbage);
        let step_bytes = budget_bytes(facts.settings(), memory).max(min_bytes);
        self.collector.has_garbage()
            && (garbage.take_growth(step_bytes) || garbage.is_critical(memory))
    }

    pub(crate) fn status(&self, facts: Facts) -> GarbageStatus {
        let awaited = self.absence.awaited.iter().copied().filter(|it| facts.view.is_member(*it));
        let awaited: Vec<NodeId> = awaited.collect();
        let is_fenced_off = |node| self.fenced_off().contains(node);
        GarbageStatus {
            bytes: self.absence.garbage.bytes(),
            is_over_budget: self.absence.is_over_budget,
            is_bounded: !awaited.is_empty() && awaited.iter().all(is_fenced_off),
            full_in_ms: self.absence.garbage.full_in_ms(),
            kept_out: self.absence.visits.kept_out().collect(),
            awaited,
        }
    }
}

fn sides_of_peers(facts: Facts<'_>) -> impl Iterator<Item = &SideReport> {
    let connected = facts.peers.values().filter(|peer| peer.has_reported_on_connection());
    connected.filter_map(|peer| peer.version_report()?.report.side.as_deref())
}
