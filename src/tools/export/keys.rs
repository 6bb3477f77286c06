//! Turns the values of keys into the entries of an RDB file, and counts what Redis would lose.

use super::rdb_writer::{RdbVersion, RdbWriter};
use crate::transfer::is_checkpoint;
use headcount_base::UnixMs;
use headcount_rdb::{Element, Kind, write_key, write_limit, write_member_deadline};
use headcount_replication::Payload;
use headcount_store::{ExportedValue, Kind as StoredKind, Value};
use std::io::Write;

/// What the file has only in information fields, which `headcount import` reads and Redis ignores.
#[derive(Default)]
pub(super) struct Ignored {
    /// Number of members of sets and sorted sets that have a deadline.
    pub(super) member_deadlines: u64,
    pub(super) field_deadlines: u64,
    pub(super) limits: u64,
}

pub(super) struct Export<W> {
    pub(super) writer: RdbWriter<W>,
    /// What is needed to read the file. The header may have a lower one, as streams come late.
    pub(super) version: RdbVersion,
    /// Number of keys that Redis loads.
    pub(super) keys: u64,
    pub(super) ignored: Ignored,
    selected: Option<u16>,
}

impl<W: Write> Export<W> {
    /// Writes the header and the function libraries.
    pub(super) fn begin(out: W, libraries: &[Vec<u8>], field_deadlines: bool) -> Export<W> {
        let version = match (field_deadlines, libraries.is_empty()) {
            (true, _) => RdbVersion::WithFieldDeadlines,
            (false, false) => RdbVersion::WithFunctionsOrStreams,
            (false, true) => RdbVersion::Plain,
        };
        let mut writer = RdbWriter::begin(out, version);
        libraries.iter().for_each(|code| writer.library(code));
        Export { writer, version, keys: 0, ignored: Ignored::default(), selected: None }
    }

    /// Adds a key to the writer's buffer.
    pub(super) fn key(&mut self, db: u16, name: &[u8], exported: ExportedValue) {
        if is_checkpoint(name) {
            return;
        }
        if self.selected.replace(db) != Some(db) {
            self.writer.select(db.into());
        }
        let ExportedValue { value, deadline_ms, read_ms } = exported;
        match value {
            Value::Text(string) => {
                let elements = std::iter::once(Element::Text(&string));
                self.keys += 1;
                write_key(name, deadline_ms, (Kind::String, elements), &mut self.writer.buffer);
            }
            Value::Members(state) if state.kind(read_ms) == Some(StoredKind::Limit) => {
                self.ignored.limits += 1;
                let (read_ms, state) = (UnixMs::new(read_ms), *state);
                let payload = Payload { read_ms, state, ..Payload::default() };
                write_limit(name, deadline_ms, &payload.encode(), &mut self.writer.buffer);
            }
            value => self.collection(name, deadline_ms, &value),
        }
    }

    /// Adds a collection, followed by the deadlines of members that its type cannot hold.
    fn collection(&mut self, name: &[u8], deadline_ms: Option<u64>, value: &Value) {
        let mut fields = Vec::new();
        let Some(mut kind) = value.rdb_kind() else { return };
        for (member, at_ms) in value.rdb_elements().filter_map(|it| Some((it, it.deadline_ms()?))) {
            match kind {
                Kind::Hash if self.version == RdbVersion::WithFieldDeadlines => {
                    kind = Kind::TimedHash;
                    break;
                }
                Kind::Hash => self.ignored.field_deadlines += 1,
                _ => self.ignored.member_deadlines += 1,
            }
            write_member_deadline(member.name(), at_ms, &mut fields);
        }
        if kind == Kind::Stream && self.version == RdbVersion::Plain {
            self.version = RdbVersion::WithFunctionsOrStreams;
        }
        self.keys += 1;
        write_key(name, deadline_ms, (kind, value.rdb_elements()), &mut self.writer.buffer);
        self.writer.buffer.extend_from_slice(&fields);
    }
}
