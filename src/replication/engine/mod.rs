//! The replication engine owns the parts of this crate and wires them together. It gives each part
//! what the others have found out, and tells the caller what to send, dial, close and write. The
//! rules of replication are in the parts.
//!
//! The caller holds a lock around the engine, as several threads call it. The engine's own methods
//! advance time, drain the store and receive frames. Each other job has a type of its own:
//!
//! | job | type | used by |
//! |---|---|---|
//! | begin and end connections | [`Handshakes`] | the peer thread |
//! | go round broken links | [`Tunnels`] | the peer thread |
//! | send frames | [`Traffic`] | the peer thread |
//! | write the journal | [`Persistence`], [`Durability`] | the disk thread |
//! | change members and slots | [`Administration`] | CLUSTER, the shutdown |
//! | choose the primary | [`Failover`], [`Roles`] | the peer thread, FAILOVER |
//! | announce the service | [`ServiceNotices`] | the start, the shutdown |
//! | report | [`Inspection`], [`ReplicaIdentity`] | INFO, CLUSTER, health checks |
//! | read without the lock | [`Handles`] | the serving threads |
//!
//! Both the peer thread and the disk thread drain the store. Otherwise a client that waits for the
//! disk would also wait for the peer thread, which may be busy with a large merge. On a node
//! without peers, the disk thread also ticks the engine.

mod absence;
mod admission;
mod atomic_writes;
mod catching_up;
mod commands;
mod disk;
mod drains;
mod garbage;
mod held_frames;
mod housekeeping;
mod identity;
mod incoming;
mod interfaces;
#[cfg(test)]
mod large_key_tests;
mod leaving;
mod members;
mod moves;
mod packets;
mod primary;
mod quorum;
mod recording;
mod releases;
mod reports;
mod retirement;
mod roles;
mod roster;
mod rounds;
mod rules;
mod stored_fences;
mod survivors;
mod synced;
mod ticks;
mod votes;

pub use interfaces::{
    Administration, Durability, Failover, Handles, Handshakes, Inspection, Persistence, Traffic,
    Tunnels,
};
pub use leaving::{LeaveRefusal, LeaveWait};
pub use roles::Roles;

use super::absence::{Absence, Side};
use super::admission::{Admission, Provenance};
use super::anti_entropy::{DeferredRoots, RecentMerges, SecondRound};
use super::caller::Now;
use super::folding::Folding;
use super::garbage::Collector;
use super::groups::Moves;
use super::identity::ReplicaIdentity;
use super::journal::Journal;
use super::members::{FailureDetector, MembershipView};
use super::merging::Merger;
use super::outbound::Outbound;
use super::peers::PeerTable;
use super::progress::DrainProgress;
use super::recorder::EventRecorder;
use super::service::{Gate, ServiceNotices, Stalls};
use super::settings::ReplicationSettings;
use super::synced::Synced;
use super::versions::{EndedBatchLogs, VersionReports, Versions};
use super::wire::message::{EmptyStart, Finding};
use catching_up::Staleness;
use headcount_base::{MonoMs, NodeId, Replica};
use headcount_store::Keyspace;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use reports::Reported;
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
    /// When this boot began.
    started_ms: MonoMs,
    /// Which writes peers and disk have confirmed. Other threads read it without the engine's lock.
    progress: Arc<DrainProgress>,
    /// Set when this node is leaving the cluster. It then dials no other node.
    departure: Option<Departure>,
    identity: ReplicaIdentity,
    view: MembershipView,
    detector: FailureDetector,
    peers: PeerTable,
    outbound: Outbound,
    versions: Versions,
    ended_logs: EndedBatchLogs,
    merger: Merger,
    /// The peers of which frames may be held.
    holding: BTreeSet<NodeId>,
    recent_merges: RecentMerges,
    deferred_roots: DeferredRoots,
    second_round: SecondRound,
    collector: Collector,
    absence: Absence,
    folding: Folding,
    /// When this node's group started without any data; `None` if the group may have earlier data.
    empty_start: Option<EmptyStart>,
    admission: Admission,
    /// Records for the disk; `None` on a node that keeps nothing on disk.
    journal: Option<Journal>,
    moves: Moves,
    /// Decides whether clients are served.
    gate: Gate,
    staleness: Staleness,
    /// Whether a payload of DUMP says that the next batch has all writes of the running script.
    is_next_batch_named: bool,
    /// When the last step of FLUSHDB or FLUSHALL was taken.
    deleted_ms: MonoMs,
    notices: ServiceNotices,
    roles: Roles,
    recorder: EventRecorder,
    synced: Synced,
    stalls: Arc<Stalls>,
    reported: Reported,
}

