//! The journal of a node that keeps its data on disk. It records drained batches, merged batches
//! and states, the steps of garbage collection, and the node's [`ReplicaState`],
//! in the order in which they reached the store. Replaying the records repeats the same merges.
//!
//! Records are handed to the disk in *record groups*, as in a group commit. The node confirms
//! nothing to its peers before the record group is durable. docs/design/file-format.md describes
//! the payloads.
//!
//! Stamps are reserved on disk for three seconds ahead of the clock. A start continues after the
//! reserved stamps only if the clock is more than three seconds behind them, which means that it
//! was set back. If a start always did, its writes would win over later writes of other nodes.
//!
//! If the disk is slow, up to 64 MB of records wait in memory. Beyond that, keys stay dirty and
//! connections are not read. A snapshot counts only when the log is durable up to the last state
//! that was read, because a state may have half of what a command did.

mod collections;
mod compat;
mod coverage;
mod kinds;
mod record_group_count;
mod redo;
pub mod replay;
mod replica_state;
pub mod saving;

use collections::ExpiredGenerations;
pub use coverage::without_states;
pub(crate) use kinds::*;
pub use replica_state::ReplicaState;
pub(crate) use replica_state::{CannotResume, Unfetched, first_stamp};

use super::progress::DrainProgress;
use super::tombstones::CollectorStep;
use super::wire::batch::Deltas;
use super::wire::vector::covers;
use super::wire::{EncodedFrame, NamesPage, PeerFrame, VersionVector};
use coverage::{Coverage, suspended};
use headcount_base::{NodeId, Replica, Stamp, UnixMs};
use headcount_store::SlotSet;
use record_group_count::RecordGroupCount;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};

/// Backpressure limit: while this many bytes wait for the disk, the node neither drains its store
/// nor receives from peers.
const FULL_BYTES: usize = 64 << 20;
/// How far stamps are reserved ahead of the wall clock. The reservation is renewed when half of it
/// is used.
pub(crate) const RESERVED_MS: u64 = 3_000;
/// How far stamps are reserved if they are already ahead of the wall clock. They then advance by
/// only a millisecond in thousands of writes, so with a longer reservation, each restart would push
/// the node further ahead.
const RESERVED_AHEAD_MS: u64 = 100;

/// A record of the journal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JournalRecord {
    /// The record kind with its flags, from 1 to 254.
    pub kind: u8,
    pub payload: Vec<u8>,
}

/// Records that are appended to the log together, in this order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordGroup {
    /// Identifies the record group when the disk reports it as durable. Numbers are consecutive.
    pub number: u64,
    /// The last drain of which these records and the earlier ones have all.
    pub drain: u64,
    pub records: Vec<JournalRecord>,
}

/// Databases and names of removed keys.
pub(crate) type Removed<'a> = Vec<(u16, &'a [u8])>;

/// Payload of a [`FRESH_STATE`] record: the state with which the node continues after it has
/// dropped everything.
#[derive(Debug, Serialize, Deserialize)]
pub struct FreshState {
    pub(crate) replica_state: ReplicaState,
    /// Number of states in `states`. Only earlier releases have kept any.
    pub(crate) count: u32,
    pub(crate) states: Vec<u8>,
}

/// With whom the journal allows this node to connect: as which replica and incarnation (`me`), and
/// with which `members`.
#[derive(Clone, Debug, Default)]
pub(crate) struct Announced {
    pub(crate) me: Option<(Replica, u64)>,
    pub(crate) members: Vec<NodeId>,
}

/// What the node may claim once a record group is durable.
#[derive(Debug)]
pub(crate) struct Claims {
    pub(crate) drain: u64,
    pub(crate) holds: VersionVector,
    pub(crate) stable: (VersionVector, UnixMs),
    pub(crate) announced: Announced,
}

/// A record group that the disk has taken, but that is not durable yet.
#[derive(Debug)]
struct PendingRecordGroup {
    /// The number of the record group in this boot.
    number: u64,
    /// The number of the record group, counted over all boots.
    total: u64,
    claims: Claims,
}

