//! Decodes the writes that a node of 0.5.0 or earlier has stored while it joined again after its
//! removal.

use crate::wire::batch::DbKey;
use headcount_base::{Name, Replica, Stamp};
use headcount_crdt::wire::Decoder;
use headcount_crdt::{Key, Kind, LocalFloat, LocalScore};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The writes to one key, in the order of the stored fields.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct StoredWrites {
    db: u16,
    name: Vec<u8>,
    state: Vec<u8>,
    unread: (StoredCounts, Stamp, Replica, u64, Replica),
    /// The batch that has the writes; `None` if only this record has them.
    sent_in: Option<u64>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct StoredCounts {
    integer: (Stamp, u128, u128),
    float: Option<LocalFloat>,
    score: Option<LocalScore>,
    members: Option<BTreeMap<(Kind, Vec<u8>), StoredCounts>>,
}

impl StoredWrites {
    /// The key and its state, unless the log has these writes anyway.
    pub(crate) fn unlogged(&self) -> Option<(DbKey, Key)> {
        let state = Decoder::new(&self.state).and_then(|mut from| from.key()).ok()?;
        self.sent_in.is_none().then(|| ((self.db, Name::from_slice(&self.name)), state))
    }
}
