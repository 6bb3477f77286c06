//! The log of a voter: the records of the consensus protocol and their snapshots. It is separate
//! from the log of ordinary keys and is always synced.
//!
//! The voter's identity is drawn at random when the log is created, and is stored nowhere else. A
//! node that has lost its log is therefore a new voter, and cannot vote as if it remembered its
//! promises.
//!
//! Opening the log writes to it, so a voter does not start while its disk is full.

mod inspect;

pub use inspect::{check_log, is_voters, repair_log};

use headcount_base::codec::{Malformed, Reader, put_bytes, put_varint};
use headcount_base::is_planted;
use headcount_log::{
    Block, Compression, Directory, LogIdentity, LogSettings, LogWriter, RecordKind, SnapshotReader,
    SnapshotWriter, Storage, WriteFault, ZeroFilled, find, remove_covered, remove_unfinished,
    replay,
};
use headcount_paxos::message::VoterRecord;
use headcount_paxos::wire::{decode_record, encode_record};
use headcount_paxos::{Engine, Range};
use std::path::Path;

/// Limits on the size of the log and its files.
#[derive(Clone, Copy, Debug)]
pub struct VoterLogLimits {
    pub log: LogSettings,
    /// A snapshot is written once the log is at least this long, and at least as long as the last
    /// snapshot.
    pub log_bytes_min: u64,
}

const LIMITS: VoterLogLimits = VoterLogLimits {
    log: LogSettings { segment_bytes: 64 << 20, buffer_bytes_max: 256 << 20 },
    log_bytes_min: 64 << 20,
};
/// Approximate length of a snapshot's blocks before compression.
const BLOCK_BYTES: usize = 256 << 10;
/// Kinds of log records and snapshot blocks.
const RECORDS: u8 = 1;
const VOTER: u8 = 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VoterIdentity {
    pub node: u64,
    /// Hash of the linearizable prefixes, and of the voters and quorums for the first
    /// configuration. The voter commits to them on disk before it contacts other nodes, so that it
    /// can never take part in founding two different clusters.
    pub bootstrap_hash: u64,
}

#[derive(Default)]
struct LogContents {
    voter: Option<VoterIdentity>,
    records: Vec<VoterRecord>,
}

impl LogContents {
    fn take(&mut self, kind: u8, payload: &[u8]) -> Result<(), Malformed> {
        match kind {
            VOTER => {
                let mut reader = Reader::new(payload);
                let (node, bootstrap_hash) = (reader.varint()?, reader.varint()?);
                self.voter = Some(VoterIdentity { node, bootstrap_hash });
            }
            RECORDS => self.records.push(decode_record(payload)?),
            _ => return Err(Malformed("an unknown kind of record")),
        }
        Ok(())
    }

    /// Refuses a log with missing records: a voter that has lost a promise must not vote under its
    /// old identity.
    fn check_complete(&self, recovered: &headcount_log::Recovered) -> Result<(), String> {
        if recovered.left_out > 0 {
            return Err(format!("{} records are missing since a repair", recovered.left_out));
        }
        // The first record of every log is the voter's identity.
        if self.voter.is_none() && recovered.last > 0 {
            return Err("the record with the voter's id is missing".to_owned());
        }
        Ok(())
    }
}

impl VoterIdentity {
    fn to_bytes(self) -> Vec<u8> {
        let mut bytes = Vec::new();
        put_varint(&mut bytes, self.node);
        put_varint(&mut bytes, self.bootstrap_hash);
        bytes
    }
}

/// The open log of a voter.
pub struct VoterLog<S: Storage = ZeroFilled> {
    directory: S,
    limits: VoterLogLimits,
    pub voter: VoterIdentity,
    writer: LogWriter<S>,
    /// Bytes written since the last snapshot.
    log_bytes: u64,
    snapshot_bytes: u64,
    snapshot: Option<OpenSnapshot<S>>,
    pub fsyncs: u64,
}

/// A snapshot in progress, which is written one range at a time.
struct OpenSnapshot<S: Storage> {
    number: u64,
    writer: SnapshotWriter<S>,
    ranges: std::ops::RangeInclusive<u8>,
}

