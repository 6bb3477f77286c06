//! The replication engine owns the parts of this crate and wires them together. It gives each part
//! what the others have found out, and tells the caller what to send, dial, close and write. The
//! rules of replication are in the parts.
//!
//! The caller holds a lock around the engine, as several threads call it:
//!
//! | thread | calls | purpose |
//! |---|---|---|
//! | peer thread | `tick`, and the methods in `links` and `incoming` | runs the protocol |
//! | disk thread | `flush`, and the methods in `disk` | takes records, reports them as durable |
//! | serving threads | the methods in `commands` | CLUSTER, INFO, DUMP |
//!
//! Both the peer thread and the disk thread drain the store. Otherwise a client that waits for the
//! disk would also wait for the peer thread, which may be busy with a large merge. On a node
//! without peers, the disk thread also ticks the engine.

mod commands;
mod disk;
mod identity;
mod incoming;
mod links;
mod moves;
mod survivors;
mod ticks;

use super::anti_entropy::RecentMerges;
use super::caller::Now;
use super::garbage::{Collector, GcRecord};
use super::groups::{Moves, SlotTable};
use super::identity::ReplicaIdentity;
use super::journal::Journal;
use super::members::{FailureDetector, MembershipView};
use super::merging::Merger;
use super::outbound::{BatchContext, Outbound};
use super::peers::{KnownTypes, PeerTable};
use super::progress::DrainProgress;
use super::rejoin::Rejoining;
use super::service::{Gate, Readiness, ServiceNotices};
use super::settings::ReplicationSettings;
use super::status::Health;
use super::versions::{EndedBatchLogs, VersionReports, Versions};
use super::wire::message::{EmptyStart, Finding};
use super::wire::{EncodedFrame, MemberState, VersionVector};
use headcount_base::Replica;
use headcount_store::{DrainExtent, Keyspace};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeSet;
use std::sync::Arc;
use ticks::Ticks;

/// How long a member has to be away before it is removed because another node runs at its address.
/// A member that has moved to another address connects sooner.
const REPLACED_AFTER_MS: u64 = 60_000;

/// One node's side of replication. The module of each part explains what it is for.
pub struct ReplicationEngine {
    rng: SmallRng,
    ticks: Ticks,
    /// Which writes peers and disk have confirmed. Other threads read it without the engine's lock.
    progress: Arc<DrainProgress>,
    /// Set when this node is leaving the cluster. It then dials no other node and does not rejoin.
    departure: Option<Departure>,
    identity: ReplicaIdentity,
    view: MembershipView,
    detector: FailureDetector,
    peers: PeerTable,
    outbound: Outbound,
    versions: Versions,
    ended_logs: EndedBatchLogs,
    merger: Merger,
    recent_merges: RecentMerges,
    collector: Collector,
    /// When this node's group started without any data; `None` if the group may have earlier data.
    empty_start: Option<EmptyStart>,
    rejoining: Rejoining,
    /// Records for the disk; `None` on a node that keeps nothing on disk.
    journal: Option<Journal>,
    moves: Moves,
    /// Decides whether clients are served.
    gate: Gate,
    notices: ServiceNotices,
}

/// Why this node is leaving the cluster.
#[derive(Clone, Copy, Debug)]
enum Departure {
    Shutdown,
    /// CLUSTER RESET takes effect at `due_ms` (monotonic). Only what is written after batch `since`
    /// survives it. With `hard` the node also gets a new id.
    Reset {
        due_ms: u64,
        hard: bool,
        since: u64,
    },
}

impl ReplicationEngine {
    /// Creates the engine of a node that starts without data. `seed` determines all of its
    /// randomness.
    pub fn new(settings: ReplicationSettings, seed: u64, now: Now) -> ReplicationEngine {
        let mut rng = SmallRng::seed_from_u64(seed);
        let (detector_seed, mark) = (rng.random(), rng.random());
        let mut peers = PeerTable::default();
        settings.seeds.iter().for_each(|seed| peers.add_seed(seed));
        let identity = ReplicaIdentity::new(settings, mark);
        let mut engine = ReplicationEngine {
            rng,
            ticks: Ticks::new(now),
            progress: Arc::default(),
            departure: None,
            view: MembershipView::new(identity.entry(), &identity.settings().group),
            detector: FailureDetector::new(identity.settings(), detector_seed),
            identity,
            peers,
            outbound: Outbound::default(),
            versions: Versions::default(),
            ended_logs: EndedBatchLogs::default(),
            merger: Merger::default(),
            recent_merges: RecentMerges::default(),
            collector: Collector::default(),
            empty_start: Some(EmptyStart { at_ms: now.wall_ms, finding: Finding::Pending }),
            rejoining: Rejoining::default(),
            journal: None,
            moves: Moves::default(),
            gate: Gate::closed(now),
            notices: ServiceNotices::default(),
        };
        engine.restart_move_step();
        engine.open_if_alone(now);
        engine
    }