/// The records that wait to be written, and how much of the journal is durable.
#[derive(Debug, Default)]
pub(crate) struct Journal {
    records: Vec<JournalRecord>,
    bytes: usize,
    /// Number of the last record group that was taken in this boot.
    last_taken: u64,
    /// Number of the last record group of this boot that is durable.
    last_logged: u64,
    /// What the node held when the last durable record group was taken.
    logged_holds: VersionVector,
    coverage: Coverage,
    /// The record groups that were taken and whose states would not survive a crash yet.
    pending: VecDeque<PendingRecordGroup>,
    /// The [`ReplicaState`] that was recorded last.
    replica_state: Option<ReplicaState>,
    reserved: Stamp,
    /// The generations that are durably recorded as causally stable (see `Collector::stable`).
    stable: (VersionVector, UnixMs),
    /// Number of record groups that were taken, over all boots.
    total_taken: u64,
    /// Number of record groups that are durable, over all boots.
    total_durable: u64,
    count: RecordGroupCount,
    /// With whom this node may connect, according to the durable records.
    announced: Announced,
    /// The absent members of the fences that a crash would bring back, each with the last record
    /// group that stores such a fence.
    absent_in_fences: BTreeMap<NodeId, u64>,
    /// Whether something waits for a snapshot, because the journal is suspended.
    pub(crate) awaits_snapshot: bool,
    /// Whether a snapshot begins after the next record group.
    pub(crate) is_snapshot_next: bool,
    /// The drain whose record group a client of a peer waits for.
    pub(crate) awaited_drain: u64,
}

impl Journal {
    fn batch(&mut self, node: NodeId, kind: u8, payload: &[u8]) {
        if self.coverage.has_states() {
            self.push(BATCH | kind, [&node.get().to_le_bytes(), payload].concat());
        }
    }

    /// Records a batch of a peer, as it has arrived.
    pub(crate) fn received(&mut self, node: NodeId, frame: &PeerFrame) {
        match &frame.compressed {
            Some(compressed) => self.batch(node, COMPRESSED, compressed),
            None => self.batch(node, 0, &frame.payload),
        }
    }

    /// Records a batch of this node itself.
    pub(crate) fn own(&mut self, node: NodeId, frame: &EncodedFrame) {
        let flags = OWN | if frame.is_compressed() { COMPRESSED } else { 0 };
        self.batch(node, flags, frame.payload());
    }

    pub(crate) fn states(&mut self, payload: &[u8]) {
        if self.coverage.has_states() {
            self.push(STATES, payload.to_vec());
        }
    }

    pub(crate) fn collected(&mut self, step: &CollectorStep, at_ms: UnixMs) {
        if self.coverage.has_states()
            && let Some(JournalRecord { kind, payload }) = collections::record_of(step, at_ms)
        {
            self.push(kind, payload);
        }
    }

    pub(crate) fn old_names(&mut self, page: &NamesPage) {
        self.push(OLD_NAMES, postcard::to_vec(page).unwrap_or_default());
    }

    /// The absent members of the stored fences that a crash would bring back.
    pub(crate) fn absent_in_logged_fences(&self) -> impl Iterator<Item = NodeId> {
        self.absent_in_fences.keys().copied()
    }

    /// Records that the node has dropped all keys in these slots.
    pub(crate) fn dropped_slots(&mut self, slots: &SlotSet) {
        if self.coverage.has_states() {
            let slots: Vec<u16> = slots.iter().collect();
            self.push(DROPPED_SLOTS, postcard::to_vec(&slots).unwrap_or_default());
        }
    }

    /// Records that the node has dropped all keys, and continues with `replica_state`.
    pub(crate) fn start_from_scratch(&mut self, replica_state: ReplicaState) {
        let states = Deltas::new(Stamp::NEVER).finish(&());
        let fresh = FreshState { replica_state, count: 0, states };
        // The new incarnation does not hold what the previous one did.
        self.pending.iter_mut().for_each(|it| it.claims.holds.clear());
        self.logged_holds.clear();
        // The record has no slot map, so the next one must have it.
        self.replica_state = None;
        self.push(FRESH_STATE, postcard::to_vec(&fresh).unwrap_or_default());
        // The record is a complete state, so recovery can use all that follows it, until the next
        // snapshot has ended.
        self.coverage = Coverage::Whole;
    }

    fn push(&mut self, kind: u8, payload: Vec<u8>) {
        self.bytes += payload.len();
        self.records.push(JournalRecord { kind, payload });
    }

    pub(crate) fn is_full(&self) -> bool {
        self.bytes >= FULL_BYTES
    }

    /// Size of the records that wait to be written.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// The generations that are durably recorded as causally stable, in the form of
    /// `Collector::stable`. Only these may be announced to peers.
    pub(crate) fn stable(&self) -> (&VersionVector, UnixMs) {
        (&self.stable.0, self.stable.1)
    }

