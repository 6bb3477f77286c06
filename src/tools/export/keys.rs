//! Turns the states of keys into the entries of an RDB file, and counts what Redis would lose.

use super::rdb_writer::{RdbVersion, RdbWriter};
use crate::transfer::is_checkpoint;
use headcount_rdb::{Kind, write_limit, write_member_deadline, write_value};
use headcount_replication::Payload;
use headcount_store::{Kind as StoredKind, Value};
use std::io::{self, Write};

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
    pub(super) fn begin(
        out: W,
        libraries: &[Vec<u8>],
        field_deadlines: bool,
    ) -> io::Result<Export<W>> {
        let version = match (field_deadlines, libraries.is_empty()) {
            (true, _) => RdbVersion::WithFieldDeadlines,
            (false, false) => RdbVersion::WithFunctionsOrStreams,
            (false, true) => RdbVersion::Plain,
        };
        let mut writer = RdbWriter::begin(out, version)?;
        libraries.iter().try_for_each(|code| writer.library(code))?;
        Ok(Export { writer, version, keys: 0, ignored: Ignored::default(), selected: None })
    }

    pub(super) fn key(&mut self, db: u16, name: &[u8], payload: Payload) -> io::Result<()> {
        if is_checkpoint(name) {
            return Ok(());
        }
        if self.selected.replace(db) != Some(db) {
            self.writer.select(db.into())?;
        }
        let (read_ms, mut fields) = (payload.read_ms.get(), Vec::new());
        let deadline_ms = payload.state.deadline_ms(read_ms);
        if payload.state.kind(read_ms) == Some(StoredKind::Limit) {
            self.ignored.limits += 1;
            write_limit(name, deadline_ms, &payload.encode(), &mut fields);
            return self.writer.write(&fields);
        }
        let Some(value) = Value::of_state(name, payload.state, read_ms) else { return Ok(()) };
        let Some(mut kind) = value.rdb_kind() else { return Ok(()) };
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
        let mut encoded = Vec::new();
        write_value(kind, value.rdb_elements(), &mut encoded);
        self.keys += 1;
        self.writer.key(name, deadline_ms, &encoded)?;
        self.writer.write(&fields)
    }
}
