//! Finds out which writers have retired, and keeps them from costing anything: in the version
//! vectors, in deltas, and by [`folding`](crate::folding) in the keys.

use super::Garbage;
use crate::batch_logs::LogEffect;
use crate::caller::Now;
use crate::effects::Effects;
use crate::facts::Facts;
use crate::folding::Phase;
use crate::peers::PeerState;
use crate::tombstones::Confirmations;
use crate::wire::message::Finding;
use crate::wire::{DepartureReport, ProtocolVersion, VersionVector};
use headcount_base::{MonoMs, Replica, is_planted};
use headcount_crdt::RetiredWriters;
use headcount_store::Keyspace;
use rand::RngExt;
use rand::rngs::SmallRng;
use std::collections::BTreeSet;
use xxhash_rust::xxh3::xxh3_64;

/// Folding a key takes about as long as collecting the garbage of this many.
const COST: usize = 4;
/// A node that has run for longer than this is not expected to crash again soon.
const CRASH_LOOP_MS: u64 = 20_000;

impl Garbage {
    /// Has the store cancel the commands that ONCE has run twice, and forget those that have ended.
    /// `data_age_ms` returns the age of the oldest write that this node may lack.
    pub(crate) fn review_repeats(
        &mut self,
        keyspace: &Keyspace,
        data_age_ms: impl FnOnce() -> u64,
        facts: Facts,
        now: Now,
    ) {
        let are_upgraded = facts.peers.common_version() > ProtocolVersion::OLDEST;
        keyspace.tokens().set_peers_know_short_periods(are_upgraded);
        keyspace.retries().cancel_repeats(now.wall_ms.get());
        keyspace.retries().expire_repeats(data_age_ms, now.wall_ms.get());
        self.folding.retried_writers = keyspace.retries().writers();
    }

    /// The writers of the repeated commands of ONCE that this node remembers.
    pub(crate) fn retried_writers(&self) -> &[Replica] {
        &self.folding.retried_writers
    }

    /// What this node's version report says of its earlier epochs, and whether it agrees to folds.
    pub(crate) fn departure_report(&self, facts: Facts) -> DepartureReport {
        DepartureReport {
            folds: self.allows_folds(facts),
            epochs: facts.identity.epochs().others_than(facts.me().epoch).collect(),
            departures: facts.view.departures.clone(),
        }
    }

    /// Whether a fresh epoch at the next crash costs less than keeping an earlier one for it.
    pub(crate) fn retires_epochs(&self, facts: Facts, now: Now) -> bool {
        facts.ticks.uptime_ms(now) > CRASH_LOOP_MS && self.folds(facts)
    }

    fn allows_folds(&self, facts: Facts) -> bool {
        facts.settings().folds_writers && !self.folding.awaits_backups()
    }

    fn folds(&self, facts: Facts) -> bool {
        self.allows_folds(facts)
            && is_aged(facts)
            && facts.view.others().next().is_some()
            && facts.peers.values().all(|peer| peer.departure_report().is_some_and(|it| it.folds))
    }

    /// Begins a pass over the keys if writers have retired. The `active` writers are this node and
    /// its connected peers.
    pub(crate) fn review_writers(
        &mut self,
        keyspace: &Keyspace,
        active: Vec<Replica>,
        (facts, rng): (Facts, &mut SmallRng),
        now: Now,
    ) -> Effects {
        let mut effects = Effects::default();
        self.record().settle(&active, facts.versions().holds());
        *keyspace.active_writers.lock() = if is_aged(facts) { active } else { Vec::new() };
        self.folding.note_restore(self.is_any_group_restoring(facts, now), now);
        if !self.may_fold(facts) {
            return effects;
        }
        let (current, view) = (self.current_writers(facts), facts.view.hash());
        let (retried, may) = (self.retried_besides(&current, facts), facts.versions().may());
        let inputs = (view, &current, &retried, may.history_digest());
        if self.folding.is_due(xxh3_64(&postcard::to_vec(&inputs).unwrap_or_default()), now) {
            // A backup may have brought writers of another cluster, which may still be running.
            let is_retired = |it: &Replica| {
                !current.contains(it)
                    && !retried.contains(it)
                    && facts.view.get(it.node_id()).is_some()
            };
            let writers = RetiredWriters::new(may.keys().copied().filter(is_retired));
            self.folding.begin(writers, rng.random(), view, leads_folds(facts));
            effects.push(LogEffect::DiscardInboundBesides(current));
        }
        effects
    }

