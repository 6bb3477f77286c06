//! Tells the peers what this node has.

use super::ReplicationEngine;
use crate::caller::Now;
use crate::journal::Journal;
use crate::peers::{PeerState, UrgentFacts};
use crate::wire::message::{TrailingField, VersionReport};
use crate::wire::{ReportFrames, VersionVector, vector};
use headcount_base::assert_rule;

impl ReplicationEngine {
    /// Sends the heartbeats, acknowledgements and version reports that are due.
    pub(super) fn send_acks(&mut self, now: Now) {
        self.logs.close_batch(self.membership.cluster(&self.peers));
        let effects = self.garbage.check_side(facts!(self), now);
        self.carry_out(effects);
        let facts = facts!(self);
        self.peers.report_if_changed(UrgentFacts {
            view: facts.view.hash(),
            met: facts.peers.met(),
            move_progress: self.moves.progress(&facts.for_moves()),
            empty_start: self.catching_up.empty_start(),
            is_searching: self.catching_up.is_searching(facts),
            is_copying: self.moves.is_copying(&facts.for_moves()),
            is_serving: facts.is_serving,
            side: self.garbage.side_report(),
            electorate: facts.view.departures.electorate.number,
        });
        if self.ticks.take_heartbeat(self.settings().heartbeat_ms(), now) {
            self.peers.values_mut().for_each(PeerState::heartbeat_soon);
        }
        if self.peers.values().all(|peer| now.mono_ms < peer.ack_due_ms()) {
            return;
        }
        let is_due = self.peers.values().any(|peer| peer.is_report_due(now));
        let mut report = is_due.then(|| ReportFrames::new(self.version_report()));
        let (identity, view) = (self.membership.identity(), self.membership.view());
        for (node, peer) in self.peers.iter_mut().filter(|(_, it)| it.ack_due_ms() <= now.mono_ms) {
            self.logs.send_ack((*node, peer), (identity, view), report.as_mut(), now);
        }
    }

    pub(super) fn version_report(&self) -> VersionReport {
        let (facts, journal) = (facts!(self), self.logs.journal.as_ref());
        let holds = facts.reports().certain().clone();
        assert_rule!(
            "R7",
            (journal.filter(|_| facts.settings().survives).and_then(Journal::logged_holds))
                .is_none_or(|logged| vector::covers(logged, &holds)),
            "{holds:?} is reported before it is on disk"
        );
        // Peers drop an expired key generation once all members announce it as causally stable. So
        // a node with a journal announces only what it would still know after a crash.
        let (stable, swept_ms) = journal.map_or(self.garbage.collector().stable(), Journal::stable);
        let (ended_fences, fences) = self.garbage.fence_report(facts.view);
        VersionReport {
            view: facts.view.hash(),
            may: vector::beyond(facts.versions().may(), &holds),
            holds,
            ends: VersionVector::new(),
            stable: stable.clone(),
            swept_ms,
            collected: self.garbage.record().all(),
            kept: journal.map_or(0, |journal| journal.counted().1),
            met: self.peers.met(),
            parted: Vec::new(),
            move_progress: self.moves.progress(&facts.for_moves()),
            empty_start: self.catching_up.empty_start(),
            is_at_rest: self.garbage.is_at_rest(),
            passed_ms: self.garbage.collector().passed_ms(),
            is_searching: self.catching_up.is_searching(facts),
            is_copying: self.moves.is_copying(&facts.for_moves()),
            side: self.garbage.side_report().map(Box::new),
            ended_fences,
            departures: Box::new(self.garbage.departure_report(facts)),
            omitted: Default::default(),
            retried_writers: TrailingField(self.garbage.retried_writers().to_vec()),
            displaced_minutes: TrailingField(facts.view.departures.displaced_minutes.clone()),
            fences: TrailingField(fences),
        }
    }
}
