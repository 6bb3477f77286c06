//! Replays the journal at startup. The recorded merges of each key are repeated in their original
//! order.

use super::collections::read_tombstones;
use super::replica_state::ReplicaState;
use super::{
    BATCH, COMPRESSED, DIVIDED_STATE, DROPPED, DROPPED_SLOTS, ExpiredGenerations, FRESH_STATE,
    FreshState, OLD_NAMES, OPEN_BATCH, OWN, REMOVED, REMOVED_AND_BATCH, REPLICA_STATE, RESUMED,
    Removed, STABLE, STATE_IN_SAME_GROUPS, STATE_IN_SAME_VIEW, STATE_WITH_SAME_WRITES, STATES,
    SUSPENDED, has_states,
};
use crate::absence::ArrivedNames;
use crate::admission::Provenance;
use crate::caller::InputFault;
use crate::wire::batch::{BatchHead, EncodedStates, FRAME_BYTES_MAX};
use crate::wire::{NamesId, NamesPage, batch, decompress};
use headcount_base::codec::Malformed;
use headcount_base::{Name, Replica, UnixMs};
use headcount_crdt::{Dropped, GcCycle};
use headcount_store::{KeyRef, Keyspace, LoadPartition, LoadedState, SlotSet};
use serde::de::DeserializeOwned;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

/// Number of states that are merged at once: enough that several of them are in one shard.
const AT_ONCE: usize = 8_192;

const BEYOND: &str = "a database beyond `databases`";

/// Reads a node's journal into an empty store.
///
/// [`JournalReplay::apply`] does all that a record needs. A caller with several threads takes
/// records with [`JournalReplay::take`] instead, has each thread [`merge`] the states of its own
/// part of the keys, and applies each [`RecordedChange`] once everything taken before it is merged.
#[derive(Default)]
pub struct JournalReplay {
    replica_state: Option<ReplicaState>,
    /// Number of records with states that were taken.
    taken: u64,
    /// The peers' batches since the last recorded [`ReplicaState`], each as record number, replica
    /// and batch number.
    batches: Vec<(u64, Replica, u64)>,
    /// The records in which a delta had a causal gap.
    gap_records: BTreeSet<u64>,
    /// Since when (Unix ms) the journal was suspended. Until it is resumed, only the identity of
    /// the node is read from it.
    suspended_ms: Option<UnixMs>,
    /// The old names of the stored fences.
    old_names: BTreeMap<NamesId, ArrivedNames>,
}

/// What remains to be done for a record.
pub enum ReplayStep<'a> {
    /// Nothing remains to be done.
    Done,
    /// The states have to be merged.
    Merge(RecordStates<'a>),
    /// The change has to be applied once all states before it are merged.
    Change(RecordedChange),
    /// The change has to be applied once all states before it are merged, and then the states have
    /// to be merged.
    ChangeAndMerge(RecordedChange, RecordStates<'a>),
}

/// The states in a record.
pub struct RecordStates<'a> {
    /// Identifies the record in [`JournalReplay::note_causal_gap`].
    pub record: u64,
    payload: Cow<'a, [u8]>,
    /// Offset of the first state in the payload.
    start: usize,
    /// Number of states.
    count: u32,
}

/// A recorded change that is not a merge.
pub enum RecordedChange {
    Stable(ExpiredGenerations),
    /// Expired generations, and tombstones by the databases and names of their keys.
    Dropped(ExpiredGenerations, Vec<(u16, Name, Dropped)>),
    /// Databases and names of removed keys.
    Removed(Vec<(u16, Name)>),
    DroppedSlots(SlotSet),
    FreshState(Box<FreshState>),
}

/// Whose batch a record has.
#[derive(Clone, Copy, PartialEq, Eq)]
enum BatchOrigin {
    Peer,
    Own,
    /// This node's, as far as it had been drained for replies when the process ended.
    OwnOpen,
}

impl BatchOrigin {
    /// The origin of the batch in a record of this kind.
    fn of(kind: u8) -> BatchOrigin {
        match kind & !COMPRESSED {
            BATCH => BatchOrigin::Peer,
            OPEN_BATCH => BatchOrigin::OwnOpen,
            _ => BatchOrigin::Own,
        }
    }
}

impl RecordStates<'_> {
    pub fn states(&self) -> EncodedStates<'_> {
        EncodedStates {
            bytes: self.payload.get(self.start..).unwrap_or_default(),
            count: self.count,
        }
    }
}

