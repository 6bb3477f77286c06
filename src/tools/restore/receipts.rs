//! Keeps a backup from counting twice in a cluster into which it has been restored before.
//!
//! `--lost` is right only for nodes that have never had the backup's keys, and they cannot tell
//! once they have dropped their tombstones. So a complete restore leaves a receipt in the cluster.
//! An interrupted one leaves none, because its repetition needs `--lost` for the remaining keys.
//! `--new` leaves its receipt first, because a merge would count each key that it has written
//! twice.

use crate::backup::BackupError;
use crate::cli::RestoreOptions;
use crate::remote::{CommandRunner, ask, unexpected};
use headcount_client::Reply;
use headcount_log::FileHeader;
use headcount_resp::KnownError;

/// The receipts of one backup.
pub(super) struct Receipts<'o> {
    backup: String,
    options: &'o RestoreOptions,
}

/// Stand for a group in the receipts of a restore without `--group`, and of every restore.
const ALL_GROUPS: &str = "*";
const ANY_GROUP: &str = "?";

impl<'o> Receipts<'o> {
    pub(super) fn of(header: &FileHeader, options: &'o RestoreOptions) -> Receipts<'o> {
        Receipts { backup: format!("{}-{:x}", header.number, header.salt), options }
    }

    /// Records this restore.
    pub(super) fn set(&self, runner: &mut dyn CommandRunner) -> Result<(), BackupError> {
        let way = if self.options.new { Way::Overwritten } else { Way::Merged };
        let named = self.options.groups.iter().map(String::as_str);
        let all = self.options.groups.is_empty().then_some(ALL_GROUPS);
        for group in named.chain(all).chain([ANY_GROUP]) {
            send(runner, &[self.name(way, group).as_bytes(), b"SET"])?;
        }
        Ok(())
    }

    /// Whether the backup was restored in this way for a group that this restore is meant for.
    pub(super) fn has(
        &self,
        runner: &mut dyn CommandRunner,
        way: Way,
    ) -> Result<bool, BackupError> {
        let named = self.options.groups.iter().map(String::as_str);
        let others = if self.options.groups.is_empty() { ANY_GROUP } else { ALL_GROUPS };
        for group in named.chain([others]) {
            if send(runner, &[self.name(way, group).as_bytes()])? == Reply::Integer(1) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn name(&self, way: Way, group: &str) -> String {
        format!("{} {} {group}", self.backup, way as u8)
    }
}

/// How a backup was restored. The numbers are stored.
#[derive(Clone, Copy)]
pub(super) enum Way {
    Merged = 0,
    /// `--new` has written the backup's counts as new ones, to which a merge would add them again.
    Overwritten = 1,
}

/// Sends BACKUP.RESTORED. A server of 0.5.0 keeps no receipts.
fn send(runner: &mut dyn CommandRunner, arguments: &[&[u8]]) -> Result<Reply, BackupError> {
    match ask(runner, &[&[&b"BACKUP.RESTORED"[..]], arguments].concat())? {
        Reply::Error(text) if KnownError::UnknownCommand.matches(&text) => Ok(Reply::Null),
        error @ Reply::Error(_) => Err(unexpected(&error).into()),
        reply => Ok(reply),
    }
}
