//! The replication engine: one node's side of replication, behind one lock.
//!
//! Four *parts* own the state and the rules: [`Membership`], [`CatchingUp`], [`Garbage`] and
//! [`Leadership`]. A part reads [`Facts`], changes its own state, and returns [`Effects`]. No part
//! calls another. The engine connects them: it calls the parts in the order of
//! [`ReplicationEngine::tick`], hands them what arrives, and carries out their effects on the
//! [`PeerTable`] and the [`BatchLogs`].
//!
//! | file | has | for |
//! |---|---|---|
//! | `tick`, `moves`, `recording`, `reports` | all that time makes due | the peer thread |
//! | `connections` | handshakes, and the frames to send | the peer thread |
//! | `incoming`, `messages`, `rounds` | what peers send, and the answers | the peer thread |
//! | `drains` | this node's writes, as batches | the peer, disk and serving threads |
//! | `disk` | record groups, snapshots, and the start from stored data | the disk thread |
//! | `commands`, `status` | CLUSTER, DUMP and INFO | commands |
//!
//! A call that concerns only one part goes straight to that part, as in
//! `engine.leadership.fail_over(…)`.

/// Borrows the [`Facts`] of an engine, field by field, so that a part can be changed meanwhile.
macro_rules! facts {
    ($engine:expr) => {
        $crate::facts::Facts {
            identity: $engine.membership.identity(),
            view: $engine.membership.view(),
            peers: &$engine.peers,
            logs: &$engine.logs,
            ticks: &$engine.ticks,
            moves: &$engine.moves,
            is_serving: $engine.catching_up.is_serving(),
            is_departing: $engine.membership.is_departing(),
        }
    };
}

/// Borrows the fields of an engine that a merge needs, one by one, so that the engine's `merger`
/// can be borrowed mutably at the same time.
macro_rules! target {
    ($engine:expr, $keyspace:expr, $now:expr) => {
        $crate::merging::MergeTarget {
            keyspace: $keyspace,
            moves: &mut $engine.moves,
            levels: $engine.leadership.levels_as_primary(),
            now: $now,
        }
    };
}

mod commands;
mod connections;
mod disk;
mod drains;
mod incoming;
#[cfg(test)]
mod large_key_tests;
mod messages;
mod moves;
mod recording;
mod reports;
mod rounds;
mod status;
mod tick;

pub use connections::Arrival;

use crate::batch_logs::BatchLogs;
use crate::caller::Now;
use crate::catching_up::CatchingUp;
use crate::effects::{Effect, Effects};
#[cfg(doc)]
use crate::facts::Facts;
use crate::garbage::Garbage;
use crate::groups::{Moves, SlotTable};
use crate::leadership::Leadership;
use crate::membership::Membership;
use crate::merging::Merger;
use crate::peers::{PeerTable, QueuedKind};
use crate::progress::DrainProgress;
use crate::recorder::EventRecorder;
use crate::service::{Readiness, Stalls};
use crate::settings::ReplicationSettings;
use crate::synced::{Synced, SyncedCalls};
use crate::ticks::Ticks;
use crate::tombstones::GcRecord;
use crate::wire::message::ControlMessage;
use headcount_base::MonoMs;
use rand::SeedableRng;
use rand::rngs::SmallRng;
use std::sync::Arc;

/// One node's side of replication. Several threads call it, under one lock.
pub struct ReplicationEngine {
    pub membership: Membership,
    pub catching_up: CatchingUp,
    garbage: Garbage,
    pub leadership: Leadership,

    pub peers: PeerTable,
    pub logs: BatchLogs,
    pub ticks: Ticks,
    merger: Merger,
    rng: SmallRng,

    /// Moves key slots between groups.
    moves: Moves,
    /// Writes events and peaks, on one node of each group.
    recorder: EventRecorder,
    /// Finds out when a call of SYNCED may run.
    synced: Synced,
}

/// What other threads use without the engine's lock. It stays valid for the life of the engine.
pub struct Handles {
    /// Which writes the peers and the disk have confirmed. WAIT reads it.
    pub progress: Arc<DrainProgress>,
    /// The record of garbage collection, which DUMP and RESTORE consult.
    pub collected: Arc<GcRecord>,
    /// Which slots this node serves.
    pub slot_table: Arc<SlotTable>,
    /// Whether clients are served.
    pub readiness: Arc<Readiness>,
    /// Whether the engine is stalled, so that keepalives have to be sent.
    pub stalls: Arc<Stalls>,
    /// The calls of SYNCED, which wait until this node has all acknowledged writes.
    pub synced_calls: Arc<SyncedCalls>,
}

