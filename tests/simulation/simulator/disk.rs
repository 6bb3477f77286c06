//! A node's disk: the log and the snapshots as they ship, on a storage that loses and tears
//! unsynced writes, fails and fills up.

use super::memory::Account;
use super::snapshot::{STATES_BLOCK, Snapshot};
use crate::faulty_storage::{Faults, FaultyStorage};
use crate::random::Random;
use headcount_base::UnixMs;
use headcount_log::{
    AppendError, LogFiles, LogIdentity, LogSettings, LogWriter, RecordKind, Recovered, Redo,
    RedoWriter, SnapshotReader, find, remove_unfinished, replay,
};
use headcount_replication::batch::EncodedStates;
use headcount_replication::replay::merge;
use headcount_replication::{JournalRecord, JournalReplay, RecordGroup, ReplicaState};
use headcount_store::{Keyspace, LoadPartition};
use std::collections::VecDeque;

/// What a machine keeps when its process ends.
pub struct Disk {
    pub storage: FaultyStorage,
    /// The boot whose drains up to `drain` are durable.
    pub process: usize,
    pub drain: u64,
    pub last_stamp: u64,
    /// The content of the redo file.
    pub redo: Vec<u8>,
}

/// What a starting process has read from its disk.
pub struct Loaded {
    found: LogFiles,
    recovered: Recovered,
    /// The records that the redo file had beyond the log.
    redone: Vec<JournalRecord>,
    pub memory: Option<ReplicaState>,
}

/// The log that a running process writes.
pub struct Log {
    pub storage: FaultyStorage,
    pub writer: LogWriter<FaultyStorage>,
    /// Records of the last group for which the writer had no room yet.
    rest: VecDeque<JournalRecord>,
    /// Groups that were taken from the engine and are not durable yet.
    groups: VecDeque<Appended>,
    /// Groups whose records are durable but would not be restored at a start yet. Without a log
    /// only snapshots are restored.
    pub logged: VecDeque<Appended>,
    pub snapshot: Option<Snapshot>,
    pub redo: Option<RedoWriter<Vec<u8>>>,
    /// An earlier content of the redo file, which the kernel has written to the disk.
    stale_redo: Vec<u8>,
    /// The last drains that `stale_redo` and the groups of records may have.
    stale_drain: u64,
    taken_drain: u64,
    /// Whether a write or sync has failed, after which the kernel may have dropped pages.
    has_failed: bool,
    /// The payload of all records that were taken from the engine.
    pub taken_bytes: u64,
    random: Random,
}

/// A group of records, and how much of the node's work is durable once the group is.
pub struct Appended {
    pub group: u64,
    /// Number of the group's last record, or `None` until all its records are appended.
    record: Option<u64>,
    pub drain: u64,
    pub last_stamp: u64,
}

/// What a disk has of the writes of a process that has ended, beyond the durable ones.
pub enum Remains {
    /// All that the process has handed to the kernel.
    All,
    /// Any part of the drains up to this one, and none of the later ones.
    AtMost(u64),
}

impl Disk {
    pub fn new(seed: u64) -> Disk {
        let storage = FaultyStorage::new(seed);
        Disk { storage, process: usize::MAX, drain: 0, last_stamp: 0, redo: Vec::new() }
    }

    /// Copies the disk, without what a crash would lose.
    pub fn copy(&self) -> Disk {
        Disk { storage: self.storage.copy(), redo: self.redo.clone(), ..*self }
    }

    /// Ends the access of a process to its disk. In most cases the machine crashes too, and
    /// unsynced writes are lost. Returns whether it has.
    pub fn end(&self, random: &mut Random) -> bool {
        self.storage.stop();
        let crashes = random.chance(700);
        if crashes {
            self.storage.crash()
        } else {
            self.storage.restart()
        }
        crashes
    }