    /// Whether a group that has lost its data is merging a backup.
    fn is_any_group_restoring(&self, facts: Facts, now: Now) -> bool {
        let peers = facts.peers.values().filter(|peer| peer.is_up());
        let mut starts = peers.filter_map(|peer| peer.version_report()?.report.empty_start);
        self.record().has_restored() && self.record().is_merging(now)
            || starts.any(|start| start.finding == Finding::Restored)
    }

    /// The writers, besides the `current` ones, of which any member remembers a repeated command.
    /// That member would take a fold of their cells for a deletion, and cancel the other run.
    fn retried_besides(&self, current: &[Replica], facts: Facts) -> BTreeSet<Replica> {
        let reports = facts.reports();
        let reported = reports.arrived().flat_map(|report| &report.retried_writers.0);
        let all = reported.chain(&self.folding.retried_writers);
        all.filter(|writer| !current.contains(writer)).copied().collect()
    }

    /// The replicas that write, or may do so again.
    fn current_writers(&self, facts: Facts) -> Vec<Replica> {
        let own = self.departure_report(facts);
        let others = facts.peers.values().filter_map(|it| it.replica().zip(it.departure_report()));
        let mut all = Vec::new();
        for (replica, report) in others.chain([(facts.me(), &own)]) {
            let earlier = report.epochs.iter().map(|&epoch| Replica { epoch, ..replica });
            all.extend(earlier.chain([replica]));
        }
        all
    }

    /// Whether all members are connected and have exchanged reports.
    fn may_fold(&self, facts: Facts) -> bool {
        self.folds(facts)
            && facts.is_serving
            && !facts.is_departing
            && facts.moves.allows_collection(&facts.for_moves())
            && facts.peers.values().all(PeerState::is_up)
            && facts.reports().settled()
            && facts.reports().confirmed(&VersionVector::new(), MonoMs::ZERO)
    }

    /// Takes a step of the current pass, if there is one. Returns true if the step has proposed
    /// folds. The caller then drains the store, and calls [`Garbage::note_proposals_drained`].
    pub(crate) fn advance_folding(&mut self, keyspace: &Keyspace, facts: Facts, now: Now) -> bool {
        if self.folding.pass.is_none() {
            return false;
        }
        self.folding.follow_view(facts.view.hash(), leads_folds(facts), now);
        self.folding.is_paused = !self.may_fold(facts)
            || facts.logs.is_under_back_pressure()
            || self.record().is_merging(now);
        if self.folding.is_paused {
            return false;
        }
        self.folding.step(keyspace, facts.settings().page.budget().members.div_ceil(COST), now);
        let Some(pass) = &mut self.folding.pass else { return false };
        let is_confirmed =
            |may| facts.reports().confirmed(may, MonoMs::ZERO) || is_planted!(FoldNotConfirmed);
        match &pass.phase {
            Phase::Confirming(may) if is_confirmed(may) => pass.phase = Phase::Committing,
            Phase::Collecting(it)
                if *it < keyspace.gc_cycle() && self.collector.has_collected(*it) =>
            {
                pass.phase = Phase::Scanning;
            }
            _ => {}
        }
        pass.phase == Phase::Proposed
    }

    /// Begins to wait until all members have confirmed the proposed folds.
    pub(crate) fn note_proposals_drained(&mut self, facts: Facts) {
        if let Some(pass) = &mut self.folding.pass {
            pass.phase = Phase::Confirming(facts.versions().may().clone());
        }
    }
}

/// Whether the cluster has had more writers than crashes alone lead to, which is two epochs for
/// each member.
fn is_aged(facts: Facts) -> bool {
    facts.versions().may().keys().nth(2 * facts.view.members().count()).is_some()
}

/// Whether this node has the lowest id of its group, and so commits the group's folds.
fn leads_folds(facts: Facts) -> bool {
    let first = facts.view.members().find(|it| facts.view.is_in_my_group(it.node));
    first.is_some_and(|it| it.node == facts.settings().node)
}