    pub fn settings(&self) -> &ReplicationSettings {
        self.identity.settings()
    }

    /// Returns the progress that WAIT reads without locking the engine.
    pub fn progress(&self) -> Arc<DrainProgress> {
        self.progress.clone()
    }

    /// Returns the record of garbage collection that DUMP and RESTORE consult.
    pub fn collected(&self) -> Arc<GcRecord> {
        self.collector.record().clone()
    }

    /// Returns a handle by which commands learn which data types all peers know.
    pub fn known_types(&self) -> Arc<KnownTypes> {
        self.peers.known_types()
    }

    /// Returns a handle by which commands learn which slots this node serves.
    pub fn slot_table(&self) -> Arc<SlotTable> {
        self.moves.table().clone()
    }

    /// Returns a handle by which other threads learn whether clients are served.
    pub fn readiness(&self) -> Arc<Readiness> {
        self.gate.published()
    }

    /// Does everything that is due: drains the store, compares with peers, collects garbage, probes
    /// members.
    pub fn tick(&mut self, keyspace: &Keyspace, now: Now) {
        self.begin_tick(now);
        self.peers.limit_stamps(keyspace, self.settings().clock_slack_ms(), now);
        self.reset_if_due(keyspace, now);
        self.settle_epoch(keyspace, now);
        #[cfg(debug_assertions)]
        self.merge_delayed(keyspace, now);
        self.detector.tick(now);
        self.follow_detector(now);
        self.close_silent_links(now);
        self.flush(keyspace, now);
        self.peers.advance_rounds(keyspace, now);
        if self.ticks.take_housekeeping(now) {
            self.run_housekeeping(keyspace, now);
        }
        let interval_ms = self.settings().sync_interval_ms;
        self.peers.begin_round(self.versions.holds(), interval_ms, now);
        self.open_if_alone(now);
        self.advance_moves(keyspace, now);
        self.review_empty_start(now);
        self.send_notice(now);
        self.send_acks(now);
        self.report_progress();
        self.report_collected();
    }

    /// Replaces [`ReplicationEngine::tick`] while a script runs. It does what needs no keys of the
    /// script, so this node keeps sending heartbeats.
    pub fn tick_beside_script(&mut self, keyspace: &Keyspace, now: Now) {
        self.begin_tick(now);
        self.detector.tick(now);
        self.follow_detector(now);
        self.close_silent_links(now);
        self.flush_beside_script(keyspace, now);
        self.send_notice(now);
        self.send_acks(now);
        self.report_progress();
    }

    /// Returns the monotonic time at which to call [`ReplicationEngine::tick`] next.
    pub fn next_wake_ms(&self) -> u64 {
        self.ticks.last_ms() + self.settings().tick_ms
    }

    /// Drains local writes immediately, unless the journal is full.
    pub fn flush(&mut self, keyspace: &Keyspace, now: Now) {
        if !self.is_under_back_pressure() {
            self.drain(keyspace, now);
        }
    }

    /// Replaces [`ReplicationEngine::flush`] while a script runs, and drains the shards that the
    /// script does not hold.
    pub fn flush_beside_script(&mut self, keyspace: &Keyspace, now: Now) {
        if !self.is_under_back_pressure() {
            // This drain is never marked as finished, as dirty keys may be left. Clients wait for
            // the next one.
            self.progress.begin();
            self.drain_to_batch_log(keyspace, DrainExtent::BesideScript, now);
        }
    }

    /// The replica as which this node writes.
    pub fn me(&self) -> Replica {
        self.identity.replica()
    }

