//! Loads the part of the log that the snapshot does not cover: one thread reads it, and several
//! merge its states.
//!
//! The states of one key are all merged by one thread, in the order of the log. The order between
//! keys does not matter. All other changes that a record makes wait until the states before it are
//! merged.
//!
//! A causal gap is noticed only during the merge, and is evaluated at the end. Only the replica
//! state would depend on it earlier, and that is recorded as a whole.

use super::files::DataFiles;
use super::load::{LoadProgress, threads};
use crossbeam::channel::{Receiver, Sender, bounded};
use crossbeam::sync::WaitGroup;
use headcount_log::{LogRecord, Recovered, replay};
use headcount_node::Node;
use headcount_node::clock::wall_ms;
use headcount_replication::InputFault;
use headcount_replication::batch::EncodedStates;
use headcount_replication::replay::{
    JournalReplay, RecordStates, RecordedChange, ReplayStep, merge,
};
use headcount_store::{Keyspace, LoadPartition};
use std::ops::Range;
use std::sync::Arc;

/// Maximum number of merging threads. Each of them decodes the whole log and merges its part of the
/// keys, so further threads would mostly decode.
const THREADS_MAX: usize = 8;
/// Length at which a chunk of states is sent to the merging threads.
const CHUNK_BYTES: usize = 1 << 20;

/// The states of consecutive records.
#[derive(Default)]
struct StateChunk {
    bytes: Vec<u8>,
    records: Vec<ChunkRecord>,
}

/// The states of one record within a chunk.
struct ChunkRecord {
    /// The record's number in the log.
    number: u64,
    /// The record's number in [`JournalReplay`].
    record: u64,
    bytes: Range<usize>,
    count: u32,
}

/// An instruction to the merging threads.
enum Instruction {
    Merge(Arc<StateChunk>),
    /// Signals, by dropping the wait group, that all earlier instructions are done.
    Barrier(WaitGroup),
}

/// Loads the part of the log that the snapshot does not cover. The error says what is wrong with
/// the log, and at which record.
pub(crate) fn read(
    node: &Node,
    files: &DataFiles,
    replay: &mut JournalReplay,
    progress: &mut LoadProgress<'_>,
) -> Result<Recovered, String> {
    let of = threads().min(THREADS_MAX) as u32;
    std::thread::scope(|scope| {
        let (mut senders, mut workers) = (Vec::new(), Vec::new());
        for nth in 0..of {
            let (sender, instructions) = bounded(2);
            let part = LoadPartition { nth, of };
            senders.push(sender);
            workers.push(scope.spawn(move || merge_part(&node.keyspace, part, &instructions)));
        }
        let mut tail =
            Tail { keyspace: &node.keyspace, replay, senders, chunk: StateChunk::default() };
        let recovered = tail.read(files, progress);
        // This drops the senders, which ends the merging threads.
        let replay = tail.finish();
        for worker in workers {
            let gap_records = worker.join().map_err(|_| "a panic while loading")??;
            gap_records.into_iter().for_each(|record| replay.note_causal_gap(record));
        }
        recovered
    })
}

/// Merges one part of the keys. Returns the records in which a delta had a causal gap.
fn merge_part(
    keyspace: &Keyspace,
    part: LoadPartition,
    instructions: &Receiver<Instruction>,
) -> Result<Vec<u64>, String> {
    let mut result = Ok(Vec::new());
    for instruction in instructions {
        // After an error the remaining instructions are still received, or the sending thread would
        // block.
        match (instruction, &mut result) {
            (Instruction::Merge(chunk), Ok(gap_records)) => {
                if let Err(why) = chunk.merge(keyspace, part, gap_records) {
                    result = Err(why);
                }
            }
            (Instruction::Merge(_), Err(_)) => {}
            (Instruction::Barrier(all), _) => drop(all),
        }
    }
    result
}