/// Merges the states whose keys belong to `part`. Returns true if a delta had a causal gap.
///
/// # Errors
/// A state is malformed, or its database does not exist.
pub fn merge(
    keyspace: &Keyspace,
    states: EncodedStates<'_>,
    part: LoadPartition,
    now_ms: UnixMs,
) -> Result<bool, InputFault> {
    let room = || Vec::with_capacity(AT_ONCE.min(states.count as usize));
    let (mut loaded, mut has_gap) = (room(), false);
    states.each(|db, name, decoder| {
        if !keyspace.has_database(db) {
            return Err(Malformed(BEYOND));
        }
        let (key, delta) = (KeyRef::new(db, name), decoder.delta()?);
        if keyspace.loader().is_in(part, key) {
            loaded.push(LoadedState { key, delta });
        }
        if loaded.len() == AT_ONCE {
            has_gap |= keyspace.loader().load(&loaded, now_ms.get());
            loaded.clear();
        }
        Ok(())
    })?;
    Ok(keyspace.loader().load(&loaded, now_ms.get()) | has_gap)
}

impl JournalReplay {
    /// The recorded [`ReplicaState`], brought up to the end of the journal; `None` if nothing was
    /// recorded.
    #[must_use]
    pub fn into_replica_state(mut self) -> Option<ReplicaState> {
        for (record, replica, seq) in std::mem::take(&mut self.batches) {
            let has_gap = self.gap_records.contains(&record);
            self.replica_state().note_batch(replica, seq, has_gap);
        }
        let (stale_since_ms, old_names) = (self.suspended_ms, self.old_names);
        Some(ReplicaState { stale_since_ms, old_names, ..self.replica_state? })
    }

    /// Applies the next record.
    ///
    /// # Errors
    /// The record is malformed, or of a kind that this version does not know.
    pub fn apply(
        &mut self,
        keyspace: &Keyspace,
        kind: u8,
        payload: &[u8],
        now_ms: UnixMs,
    ) -> Result<(), InputFault> {
        match self.take(keyspace, kind, payload)? {
            ReplayStep::Done => Ok(()),
            ReplayStep::Merge(states) => self.merge(keyspace, &states, now_ms),
            ReplayStep::Change(change) => self.change(keyspace, change, now_ms),
            ReplayStep::ChangeAndMerge(change, states) => {
                self.change(keyspace, change, now_ms)?;
                self.merge(keyspace, &states, now_ms)
            }
        }
    }

    fn merge(
        &mut self,
        keyspace: &Keyspace,
        states: &RecordStates<'_>,
        now_ms: UnixMs,
    ) -> Result<(), InputFault> {
        if merge(keyspace, states.states(), LoadPartition::WHOLE, now_ms)? {
            self.note_causal_gap(states.record);
        }
        Ok(())
    }

