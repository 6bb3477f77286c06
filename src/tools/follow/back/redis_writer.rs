//! Writes whole keys to Redis or Valkey by commands that any provider allows.
//!
//! RESTORE replaces a key at once. Where it is refused, a transaction deletes the key and creates
//! it again.

use crate::cli::{MigrateOptions, ServerAddress};
use crate::follow::error::FollowError;
use crate::follow::left_out::LeftOut;
use crate::remote::{self, CommandBatch, ask_each, is_lasting, longest_argument};
use crate::transfer::{ExpiryCommands, MEMBERS_MAX, ValueEncoder};
use headcount_client::{Client, Reply};
use headcount_rdb::write_payload;
use headcount_resp::ErrorCode;
use headcount_store::Value;
use std::collections::BTreeMap;

/// Size from which collected commands are sent.
const REQUEST_BYTES: usize = 4 << 20;

/// Which members the server can expire.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct MemberExpiry {
    hashes: bool,
    sets: bool,
}

impl MemberExpiry {
    /// Returns the commands for the members of a value, or `None` if the server cannot expire them.
    fn commands_for(self, value: &Value) -> Option<ExpiryCommands> {
        match value {
            Value::Hash(_) => self.hashes.then_some(ExpiryCommands::HASH),
            Value::Set(_) => self.sets.then_some(ExpiryCommands::SET),
            _ => None,
        }
    }
}

pub(crate) struct RedisWriter {
    pub(crate) client: Client,
    expiry: MemberExpiry,
    /// Whether members are written without their deadlines if the server cannot expire them.
    accepts_loss: bool,
    pub(crate) target: ServerAddress,
    /// Whether the server accepts RESTORE.
    restores: bool,
    argument_bytes_max: usize,
    /// The commands that have not been sent yet, each with the name of its key.
    batch: CommandBatch<Vec<u8>>,
    /// Number of keys that were written or deleted.
    pub(crate) written: u64,
    /// Keys that RESTORE has not written, and that are to be written again.
    pub(crate) again: Vec<Vec<u8>>,
    /// What the server has refused.
    pub(crate) left_out: LeftOut,
}

impl RedisWriter {
    pub(crate) fn connect(
        options: &MigrateOptions,
        left_out: LeftOut,
    ) -> Result<RedisWriter, FollowError> {
        let login = &options.source;
        let mut client = remote::connect_redis(login)?;
        let mut knows = |commands: ExpiryCommands| {
            let probe = commands.get([b"a".to_vec()].into_iter());
            let reply = remote::ask(&mut client, &probe.words(b"headcount:"));
            reply.map(|reply| !matches!(reply, Reply::Error(_)))
        };
        Ok(RedisWriter {
            expiry: MemberExpiry {
                hashes: knows(ExpiryCommands::HASH)?,
                sets: knows(ExpiryCommands::SET)?,
            },
            target: login.target.clone(),
            accepts_loss: options.accept_loss,
            restores: true,
            argument_bytes_max: longest_argument(&mut client)?,
            client,
            batch: CommandBatch::default(),
            written: 0,
            again: Vec::new(),
            left_out,
        })
    }

    /// Replaces a key of the selected database. Returns the size of what is sent.
    pub(crate) fn put(
        &mut self,
        name: &[u8],
        value: &Value,
        expires_at_ms: Option<u64>,
    ) -> Result<usize, FollowError> {
        let before = self.batch.bytes().len();
        let Some(kind) = value.rdb_kind() else { return Ok(0) };
        let expiry_commands = self.expiry.commands_for(value);
        let is_lossy = expiry_commands.is_none()
            && value.rdb_elements().any(|member| member.deadline_ms().is_some());
        if is_lossy && !self.accepts_loss {
            let (server, key) = (self.target.clone(), remote::shown(name));
            return Err(FollowError::MemberDeadlines { server, key });
        }
        let mut push = |words: &[&[u8]]| self.batch.push(name.to_vec(), words);
        let deadline = expires_at_ms.unwrap_or_default().to_string();
        let payload = self.restores.then(|| write_payload(kind, value.rdb_elements(), None));
        if let Some(payload) = payload.filter(|payload| payload.len() <= self.argument_bytes_max) {
            push(&[b"RESTORE", name, deadline.as_bytes(), &payload, b"REPLACE", b"ABSTTL"]);
        } else {
            push(&[b"MULTI"]);
            push(&[b"DEL", name]);
            let mut encoder = ValueEncoder::new(kind);
            let commands = value.rdb_elements().flat_map(|it| encoder.push(it).commands);
            commands.for_each(|command| push(&command.words(name)));
            encoder.flush().commands.iter().for_each(|command| push(&command.words(name)));
            if expires_at_ms.is_some() {
                push(&[b"PEXPIREAT", name, deadline.as_bytes()]);
            }
            push(&[b"EXEC"]);
        }
        if let Some(commands) = expiry_commands {
            let mut expiring = BTreeMap::<i64, Vec<Vec<u8>>>::new();
            for (member, at_ms) in
                value.rdb_elements().filter_map(|it| Some((it, it.deadline_ms()?)))
            {
                expiring.entry(at_ms).or_default().push(member.name().to_vec());
            }
            for (at_ms, members) in expiring {
                members
                    .chunks(MEMBERS_MAX)
                    .for_each(|it| push(&commands.set(at_ms, it).words(name)));
            }
        }
        self.written += 1;
        let bytes = self.batch.bytes().len();
        if bytes >= REQUEST_BYTES {
            self.flush()?;
        }
        Ok(bytes - before)
    }