    /// Withdraws all claims that generations are causally stable.
    pub(crate) fn withdraw_stable(&mut self) {
        let claims = self.pending.iter_mut().map(|it| &mut it.claims.stable);
        claims
            .chain([&mut self.stable])
            .for_each(|stable| *stable = (VersionVector::new(), UnixMs::ZERO));
    }

    pub(crate) fn reserved(&self) -> Stamp {
        self.reserved
    }

    /// Whether the generations that `may` covers, and that had expired by the wall clock time
    /// `swept_ms`, are durably recorded as causally stable.
    pub(crate) fn is_durably_stable(&self, may: &VersionVector, swept_ms: UnixMs) -> bool {
        let (stable, upto_ms) = &self.stable;
        *upto_ms >= swept_ms && covers(stable, may)
    }

    /// Continues after the `total` record groups of earlier boots.
    pub(crate) fn continue_count(&mut self, total: u64) {
        (self.total_taken, self.total_durable) = (total, total);
        self.count = RecordGroupCount::new(total);
    }

    /// Records that a peer has admitted this boot, so that its further record groups are counted
    /// for peers.
    pub(crate) fn note_admitted(&mut self) {
        self.count.begin(self.total_taken);
    }

    /// The numbers of taken and of durable record groups, as [`RecordGroupCount`] counts them for
    /// peers.
    pub(crate) fn counted(&self) -> (u64, u64) {
        (self.count.of(self.total_taken), self.count.of(self.total_durable))
    }

    /// The number, over all boots, of the record group that will contain all records so far.
    pub(crate) fn next_record_group(&self) -> u64 {
        self.total_taken + u64::from(!self.records.is_empty())
    }

    /// Number of record groups that were taken, over all boots.
    pub(crate) fn total_taken(&self) -> u64 {
        self.total_taken
    }

    /// Number of record groups that are durable, over all boots.
    pub(crate) fn total_durable(&self) -> u64 {
        self.total_durable
    }

    /// Whether it is durably recorded that this node connects with peers as this replica and
    /// incarnation.
    pub(crate) fn is_announced(&self, me: Replica, incarnation: u64) -> bool {
        self.announced.me == Some((me, incarnation))
    }

    /// Whether the durable records still name another node incarnation than this one.
    pub(crate) fn awaits_record_of(&self, incarnation: u64) -> bool {
        self.announced.me.is_some_and(|(_, stored)| stored != incarnation)
    }

    /// Whether it is durably recorded that `node` is a member. After a crash this node asks all
    /// recorded members how much they have of its batch log.
    pub(crate) fn is_known(&self, node: NodeId) -> bool {
        self.announced.members.contains(&node)
    }

    /// The last batch of `me` that is on disk, and so may be sent. Without a full log, batches are
    /// sent at once.
    pub(crate) fn last_sendable(&self, me: Replica) -> u64 {
        match self.coverage {
            Coverage::Whole => self.logged_holds.get(&me).copied().unwrap_or(0),
            Coverage::Suspended { .. } | Coverage::Awaited { .. } => u64::MAX,
        }
    }

    /// Reserves stamps ahead of the clock, so that stamps do not go back after a restart even if
    /// the wall clock does. `wall_ms` is the time up to which stamps follow the wall clock.
    pub(crate) fn reserve(&mut self, last: Stamp, wall_ms: UnixMs) {
        let is_ahead = last.time() > wall_ms;
        let ahead_ms = if is_ahead { RESERVED_AHEAD_MS } else { RESERVED_MS };
        if last.ms() + ahead_ms / 2 > self.reserved.ms() {
            let until_ms = (last.time() + RESERVED_AHEAD_MS).max(wall_ms + RESERVED_MS);
            self.reserved = Stamp::at(until_ms);
        }
    }

    /// Whether states of keys are logged.
    pub(crate) fn has_states(&self) -> bool {
        self.coverage.has_states()
    }

    /// Whether recovery would read everything that is logged.
    pub(crate) fn is_whole(&self) -> bool {
        self.coverage == Coverage::Whole
    }

    /// Whether there is nothing to write: no records wait, and the relevant parts of
    /// `replica_state` are logged.
    pub(crate) fn is_idle(&self, replica_state: &ReplicaState) -> bool {
        let is_written = |written: &ReplicaState| match self.coverage.has_states() {
            true => written == replica_state,
            false => written.has_identity_of(replica_state),
        };
        self.records.is_empty() && self.replica_state.as_ref().is_some_and(is_written)
    }

