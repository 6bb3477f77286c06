//! Finds out which writers have retired, and keeps them from costing anything: in the version
//! vectors, in deltas, and by [`folding`](crate::folding) in the keys.

use super::ReplicationEngine;
use crate::caller::Now;
use crate::folding::Phase;
use crate::garbage::Confirmations;
use crate::peers::PeerState;
use crate::wire::{DepartureReport, VersionVector};
use headcount_base::{MonoMs, Replica, is_planted};
use headcount_crdt::RetiredWriters;
use headcount_store::Keyspace;
use rand::RngExt;
use std::collections::BTreeSet;
use xxhash_rust::xxh3::xxh3_64;

/// Folding a key takes about as long as collecting the garbage of this many.
const COST: usize = 4;
/// A node that has run for longer than this is not expected to crash again soon.
const CRASH_LOOP_MS: u64 = 20_000;

impl ReplicationEngine {
    /// The replicas of this node and of its connected peers.
    fn active_writers(&self) -> Vec<Replica> {
        let up = self.peers.values().filter(|peer| peer.is_up());
        up.filter_map(PeerState::replica).chain([self.me()]).collect()
    }

    /// Whether the cluster has had more writers than the two epochs for each member that crashes
    /// alone lead to.
    fn is_aged(&self) -> bool {
        self.versions.may().keys().nth(2 * self.view.members().count()).is_some()
    }

    pub(super) fn departure_report(&self) -> DepartureReport {
        DepartureReport {
            folds: self.allows_folds(),
            epochs: self.identity.epochs().others_than(self.me().epoch).collect(),
            departures: self.view.departures.clone(),
        }
    }

    /// Whether a fresh epoch at the next crash costs less than keeping an earlier one for it.
    pub(super) fn retires_epochs(&self, now: Now) -> bool {
        now.mono_ms > self.started_ms + CRASH_LOOP_MS && self.folds()
    }

    fn allows_folds(&self) -> bool {
        self.settings().folds_writers && !self.folding.awaits_backups()
    }

    fn folds(&self) -> bool {
        self.allows_folds()
            && self.is_aged()
            && self.view.others().next().is_some()
            && self
                .other_members()
                .all(|(_, peer)| peer.departure_report().is_some_and(|it| it.folds))
    }

    /// Does the work of each second.
    pub(super) fn review_writers(&mut self, keyspace: &Keyspace, now: Now) {
        let active = self.active_writers();
        self.versions.settle(&active);
        self.collector.record().settle(&active, self.versions.holds());
        *keyspace.active_writers.lock() = if self.is_aged() { active } else { Vec::new() };
        self.folding.note_restore(self.is_any_group_restoring(now), now);
        if !self.may_fold() {
            return;
        }
        let (current, view) = (self.current_writers(), self.view.hash());
        let retried = self.retried_writers(&current);
        let facts = (view, &current, &retried, self.versions.may().history_digest());
        if self.folding.is_due(xxh3_64(&postcard::to_stdvec(&facts).unwrap_or_default()), now) {
            self.versions.discard_inbound_besides(&current);
            // A backup may have brought writers of another cluster, which may still be running.
            let is_retired = |it: &Replica| {
                !current.contains(it)
                    && !retried.contains(it)
                    && self.view.get(it.node_id()).is_some()
            };
            let writers =
                RetiredWriters::new(self.versions.may().keys().copied().filter(is_retired));
            let id = self.rng.random();
            self.folding.begin(writers, id, view, self.leads_folds());
        }
    }

    /// The writers, besides the `current` ones, of which any member remembers a repeated command.
    /// That member would take a fold of their cells for a flush, and cancel the other run.
    fn retried_writers(&self, current: &[Replica]) -> BTreeSet<Replica> {
        let reports = self.reports();
        let reported = reports.arrived().flat_map(|report| &report.retried_writers.0);
        let all = reported.chain(&self.folding.retried_writers);
        all.filter(|writer| !current.contains(writer)).copied().collect()
    }

    fn leads_folds(&self) -> bool {
        let first = self.view.members().find(|it| self.view.is_in_my_group(it.node));
        first.is_some_and(|it| it.node == self.settings().node)
    }

    /// The replicas that write, or may do so again.
    fn current_writers(&self) -> Vec<Replica> {
        let own = self.departure_report();
        let others =
            self.other_members().filter_map(|(_, it)| it.replica().zip(it.departure_report()));
        let mut all = Vec::new();
        for (replica, report) in others.chain([(self.me(), &own)]) {
            let earlier = report.epochs.iter().map(|&epoch| Replica { epoch, ..replica });
            all.extend(earlier.chain([replica]));
        }
        all
    }

    /// Whether all members are connected and have exchanged reports.
    fn may_fold(&self) -> bool {
        self.folds()
            && self.gate.is_open()
            && self.departure.is_none()
            && self.moves.allows_collection(&self.move_facts())
            && self.other_members().all(|(_, peer)| peer.is_up())
            && self.reports().settled()
            && self.reports().confirmed(&VersionVector::new(), MonoMs::ZERO)
    }

    /// Takes a step of the current pass, if there is one.
    pub(super) fn advance_folding(&mut self, keyspace: &Keyspace, now: Now) {
        if self.folding.pass.is_none() {
            return;
        }
        self.folding.follow_view(self.view.hash(), self.leads_folds(), now);
        let is_restoring = self.collector.record().is_merging(now);
        self.folding.is_paused =
            !self.may_fold() || self.durability().is_under_back_pressure() || is_restoring;
        if self.folding.is_paused {
            return;
        }
        let budget = self.settings().page.budget().members.div_ceil(COST);
        self.folding.step(keyspace, budget, now);
        let is_confirmed =
            |may| self.reports().confirmed(may, MonoMs::ZERO) || is_planted!(FoldNotConfirmed);
        let next = match self.folding.pass.as_ref().map(|pass| &pass.phase) {
            Some(Phase::Proposed) => {
                self.drain(keyspace, now);
                Phase::Confirming(self.versions.may().clone())
            }
            Some(Phase::Confirming(may)) if is_confirmed(may) => Phase::Committing,
            Some(Phase::Collecting(it))
                if *it < keyspace.gc_epoch() && self.collector.has_collected(*it) =>
            {
                Phase::Scanning
            }
            _ => return,
        };
        if let Some(pass) = &mut self.folding.pass {
            pass.phase = next;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::journal::ReplicaState;
    use crate::settings::ReplicationSettings;
    use headcount_base::UnixMs;

    #[test]
    fn a_newer_backup_may_follow_for_a_week_in_spite_of_restarts() {
        let settings =
            || ReplicationSettings { folds_writers: true, ..ReplicationSettings::for_tests(1) };
        let mut engine =
            ReplicationEngine::new(settings(), 1, Now::new(UnixMs::new(1), MonoMs::ZERO));
        let days = [(1, false, true), (2, true, false), (8, false, false), (9, false, true)];
        for (day, is_restoring, folds) in days {
            let now = Now::new(UnixMs::new(day * 86_400_000), MonoMs::ZERO);
            engine.folding.note_restore(is_restoring, now);
            let record = engine.durability().replica_state().record();
            let state = ReplicaState::read(record.kind, &record.payload).expect("a state");
            engine = ReplicationEngine::restore(settings(), state, 1, now);
            assert_eq!(engine.departure_report().folds, folds, "day {day}");
        }
    }
}
