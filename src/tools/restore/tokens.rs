//! Restores the tokens of ONCE.

use super::summary::RestoreSummary;
use super::{Entry, explain};
use crate::backup::BackupError;
use crate::remote::{CommandRunner, ask, is_lasting, shown};
use headcount_client::Reply;
use headcount_store::once_tokens::has_tokens;

/// Merges records of tokens by one command, which the server takes or refuses as a whole.
pub(super) fn restore(
    runner: &mut dyn CommandRunner,
    records: &[Entry],
    summary: &mut RestoreSummary,
) -> Result<(), BackupError> {
    let pairs = records.iter().flat_map(|record| [&record.name[..], &record.payload[..]]);
    let command: Vec<&[u8]> = [&b"TOKENS.RESTORE"[..]].into_iter().chain(pairs).collect();
    let Reply::Error(error) = ask(runner, &command)? else {
        summary.token_records += records.iter().filter(|it| has_tokens(&it.name)).count() as u64;
        return Ok(());
    };
    if let Some(first) = records.first().filter(|_| is_lasting(&error)) {
        return Err(BackupError::Stopped { key: shown(&first.name), reason: explain(&error) });
    }
    let reason = format!("they hold tokens of ONCE, so retries may run again: {}", explain(&error));
    records.iter().for_each(|record| summary.refuse(&record.name, &reason));
    Ok(())
}
