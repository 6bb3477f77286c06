//! The journal of a node that keeps snapshots but no log.
//!
//! Between two snapshots such a node logs its identity (its epochs, its boots and the members) but
//! no states of keys: the journal is *suspended*. While a snapshot is taken, states are logged as
//! well, so that all effects of a command are on disk when the snapshot is complete. Recovery reads
//! the snapshot and the records after it, up to the one that suspends the journal. From later
//! records it takes only the identity. So after a crash the node has the state of its last
//! snapshot, and knows that it lacks its later writes.
//!
//! To the replication protocol this is a very slow disk. The node reports only what recovery would
//! read, so no peer drops a tombstone before a snapshot has it.
//!
//! After a crash the node abandons its open epochs, even if the peers return all that they have of
//! them, because a backup may have more. It serves clients after a round with a peer. A regular
//! shutdown takes a snapshot and logs until the process ends, so the next start lacks nothing.

use super::{Journal, JournalRecord, SUSPENDED, has_states};
use crate::wire::VersionVector;
use headcount_base::UnixMs;

/// The record groups whose states recovery would read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Coverage {
    /// Recovery reads all record groups.
    #[default]
    Whole,
    /// Recovery reads the record groups up to `last`. Later ones contain no states.
    Suspended { last: u64 },
    /// Recovery reads the record groups up to `last`, and the later ones too once the current
    /// snapshot is complete.
    Awaited { last: u64 },
}

impl Coverage {
    /// Whether states of keys are logged.
    pub(crate) fn has_states(self) -> bool {
        !matches!(self, Coverage::Suspended { .. })
    }

    /// Returns the last record group whose states recovery would read.
    pub(crate) fn survives(self) -> u64 {
        match self {
            Coverage::Whole => u64::MAX,
            Coverage::Suspended { last } | Coverage::Awaited { last } => last,
        }
    }
}

impl Journal {
    /// What the node held at its last durable record group; `None` before the first of this boot.
    pub(crate) fn logged_holds(&self) -> Option<&VersionVector> {
        (self.last_logged > 0).then_some(&self.logged_holds)
    }
}

pub(crate) fn suspended(at_ms: UnixMs) -> JournalRecord {
    JournalRecord { kind: SUSPENDED, payload: postcard::to_vec(&at_ms).unwrap_or_default() }
}

/// Removes the states of keys from records whose snapshot has failed, because they are useless
/// without it.
pub fn without_states(
    records: impl IntoIterator<Item = JournalRecord>,
    at_ms: UnixMs,
) -> Vec<JournalRecord> {
    let mut rest: Vec<JournalRecord> = Vec::new();
    for record in records {
        if !has_states(record.kind) {
            rest.push(record);
        } else if rest.last().is_none_or(|last| last.kind != SUSPENDED) {
            // This record tells recovery that the states are incomplete from here on.
            rest.push(suspended(at_ms));
        }
    }
    rest
}
