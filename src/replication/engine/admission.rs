//! Connects the rules for old state (R8) with the other parts of the engine.

use super::{Departure, ReplicationEngine};
use crate::admission::{Decision, OwnData};
use crate::caller::Now;
use crate::members::FailureDetector;
use crate::service::LocalData;
use crate::versions::VersionReports;
use crate::wire::Verdict;
use headcount_base::{NodeId, assert_rule};
use headcount_store::Keyspace;
use rand::RngExt;

impl ReplicationEngine {
    /// Records whose data this node has fetched, and acts on the verdicts of other nodes.
    pub(super) fn review_admission(&mut self, keyspace: &Keyspace, now: Now) {
        self.note_fetched_origins();
        while let Some(verdict) = self.admission.take_verdict() {
            // The node may have acted already, on the verdict of another judge.
            if self.departure.is_none() && verdict.incarnation == self.settings().incarnation {
                self.follow_verdict(keyspace, &verdict, now);
            }
        }
        if let Some(Departure::GivingUp { next, awaits_files: false }) = self.departure {
            self.departure = None;
            self.gate.close(LocalData::Lacking, now);
            let confirmed = std::mem::take(&mut self.admission.provenance.confirmed);
            self.start_from_scratch(keyspace, self.settings().node, next, now);
            self.admission.provenance.confirmed = confirmed;
            self.gate.set_new(true, true);
        }
    }

    fn note_fetched_origins(&mut self) {
        let fetched = self.other_members().filter(|(node, peer)| {
            !peer.origins.is_empty()
                && self.view.is_in_my_group(*node)
                && peer.is_up()
                && self.has_data_of(peer)
        });
        for node in fetched.map(|(node, _)| node).collect::<Vec<NodeId>>() {
            let origins = self.peers.get_mut(&node).map(|peer| std::mem::take(&mut peer.origins));
            self.admission.provenance.note_fetched(&origins.unwrap_or_default());
        }
    }

    /// Closes the connections with a node of this group if its report shows that it has old state.
    /// That node was admitted before this one knew what was collected, and is judged again.
    pub(super) fn hang_up_if_old(&mut self, node: NodeId) {
        let (confirmed, entry) = (&self.admission.provenance.confirmed, self.view.get(node));
        let is_old = self.view.is_in_my_group(node)
            && self.reports().of(node).zip(entry).is_some_and(|(report, entry)| {
                confirmed.is_lacked_by((node, entry.incarnation), &report.holds, &report.may)
            });
        if is_old {
            self.peers.hang_up(node, "the peer has old data");
        }
    }

    /// Records what the members have confirmed of all that was collected. Call this after each step
    /// of the collector, so that both are in one record group.
    pub(super) fn review_confirmed(&mut self) {
        let ReplicationEngine { identity, versions, view, peers, absence, .. } = self;
        let side = absence.side.as_ref().filter(|side| side.fence().is_some());
        self.admission.provenance.review(
            VersionReports { identity, versions, view, peers },
            &self.collector.record().all(),
            side.map_or(&[], |side| &side.absent),
        );
    }

    fn follow_verdict(&mut self, keyspace: &Keyspace, verdict: &Verdict, now: Now) {
        let has_keys = (0..keyspace.databases()).any(|db| keyspace.visible_keys(db) > 0);
        let data = if has_keys { OwnData::Keys } else { OwnData::NoKeys };
        let next = now.wall_ms.get().max(verdict.latest.saturating_add(1));
        let ReplicationEngine { identity, versions, view, peers, admission, .. } = self;
        let own = VersionReports { identity, versions, view, peers };
        let decision = admission.decide(own, data, verdict, now);
        // A removed node hears from its group only if it dials that itself.
        for entry in verdict.members.iter().filter(|it| it.node != self.view.me()) {
            let is_unknown = !entry.address.is_empty() && self.view.get(entry.node).is_none();
            if is_unknown && decision != Decision::Nothing {
                self.peers.dial_too(&entry.address, entry.node);
            }
        }
        match decision {
            Decision::Nothing => {}
            Decision::StayOut(standoff) => self.admission.note_standoff(standoff, now),
            Decision::Renew => {
                tracing::warn!(
                    "The data in `dir` is an old copy: node {:08x} has met this one with later \
                     data. Nothing that it has was deleted since, so it merges",
                    verdict.judge
                );
                self.renew(keyspace, next, now);
                assert_rule!(
                    "R8",
                    self.settings().incarnation > verdict.latest,
                    "a known incarnation"
                );
            }
            Decision::GiveUp => {
                tracing::warn!(
                    "Node {:08x} refuses the data of this node, which was removed from the cluster \
                     or has an old copy of its `dir`. This node gives up its data, and joins empty",
                    verdict.judge
                );
                self.admission.gave_up_ms = has_keys.then_some(now.wall_ms);
                let awaits_files = has_keys && self.journal.is_some();
                self.departure = Some(Departure::GivingUp { next, awaits_files });
                self.stop_serving(keyspace, now);
                self.gate.hold();
                // The empty node must not fetch from others that the judge refuses, too.
                self.admission.provenance.confirmed.clone_from(&verdict.lineage.confirmed);
            }
        }
    }

    /// Refuses clients and peers, because this node's data is old. Its vote vouches for no write
    /// any more.
    fn stop_serving(&mut self, keyspace: &Keyspace, now: Now) {
        self.admission.end_standoff();
        self.gate.close(LocalData::Lacking, now);
        self.gate.note_progress(now.mono_ms);
        self.end_side();
        self.absence.stored.clear();
        self.abandon_tenure(keyspace);
        self.roles.quorum.withdraw_vote();
        self.roles.quorum.voters.lacks_writes = self.needs_quorum();
        self.peers.hang_up_all("this node's data is old");
    }

    /// Continues with the same data as a new incarnation, which has confirmed nothing. It never
    /// returns to an earlier epoch, of which others may have more (R1).
    fn renew(&mut self, keyspace: &Keyspace, next: u64, now: Now) {
        self.stop_serving(keyspace, now);
        self.write_fresh();
        self.identity.renew(self.me(), next);
        self.gate.release();
        self.peers.values_mut().for_each(|peer| peer.sync.set_acquainted(false));
        self.view.merge(&self.identity.entry());
        let (mut slot_map, settings) = (self.view.slot_map().clone(), self.identity.settings());
        slot_map.join_group(settings.node, settings.incarnation, &settings.group);
        self.detector = FailureDetector::new(settings, self.rng.random());
        self.learn_slot_map(keyspace, &slot_map);
    }
}
