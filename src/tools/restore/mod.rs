//! `headcount restore`: writes the keys of a backup to a running server.

mod groups;
mod retry;
mod summary;

use std::io::{self, IsTerminal, Write};
use std::ops::Range;
use std::time::Instant;

use crate::backup::BackupError;
use crate::backup::{BackupReader, Input, Saved};
use crate::cli::RestoreOptions;
use crate::remote::{self, Progress, RemoteError, is_lasting, longest_argument};
use headcount_base::key_slot;
use headcount_client::{Client, Reply};
use headcount_node::clock::unix_ms;
use headcount_replication::Payload;
use headcount_resp::{ErrorCode, KnownError, Protocol, ReplyWriter};
use headcount_store::SlotSet;
use retry::Retry;
use summary::Summary;

/// Number of keys at which a batch is sent. `BATCH_BYTES` is the same limit in bytes.
const BATCH_KEYS: usize = 512;
const BATCH_BYTES: usize = 256 * 1024;

const NO_DATABASE: &str = "the server has no such database";
const TOO_LONG: &str = "it is longer than the server's proto-max-bulk-len";
const MEMBER_AWAY: &str = "the server has not heard from all members. Start those that are down, or remove them by \
    CLUSTER FORGET. If the keys' group has lost its data since the backup, add --lost";
const MAY_COUNT_TWICE: &str = "a node was removed since the backup, so a merge might count twice; `headcount restore \
    --new` overwrites the keys. If their group has lost its data since, see docs/recovery.md#a-group-is-lost";
const EARLIER_RELEASE: &str = "the group's nodes run an earlier release, which cannot restore a lost group. Upgrade \
    them, and restore again";
const CANNOT_MERGE: &str = "the server has no log and no peers, so it cannot merge a backup; `headcount restore \
    --new` writes the keys as new ones";

/// Runs `headcount restore`. Progress goes to standard error, the summary to standard output.
///
/// # Errors
/// Fails if the file or the server ended the restore, or if the server refused some keys. The
/// summary still lists what was restored.
pub fn restore(options: &RestoreOptions) -> Result<(), BackupError> {
    if options.file.is_none() && io::stdin().is_terminal() {
        return Err(BackupError::NoBackup);
    }
    let mut input = Input::open(options.file.as_deref())?;
    input.verify()?;
    let mut client = remote::connect(&options.login)?;
    let argument_bytes_max = longest_argument(&mut client)?;
    let is_selective = !options.groups.is_empty();
    let named = is_selective.then(|| groups::look_up(&mut client, &options.groups)).transpose()?;
    let mut reader = BackupReader::open(&input.name, io::BufReader::new(&input.file))?;
    let mut restore = Restore {
        client,
        is_new: options.new,
        is_lost: options.lost || named.as_ref().is_some_and(|named| named.are_lost),
        slots: named.map(|named| named.slots),
        argument_bytes_max,
        database: None,
        filling: Batch::default(),
        in_flight: Batch::default(),
        retry: Retry::default(),
        summary: Summary::new(options.new),
    };
    let (begun, mut progress) = (Instant::now(), Progress::begin(input.bytes));
    let read = reader.each(|key, offset| {
        progress.show(offset, restore.summary.restored());
        restore.key(key)
    });
    // Keys before the damaged part of a backup are valid, so they are restored.
    let result = match read {
        Err(error @ (BackupError::Damaged { .. } | BackupError::InvalidBlock { .. })) => {
            restore.finish().and(Err(error))
        }
        Err(error) => Err(error),
        Ok(_) => restore.finish(),
    };
    progress.end();
    let summary = restore.summary;
    write!(io::stdout(), "{}", summary.report(reader.offset(), begun.elapsed())).ok();
    match result {
        Err(error) => {
            Err(BackupError::Interrupted { error: error.into(), count: summary.restored() })
        }
        Ok(()) if summary.refusals() > 0 => {
            Err(BackupError::KeysRefused { count: summary.refusals() })
        }
        Ok(()) => Ok(()),
    }
}

/// A restore in progress. One batch is executed by the server while the next one is filled.
struct Restore {
    client: Client,
    is_new: bool,
    /// Whether the keys' groups had lost their data when the restore began.
    is_lost: bool,
    /// The slots of the groups that the user has named; `None` if all keys are restored.
    slots: Option<SlotSet>,
    argument_bytes_max: usize,
    /// The selected database, and whether the server has it.
    database: Option<(u64, bool)>,
    filling: Batch,
    in_flight: Batch,
    retry: Retry,
    summary: Summary,
}

