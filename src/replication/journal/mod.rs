//! The journal of a node that survives a crash. Its records are drained batches, merged batches and
//! states, sealed and dropped key incarnations, and the node's [`ReplicaState`], in the order in
//! which they entered the store. Replaying them repeats the same merges.
//!
//! Records are handed to the disk in groups. The node confirms nothing to its peers before the
//! group is durable. docs/design/file-format.md describes the payloads.

mod coverage;
mod record_group_count;
pub mod replay;
mod replica_state;
pub mod saving;

pub use coverage::without_states;
pub use replica_state::{CannotResume, ReplicaState, first_stamp};

use super::garbage::IncarnationStep;
use super::progress::DrainProgress;
use super::wire::vector::covers;
use super::wire::{SealedFrame, VersionVector};
use coverage::{Coverage, suspended};
use headcount_base::{Name, Replica, Stamp, Tag};
use headcount_store::{KeyTombstones, SlotSet};
use record_group_count::RecordGroupCount;
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

/// Record kind: a batch. The payload is the node id (4 bytes), then the payload of the batch.
pub const BATCH: u8 = 1;
/// Record kind: states that were pulled from a peer.
pub const STATES: u8 = 2;
/// Record kind: a [`ReplicaState`], which is all that the node knows besides the states of its
/// keys.
pub const REPLICA_STATE: u8 = 3;
/// Record kind: key incarnations that were sealed, as [`ExpiredIncarnations`].
pub const STABLE: u8 = 4;
/// Record kind: key incarnations that were dropped, as [`ExpiredIncarnations`].
pub const DROPPED: u8 = 5;
/// Record kind: the node has dropped its whole state and continues as a new incarnation, with the
/// states in this record ([`FreshState`]).
pub const FRESH_STATE: u8 = 6;
/// Record kind: keys that were removed, together with all that was known about them ([`Removed`]).
/// Only earlier builds wrote this kind and the next one: a batch has removed keys among its deltas.
pub const REMOVED: u8 = 7;
/// Record kind: keys that were removed in the same way, then the payload of a batch of this node.
pub const REMOVED_AND_BATCH: u8 = 11;
/// Record kind: no states are recorded from here on. The payload is the time (Unix ms); see
/// [`super::coverage`].
pub const SUSPENDED: u8 = 9;
/// Record kind: the node continues from the state at the last [`SUSPENDED`] record, and records
/// everything again.
pub const RESUMED: u8 = 10;
/// Record kind: a [`ReplicaState`], then the slot map. It takes the place of [`REPLICA_STATE`] once
/// there is more than one group, so that releases without groups refuse the log.
pub const DIVIDED_STATE: u8 = 12;
/// Record kind: the node has dropped all keys in these key slots, because other groups have them.
/// The payload is a list of slots.
pub const DROPPED_SLOTS: u8 = 13;
/// Record kind: a [`ReplicaState`] with the same slot map and replicas of the node's group as the
/// previous one. The slot map grows with each move, and rarely changes.
pub const STATE_IN_SAME_GROUPS: u8 = 14;
/// Record kind: like [`STATE_IN_SAME_GROUPS`], and with the same undelivered writes of a rejoining
/// node. These may be many, and stay until all members hold them.
pub const STATE_WITH_SAME_WRITES: u8 = 15;
/// Flag that is added to [`BATCH`] for a batch of this node itself.
pub const OWN: u8 = 32;
/// Flag that is added to the kind of a record with a compressed payload.
pub const COMPRESSED: u8 = 64;

/// Backpressure limit: while this many bytes wait for the disk, the node neither drains its store
/// nor receives from peers.
const FULL_BYTES: usize = 64 << 20;
/// How far stamps are reserved ahead of the wall clock. The reservation is renewed when half of it
/// is used.
pub const RESERVED_MS: u64 = 3_000;
/// How far stamps are reserved if they are ahead of the wall clock already. They then advance by a
/// millisecond in thousands of writes, and with a longer reservation a node that restarts again and
/// again would run further and further ahead.
const RESERVED_AHEAD_MS: u64 = 100;

/// A record of the journal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JournalRecord {
    /// The record kind with its flags, from 1 to 254.
    pub kind: u8,
    pub payload: Vec<u8>,
}

/// Whether records of this kind concern single keys. Such records only count on top of a state that
/// has the other keys.
pub fn has_states(kind: u8) -> bool {
    let kind = kind & !(COMPRESSED | OWN);
    !matches!(
        kind,
        REPLICA_STATE
            | DIVIDED_STATE
            | STATE_IN_SAME_GROUPS
            | STATE_WITH_SAME_WRITES
            | FRESH_STATE
            | SUSPENDED
            | RESUMED
    )
}

