//! Keeps a backup from counting twice in a cluster that has had a restore before.
//!
//! `--lost` is right only for nodes that have never had the backup's keys, and they cannot tell
//! once they have dropped their tombstones. So a complete merge leaves a receipt in the cluster.
//! An interrupted one leaves none, because its repetition needs `--lost` for the remaining keys.
//!
//! `--new` writes a backup's counts as new ones, and each backup from before that restore may have
//! the originals. So `--new` leaves a receipt with its time, before it writes the first key.

use crate::backup::BackupError;
use crate::cli::RestoreOptions;
use crate::remote::{CommandRunner, ask, unexpected};
use headcount_client::Reply;
use headcount_log::FileHeader;
use headcount_node::clock::unix_ms;
use headcount_resp::KnownError;

/// The first word of a receipt. The second is the id of the merged backup, or the time of `--new`
/// in Unix ms. The third is the group that was restored.
const MERGED: &str = "merged";
const OVERWRITTEN: &str = "overwritten";
/// Takes the place of the group in the receipt of a restore without `--group`.
const ALL_GROUPS: &str = "*";

/// The receipts that concern the restore of one backup.
pub(super) struct Receipts<'o> {
    /// When the backup was begun (Unix ms).
    written_ms: u64,
    id: String,
    options: &'o RestoreOptions,
}

/// What earlier restores have done to the groups that a restore is meant for.
#[derive(Default)]
pub(super) struct EarlierRestores {
    /// The same backup was merged completely.
    pub(super) has_merged: bool,
    /// `--new` has overwritten keys since the backup was written.
    pub(super) has_overwritten: bool,
}

impl<'o> Receipts<'o> {
    pub(super) fn of(header: &FileHeader, options: &'o RestoreOptions) -> Receipts<'o> {
        let id = format!("{}-{:x}", header.number, header.salt);
        Receipts { written_ms: header.number, id, options }
    }

    /// Records this restore.
    pub(super) fn add(&self, runner: &mut dyn CommandRunner) -> Result<(), BackupError> {
        let what = match self.options.new {
            // The backup may come from a machine whose clock is ahead.
            true => format!("{OVERWRITTEN} {}", unix_ms().max(self.written_ms)),
            false => format!("{MERGED} {}", self.id),
        };
        let named = self.options.groups.iter().map(String::as_str);
        for group in named.chain(self.options.groups.is_empty().then_some(ALL_GROUPS)) {
            send(runner, &[format!("{what} {group}").as_bytes()])?;
        }
        Ok(())
    }

    pub(super) fn read(
        &self,
        runner: &mut dyn CommandRunner,
    ) -> Result<EarlierRestores, BackupError> {
        let (mut earlier, groups) = (EarlierRestores::default(), &self.options.groups);
        let Reply::Array(receipts) = send(runner, &[])? else { return Ok(earlier) };
        for receipt in receipts {
            let Reply::Bulk(receipt) = receipt else { continue };
            let receipt = String::from_utf8_lossy(&receipt);
            if let [way, detail, group] = receipt.split(' ').collect::<Vec<_>>()[..]
                && (groups.is_empty() || group == ALL_GROUPS || groups.iter().any(|it| it == group))
            {
                earlier.has_merged |= way == MERGED && detail == self.id;
                earlier.has_overwritten |= way == OVERWRITTEN
                    && detail.parse().is_ok_and(|at_ms: u64| self.written_ms <= at_ms);
            }
        }
        Ok(earlier)
    }
}

/// Sends BACKUP.RESTORED. A server of 0.5.0 keeps no receipts.
fn send(runner: &mut dyn CommandRunner, arguments: &[&[u8]]) -> Result<Reply, BackupError> {
    match ask(runner, &[&[&b"BACKUP.RESTORED"[..]], arguments].concat())? {
        Reply::Error(text) if KnownError::UnknownCommand.matches(&text) => Ok(Reply::Null),
        error @ Reply::Error(_) => Err(unexpected(&error).into()),
        reply => Ok(reply),
    }
}