    /// Stops logging states of keys, after the last record group that was taken.
    pub(crate) fn suspend(&mut self, at_ms: UnixMs) {
        let last = match self.coverage {
            Coverage::Whole => self.last_taken,
            Coverage::Suspended { last } | Coverage::Awaited { last } => last,
        };
        let JournalRecord { kind, payload } = suspended(at_ms);
        self.push(kind, payload);
        self.coverage = Coverage::Suspended { last };
    }

    /// Continues a journal that may have been suspended when the node ended.
    pub(crate) fn resume(&mut self) {
        self.push(RESUMED, Vec::new());
    }

    /// Logs states of keys again. Recovery can use them once the snapshot that now begins is
    /// complete.
    pub(crate) fn begin_snapshot(&mut self) {
        (self.is_snapshot_next, self.awaits_snapshot) = (true, false);
        if let Coverage::Suspended { last } = self.coverage {
            self.coverage = Coverage::Awaited { last };
            // The next record group then records what the node holds, even if that has not changed.
            self.replica_state = None;
        }
    }

    /// Records that the snapshot is complete, so recovery can use all that was logged since it
    /// began. Returns the last durable record group, or `None` if the log was complete anyway.
    pub(crate) fn complete_snapshot(&mut self) -> Option<u64> {
        let before = std::mem::replace(&mut self.coverage, Coverage::Whole);
        (before != Coverage::Whole).then_some(self.last_logged)
    }

    /// Handles a drain that needs no records. It is durable as soon as the last record group is.
    pub(crate) fn skip_record_group(&mut self, claims: Claims, progress: &DrainProgress) {
        let Claims { drain, stable, .. } = claims;
        match self.pending.back_mut() {
            Some(it) => (it.claims.drain, it.claims.stable) = (drain, stable),
            None => {
                self.stable = stable;
                progress.set_durable(drain);
            }
        }
        if self.last_logged == self.last_taken {
            progress.set_logged(drain);
        }
    }

    /// Takes the waiting records as a record group, and ends it with `replica_state`.
    pub(crate) fn close_record_group(
        &mut self,
        mut replica_state: ReplicaState,
        claims: Claims,
    ) -> RecordGroup {
        (self.last_taken, self.total_taken) = (self.last_taken + 1, self.total_taken + 1);
        replica_state.record_groups = self.count.of(self.total_taken);
        let absent = replica_state.fences.iter().flat_map(|fence| &fence.absent);
        self.absent_in_fences.extend(absent.map(|node| (*node, self.last_taken)));
        let JournalRecord { kind, payload } =
            replica_state.record_after(self.replica_state.as_ref());
        self.push(kind, payload);
        self.replica_state = Some(replica_state);
        self.bytes = 0;
        let drain = claims.drain;
        self.pending.push_back(PendingRecordGroup {
            number: self.last_taken,
            total: self.total_taken,
            claims,
        });
        RecordGroup { number: self.last_taken, drain, records: std::mem::take(&mut self.records) }
    }

    /// Reports that all record groups up to this one are durable. Returns what the node would now
    /// hold after a crash, if that has changed.
    pub(crate) fn note_durable(
        &mut self,
        record_group: u64,
        is_alone: bool,
        progress: &DrainProgress,
    ) -> Option<VersionVector> {
        self.last_logged = self.last_logged.max(record_group);
        self.absent_in_fences.retain(|_, last| *last >= self.last_logged);
        if let Some(it) = self.pending.iter().rev().find(|it| it.number <= record_group) {
            self.announced = it.claims.announced.clone();
            self.logged_holds.clone_from(&it.claims.holds);
            progress.set_logged(it.claims.drain);
        }
        // Peers drop tombstones that this node has confirmed, so it confirms only what recovery
        // would read. That limit does not apply to a node without peers.
        let last = if is_alone { record_group } else { self.coverage.survives().min(record_group) };
        let mut durable = None;
        while self.pending.front().is_some_and(|it| it.number <= last)
            && let Some(PendingRecordGroup { total, claims, .. }) = self.pending.pop_front()
        {
            durable = Some(claims.holds);
            (self.stable, self.total_durable) = (claims.stable, total);
            progress.set_durable(claims.drain);
        }
        durable
    }
}