/// Encoded commands, three for each key: EXISTS, RESTORE and EXISTS again. The last one is needed
/// because merging a key that was deleted succeeds without bringing the key back.
#[derive(Debug, Default)]
struct Batch {
    bytes: Vec<u8>,
    keys: Vec<Sent>,
}

/// The commands for one key. The ranges refer to the batch's bytes.
#[derive(Clone, Debug)]
struct Sent {
    commands: Range<usize>,
    payload: Range<usize>,
    name: Vec<u8>,
    /// The error because of which the commands are sent again; empty the first time.
    error: Vec<u8>,
}

impl Restore {
    fn key(&mut self, key: Saved<'_>) -> Result<(), BackupError> {
        if self.slots.as_ref().is_some_and(|slots| !slots.contains(key_slot(key.name))) {
            self.summary.skipped += 1;
        } else if !self.select(key.db)? {
            self.summary.refuse(key.name, NO_DATABASE);
        } else if key.name.len().max(key.payload.len()) > self.argument_bytes_max {
            self.summary.refuse(key.name, TOO_LONG);
        } else if self.is_new {
            self.write_anew(key);
        } else if self.is_lost {
            self.filling.push((key.name, b"0", key.payload), &[b"MERGE", b"LOST"]);
        } else {
            self.filling.push((key.name, b"0", key.payload), &[b"MERGE"]);
        }
        match self.filling.is_full() {
            true => self.send(),
            false => Ok(()),
        }
    }

    /// Adds a key that replaces the existing one instead of being merged. RESTORE ignores the
    /// deadline in the payload in this case, so it is passed as an argument.
    fn write_anew(&mut self, key: Saved<'_>) {
        let now_ms = unix_ms();
        let payload = match Payload::decode(key.payload) {
            Ok(payload) => payload,
            Err(error) => return self.summary.refuse(key.name, &error.to_string()),
        };
        let ends_ms = payload.state.deadline_ms(payload.read_ms);
        if ends_ms.is_some_and(|ends_ms| ends_ms <= now_ms) {
            self.summary.expired += 1;
            return;
        }
        let ends_ms = ends_ms.unwrap_or(0).to_string();
        self.filling.push((key.name, ends_ms.as_bytes(), key.payload), &[b"REPLACE", b"ABSTTL"]);
    }

    fn select(&mut self, db: u64) -> Result<bool, BackupError> {
        if let Some((selected, is_there)) = self.database
            && selected == db
        {
            return Ok(is_there);
        }
        self.finish()?;
        let reply = self.client.call(&["SELECT", &db.to_string()]).map_err(RemoteError::Broken)?;
        let is_there = !matches!(reply, Reply::Error(_));
        self.database = Some((db, is_there));
        Ok(is_there)
    }

    /// Sends all commands and waits for their replies.
    fn finish(&mut self) -> Result<(), BackupError> {
        self.send()?;
        self.send()
    }

    /// Sends the current batch and reads the replies of the previous one.
    fn send(&mut self) -> Result<(), BackupError> {
        self.client.send_raw(&self.filling.bytes).map_err(RemoteError::Broken)?;
        let batch = std::mem::take(&mut self.in_flight);
        let again = self.read_replies(&batch)?;
        self.in_flight = std::mem::take(&mut self.filling);
        if !again.keys.is_empty() {
            // The replies of the batch just sent have to be read before any key is sent again.
            let batch = std::mem::take(&mut self.in_flight);
            let more = self.read_replies(&batch)?;
            self.try_again(again)?;
            if !more.keys.is_empty() {
                self.try_again(more)?;
            }
        }
        Ok(())
    }

    /// Reads the replies of a batch and returns the keys that have to be sent again.
    fn read_replies(&mut self, batch: &Batch) -> Result<Batch, BackupError> {
        let mut again = Batch::default();
        for sent in &batch.keys {
            let mut receive = || self.client.receive().map_err(RemoteError::Broken);
            let (before, restored, after) = (receive()?, receive()?, receive()?);
            let name = &sent.name;
            match (restored, after) {
                (Reply::Error(text), _) if self.may_pass(&text) => {
                    again.push_again(sent, batch, text);
                }
                (Reply::Error(text), _) | (_, Reply::Error(text)) if is_lasting(&text) => {
                    return Err(stopped(name, &text));
                }
                (Reply::Error(text), _) => self.refuse(name, &text),
                (_, Reply::Integer(0)) if batch.has_expired(sent) => self.summary.expired += 1,
                (_, Reply::Integer(0)) => self.summary.leave_deleted(name),
                _ if before == Reply::Integer(0) => self.summary.added += 1,
                _ => self.summary.changed += 1,
            }
        }
        Ok(again)
    }