    /// Deletes keys of the selected database, except those of types that Headcount lacks, which it
    /// has never had.
    pub(crate) fn delete(&mut self, names: &[Vec<u8>]) -> Result<(), FollowError> {
        let names = self.deletable(names)?;
        self.unlink(&names)
    }

    /// Deletes keys of the selected database.
    pub(crate) fn unlink(&mut self, names: &[Vec<u8>]) -> Result<(), FollowError> {
        for name in names {
            self.batch.push(name.clone(), &[b"UNLINK", name]);
            self.written += 1;
        }
        self.flush()
    }

    /// Returns those keys of the selected database that exist and are of a type that Headcount has.
    pub(crate) fn deletable(&mut self, names: &[Vec<u8>]) -> Result<Vec<Vec<u8>>, FollowError> {
        self.flush()?;
        let kinds = ask_each(&mut self.client, b"TYPE", names)?;
        let is_known = |kind: &Reply| match kind {
            Reply::Simple(kind) => {
                matches!(&kind[..], b"string" | b"list" | b"set" | b"hash" | b"zset" | b"stream")
            }
            _ => false,
        };
        let known = names.iter().zip(kinds).filter(|(_, kind)| is_known(kind));
        Ok(known.map(|(name, _)| name.clone()).collect())
    }

    /// Selects a database. Returns `false` if the server has no such database.
    pub(crate) fn select(&mut self, db: u64) -> Result<bool, FollowError> {
        self.flush()?;
        let is_there = remote::select(&mut self.client, db)?;
        if !is_there {
            self.refuse(&format!("it has no database {db}"));
        }
        Ok(is_there)
    }

    pub(crate) fn load_library(&mut self, code: &[u8]) -> Result<(), FollowError> {
        self.flush()?;
        if let Reply::Error(text) =
            remote::ask(&mut self.client, &[b"FUNCTION", b"LOAD", b"REPLACE", code])?
        {
            self.refuse(&format!("function library: {}", String::from_utf8_lossy(&text)));
        }
        Ok(())
    }

    /// Sends the collected commands, and waits for the replies.
    pub(crate) fn flush(&mut self) -> Result<(), FollowError> {
        let batch = std::mem::take(&mut self.batch);
        for ((name, words), reply) in batch.iter().zip(batch.run(&mut self.client)?) {
            // The reply of EXEC contains those of the commands before.
            let replies = if let Reply::Array(replies) = reply { replies } else { vec![reply] };
            for reply in replies {
                if let Reply::Error(text) = reply {
                    self.handle_error(name, words.at(0), &text)?;
                }
            }
        }
        Ok(())
    }

    fn handle_error(
        &mut self,
        name: &[u8],
        command: &[u8],
        text: &[u8],
    ) -> Result<(), FollowError> {
        let reason = String::from_utf8_lossy(text).trim_end_matches('.').to_owned();
        if is_lasting(text) || ErrorCode::Moved.matches(text) {
            return Err(FollowError::NotWritten { server: self.target.clone(), reason });
        }
        if command == b"RESTORE" {
            // The provider does not allow it, or the server is too old for the payload.
            self.restores = false;
            self.written -= 1;
            self.again.push(name.to_vec());
        } else {
            self.refuse(&format!("{}: {reason}", remote::shown(name)));
        }
        Ok(())
    }

    /// Counts a limit as left out, unless the user has accepted that loss.
    pub(crate) fn leave_out_limit(&mut self) {
        if !self.accepts_loss {
            self.refuse("a limit, which Redis does not have. --accept-loss allows that");
        }
    }

    /// Counts what the server has refused, and shows each thing once.
    pub(crate) fn refuse(&mut self, what: &str) {
        if self.left_out.count(what) {
            eprintln!("Not copied to {}: {what}", self.target);
        }
    }
}