    /// Restores the keyspace from the snapshot and the log, as a starting server does.
    ///
    /// # Panics
    ///
    /// Panics if the files cannot be read, because no crash may leave them in such a state.
    pub fn load(&self, keyspace: &Keyspace, account: Account, now_ms: u64) -> Loaded {
        // Reading happens without faults. This removes what an interrupted snapshot has left.
        remove_unfinished(&self.storage).expect("a good disk");
        let found = find(&self.storage).expect("good headers");
        let mut state = JournalReplay::default();
        if let Some(snapshot) = &found.snapshot {
            let reader = SnapshotReader::open(&self.storage, &snapshot.file);
            let mut reader = reader.expect("a good header");
            while let Some(block) = reader.next_block().expect("a good block") {
                let bytes = block.open().expect("a good block");
                let _charge = account.charge();
                let read = match block.kind {
                    STATES_BLOCK => {
                        let states = EncodedStates { bytes: &bytes, count: block.entries };
                        merge(keyspace, states, LoadPartition::WHOLE, UnixMs::new(now_ms)).map(drop)
                    }
                    kind => state.apply(keyspace, kind, &bytes, UnixMs::new(now_ms)),
                };
                read.expect("what was written");
            }
        }
        let recovered = replay(&self.storage, &found, |record| {
            let _charge = account.charge();
            let read = state.apply(keyspace, record.kind, record.payload, UnixMs::new(now_ms));
            read.expect("what was written");
        });
        let recovered = recovered.expect("nothing durable is damaged");
        let redo = Redo::parse(&self.redo, keyspace.me().node, recovered.last);
        let redone =
            state.apply_redo(keyspace, redo, UnixMs::new(now_ms)).expect("what was written");
        Loaded { found, recovered, redone, memory: state.into_replica_state() }
    }
}

impl Log {
    /// Opens the log to append to what was read. Peers must not be told of anything in it before
    /// the next commit. Unless the log `is_roomy`, its segments and its buffer may be tiny.
    pub fn open(
        disk: &Disk,
        written_by: LogIdentity,
        loaded: &Loaded,
        mut random: Random,
        is_roomy: bool,
    ) -> Log {
        let LogFiles { snapshot, segments, .. } = &loaded.found;
        let snapshot = snapshot.iter().map(|snapshot| snapshot.header.identity);
        let mut kept = snapshot.chain(segments.iter().map(|segment| segment.header.identity));
        let identity = kept.next().unwrap_or(written_by);
        let settings = match is_roomy {
            true => LogSettings { segment_bytes: 1 << 18, buffer_bytes_max: 64 << 20 },
            false => LogSettings {
                segment_bytes: random.pick(&[600, 5_000, 100_000]),
                buffer_bytes_max: random.pick(&[2_000, 100_000]),
            },
        };
        let (storage, seed) = (disk.storage.clone(), random.next());
        let writer = LogWriter::open(storage.clone(), settings, identity, seed, &loaded.recovered);
        let writer = writer.expect("what was just read");
        Log {
            storage,
            writer,
            rest: loaded.redone.iter().cloned().collect(),
            groups: VecDeque::new(),
            logged: VecDeque::new(),
            snapshot: None,
            redo: None,
            stale_redo: Vec::new(),
            stale_drain: 0,
            taken_drain: 0,
            has_failed: false,
            taken_bytes: 0,
            random,
        }
    }

    /// Begins a redo file, which may be too small for a single record. The log has everything.
    pub fn begin_redo(&mut self, identity: LogIdentity) {
        let memory = vec![0; self.random.pick(&[300, 3_000, 30_000])];
        self.redo =
            Some(RedoWriter::new(memory, identity, self.random.next(), self.writer.written()));
    }

    /// Lets the kernel write the redo file to the disk, now and then. The file has the drains up to
    /// `drain`.
    pub fn write_back(&mut self, drain: u64) {
        if let Some(redo) = self.redo.as_ref().filter(|_| self.random.chance(300)) {
            (self.stale_redo, self.stale_drain) = (redo.memory().to_vec(), drain);
        }
    }

    fn note_written(&mut self, is_written: bool) -> bool {
        self.has_failed |= !is_written;
        self.redo.iter_mut().for_each(|redo| redo.note_logged(self.writer.written()));
        is_written
    }

    /// Whether any group is not durable yet.
    pub fn is_writing(&self) -> bool {
        !self.groups.is_empty()
    }