/// Records that are appended to the log together, in this order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordGroup {
    /// Identifies the group in [`ReplicationEngine::note_durable`](crate::ReplicationEngine::note_durable). Numbers are
    /// consecutive.
    pub number: u64,
    pub records: Vec<JournalRecord>,
}

/// Expired incarnations of keys: the payload of [`STABLE`] and [`DROPPED`] records.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct ExpiredIncarnations {
    /// When the incarnations were sealed or dropped (Unix ms). All their deadlines had passed by
    /// then.
    pub at_ms: u64,
    of_keys: Vec<OfKey>,
}

/// A key's database and name, and the tags of the deadlines of its expired incarnations.
type OfKey = (u16, Vec<u8>, Vec<(Stamp, Replica)>);

impl ExpiredIncarnations {
    /// The expired incarnations of `keys`; `None` if there are none.
    pub fn of(keys: &[KeyTombstones], at_ms: u64) -> Option<ExpiredIncarnations> {
        let with_incarnations = keys.iter().filter(|key| !key.expired().is_empty());
        let tags = |key: &KeyTombstones| {
            key.expired().iter().map(|tag| (tag.stamp, tag.replica)).collect()
        };
        let of_keys: Vec<_> =
            with_incarnations.map(|key| (key.db, key.name.to_vec(), tags(key))).collect();
        (!of_keys.is_empty()).then_some(ExpiredIncarnations { at_ms, of_keys })
    }

    /// The database of each key.
    pub fn databases(&self) -> impl Iterator<Item = u16> {
        self.of_keys.iter().map(|(db, ..)| *db)
    }

    /// The incarnations in the form that the store takes.
    pub fn keys(self) -> Vec<KeyTombstones> {
        let key_tombstones = |(db, name, tags): OfKey| {
            let tags = tags.into_iter().map(|(stamp, replica)| Tag::new(stamp, replica));
            KeyTombstones::new(db, Name::from_slice(&name), tags)
        };
        self.of_keys.into_iter().map(key_tombstones).collect()
    }
}

/// Databases and names of removed keys.
pub type Removed<'a> = Vec<(u16, &'a [u8])>;

/// Payload of an [`FRESH_STATE`] record: the state with which the node continues after it has dropped
/// everything.
#[derive(Debug, Serialize, Deserialize)]
pub struct FreshState {
    pub replica_state: ReplicaState,
    /// Number of states in `states`.
    pub count: u32,
    pub states: Vec<u8>,
}

/// The contacts of this node that the journal has recorded: the replica and the incarnation as
/// which it may connect, and the members with which it may.
#[derive(Clone, Debug, Default)]
pub struct Announced {
    pub me: Option<(Replica, u64)>,
    pub members: Vec<u32>,
}

/// What the node may claim once a group of records is durable.
#[derive(Debug)]
pub struct Claims {
    pub drain: u64,
    pub holds: VersionVector,
    pub stable: (VersionVector, u64),
    pub announced: Announced,
}

/// A group that was taken and is not durable yet.
#[derive(Debug)]
struct PendingRecordGroup {
    /// The number of the group in this run.
    number: u64,
    /// Number of groups that were taken over all runs, up to this one.
    total: u64,
    claims: Claims,
}

/// The records that wait to be written, and how much of the journal is durable.
#[derive(Debug, Default)]
pub struct Journal {
    records: Vec<JournalRecord>,
    bytes: usize,
    /// Number of the last group that was taken in this run.
    last_taken: u64,
    /// Number of the last group of this run whose records are durable.
    last_logged: u64,
    /// What the node held when the last durable group was taken.
    logged_holds: VersionVector,
    coverage: Coverage,
    /// Marks of the groups that were taken and would not all survive a crash yet.
    marks: VecDeque<PendingRecordGroup>,
    /// The [`ReplicaState`] that was recorded last.
    replica_state: Option<ReplicaState>,
    reserved: Stamp,
    /// What may be announced as sealed, because it is durable.
    stable: (VersionVector, u64),
    /// Number of groups that were taken, over all runs.
    total_taken: u64,
    /// Number of groups that are durable, over all runs.
    total_durable: u64,
    count: RecordGroupCount,
    /// The contacts that are durably recorded.
    announced: Announced,
}

impl Journal {
    pub fn batch(&mut self, node: u32, kind: u8, payload: &[u8]) {
        if self.coverage.has_states() {
            self.push(BATCH | kind, [&node.to_le_bytes(), payload].concat());
        }
    }

    /// Records a batch of this node itself.
    pub fn own(&mut self, node: u32, frame: &SealedFrame) {
        let flags = OWN | if frame.is_compressed() { COMPRESSED } else { 0 };
        self.batch(node, flags, frame.payload());
    }

    pub fn states(&mut self, payload: &[u8]) {
        if self.coverage.has_states() {
            self.push(STATES, payload.to_vec());
        }
    }

