//! Writes changes to Headcount in transactions, each with the checkpoint that it reaches.
//!
//! The checkpoint's key is watched between transactions. It changes if the server has lost writes,
//! as a removed node does when it joins again, and then the next transaction is not executed. The
//! checkpoint is an external write too, so a node loses it exactly when it loses the changes.

use super::checkpoint::{self, Checkpoint, StoredCheckpoint};
use super::error::FollowError;
use super::external_writes::{WriteBatch, push_aged};
use super::left_out::LeftOut;
use crate::cli::{Login, MigrateOptions};
use crate::remote::{
    self, CommandBatch, RemoteError, ask, call, databases, is_lasting, scan_all, unexpected,
};
use crate::transfer::CHECKPOINT_PREFIX;
use headcount_client::{Client, Reply};
use headcount_resp::{ErrorCode, KnownError};
use std::collections::{BTreeMap, BTreeSet};
use std::thread;
use std::time::{Duration, Instant};

/// Time between two attempts to reach the server, or to write while it refuses that.
const RETRY: Duration = Duration::from_millis(500);

pub(crate) struct TransactionWriter<'o> {
    login: &'o Login,
    client: Client,
    /// The name of the checkpoint's key.
    key: Vec<u8>,
    /// The checkpoint that the server had when it was last read or written.
    pub(crate) stored: StoredCheckpoint,
    /// Whether the server has a database of this number.
    databases: BTreeMap<u64, bool>,
    /// Counts the writes that the server refuses.
    pub(crate) left_out: LeftOut,
    pub(crate) applied: u64,
}

/// Why a transaction was not executed.
enum TransactionFailure {
    /// The connection broke or the reply is UNKNOWN, so it may have been executed.
    Broken(RemoteError),
    /// The server refuses writes at present, for instance because its memory is full.
    Refused(String),
    /// The checkpoint has changed since it was watched.
    Moved,
    /// The writes at these indexes concern linearizable keys, which cannot be in a transaction.
    Linearizable(Vec<usize>),
    Fatal(FollowError),
}

/// A command in a transaction.
struct QueuedCommand {
    label: &'static str,
    /// The index of the command in its [`WriteBatch`], or `None` for MULTI, SELECT and the like.
    edit: Option<usize>,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum CommitOutcome {
    Done,
    /// The server was restarted with an older state, and lacks the changes since then.
    RolledBack,
}

impl<'o> TransactionWriter<'o> {
    /// Connects to the server and reads its checkpoint.
    pub(crate) fn connect(
        options: &'o MigrateOptions,
        left_out: LeftOut,
    ) -> Result<TransactionWriter<'o>, FollowError> {
        let mut client = connect_loaded(&options.target)?;
        if remote::info(&mut client, "server")?.is_some_and(|it| !it.contains("headcount_version"))
        {
            return Err(FollowError::NotHeadcount(options.target.target.clone()));
        }
        if !remote::has_all_keys(&mut client)? {
            return Err(FollowError::Divided(options.target.target.clone()));
        }
        let key = checkpoint::key_of(&options.source.target, &options.map);
        let stored = checkpoint::watch(&mut client, &key)?;
        let (login, databases) = (&options.target, BTreeMap::new());
        Ok(TransactionWriter { login, client, key, stored, databases, left_out, applied: 0 })
    }

    /// Sends writes in one transaction, which also stores `checkpoint` if there is one. Waits while
    /// the server cannot be reached or refuses writes. After an error `follow` must not go on,
    /// because the server lacks these writes. They are `late_ms` older than their ages say.
    pub(crate) fn write(
        &mut self,
        writes: &WriteBatch,
        late_ms: u64,
        checkpoint: Option<&Checkpoint>,
    ) -> Result<CommitOutcome, FollowError> {
        let (mut reported, mut skipped) = (None, BTreeSet::new());
        let begun = Instant::now();
        loop {
            let waited_ms = u64::try_from(begun.elapsed().as_millis()).unwrap_or(u64::MAX);
            let waited_ms = waited_ms.saturating_add(late_ms);
            match self.try_to_write(writes, waited_ms, &mut skipped, checkpoint) {
                Ok(()) => {
                    self.left_out.save();
                    if let Some(checkpoint) = checkpoint {
                        self.stored = StoredCheckpoint::Current(checkpoint.clone());
                    }
                    return Ok(CommitOutcome::Done);
                }
                Err(TransactionFailure::Fatal(error)) => return Err(error),
                Err(TransactionFailure::Linearizable(indexes)) => {
                    for _ in &indexes {
                        self.left_out.report("keys that are linearizable in Headcount");
                    }
                    skipped.extend(indexes);
                }
                Err(TransactionFailure::Refused(text)) => {
                    if reported.as_ref() != Some(&text) {
                        eprintln!(
                            "Headcount refuses writes: {text}. The changes wait until it accepts them"
                        );
                        reported = Some(text);
                    }
                    thread::sleep(RETRY);
                }
                Err(failure) => {
                    let before = match failure {
                        TransactionFailure::Broken(error) => {
                            eprintln!("Not connected to Headcount: {error}");
                            self.reconnect()?
                        }
                        _ => self.read_again().or_else(|_| self.reconnect())?,
                    };
                    match checkpoint.cloned().map(StoredCheckpoint::Current) {
                        Some(written) if self.stored == written => return Ok(CommitOutcome::Done),
                        Some(_) if self.stored != before => return Ok(CommitOutcome::RolledBack),
                        _ => {}
                    }
                }
            }
        }
    }