    /// Reads the next record, and returns what remains to be done with the keys in it.
    ///
    /// # Errors
    /// The record is malformed, or of a kind that this version does not know.
    pub fn take<'a>(
        &mut self,
        keyspace: &Keyspace,
        kind: u8,
        payload: &'a [u8],
    ) -> Result<ReplayStep<'a>, InputFault> {
        if self.suspended_ms.is_some() && has_states(kind) {
            return Ok(ReplayStep::Done);
        }
        if kind & !(COMPRESSED | OWN) == REMOVED_AND_BATCH {
            let (change, batch) = removed(payload)?;
            let batch = decompressed(BATCH | kind & COMPRESSED, batch)?;
            return Ok(ReplayStep::ChangeAndMerge(change, self.batch(BatchOrigin::Own, batch)?));
        }
        let payload = decompressed(kind, payload)?;
        Ok(match kind & !(COMPRESSED | OWN) {
            BATCH | OPEN_BATCH => ReplayStep::Merge(self.batch(BatchOrigin::of(kind), payload)?),
            STATES => {
                let (head, EncodedStates { bytes, count }) = batch::split_answer(&payload)?;
                self.replica_state().note_states(&head.may);
                let start = payload.len() - bytes.len();
                ReplayStep::Merge(self.states(payload, start, count))
            }
            whole @ (REPLICA_STATE | DIVIDED_STATE) => {
                let replica_state = ReplicaState::read(whole, &payload).ok_or(INVALID)?;
                self.take_replica_state(keyspace, replica_state)
            }
            same @ (STATE_IN_SAME_GROUPS | STATE_WITH_SAME_WRITES | STATE_IN_SAME_VIEW) => {
                let before = self.replica_state.as_ref().ok_or(INVALID)?;
                let replica_state =
                    ReplicaState::read(same, &payload).ok_or(INVALID)?.completed(same, before);
                self.take_replica_state(keyspace, replica_state)
            }
            SUSPENDED => {
                self.suspended_ms.get_or_insert(read(&payload)?);
                ReplayStep::Done
            }
            RESUMED => {
                self.suspended_ms = None;
                ReplayStep::Done
            }
            OLD_NAMES => self.take_old_names(read(&payload)?),
            STABLE => {
                ReplayStep::Change(RecordedChange::Stable(generations(keyspace, &payload)?.0))
            }
            DROPPED => ReplayStep::Change(dropped(keyspace, &payload)?),
            REMOVED => ReplayStep::Change(removed(&payload)?.0),
            DROPPED_SLOTS => {
                let slots: Vec<u16> = read(&payload)?;
                ReplayStep::Change(RecordedChange::DroppedSlots(slots.into_iter().collect()))
            }
            FRESH_STATE => {
                // The record contains a whole state, so it does not matter what is missing before
                // it.
                self.suspended_ms = None;
                ReplayStep::Change(RecordedChange::FreshState(Box::new(read(&payload)?)))
            }
            _ => return Err(InputFault::Malformed("a record of an unknown kind")),
        })
    }

    /// Reports that a delta in this record had a causal gap.
    pub fn note_causal_gap(&mut self, record: u64) {
        self.gap_records.insert(record);
    }

    /// Applies a change. All states before it have to be merged.
    pub fn change(
        &mut self,
        keyspace: &Keyspace,
        change: RecordedChange,
        now_ms: UnixMs,
    ) -> Result<(), InputFault> {
        match change {
            RecordedChange::Stable(generations) => {
                let at_ms = generations.at_ms.max(now_ms);
                keyspace.collector().mark_stable(&generations.keys(), GcCycle(0), at_ms.get());
            }
            RecordedChange::Dropped(generations, tombstones) => {
                let at_ms = generations.at_ms.max(now_ms);
                keyspace.collector().drop_stable(&generations.keys(), at_ms.get());
                for (db, name, dropped) in &tombstones {
                    keyspace.collector().drop_again(KeyRef::new(*db, name), dropped, now_ms.get());
                }
                // The first GC cycle would otherwise list every key that the log has deleted.
                keyspace.collector().discard_lists();
            }
            RecordedChange::Removed(keys) => {
                let known = keys.iter().filter(|(db, _)| keyspace.has_database(*db));
                known.for_each(|(db, name)| keyspace.drop_key(*db, name));
            }
            RecordedChange::DroppedSlots(slots) => {
                keyspace.slot_dropper().drop_slots(&slots);
            }
            RecordedChange::FreshState(fresh) => {
                let FreshState { mut replica_state, count, states } = *fresh;
                replica_state.stay_in_group_of(self.replica_state());
                keyspace.converter().change_replica_id(keyspace.me(), now_ms.get());
                replica_state.provenance = Provenance::new(replica_state.incarnation);
                self.set_replica_state(replica_state);
                // These are the node's own whole states, so they cannot have a causal gap.
                merge(
                    keyspace,
                    EncodedStates { bytes: &states, count },
                    LoadPartition::WHOLE,
                    now_ms,
                )?;
            }
        }
        Ok(())
    }

    /// Whether a record has the batch that follows the last one of this node.
    pub(super) fn is_next_own_batch(&self, payload: &[u8]) -> Result<bool, InputFault> {
        let (replica, head, _) = split_record(payload)?;
        Ok(self.replica_state.as_ref().is_some_and(|state| {
            state.node == replica.node_id()
                && state.epochs.latest_first().any(|epoch| epoch == replica.epoch)
                && state.may.get(&replica).map_or(1, |last| last + 1) == head.seq
        }))
    }

    fn batch<'a>(
        &mut self,
        origin: BatchOrigin,
        payload: Cow<'a, [u8]>,
    ) -> Result<RecordStates<'a>, InputFault> {
        let (replica, head, EncodedStates { bytes, count }) = split_record(&payload)?;
        let state = self.replica_state();
        // Peers may have got an open batch with further writes, so the node does not hold it.
        let is_whole = origin == BatchOrigin::Own
            || origin == BatchOrigin::OwnOpen && !state.epochs.is_open(replica.epoch);
        match is_whole {
            true => state.note_own_batch(replica, head.seq),
            false => state.expect_batch(replica, head.seq),
        }
        if origin == BatchOrigin::Peer {
            self.batches.push((self.taken, replica, head.seq));
        }
        let start = payload.len() - bytes.len();
        Ok(self.states(payload, start, count))
    }

    fn states<'a>(&mut self, payload: Cow<'a, [u8]>, start: usize, count: u32) -> RecordStates<'a> {
        let record = self.taken;
        self.taken += 1;
        RecordStates { record, payload, start, count }
    }

    fn take_replica_state<'a>(
        &mut self,
        keyspace: &Keyspace,
        mut replica_state: ReplicaState,
    ) -> ReplayStep<'a> {
        if let Some(before) =
            self.replica_state.as_ref().filter(|_| replica_state.provenance.is_unknown())
        {
            replica_state.provenance = before.provenance.clone();
        }
        self.old_names.retain(|id, _| replica_state.fences.iter().any(|it| it.id == *id));
        // Keys take the least memory if the store knows its replica id before they are loaded.
        if let Some(me) = replica_state.continues_as().filter(|_| self.replica_state.is_none()) {
            keyspace.begin_as(me);
        }
        match self.suspended_ms {
            Some(_) => self.replica_state().adopt_identity(replica_state),
            None => self.set_replica_state(replica_state),
        }
        ReplayStep::Done
    }

    fn take_old_names<'a>(&mut self, page: NamesPage) -> ReplayStep<'a> {
        self.old_names.entry(page.id).or_default().add(page);
        ReplayStep::Done
    }

    /// Takes a recorded [`ReplicaState`], which covers all records before it.
    fn set_replica_state(&mut self, replica_state: ReplicaState) {
        self.replica_state = Some(replica_state);
        self.batches.clear();
    }

    fn replica_state(&mut self) -> &mut ReplicaState {
        self.replica_state.get_or_insert_default()
    }
}

