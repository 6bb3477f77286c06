//! Full synchronisation: loads all data of the source, and either writes it to Headcount or
//! compares it with the earlier copy.
//!
//! The first copy deletes each key in Headcount and writes it again. If it is interrupted, it
//! begins again. A later full synchronisation is needed if the source cannot continue its stream.
//! The differences from the earlier copy then become a segment of their own, and reach Headcount
//! like any other changes: an integer that has risen by 3 is an increment by 3. So what other
//! writers have counted remains.

use super::checkpoint::{Checkpoint, StoredCheckpoint};
use super::error::FollowError;
use super::external_writes::{ExternalWrites, SourceKey, WriteBatch};
use super::spool::segment::SpoolSegment;
use super::transaction_writer::{CommitOutcome, TransactionWriter};
use crate::cli::{KeyMap, MigrateOptions};
use crate::import::{LoadReport, load_file};
use crate::remote::{self, CommandBatch, KeyPage, Pages, call, grouped, libraries};
use crate::transfer::is_checkpoint;
use headcount_client::Reply;
use headcount_command::LocalClient;
use headcount_node::clock::unix_ms;
use headcount_store::allocator::used_bytes;
use headcount_store::{KeyRef, Value};
use std::panic::resume_unwind;
use std::path::Path;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread;
use std::time::{Duration, Instant};

/// Number of bytes that are written to Headcount in one transaction.
const TRANSACTION_BYTES: usize = 1 << 20;
/// Number of batches that may wait for Headcount.
const BATCHES: usize = 2;
/// Interval at which the progress is shown.
const REPORT: Duration = Duration::from_secs(5);

/// Loads an RDB file into a scratch server. The report covers the keys that `selection` takes.
/// Fails if the file is damaged, or if its data takes more memory than allowed.
pub(crate) fn load(
    file: &Path,
    selection: &KeyMap,
    memory_max_bytes: Option<u64>,
) -> Result<(LocalClient, LoadReport), FollowError> {
    let max = memory_max_bytes.unwrap_or(u64::MAX);
    let mut copy = LocalClient::scratch().with_memory_max(max);
    match load_file(file, &mut copy, selection) {
        _ if used_bytes() > max => Err(FollowError::Memory(max)),
        Ok(loaded) => Ok((copy.with_memory_max(u64::MAX), loaded)),
        Err(error) => Err(error.into()),
    }
}

/// What happens to keys that Headcount has already.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ExistingKeys {
    /// Headcount has no keys.
    None,
    Replaced,
    /// Only what the source had written in the keys is replaced.
    OfSource,
}

/// Writes all data to Headcount, and deletes what an earlier sync has written in other keys.
/// Returns `false` if Headcount has lost a part meanwhile, so that the sync has to be repeated.
pub(crate) fn write_all_data(
    writer: &mut TransactionWriter<'_>,
    copy: &mut LocalClient,
    options: &MigrateOptions,
    external_id: u32,
    existing: ExistingKeys,
) -> Result<bool, FollowError> {
    let existing = if writer.is_empty()? { ExistingKeys::None } else { existing };
    let earlier = match &writer.stored {
        StoredCheckpoint::Current(earlier) => Some(earlier.spool_offset.offset),
        _ => None,
    };
    // Without a segment, the next start knows that the sync was not completed.
    let mut checkpoint = Checkpoint { external_id, ..Checkpoint::default() };
    (checkpoint.source.id, checkpoint.spool_offset.offset) = ("?".into(), earlier.unwrap_or(0));
    // Each part gets its own checkpoint, so that a lost part is noticed.
    let mut commit = |batch: WriteBatch| -> Result<bool, FollowError> {
        checkpoint.spool_offset.offset += 1;
        Ok(writer.write(&batch, 0, Some(&checkpoint))? == CommitOutcome::Done)
    };
    let writes = || ExternalWrites::new(&options.map, external_id, 0);
    // Writing the checkpoint aborts any transaction that a killed `headcount follow` has sent,
    // because that transaction watches the checkpoint.
    Ok(commit(WriteBatch::default())?
        && (earlier.is_none() || delete_gone_keys(options, copy, writes(), &mut commit)?)
        && write_keys(copy, writes(), existing, &mut commit)?)
}

