//! Garbage: when tombstones, expired data and the state of retired writers may be dropped.
//!
//! | file | decides |
//! |---|---|
//! | `collecting` | which tombstones all members have confirmed (R3), and the pace of FLUSHALL |
//! | `absence` | when garbage is collected without absent members, behind a fence (R9) |
//! | `fences` | how such a fence is built, stored and ended |
//! | `retirement` | which writers are gone for good, so that their counts can be folded |
//!
//! Housekeeping begins each kind of work, and each tick takes a step until that work is done.

mod absence;
mod collecting;
mod fences;
mod retirement;
#[cfg(test)]
mod tests;

use crate::absence::{Absence, Side, StoredFences};
use crate::anti_entropy::SecondRound;
use crate::facts::Facts;
use crate::folding::Folding;
use crate::journal::ReplicaState;
use crate::peers::PeerState;
use crate::tombstones::{Collector, GcRecord, Survivors};
use crate::wire::message::VersionReport;
use headcount_base::{MonoMs, NodeId, UnixMs};
use headcount_store::Keyspace;
use std::sync::Arc;

/// The state of garbage collection. *Garbage* is what this node keeps only until the members have
/// confirmed it, such as tombstones and expired keys.
#[derive(Default)]
pub(crate) struct Garbage {
    collector: Collector,
    absence: Absence,
    folding: Folding,
    second_round: SecondRound,
    /// When the last step of FLUSHDB or FLUSHALL was taken.
    flushed_ms: MonoMs,
    /// Whether this node was *at rest* at the last housekeeping: it had no garbage and waited for
    /// nothing. Its peers then need not repeat version reports that have not changed.
    is_at_rest: bool,
}

impl Garbage {
    /// Continues with what an earlier boot has stored. Takes the fences out of the `state`.
    pub(crate) fn restore(&mut self, state: &mut ReplicaState) {
        self.folding.restored_ms = state.restored_ms;
        self.collector.record().learn(&state.collected);
        if state.view.len() > 1 {
            let (fences, names) =
                (std::mem::take(&mut state.fences), std::mem::take(&mut state.old_names));
            self.absence.stored = StoredFences::loaded(fences, names);
        }
    }

    /// Takes over the `GcRecord` of `before`, the state that this node had until its data was
    /// loaded, because commands hold a handle to that record.
    pub(crate) fn succeed(&mut self, before: Garbage) {
        self.collector.replace(before.collector);
    }

    /// Forgets all tombstones, because the store has been emptied.
    pub(crate) fn start_from_scratch(&mut self) {
        self.absence.stored = StoredFences::default();
        self.collector.start_from_scratch();
    }

    /// The record of what was collected, which DUMP and RESTORE consult.
    pub(crate) fn record(&self) -> &Arc<GcRecord> {
        self.collector.record()
    }

    /// The tombstones, for the answers in an anti-entropy round.
    pub(crate) fn collector(&self) -> &Collector {
        &self.collector
    }

    /// The fences that the journal has to store.
    pub(crate) fn stored_fences(&self) -> &StoredFences {
        &self.absence.stored
    }

    /// When a group that had lost its data was last restored from a backup (Unix ms). No counts are
    /// folded while this is set, because a newer backup may follow. It is `None` again after a
    /// week.
    pub(crate) fn restored_ms(&self) -> Option<UnixMs> {
        self.folding.restored_ms
    }

    /// Whether work is in progress that each tick takes a step further.
    pub(crate) fn is_busy(&self) -> bool {
        self.folding.is_busy()
            || self.collector.is_closing()
            || self.collector.is_collecting()
            || self.absence.side.as_ref().is_some_and(Side::is_scanning)
    }

    /// Whether this node tells its peers that they need not repeat their reports.
    pub(crate) fn is_at_rest(&self) -> bool {
        self.is_at_rest
    }

    /// Updates whether this node would learn nothing from a repetition of its peers' reports.
    pub(crate) fn review_rest(&mut self, keyspace: &Keyspace, facts: Facts) {
        let is_settled = |(node, peer): (&NodeId, &PeerState)| {
            peer.version_report().is_none_or(|it| {
                peer.has_reported_collected()
                    && facts.versions().has_all_from(*node, &it.report.holds)
            })
        };
        self.is_at_rest = !self.collector.has_garbage()
            && self.second_round == SecondRound::NotNeeded
            && facts.view.is_quorum()
            && facts.peers.iter().all(is_settled)
            // The store may have noted keys that no GC cycle lists yet. One example is an expired
            // key that could not be collected, because one member's clock had not reached its
            // deadline yet.
            && !keyspace.collector().has_noted_tombstones();
    }

    /// Learns what a peer has collected. Call this before its report replaces the previous one.
    pub(crate) fn note_report(&mut self, node: NodeId, report: &VersionReport, facts: Facts) {
        let before = facts.reports().of(node).map(|it| it.ended_fences);
        // A peer whose fence has ended may have collected garbage without this node.
        let has_ended_fence = before.unwrap_or(0) != report.ended_fences;
        if has_ended_fence {
            self.plan_second_round();
        }
        let lacks_collected =
            !crate::wire::vector::covers(facts.versions().holds(), &report.collected);
        if has_ended_fence || before.is_none() && lacks_collected {
            self.record().learn(&report.collected);
        }
    }

    /// Publishes the facts about the members that DUMP and RESTORE need.
    pub(crate) fn publish_members(&self, survivors: Survivors, facts: Facts) {
        // A node that has seeds but has never met another node does not know what was collected.
        let has_met = facts.settings().seeds.is_empty() || facts.view.count_known() > 1;
        let is_known = has_met && facts.peers.values().all(PeerState::has_reported_collected);
        self.record().note_members(is_known, facts.view.entries(), survivors);
    }
}
