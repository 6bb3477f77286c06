//! Converts keys and their elements into commands.

use super::Settings;
use super::capabilities::{self, Abilities};
use super::error::ImportError;
use super::key_sender::Pipeline;
use super::summary::Summary;
use crate::cli::KeyMap;
use crate::remote::Link;
use crate::transfer::{reference_command, return_command, stream_commands};
use headcount_client::Reply;
use headcount_rdb::{Element, Key, Kind, StreamElement};
use headcount_resp::{KnownError, Protocol, ReplyWriter};

/// Number of elements at which a command for a large collection is sent. `PIECE_BYTES` is the same
/// limit in bytes.
const PIECE_ELEMENTS: usize = 512;
const PIECE_BYTES: usize = 64 * 1024;

/// Writes keys one after the other.
///
/// An existing key is replaced, so repeating an import has no further effect. A string is written
/// with its deadline by a single SET. A collection is deleted, created with its first elements,
/// given its deadline, and then filled. All commands up to the deadline are sent together, so that
/// an interrupted import cannot leave a key without its deadline.
pub struct Writer<'l> {
    pipeline: Pipeline<'l>,
    map: KeyMap,
    keep_existing: bool,
    /// Encoded arguments for the next command of the current collection.
    piece: Vec<u8>,
    arguments: usize,
    elements: usize,
    /// Deadlines, as Unix times in milliseconds, and names of the members or fields in `piece`.
    ends: Vec<(i64, Vec<u8>)>,
    is_begun: bool,
}

