//! Sends the commands of an import, and counts what their replies mean for each key.

use super::ImportSettings;
use super::error::ImportError;
use super::summary::ImportSummary;
use crate::cli::ExistingKeys;
use crate::remote::{
    CommandBatch, CommandRunner, CommandWords, JoinedArguments, Pipeline, ask, ask_each, existence,
    is_database_empty, is_lasting, receive, shown, unexpected,
};
use crate::transfer::KeyCommand;
use headcount_client::Reply;
use headcount_rdb::Kind;
use headcount_resp::KnownError;
use smallvec::SmallVec;
use std::mem;

/// Maximum length of a key and its string that are collected for an MSET.
const MSET_BYTES: usize = 4 * 1024;

/// What a command does for its key.
#[derive(Clone, Debug)]
struct CommandRole {
    kind: Kind,
    /// The index of the key among the command's words.
    key_at: usize,
    members: u64,
    /// Whether this is the first command for its key. `is_last` marks the last one.
    is_first: bool,
    is_last: bool,
    /// The command to send if this one finds that its stream entry was deleted.
    fallback: Option<Box<KeyCommand>>,
}

/// The role of SET, and of MSET for each of its keys.
const STRING: CommandRole = CommandRole {
    kind: Kind::String,
    key_at: 1,
    members: 0,
    is_first: true,
    is_last: true,
    fallback: None,
};

/// Why a command is sent after the reply to another one.
enum Retry {
    /// Neither MSET nor MSETNX says which of its keys is refused, so each gets its own SET.
    String,
    Fallback,
    /// The server has kept its key. That is no clash if GET returns this string.
    Compare(Vec<u8>),
}

/// The result so far of the key whose replies are being read.
#[derive(Debug, Default)]
struct KeyOutcome {
    members: u64,
    is_refused: bool,
    /// Whether the key is in the summary as imported. Deadlines of its members may still follow.
    is_imported: bool,
}

pub(crate) struct KeySender<'l> {
    pub(crate) runner: &'l mut dyn CommandRunner,
    pub(crate) summary: ImportSummary,
    pub(crate) existing: ExistingKeys,
    /// Whether the commands are dropped, after asking whether their keys exist.
    pub(crate) is_check: bool,
    /// Whether the check has to ask for the keys of the selected database.
    may_clash: bool,
    pipeline: Pipeline<CommandRole>,
    /// The keys and strings of the next MSET.
    strings: JoinedArguments,
    /// Whether strings are collected for an MSET. A server that has refused one gets no more.
    joins_strings: bool,
    retries: CommandBatch<Retry>,
    outcome: KeyOutcome,
    /// Whether commands for the current key are dropped, because the server already has the key.
    is_skipping: bool,
}