impl VoterLog {
    /// Opens the log in a folder and returns its records in order. If there is none, creates the
    /// log of a new voter, which commits to `bootstrap_hash`.
    ///
    /// # Errors
    /// The log cannot be read or created. The message names the file and position.
    pub fn open(
        folder: &Path,
        bootstrap_hash: u64,
    ) -> Result<(VoterLog, Vec<VoterRecord>), String> {
        let directory = Directory::create(folder).map_err(text);
        directory
            .and_then(|directory| {
                VoterLog::open_in(ZeroFilled::new(directory), LIMITS, bootstrap_hash, rand::random)
            })
            .map_err(|error| format!("{}: {error}", folder.display()))
    }
}

impl<S: Storage + Clone> VoterLog<S> {
    /// Opens a log in any storage, like [`VoterLog::open`]. `random` must never return the same
    /// number twice.
    pub fn open_in(
        directory: S,
        limits: VoterLogLimits,
        bootstrap_hash: u64,
        mut random: impl FnMut() -> u64,
    ) -> Result<(VoterLog<S>, Vec<VoterRecord>), String> {
        remove_unfinished(&directory).map_err(text)?;
        let found = find(&directory).map_err(text)?;
        let mut stored = LogContents::default();
        let recovered = read_all(&directory, &found, &mut stored)?;
        stored.check_complete(&recovered)?;
        let snapshot_bytes = found.snapshot.as_ref().map_or(0, |snapshot| snapshot.bytes);
        if let Some(torn) = &recovered.torn_tail
            && !headcount_log::is_zero_fill(&directory, torn).map_err(text)?
        {
            tracing::warn!("{torn}");
        }
        let node = stored.voter.map_or_else(&mut random, |voter| voter.node);
        // The header of the log has no room for more of the id.
        let identity = LogIdentity { node: (node >> 32) as u32, incarnation: node };
        let opened = LogWriter::open(directory.clone(), limits.log, identity, random(), &recovered);
        let mut writer = opened.map_err(text)?;
        let voter = stored.voter.unwrap_or(VoterIdentity { node, bootstrap_hash });
        if stored.voter.is_none() {
            let kind = RecordKind::new(VOTER).ok_or("no kind of records")?;
            writer.append(kind, &voter.to_bytes()).map_err(text)?;
        }
        writer.commit().map_err(text)?;
        let log_bytes = found.segments.iter().map(|segment| segment.bytes).sum();
        let store = VoterLog {
            directory,
            limits,
            voter,
            writer,
            log_bytes,
            snapshot_bytes,
            snapshot: None,
            fsyncs: 1,
        };
        Ok((store, stored.records))
    }

    /// Appends records and makes them durable.
    ///
    /// # Errors
    /// It is uncertain which records are durable, so the voter must stop voting.
    pub fn write<'r>(
        &mut self,
        records: impl Iterator<Item = &'r VoterRecord>,
    ) -> Result<(), String> {
        let kind = RecordKind::new(RECORDS).ok_or("no kind of records")?;
        for record in records {
            let bytes = encode_record(record);
            self.log_bytes += bytes.len() as u64;
            self.writer.append(kind, &bytes).map_err(text)?;
        }
        self.fsyncs += 1;
        if is_planted!(NotSynced) {
            return self.writer.write().map(drop).map_err(text);
        }
        self.writer.commit().map_err(text)?;
        Ok(())
    }

    pub fn log_bytes(&self) -> u64 {
        self.log_bytes
    }

    pub fn is_saving(&self) -> bool {
        self.snapshot.is_some()
    }

    /// Writes the next range of the snapshot in progress, or starts a snapshot if one is due.
    ///
    /// # Errors
    /// The snapshot has failed. The log is unaffected.
    pub fn step_snapshot(&mut self, engine: &Engine) -> Result<(), String> {
        let Some(mut snapshot) = self.snapshot.take() else { return self.begin_if_due(engine) };
        match snapshot.ranges.next() {
            Some(range) => {
                let records = engine.records_of(Range(range));
                add_all(&mut snapshot.writer, records).map_err(text)?;
                self.snapshot = Some(snapshot);
                Ok(())
            }
            None => self.finish(snapshot),
        }
    }

    fn begin_if_due(&mut self, engine: &Engine) -> Result<(), String> {
        if self.log_bytes < self.limits.log_bytes_min.max(self.snapshot_bytes) {
            return Ok(());
        }
        self.writer.rotate().map_err(text)?;
        self.log_bytes = 0;
        let header = self.writer.snapshot_header().ok_or("nothing was written yet")?;
        let created = SnapshotWriter::create(self.directory.clone(), header);
        let mut writer = created.map_err(text)?;
        add(&mut writer, VOTER, self.voter.to_bytes(), 1).map_err(text)?;
        add_all(&mut writer, engine.records().into_iter()).map_err(text)?;
        self.snapshot = Some(OpenSnapshot { number: header.number, writer, ranges: 0..=u8::MAX });
        Ok(())
    }

    fn finish(&mut self, snapshot: OpenSnapshot<S>) -> Result<(), String> {
        let bytes = snapshot.writer.bytes();
        snapshot.writer.finish().map_err(text)?;
        self.snapshot_bytes = bytes;
        remove_covered(&self.directory, snapshot.number).map(drop).map_err(text)
    }

    /// Closes the log with an end mark.
    pub fn close(self) -> Result<(), String> {
        self.writer.close().map_err(text)
    }
}

