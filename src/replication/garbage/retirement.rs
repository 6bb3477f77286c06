//! Finds out which writers have *retired*: a replica is retired if no member will write as that
//! replica again.
//!
//! Retired writers would otherwise add up in version vectors, in deltas and in keys. In keys,
//! [`folding`](crate::folding) replaces their counts by one sum.
//!
//! Once folding has begun, a node that has run for 20 seconds gives up its earlier epochs. A node
//! in a crash loop keeps using them. The cells of a retired replica stay while any member remembers
//! a repeated command of ONCE by that replica.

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
    /// Handles the commands that ONCE has run twice. The store cancels the surplus increments, and
    /// drops its records of such commands once they have expired. `data_age_ms` returns the age of
    /// the oldest write that this node may lack.
    pub(crate) fn review_repeats(
        &mut self,
        keyspace: &Keyspace,
        data_age_ms: impl FnOnce() -> u64,
        facts: Facts,
        now: Now,
    ) {
        let are_upgraded = facts.peers.common_version() > ProtocolVersion::OLDEST;
        keyspace.set_upgraded_peers(are_upgraded);
        keyspace.retries().cancel_repeats(now.wall_ms.get());
        keyspace.retries().expire_repeats(data_age_ms, now.wall_ms.get());
        self.folding.retried_writers = keyspace.retries().writers();
    }

    /// The replicas that have run a command twice under ONCE, as far as this node still remembers
    /// those commands.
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

    /// Whether this node should abandon its earlier epochs, so that their counts can be folded. It
    /// then needs a fresh epoch after its next crash. So a node that may be in a crash loop keeps
    /// its epochs, and so does a node whose cluster does not fold.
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

    /// Begins a *pass*, a scan of all keys for counts to fold, if writers have retired. The
    /// `active` writers are this node and its connected peers.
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

    /// The writers that must not be folded yet, although they are not `current`: some member
    /// remembers that they took part in a command which ONCE has run twice. That member would
    /// mistake the fold of one run's counts for their deletion, and cancel the other run as well.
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

    /// Whether folding may go on now. All members must agree to folding, be connected, and have
    /// reported under this node's view. This node must serve clients, and no move of slots may be
    /// holding up garbage collection.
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

/// Whether the cluster has had more than two writers for each member. Up to two are normal, because
/// a node that crashes alternates between two epochs.
fn is_aged(facts: Facts) -> bool {
    facts.versions().may().keys().nth(2 * facts.view.members().count()).is_some()
}

/// Whether this node has the lowest id of its group, and so commits the group's folds.
fn leads_folds(facts: Facts) -> bool {
    let first = facts.view.members().find(|it| facts.view.is_in_my_group(it.node));
    first.is_some_and(|it| it.node == facts.settings().node)
}
