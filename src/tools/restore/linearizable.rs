//! Restores linearizable keys. A key that has a value always keeps it.
//!
//! Whether a missing key is written depends on why it is missing. Voters that have had the backup's
//! keys, because they wrote the backup or have restored it, have lost nothing: the key was deleted.

use super::summary::RestoreSummary;
use super::{Entry, RETRY_PAUSE, RETRY_TIMEOUT, explain};
use crate::backup::BackupError;
use crate::remote::{CommandBatch, CommandRunner, RemoteError};
use headcount_base::number::parse_u64;
use headcount_client::Reply;
use headcount_node::clock::unix_ms;
use headcount_paxos::backup::Restored;
use headcount_paxos::wire::decode_saved;
use headcount_resp::{ErrorCode, KnownError};
use std::time::Instant;

const DELETED: &str = "linearizable, and deleted since the backup; `headcount restore --new` writes them \
    again, and overwrites all keys of the backup that are not linearizable";
const WRITTEN_SINCE: &str = "linearizable, and written on these voters before the restore. They keep their values, \
    which differ from those of the backup; see docs/operate/backups.md#linearizable-keys";
const INVALID: &str = "linearizable, and invalid or of a later release";

pub(super) struct LinearizableRestore {
    /// When the backup was begun, in Unix milliseconds.
    backup_ms: u64,
    /// Whether deleted keys are written again.
    is_new: bool,
    /// The id of the backup's voters, and whether the present voters have had its keys.
    origin: Option<(u64, bool)>,
    /// An error that all further keys would get, too.
    refusal: Option<Vec<u8>>,
    /// Whether a key has failed that another restore could bring back.
    pub(super) is_unfinished: bool,
}

impl LinearizableRestore {
    pub(super) fn new(backup_ms: u64, is_new: bool) -> LinearizableRestore {
        LinearizableRestore { backup_ms, is_new, origin: None, refusal: None, is_unfinished: false }
    }

    pub(super) fn restore(
        &mut self,
        runner: &mut dyn CommandRunner,
        entries: &[Entry],
        summary: &mut RestoreSummary,
    ) -> Result<(), BackupError> {
        let (mut commands, mut keys, now_ms) = (Vec::new(), Vec::new(), unix_ms());
        for Entry { name, payload } in entries {
            let Ok(saved) = decode_saved(payload) else {
                self.is_unfinished = true;
                summary.refuse(name, INVALID);
                continue;
            };
            commands.push(match self.has_had(runner, saved.origin)? && !self.is_new {
                true => vec![&b"EXISTS"[..], name],
                false => vec![&b"LINEARIZABLE.RESTORE"[..], name, payload],
            });
            keys.push((name, saved.value_at(now_ms).is_some()));
        }
        let has_had = self.origin.is_some_and(|(_, has_had)| has_had);
        for ((name, has_value), reply) in keys.into_iter().zip(self.run(runner, &commands)?) {
            let is = |restored: Restored| reply == Reply::Integer(restored as i64);
            match &reply {
                Reply::Error(error) => self.refuse(name, error, summary),
                _ if !has_value || is(Restored::NoValue) => summary.linearizable.absent += 1,
                Reply::Integer(0) if has_had && !self.is_new => summary.refuse(name, DELETED),
                _ if has_had && !self.is_new => summary.linearizable.kept += 1,
                _ if is(Restored::Written) => summary.linearizable.written += 1,
                _ if is(Restored::Different) && !has_had => summary.refuse(name, WRITTEN_SINCE),
                _ => summary.linearizable.kept += 1,
            }
        }
        Ok(())
    }

    /// Tells the voters that they have had the keys of this backup, so that restoring it again
    /// brings back none that clients delete from now on.
    pub(super) fn finish(&mut self, runner: &mut dyn CommandRunner) -> Result<(), BackupError> {
        let Some((origin, false)) = self.origin.filter(|_| !self.is_unfinished) else {
            return Ok(());
        };
        let [origin, at_ms] = [origin, self.backup_ms].map(|number| number.to_string());
        let command = vec![&b"LINEARIZABLE.RESTORED"[..], origin.as_bytes(), at_ms.as_bytes()];
        match self.run(runner, &[command])?.pop() {
            Some(Reply::Error(error)) if !KnownError::NoLinearizableKeys.matches(&error) => {
                Err(RemoteError::Refused(explain(&error)).into())
            }
            _ => Ok(()),
        }
    }

    fn has_had(
        &mut self,
        runner: &mut dyn CommandRunner,
        origin: u64,
    ) -> Result<bool, BackupError> {
        if let Some((_, has_had)) = self.origin {
            return Ok(has_had);
        }
        let id = origin.to_string();
        let has_had =
            match self.run(runner, &[vec![b"LINEARIZABLE.RESTORED", id.as_bytes()]])?.pop() {
                Some(Reply::Bulk(at_ms)) => parse_u64(&at_ms) >= Some(self.backup_ms),
                Some(Reply::Error(error)) => {
                    self.refusal = Some(error);
                    false
                }
                _ => false,
            };
        self.origin = Some((origin, has_had));
        Ok(has_had)
    }

    fn refuse(&mut self, name: &[u8], error: &[u8], summary: &mut RestoreSummary) {
        // The prefixes of voters never change.
        self.is_unfinished |= !KnownError::NoLinearizableKeys.matches(error);
        summary.refuse(name, &format!("linearizable: {}", explain(error)));
    }

    /// Runs commands, which are idempotent, and repeats those that too few voters have answered. If
    /// the time for that is up, no further command is sent.
    fn run(
        &mut self,
        runner: &mut dyn CommandRunner,
        commands: &[Vec<&[u8]>],
    ) -> Result<Vec<Reply>, BackupError> {
        if let Some(refusal) = &self.refusal {
            return Ok(vec![Reply::Error(refusal.clone()); commands.len()]);
        }
        let (mut replies, begun) = (CommandBatch::from_iter(commands).run(runner)?, Instant::now());
        while let Some(error) = replies.iter().find_map(temporary_error) {
            if begun.elapsed() >= RETRY_TIMEOUT {
                self.refusal = Some(error.to_vec());
                break;
            }
            std::thread::sleep(RETRY_PAUSE);
            let failed = |at: &usize| temporary_error(&replies[*at]).is_some();
            let failed: Vec<usize> = (0..replies.len()).filter(failed).collect();
            let again =
                CommandBatch::from_iter(failed.iter().map(|at| &commands[*at])).run(runner)?;
            failed.into_iter().zip(again).for_each(|(at, reply)| replies[at] = reply);
        }
        Ok(replies)
    }
}

fn temporary_error(reply: &Reply) -> Option<&[u8]> {
    let Reply::Error(error) = reply else { return None };
    let code = ErrorCode::of(error);
    matches!(code, Some(ErrorCode::NoQuorum | ErrorCode::OutcomeUnknown)).then_some(error)
}