    /// Reads the checkpoint again, and returns the previous one.
    fn read_again(&mut self) -> Result<StoredCheckpoint, FollowError> {
        let stored = checkpoint::watch(&mut self.client, &self.key)?;
        Ok(std::mem::replace(&mut self.stored, stored))
    }

    /// Connects again, reads the checkpoint, and returns the previous one.
    fn reconnect(&mut self) -> Result<StoredCheckpoint, FollowError> {
        loop {
            thread::sleep(RETRY);
            let connected = remote::connect(self.login).and_then(|mut client| {
                let stored = checkpoint::watch(&mut client, &self.key)?;
                Ok((client, stored))
            });
            match connected {
                Ok((client, stored)) => {
                    eprintln!("Connected to Headcount again");
                    self.client = client;
                    self.databases.clear();
                    return Ok(std::mem::replace(&mut self.stored, stored));
                }
                Err(error @ (RemoteError::Login { .. } | RemoteError::NoPassword(_))) => {
                    return Err(FollowError::Rejected(error));
                }
                Err(_) => {}
            }
        }
    }

    /// Sends the transaction once, without the writes whose indexes are in `skipped`. Writes that
    /// are left out are added to `skipped`, so that another attempt does not count them again.
    fn try_to_write(
        &mut self,
        writes: &WriteBatch,
        waited_ms: u64,
        skipped: &mut BTreeSet<usize>,
        checkpoint: Option<&Checkpoint>,
    ) -> Result<(), TransactionFailure> {
        let (mut batch, mut selected) = (CommandBatch::default(), None);
        let own = |label| QueuedCommand { label, edit: None };
        batch.push(own("MULTI"), &[b"MULTI"]);
        for (at, (edit, words)) in writes.iter().enumerate() {
            if skipped.contains(&at) {
                continue;
            }
            if !self.has_database(edit.db)? {
                skipped.insert(at);
                self.left_out.report(&format!(
                    "database {}, which Headcount does not have: raise `databases` there, or map it by --db-map",
                    edit.db
                ));
                continue;
            }
            if selected.replace(edit.db) != Some(edit.db) {
                batch.push(own("SELECT"), &[b"SELECT", edit.db.to_string().as_bytes()]);
            }
            let queued = QueuedCommand { label: edit.label, edit: Some(at) };
            push_aged(&mut batch, queued, &words.all(), waited_ms);
        }
        batch.push(own("SELECT"), &[b"SELECT", b"0"]);
        if let Some(checkpoint) = checkpoint {
            let (external_id, text) = (checkpoint.external_id.to_string(), checkpoint.encode());
            let words =
                [b"GUEST", &self.key[..], external_id.as_bytes(), b"0", b"-1", b"set", &text];
            batch.push(own("GUEST"), &words);
        }
        batch.push(own("EXEC"), &[b"EXEC"]);
        batch.push(own("WATCH"), &[b"WATCH", &self.key]);
        // The counts are on disk before the checkpoint moves past their writes.
        self.left_out.save();
        self.execute(&batch)
    }

