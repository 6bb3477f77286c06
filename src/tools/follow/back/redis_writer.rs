//! Writes whole keys to Redis or Valkey by commands that any provider allows.
//!
//! RESTORE replaces a key at once. Where it is refused, a transaction deletes the key and creates
//! it again.

use super::key_reader::WholeKey;
use crate::cli::{Login, Target};
use crate::follow::error::MigrateError;
use crate::follow::left_out::LeftOut;
use crate::remote::{self, Link, RemoteError, is_lasting, longest_argument};
use crate::transfer::MEMBERS;
use crate::transfer::pipeline;
use crate::transfer::stream_commands;
use headcount_client::{Client, Reply};
use headcount_rdb::{Element, Value, read_payload, write_plain_payload};
use headcount_resp::{ErrorCode, Protocol, ReplyWriter};

/// Size from which collected commands are sent.
const REQUEST_BYTES: usize = 4 << 20;

/// Which collections can have deadlines for their members.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MemberDeadlines {
    /// Since Redis 7.4 and Valkey 9.
    pub hashes: bool,
    /// Since Redis 8.12.
    pub sets: bool,
}

/// The commands for deadlines of members.
#[derive(Clone, Copy)]
pub struct Form {
    pub ask: &'static [u8],
    set: &'static [u8],
    pub word: &'static [u8],
}

const OF_FIELDS: Form = Form { ask: b"HPEXPIRETIME", set: b"HPEXPIREAT", word: b"FIELDS" };
const OF_MEMBERS: Form = Form { ask: b"SPEXPIRETIME", set: b"SPEXPIREAT", word: b"MEMBERS" };

impl MemberDeadlines {
    /// Returns the commands for a type, or `None` if its members have no deadlines.
    pub fn of(self, kind: &str) -> Option<Form> {
        match kind {
            "hash" => self.hashes.then_some(OF_FIELDS),
            "set" => self.sets.then_some(OF_MEMBERS),
            _ => None,
        }
    }
}

pub struct RedisWriter {
    pub link: Client,
    pub deadlines: MemberDeadlines,
    pub target: Target,
    /// Whether the server accepts RESTORE.
    restores: bool,
    argument_bytes_max: usize,
    request: Vec<u8>,
    /// What the collected commands concern.
    collected: Vec<Collected>,
    /// Number of keys that were written or deleted.
    pub written: u64,
    /// Keys that RESTORE has not written, and that are to be written again.
    pub again: Vec<Vec<u8>>,
    /// What the server has refused.
    pub left_out: LeftOut,
}

struct Collected {
    name: Vec<u8>,
    is_restore: bool,
}

impl RedisWriter {
    pub fn connect(login: &Login, left_out: LeftOut) -> Result<RedisWriter, MigrateError> {
        let mut link = remote::connect(login).map_err(MigrateError::Source)?;
        let mut knows = |form: Form| {
            let asked = remote::ask(&mut link, &[form.ask, b"headcount:", form.word, b"1", b"a"]);
            asked.map(|reply| !matches!(reply, Reply::Error(_)))
        };
        let deadlines = MemberDeadlines { hashes: knows(OF_FIELDS)?, sets: knows(OF_MEMBERS)? };
        Ok(RedisWriter {
            deadlines,
            target: login.target.clone(),
            restores: true,
            argument_bytes_max: longest_argument(&mut link)?,
            link,
            request: Vec::new(),
            collected: Vec::new(),
            written: 0,
            again: Vec::new(),
            left_out,
        })
    }

    /// Replaces a key of the selected database. Returns the size of what is sent.
    pub fn put(&mut self, name: &[u8], key: &WholeKey) -> Result<usize, MigrateError> {
        let before = self.request.len();
        let Some(value) = key.value() else { return Ok(0) };
        let deadline = key.deadline_ms.unwrap_or_default().to_string();
        let payload = self.restores.then(|| write_plain_payload(&value));
        match payload.filter(|payload| payload.len() <= self.argument_bytes_max) {
            Some(payload) => {
                let words =
                    [b"RESTORE", name, deadline.as_bytes(), &payload, b"REPLACE", b"ABSTTL"];
                self.command(name, &words);
            }
            None => {
                self.command(name, &[b"MULTI"]);
                self.command(name, &[b"DEL", name]);
                self.write_anew(name, &value);
                if key.deadline_ms.is_some() {
                    self.command(name, &[b"PEXPIREAT", name, deadline.as_bytes()]);
                }
                self.command(name, &[b"EXEC"]);
            }
        }
        for (at_ms, members) in key.ends.iter() {
            let Some(form) = self.deadlines.of(&key.kind) else { break };
            for members in members.chunks(MEMBERS) {
                let (at_ms, count) = (at_ms.to_string(), members.len().to_string());
                let mut words: Vec<&[u8]> =
                    vec![form.set, name, at_ms.as_bytes(), form.word, count.as_bytes()];
                words.extend(members.iter().map(Vec::as_slice));
                self.command(name, &words);
            }
        }
        self.written += 1;
        let bytes = self.request.len() - before;
        if self.request.len() >= REQUEST_BYTES {
            self.flush()?;
        }
        Ok(bytes)
    }

