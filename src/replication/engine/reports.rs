//! What every tick reports to peers, and publishes to this node's commands.

use super::ReplicationEngine;
use crate::absence::{Side, window_bytes};
use crate::anti_entropy::SecondRound;
use crate::caller::Now;
use crate::journal::Journal;
use crate::outbound::BatchAudience;
use crate::peers::{Distance, PeerState};
use crate::progress::Confirmed;
use crate::wire::message::{EmptyStart, MoveProgress, SideReport, TrailingField, VersionReport};
use crate::wire::{ReportFrames, Service, VersionVector, vector};
use headcount_base::{NodeId, UnixMs};
use headcount_store::Keyspace;

/// A smaller window, as under a low `maxmemory`, could drop batches that wait for a bundle.
const BUNDLING_WINDOW_BYTES: usize = 64 << 10;

/// What this node has told its peers in version reports.
#[derive(Debug, Default)]
pub(super) struct Reported {
    standing: Standing,
    /// The report at the last housekeeping, without its times, which change every second.
    regular: Option<VersionReport>,
    is_at_rest: bool,
}

/// The facts of a version report that peers act on at once. A change of them is reported without
/// waiting for the next regular report.
#[derive(Debug, Default, PartialEq, Eq)]
struct Standing {
    view: u64,
    met: Vec<(NodeId, u64)>,
    move_progress: MoveProgress,
    empty_start: Option<EmptyStart>,
    is_searching: bool,
    is_copying: bool,
    is_serving: bool,
    side: Option<SideReport>,
    electorate: u64,
}

impl ReplicationEngine {
    /// Updates whether this node's notice says that it serves clients.
    pub(super) fn review_service(&mut self, now: Now) {
        if self.notices.set_open(self.gate.is_open()) {
            self.notices.rank_last(self.last_seniority(now), now);
        }
    }

    /// Sends this node's service notice to the peers if it has changed.
    pub(super) fn send_notice(&mut self, now: Now) {
        if let Some(frame) = self.notices.take_changed(now) {
            self.peers.send_to_all(&frame);
        }
    }

    /// Releases the batches for other regions that have waited for long enough. Those with a limit
    /// do not wait, because limits overrun by what is on its way.
    pub(super) fn release_bundles(&mut self, keyspace: &Keyspace, now: Now) {
        let are_urgent = self.outbound.take_has_limits()
            || self.notices.latest().service == Service::Ending
            || window_bytes(self.settings(), keyspace.memory.get()) < BUNDLING_WINDOW_BYTES;
        let (batch_log, view) = (self.outbound.batch_log(), &self.view);
        let due_ms = self.peers.release_bundles(
            batch_log,
            |node| view.is_in_my_group(node),
            are_urgent,
            now,
        );
        self.ticks.wake_by(due_ms);
    }

    /// Sends the heartbeats, acknowledgements and version reports that are due.
    pub(super) fn send_acks(&mut self, now: Now) {
        self.close_batch();
        self.check_side(now);
        let standing = Standing {
            view: self.view.hash(),
            met: self.peers.met(),
            move_progress: self.moves.progress(&self.move_facts()),
            empty_start: self.empty_start,
            is_searching: self.is_searching(),
            is_copying: self.moves.is_copying(&self.move_facts()),
            is_serving: self.gate.is_open(),
            side: self.absence.side.as_ref().map(Side::report),
            electorate: self.view.departures.electorate.number,
        };
        if self.reported.standing != standing {
            self.reported.standing = standing;
            self.peers.report_to_all();
        }
        if self.ticks.take_heartbeat(self.settings().heartbeat_ms(), now) {
            self.peers.values_mut().for_each(PeerState::heartbeat_soon);
        }
        if self.peers.values().all(|peer| now.mono_ms < peer.ack_due_ms()) {
            return;
        }
        let is_due = self.peers.values().any(|peer| peer.is_report_due(now));
        let mut report = is_due.then(|| ReportFrames::new(self.version_report()));
        let (versions, last) = (&self.versions, self.outbound.batch_log().last());
        let certain = versions.certain(self.identity.settings().survives);
        for (node, peer) in self.peers.iter_mut().filter(|(_, it)| it.ack_due_ms() <= now.mono_ms) {
            let is_remote = !self.view.is_in_my_group(*node);
            let arrived = |batch_log| {
                let durable = certain.get(&batch_log).copied().filter(|_| is_remote);
                [versions.delivered(batch_log), versions.held(batch_log), durable.unwrap_or(0)]
            };
            peer.acknowledge(arrived, report.as_mut(), last, now);
        }
    }

    /// Schedules the version report of this second. A report has an entry for every node, so if
    /// nothing has changed, peers at rest get only a heartbeat.
    pub(super) fn report_regularly(&mut self, keyspace: &Keyspace, now: Now) {
        // A key whose expiry is not past by all clocks is noted again when it is collected.
        self.reported.is_at_rest =
            self.is_at_rest() && !keyspace.collector().has_noted_tombstones();
        let report = Some(VersionReport {
            swept_ms: UnixMs::ZERO,
            passed_ms: UnixMs::ZERO,
            ..self.version_report()
        });
        let has_changed = self.reported.regular != report;
        self.reported.regular = report;
        self.peers.report_regularly(has_changed, |node| self.view.is_in_my_group(node), now);
    }

