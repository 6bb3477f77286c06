//! What an entry of a backup holds. Entries other than keys have the numbers of databases that no
//! server has, so earlier releases report them as not restored, and restore the rest.

use super::BackupKey;
use crate::remote::{grouped, keys};
use headcount_store::once_tokens::has_tokens;
use std::fmt;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Section {
    Keys,
    /// A function library, as a string with its source code.
    Libraries = 65_534,
    /// A key in which ONCE keeps tokens.
    Tokens = 65_535,
    Linearizable = 65_536,
    /// A [`Gap`].
    Gaps = 65_537,
}

impl Section {
    pub(crate) fn of(entry: BackupKey<'_>) -> Section {
        let others = [Section::Libraries, Section::Tokens, Section::Linearizable, Section::Gaps];
        others.into_iter().find(|it| *it as u64 == entry.db).unwrap_or(Section::Keys)
    }
}

/// Something that could not be read when a backup was written.
#[derive(Clone, Debug)]
pub struct Gap {
    pub(crate) what: String,
    pub(crate) reason: String,
}

impl Gap {
    pub(crate) fn of(entry: BackupKey<'_>) -> Gap {
        let text = |bytes| String::from_utf8_lossy(bytes).replace(char::is_control, " ");
        Gap { what: text(entry.name), reason: text(entry.payload) }
    }

    pub(crate) fn to_entry(&self) -> BackupKey<'_> {
        let (name, payload) = (self.what.as_bytes(), self.reason.as_bytes());
        BackupKey { db: Section::Gaps as u64, name, payload }
    }
}

impl fmt::Display for Gap {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            out,
            "The backup is incomplete. It lacks {}, if there are any: {}",
            self.what, self.reason
        )
    }
}

/// The number of entries in each section.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Contents {
    pub(crate) keys: u64,
    pub(crate) libraries: u64,
    pub(crate) token_records: u64,
    pub(crate) linearizable: u64,
}

impl Contents {
    pub(crate) fn count(&mut self, entry: BackupKey<'_>) {
        match Section::of(entry) {
            Section::Keys => self.keys += 1,
            Section::Libraries => self.libraries += 1,
            Section::Tokens => self.token_records += u64::from(has_tokens(entry.name)),
            Section::Linearizable => self.linearizable += 1,
            Section::Gaps => {}
        }
    }

    /// Returns a line each for the linearizable keys, libraries and tokens, if there are any.
    pub(crate) fn besides_keys(&self) -> String {
        let mut lines = String::new();
        if self.linearizable > 0 {
            lines += &format!("Linearizable: {}\n", keys(self.linearizable));
        }
        if self.libraries > 0 {
            lines += &format!("Function libraries: {}\n", grouped(self.libraries));
        }
        if self.token_records > 0 {
            lines += &format!("Records with tokens of ONCE: {}\n", grouped(self.token_records));
        }
        lines
    }
}