    /// Records which expired incarnations of keys were sealed or dropped.
    pub fn ended(&mut self, ended: &IncarnationStep, at_ms: u64) {
        let (kind, keys) = match ended {
            IncarnationStep::Stable(keys) => (STABLE, keys),
            IncarnationStep::Dropped(keys) => (DROPPED, keys),
        };
        if self.coverage.has_states()
            && let Some(key_incarnations) = ExpiredIncarnations::of(keys, at_ms)
        {
            self.push(kind, postcard::to_stdvec(&key_incarnations).unwrap_or_default());
        }
    }

    /// Records that the node has dropped all keys in these slots.
    pub fn dropped_slots(&mut self, slots: &SlotSet) {
        if self.coverage.has_states() {
            let slots: Vec<u16> = slots.iter().collect();
            self.push(DROPPED_SLOTS, postcard::to_stdvec(&slots).unwrap_or_default());
        }
    }

    /// Records that the node has dropped everything except the states in `fresh`.
    pub fn start_from_scratch(&mut self, fresh: &FreshState) {
        // The new incarnation does not hold what the previous one did.
        self.marks.iter_mut().for_each(|mark| mark.claims.holds.clear());
        self.logged_holds.clear();
        // The record has no slot map, so the next one must have it.
        self.replica_state = None;
        self.push(FRESH_STATE, postcard::to_stdvec(fresh).unwrap_or_default());
        // The record is a whole state, so all that follows it counts as well, until the next
        // snapshot has ended.
        self.coverage = Coverage::Whole;
    }

    fn push(&mut self, kind: u8, payload: Vec<u8>) {
        self.bytes += payload.len();
        self.records.push(JournalRecord { kind, payload });
    }

    pub fn is_full(&self) -> bool {
        self.bytes >= FULL_BYTES
    }

    /// Size of the records that wait to be written.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// What may be announced as sealed, because it is durable (see [`Collector::stable`]).
    pub fn stable(&self) -> (&VersionVector, u64) {
        (&self.stable.0, self.stable.1)
    }

    /// Withdraws what may be announced as sealed.
    pub fn withdraw_stable(&mut self) {
        let claims = self.marks.iter_mut().map(|mark| &mut mark.claims.stable);
        claims.chain([&mut self.stable]).for_each(|stable| *stable = (VersionVector::new(), 0));
    }

    pub fn reserved(&self) -> Stamp {
        self.reserved
    }

    /// Whether it is durably recorded that all incarnations are sealed that `may` covers and that
    /// had expired by the wall clock time `swept_ms`.
    pub fn is_durably_stable(&self, may: &VersionVector, swept_ms: u64) -> bool {
        let (stable, upto_ms) = &self.stable;
        *upto_ms >= swept_ms && covers(stable, may)
    }

    /// Continues the count of groups of earlier runs.
    pub fn continue_count(&mut self, total: u64) {
        (self.total_taken, self.total_durable) = (total, total);
        self.count = RecordGroupCount::new(total);
    }

    /// Records that a peer has admitted this run, so that its further groups count.
    pub fn note_admitted(&mut self) {
        self.count.begin(self.total_taken);
    }

    /// How many of the groups that were taken count, and how many of the durable ones.
    pub fn counted(&self) -> (u64, u64) {
        (self.count.of(self.total_taken), self.count.of(self.total_durable))
    }

    /// The number, over all runs, of the group that will have all present records.
    pub fn next_record_group(&self) -> u64 {
        self.total_taken + u64::from(!self.records.is_empty())
    }

    /// Number of groups that were taken, over all runs.
    pub fn total_taken(&self) -> u64 {
        self.total_taken
    }

    /// Number of groups that are durable, over all runs.
    pub fn total_durable(&self) -> u64 {
        self.total_durable
    }

    /// Whether it is durably recorded that this node connects with peers as this replica and
    /// incarnation.
    pub fn is_announced(&self, me: Replica, incarnation: u64) -> bool {
        self.announced.me == Some((me, incarnation))
    }

    /// Whether it is durably recorded that `node` is a member. After a crash this node asks all
    /// recorded members how much they have of its stream.
    pub fn is_known(&self, node: u32) -> bool {
        self.announced.members.contains(&node)
    }

    /// The last batch of `me` that is on disk, and so may be sent. Where not everything is logged,
    /// no batch waits for the disk.
    pub fn last_sendable(&self, me: Replica) -> u64 {
        match self.coverage {
            Coverage::Whole => self.logged_holds.get(&me).copied().unwrap_or(0),
            Coverage::Suspended { .. } | Coverage::Awaited { .. } => u64::MAX,
        }
    }

