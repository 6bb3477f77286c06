//! Decides when this node stops being a member with its present data. That happens at a shutdown
//! after CLUSTER LEAVE, at CLUSTER RESET, and when the cluster refuses the data as old (R8).
//!
//! An *incarnation* is the identity under which the members know a node's data. A node that gives
//! up its data, or has started from an old copy of it, continues as a new incarnation.
//!
//! After CLUSTER RESET the node continues as an empty incarnation that knows no other node, because
//! its tombstones must not remove anything in a cluster that it joins later.

use super::Membership;
use crate::admission::{Decision, OwnData, Provenance};
use crate::batch_logs::{BatchLogs, Cluster};
use crate::caller::Now;
use crate::effects::{Effect, Effects};
use crate::groups::SlotMap;
use crate::members::{FailureDetector, MembershipView};
use crate::peers::{PeerEffect, PeerTable};
use crate::wire::Verdict;
use headcount_base::{MonoMs, NodeId, assert_rule, is_planted};
use headcount_store::Keyspace;
use rand::RngExt;
use rand::rngs::SmallRng;

/// Delay between CLUSTER RESET and its effect, so that the other nodes learn that this one leaves.
const FAREWELL_MS: u64 = 300;

/// Why this node is leaving the cluster.
#[derive(Clone, Copy, Debug)]
pub(super) enum Departure {
    Shutdown,
    /// CLUSTER RESET takes effect at `due_ms` (monotonic). The peers have to get the batches up to
    /// `last` first. With `hard` the node also gets a new id.
    Reset {
        due_ms: MonoMs,
        hard: bool,
        last: u64,
    },
    /// The cluster has refused this node's data. Once its files are set aside, the node starts
    /// empty, as the incarnation `next` or a later one.
    GivingUp {
        next: u64,
        awaits_files: bool,
    },
}

/// A change of this node's identity. The engine has to tell all of its parts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Restart {
    /// The node keeps its data, and continues as this incarnation or a later one. The engine stops
    /// serving clients, and calls [`Membership::renew`].
    Renew(u64),
    /// The node gives up its data. It stops serving clients, and waits until its files are set
    /// aside.
    GiveUp,
    /// The node starts empty, by [`Membership::start_from_scratch`]. If `is_reset`, the cause is
    /// CLUSTER RESET, and the node dials nobody. Otherwise it joins its cluster again.
    FromScratch { is_reset: bool },
}

impl Membership {
    /// Whether this node is leaving the cluster, or is about to give up its data.
    pub(crate) fn is_departing(&self) -> bool {
        self.departure.is_some()
    }

    pub(crate) fn is_giving_up(&self) -> bool {
        matches!(self.departure, Some(Departure::GivingUp { .. }))
    }

    /// Whether the node is about to give up its keys, and waits until the files that have them are
    /// set aside.
    pub fn wants_files_aside(&self) -> bool {
        matches!(self.departure, Some(Departure::GivingUp { awaits_files: true, .. }))
    }

    /// Reports that the files with this node's data have been set aside, so that the node can start
    /// empty without destroying them.
    pub fn note_files_aside(&mut self) {
        if let Some(Departure::GivingUp { awaits_files, .. }) = &mut self.departure {
            *awaits_files = false;
        }
    }

    /// Schedules CLUSTER RESET. `last` is this node's last batch.
    pub(crate) fn schedule_reset(&mut self, hard: bool, last: u64, now: Now) {
        let wait_ms = if self.view.others().next().is_some() { FAREWELL_MS } else { 0 };
        self.departure = Some(Departure::Reset { due_ms: now.mono_ms + wait_ms, hard, last });
    }

    /// Ends this node's own membership.
    pub(crate) fn leave(&mut self, now: Now) -> Effects {
        self.departure.get_or_insert(Departure::Shutdown);
        self.admission.provenance.has_left = true;
        self.detector.leave(now);
        let mut effects = self.follow_detector(now);
        effects.push(Effect::WakeSoon);
        effects
    }

    /// Acts on the verdicts by which other nodes have refused this one, and returns the restart
    /// that is due, if any. The caller carries out the restart, and calls this again until none is
    /// due.
    pub(crate) fn next_restart(
        &mut self,
        (keyspace, needs_quorum): (&Keyspace, bool),
        (peers, logs): (&PeerTable, &BatchLogs),
        now: Now,
    ) -> (Option<Restart>, Effects) {
        let mut effects = Effects::default();
        while let Some(verdict) = self.admission.take_verdict() {
            // The node may have acted already, on the verdict of another judge.
            if self.departure.is_none()
                && verdict.incarnation == self.settings().incarnation
                && let restart @ Some(_) = self.follow_verdict(
                    (keyspace, needs_quorum),
                    &verdict,
                    (peers, logs),
                    &mut effects,
                    now,
                )
            {
                return (restart, effects);
            }
        }
        let is_reset = match self.departure {
            Some(Departure::GivingUp { awaits_files: false, .. }) => Some(false),
            Some(Departure::Reset { due_ms, last, .. }) => {
                // The message that this node leaves is queued after its batches. So a peer that
                // still lacks batches gets more time.
                let lags = peers.iter().any(|(node, peer)| {
                    peer.is_up() && logs.lacks_none_upto(self.cluster(peers), *node, peer) < last
                });
                let more_ms = if lags { self.settings().node_timeout_ms } else { 0 };
                (now.mono_ms >= due_ms + more_ms).then_some(true)
            }
            _ => None,
        };
        (is_reset.map(|is_reset| Restart::FromScratch { is_reset }), effects)
    }

