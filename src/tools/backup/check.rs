//! `headcount check FILE`: describes the content of a backup.

use std::io;
use std::path::Path;

use super::error::BackupError;
use super::file::{BackupInput, BackupReader};
use super::scope::describe_origin;
use crate::remote::{grouped, shown};
use headcount_replication::Payload;

/// Reads a whole backup, verifies every key and returns a description.
///
/// # Errors
/// Fails if the backup is damaged or cannot be read.
pub fn check(path: &Path) -> Result<String, BackupError> {
    let input = BackupInput::open(Some(path))?;
    let mut reader = BackupReader::open(&input.name, io::BufReader::new(&input.file))?;
    let mut unreadable = String::new();
    let totals = reader.each(|key, _| {
        if let Err(error) = Payload::decode(key.payload) {
            unreadable += &format!("  {} of database {}: {error}\n", shown(key.name), key.db);
        }
        Ok::<(), BackupError>(())
    })?;
    let header = reader.header();
    Ok(format!(
        "{}: {} bytes: a backup of {} keys in {} blocks, begun at {} ms on node {:08x}\n{}\n{unreadable}",
        input.name,
        reader.offset(),
        grouped(totals.entries),
        totals.blocks,
        header.number,
        header.identity.node,
        describe_origin(&header)
    ))
}
