//! A snapshot that is taken step by step while its node serves clients.

use crate::faulty_storage::FaultyStorage;
use headcount_log::{Block, Compression, FileHeader, SnapshotWriter, remove_covered};
use headcount_replication::{DrainProgress, JournalRecord, Saving, StateBlock};
use headcount_store::Keyspace;
use std::collections::VecDeque;

/// The kind of blocks that hold states. Any other kind is that of a record.
pub const STATES_BLOCK: u8 = 0;
/// Approximate size of a block.
const BLOCK_BYTES: usize = 500;
/// Number of steps in which the parts of the keyspace are saved.
const STEPS: usize = 4;

pub struct Snapshot {
    writer: SnapshotWriter<FaultyStorage>,
    number: u64,
    /// `None` once all parts are saved.
    saving: Option<Saving>,
    /// The parts that are left to save, each with its database.
    left: VecDeque<(u16, u32)>,
    step_parts: usize,
    /// The drain with which the log has everything that the saved states may have in part.
    seen: u64,
    is_whole: bool,
}

/// The stage that a snapshot has reached.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Stage {
    Saving,
    /// The snapshot waits until the log has everything that the states have.
    Waiting,
    /// The snapshot is complete or has failed.
    Over,
}

impl Snapshot {
    /// Begins a snapshot. `memory` is the node's `ReplicaState` when all records before the
    /// header's number had been taken.
    pub fn begin(
        storage: &FaultyStorage,
        header: FileHeader,
        memory: JournalRecord,
        keyspace: &Keyspace,
    ) -> Option<Snapshot> {
        let writer = SnapshotWriter::create(storage.clone(), header).ok()?;
        let databases = keyspace.databases_in_use().into_iter();
        let parts =
            databases.flat_map(|db| (0..keyspace.saver().parts()).map(move |part| (db, part)));
        let left: VecDeque<_> = parts.collect();
        let mut snapshot = Snapshot {
            writer,
            number: header.number,
            saving: Some(Saving::new(keyspace.last_stamp())),
            step_parts: left.len().div_ceil(STEPS),
            left,
            seen: 0,
            is_whole: false,
        };
        snapshot.add(memory.kind, 1, memory.payload).then_some(snapshot)
    }

    /// Saves the next parts, or checks whether the log has caught up.
    pub fn step(&mut self, keyspace: &Keyspace, progress: &DrainProgress) -> Stage {
        if let Some(mut saving) = self.saving.take() {
            let step: Vec<_> = self.left.drain(..self.step_parts.min(self.left.len())).collect();
            if !step.iter().all(|(db, part)| self.save(&mut saving, keyspace, *db, *part)) {
                return Stage::Over;
            }
            if !self.left.is_empty() {
                self.saving = Some(saving);
                return Stage::Saving;
            }
            if !self.add_states(saving.take()) {
                return Stage::Over;
            }
            self.seen = progress.seen(keyspace);
        }
        self.is_whole = progress.logged() >= self.seen;
        if self.is_whole { Stage::Over } else { Stage::Waiting }
    }

    fn save(&mut self, saving: &mut Saving, keyspace: &Keyspace, db: u16, part: u32) -> bool {
        let saved = keyspace.saver().save(
            db,
            part,
            |name, state, stable| {
                assert!(saving.push(db, name, state, stable), "a key that is too large");
                match saving.bytes() >= BLOCK_BYTES {
                    true => self.add_states(saving.take()).then_some(()).ok_or(()),
                    false => Ok(()),
                }
            },
            || Ok(()),
        );
        saved.is_ok()
    }

    /// Whether a start may rely on the snapshot.
    pub fn is_whole(&self) -> bool {
        self.is_whole
    }

    /// Completes the snapshot and removes the files that it replaces. Returns whether the snapshot
    /// exists.
    pub fn finish(self, storage: &FaultyStorage) -> bool {
        let exists = self.writer.finish().is_ok();
        if exists {
            // The next snapshot removes whatever remains.
            let _ = remove_covered(storage, self.number);
        }
        exists
    }

    fn add_states(&mut self, states: StateBlock) -> bool {
        (states.count == 0 || self.add(STATES_BLOCK, states.count, states.bytes))
            && states.stable.is_none_or(|record| self.add(record.kind, 1, record.payload))
    }

    fn add(&mut self, kind: u8, entries: u32, bytes: Vec<u8>) -> bool {
        let block = Block::encode(kind, entries, bytes, Compression::Lz4).expect("a short one");
        self.writer.add(&block).is_ok()
    }
}
