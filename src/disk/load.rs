//! Loading the snapshot and the log into the store at startup.
//!
//! The result does not depend on the number of threads, because a snapshot has each key completely,
//! and merging is commutative. Most keys are strings, or counters of one replica, and do not exist
//! yet when they are read. These are decoded directly into their compact form, without a merge.

use super::files::DataFiles;
use super::tail;
use crossbeam::channel::{Receiver, Sender, bounded};
use headcount_log::{REDO_FILE, Recovered, Redo, SnapshotReader, StoredBlock};
use headcount_node::Node;
use headcount_node::clock::wall_ms;
use headcount_replication::batch::EncodedStates;
use headcount_replication::replay::{self, JournalReplay};
use headcount_replication::saving::{self, SIZES};
use headcount_replication::{InputFault, JournalRecord, ReplicaState};
use headcount_store::LoadPartition;
use std::fs::File;
use std::num::NonZeroUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

/// Kind of the snapshot blocks that hold states. A block of another kind holds one record of that
/// kind.
pub(crate) const STATES_BLOCK: u8 = 0;

const STOPPED: &str = "the server was shut down while it was loading";

/// Interval at which a long load logs its progress.
const LOG_INTERVAL: Duration = Duration::from_secs(2);

pub(crate) struct LoadedData {
    pub(crate) recovered: Recovered,
    /// The records that the redo file had beyond the log. The log has yet to get them.
    pub(crate) redone: Vec<JournalRecord>,
    /// The replica state that was read; `None` if there was none.
    pub(crate) replica_state: Option<ReplicaState>,
}

/// Loads all files into the node's store. The error says what is wrong, with the file, the position
/// and what to do.
pub(crate) fn load(node: &Node, files: &DataFiles) -> Result<LoadedData, String> {
    let begun = Instant::now();
    let mut load = Loader::new(node, files);
    if let Some(snapshot) = &files.found.snapshot {
        load.snapshot(files, &snapshot.file)?;
    }
    let recovered = tail::read(node, files, &mut load.replay, &mut load.progress)?;
    if let Some(torn) = &recovered.torn_tail {
        tracing::warn!("{torn}");
    }
    if recovered.left_out > 0 {
        tracing::warn!(
            "The log lacks {} records, which `headcount repair` could not recover",
            recovered.left_out
        );
    }
    let redone = load.redo(files, recovered.last)?;
    let replica_state = load.replay.into_replica_state();
    // Only the replay needed these copies, and they count towards `maxmemory`.
    node.keyspace.sent_strings.clear();
    if files.exist() {
        let bytes = node.disk().map_or(0, |disk| disk.stats.loading_bytes.load(Relaxed));
        tracing::info!(
            "Loaded {bytes} bytes from disk in {:.3} seconds",
            begun.elapsed().as_secs_f64()
        );
    }
    if let Some(since_ms) = replica_state.as_ref().and_then(ReplicaState::stale_since_ms) {
        let ago_s = wall_ms().since(since_ms) / 1000;
        tracing::warn!(
            "The server crashed or was killed, and kept no log (appendonly no): everything written \
             after its last snapshot, {ago_s} seconds ago, is lost"
        );
    }
    Ok(LoadedData { recovered, redone, replica_state })
}

/// Merges blocks of states until the channel is closed.
fn merge_all(node: &Node, file: &str, blocks: &Receiver<StoredBlock>) -> Result<(), String> {
    let merge = |block: StoredBlock| {
        let bytes = block.open().map_err(|error| error.to_string())?;
        let states = EncodedStates { bytes: &bytes, count: block.entries };
        // A snapshot has whole keys, so there are no causal gaps.
        replay::merge(&node.keyspace, states, LoadPartition::WHOLE, wall_ms())
            .map(drop)
            .map_err(|fault| at_block(file, &block, &fault))
    };
    let mut result = Ok(());
    for block in blocks {
        // After an error the remaining blocks are still received, or the sending thread would
        // block.
        result = result.and_then(|()| merge(block));
    }
    result
}

fn at_block(file: &str, block: &StoredBlock, fault: &InputFault) -> String {
    format!("{file}, byte {}: {fault}. Run `headcount check` for details", block.offset)
}

/// Number of threads that can run in parallel.
pub(super) fn threads() -> usize {
    std::thread::available_parallelism().map_or(1, NonZeroUsize::get)
}

struct Loader<'n> {
    node: &'n Node,
    replay: JournalReplay,
    progress: LoadProgress<'n>,
}