/// Writes a part of a full sync, and returns whether Headcount still has all earlier parts.
type Commit<'c> = &'c mut dyn FnMut(WriteBatch) -> Result<bool, FollowError>;

/// Deletes what an earlier sync has written in keys that are no longer in `copy`.
fn delete_gone_keys(
    options: &MigrateOptions,
    copy: &LocalClient,
    mut writes: ExternalWrites<'_>,
    commit: Commit<'_>,
) -> Result<bool, FollowError> {
    let (map, mut target) = (&options.map, remote::connect(&options.target)?);
    let mut pages = Pages::of(&mut target)?;
    while let Some(KeyPage { db, names }) = pages.next(&mut target)? {
        let Some(db) = map.source_database(db).and_then(|db| u16::try_from(db).ok()) else {
            continue;
        };
        let names = names.iter().filter(|name| !is_checkpoint(name));
        for name in names.filter_map(|name| map.source_name(name)) {
            let key = KeyRef::new(db, name);
            if copy.open(key).exists(key) != Ok(true) {
                writes.delete_own(db.into(), name);
            }
        }
        if !writes.is_empty() && !commit(writes.take())? {
            return Ok(false);
        }
    }
    Ok(true)
}

fn write_keys(
    copy: &mut LocalClient,
    writes: ExternalWrites<'_>,
    existing: ExistingKeys,
    commit: Commit<'_>,
) -> Result<bool, FollowError> {
    thread::scope(|scope| {
        let (batches, waiting) = sync_channel(BATCHES);
        // One thread reads the copy while Headcount takes what it has read before.
        let reader = scope.spawn(move || read_all(copy, writes, existing, &batches));
        let (mut keys_written, mut reported) = (0, Instant::now());
        for (keys, batch) in waiting {
            if !commit(batch)? {
                return Ok(false);
            }
            keys_written += keys;
            if reported.elapsed() >= REPORT {
                reported = Instant::now();
                eprintln!("{} keys written to Headcount", grouped(keys_written));
            }
        }
        reader.join().unwrap_or_else(|panic| resume_unwind(panic)).map(|()| true)
    })
}

/// Sends commands that create all keys, in batches with the number of keys in each. Ends early if
/// nobody receives them any more.
fn read_all(
    copy: &mut LocalClient,
    mut writes: ExternalWrites<'_>,
    existing: ExistingKeys,
    batches: &SyncSender<(u64, WriteBatch)>,
) -> Result<(), FollowError> {
    for code in libraries(copy)? {
        writes.plain(0, "function load", &[b"FUNCTION", b"LOAD", b"REPLACE", &code]);
    }
    let (mut pages, mut keys) = (Pages::of(copy)?, 0);
    while let Some(KeyPage { db, names }) = pages.next(copy)? {
        for name in &names {
            let Some((value, expires_at_ms)) = value(copy, db, name) else { continue };
            let key = SourceKey { db, name, expires_at_ms };
            match existing {
                ExistingKeys::None => {}
                ExistingKeys::Replaced => writes.delete(key),
                ExistingKeys::OfSource => writes.change(key, "del", &[]),
            }
            // A key that has expired since the copy was made is only deleted.
            if expires_at_ms.is_none_or(|at_ms| at_ms > unix_ms()) {
                writes.difference(key, None, &value);
            }
            keys += 1;
            if writes.bytes() >= TRANSACTION_BYTES
                && batches.send((std::mem::take(&mut keys), writes.take())).is_err()
            {
                return Ok(());
            }
        }
    }
    // If nobody receives the last batch, the caller knows why.
    let _ = batches.send((keys, writes.take()));
    Ok(())
}

fn value(copy: &LocalClient, db: u64, name: &[u8]) -> Option<(Value, Option<u64>)> {
    let key = KeyRef::new(u16::try_from(db).ok()?, name);
    copy.open(key).copies().value(key)
}

