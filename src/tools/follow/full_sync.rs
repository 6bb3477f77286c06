//! All data of the source: loading it, writing it to Headcount, and comparing it with earlier data.

use super::checkpoint::{Position, Progress, Stored};
use super::error::MigrateError;
use super::external_writes::{Batch, Edits, SourceKey};
use super::spool::Place;
use super::spool::segment::Segment;
use super::transaction_writer::{Handover, Written};
use crate::cli::{KeyMap, MigrateOptions};
use crate::import::{Loaded, load_file};
use crate::remote::{self, CommandBatch, KeyPage, Local, Pages, call, grouped, libraries};
use crate::transfer::is_checkpoint;
use headcount_client::Reply;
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

/// Loads an RDB file into a server in this process. Also returns what was found, of the keys that
/// `selection` takes.
///
/// # Errors
/// The file is damaged, or its data takes more memory than allowed.
pub fn load(
    file: &Path,
    selection: &KeyMap,
    memory_max_bytes: Option<u64>,
) -> Result<(Local, Loaded), MigrateError> {
    let max = memory_max_bytes.unwrap_or(u64::MAX);
    let mut copy = Local::scratch().with_memory_max(max);
    match load_file(file, &mut copy, selection) {
        _ if used_bytes() > max => Err(MigrateError::Memory(max)),
        Ok(loaded) => Ok((copy.with_memory_max(u64::MAX), loaded)),
        Err(error) => Err(error.into()),
    }
}

/// What happens to keys that Headcount has already.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Existing {
    /// There are none.
    None,
    Replaced,
    /// Only what the source had written in them is replaced.
    OfGuest,
}

/// Writes all data to Headcount, and deletes what an earlier copy has written in other keys.
///
/// # Errors
/// Headcount cannot take the data.
pub fn hand_over(
    handover: &mut Handover<'_>,
    copy: &mut Local,
    options: &MigrateOptions,
    guest: u32,
    existing: Existing,
) -> Result<Written, MigrateError> {
    let existing = if handover.is_empty()? { Existing::None } else { existing };
    let earlier = match &handover.stored {
        Stored::Progress(earlier) => Some(earlier.place.offset),
        _ => None,
    };
    // Without a segment, the next start knows that the copy was not completed.
    let mut progress = Progress {
        source: Position { id: "?".to_owned(), ..Position::default() },
        guest,
        place: Place { segment: 0, offset: earlier.unwrap_or_default() },
        ..Progress::default()
    };
    // Headcount executes nothing any more that a killed `headcount follow` has sent, because that
    // was watching the position.
    let mut written = write(handover, &Batch::default(), &mut progress)?;
    if written == Written::Done && earlier.is_some() {
        written = delete_earlier_copy(handover, options, copy, &mut progress)?;
    }
    match written {
        Written::Done => write_keys(handover, copy, &options.map, &mut progress, existing),
        Written::FellBack => Ok(written),
    }
}

/// Writes a part of the copy. Each gets a position of its own, by which a lost part is noticed.
fn write(
    handover: &mut Handover<'_>,
    batch: &Batch,
    progress: &mut Progress,
) -> Result<Written, MigrateError> {
    progress.place.offset += 1;
    handover.write(batch, Some(progress))
}

/// Deletes what an earlier copy has written in keys that the source no longer has. `copy` is its
/// present data.
fn delete_earlier_copy(
    handover: &mut Handover<'_>,
    options: &MigrateOptions,
    copy: &Local,
    progress: &mut Progress,
) -> Result<Written, MigrateError> {
    let map = &options.map;
    let mut target = remote::connect(&options.target)?;
    let mut edits = Edits::new(map, progress.guest, 0);
    let mut pages = Pages::of(&mut target)?;
    while let Some(KeyPage { db, names }) = pages.next(&mut target)? {
        let Some(db) = map.source_database(db) else { continue };
        let is_gone = |name: &&[u8]| {
            let key = u16::try_from(db).map(|db| KeyRef::new(db, name));
            key.is_ok_and(|key| copy.open(key).exists(key) != Ok(true))
        };
        let names = names.iter().filter(|name| !is_checkpoint(name));
        let names = names.filter_map(|name| map.source_name(name));
        for name in names.filter(is_gone) {
            edits.change(SourceKey { db, name, ends_ms: None }, "del", &[]);
        }
        if !edits.is_empty() && write(handover, &edits.take(), progress)? != Written::Done {
            return Ok(Written::FellBack);
        }
    }
    Ok(Written::Done)
}

fn write_keys(
    handover: &mut Handover<'_>,
    copy: &mut Local,
    map: &KeyMap,
    progress: &mut Progress,
    existing: Existing,
) -> Result<Written, MigrateError> {
    let guest = progress.guest;
    thread::scope(|scope| {
        let (batches, waiting) = sync_channel(BATCHES);
        // One thread reads the copy while Headcount takes what it has read before.
        let reader =
            scope.spawn(move || read_all(copy, Edits::new(map, guest, 0), existing, &batches));
        let (mut keys_written, mut reported) = (0, Instant::now());
        for (keys, batch) in waiting {
            if write(handover, &batch, progress)? != Written::Done {
                return Ok(Written::FellBack);
            }
            keys_written += keys;
            if reported.elapsed() >= REPORT {
                reported = Instant::now();
                eprintln!("{} keys written to Headcount", grouped(keys_written));
            }
        }
        reader.join().unwrap_or_else(|panic| resume_unwind(panic)).map(|()| Written::Done)
    })
}