impl ReplicationEngine {
    /// Creates the engine of a node that starts without data. `seed` determines all of its
    /// randomness.
    pub fn new(settings: ReplicationSettings, seed: u64, now: Now) -> ReplicationEngine {
        let (mut rng, mut peers) = (SmallRng::seed_from_u64(seed), PeerTable::default());
        peers.set_seeds(&settings.seeds);
        peers.begin_tick(&settings, now.mono_ms);
        let mut moves = Moves::default();
        let membership = Membership::new(settings, &mut rng);
        moves.restart_step(membership.slot_map(), &membership.settings().group);
        let mut engine = ReplicationEngine {
            membership,
            catching_up: CatchingUp::new(now),
            garbage: Garbage::default(),
            leadership: Leadership::default(),
            peers,
            logs: BatchLogs::default(),
            ticks: Ticks::new(now),
            merger: Merger::default(),
            rng,
            moves,
            recorder: EventRecorder::default(),
            synced: Synced::default(),
        };
        engine
            .garbage
            .publish_members(engine.catching_up.survivors(facts!(engine)), facts!(engine));
        engine.catching_up.review(facts!(engine), now);
        engine
    }

    pub fn settings(&self) -> &ReplicationSettings {
        self.membership.settings()
    }

    /// Applies a changed configuration. The identity of the node stays as it is.
    pub fn configure(&mut self, settings: ReplicationSettings) {
        self.peers.set_seeds(&settings.seeds);
        self.membership.configure(settings);
    }

    /// Returns handles to the state that the engine publishes to other threads.
    pub fn handles(&self) -> Handles {
        Handles {
            progress: self.logs.progress.clone(),
            collected: self.garbage.record().clone(),
            slot_table: self.moves.table().clone(),
            readiness: self.catching_up.readiness(),
            stalls: self.ticks.stalls.clone(),
            synced_calls: self.synced.calls.clone(),
        }
    }

    /// Returns the monotonic time at which to call [`ReplicationEngine::tick`] next if nothing is
    /// written. Any other call may make it earlier.
    pub fn next_wake_ms(&self) -> MonoMs {
        self.ticks.due_ms(self.peers.wants_tick).min(self.leadership.urgent_ms())
    }

    /// Carries out the effects of a part, in their order. Some effects call another part, whose
    /// effects are then carried out at once.
    fn carry_out(&mut self, effects: Effects) {
        for effect in effects.0 {
            let view = self.membership.view();
            match effect {
                Effect::Peers(effect) => {
                    self.peers.apply(effect, self.logs.last_batch(), |it| view.is_in_my_group(it));
                }
                Effect::Logs(effect) => self.logs.apply(effect),
                Effect::Acknowledge(node, now) => {
                    let identity = self.membership.identity();
                    self.peers.with(node, |peer| {
                        peer.heartbeat_soon();
                        self.logs.send_ack((node, peer), (identity, view), None, now);
                    });
                }
                Effect::WakeSoon => self.ticks.wake_soon(),
                Effect::EntryMerged { before, after, now } => {
                    let ended = self.garbage.check_side(facts!(self), now);
                    self.carry_out(ended);
                    if let Some(before) = before.as_ref().filter(|it| it.is_member()) {
                        self.garbage.note_changed_member(
                            after.node,
                            before.incarnation,
                            facts!(self),
                        );
                    }
                    let sent = self.logs.outbound.batch_log().sent();
                    self.peers.follow(before.as_deref(), &after, sent, now);
                    self.ticks.wake_soon();
                }
                Effect::MemberRemoved { node, incarnation, why } => {
                    self.garbage.note_changed_member(node, incarnation, facts!(self));
                    self.peers.remove(node, why);
                    self.ticks.wake_soon();
                }
                Effect::ViewChanged => {
                    self.ticks
                        .stalls
                        .set_addresses(view.others().map(|it| it.address.clone()).collect());
                    let frame = ControlMessage::View(view.entries().to_vec()).to_frame();
                    self.peers.send_latest_to_all(QueuedKind::View, &frame);
                }
                Effect::EpochBegun => {
                    self.logs.continue_as(self.membership.identity().replica());
                    self.peers.note_new_batch_log();
                }
                Effect::EpochSettled => self.catching_up.release(),
                Effect::GarbageWaitsFor(nodes) => {
                    self.catching_up.readiness().set_garbage_waits_for(nodes);
                }
                Effect::ForeignWritesShown => self.moves.copy.note_fetched(view.hash()),
                Effect::SlotsReleased { node, batches, now } => {
                    if let Some(hand_over) = self.moves.one_way_mut() {
                        hand_over.note_release(node, batches, now);
                    }
                    self.ticks.wake_now(now);
                }
            }
        }
    }
}
