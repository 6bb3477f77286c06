//! The log of a voter: its promises and accepted values survive snapshots, and crashes at any point
//! while these are taken.

use crate::faulty_storage::{Faults, FaultyStorage};
use crate::random::Random;
use headcount_base::Name;
use headcount_consensus::{VoterLog, VoterLogLimits};
use headcount_log::{FileKind, LogSettings, Storage, parse_name};
use headcount_paxos::configuration::{Configuration, VoterSet};
use headcount_paxos::message::{AcceptEntry, VoterRecord};
use headcount_paxos::operation::Reply;
use headcount_paxos::register::{State, StateChange, StateDelta};
use headcount_paxos::tokens::{Token, UsedToken};
use headcount_paxos::{Ballot, Engine, NodeId, ProcessId, Range, Version, settings};
use std::sync::Arc;

/// The limits are so small that the log is truncated many times.
const LIMITS: VoterLogLimits = VoterLogLimits {
    log: LogSettings { segment_bytes: 2048, buffer_bytes_max: 1 << 20 },
    log_bytes_min: 6000,
};
const PLEDGE: u64 = 5;

/// Returns a voter without any state.
fn nobody() -> Engine {
    let voters = VoterSet::majorities([NodeId(1)].into()).expect("one voter");
    let process = ProcessId { node: NodeId(1), start: 1 };
    Engine::new(process, Configuration::first(voters), settings::PaxosSettings::default(), 1)
}

/// Returns all records that the voter must remember.
fn memory(engine: &Engine) -> Vec<VoterRecord> {
    let ranges = Range::all().flat_map(|range| engine.records_of(range));
    engine.records().into_iter().chain(ranges).collect()
}

fn open(storage: &FaultyStorage, seed: u64) -> Result<(VoterLog<FaultyStorage>, Engine), String> {
    let mut random = Random::new(seed, 3);
    let (store, records) = VoterLog::open_in(storage.clone(), LIMITS, PLEDGE, || random.next())?;
    let mut engine = nobody();
    records.into_iter().for_each(|record| engine.restore(record));
    Ok((store, engine))
}

/// Generates the records of a voter, in an order in which a real one could write them.
struct Writer {
    random: Random,
    version: Version,
}

impl Writer {
    fn new(seed: u64) -> Writer {
        let process = ProcessId { node: NodeId(1), start: 1 };
        let ballot = Ballot { round: 1, process };
        Writer { random: Random::new(seed, 4), version: Version { ballot, seq: 0 } }
    }

    fn next(&mut self, engine: &Engine) -> VoterRecord {
        let number = self.random.below(1 << 20);
        let key = Name::from_slice(format!("exact:{}", self.random.below(40)).as_bytes());
        let range = Range::of(&key);
        let held = engine.held(&key);
        match self.random.weighted(&[1, 1, 2, 4, 3, 12]) {
            0 => VoterRecord::LongestLease { term_ms: number },
            1 => VoterRecord::Rounds { up_to: number },
            2 => {
                self.version.ballot.round += 1;
                VoterRecord::Promise { range, ballot: self.version.ballot }
            }
            3 if held.is_some_and(|(_, state)| state.value.is_none()) => {
                let version = held.map_or(Version::default(), |(version, _)| *version);
                VoterRecord::Dropped { range, key, version }
            }
            5 if held.is_some_and(|(held, _)| held.ballot == self.version.ballot) => {
                let base = held.map_or(Version::default(), |(version, _)| *version);
                let token = Token { name: number.to_le_bytes()[..].into(), command_hash: number };
                let reply = Reply::Integer(number.cast_signed());
                let delta = StateDelta {
                    value: Some(Some(number.to_string().into_bytes().into())),
                    stamp_ms: number,
                    tokens_new: vec![UsedToken { token, reply, stamp_ms: number }],
                    ..StateDelta::default()
                };
                self.accepted(range, key, StateChange::Since { base, delta: Arc::new(delta) })
            }
            kind => {
                let value = (kind == 5).then(|| vec![7; 30].into());
                let state = State { value, stamp_ms: number, ..State::default() };
                self.accepted(range, key, StateChange::Whole(Arc::new(state)))
            }
        }
    }

    fn accepted(&mut self, range: Range, key: Name, change: StateChange) -> VoterRecord {
        self.version.seq += 1;
        let entry = AcceptEntry { key, seq: self.version.seq, change };
        VoterRecord::Accepted { range, ballot: self.version.ballot, entry }
    }
}

/// Writes up to the given number of records while snapshots are taken. Returns the record at which
/// the disk stopped.
fn write(
    (store, engine): (&mut VoterLog<FaultyStorage>, &mut Engine),
    storage: &FaultyStorage,
    writer: &mut Writer,
    count: usize,
) -> Option<VoterRecord> {
    for _ in 0..count {
        let record = writer.next(engine);
        if store.write([&record].into_iter()).is_err() {
            return Some(record);
        }
        engine.restore(record);
        for _ in 0..40 {
            // If the snapshot fails, the log continues without it.
            let _ = store.step_snapshot(engine);
        }
        if storage.is_stopped() {
            break;
        }
    }
    None
}

/// Returns the lowest record number in the names of the files of one kind.
fn first(storage: &FaultyStorage, wanted: FileKind) -> Option<u64> {
    let names = storage.list().expect("a directory");
    let files = names.iter().filter_map(|name| parse_name(name));
    files.filter(|(kind, _)| *kind == wanted).map(|(_, number)| number).min()
}

#[test]
fn all_is_there_after_snapshots() {
    let storage = FaultyStorage::new(1);
    let (mut writer, mut before) = (Writer::new(1), None);
    for start in 0..5 {
        let (mut store, mut engine) = open(&storage, start).expect("a start");
        let remembered = (store.voter, memory(&engine));
        assert!(before.is_none_or(|before| before == remembered), "start {start}");
        assert_eq!(write((&mut store, &mut engine), &storage, &mut writer, 300), None);
        let snapshot = first(&storage, FileKind::Snapshot).expect("a snapshot");
        let log = first(&storage, FileKind::Segment).expect("a log");
        assert!(log > 1 && log <= snapshot, "from {log} on behind a snapshot up to {snapshot}");
        assert!(engine.tokens() > 0 && engine.tombstones() > 0);
        before = Some((store.voter, memory(&engine)));
        store.close().expect("a good disk");
    }
}

#[test]
fn a_crash_at_any_point_takes_nothing_that_was_durable() {
    for fuse in 1.. {
        let storage = FaultyStorage::new(fuse);
        let (mut store, mut engine) = open(&storage, 1).expect("a start");
        let mut writer = Writer::new(7);
        storage.set_faults(Faults { fuse: Some(fuse), ..Faults::default() });
        let tried = write((&mut store, &mut engine), &storage, &mut writer, 250);
        let has_ended = !storage.is_stopped();
        storage.crash();
        let (again, restored) = open(&storage, 2).expect("a start after a crash");
        assert_eq!(again.voter, store.voter, "crash {fuse}");
        let (durable, restored) = (memory(&engine), memory(&restored));
        // The record that was being written may be there or not.
        tried.into_iter().for_each(|record| engine.restore(record));
        assert!(restored == durable || restored == memory(&engine), "crash {fuse}");
        if has_ended {
            return;
        }
    }
}
