//! Writes keys to a server, one element at a time.

use super::ImportSettings;
use super::error::ImportError;
use super::key_sender::KeySender;
use super::summary::ImportSummary;
use crate::cli::{ExistingKeys, KeyMap};
use crate::remote::{CommandRunner, libraries, shown};
use crate::transfer::{
    ExpiryCommands, KeyCommand, ValueChunk, ValueEncoder, reference_command, return_command,
};
use headcount_client::Reply;
use headcount_rdb::{Element, Key, Kind};
use headcount_resp::KnownError;

/// Writes keys one after the other.
///
/// If existing keys are replaced, repeating an import has no further effect. A string is written
/// with its deadline by a single SET. A collection is deleted, created with its first elements,
/// given its deadline, and then filled. Deadlines are sent together with what they belong to, so
/// that an interrupted import cannot leave a key or a member without its deadline.
pub(crate) struct KeyWriter<'l> {
    pub(crate) sender: KeySender<'l>,
    pub(crate) map: KeyMap,
    encoder: ValueEncoder,
    /// Whether the current key has had a command.
    is_begun: bool,
}

impl KeyWriter<'_> {
    pub(crate) fn new<'l>(
        runner: &'l mut dyn CommandRunner,
        settings: &ImportSettings,
    ) -> KeyWriter<'l> {
        KeyWriter {
            sender: KeySender::new(runner, settings),
            map: settings.map.clone(),
            encoder: ValueEncoder::new(Kind::String),
            is_begun: false,
        }
    }

    pub(crate) fn summary(&mut self) -> &mut ImportSummary {
        &mut self.sender.summary
    }

    /// Selects the source's database for all further keys. Returns `false` if the server does not
    /// have the one to which it is mapped.
    pub(crate) fn select(&mut self, database: u64) -> Result<bool, ImportError> {
        let database = self.map.database(database);
        let reply = self.sender.call(&[b"SELECT", database.to_string().as_bytes()])?;
        self.sender.select()?;
        Ok(!matches!(reply, Reply::Error(_)))
    }

    pub(crate) fn begin(&mut self, key: &Key) {
        (self.encoder, self.is_begun) = (ValueEncoder::new(key.kind), false);
    }

    pub(crate) fn element(&mut self, key: &Key, element: Element<'_>) -> Result<(), ImportError> {
        if let Element::Text(string) = element {
            self.is_begun = true;
            return self.sender.add_string(&self.map.name(&key.name), string, key.deadline_ms);
        }
        // The check asks only whether the key exists, for which one element suffices.
        self.is_begun |= self.sender.skips_keys();
        if self.sender.is_check && (self.is_begun || !self.encoder.is_empty()) {
            return Ok(());
        }
        let mut chunk = self.encoder.push(element);
        let Element::Stream(element) = element else { return self.write(key, chunk) };
        if let Some(command) = return_command(element) {
            chunk.commands = vec![command];
        }
        self.write(key, chunk)?;
        if let Some(command) = reference_command(element, key.deadline_ms) {
            self.sender.set_fallback(command);
        }
        Ok(())
    }

    /// Completes the key. Returns `false` if it had no elements.
    pub(crate) fn end(&mut self, key: &Key) -> Result<bool, ImportError> {
        if !self.encoder.is_empty() {
            let chunk = self.encoder.flush();
            self.write(key, chunk)?;
        }
        if self.is_begun && key.kind != Kind::String {
            self.sender.mark_last();
        }
        Ok(self.is_begun)
    }

    /// Sets the deadline of a member of the last key.
    pub(crate) fn member_deadline(
        &mut self,
        key: &Key,
        member: Vec<u8>,
        at_ms: i64,
    ) -> Result<(), ImportError> {
        let commands = expiry_commands(key.kind, at_ms, vec![member]);
        self.write(key, ValueChunk { commands, ..ValueChunk::default() })
    }

    /// Writes a limit from its DUMP payload.
    pub(crate) fn limit(&mut self, key: &Key, payload: &[u8]) -> Result<(), ImportError> {
        self.begin(key);
        let commands = vec![KeyCommand::new("RESTORE", [b"0", payload])];
        self.write(key, ValueChunk { commands, ..ValueChunk::default() })?;
        self.end(key).map(drop)
    }

    /// Counts a library if an import would refuse to replace a `known` one of the same name.
    fn check_library(&mut self, code: &[u8], known: &[Vec<u8>]) {
        let has_name = |known: &Vec<u8>| library_name(known) == library_name(code);
        if self.sender.existing == ExistingKeys::Refuse && known.iter().any(has_name) {
            let summary = self.summary();
            summary.kept_libraries += 1;
            let name = shown(library_name(code).unwrap_or_default());
            summary.first_existing.get_or_insert(format!("the function library {name}"));
        }
    }

    /// Loads a library. One that the server has already, with the same code, counts as loaded.
    pub(crate) fn library(&mut self, code: &[u8]) -> Result<(), ImportError> {
        // If the server does not list its libraries, FUNCTION LOAD finds the clash.
        let known = libraries(self.sender.runner).unwrap_or_default();
        if known.iter().any(|known| known == code) {
            self.summary().libraries += 1;
            return Ok(());
        }
        if self.sender.is_check {
            self.check_library(code, &known);
            return Ok(());
        }
        let load: [&[u8]; 3] = [b"FUNCTION", b"LOAD", b"REPLACE"];
        let words = if self.sender.replaces() { &load[..] } else { &load[..2] };
        let reply = self.sender.call(&[words, &[code]].concat())?;
        let summary = self.summary();
        match reply {
            Reply::Error(text) => match KnownError::of(&text) {
                Some(KnownError::UnknownCommand) => summary.skip("function library".to_owned()),
                Some(KnownError::AlreadyExists) => summary.kept_libraries += 1,
                _ => {
                    let name = code.split(|byte| *byte == b'\n').next().unwrap_or_default();
                    summary.refuse(name, &String::from_utf8_lossy(&text));
                }
            },
            _ => summary.libraries += 1,
        }
        Ok(())
    }

    fn write(&mut self, key: &Key, chunk: ValueChunk) -> Result<(), ImportError> {
        let ValueChunk { mut commands, expiring } = chunk;
        if commands.is_empty() {
            return Ok(());
        }
        let is_first = !std::mem::replace(&mut self.is_begun, true);
        if is_first && let Some(at_ms) = key.deadline_ms {
            commands.insert(1, KeyCommand::new("PEXPIREAT", [at_ms.to_string()]));
        }
        if is_first && self.sender.replaces() {
            commands.insert(0, KeyCommand::new("UNLINK", [""; 0]));
        }
        for (at_ms, members) in expiring {
            commands.extend(expiry_commands(key.kind, at_ms, members));
        }
        self.sender.add(key.kind, &self.map.name(&key.name), &commands, is_first)
    }
}

/// Returns the name in a library's first line, such as `#!lua name=limiter`.
fn library_name(code: &[u8]) -> Option<&[u8]> {
    code.split(u8::is_ascii_whitespace).find_map(|word| word.strip_prefix(b"name="))
}

/// Returns Headcount's commands that give members or fields an expiry time.
fn expiry_commands(kind: Kind, at_ms: i64, members: Vec<Vec<u8>>) -> Vec<KeyCommand> {
    if matches!(kind, Kind::Hash | Kind::TimedHash) {
        return vec![ExpiryCommands::HASH.set(at_ms, &members)];
    }
    let command = |member| KeyCommand::new("PEXPIREMEMBERAT", [member, at_ms.to_string().into()]);
    members.into_iter().map(command).collect()
}