impl Writer<'_> {
    pub fn new<'l>(link: &'l mut dyn Link, settings: &Settings) -> Writer<'l> {
        Writer {
            pipeline: Pipeline::new(link, settings.keep_existing),
            map: settings.map.clone(),
            keep_existing: settings.keep_existing,
            piece: Vec::new(),
            arguments: 0,
            elements: 0,
            ends: Vec::new(),
            is_begun: false,
        }
    }

    pub fn summary(&mut self) -> &mut Summary {
        &mut self.pipeline.summary
    }

    pub fn into_summary(self) -> Summary {
        self.pipeline.summary
    }

    /// Queries the capabilities of the server.
    pub fn abilities(&mut self) -> Result<Abilities, ImportError> {
        Ok(capabilities::abilities(self.pipeline.link())?)
    }

    /// Whether the key has to be written.
    pub fn takes(&self, name: &[u8]) -> bool {
        self.map.takes(name)
    }

    /// Selects the source's database for all further keys. Returns `false` if the server does not
    /// have the one to which it is mapped.
    pub fn select(&mut self, database: u64) -> Result<bool, ImportError> {
        let database = self.map.database(database);
        let reply = self.pipeline.call(&[b"SELECT", database.to_string().as_bytes()])?;
        Ok(!matches!(reply, Reply::Error(_)))
    }

    pub fn begin(&mut self) {
        self.clear_piece();
        self.ends.clear();
        self.is_begun = false;
    }

    pub fn element(&mut self, key: &Key, element: Element<'_>) -> Result<(), ImportError> {
        // A full piece is written only when another element follows, because the last command of a
        // key has to be marked as such.
        if self.elements >= PIECE_ELEMENTS || self.piece.len() >= PIECE_BYTES {
            self.write_piece(key, adder(key.kind))?;
        }
        match element {
            Element::Text(text) => return self.string(key, text),
            Element::Stream(element) => return self.stream(key, element),
            Element::Member { member, deadline_ms } => {
                self.argument(member);
                self.ends.extend(deadline_ms.map(|at_ms| (at_ms, member.to_vec())));
            }
            Element::Field { name, value, deadline_ms } => {
                self.argument(name);
                self.argument(value);
                self.ends.extend(deadline_ms.map(|at_ms| (at_ms, name.to_vec())));
            }
            Element::Scored { member, score } => {
                // The exponent format gives the shortest digits that parse to the same number.
                self.argument(format!("{score:e}").as_bytes());
                self.argument(member);
            }
        }
        self.elements += 1;
        Ok(())
    }

    /// Completes the key. Returns `false` if it had no elements.
    pub fn end(&mut self, key: &Key) -> Result<bool, ImportError> {
        if self.elements > 0 {
            self.write_piece(key, adder(key.kind))?;
        }
        if self.is_begun {
            self.pipeline.mark_last();
        }
        Ok(self.is_begun)
    }

    /// Sets the deadline of a member of the last key.
    pub fn member_deadline(
        &mut self,
        key: &Key,
        member: &[u8],
        deadline_ms: i64,
    ) -> Result<(), ImportError> {
        self.pipeline.make_room()?;
        self.expire(key, member, deadline_ms);
        Ok(())
    }

    /// Loads a function library.
    pub fn library(&mut self, code: &[u8]) -> Result<(), ImportError> {
        let load: [&[u8]; 3] = [b"FUNCTION", b"LOAD", b"REPLACE"];
        let words = if self.keep_existing { &load[..2] } else { &load[..] };
        let reply = self.pipeline.call(&[words, &[code]].concat())?;
        let summary = self.summary();
        match reply {
            Reply::Error(text) if KnownError::UnknownCommand.matches(&text) => {
                summary.skip("function library".to_owned());
            }
            Reply::Error(text) if KnownError::AlreadyExists.matches(&text) => {
                summary.kept_libraries += 1
            }
            Reply::Error(text) => {
                let name = code.split(|byte| *byte == b'\n').next().unwrap_or_default();
                summary.refuse(name, &String::from_utf8_lossy(&text));
            }
            _ => summary.libraries += 1,
        }
        Ok(())
    }

    /// Sends all remaining commands and waits for their replies.
    pub fn finish(&mut self) -> Result<(), ImportError> {
        self.pipeline.finish()
    }

    fn string(&mut self, key: &Key, text: &[u8]) -> Result<(), ImportError> {
        self.pipeline.make_room()?;
        self.is_begun = true;
        if key.deadline_ms.is_none() && !self.keep_existing {
            self.pipeline.add_string(&self.map.name(&key.name), text);
            return Ok(());
        }
        self.argument(text);
        if let Some(deadline_ms) = key.deadline_ms {
            self.argument(b"PXAT");
            self.argument(deadline_ms.to_string().as_bytes());
        }
        if self.keep_existing {
            self.argument(b"NX");
        }
        self.pipeline.add(key.kind, "SET", &self.map.name(&key.name), self.arguments, &self.piece);
        self.pipeline.mark_first();
        self.clear_piece();
        Ok(())
    }

    fn stream(&mut self, key: &Key, element: StreamElement<'_>) -> Result<(), ImportError> {
        let commands = match return_command(element) {
            Some(command) => vec![command],
            None => stream_commands(element, self.is_begun),
        };
        for command in commands {
            command.args.iter().for_each(|arg| self.argument(arg));
            self.elements = usize::from(matches!(element, StreamElement::Entry { .. }));
            self.write_piece(key, command.name)?;
        }
        if let Some(command) = reference_command(element, key.deadline_ms) {
            let name = self.map.name(&key.name);
            let mut words = vec![command.name.as_bytes(), &name];
            words.extend(command.args.iter().map(|arg| &**arg));
            self.pipeline.set_fallback(&words);
        }
        Ok(())
    }

    /// Writes the collected arguments by a command for the key.
    fn write_piece(&mut self, key: &Key, command: &str) -> Result<(), ImportError> {
        self.pipeline.make_room()?;
        let is_first = !std::mem::replace(&mut self.is_begun, true);
        if is_first && !self.keep_existing {
            self.pipeline.add(key.kind, "UNLINK", &self.map.name(&key.name), 0, &[]);
            self.pipeline.mark_first();
        }
        self.pipeline.add(
            key.kind,
            command,
            &self.map.name(&key.name),
            self.arguments,
            &self.piece,
        );
        self.pipeline.set_members(self.elements as u64);
        if is_first && self.keep_existing {
            self.pipeline.mark_first();
        }
        self.clear_piece();
        if let Some(deadline_ms) = key.deadline_ms.filter(|_| is_first) {
            self.argument(deadline_ms.to_string().as_bytes());
            self.pipeline.add(
                key.kind,
                "PEXPIREAT",
                &self.map.name(&key.name),
                self.arguments,
                &self.piece,
            );
            self.clear_piece();
        }
        // The deadlines are sent together with the members, so that an interrupted import cannot
        // leave a member without its deadline.
        for (at_ms, name) in std::mem::take(&mut self.ends) {
            self.expire(key, &name, at_ms);
        }
        Ok(())
    }

    /// Adds the command that sets the deadline of a member or field.
    fn expire(&mut self, key: &Key, name: &[u8], at_ms: i64) {
        let at_ms = at_ms.to_string();
        let (command, words) = match key.kind {
            Kind::Hash | Kind::TimedHash => {
                ("HPEXPIREAT", vec![at_ms.as_bytes(), b"FIELDS", b"1", name])
            }
            _ => ("PEXPIREMEMBERAT", vec![name, at_ms.as_bytes()]),
        };
        words.iter().for_each(|word| self.argument(word));
        self.pipeline.add(
            key.kind,
            command,
            &self.map.name(&key.name),
            self.arguments,
            &self.piece,
        );
        self.clear_piece();
    }

    fn argument(&mut self, bytes: &[u8]) {
        ReplyWriter::new(&mut self.piece, Protocol::Resp2).bulk(bytes);
        self.arguments += 1;
    }

    fn clear_piece(&mut self) {
        self.piece.clear();
        self.arguments = 0;
        self.elements = 0;
    }
}

/// Returns the command that adds elements to a collection of this type.
fn adder(kind: Kind) -> &'static str {
    match kind {
        Kind::Hash | Kind::TimedHash => "HSET",
        Kind::SortedSet => "ZADD",
        Kind::List => "RPUSH",
        _ => "SADD",
    }
}
