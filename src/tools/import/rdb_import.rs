//! Writes the keys of an RDB file to a server.

use super::capabilities::Abilities;
use super::error::ImportError;
use super::files::FileSource;
use super::key_writer::Writer;
use super::summary::Summary;
use crate::cli::KeyMap;
use crate::remote::Progress;
use crate::transfer::stream_commands;
use headcount_node::clock::unix_ms;
use headcount_rdb::{Element, Entry, Key, Reader};
use std::path::Path;

const TOO_LONG: &str = "a part of it is longer than the server's proto-max-bulk-len";

/// An import of the keys of one RDB file.
pub struct KeyImport<'a, 'l> {
    file: &'a Path,
    reader: &'a mut Reader<FileSource>,
    writer: &'a mut Writer<'l>,
    progress: &'a mut Progress,
    abilities: Abilities,
    /// Whether keys are also written if their deadline has passed.
    pub keeps_expired: bool,
    /// The keys that are copied in the end. Others are not reported if their type is missing.
    pub selection: KeyMap,
    /// Whether the server has the current database.
    has_database: bool,
    /// The last key, if it was written.
    written: Option<Key>,
}

impl<'a, 'l> KeyImport<'a, 'l> {
    /// Creates an import and queries the capabilities of the server.
    pub fn new(
        (file, reader): (&'a Path, &'a mut Reader<FileSource>),
        writer: &'a mut Writer<'l>,
        progress: &'a mut Progress,
    ) -> Result<KeyImport<'a, 'l>, ImportError> {
        Ok(KeyImport {
            file,
            reader,
            abilities: writer.abilities()?,
            writer,
            progress,
            keeps_expired: false,
            selection: KeyMap::default(),
            has_database: false,
            written: None,
        })
    }

    /// Writes all keys and waits until the server has confirmed them. If the file is damaged, the
    /// keys before the damage are imported.
    pub fn run(&mut self) -> Result<(), ImportError> {
        match self.entries() {
            Err(error) if error.is_of_file() => self.writer.finish().and(Err(error)),
            Err(error) => Err(error),
            Ok(()) => self.writer.finish(),
        }
    }

    fn entries(&mut self) -> Result<(), ImportError> {
        self.select(0)?;
        loop {
            let entry = self.reader.next_entry();
            match entry.map_err(|error| ImportError::file(self.file, error))? {
                None => return Ok(()),
                Some(Entry::Database(index)) => self.select(index)?,
                Some(Entry::Key(key)) => {
                    let is_written = self.writer.takes(&key.name) && self.key(&key)?;
                    self.written = is_written.then_some(key);
                }
                Some(Entry::MemberDeadline { member, deadline_ms }) => {
                    if let Some(key) = &self.written {
                        self.writer.member_deadline(key, &member, deadline_ms)?;
                    }
                }
                Some(Entry::Library(code)) => self.writer.library(&code)?,
                Some(Entry::ModuleData(name)) => {
                    self.summary().skip(format!("data of module type {name}"));
                }
            }
            self.show_progress();
        }
    }

    fn select(&mut self, index: u64) -> Result<(), ImportError> {
        self.has_database = self.writer.select(index)?;
        Ok(())
    }

    /// Writes a key unless it has to be skipped, and returns whether it was written.
    fn key(&mut self, key: &Key) -> Result<bool, ImportError> {
        let is_past = |deadline_ms| deadline_ms <= unix_ms().cast_signed();
        if !self.keeps_expired && key.deadline_ms.is_some_and(is_past) {
            self.summary().expired += 1;
        } else if !self.abilities.take(key.kind) {
            if self.selection.takes(&key.name) {
                self.summary().skip_key(key.kind);
            }
        } else if !self.has_database {
            self.summary().refuse(&key.name, "the server has no such database");
        } else if key.name.len() > self.abilities.argument_bytes_max {
            self.summary().refuse(&key.name, TOO_LONG);
        } else {
            return self.write(key);
        }
        Ok(false)
    }

    fn write(&mut self, key: &Key) -> Result<bool, ImportError> {
        let mut is_whole = true;
        self.writer.begin();
        loop {
            match self.reader.next_element() {
                Ok(Some(element)) if longest(element) > self.abilities.argument_bytes_max => {
                    is_whole = false;
                }
                Ok(Some(element)) => self.writer.element(key, element)?,
                Ok(None) => break,
                Err(error) => {
                    self.summary().refuse(&key.name, "the file is damaged within it");
                    return Err(ImportError::file(self.file, error));
                }
            }
            self.show_progress();
        }
        let is_begun = self.writer.end(key)?;
        if !is_whole {
            self.summary().refuse(&key.name, TOO_LONG);
        } else if !is_begun {
            // Redis does not allow empty collections either and drops them when it loads a file.
            self.summary().skip(format!("empty {}", key.kind));
        }
        Ok(is_begun)
    }

    fn summary(&mut self) -> &mut Summary {
        self.writer.summary()
    }

    fn show_progress(&mut self) {
        let keys = self.writer.summary().keys();
        self.progress.show(self.reader.offset(), keys);
    }
}

/// Returns the length of the longest command argument that an element needs.
fn longest(element: Element<'_>) -> usize {
    match element {
        Element::Text(one) | Element::Member { member: one, .. } => one.len(),
        Element::Scored { member, .. } => member.len(),
        Element::Field { name, value, .. } => name.len().max(value.len()),
        Element::Stream(element) => {
            let commands = stream_commands(element, true);
            let args = commands.iter().flat_map(|command| &command.args);
            args.map(|arg| arg.len()).max().unwrap_or_default()
        }
    }
}
