//! Pipelines commands in batches. One batch is executed by the server while the next one is filled,
//! so that neither side waits for the other, and at most two batches are in memory.

use std::io;
use std::ops::Range;

use super::error::ImportError;
use super::summary::Summary;
use crate::remote::{Link, RemoteError, ask, is_lasting, unexpected};
use headcount_client::Reply;
use headcount_rdb::Kind;
use headcount_resp::{KnownError, Protocol, ReplyWriter};

/// Number of commands at which a batch is sent. `BATCH_BYTES` is the same limit in bytes.
const BATCH_COMMANDS: usize = 512;
const BATCH_BYTES: usize = 256 * 1024;
/// Maximum number of strings that are written by one MSET.
const STRINGS_MAX: usize = 64;

/// Encoded commands and the keys that they write.
#[derive(Debug, Default)]
struct Batch {
    bytes: Vec<u8>,
    commands: Vec<Command>,
}

/// A command of a batch. `bytes` and `key` are ranges of the batch's bytes.
#[derive(Clone, Debug)]
struct Command {
    bytes: Range<usize>,
    key: Range<usize>,
    kind: Kind,
    members: u64,
    /// Whether this is the first command for its key. `is_last` marks the last one.
    is_first: bool,
    is_last: bool,
    /// Whether the command is a part of an MSET. Its `bytes` are the name and the value.
    part: Option<Part>,
    /// The encoded command to send if this one finds that its stream entry was deleted.
    fallback: Option<Vec<u8>>,
}

/// A part of an MSET, which has one reply for all of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Part {
    First,
    Next,
}

/// Result of the key whose replies are being read.
#[derive(Debug, Default)]
struct Outcome {
    members: u64,
    is_kept: bool,
    is_refused: bool,
    /// Whether the key is in the summary as imported. Deadlines of its members may still follow.
    is_imported: bool,
}

pub struct Pipeline<'l> {
    link: &'l mut dyn Link,
    keep_existing: bool,
    filling: Batch,
    in_flight: Batch,
    outcome: Outcome,
    /// Strings that the next MSET will write. It is encoded once their number is known.
    strings: Batch,
    /// Strings of refused MSETs, which are written one by one to see which of them are refused.
    again: Batch,
    /// Commands whose fallback has to be sent.
    missed: Batch,
    /// Whether further commands for the current key are dropped, because the server already has the
    /// key.
    leaves_out: bool,
    pub summary: Summary,
}