    /// Returns a view of the members' version reports and this node's own versions.
    fn reports(&self) -> VersionReports<'_> {
        let ReplicationEngine { identity, versions, view, peers, .. } = self;
        VersionReports { identity, versions, view, peers }
    }

    /// Records a tick. A late tick means that this node was stalled, perhaps by a merge. Its peers'
    /// messages are still unread then, so the peers must not count as silent.
    fn begin_tick(&mut self, now: Now) {
        if self.ticks.begin(now) {
            self.gate.restart_wait(now);
        }
    }

    /// Tells the store that it needs no tombstones, if no other node can have its data.
    fn note_unshared(&self, keyspace: &Keyspace) {
        if self.settings().is_alone() && self.view.others().next().is_none() {
            keyspace.note_unshared();
        }
    }

    /// Drains all dirty keys into the batch log.
    fn drain(&mut self, keyspace: &Keyspace, now: Now) {
        self.note_unshared(keyspace);
        let drain = self.progress.begin();
        self.drain_to_batch_log(keyspace, DrainExtent::Whole, now);
        // The new batches contain the backup payloads that RESTORE has merged, so the upper bound
        // has to cover these.
        let mut merged = self.collector.record().take_merged();
        merged.remove(&self.me());
        self.versions.expect(&merged);
        self.outbound.finish_drain(drain);
        // A node without peers need not keep batches for anybody.
        let window_bytes = self.settings().window_bytes;
        if !keyspace.has_peers() || self.outbound.batch_log().bytes() > window_bytes {
            self.trim_batch_log();
        }
    }

    fn drain_to_batch_log(&mut self, keyspace: &Keyspace, extent: DrainExtent, now: Now) {
        if keyspace.has_dirty() {
            let ReplicationEngine { identity, versions, view, peers, progress, moves, .. } = self;
            let (me, division) = (identity.replica(), moves.division());
            let context = BatchContext { keyspace, me, division, progress, now };
            let reports = VersionReports { identity, versions, view, peers };
            self.outbound.discard_confirmed(|within| reports.all_hold(within));
            let needs_states =
                keyspace.has_peers() || self.journal.as_ref().is_none_or(Journal::has_states);
            let frames = self.outbound.drain(&context, extent, versions.may(), needs_states);
            self.record_batches(&frames);
        } else {
            self.outbound.free_buffers();
        }
        self.progress.set_encoding_bytes(self.outbound.buffer_bytes());
        // The journal may also have grown by batches of peers.
        self.progress.set_journal_bytes(self.journal_bytes() as u64);
    }

    /// Records new batches of this node in the journal and in its version vectors.
    fn record_batches(&mut self, frames: &[EncodedFrame]) {
        if let Some(journal) = &mut self.journal {
            let node = self.identity.settings().node;
            frames.iter().for_each(|frame| journal.own(node, frame));
        }
        if !frames.is_empty() {
            self.versions.wrote(self.identity.replica(), self.outbound.batch_log().last());
        }
    }
}

/// Housekeeping.
impl ReplicationEngine {
    fn run_housekeeping(&mut self, keyspace: &Keyspace, now: Now) {
        if !self.is_under_back_pressure() {
            self.close_gc_epoch(keyspace, now);
        }
        self.close_ended_gaps(now);
        self.review_epochs();
        self.moves.check_for_foreign_keys(keyspace);
        if self.moves.allows_collection(&self.move_facts()) {
            self.collect(keyspace, now);
        }
        self.trim_batch_log();
        self.merge_undelivered(keyspace, now);
        self.remove_missing(now);
        if self.peers.give_up_stalled_rounds(self.ticks.woke_ms()) {
            let timeout_ms = self.settings().node_timeout_ms;
            self.gate.open_if_overdue("the other node did not answer in time", timeout_ms, now);
        }
        self.peers.warn_of_clocks(self.settings().clock_warning_ms);
    }

    /// Closes the current GC epoch. The drain puts all of its tombstones into the batch log, so the
    /// upper bound `may` that is kept with the GC epoch covers them.
    fn close_gc_epoch(&mut self, keyspace: &Keyspace, now: Now) {
        // Peers wait until everything that has expired by now is causally stable here, so the GC
        // epoch has to list all of it. During CLIENT PAUSE it cannot.
        let is_swept = keyspace.expire_all(now.wall_ms);
        let (gc_epoch, keys) = keyspace.close_gc_epoch(now.wall_ms);
        self.drain(keyspace, now);
        if keyspace.take_deleted_in(gc_epoch) {
            self.collector.record().note(gc_epoch, self.versions.may());
        }
        self.collector.close(
            gc_epoch,
            keys,
            (self.versions.holds(), self.versions.may()),
            is_swept,
            now,
        );
    }