    /// Whether all records that were taken from the engine are appended.
    pub fn has_all(&self) -> bool {
        self.rest.is_empty()
    }

    /// Appends a group of records. Once it is durable, so are all drains up to `drain`.
    pub fn take(&mut self, group: RecordGroup, drain: u64, last_stamp: u64) {
        self.redo.iter_mut().for_each(|redo| group.close_in(redo));
        let RecordGroup { number, records, .. } = group;
        self.taken_bytes += records.iter().map(|it| it.payload.len() as u64).sum::<u64>();
        self.rest.extend(records);
        self.taken_drain = drain;
        self.groups.push_back(Appended { group: number, record: None, drain, last_stamp });
        self.append();
        if self.random.chance(300) {
            // Writes without a sync, as `appendfsync everysec` does. An error shows up at the next
            // commit.
            let is_written = self.writer.write().is_ok();
            self.note_written(is_written);
        }
    }

    fn append(&mut self) {
        while let Some(JournalRecord { kind, payload }) = self.rest.front() {
            let kind = RecordKind::new(*kind).expect("a kind of the journal's");
            match self.writer.append(kind, payload) {
                Ok(_) => drop(self.rest.pop_front()),
                Err(AppendError::Full { .. }) => return,
                Err(error) => panic!("{error}"),
            }
        }
        for group in self.groups.iter_mut().filter(|group| group.record.is_none()) {
            group.record = Some(self.writer.appended());
        }
    }

    /// Makes all groups durable that were taken from the engine. Returns false if some are not.
    pub fn commit(&mut self) -> bool {
        loop {
            let is_written = self.writer.commit().is_ok();
            if !self.note_written(is_written) {
                break;
            }
            if self.has_all() {
                return true;
            }
            self.append();
        }
        if self.random.chance(300) {
            // The disk recovers and has room again.
            self.storage.set_faults(Faults::default());
        }
        false
    }

    /// Takes the oldest group if it has become durable.
    pub fn take_durable(&mut self) -> Option<Appended> {
        let durable = self.writer.durable();
        let is_durable = |first: &Appended| first.record.is_some_and(|record| record <= durable);
        self.groups.front().is_some_and(is_durable).then(|| self.groups.pop_front())?
    }

    /// Draws the faults that the disk has from now on.
    pub fn trouble(&mut self) {
        let random = &mut self.random;
        let faults = match random.below(8) {
            0 => Faults { sync_permille: 200, ..Faults::default() },
            1 => Faults { sync_permille: 50, change_permille: 50, ..Faults::default() },
            2 => {
                let capacity_bytes = Some(self.storage.used_bytes() + random.index(6_000));
                Faults { capacity_bytes, ..Faults::default() }
            }
            _ => Faults::default(),
        };
        self.storage.set_faults(faults);
    }

    /// Ends the process in the middle of a commit, so that its engine does not learn what became
    /// durable.
    pub fn end(mut self, disk: &mut Disk) -> Remains {
        let fuse = Some(1 + self.random.below(12));
        self.storage.set_faults(Faults { fuse, ..Faults::default() });
        // A kill makes no sync fail.
        if self.redo.is_none() || self.random.chance(300) {
            self.has_failed |= self.writer.commit().is_err();
        }
        if let Some(snapshot) = self.snapshot.take_if(|snapshot| snapshot.is_whole()) {
            snapshot.finish(&self.storage);
        }
        self.storage.stop();
        let mut random = self.random.clone();
        let (redo, has_failed) = (self.redo.take(), self.has_failed);
        let stale_redo = std::mem::take(&mut self.stale_redo);
        let at_most = Remains::AtMost(self.taken_drain.max(self.stale_drain));
        drop(self);
        let crashes = disk.end(&mut random);
        let Some(redo) = redo else { return at_most };
        disk.redo = if crashes { stale_redo } else { redo.memory().to_vec() };
        match (crashes, has_failed) {
            (true, _) => at_most,
            (false, true) => Remains::AtMost(u64::MAX),
            (false, false) => Remains::All,
        }
    }
}
