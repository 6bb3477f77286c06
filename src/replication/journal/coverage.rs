//! The journal of a node that keeps snapshots but no log.
//!
//! Between two snapshots such a node logs its identity (its epochs, its runs, the members) and no
//! states of keys: the journal is *suspended*. While a snapshot is taken, states are logged as
//! well, so that all effects of one command are on disk when the snapshot counts. A start reads the
//! snapshot and the records after it, up to the one that suspends the journal; from later records
//! it takes only the identity. So after a crash the node has the state of its last snapshot, and
//! knows that it lacks its later writes.
//!
//! To the replication protocol this is a very slow disk: the version vector that the node reports
//! covers what a start would read, so no peer drops a tombstone before the snapshot has it.

use super::{JournalRecord, SUSPENDED, has_states};

/// Which groups of records contain states that a start would read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Coverage {
    /// All groups.
    #[default]
    Whole,
    /// The groups up to `last`. Later ones contain no states.
    Suspended { last: u64 },
    /// The groups up to `last`. Later ones contain states that count once the present snapshot is
    /// complete.
    Awaited { last: u64 },
}

impl Coverage {
    /// Whether states of keys are logged.
    pub fn has_states(self) -> bool {
        !matches!(self, Coverage::Suspended { .. })
    }

    /// Returns the last group whose states a start would read.
    pub fn survives(self) -> u64 {
        match self {
            Coverage::Whole => u64::MAX,
            Coverage::Suspended { last } | Coverage::Awaited { last } => last,
        }
    }
}

pub fn suspended(at_ms: u64) -> JournalRecord {
    JournalRecord { kind: SUSPENDED, payload: postcard::to_stdvec(&at_ms).unwrap_or_default() }
}

/// Removes the states of keys from records whose snapshot has failed, as they count only with it.
pub fn without_states(
    records: impl IntoIterator<Item = JournalRecord>,
    at_ms: u64,
) -> Vec<JournalRecord> {
    let mut rest: Vec<JournalRecord> = Vec::new();
    for record in records {
        if !has_states(record.kind) {
            rest.push(record);
        } else if rest.last().is_none_or(|last| last.kind != SUSPENDED) {
            // Marks that the states are incomplete from here on.
            rest.push(suspended(at_ms));
        }
    }
    rest
}