    fn write_anew(&mut self, name: &[u8], value: &Value<'_>) {
        let (command, items, size): (&[u8], Vec<&[u8]>, usize) = match value {
            Value::Text(text) => return self.command(name, &[b"SET", name, text]),
            Value::List(items) => (b"RPUSH", items.clone(), 1),
            Value::Set(items) => (b"SADD", items.clone(), 1),
            Value::Hash(items) => (b"HSET", items.clone(), 2),
            Value::TimedHash(fields) => {
                (b"HSET", fields.iter().flat_map(|(name, text, _)| [*name, *text]).collect(), 2)
            }
            Value::Scored(pairs) => {
                for pairs in pairs.chunks(MEMBERS) {
                    let scores: Vec<String> =
                        pairs.iter().map(|(_, score)| score.to_string()).collect();
                    let mut words: Vec<&[u8]> = vec![b"ZADD", name];
                    for ((member, _), score) in pairs.iter().zip(&scores) {
                        words.extend([score.as_bytes(), member]);
                    }
                    self.command(name, &words);
                }
                return;
            }
            Value::Stream(_) | Value::EncodedStream(_) => return self.write_stream(name, value),
        };
        for items in items.chunks(MEMBERS * size) {
            self.command(name, &[&[command, name], items].concat());
        }
    }

    fn write_stream(&mut self, name: &[u8], value: &Value<'_>) {
        let payload = write_plain_payload(value);
        let Some((_, mut reader)) = read_payload(&payload) else { return };
        let mut exists = false;
        while let Ok(Some(Element::Stream(element))) = reader.next_element() {
            for command in stream_commands(element, exists) {
                let mut words: Vec<&[u8]> = command.name.split(' ').map(str::as_bytes).collect();
                words.push(name);
                words.extend(command.args.iter().map(|arg| &**arg));
                self.command(name, &words);
                exists = true;
            }
        }
    }

    /// Deletes keys of the selected database, except those of types that Headcount lacks, which it
    /// has never had.
    pub fn delete(&mut self, names: &[Vec<u8>]) -> Result<(), MigrateError> {
        let names = self.deletable(names)?;
        self.unlink(&names)
    }

    /// Deletes keys of the selected database.
    pub fn unlink(&mut self, names: &[Vec<u8>]) -> Result<(), MigrateError> {
        for name in names {
            self.command(name, &[b"UNLINK", name]);
            self.written += 1;
        }
        self.flush()
    }

    /// Returns those keys of the selected database that exist and are of a type that Headcount has.
    pub fn deletable(&mut self, names: &[Vec<u8>]) -> Result<Vec<Vec<u8>>, MigrateError> {
        self.flush()?;
        let ask: Vec<Vec<&[u8]>> = names.iter().map(|name| vec![&b"TYPE"[..], name]).collect();
        let kinds = pipeline(&mut self.link, &ask)?;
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
    pub fn select(&mut self, db: u64) -> Result<bool, MigrateError> {
        self.flush()?;
        let is_there = remote::select(&mut self.link, db)?;
        if !is_there {
            self.refuse(&format!("it has no database {db}"));
        }
        Ok(is_there)
    }

    /// Loads a function library.
    pub fn load_library(&mut self, code: &[u8]) -> Result<(), MigrateError> {
        self.flush()?;
        if let Reply::Error(text) =
            remote::ask(&mut self.link, &[b"FUNCTION", b"LOAD", b"REPLACE", code])?
        {
            self.refuse(&format!("function library: {}", String::from_utf8_lossy(&text)));
        }
        Ok(())
    }

    /// Sends the collected commands, and waits for the replies.
    pub fn flush(&mut self) -> Result<(), MigrateError> {
        if self.request.is_empty() {
            return Ok(());
        }
        let request = std::mem::take(&mut self.request);
        self.link.send_raw(&request).map_err(RemoteError::Broken)?;
        for command in std::mem::take(&mut self.collected) {
            let reply = Link::receive(&mut self.link).map_err(RemoteError::Broken)?;
            // The reply of EXEC contains those of the commands before.
            let replies = if let Reply::Array(replies) = reply { replies } else { vec![reply] };
            for reply in replies {
                if let Reply::Error(text) = reply {
                    self.heed(&command, &text)?;
                }
            }
        }
        Ok(())
    }

    fn heed(&mut self, command: &Collected, text: &[u8]) -> Result<(), MigrateError> {
        let reason = String::from_utf8_lossy(text).trim_end_matches('.').to_owned();
        if is_lasting(text) || ErrorCode::Moved.matches(text) {
            return Err(MigrateError::NotWritten { server: self.target.clone(), reason });
        }
        if command.is_restore {
            // The provider does not allow it, or the server is too old for the payload.
            self.restores = false;
            self.written -= 1;
            self.again.push(command.name.clone());
        } else {
            self.refuse(&format!("{}: {reason}", remote::shown(&command.name)));
        }
        Ok(())
    }

    /// Counts what the server has refused, and shows each thing once.
    pub fn refuse(&mut self, what: &str) {
        if self.left_out.count(what) {
            eprintln!("Not copied to {}: {what}", self.target);
        }
    }

    fn command(&mut self, name: &[u8], words: &[&[u8]]) {
        ReplyWriter::new(&mut self.request, Protocol::Resp2).request(words);
        let is_restore = words.first() == Some(&&b"RESTORE"[..]);
        self.collected.push(Collected { name: name.to_vec(), is_restore });
    }
}