    /// Drops the garbage that all members have confirmed.
    fn collect(&mut self, keyspace: &Keyspace, now: Now) {
        if self.view.others().next().is_none() && self.collector.has_garbage() {
            // By R4, nodes that join later must not get batches with data that is about to be
            // collected.
            self.outbound.note_sent(self.outbound.batch_log().last());
        }
        let ReplicationEngine { identity, versions, view, peers, journal, .. } = self;
        let reports = VersionReports { identity, versions, view, peers };
        let is_durably_stable = |may: &VersionVector, swept_ms| {
            journal.as_ref().is_none_or(|journal| journal.is_durably_stable(may, swept_ms))
        };
        let grace_ms = identity.settings().grace_ms;
        let ended = self.collector.advance(keyspace, &reports, is_durably_stable, grace_ms, now);
        if let Some(journal) = journal {
            ended.iter().for_each(|ended| journal.ended(ended, now.wall_ms));
        }
    }

    /// Closes the gaps in ended batch logs once this node has everything that is left of them.
    fn close_ended_gaps(&mut self, now: Now) {
        let ReplicationEngine { identity, versions, view, peers, .. } = self;
        let reports = VersionReports { identity, versions, view, peers };
        let (closed, has_new) = self.ended_logs.check(&reports, now);
        if has_new {
            self.peers.compare_with_all();
        }
        for (batch_log, upto) in closed {
            if !self.view.is_member(batch_log.node) {
                self.versions.note_end_of(batch_log);
            }
            self.versions.close_gap(batch_log, upto);
        }
    }

    /// Closes an epoch of an earlier boot if no member has more of it than this node. Drops an
    /// abandoned epoch once all members have as much of it as this node.
    fn review_epochs(&mut self) {
        if !self.reports().settled() {
            return;
        }
        for batch_log in self.identity.earlier_batch_logs() {
            let reports = self.reports();
            let held = reports.certain().get(&batch_log).copied().unwrap_or(0);
            let has_all = reports.has_all_of(batch_log);
            let all_have = reports.all_hold(&VersionVector::from([(batch_log, held)]));
            self.identity.review_epoch(batch_log.epoch, has_all, all_have);
        }
    }

    /// Drops the batches that all members have, and the oldest ones beyond the window.
    fn trim_batch_log(&mut self) {
        let me = self.me();
        let mut possible_ends = Vec::new();
        for entry in self.view.others() {
            match self.peers.get(&entry.node) {
                Some(peer) => possible_ends.extend(peer.possible_ends(me)),
                None => possible_ends.push(0..=0),
            }
        }
        if possible_ends.is_empty() && self.identity.has_greeted() {
            // A node may have admitted this one and lost the connection before it could reply. If
            // it removes this node later, none of this node's writes count as delivered.
            possible_ends.push(0..=0);
        }
        // After CLUSTER RESET, this node keeps what clients have written since the command.
        if let Some(Departure::Reset { since, .. }) = self.departure {
            possible_ends.push(since..=since);
        }
        let held = |node| self.peers.get(&node).map_or(0, |peer| peer.holds(me));
        let all_hold = self.view.others().map(|entry| held(entry.node)).min().unwrap_or(0);
        self.outbound.trim(&possible_ends, all_hold, self.identity.settings());
    }

    /// Removes members that have been away for longer than `node-forget-after`, and those at whose
    /// address another node runs.
    fn remove_missing(&mut self, now: Now) {
        let up = self.peers.iter().filter(|(_, peer)| peer.is_up()).map(|(node, _)| *node);
        let here: BTreeSet<u32> = up.chain([self.settings().node]).collect();
        for (node, is_replaced) in self.view.missing(&here) {
            let Some(peer) = self.peers.get(&node) else { continue };
            let away_ms = peer.away_ms(now);
            if self.detector.health(node) == Some(Health::Alive) {
                continue;
            }
            if is_replaced && away_ms > REPLACED_AFTER_MS {
                tracing::warn!(
                    "Removed node {node:08x}, which is down: another node runs at its address {}",
                    peer.address()
                );
                self.remove_member(node, MemberState::Removed, "is removed");
            } else if away_ms > self.settings().forget_after_ms {
                tracing::warn!(
                    "Removed node {node:08x}, which was away for {away_ms} ms (node-forget-after)"
                );
                self.remove_member(node, MemberState::Removed, "is removed");
            }
        }
    }
}
