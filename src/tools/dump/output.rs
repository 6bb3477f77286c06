//! Writes the sections of a backup, and counts what it has and lacks.

use crate::backup::{BackupError, BackupKey, BackupWriter, Contents, Gap, Section};
use crate::remote::{self, CommandRunner, ask, bulk_strings};
use headcount_client::Reply;
use headcount_resp::{ErrorCode, KnownError};
use std::collections::HashSet;
use std::io::Write;
use xxhash_rust::xxh3::{xxh3_64, xxh3_128_with_seed};

const NO_CURSOR: &[u8] = b"0";
const TOKENS: &str = "tokens of ONCE";
const LINEARIZABLE: &str = "linearizable keys";
const EARLIER_RELEASE: &str = "the server runs an earlier release";

/// What a backup has and lacks.
#[derive(Default)]
pub(crate) struct Dumped {
    pub(crate) contents: Contents,
    pub(crate) bytes: u64,
    pub(crate) gaps: Vec<Gap>,
    /// Whether linearizable keys are missing because too few voters have answered.
    pub(crate) lacks_voters: bool,
}

pub(super) struct BackupOutput<W: Write> {
    writer: BackupWriter<W>,
    pub(super) dumped: Dumped,
    /// A hash of each record of tokens that was written, so that only a changed one is repeated.
    token_records: HashSet<u128>,
}

impl<W: Write> BackupOutput<W> {
    pub(super) fn new(writer: BackupWriter<W>) -> BackupOutput<W> {
        BackupOutput { writer, dumped: Dumped::default(), token_records: HashSet::new() }
    }

    pub(super) fn add(&mut self, entry: BackupKey<'_>) -> Result<(), BackupError> {
        self.writer.add(entry)?;
        self.dumped.contents.count(entry);
        self.dumped.bytes = self.writer.bytes();
        Ok(())
    }

    pub(super) fn finish(self) -> Result<Dumped, BackupError> {
        self.writer.finish()?;
        Ok(self.dumped)
    }

    /// Adds the tokens of a node, except for those that the backup already has.
    pub(super) fn add_tokens(&mut self, runner: &mut dyn CommandRunner) -> Result<(), BackupError> {
        let refusal = read_pages(runner, b"TOKENS.DUMP", |name, payload| {
            match self.token_records.insert(xxh3_128_with_seed(payload, xxh3_64(name))) {
                true => self.add(BackupKey { db: Section::Tokens as u64, name, payload }),
                false => Ok(()),
            }
        })?;
        refusal.map_or(Ok(()), |refusal| self.add_gap(TOKENS, refusal))
    }

    pub(super) fn add_linearizable(
        &mut self,
        runner: &mut dyn CommandRunner,
    ) -> Result<(), BackupError> {
        let db = Section::Linearizable as u64;
        let add = |name: &[u8], payload: &[u8]| self.add(BackupKey { db, name, payload });
        match read_pages(runner, b"LINEARIZABLE.DUMP", add)? {
            Some(refusal) if !KnownError::NoLinearizableKeys.matches(&refusal) => {
                self.add_gap(LINEARIZABLE, refusal)
            }
            _ => Ok(()),
        }
    }

    /// Records that a server refuses a part of the backup. Fails if it would refuse the keys too.
    fn add_gap(&mut self, what: &str, refusal: Vec<u8>) -> Result<(), BackupError> {
        let is_released = KnownError::UnknownCommand.matches(&refusal);
        let lacks_voters = ErrorCode::NoQuorum.matches(&refusal);
        let is_partial = ErrorCode::NoPermission.matches(&refusal)
            || KnownError::EarlierRelease.matches(&refusal);
        if !(is_released || lacks_voters || is_partial) {
            return Err(remote::unexpected(&Reply::Error(refusal)).into());
        }
        if self.dumped.gaps.iter().any(|gap| gap.what == what) {
            return Ok(());
        }
        let reason =
            if is_released { EARLIER_RELEASE.into() } else { String::from_utf8_lossy(&refusal) };
        let gap = Gap { what: what.to_owned(), reason: reason.into_owned() };
        // The backup of an earlier release gets no entry that this release could not restore.
        if !is_released {
            self.add(gap.to_entry())?;
        }
        self.dumped.lacks_voters |= lacks_voters;
        self.dumped.gaps.push(gap);
        Ok(())
    }
}

/// Whether linearizable keys cannot be listed now, because too few voters answer.
pub(super) fn are_voters_away(runner: &mut dyn CommandRunner) -> Result<bool, BackupError> {
    let reply = ask(runner, &[b"LINEARIZABLE.DUMP", NO_CURSOR])?;
    Ok(matches!(reply, Reply::Error(text) if ErrorCode::NoQuorum.matches(&text)))
}

/// Passes the names and payloads of all pages to `take`. Returns the error reply that has ended
/// the listing, if any.
fn read_pages(
    runner: &mut dyn CommandRunner,
    command: &[u8],
    mut take: impl FnMut(&[u8], &[u8]) -> Result<(), BackupError>,
) -> Result<Option<Vec<u8>>, BackupError> {
    let mut cursor = NO_CURSOR.to_vec();
    loop {
        let mut reply = ask(runner, &[command, &cursor])?;
        let page = match &mut reply {
            Reply::Error(text) => return Ok(Some(std::mem::take(text))),
            Reply::Array(parts) => &mut parts[..],
            _ => &mut [],
        };
        let [Reply::Bulk(next), Reply::Array(pairs)] = page else {
            return Err(remote::unexpected(&reply).into());
        };
        for pair in bulk_strings(std::mem::take(pairs)).chunks_exact(2) {
            take(&pair[0], &pair[1])?;
        }
        if next == NO_CURSOR {
            return Ok(None);
        }
        cursor = std::mem::take(next);
    }
}