/// Splits the record of a batch into its writer, its head and its states.
fn split_record(payload: &[u8]) -> Result<(Replica, BatchHead, EncodedStates<'_>), InputFault> {
    let (node, batch) =
        payload.split_first_chunk().ok_or(InputFault::Malformed("a batch without a node id"))?;
    let (head, states) = batch::split_batch(batch)?;
    Ok((Replica { node: u32::from_le_bytes(*node), epoch: head.epoch }, head, states))
}

/// Reads expired generations, and checks that their databases exist. Also returns the bytes that
/// follow them.
fn generations<'a>(
    keyspace: &Keyspace,
    payload: &'a [u8],
) -> Result<(ExpiredGenerations, &'a [u8]), InputFault> {
    let read: (ExpiredGenerations, _) = postcard::take_from_bytes(payload).map_err(|_| INVALID)?;
    let are_known = read.0.databases().all(|db| keyspace.has_database(db));
    are_known.then_some(read).ok_or(InputFault::Malformed(BEYOND))
}

/// Reads what garbage collection has dropped.
fn dropped(keyspace: &Keyspace, payload: &[u8]) -> Result<RecordedChange, InputFault> {
    let (expired, rest) = generations(keyspace, payload)?;
    let tombstones = read_tombstones(rest)?;
    let are_known = tombstones.iter().all(|(db, ..)| keyspace.has_database(*db));
    are_known
        .then_some(RecordedChange::Dropped(expired, tombstones))
        .ok_or(InputFault::Malformed(BEYOND))
}

/// Reads the names of removed keys, and returns the bytes that follow them.
fn removed(payload: &[u8]) -> Result<(RecordedChange, &[u8]), InputFault> {
    let (keys, rest): (Removed<'_>, _) = postcard::take_from_bytes(payload).map_err(|_| INVALID)?;
    let keys = keys.into_iter().map(|(db, name)| (db, Name::from_slice(name)));
    Ok((RecordedChange::Removed(keys.collect()), rest))
}

/// Decompresses a payload. The node id at the start of a batch record is not compressed.
fn decompressed(kind: u8, payload: &[u8]) -> Result<Cow<'_, [u8]>, InputFault> {
    if kind & COMPRESSED == 0 {
        return Ok(Cow::Borrowed(payload));
    }
    let before = if kind & !(COMPRESSED | OWN) == BATCH { 4 } else { 0 };
    let damaged = InputFault::Malformed("a payload that cannot be decompressed");
    let (node, block) = payload.split_at_checked(before).ok_or(damaged.clone())?;
    let batch = decompress(block, FRAME_BYTES_MAX).map_err(|_| damaged)?;
    Ok(Cow::Owned([node, &batch].concat()))
}

fn read<T: DeserializeOwned>(payload: &[u8]) -> Result<T, InputFault> {
    postcard::from_bytes(payload).map_err(|_| INVALID)
}

const INVALID: InputFault = InputFault::Malformed("the fields of the record");