/// Adds records to a snapshot in blocks. Each record is preceded by its length.
fn add_all<S: Storage>(
    writer: &mut SnapshotWriter<S>,
    records: impl Iterator<Item = VoterRecord>,
) -> Result<(), WriteFault> {
    let (mut bytes, mut count) = (Vec::new(), 0);
    for record in records {
        put_bytes(&mut bytes, &encode_record(&record));
        count += 1;
        if bytes.len() >= BLOCK_BYTES {
            add(writer, RECORDS, std::mem::take(&mut bytes), std::mem::take(&mut count))?;
        }
    }
    if count > 0 { add(writer, RECORDS, bytes, count) } else { Ok(()) }
}

fn add<S: Storage>(
    writer: &mut SnapshotWriter<S>,
    kind: u8,
    bytes: Vec<u8>,
    count: u32,
) -> Result<(), WriteFault> {
    // A register's state is far smaller than the maximum block, so encoding does not fail.
    match Block::encode(kind, count, bytes, Compression::Lz4) {
        Some(block) => writer.add(&block),
        None => Ok(()),
    }
}

fn read_snapshot(
    directory: &impl Storage,
    file: &str,
    stored: &mut LogContents,
) -> Result<(), String> {
    let mut reader = SnapshotReader::open(directory, file).map_err(text)?;
    while let Some(block) = reader.next_block().map_err(text)? {
        let bytes = block.open().map_err(text)?;
        read_block(block.kind, &bytes, stored)
            .map_err(|it| format!("{file}, byte {}: {}", block.offset, it.0))?;
    }
    Ok(())
}

fn read_block(kind: u8, bytes: &[u8], stored: &mut LogContents) -> Result<(), Malformed> {
    if kind != RECORDS {
        return stored.take(kind, bytes);
    }
    let mut entries = Reader::new(bytes);
    while !entries.is_empty() {
        stored.take(RECORDS, entries.bytes()?)?;
    }
    Ok(())
}

/// Reads the latest snapshot and the log after it.
fn read_all(
    directory: &impl Storage,
    found: &headcount_log::LogFiles,
    stored: &mut LogContents,
) -> Result<headcount_log::Recovered, String> {
    if let Some(snapshot) = &found.snapshot {
        read_snapshot(directory, &snapshot.file, stored)?;
    }
    let mut decoded = Ok(());
    let recovered = replay(directory, found, |record| {
        let taken = stored.take(record.kind, record.payload);
        let taken = taken.map_err(|it| format!("record {}: {}", record.number, it.0));
        decoded = std::mem::replace(&mut decoded, Ok(())).and(taken);
    });
    let recovered = recovered.map_err(text)?;
    decoded.map(|()| recovered)
}

fn text(error: impl std::fmt::Display) -> String {
    error.to_string()
}