    /// Whether a key is sent again after this error. A group that is down is waited for only if
    /// the user has named it or called it lost, and so has probably just started its nodes.
    fn may_pass(&self, error: &[u8]) -> bool {
        match ErrorCode::of(error) {
            Some(ErrorCode::TryAgain) => true,
            Some(ErrorCode::Loading | ErrorCode::ClusterDown | ErrorCode::Unavailable) => {
                self.slots.is_some() || self.is_lost
            }
            _ => false,
        }
    }

    /// Counts a key that the server has refused, with advice if there is any for the error.
    fn refuse(&mut self, name: &[u8], error: &[u8]) {
        let reason = match KnownError::of(error) {
            Some(KnownError::PayloadTooOld) => return self.summary.leave_deleted(name),
            Some(KnownError::PayloadOfRemovedNode) => MAY_COUNT_TWICE,
            Some(KnownError::MergeNeedsTombstones) => CANNOT_MERGE,
            Some(KnownError::DeletionsUnknown) => MEMBER_AWAY,
            // The server does not know the option LOST.
            Some(KnownError::Syntax) if self.is_lost => EARLIER_RELEASE,
            _ => &String::from_utf8_lossy(error),
        };
        self.summary.refuse(name, reason);
    }

    fn try_again(&mut self, mut batch: Batch) -> Result<(), BackupError> {
        while !batch.keys.is_empty() && self.retry.pause() {
            self.client.send_raw(&batch.bytes).map_err(RemoteError::Broken)?;
            batch = self.read_replies(&batch)?;
        }
        if batch.keys.is_empty() {
            self.retry.succeed();
        }
        for Sent { name, error, .. } in &batch.keys {
            if is_lasting(error) {
                return Err(stopped(name, error));
            }
            self.refuse(name, error);
        }
        Ok(())
    }
}

fn stopped(name: &[u8], error: &[u8]) -> BackupError {
    let reason = String::from_utf8_lossy(error).into_owned();
    BackupError::Stopped { key: remote::shown(name), reason }
}

impl Batch {
    fn is_full(&self) -> bool {
        self.keys.len() >= BATCH_KEYS || self.bytes.len() >= BATCH_BYTES
    }

    /// Adds the commands for a key. `options` are the last arguments of RESTORE.
    fn push(&mut self, (name, ttl, payload): (&[u8], &[u8], &[u8]), options: &[&[u8]]) {
        let start = self.bytes.len();
        let mut writer = ReplyWriter::new(&mut self.bytes, Protocol::Resp2);
        let exists = |writer: &mut ReplyWriter<'_>| {
            writer.array(2);
            writer.bulk(b"EXISTS");
            writer.bulk(name);
        };
        exists(&mut writer);
        writer.array(4 + options.len());
        [b"RESTORE", name, ttl, payload].into_iter().for_each(|word| writer.bulk(word));
        let payload_end = self.bytes.len() - "\r\n".len();
        let mut writer = ReplyWriter::new(&mut self.bytes, Protocol::Resp2);
        options.iter().for_each(|word| writer.bulk(word));
        exists(&mut writer);
        self.keys.push(Sent {
            commands: start..self.bytes.len(),
            payload: payload_end - payload.len()..payload_end,
            name: name.to_vec(),
            error: Vec::new(),
        });
    }

    /// Copies the commands for a key from another batch.
    fn push_again(&mut self, sent: &Sent, from: &Batch, error: Vec<u8>) {
        let start = self.bytes.len();
        self.bytes.extend_from_slice(from.bytes.get(sent.commands.clone()).unwrap_or_default());
        let payload_start = start + (sent.payload.start - sent.commands.start);
        self.keys.push(Sent {
            commands: start..self.bytes.len(),
            payload: payload_start..payload_start + sent.payload.len(),
            name: sent.name.clone(),
            error,
        });
    }

    /// Returns whether the key's deadline has passed.
    fn has_expired(&self, sent: &Sent) -> bool {
        let payload = self.bytes.get(sent.payload.clone()).unwrap_or_default();
        let payload = Payload::decode(payload).ok();
        let ends_ms = payload.and_then(|payload| payload.state.deadline_ms(payload.read_ms));
        ends_ms.is_some_and(|ends_ms| ends_ms <= unix_ms())
    }
}