    /// Schedules version reports because this node may have more for certain.
    pub(super) fn report_versions(&mut self) {
        let certain = self.versions.certain(self.identity.settings().survives);
        self.peers.report_certain(certain, self.moves.is_in_step(), |node| {
            self.view.is_in_my_group(node)
        });
    }

    /// Whether this node would learn nothing from a repetition of its peers' reports.
    fn is_at_rest(&self) -> bool {
        let is_settled = |(node, peer): (&NodeId, &PeerState)| {
            peer.version_report().is_none_or(|it| {
                peer.has_reported_collected() && self.versions.has_all_from(*node, &it.report.holds)
            })
        };
        !self.collector.has_garbage()
            && self.second_round == SecondRound::NotNeeded
            && self.view.is_quorum()
            && self.peers.iter().all(is_settled)
    }

    pub(super) fn version_report(&self) -> VersionReport {
        let holds = self.reports().certain().clone();
        self.assert_durable(&holds);
        // With a journal, incarnations are announced as causally stable only once that is durable.
        let collected_here = self.collector.stable();
        let (stable, swept_ms) = self.journal.as_ref().map_or(collected_here, Journal::stable);
        VersionReport {
            view: self.view.hash(),
            may: vector::beyond(self.versions.may(), &holds),
            holds,
            ends: VersionVector::new(),
            stable: stable.clone(),
            swept_ms,
            collected: self.collector.record().all(),
            kept: self.journal.as_ref().map_or(0, |journal| journal.counted().1),
            met: self.peers.met(),
            parted: Vec::new(),
            move_progress: self.moves.progress(&self.move_facts()),
            empty_start: self.empty_start,
            is_at_rest: self.reported.is_at_rest,
            passed_ms: self.collector.passed_ms(),
            is_searching: self.is_searching(),
            is_copying: self.moves.is_copying(&self.move_facts()),
            side: self.absence.side.as_ref().map(Side::report).map(Box::new),
            ended_fences: self.absence.ended_fences,
            departures: Box::new(self.departure_report()),
            omitted: Default::default(),
            retried_writers: TrailingField(self.folding.retried_writers.clone()),
            displaced_minutes: TrailingField(self.view.departures.displaced_minutes.clone()),
            fences: TrailingField(self.absence.fence_report(&self.view)),
        }
    }

    /// Publishes what each peer has confirmed, for WAIT and WAITAOF.
    pub(super) fn report_progress(&mut self) {
        let members = self.peers.iter().filter(|(node, _)| self.view.is_member(**node));
        let confirmed = members.map(|(node, peer)| self.confirmed_by(*node, peer));
        self.progress.set_confirmed(confirmed.collect());
    }

    /// Publishes what one peer has confirmed.
    pub(super) fn report_progress_of(&mut self, node: NodeId) {
        let confirmed = self.peers.get(&node).map(|peer| self.confirmed_by(node, peer));
        if !confirmed.is_some_and(|confirmed| self.progress.update_confirmed(confirmed)) {
            self.report_progress();
        }
    }

    fn confirmed_by(&self, node: NodeId, peer: &PeerState) -> Confirmed {
        let (me, batch_log) = (self.me(), self.outbound.batch_log());
        let drain_of = |seq: u64| batch_log.drain_of(seq);
        // A peer that has sent no version report yet has confirmed nothing.
        let (has, keeps) = match peer.version_report() {
            Some(_) => (drain_of(self.lacks_none_upto(node, peer)), drain_of(peer.holds(me))),
            None => (0, 0),
        };
        Confirmed {
            node,
            counts: self.view.is_in_my_group(node) && peer.is_connected(),
            far_region: if let Distance::Far(region) = peer.distance { Some(region) } else { None },
            has,
            keeps,
        }
    }

    /// The batch of this node up to which a peer has all that it needs, at least in memory.
    pub(super) fn lacks_none_upto(&self, node: NodeId, peer: &PeerState) -> u64 {
        let reader = BatchAudience::of(self.view.is_in_my_group(node));
        self.outbound.batch_log().empty_until(peer.has(self.me()), reader)
    }

    /// Publishes the facts about the members that DUMP and RESTORE need.
    pub(super) fn report_collected(&self) {
        let has_reported =
            |node| self.peers.get(&node).is_some_and(PeerState::has_reported_collected);
        // A node that has seeds but has never met another node does not know what was collected.
        let has_met = self.settings().seeds.is_empty() || self.view.count_known() > 1;
        let is_known = has_met && self.view.others().all(|entry| has_reported(entry.node));
        self.collector.record().note_members(is_known, self.view.entries(), self.survivors());
    }
}