impl<'l> KeySender<'l> {
    pub(crate) fn new(
        runner: &'l mut dyn CommandRunner,
        settings: &ImportSettings,
    ) -> KeySender<'l> {
        KeySender {
            runner,
            summary: ImportSummary::default(),
            existing: settings.existing,
            is_check: settings.is_check,
            may_clash: settings.existing == ExistingKeys::Refuse,
            pipeline: Pipeline::default(),
            strings: JoinedArguments::default(),
            joins_strings: !settings.is_check,
            retries: CommandBatch::default(),
            outcome: KeyOutcome::default(),
            is_skipping: false,
        }
    }

    /// Whether keys that the server has are overwritten.
    pub(crate) fn replaces(&self) -> bool {
        self.existing == ExistingKeys::Replace
    }

    /// Follows a SELECT. No key of the check can clash with one of an empty database.
    pub(crate) fn select(&mut self) -> Result<(), ImportError> {
        if self.is_check && self.existing == ExistingKeys::Refuse {
            self.may_clash = !is_database_empty(self.runner)?;
        }
        Ok(())
    }

    /// Whether this is a check that needs no commands for keys.
    pub(crate) fn skips_keys(&self) -> bool {
        self.is_check && !self.may_clash
    }

    /// Adds commands for a collection, which are sent together. `begins` says that they are the
    /// first for the key.
    pub(crate) fn add(
        &mut self,
        kind: Kind,
        key: &[u8],
        commands: &[KeyCommand],
        begins: bool,
    ) -> Result<(), ImportError> {
        self.make_room()?;
        for (at, command) in commands.iter().enumerate() {
            let (key_at, members) = (command.name.split(' ').count(), command.members);
            let is_first = begins && at == 0;
            let role =
                CommandRole { kind, key_at, members, is_first, is_last: false, fallback: None };
            self.pipeline.filling.push(role, &command.words(key));
        }
        Ok(())
    }

    /// Adds the only command for a string.
    pub(crate) fn add_string(
        &mut self,
        key: &[u8],
        string: &[u8],
        deadline_ms: Option<i64>,
    ) -> Result<(), ImportError> {
        if self.skips_keys() {
            return Ok(());
        }
        self.make_room()?;
        if deadline_ms.is_none() && self.joins_strings && key.len() + string.len() <= MSET_BYTES {
            if !self.strings.has_room(key.len() + string.len()) {
                self.end_mset();
            }
            self.strings.push(&[key, string]);
            return Ok(());
        }
        let mut digits = itoa::Buffer::new();
        let mut words: SmallVec<&[u8], 6> = SmallVec::new();
        words.extend([&b"SET"[..], key, string]);
        if let Some(at_ms) = deadline_ms {
            words.extend([&b"PXAT"[..], digits.format(at_ms).as_bytes()]);
        }
        if !self.replaces() {
            words.push(b"NX");
        }
        self.pipeline.filling.push(STRING, &words);
        Ok(())
    }

    /// Sets the command that is sent if the last added one finds that its stream entry was deleted.
    pub(crate) fn set_fallback(&mut self, command: KeyCommand) {
        if let Some(role) = self.pipeline.filling.last_tag() {
            role.fallback = Some(Box::new(command));
        }
    }

    /// Marks the last added command as the last one for its key.
    pub(crate) fn mark_last(&mut self) {
        if let Some(role) = self.pipeline.filling.last_tag() {
            role.is_last = true;
        }
    }

    /// Sends all commands and waits for their replies.
    pub(crate) fn finish(&mut self) -> Result<(), ImportError> {
        self.end_mset();
        self.send()?;
        self.settle()
    }

    /// Runs a single command after all others have completed.
    pub(crate) fn call(&mut self, command: &[&[u8]]) -> Result<Reply, ImportError> {
        self.finish()?;
        Ok(ask(self.runner, command)?)
    }

    /// Adds the command for the collected strings, which must not come between those of one key.
    fn end_mset(&mut self) {
        let name = if self.replaces() { &b"MSET"[..] } else { b"MSETNX" };
        self.strings.move_to(&mut self.pipeline.filling, STRING, name);
    }

    fn make_room(&mut self) -> Result<(), ImportError> {
        if self.pipeline.filling.is_full() { self.send() } else { Ok(()) }
    }

    /// Sends the current batch and reads the replies of the previous one.
    fn send(&mut self) -> Result<(), ImportError> {
        if self.is_check {
            return self.count_existing();
        }
        if !self.replaces() {
            self.skip_existing()?;
        }
        let previous = self.pipeline.advance(self.runner)?;
        self.read_replies(&previous)?;
        if self.retries.is_empty() { Ok(()) } else { self.settle() }
    }

    /// Reads all outstanding replies, and runs the retries that they call for.
    fn settle(&mut self) -> Result<(), ImportError> {
        let batch = self.pipeline.take_in_flight();
        self.read_replies(&batch)?;
        // The retries may come between the commands of a large collection.
        let outcome = mem::take(&mut self.outcome);
        while !self.retries.is_empty() {
            self.retry()?;
        }
        self.outcome = outcome;
        Ok(())
    }

    /// Runs the retries. That of a string may call for a comparison.
    fn retry(&mut self) -> Result<(), ImportError> {
        let (retries, mut refused) = (mem::take(&mut self.retries), None);
        for ((retry, words), reply) in retries.iter().zip(retries.run(self.runner)?) {
            let key = words.at(1);
            match (retry, reply) {
                (Retry::Compare(string), Reply::Bulk(found)) if found == *string => {
                    self.summary.import(Kind::String, 0);
                }
                (Retry::Compare(_), _) => self.summary.kept += 1,
                (Retry::String, reply) => self.record_or_compare(&STRING, words, &reply)?,
                (_, Reply::Error(text)) if KnownError::UnknownCommand.matches(&text) => {
                    self.summary.skip("reference to a deleted entry".to_owned());
                }
                (_, Reply::Error(text)) if refused.replace(key) != Some(key) => {
                    let text = String::from_utf8_lossy(&text);
                    self.summary.refuse(key, &format!("its references to deleted entries: {text}"));
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn read_replies(&mut self, batch: &CommandBatch<CommandRole>) -> Result<(), ImportError> {
        for (role, words) in batch.iter() {
            let (key, reply) = (words.at(role.key_at), receive(self.runner)?);
            if words.at(0).starts_with(b"MSET") {
                self.record_mset(&words.all()[1..], &reply)?;
            } else if let Some(fallback) =
                role.fallback.as_ref().filter(|_| has_missed_entry(&reply))
            {
                self.retries.push(Retry::Fallback, &fallback.words(key));
                self.record(role, key, &Reply::Integer(0))?;
            } else {
                self.record_or_compare(role, words, &reply)?;
            }
        }
        Ok(())
    }

    /// Counts the strings of an MSET or MSETNX, or retries them if it has written none.
    fn record_mset(&mut self, args: &[&[u8]], reply: &Reply) -> Result<(), ImportError> {
        let is_refused = matches!(reply, Reply::Error(text) if !is_lasting(text));
        self.joins_strings &= !is_refused;
        let words = if self.replaces() { 3 } else { 4 };
        for [key, string] in args.as_chunks().0 {
            match is_refused || matches!(reply, Reply::Integer(0)) {
                true => {
                    self.retries.push(Retry::String, &[&b"SET"[..], *key, *string, b"NX"][..words])
                }
                false => self.record(&STRING, key, reply)?,
            }
        }
        Ok(())
    }

    /// As [`KeySender::record`], but a string that the server has kept is compared first.
    fn record_or_compare(
        &mut self,
        role: &CommandRole,
        words: CommandWords<'_>,
        reply: &Reply,
    ) -> Result<(), ImportError> {
        let key = words.at(role.key_at);
        if matches!((reply, self.existing), (Reply::Null, ExistingKeys::Refuse))
            && let Some(string) = lasting_string(role, words)
        {
            self.retries.push(Retry::Compare(string.to_vec()), &[b"GET", key]);
            return Ok(());
        }
        self.record(role, key, reply)
    }

    /// Counts what the reply to a command means for its key.
    fn record(&mut self, role: &CommandRole, key: &[u8], reply: &Reply) -> Result<(), ImportError> {
        if role.is_first {
            self.outcome = KeyOutcome::default();
        }
        let outcome = &mut self.outcome;
        outcome.members += role.members;
        match reply {
            Reply::Error(text) if is_lasting(text) => {
                return Err(ImportError::Stopped {
                    key: key.escape_ascii().to_string(),
                    reason: String::from_utf8_lossy(text).into_owned(),
                });
            }
            _ if outcome.is_refused => {}
            Reply::Error(text) => {
                outcome.is_refused = true;
                if outcome.is_imported {
                    self.summary.undo_import(role.kind, outcome.members);
                }
                self.summary.refuse(key, &String::from_utf8_lossy(text));
            }
            // This is the reply of `SET … NX` for a key that exists.
            Reply::Null if role.is_last => self.summary.kept += 1,
            _ if role.is_last => {
                outcome.is_imported = true;
                self.summary.import(role.kind, outcome.members);
            }
            _ => {}
        }
        Ok(())
    }

    /// Drops the current batch, and counts those of its keys that an import would refuse to
    /// replace.
    fn count_existing(&mut self) -> Result<(), ImportError> {
        let batch = self.pipeline.filling.take();
        if self.skips_keys() {
            return Ok(());
        }
        let firsts = || batch.iter().filter(|(role, _)| role.is_first);
        let keys: Vec<_> = firsts().map(|(role, words)| words.at(role.key_at)).collect();
        let mut existing = Vec::new();
        for ((role, words), reply) in firsts().zip(existence(self.runner, &keys)?) {
            if is_existing(&reply)? {
                existing.push((words.at(role.key_at), lasting_string(role, words)));
            }
        }
        let keys: Vec<_> = existing.iter().map(|(key, _)| *key).collect();
        let strings = ask_each(self.runner, b"GET", &keys)?;
        let found = strings.into_iter().zip(ask_each(self.runner, b"PTTL", &keys)?);
        for ((key, string), found) in existing.into_iter().zip(found) {
            // Nothing is lost where the server has the same string already.
            if !matches!(found, (Reply::Bulk(it), Reply::Integer(-1)) if Some(&*it) == string) {
                self.summary.kept += 1;
                self.summary.first_existing.get_or_insert_with(|| shown(key));
            }
        }
        Ok(())
    }

    /// Removes the commands for existing collections from the current batch. Strings need no such
    /// check, because they are written with MSETNX or `SET … NX`.
    fn skip_existing(&mut self) -> Result<(), ImportError> {
        let batch = mem::take(&mut self.pipeline.filling);
        let is_checked = |role: &CommandRole| role.is_first && role.kind != Kind::String;
        let checked = batch.iter().filter(|(role, _)| is_checked(role));
        let keys: Vec<_> = checked.map(|(role, words)| words.at(role.key_at)).collect();
        if !keys.is_empty() {
            self.settle()?;
        }
        let replies = existence(self.runner, &keys)?;
        if !self.is_skipping && replies.iter().all(|reply| *reply == Reply::Integer(0)) {
            self.pipeline.filling = batch;
            return Ok(());
        }
        let mut replies = replies.iter();
        for (role, words) in batch.iter() {
            if role.is_first {
                let reply = is_checked(role).then(|| replies.next()).flatten();
                self.is_skipping = reply.map_or(Ok(false), is_existing)?;
                self.summary.kept += u64::from(self.is_skipping);
            }
            if !self.is_skipping {
                self.pipeline.filling.push(role.clone(), &words.all());
            }
        }
        Ok(())
    }
}

/// Reads the reply of EXISTS.
fn is_existing(reply: &Reply) -> Result<bool, ImportError> {
    match reply {
        // The key may exist, and would be overwritten if its group came back in time.
        Reply::Error(text) if is_lasting(text) => Err(unexpected(reply).into()),
        _ => Ok(matches!(reply, Reply::Integer(1))),
    }
}

/// Whether this is the reply of XCLAIM, XNACK or XIDMPRECORD for an entry that was deleted.
fn has_missed_entry(reply: &Reply) -> bool {
    match reply {
        Reply::Array(claimed) => claimed.is_empty(),
        Reply::Integer(returned) => *returned == 0,
        Reply::Error(text) => KnownError::NoStreamEntry.matches(text),
        _ => false,
    }
}

/// Returns the string that a command sets, unless it also sets a deadline.
fn lasting_string<'w>(role: &CommandRole, words: CommandWords<'w>) -> Option<&'w [u8]> {
    match (role.kind, &words.all()[..]) {
        (Kind::String, [_, _, string, b"NX"]) => Some(*string),
        _ => None,
    }
}

#[cfg(test)]
mod tests;