impl StateChunk {
    fn push(&mut self, number: u64, record: &RecordStates<'_>) {
        let EncodedStates { bytes, count } = record.states();
        let start = self.bytes.len();
        self.bytes.extend_from_slice(bytes);
        let bytes = start..self.bytes.len();
        self.records.push(ChunkRecord { number, record: record.record, bytes, count });
    }

    fn merge(
        &self,
        keyspace: &Keyspace,
        part: LoadPartition,
        gap_records: &mut Vec<u64>,
    ) -> Result<(), String> {
        let now_ms = wall_ms();
        for record in &self.records {
            let bytes = self.bytes.get(record.bytes.clone()).unwrap_or_default();
            let states = EncodedStates { bytes, count: record.count };
            match merge(keyspace, states, part, now_ms) {
                Ok(true) => gap_records.push(record.record),
                Ok(false) => {}
                Err(fault) => return Err(at_record(record.number, &fault.to_string())),
            }
        }
        Ok(())
    }
}

fn at_record(number: u64, fault: &str) -> String {
    format!("record {number} of the log: {fault}. Run `headcount check` for details")
}

/// The reader of the log, which distributes its states.
struct Tail<'t> {
    keyspace: &'t Keyspace,
    replay: &'t mut JournalReplay,
    senders: Vec<Sender<Instruction>>,
    chunk: StateChunk,
}

impl<'t> Tail<'t> {
    fn read(
        &mut self,
        files: &DataFiles,
        progress: &mut LoadProgress<'_>,
    ) -> Result<Recovered, String> {
        let mut result = Ok(());
        let recovered = replay(&files.directory, &files.found, |record| {
            if result.is_ok() {
                result = self.record(record);
            }
            if result.is_ok() {
                result = progress.add(record.payload.len() as u64);
            }
        });
        let recovered = recovered.map_err(|error| error.to_string())?;
        result?;
        self.distribute()?;
        Ok(recovered)
    }

    /// Closes the channels to the merging threads.
    fn finish(self) -> &'t mut JournalReplay {
        self.replay
    }

    fn record(&mut self, record: LogRecord<'_>) -> Result<(), String> {
        let LogRecord { number, kind, payload } = record;
        let at = |fault: InputFault| at_record(number, &fault.to_string());
        match self.replay.take(self.keyspace, kind, payload).map_err(at)? {
            ReplayStep::Done => Ok(()),
            ReplayStep::Merge(states) => self.merge(number, &states),
            ReplayStep::Change(change) => self.change(change)?.map_err(at),
            ReplayStep::ChangeAndMerge(change, states) => {
                self.change(change)?.map_err(at)?;
                self.merge(number, &states)
            }
        }
    }

    fn merge(&mut self, number: u64, record: &RecordStates<'_>) -> Result<(), String> {
        self.chunk.push(number, record);
        if self.chunk.bytes.len() >= CHUNK_BYTES { self.distribute() } else { Ok(()) }
    }

    /// Applies a change once everything before it is merged.
    fn change(&mut self, change: RecordedChange) -> Result<Result<(), InputFault>, String> {
        self.distribute()?;
        self.wait_for_merges()?;
        Ok(self.replay.change(self.keyspace, change, wall_ms()))
    }

    fn distribute(&mut self) -> Result<(), String> {
        let chunk = Arc::new(std::mem::take(&mut self.chunk));
        self.send(|| Instruction::Merge(chunk.clone()))
    }

    /// Waits until all distributed states are merged.
    fn wait_for_merges(&self) -> Result<(), String> {
        let all = WaitGroup::new();
        self.send(|| Instruction::Barrier(all.clone()))?;
        all.wait();
        Ok(())
    }

    fn send(&self, instruction: impl Fn() -> Instruction) -> Result<(), String> {
        let send = |sender: &Sender<Instruction>| sender.send(instruction());
        self.senders.iter().try_for_each(send).map_err(|_| "a loading thread has ended".to_owned())
    }
}