impl Loader<'_> {
    fn new<'n>(node: &'n Node, files: &DataFiles) -> Loader<'n> {
        let snapshot = files.found.snapshot.iter().map(|snapshot| snapshot.bytes);
        let bytes = snapshot.chain(files.found.segments.iter().map(|segment| segment.bytes)).sum();
        if let Some(disk) = node.disk() {
            disk.stats.loading_bytes.store(bytes, Relaxed);
            let log_bytes = files.found.segments.iter().map(|segment| segment.bytes).sum();
            disk.stats.log_bytes.store(log_bytes, Relaxed);
        }
        let progress = LoadProgress { node, last_logged: Instant::now() };
        Loader { node, replay: JournalReplay::default(), progress }
    }

    /// Applies what the redo file has after the record `last`, and returns those records.
    fn redo(&mut self, files: &DataFiles, last: u64) -> Result<Vec<JournalRecord>, String> {
        let Some(identity) = files.identity() else { return Ok(Vec::new()) };
        let redo =
            Redo::read(&files.directory, identity.node, last).map_err(|it| it.to_string())?;
        self.replay.apply_redo(&self.node.keyspace, redo, wall_ms()).map_err(|fault| {
            format!(
                "{REDO_FILE}: {fault}. To start without the writes of the last second before the \
                 crash, move this file away"
            )
        })
    }

    /// Loads a snapshot. Several threads open and merge its blocks of states, in any order. Records
    /// before these blocks are applied first, and all other records once all states are merged.
    fn snapshot(&mut self, files: &DataFiles, file: &str) -> Result<(), String> {
        let mut reader =
            SnapshotReader::open(&files.directory, file).map_err(|error| error.to_string())?;
        let threads = threads();
        let (sender, blocks) = bounded::<StoredBlock>(2 * threads);
        let node = self.node;
        let others = std::thread::scope(|scope| {
            let work = || merge_all(node, file, &blocks);
            let workers: Vec<_> = (0..threads).map(|_| scope.spawn(work)).collect();
            let others = self.distribute(&mut reader, file, &sender);
            drop(sender);
            let ends = workers.into_iter().map(|worker| {
                worker.join().unwrap_or_else(|_| Err("a panic while loading".to_owned()))
            });
            ends.collect::<Result<Vec<()>, String>>().and(others)
        })?;
        others.iter().try_for_each(|block| self.other(file, block, reader.offset()))
    }

    /// Reads all blocks and sends those of states to the workers. Returns the other blocks that
    /// follow them.
    fn distribute(
        &mut self,
        reader: &mut SnapshotReader<File>,
        file: &str,
        states: &Sender<StoredBlock>,
    ) -> Result<Vec<StoredBlock>, String> {
        let (mut others, mut any_states) = (Vec::new(), false);
        while let Some(block) = reader.next_block().map_err(|error| error.to_string())? {
            self.progress.add(block.bytes())?;
            if block.kind == STATES_BLOCK {
                any_states = true;
                states.send(block).map_err(|_| "a loading thread has ended")?;
            } else if any_states {
                others.push(block);
            } else {
                self.other(file, &block, reader.rest())?;
            }
        }
        Ok(others)
    }

    /// Applies a block that holds a record instead of states. `bytes` limits the number of keys
    /// that the record may announce.
    fn other(&mut self, file: &str, block: &StoredBlock, bytes: u64) -> Result<(), String> {
        let payload = block.open().map_err(|error| error.to_string())?;
        let keyspace = &self.node.keyspace;
        let read = match block.kind {
            // Each key takes at least one byte of the file.
            SIZES => saving::make_room(keyspace, &payload, bytes),
            kind => self.replay.apply(keyspace, kind, &payload, wall_ms()),
        };
        read.map_err(|fault| at_block(file, block, &fault))
    }
}

/// The progress of the load, for INFO and for the log of the server.
pub(super) struct LoadProgress<'n> {
    node: &'n Node,
    last_logged: Instant,
}

impl LoadProgress<'_> {
    /// Records that further bytes were read. Fails if the node is shutting down.
    pub(crate) fn add(&mut self, bytes: u64) -> Result<(), String> {
        if self.node.shutdown.requested().is_some() {
            return Err(STOPPED.to_owned());
        }
        let Some(disk) = self.node.disk() else { return Ok(()) };
        let stats = &disk.stats;
        let loaded = stats.loaded_bytes.fetch_add(bytes, Relaxed) + bytes;
        if self.last_logged.elapsed() >= LOG_INTERVAL {
            self.last_logged = Instant::now();
            let (done, all) = (loaded >> 20, stats.loading_bytes.load(Relaxed) >> 20);
            tracing::info!("Loading from disk: {done} of {all} MB");
        }
        Ok(())
    }
}