    /// Reserves stamps ahead of the clock, so that they do not go back over a restart if the wall
    /// clock does. `wall_ms` is the time up to which stamps follow the wall clock.
    pub fn reserve(&mut self, last: Stamp, wall_ms: u64) {
        let is_ahead = last.ms() > wall_ms;
        let ahead_ms = if is_ahead { RESERVED_AHEAD_MS } else { RESERVED_MS };
        if last.ms() + ahead_ms / 2 > self.reserved.ms() {
            let until_ms = (last.ms() + RESERVED_AHEAD_MS).max(wall_ms + RESERVED_MS);
            self.reserved = Stamp::at_ms(until_ms);
        }
    }

    /// Whether states of keys are logged.
    pub fn has_states(&self) -> bool {
        self.coverage.has_states()
    }

    /// Whether a start would read everything that is logged.
    pub fn is_whole(&self) -> bool {
        self.coverage == Coverage::Whole
    }

    /// Whether there are no records, and everything of `replica_state` that needs to be logged is.
    pub fn is_idle(&self, replica_state: &ReplicaState) -> bool {
        let is_written = |written: &ReplicaState| match self.coverage.has_states() {
            true => written == replica_state,
            false => written.has_identity_of(replica_state),
        };
        self.records.is_empty() && self.replica_state.as_ref().is_some_and(is_written)
    }

    /// Stops logging states of keys, after the last group that was taken.
    pub fn suspend(&mut self, at_ms: u64) {
        let last = match self.coverage {
            Coverage::Whole => self.last_taken,
            Coverage::Suspended { last } | Coverage::Awaited { last } => last,
        };
        let JournalRecord { kind, payload } = suspended(at_ms);
        self.push(kind, payload);
        self.coverage = Coverage::Suspended { last };
    }

    /// Continues a journal that may have been suspended when the node ended.
    pub fn resume(&mut self) {
        self.push(RESUMED, Vec::new());
    }

    /// Logs states of keys again, which count once the snapshot that now begins is complete.
    pub fn begin_snapshot(&mut self) {
        if let Coverage::Suspended { last } = self.coverage {
            self.coverage = Coverage::Awaited { last };
            // The next group then records what the node holds, even if that has not changed.
            self.replica_state = None;
        }
    }

    /// Makes all that was logged since the snapshot began count. Returns the last group that is
    /// durable, or `None` if everything counted already.
    pub fn complete_snapshot(&mut self) -> Option<u64> {
        let before = std::mem::replace(&mut self.coverage, Coverage::Whole);
        (before != Coverage::Whole).then_some(self.last_logged)
    }

    /// Records that nothing that was drained since the last group needs a record, so the drain
    /// is durable once that group is.
    pub fn skip_record_group(&mut self, claims: Claims, progress: &DrainProgress) {
        let Claims { drain, stable, .. } = claims;
        match self.marks.back_mut() {
            Some(mark) => (mark.claims.drain, mark.claims.stable) = (drain, stable),
            None => {
                self.stable = stable;
                progress.set_durable(drain);
            }
        }
        if self.last_logged == self.last_taken {
            progress.set_logged(drain);
        }
    }

    /// Takes the records as a group, with `replica_state` as the last one.
    pub fn close_record_group(
        &mut self,
        mut replica_state: ReplicaState,
        claims: Claims,
    ) -> RecordGroup {
        (self.last_taken, self.total_taken) = (self.last_taken + 1, self.total_taken + 1);
        replica_state.record_groups = self.count.of(self.total_taken);
        let JournalRecord { kind, payload } =
            replica_state.record_after(self.replica_state.as_ref());
        self.push(kind, payload);
        self.replica_state = Some(replica_state);
        self.bytes = 0;
        self.marks.push_back(PendingRecordGroup {
            number: self.last_taken,
            total: self.total_taken,
            claims,
        });
        RecordGroup { number: self.last_taken, records: std::mem::take(&mut self.records) }
    }

    /// Records that the records of all groups up to this one are durable. Returns what the node
    /// would still hold after a crash, if that has changed.
    pub fn note_durable(
        &mut self,
        record_group: u64,
        is_alone: bool,
        progress: &DrainProgress,
    ) -> Option<VersionVector> {
        self.last_logged = self.last_logged.max(record_group);
        if let Some(mark) = self.marks.iter().rev().find(|mark| mark.number <= record_group) {
            self.announced = mark.claims.announced.clone();
            self.logged_holds.clone_from(&mark.claims.holds);
            progress.set_logged(mark.claims.drain);
        }
        // Peers drop tombstones that this node has confirmed, so it confirms only what a start
        // would read. A node without peers need not send its latest writes.
        let last = if is_alone { record_group } else { self.coverage.survives().min(record_group) };
        let mut durable = None;
        while self.marks.front().is_some_and(|mark| mark.number <= last)
            && let Some(PendingRecordGroup { total, claims, .. }) = self.marks.pop_front()
        {
            durable = Some(claims.holds);
            (self.stable, self.total_durable) = (claims.stable, total);
            progress.set_durable(claims.drain);
        }
        durable
    }
}
