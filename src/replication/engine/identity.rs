//! Changes of this node's identity: the choice of its epoch after a start (R1), and its return as a
//! new incarnation after it was forgotten or reset (R8).

use super::Engine;
use crate::base::Replica;
use crate::replication::caller::Now;
use crate::replication::identity::Decision;
use crate::replication::journal::Anew;
use crate::replication::members::{FailureDetector, View};
use crate::replication::outbound::SharedPrefix;
use crate::replication::rejoin::{OwnStreams, Repeated, Return};
use crate::replication::versions::{VersionReports, Versions};
use crate::replication::wire::{Away, Forgotten, KnownStream};
use crate::store::Keyspace;
use rand::RngExt;

impl Engine {
    /// Returns the replica id that the store is to use.
    #[must_use]
    pub fn writes_as(&self) -> Replica {
        self.identity.writes_as()
    }

    /// Continues this node's stream after the last batch of an earlier run in the same epoch.
    pub(super) fn restart_stream(&mut self) {
        self.outbound.restart(self.versions.last_of(self.me()), self.identity.shared());
    }

    /// Writes in the proposed epoch once all members agree, or in a fresh one if that takes too
    /// long.
    pub(super) fn settle_epoch(&mut self, keyspace: &Keyspace, now: Now) {
        if !self.identity.is_asking() {
            return;
        }
        let reports = self.reports();
        let is_agreed = self.view.others().all(|entry| self.peers.is_dialled(entry.node))
            && reports.agreed()
            && reports.has_all_of(self.me());
        match self.identity.decide(is_agreed, now) {
            Decision::Pending => return,
            Decision::Accepted => keyspace.begin_as(self.me()),
            Decision::Expired => self.write_fresh(),
        }
        self.gate.release();
    }

    /// Gives up the proposed epoch, if there is one, and writes in a fresh one.
    fn write_fresh(&mut self) {
        let has_all = self.reports().has_all_of(self.me());
        if self.identity.write_fresh(has_all) {
            self.restart_stream();
            self.peers.note_new_stream();
        }
    }

    /// Handles a peer's message that it has met a later run of this incarnation, so this node's
    /// disk has gone back. The node lacks what it had confirmed, and has to be forgotten by all
    /// members.
    pub(super) fn mark_outdated(&mut self, address: &str, now: Now) {
        if self.departure.is_some() || !self.identity.mark_outdated() {
            return;
        }
        tracing::error!(
            "The data in `dir` is out of date, perhaps because it was copied: the node at {address} \
             has met this one with later data. This node now fetches the others' data"
        );
        self.write_fresh();
        self.gate.close(false, now);
        self.gate.release();
        self.peers.hang_up_all("the data in this node's `dir` is out of date");
    }

    /// Handles a peer's message that this incarnation is forgotten, and rejoins as a new one if
    /// possible. `away` are the members that the others cannot reach.
    pub(super) fn rejoin_if_possible(
        &mut self,
        keyspace: &Keyspace,
        address: &str,
        refusal: &Forgotten,
        away: &[Away],
        now: Now,
    ) {
        // The node may have rejoined already, after a refusal on another connection.
        let is_about_me = refusal.incarnation == self.settings().incarnation;
        if !is_about_me || self.departure.is_some() {
            return;
        }
        let Engine { identity, versions, view, peers, outbound, .. } = self;
        let reports = VersionReports { identity, versions, view, peers };
        let (present, known) = (outbound.stream(), &refusal.streams[..]);
        let is_divided = view.slot_map().is_divided();
        let own = OwnStreams { identity, versions, present, known, is_divided };
        let Some(how) = self.rejoining.may_rejoin(own, reports, address, refusal, away) else {
            return;
        };
        let (node, slot_map) = (self.settings().node, self.view.slot_map().clone());
        let latest = now.wall_ms.max(refusal.latest.saturating_add(1));
        match how {
            Return::Anew => {
                tracing::warn!(
                    "The cluster had forgotten this node, which was away for too long. The node \
                     rejoins: it fetches the others' data, and adds what only it had written"
                );
                self.gate.close(false, now);
                self.start_anew(keyspace, node, known, Repeated::All, latest, now);
            }
            Return::WithData => {
                tracing::warn!(
                    "The cluster had forgotten this node, and no member is known to have the keys of \
                     its group. The node rejoins and keeps its keys. Those that were deleted \
                     meanwhile may come back"
                );
                self.drop_copies(keyspace, now);
                self.identity.renew_incarnation(latest);
                self.forget_members();
                // No member has these keys before the next exchange.
                self.view.restore_keepers(Some(Vec::new()));
            }
        }
        self.learn_slot_map(keyspace, &slot_map);
        refusal.members.iter().for_each(|entry| self.admit(entry, now));
    }

    /// Continues without knowing any other node.
    fn forget_members(&mut self) {
        self.peers.start_anew();
        self.view = View::new(self.identity.entry(), &self.settings().group);
        self.begin_anew();
        self.detector = FailureDetector::new(self.identity.settings(), self.rng.random());
    }

    /// Continues as a new incarnation, under a new epoch as `node`, that knows no other node. Of
    /// this node's writes only those remain that others lack, by what is `known` to them. The
    /// incarnation is `latest` or a later one.
    pub(super) fn start_anew(
        &mut self,
        keyspace: &Keyspace,
        node: u32,
        known: &[KnownStream],
        what: Repeated,
        latest: u64,
        now: Now,
    ) {
        let (rng, present) = (&mut self.rng, self.identity.replica().epoch);
        let mut draw_epoch = || loop {
            let epoch = rng.random();
            if epoch != present {
                return epoch;
            }
        };
        let new = Replica { node, epoch: draw_epoch() };
        let (identity, versions) = (&self.identity, &self.versions);
        let (present, is_divided) = (self.outbound.stream(), self.division.is_some());
        let own = OwnStreams { identity, versions, present, known, is_divided };
        let again = self.rejoining.change_replica(keyspace, own, new, what, draw_epoch, now);
        self.identity.renew(new, latest);
        self.gate.release();
        self.outbound.restart(0, SharedPrefix::default());
        self.versions = Versions::default();
        self.collector.start_anew();
        self.forget_members();
        self.ticks.put_off_housekeeping(now);
        let (replica_state, count) = (self.replica_state(), again.count());
        if let Some(journal) = &mut self.journal {
            journal.start_anew(&Anew { replica_state, count, states: again.finish(&()) });
        }
    }
}