impl Pipeline<'_> {
    pub fn new(link: &mut dyn Link, keep_existing: bool) -> Pipeline<'_> {
        Pipeline {
            link,
            keep_existing,
            filling: Batch::default(),
            in_flight: Batch::default(),
            outcome: Outcome::default(),
            strings: Batch::default(),
            again: Batch::default(),
            missed: Batch::default(),
            leaves_out: false,
            summary: Summary::default(),
        }
    }

    /// Returns the connection. The caller must not send commands on it while replies are
    /// outstanding.
    pub fn link(&mut self) -> &mut dyn Link {
        self.link
    }

    /// Sends the current batch if it is full. Call this only where an interrupted connection is
    /// harmless, because all commands added between two calls are sent together.
    pub fn make_room(&mut self) -> Result<(), ImportError> {
        let commands = self.filling.commands.len() + self.strings.commands.len();
        let bytes = self.filling.bytes.len() + self.strings.bytes.len();
        let is_full = commands >= BATCH_COMMANDS || bytes >= BATCH_BYTES;
        if is_full { self.send() } else { Ok(()) }
    }

    /// Adds the command `name key arguments…`. `name` may have several words, and `encoded` holds
    /// `count` arguments that are already encoded.
    pub fn add(&mut self, kind: Kind, name: &str, key: &[u8], count: usize, encoded: &[u8]) {
        self.end_strings();
        let bytes = &mut self.filling.bytes;
        let start = bytes.len();
        let mut writer = ReplyWriter::new(bytes, Protocol::Resp2);
        writer.array(name.split(' ').count() + 1 + count);
        name.split(' ').for_each(|word| writer.bulk(word.as_bytes()));
        writer.bulk(key);
        let key_end = bytes.len() - "\r\n".len();
        bytes.extend_from_slice(encoded);
        self.filling.commands.push(Command {
            bytes: start..bytes.len(),
            key: key_end - key.len()..key_end,
            kind,
            members: 0,
            is_first: false,
            is_last: false,
            part: None,
            fallback: None,
        });
    }

    /// Adds a string without a deadline, which replaces the key. This is its only command.
    pub fn add_string(&mut self, key: &[u8], text: &[u8]) {
        let Batch { bytes, commands } = &mut self.strings;
        let start = bytes.len();
        ReplyWriter::new(bytes, Protocol::Resp2).bulk(key);
        let key_end = bytes.len() - "\r\n".len();
        ReplyWriter::new(bytes, Protocol::Resp2).bulk(text);
        commands.push(Command {
            bytes: start..bytes.len(),
            key: key_end - key.len()..key_end,
            kind: Kind::String,
            members: 0,
            is_first: true,
            is_last: true,
            part: Some(if commands.is_empty() { Part::First } else { Part::Next }),
            fallback: None,
        });
        if commands.len() >= STRINGS_MAX {
            self.end_strings();
        }
    }

    /// Adds the MSET for the collected strings.
    fn end_strings(&mut self) {
        if self.strings.commands.is_empty() {
            return;
        }
        let mut writer = ReplyWriter::new(&mut self.filling.bytes, Protocol::Resp2);
        writer.array(1 + 2 * self.strings.commands.len());
        writer.bulk(b"MSET");
        let strings = std::mem::take(&mut self.strings);
        strings.commands.iter().for_each(|string| self.filling.push(string, &strings));
    }

    /// Adds the strings of refused MSETs, each with a command of its own.
    fn add_again(&mut self) {
        let strings = std::mem::take(&mut self.again);
        for string in &strings.commands {
            let text = strings.bytes.get(string.key.end + "\r\n".len()..string.bytes.end);
            self.add(string.kind, "SET", strings.key(string), 1, text.unwrap_or_default());
            self.mark_first();
            self.mark_last();
        }
    }

    /// Sets the number of members that the last added command writes.
    pub fn set_members(&mut self, members: u64) {
        if let Some(command) = self.filling.commands.last_mut() {
            command.members = members;
        }
    }

    /// Sets the command that is sent if the last added one finds that its stream entry was deleted.
    pub fn set_fallback(&mut self, words: &[&[u8]]) {
        if let Some(command) = self.filling.commands.last_mut() {
            ReplyWriter::new(command.fallback.insert(Vec::new()), Protocol::Resp2).request(words);
        }
    }

    /// Marks the last added command as the first one for its key.
    pub fn mark_first(&mut self) {
        if let Some(command) = self.filling.commands.last_mut() {
            command.is_first = true;
        }
    }

    /// Marks the last added command as the last one for its key. Strings are complete as they are.
    pub fn mark_last(&mut self) {
        if !self.strings.commands.is_empty() {
            return;
        }
        if let Some(command) = self.filling.commands.last_mut() {
            command.is_last = true;
        }
    }

    /// Sends all commands and waits for their replies.
    pub fn finish(&mut self) -> Result<(), ImportError> {
        loop {
            self.send()?;
            // Replies may have added the strings of a refused MSET.
            if self.filling.commands.is_empty() && self.in_flight.commands.is_empty() {
                return Ok(());
            }
        }
    }

    /// Runs a single command after all others have completed.
    pub fn call(&mut self, command: &[&[u8]]) -> Result<Reply, ImportError> {
        self.finish()?;
        Ok(ask(self.link, command)?)
    }

    /// Sends the current batch and reads the replies of the previous one.
    fn send(&mut self) -> Result<(), ImportError> {
        self.end_strings();
        if self.keep_existing {
            self.leave_out_existing()?;
        }
        self.link.send(&self.filling.bytes).map_err(RemoteError::Broken)?;
        self.read_replies()?;
        std::mem::swap(&mut self.filling, &mut self.in_flight);
        self.send_fallbacks()?;
        self.add_again();
        Ok(())
    }

    /// Sends the fallbacks that have become necessary, and waits for all replies.
    fn send_fallbacks(&mut self) -> Result<(), ImportError> {
        if self.missed.commands.is_empty() {
            return Ok(());
        }
        self.read_replies()?;
        let missed = std::mem::take(&mut self.missed);
        let fallbacks = missed.commands.iter().filter_map(|command| command.fallback.as_deref());
        self.link.send(&fallbacks.collect::<Vec<_>>().concat()).map_err(RemoteError::Broken)?;
        let mut refused = None;
        for command in &missed.commands {
            let key = missed.key(command);
            match self.link.receive().map_err(RemoteError::Broken)? {
                Reply::Error(text) if KnownError::UnknownCommand.matches(&text) => {
                    self.summary.skip("reference to a deleted entry".to_owned());
                }
                Reply::Error(text) if refused.replace(key) != Some(key) => {
                    let text = String::from_utf8_lossy(&text);
                    self.summary.refuse(key, &format!("its references to deleted entries: {text}"));
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn read_replies(&mut self) -> Result<(), ImportError> {
        let batch = std::mem::take(&mut self.in_flight);
        let mut reply = Reply::Null;
        for command in &batch.commands {
            if command.part != Some(Part::Next) {
                reply = self.link.receive().map_err(RemoteError::Broken)?;
            }
            match &reply {
                Reply::Error(text) if command.part.is_some() && !is_lasting(text) => {
                    self.again.push(command, &batch);
                }
                reply if command.fallback.is_some() && has_missed_entry(reply) => {
                    self.missed.push(command, &batch);
                    self.note_reply(command, batch.key(command), &Reply::Integer(0))?;
                }
                reply => self.note_reply(command, batch.key(command), reply)?,
            }
        }
        self.in_flight = batch;
        self.in_flight.clear();
        Ok(())
    }

    /// Counts what the reply to a command means for its key.
    fn note_reply(
        &mut self,
        command: &Command,
        key: &[u8],
        reply: &Reply,
    ) -> Result<(), ImportError> {
        if command.is_first {
            self.outcome = Outcome::default();
        }
        let outcome = &mut self.outcome;
        outcome.members += command.members;
        match reply {
            Reply::Error(text) if is_lasting(text) => {
                return Err(ImportError::Stopped {
                    key: key.escape_ascii().to_string(),
                    reason: String::from_utf8_lossy(text).into_owned(),
                });
            }
            Reply::Error(text) if !outcome.is_refused => {
                outcome.is_refused = true;
                if std::mem::take(&mut outcome.is_imported) {
                    self.summary.undo_import(command.kind, outcome.members);
                }
                self.summary.refuse(key, &String::from_utf8_lossy(text));
            }
            // This is the reply of `SET … NX` for a key that exists.
            Reply::Null => outcome.is_kept = true,
            _ => {}
        }
        if command.is_last {
            match outcome {
                Outcome { is_refused: true, .. } => {}
                Outcome { is_kept: true, .. } => self.summary.kept += 1,
                Outcome { members, is_imported, .. } => {
                    *is_imported = true;
                    self.summary.import(command.kind, *members);
                }
            }
        }
        Ok(())
    }

    /// Removes the commands for existing keys from the batch. Strings are left in it, because they
    /// are written with `SET … NX`.
    fn leave_out_existing(&mut self) -> Result<(), ImportError> {
        let mut exists = self.ask_which_exist()?.into_iter();
        let mut batch = Batch::default();
        for command in &self.filling.commands {
            if command.is_first {
                self.leaves_out = command.is_asked_for() && exists.next().unwrap_or(false);
                self.summary.kept += u64::from(self.leaves_out);
            }
            if !self.leaves_out {
                batch.push(command, &self.filling);
            }
        }
        self.filling = batch;
        Ok(())
    }

    fn ask_which_exist(&mut self) -> Result<Vec<bool>, ImportError> {
        let mut request = Batch::default();
        let asked = self.filling.commands.iter().filter(|command| command.is_asked_for());
        let mut count = 0;
        for command in asked {
            let mut writer = ReplyWriter::new(&mut request.bytes, Protocol::Resp2);
            writer.array(2);
            writer.bulk(b"EXISTS");
            writer.bulk(self.filling.key(command));
            count += 1;
        }
        if count == 0 {
            return Ok(Vec::new());
        }
        self.link.send(&request.bytes).map_err(RemoteError::Broken)?;
        self.read_replies()?;
        let replies: io::Result<Vec<Reply>> = (0..count).map(|_| self.link.receive()).collect();
        let exists = |reply: &Reply| match reply {
            // The key may exist, and would be overwritten if its group came back in time.
            Reply::Error(text) if is_lasting(text) => Err(unexpected(reply).into()),
            reply => Ok(*reply == Reply::Integer(1)),
        };
        replies.map_err(RemoteError::Broken)?.iter().map(exists).collect()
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

impl Command {
    fn is_asked_for(&self) -> bool {
        self.is_first && self.kind != Kind::String
    }
}

impl Batch {
    fn key(&self, command: &Command) -> &[u8] {
        self.bytes.get(command.key.clone()).unwrap_or_default()
    }

    fn clear(&mut self) {
        self.bytes.clear();
        self.commands.clear();
    }

    /// Copies a command from another batch.
    fn push(&mut self, command: &Command, from: &Batch) {
        let start = self.bytes.len();
        let key_start = start + (command.key.start - command.bytes.start);
        self.bytes.extend_from_slice(from.bytes.get(command.bytes.clone()).unwrap_or_default());
        let key = key_start..key_start + command.key.len();
        self.commands.push(Command { bytes: start..self.bytes.len(), key, ..command.clone() });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::VecDeque;

    /// A server with prepared replies.
    struct Replies(VecDeque<Reply>);

    impl Link for Replies {
        fn send(&mut self, _: &[u8]) -> io::Result<()> {
            Ok(())
        }

        fn receive(&mut self) -> io::Result<Reply> {
            self.0.pop_front().ok_or_else(|| io::ErrorKind::UnexpectedEof.into())
        }
    }

    /// An MSET does not say which of its keys is refused.
    #[test]
    fn strings_of_a_refused_mset_are_written_one_by_one() {
        let refusal = Reply::Error(b"NOPERM No permissions to access a key".to_vec());
        let done = Reply::Simple(b"OK".to_vec());
        let mut link = Replies([refusal.clone(), done, refusal].into());
        let mut pipeline = Pipeline::new(&mut link, false);
        for key in [b"one", b"two"] {
            pipeline.add_string(key, b"text");
            pipeline.mark_last();
        }
        pipeline.finish().expect("all replies");
        assert_eq!(pipeline.summary.keys(), 1);
        assert_eq!(pipeline.summary.problems().as_deref(), Some("1 key not imported"));
    }

    #[test]
    fn a_key_that_may_exist_in_an_unreachable_group_is_not_overwritten() {
        for code in ["CLUSTERDOWN", "UNAVAILABLE", "UNKNOWN"] {
            let failure = Reply::Error(format!("{code} no answer").into_bytes());
            let mut link = Replies([failure, Reply::Integer(1)].into());
            let mut pipeline = Pipeline::new(&mut link, true);
            pipeline.add(Kind::Set, "SADD", b"key", 0, &[]);
            pipeline.mark_first();
            pipeline.mark_last();
            let error = pipeline.finish().expect_err("the import stops");
            assert!(error.to_string().contains(code), "{error}");
        }
    }

    /// In files of KeyDB the deadlines of members come after their key.
    #[test]
    fn a_key_with_a_refused_deadline_is_not_imported() {
        let refusal = Reply::Error(b"ERR invalid expire time".to_vec());
        let replies = [Reply::Integer(0), Reply::Integer(1), refusal.clone(), refusal];
        let mut link = Replies(replies.into());
        let mut pipeline = Pipeline::new(&mut link, false);
        for command in ["UNLINK", "SADD", "PEXPIREMEMBERAT", "PEXPIREMEMBERAT"] {
            pipeline.add(Kind::Set, command, b"key", 0, &[]);
            match command {
                "UNLINK" => pipeline.mark_first(),
                "SADD" => pipeline.mark_last(),
                _ => {}
            }
        }
        pipeline.finish().expect("all replies");
        assert_eq!(pipeline.summary.keys(), 0);
        assert_eq!(pipeline.summary.problems().as_deref(), Some("1 key not imported"));
    }
}