/// Returns the deadline of a key, or `None` if there is no such key.
fn deadline(copy: &LocalClient, db: u64, name: &[u8]) -> Option<Option<u64>> {
    let key = KeyRef::new(u16::try_from(db).ok()?, name);
    copy.open(key).deadline(key).ok()?
}

/// How the new data of a source differs from the earlier.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct SyncDifference {
    /// Number of keys that differ.
    pub(crate) keys: u64,
    /// Number of keys that are missing now although they had not expired, out of `looked`.
    pub(crate) missing: u64,
    pub(crate) looked: u64,
}

/// Writes commands that turn the earlier data into the new.
pub(crate) fn write_difference(
    before: &mut LocalClient,
    after: &mut LocalClient,
    segment: &SpoolSegment,
) -> Result<SyncDifference, FollowError> {
    let mut out = SegmentWriter { segment, commands: CommandBatch::default(), selected: None };
    for code in libraries(after)? {
        out.add(0, &[b"FUNCTION", b"LOAD", b"REPLACE", &code])?;
    }
    let (map, mut changed) = (KeyMap::default(), SyncDifference::default());
    let mut pages = Pages::of(after)?;
    while let Some(KeyPage { db, names }) = pages.next(after)? {
        for name in &names {
            let Some((new, expires_at_ms)) = value(after, db, name) else { continue };
            let key = SourceKey { db, name, expires_at_ms };
            let mut writes = ExternalWrites::new(&map, 1, 0);
            let is_same = value(before, db, name).is_some_and(|(old, old_expires_at_ms)| {
                writes.difference(key, Some(&old), &new);
                writes.is_empty() && old_expires_at_ms == expires_at_ms
            });
            if is_same {
                continue;
            }
            call(after, &[b"SELECT", db.to_string().as_bytes()])?;
            if let Reply::Bulk(payload) = call(after, &[b"DUMP", name])? {
                let deadline = expires_at_ms.unwrap_or_default().to_string();
                let words =
                    [b"RESTORE", &name[..], deadline.as_bytes(), &payload, b"REPLACE", b"ABSTTL"];
                changed.keys += 1;
                out.add(db, &words)?;
            }
        }
    }
    let mut pages = Pages::of(before)?;
    while let Some(KeyPage { db, names }) = pages.next(before)? {
        for name in &names {
            let Some(expires_at_ms) = deadline(before, db, name) else { continue };
            let is_expected = expires_at_ms.is_none_or(|at_ms| at_ms > unix_ms());
            changed.looked += u64::from(is_expected);
            if deadline(after, db, name).is_none() {
                changed.missing += u64::from(is_expected);
                changed.keys += 1;
                out.add(db, &[b"DEL", name])?;
            }
        }
    }
    append(segment, &out.commands)?;
    Ok(changed)
}

/// Writes commands that create all data of a copy, and select the same database as it has.
pub(crate) fn write_all(copy: &mut LocalClient, segment: &SpoolSegment) -> Result<(), FollowError> {
    let selected = copy.db();
    write_difference(&mut LocalClient::scratch(), copy, segment)?;
    let select = CommandBatch::from_iter([[b"SELECT", selected.to_string().as_bytes()]]);
    append(segment, &select)
}

/// Appends commands to a segment, each after the SELECT that it needs.
struct SegmentWriter<'s> {
    segment: &'s SpoolSegment,
    commands: CommandBatch<()>,
    selected: Option<u64>,
}

impl SegmentWriter<'_> {
    fn add(&mut self, db: u64, words: &[&[u8]]) -> Result<(), FollowError> {
        if self.selected.replace(db) != Some(db) {
            self.commands.push((), &[b"SELECT", db.to_string().as_bytes()]);
        }
        self.commands.push((), words);
        if self.commands.is_full() {
            append(self.segment, &std::mem::take(&mut self.commands))?;
        }
        Ok(())
    }
}

fn append(segment: &SpoolSegment, commands: &CommandBatch<()>) -> Result<(), FollowError> {
    let written = segment.append(commands.bytes());
    written.map_err(|error| FollowError::Spool { path: segment.path().to_owned(), error })
}