/// Why this node is leaving the cluster.
#[derive(Clone, Copy, Debug)]
enum Departure {
    Shutdown,
    /// CLUSTER RESET takes effect at `due_ms` (monotonic). The peers have to get the batches up to
    /// `since` first. With `hard` the node also gets a new id.
    Reset {
        due_ms: MonoMs,
        hard: bool,
        since: u64,
    },
    /// The node starts empty, in the incarnation `next` or later, once its files are set aside.
    GivingUp {
        next: u64,
        awaits_files: bool,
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
            started_ms: now.mono_ms,
            progress: Arc::default(),
            departure: None,
            view: MembershipView::new(identity.entry(), &identity.settings().group),
            detector: FailureDetector::new(identity.settings(), detector_seed),
            admission: Admission::new(Provenance::new(identity.settings().incarnation)),
            identity,
            peers,
            outbound: Outbound::default(),
            versions: Versions::default(),
            ended_logs: EndedBatchLogs::default(),
            merger: Merger::default(),
            holding: BTreeSet::new(),
            recent_merges: RecentMerges::default(),
            deferred_roots: DeferredRoots::default(),
            second_round: SecondRound::default(),
            collector: Collector::default(),
            absence: Absence::default(),
            folding: Folding::default(),
            empty_start: Some(EmptyStart { at_ms: now.wall_ms, finding: Finding::Pending }),

            journal: None,
            moves: Moves::default(),
            gate: Gate::closed(now),
            staleness: Staleness::default(),
            is_next_batch_named: false,
            deleted_ms: MonoMs::ZERO,
            notices: ServiceNotices::default(),
            roles: Roles::default(),
            recorder: EventRecorder::default(),
            synced: Synced::default(),
            stalls: Arc::default(),
            reported: Reported::default(),
        };
        engine.restart_move_step();
        engine.report_collected();
        engine.review_gate(now);
        engine
    }

    pub fn settings(&self) -> &ReplicationSettings {
        self.identity.settings()
    }

    /// Who this node is, and in which epoch it writes.
    pub fn identity(&self) -> &ReplicaIdentity {
        &self.identity
    }

    /// Which node is the primary, and whether this one votes.
    pub fn roles(&self) -> &Roles {
        &self.roles
    }

    /// What this node announces about its service. The next tick sends a change to the peers.
    pub fn notices_mut(&mut self) -> &mut ServiceNotices {
        &mut self.notices
    }

    /// Does everything that is due: drains the store, compares with peers, collects garbage, probes
    /// members.
    pub fn tick(&mut self, keyspace: &Keyspace, now: Now) {
        self.begin_tick(keyspace, now);
        // The limit has to last until the next tick.
        let slack_ms = self.settings().clock_slack_ms();
        let until_ms = self.settings().heartbeat_ms().min(slack_ms);
        self.peers.limit_stamps(keyspace, slack_ms + until_ms, now);
        keyspace.set_stamps_deadlines(self.view.others().next().is_some());
        self.review_tokens(keyspace, now);
        self.review_admission(keyspace, now);
        self.reset_if_due(keyspace, now);
        self.settle_epoch(keyspace, now);
        self.record_repeats(keyspace, now);
        self.merge_delayed(keyspace, now);
        self.detector.tick(now);
        let heartbeat_ms = self.settings().heartbeat_ms();
        if self.ticks.is_heartbeat_due(heartbeat_ms, now) {
            self.detector.run_ahead(heartbeat_ms, now);
        }
        self.follow_detector(now);
        self.close_silent_connections(now);
        self.give_up_fences_for_backup(now);
        self.go_on_deleting(keyspace, now);
        self.flush_and_request_acks(keyspace, now);
        if self.outbound.batch_log().is_freeing() {
            self.trim_batch_log(keyspace, now);
        }
        self.skip_backlogs(keyspace, now);
        self.release_frames(keyspace, now);
        self.receive_deferred_roots(keyspace, now);
        self.peers.advance_rounds(keyspace, now);
        self.check_side(now);
        if self.ticks.take_housekeeping(now) {
            self.run_housekeeping(keyspace, now);
        } else {
            self.go_on_closing(keyspace, now);
            if self.collector.is_collecting() {
                self.collect(keyspace, now);
            }
        }
        self.build_fence(keyspace, now);
        self.advance_folding(keyspace, now);
        self.review_voters(now);
        self.begin_round(now);
        self.review_gate(now);
        self.advance_moves(keyspace, now);
        self.review_empty_start(now);
        self.review_service(now);
        self.advance_roles(keyspace, now);
        self.send_notice(now);
        self.advance_recorder(keyspace, now);
        self.advance_synced(keyspace, now);
        self.send_acks(now);
        self.report_progress();
        self.report_collected();
        let deadline_ms = self.deadline_ms(keyspace).min(now.mono_ms + until_ms);
        self.end_tick(deadline_ms);
    }

    /// Replaces [`ReplicationEngine::tick`] while a script runs. It does what needs no keys of the
    /// script, so this node keeps sending heartbeats.
    pub fn tick_beside_script(&mut self, keyspace: &Keyspace, now: Now) {
        self.begin_tick(keyspace, now);
        self.detector.tick(now);
        self.follow_detector(now);
        self.close_silent_connections(now);
        self.flush_beside_script(keyspace, now);
        self.review_service(now);
        self.send_notice(now);
        self.roles.review.script_ms = now.mono_ms;
        self.roles.succession.renew(now.mono_ms, self.lease_ms());
        self.send_acks(now);
        self.report_progress();
        self.end_tick(now.mono_ms);
    }

    /// Returns the monotonic time at which to call [`ReplicationEngine::tick`] next if nothing is
    /// written. Any other call may make it earlier.
    pub fn next_wake_ms(&self) -> MonoMs {
        self.ticks.due_ms().min(self.roles.quorum.probe_ms.unwrap_or(MonoMs::NEVER))
    }

    /// Returns the monotonic time from which a local write makes a tick due. On an idle node that
    /// time is in the past. On a busy one, the writes until then share a batch.
    pub fn next_drain_ms(&self) -> MonoMs {
        self.ticks.drain_ms()
    }

    /// Returns the first deadline of any part. It is 0 while work is in progress that each tick
    /// takes a step further.
    fn deadline_ms(&self, keyspace: &Keyspace) -> MonoMs {
        let is_busy = !self.gate.is_open()
            || self.identity.is_asking()
            || self.departure.is_some()
            || self.roles.succession.is_bidding()
            || self.roles.quorum.is_busy()
            || self.has_rounds()
            || self.has_synced_calls()
            || self.folding.is_busy()
            || self.collector.is_closing()
            || self.collector.is_collecting()
            || self.absence.side.as_ref().is_some_and(Side::is_scanning)
            || self.outbound.batch_log().is_freeing()
            || !self.holding.is_empty()
            || self.deferred_roots.is_waiting()
            || self.moves.is_busy(self.view.slot_map())
            || self.durability().is_under_back_pressure()
            || keyspace.is_flushing()
            || keyspace.has_dirty();
        let of_peers = || self.peers.deadline_ms(self.silence_limits(), self.ticks.woke_ms());
        let roles_ms =
            self.recorder.due_ms().unwrap_or(MonoMs::NEVER).min(self.roles.review.deadline_ms());
        if is_busy {
            MonoMs::ZERO
        } else {
            of_peers().min(self.detector.deadline_ms()).min(roles_ms)
        }
    }

    /// The replica as which this node writes.
    fn me(&self) -> Replica {
        self.identity.replica()
    }

    /// Borrows the members' version reports and this node's own versions.
    fn reports(&self) -> VersionReports<'_> {
        let ReplicationEngine { identity, versions, view, peers, .. } = self;
        VersionReports { identity, versions, view, peers }
    }

    /// Records a tick. A late tick means that this node was stalled, perhaps by a merge. Its peers'
    /// messages are still unread then, so the peers must not count as silent.
    fn begin_tick(&mut self, keyspace: &Keyspace, now: Now) {
        let stalled_ms = self.ticks.since_last_ms(now);
        if stalled_ms >= self.lease_ms() {
            let unannounced_ms = now.mono_ms.since(self.stalls.last_keepalive_ms());
            self.roles.review.was_frozen |= stalled_ms.min(unannounced_ms) >= self.lease_ms();
            self.roles.succession.note_stall();
        }
        self.roles.quorum.probe_ms = None;
        self.peers.follow_place(&self.notices.latest().place);
        if self.ticks.begin(now) {
            self.gate.note_progress(now.mono_ms);
        }
        if keyspace.has_dirty() || self.outbound.open_batch().is_some() {
            self.ticks.pace_drain(self.settings().tick_ms);
        }
    }

    fn end_tick(&mut self, deadline_ms: MonoMs) {
        self.ticks.plan(deadline_ms, self.identity.settings());
        let timeout_ms = self.settings().node_timeout_ms;
        self.stalls.expect_tick(self.ticks.due_ms(), self.lease_ms(), timeout_ms);
    }
}