    fn follow_verdict(
        &mut self,
        (keyspace, needs_quorum): (&Keyspace, bool),
        verdict: &Verdict,
        (peers, logs): (&PeerTable, &BatchLogs),
        effects: &mut Effects,
        now: Now,
    ) -> Option<Restart> {
        let has_keys = (0..keyspace.databases()).any(|db| keyspace.visible_keys(db) > 0);
        let data = match (has_keys, needs_quorum) {
            (false, _) => OwnData::NoKeys,
            (true, false) => OwnData::Keys,
            (true, true) => OwnData::KeysOfVoter,
        };
        let next = now.wall_ms.get().max(verdict.latest.saturating_add(1));
        let cluster = Cluster { identity: &self.identity, view: &self.view, peers };
        let decision = self.admission.decide(cluster.reports(&logs.versions), data, verdict, now);
        // Members do not dial a removed node. To get the verdicts of its own group, this node has
        // to dial the members that the verdict names.
        for entry in verdict.members.iter().filter(|it| it.node != self.view.me()) {
            let is_unknown = !entry.address.is_empty() && self.view.get(entry.node).is_none();
            if is_unknown && decision != Decision::Nothing {
                effects.push(PeerEffect::Dial(entry.node, entry.address.clone()));
            }
        }
        let restart = match decision {
            Decision::Nothing => return None,
            Decision::StayOut(standoff) => {
                self.admission.note_standoff(standoff, now);
                return None;
            }
            Decision::Renew => {
                tracing::warn!(
                    "The data in `dir` is an old copy: node {:08x} has met this one with later \
                     data. Nothing that it has was deleted since, so it merges",
                    verdict.judge
                );
                Restart::Renew(next)
            }
            Decision::GiveUp => {
                tracing::warn!(
                    "Node {:08x} refuses the data of this node, which was removed from the cluster \
                     or has an old copy of its `dir`. This node gives up its data, and joins empty",
                    verdict.judge
                );
                self.admission.gave_up_ms = has_keys.then_some(now.wall_ms);
                let awaits_files = has_keys && logs.journal.is_some();
                self.departure = Some(Departure::GivingUp { next, awaits_files });
                // Once empty, this node must not fetch the same old data from nodes that the judge
                // refuses, too. So it takes over the judge's criteria for refusing them.
                self.admission.provenance.confirmed.clone_from(&verdict.lineage.confirmed);
                self.admission.former_peers = self.view.incarnations();
                self.admission.former_peers.retain(|(node, _)| verdict.lineage.excludes(*node));
                Restart::GiveUp
            }
        };
        self.admission.end_standoff();
        Some(restart)
    }

    /// Continues with the same data as a new incarnation, which has confirmed nothing. The node
    /// never returns to an earlier epoch, because other nodes may have more batches of it (R1).
    ///
    /// Returns a slot map that assigns the new incarnation to this node's group. The caller has to
    /// merge that map.
    pub(crate) fn renew(
        &mut self,
        next: u64,
        (peers, logs): (&PeerTable, &BatchLogs),
        rng: &mut SmallRng,
    ) -> (SlotMap, Effects) {
        let mut effects = self.write_fresh(peers, logs);
        effects.push(Effect::EpochSettled);
        self.identity.renew(self.identity.replica(), next);
        assert_rule!("R8", self.settings().incarnation >= next, "a known incarnation");
        self.view.merge(&self.identity.entry());
        let (mut slot_map, settings) = (self.view.slot_map().clone(), self.identity.settings());
        slot_map.join_group(settings.node, settings.incarnation, &settings.group);
        self.detector = FailureDetector::new(settings, rng.random());
        (slot_map, effects)
    }

    /// Empties the store, and continues as a new incarnation, in a new epoch and without members.
    pub(crate) fn start_from_scratch(&mut self, keyspace: &Keyspace, rng: &mut SmallRng, now: Now) {
        let (old, mut confirmed) = (self.identity.replica(), Default::default());
        let (mut node, mut next) = (old.node_id(), now.wall_ms.get());
        match self.departure.take() {
            Some(Departure::Reset { hard: true, .. }) => {
                node = NodeId::new(rng.random_range(1..=u32::MAX));
            }
            Some(Departure::GivingUp { next: lowest, .. }) => {
                (next, confirmed) =
                    (lowest, std::mem::take(&mut self.admission.provenance.confirmed));
            }
            _ => {}
        }
        let mut new = node.in_epoch(old.epoch);
        while new.epoch == old.epoch && !is_planted!(EpochKeptAfterRemoval) {
            new.epoch = rng.random();
        }
        keyspace.converter().change_replica_id(new, now.wall_ms.get());
        self.identity.renew(new, next);
        self.admission.provenance = Provenance::new(self.settings().incarnation);
        self.admission.provenance.confirmed = confirmed;
        self.admission.joined_through.clear();
        self.view = MembershipView::new(self.identity.entry(), &self.settings().group);
        self.detector = FailureDetector::new(self.identity.settings(), rng.random());
    }
}
