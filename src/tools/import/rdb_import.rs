//! Writes the keys of an RDB file to a server.

use super::ImportSettings;
use super::capabilities::supported_kinds;
use super::error::ImportError;
use super::files::FileSource;
use super::key_writer::KeyWriter;
use super::summary::ImportSummary;
use crate::cli::KeyMap;
use crate::remote::{CommandRunner, ProgressMeter, config_value, longest_argument};
use crate::transfer::stream_commands;
use headcount_base::derived_key::{Derived, FEED};
use headcount_node::clock::unix_ms;
use headcount_rdb::{Element, Entry, Key, Kind, Reader};
use std::path::Path;

const TOO_LONG: &str = "a part of it is longer than the server's proto-max-bulk-len";
const RECORDS_EVENTS: &str =
    "the server writes such keys itself. To import events, unset events-prefix meanwhile";

/// Where the keys of an RDB file go.
pub(crate) enum RdbDestination<'a> {
    /// The keys go to the user's server.
    Server(&'a ImportSettings),
    /// All keys go to a scratch server, even expired ones, because later commands may renew them.
    /// Only the keys that the map selects are reported if Headcount lacks their type.
    Scratch(&'a KeyMap),
}

/// Writes all keys and waits until the server has confirmed them. If the file is damaged, the keys
/// before the damage are imported.
pub(crate) fn import_rdb(
    file: &Path,
    reader: &mut Reader<FileSource>,
    runner: &mut dyn CommandRunner,
    destination: RdbDestination<'_>,
    progress: &mut ProgressMeter,
) -> (ImportSummary, Result<(), ImportError>) {
    let capabilities = supported_kinds(runner).and_then(|kinds| {
        Ok((kinds, longest_argument(runner)?, config_value(runner, "events-prefix")?))
    });
    let (kinds, argument_bytes_max, events_prefix) = match capabilities {
        Ok(capabilities) => capabilities,
        Err(error) => return (ImportSummary::default(), Err(error.into())),
    };
    let (writer, selection, keeps_expired) = match destination {
        RdbDestination::Server(settings) => {
            (KeyWriter::new(runner, settings), &settings.map, false)
        }
        RdbDestination::Scratch(map) => {
            (KeyWriter::new(runner, &ImportSettings::default()), map, true)
        }
    };
    let mut import = RdbImport {
        file,
        reader,
        writer,
        progress,
        kinds,
        argument_bytes_max,
        records_events: events_prefix.is_some_and(|prefixes| !prefixes.is_empty()),
        keeps_expired,
        selection,
    };
    let result = match import.entries() {
        Err(error) if !error.is_of_file() => Err(error),
        read => import.writer.sender.finish().and(read),
    };
    (import.writer.sender.summary, result)
}

struct RdbImport<'a, 'l> {
    file: &'a Path,
    reader: &'a mut Reader<FileSource>,
    writer: KeyWriter<'l>,
    progress: &'a mut ProgressMeter,
    /// The types that the server supports.
    kinds: Vec<Kind>,
    argument_bytes_max: usize,
    records_events: bool,
    keeps_expired: bool,
    selection: &'a KeyMap,
}

impl RdbImport<'_, '_> {
    fn entries(&mut self) -> Result<(), ImportError> {
        let mut has_database = self.writer.select(0)?;
        // KeyDB and Headcount store the deadlines of members after their key.
        let mut written = None;
        loop {
            let entry = self.reader.next_entry();
            match entry.map_err(|error| ImportError::file(self.file, error))? {
                None => return Ok(()),
                Some(Entry::Database(index)) => has_database = self.writer.select(index)?,
                Some(Entry::Key(key)) => {
                    let is_written = self.admits(&key, has_database) && self.write(&key)?;
                    written = is_written.then_some(key);
                }
                Some(Entry::Limit { key, payload }) => {
                    written = None;
                    if self.admits(&key, has_database) {
                        self.writer.limit(&key, &payload)?;
                    }
                }
                Some(Entry::MemberDeadline { member, deadline_ms }) => {
                    if let Some(key) = &written {
                        self.writer.member_deadline(key, member, deadline_ms)?;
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

    /// Returns whether a key is to be written, and counts it otherwise.
    fn admits(&mut self, key: &Key, has_database: bool) -> bool {
        if !self.writer.map.takes(&key.name) {
            return false;
        }
        let is_past = |deadline_ms| deadline_ms <= unix_ms().cast_signed();
        if !self.keeps_expired && key.deadline_ms.is_some_and(is_past) {
            self.summary().expired += 1;
        } else if !self.kinds.contains(&key.kind) {
            if self.selection.takes(&key.name) {
                self.summary().skip_key(key.kind);
            }
        } else if !has_database {
            self.summary().refuse(&key.name, "the server has no such database");
        } else if key.name.len() > self.argument_bytes_max {
            self.summary().refuse(&key.name, TOO_LONG);
        } else if self.records_events && holds_events(&self.writer.map.name(&key.name)) {
            self.summary().refuse(&key.name, RECORDS_EVENTS);
        } else {
            return true;
        }
        false
    }

    /// Writes a key, and returns whether it had any elements.
    fn write(&mut self, key: &Key) -> Result<bool, ImportError> {
        let mut is_whole = true;
        self.writer.begin(key);
        loop {
            match self.reader.next_element() {
                Ok(Some(element)) if longest(element) > self.argument_bytes_max => {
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
            self.summary().ignore(format!("empty {}", key.kind));
        }
        Ok(is_begun)
    }

    fn summary(&mut self) -> &mut ImportSummary {
        self.writer.summary()
    }

    fn show_progress(&mut self) {
        self.progress.show(self.reader.offset(), || self.writer.summary().keys());
    }
}

fn holds_events(name: &[u8]) -> bool {
    name.starts_with(FEED) || Derived::parse(name).is_some_and(|(kind, _)| kind != Derived::History)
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
