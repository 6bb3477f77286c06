//! `headcount check FILE`: describes the content of a backup.

use std::io;
use std::path::Path;

use super::error::BackupError;
use super::file::{BackupInput, BackupReader};
use super::scope::describe_origin;
use super::section::{Contents, Gap, Section};
use crate::remote::{grouped, shown};
use headcount_paxos::wire::decode_saved;
use headcount_replication::Payload;

/// Reads a whole backup, verifies every key and returns a description.
///
/// # Errors
/// Fails if the backup is damaged, incomplete or cannot be read.
pub fn check(path: &Path) -> Result<String, BackupError> {
    let input = BackupInput::open(Some(path))?;
    let mut reader = BackupReader::open(&input.name, io::BufReader::new(&input.file))?;
    let (mut contents, mut remarks) = (Contents::default(), String::new());
    let mut gap = None;
    let totals = reader.each(|key, _| {
        let (section, name) = (Section::of(key), || shown(key.name));
        contents.count(key);
        let unreadable = || Payload::decode(key.payload).err();
        let remark = match section {
            Section::Keys => {
                unreadable().map(|it| format!("  {} of database {}: {it}", name(), key.db))
            }
            Section::Tokens => unreadable().map(|it| format!("  the tokens in {}: {it}", name())),
            Section::Linearizable => decode_saved(key.payload)
                .err()
                .map(|it| format!("  the linearizable key {}: {}", name(), it.0)),
            Section::Libraries => unreadable().map(|it| format!("  the library {}: {it}", name())),
            Section::Gaps => {
                gap = Some(Gap::of(key));
                None
            }
        };
        remarks.extend(remark.map(|line| line + "\n"));
        Ok::<(), BackupError>(())
    })?;
    let header = reader.header();
    let description = format!(
        "{}: {} bytes: a backup of {} keys in {} blocks, begun at {} ms on node {:08x}\n{}\n{}{remarks}",
        input.name,
        reader.offset(),
        grouped(contents.keys),
        totals.blocks,
        header.number,
        header.identity.node,
        describe_origin(&header),
        contents.besides_keys()
    );
    match gap {
        Some(gap) => Err(BackupError::Described { description, gap }),
        None => Ok(description),
    }
}
