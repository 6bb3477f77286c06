//! Writes the sections of a backup, and counts what it has and lacks.

use crate::backup::{BackupError, BackupKey, BackupScope, BackupWriter, Contents, Gap, Section};
use crate::remote::{self, CommandRunner, ask, bulk_strings};
use headcount_client::Reply;
use headcount_log::{FileHeader, LogIdentity};
use headcount_node::clock::unix_ms;
use headcount_resp::{ErrorCode, KnownError};
use std::io::Write;

const NO_CURSOR: &[u8] = b"0";

/// What a backup has and lacks.
#[derive(Default)]
pub(super) struct Dumped {
    pub(super) contents: Contents,
    pub(super) bytes: u64,
    /// Why linearizable keys are missing. All else is complete, or the backup has no footer.
    pub(super) gap: Option<Gap>,
}

pub(super) struct BackupOutput<W: Write> {
    writer: BackupWriter<W>,
    pub(super) dumped: Dumped,
}

impl<W: Write> BackupOutput<W> {
    /// Writes the header. `node` is the id of the server that the backup is read from.
    pub(super) fn begin(out: W, node: u32, scope: &BackupScope) -> Result<Self, BackupError> {
        let identity = LogIdentity { node, incarnation: scope.encode() };
        let header = FileHeader { identity, number: unix_ms(), salt: rand::random() };
        Ok(BackupOutput { writer: BackupWriter::begin(out, &header)?, dumped: Dumped::default() })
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

    pub(super) fn add_linearizable(
        &mut self,
        runner: &mut dyn CommandRunner,
    ) -> Result<(), BackupError> {
        let db = Section::Linearizable as u64;
        let add = |name: &[u8], payload: &[u8]| self.add(BackupKey { db, name, payload });
        let refusal = read_linearizable(runner, add)?;
        if let Some(gap) = refusal.map_or(Ok(None), gap_of)? {
            self.add(gap.to_entry())?;
            self.dumped.gap = Some(gap);
        }
        Ok(())
    }
}

/// Returns what a backup lacks after this refusal of LINEARIZABLE.DUMP. Fails unless the other keys
/// are worth saving without these, because the voters may not come back.
fn gap_of(refusal: Vec<u8>) -> Result<Option<Gap>, BackupError> {
    let reason = match KnownError::of(&refusal) {
        Some(KnownError::NoLinearizableKeys) => return Ok(None),
        _ if ErrorCode::NoQuorum.matches(&refusal) => {
            "no majority of their voters has answered. Start those that are down".to_owned()
        }
        _ => return Err(remote::unexpected(&Reply::Error(refusal)).into()),
    };
    Ok(Some(Gap { what: "linearizable keys".to_owned(), reason }))
}

/// Returns why linearizable keys cannot be listed now, if that is so.
pub(super) fn present_gap(runner: &mut dyn CommandRunner) -> Result<Option<Gap>, BackupError> {
    match ask(runner, &[b"LINEARIZABLE.DUMP", NO_CURSOR])? {
        Reply::Error(refusal) => gap_of(refusal),
        _ => Ok(None),
    }
}

/// Passes the names and payloads of all linearizable keys to `take`. Returns the error reply that
/// has ended the listing, if any.
fn read_linearizable(
    runner: &mut dyn CommandRunner,
    mut take: impl FnMut(&[u8], &[u8]) -> Result<(), BackupError>,
) -> Result<Option<Vec<u8>>, BackupError> {
    let mut cursor = NO_CURSOR.to_vec();
    loop {
        let mut reply = ask(runner, &[b"LINEARIZABLE.DUMP", &cursor])?;
        let page = match &mut reply {
            Reply::Error(text) => return Ok(Some(std::mem::take(text))),
            Reply::Array(parts) => &mut parts[..],
            _ => &mut [],
        };
        let [Reply::Bulk(next), Reply::Array(pairs)] = page else {
            return Err(remote::unexpected(&reply).into());
        };
        for pair in bulk_strings(std::mem::take(pairs)).as_chunks::<2>().0 {
            take(&pair[0], &pair[1])?;
        }
        if next == NO_CURSOR {
            return Ok(None);
        }
        cursor = std::mem::take(next);
    }
}