    /// Sends MULTI, the commands, EXEC and WATCH, and evaluates their replies.
    fn execute(&mut self, batch: &CommandBatch<QueuedCommand>) -> Result<(), TransactionFailure> {
        let mut replies = batch.run(&mut self.client).map_err(TransactionFailure::Broken)?;
        // The server refuses WATCH only if it refuses the transaction, too.
        replies.pop();
        let result = replies.pop().unwrap_or(Reply::Null);
        let (mut refusal, mut skipped) = (None, Vec::new());
        for (sent, reply) in batch.tags().zip(replies) {
            let Reply::Error(text) = reply else { continue };
            match sent.edit.filter(|_| KnownError::LinearizableKey.matches(&text)) {
                Some(at) => skipped.push(at),
                None => refusal = refusal.or(Some(text)),
            }
        }
        match (refusal, result) {
            (None, _) if !skipped.is_empty() => Err(TransactionFailure::Linearizable(skipped)),
            (None, Reply::Array(results)) => {
                for (QueuedCommand { label, edit }, result) in batch.tags().skip(1).zip(results) {
                    let Reply::Error(text) = result else {
                        self.applied += u64::from(edit.is_some());
                        continue;
                    };
                    let text = String::from_utf8_lossy(&text);
                    self.left_out.report(&format!("{}: {text}", label.to_uppercase()));
                }
                Ok(())
            }
            (Some(text), _) | (None, Reply::Error(text)) => Err(failure(&text, self.login)),
            (None, Reply::Null | Reply::NullArray) => Err(TransactionFailure::Moved),
            (None, other) => {
                Err(TransactionFailure::Fatal(FollowError::Rejected(unexpected(&other))))
            }
        }
    }

    fn has_database(&mut self, db: u64) -> Result<bool, TransactionFailure> {
        if let Some(known) = self.databases.get(&db) {
            return Ok(*known);
        }
        let reply = ask(&mut self.client, &[b"SELECT", db.to_string().as_bytes()]);
        let is_there = !matches!(reply.map_err(TransactionFailure::Broken)?, Reply::Error(_));
        self.databases.insert(db, is_there);
        Ok(is_there)
    }

    /// Returns the name of the checkpoint's key.
    pub(crate) fn key(&self) -> String {
        String::from_utf8_lossy(&self.key).into_owned()
    }

    /// Returns the checkpoints of all sources, with the names of their keys.
    pub(crate) fn checkpoints(&mut self) -> Result<Vec<(Vec<u8>, Checkpoint)>, FollowError> {
        call(&mut self.client, &[b"SELECT", b"0"])?;
        let mut found = Vec::new();
        for key in scan_all(&mut self.client, format!("{CHECKPOINT_PREFIX}*").as_bytes())? {
            if let StoredCheckpoint::Current(checkpoint) = checkpoint::read(&mut self.client, &key)?
            {
                found.push((key, checkpoint));
            }
        }
        Ok(found)
    }

    /// Whether the same external writer has also copied another selection of keys.
    pub(crate) fn has_other_copy(&mut self, external_id: u32) -> Result<bool, FollowError> {
        let checkpoints = self.checkpoints()?;
        Ok(checkpoints
            .iter()
            .any(|(key, checkpoint)| *key != self.key && checkpoint.external_id == external_id))
    }

    /// Continues from the checkpoint in another key, which is renamed.
    pub(crate) fn take_over(
        &mut self,
        key: &[u8],
        checkpoint: Checkpoint,
    ) -> Result<(), FollowError> {
        call(&mut self.client, &[b"RENAME", key, &self.key])?;
        self.stored = StoredCheckpoint::Current(checkpoint);
        Ok(())
    }

    /// Whether the server has no keys at all.
    pub(crate) fn is_empty(&mut self) -> Result<bool, FollowError> {
        Ok(databases(&mut self.client)?.is_empty())
    }
}

/// Connects to a server, and waits while it is loading its data.
fn connect_loaded(login: &Login) -> Result<Client, RemoteError> {
    let mut has_reported = false;
    loop {
        match remote::connect(login) {
            Err(error @ RemoteError::Loading(_)) => {
                if !std::mem::replace(&mut has_reported, true) {
                    eprintln!("{error}");
                }
                thread::sleep(RETRY);
            }
            connected => return connected,
        }
    }
}

fn failure(text: &[u8], login: &Login) -> TransactionFailure {
    let shown = String::from_utf8_lossy(text).into_owned();
    match (ErrorCode::of(text), KnownError::of(text)) {
        (Some(ErrorCode::OutcomeUnknown), _) => {
            TransactionFailure::Broken(RemoteError::Refused(shown))
        }
        (Some(ErrorCode::TryAgain | ErrorCode::Busy), _) => TransactionFailure::Refused(shown),
        _ if is_lasting(text) => TransactionFailure::Refused(shown),
        (_, Some(KnownError::CrossSlot)) => {
            TransactionFailure::Fatal(FollowError::Divided(login.target.clone()))
        }
        (_, Some(KnownError::UnknownCommand))
            if shown.to_lowercase().contains("command 'guest'") =>
        {
            TransactionFailure::Fatal(FollowError::OldTarget)
        }
        _ => TransactionFailure::Fatal(FollowError::Rejected(RemoteError::Refused(shown))),
    }
}