/// Sends commands that create all keys, in batches with the number of keys in each. Ends early if
/// nobody receives them any more.
fn read_all(
    copy: &mut Local,
    mut edits: Edits<'_>,
    existing: Existing,
    batches: &SyncSender<(u64, Batch)>,
) -> Result<(), MigrateError> {
    for code in libraries(copy)? {
        edits.plain(0, "function load", &[b"FUNCTION", b"LOAD", b"REPLACE", &code]);
    }
    let (mut pages, mut keys) = (Pages::of(copy)?, 0);
    while let Some(KeyPage { db, names }) = pages.next(copy)? {
        for name in &names {
            let Some((value, ends_ms)) = value(copy, db, name) else { continue };
            let key = SourceKey { db, name, ends_ms };
            match existing {
                Existing::None => {}
                Existing::Replaced => edits.delete(key),
                Existing::OfGuest => edits.change(key, "del", &[]),
            }
            // A key that has expired since the copy was made leaves nothing, either.
            if ends_ms.is_none_or(|at_ms| at_ms > unix_ms()) {
                edits.difference(key, None, &value);
            }
            keys += 1;
            if edits.bytes() >= TRANSACTION_BYTES
                && batches.send((std::mem::take(&mut keys), edits.take())).is_err()
            {
                return Ok(());
            }
        }
    }
    // If nobody receives the last batch, the caller knows why.
    let _ = batches.send((keys, edits.take()));
    Ok(())
}

fn value(copy: &Local, db: u64, name: &[u8]) -> Option<(Value, Option<u64>)> {
    let key = KeyRef::new(u16::try_from(db).ok()?, name);
    copy.open(key).value(key)
}

/// The deadline of a key; `None` if there is no such key.
fn deadline(copy: &Local, db: u64, name: &[u8]) -> Option<Option<u64>> {
    let key = KeyRef::new(u16::try_from(db).ok()?, name);
    copy.open(key).deadline(key).ok()?
}

/// How the new data of a source differs from the earlier.
#[derive(Clone, Copy, Debug, Default)]
pub struct Changed {
    /// Number of keys that differ.
    pub keys: u64,
    /// Number of keys that are missing now although they had not expired, out of `looked`.
    pub missing: u64,
    pub looked: u64,
}

/// Writes commands that turn the earlier data into the new.
///
/// # Errors
/// The segment cannot be written.
pub fn write_difference(
    before: &mut Local,
    after: &mut Local,
    segment: &Segment,
) -> Result<Changed, MigrateError> {
    let mut out = SegmentWriter { segment, commands: CommandBatch::default(), selected: None };
    for code in libraries(after)? {
        out.add(0, &[b"FUNCTION", b"LOAD", b"REPLACE", &code])?;
    }
    let (map, mut changed) = (KeyMap::default(), Changed::default());
    let mut pages = Pages::of(after)?;
    while let Some(KeyPage { db, names }) = pages.next(after)? {
        for name in &names {
            let Some((new, ends_ms)) = value(after, db, name) else { continue };
            let key = SourceKey { db, name, ends_ms };
            let mut edits = Edits::new(&map, 1, 0);
            let is_same = value(before, db, name).is_some_and(|(old, old_ends_ms)| {
                edits.difference(key, Some(&old), &new);
                edits.is_empty() && old_ends_ms == ends_ms
            });
            if is_same {
                continue;
            }
            call(after, &[b"SELECT", db.to_string().as_bytes()])?;
            if let Reply::Bulk(payload) = call(after, &[b"DUMP", name])? {
                let ends = ends_ms.unwrap_or_default().to_string();
                let words =
                    [b"RESTORE", &name[..], ends.as_bytes(), &payload, b"REPLACE", b"ABSTTL"];
                changed.keys += 1;
                out.add(db, &words)?;
            }
        }
    }
    let mut pages = Pages::of(before)?;
    while let Some(KeyPage { db, names }) = pages.next(before)? {
        for name in &names {
            let Some(ends_ms) = deadline(before, db, name) else { continue };
            let is_expected = ends_ms.is_none_or(|at_ms| at_ms > unix_ms());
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
///
/// # Errors
/// The segment cannot be written.
pub fn write_all(copy: &mut Local, segment: &Segment) -> Result<(), MigrateError> {
    let selected = copy.db();
    write_difference(&mut Local::scratch(), copy, segment)?;
    let select = CommandBatch::from_iter([[b"SELECT", selected.to_string().as_bytes()]]);
    append(segment, &select)
}

/// Appends commands to a segment, each after the SELECT that it needs.
struct SegmentWriter<'s> {
    segment: &'s Segment,
    commands: CommandBatch<()>,
    selected: Option<u64>,
}

impl SegmentWriter<'_> {
    fn add(&mut self, db: u64, words: &[&[u8]]) -> Result<(), MigrateError> {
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

fn append(segment: &Segment, commands: &CommandBatch<()>) -> Result<(), MigrateError> {
    let written = segment.append(commands.bytes());
    written.map_err(|error| MigrateError::Folder { path: segment.path().to_owned(), error })
}
