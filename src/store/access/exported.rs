//! The visible values of states that a backup or DUMP has read, for RDB files and RESTORE.

use super::value_snapshot::Value;
use crate::forms::{Entry, MergeContext, NEVER_EXPIRES, State};
use crate::table::{MomentState, StateSource};
use headcount_base::Replica;
use headcount_crdt::{DecodedState, Key, Tombstones};

/// What a key showed at the moment of a backup.
pub struct ExportedValue {
    pub value: Value,
    pub deadline_ms: Option<u64>,
    /// The moment, as a Unix time.
    pub read_ms: u64,
}

impl ExportedValue {
    /// Copies the value of a state in the store. Returns `None` if it has none.
    pub fn of_moment(name: &[u8], state: MomentState<'_>) -> Option<ExportedValue> {
        match state.source {
            StateSource::Entry(entry) => ExportedValue::of_entry(entry, state.me, state.now_ms),
            StateSource::Key(key) => ExportedValue::of_key(name, *key, state.now_ms),
        }
    }

    /// Copies the value of a state that was read at `read_ms`. Returns `None` if it had none.
    pub fn of_decoded(name: &[u8], state: DecodedState<'_>, read_ms: u64) -> Option<ExportedValue> {
        let (me, tombstones) = (Replica::default(), Tombstones::KEEP);
        let context =
            MergeContext { me, now_ms: read_ms, tombstones, has_peers: false, is_new: true };
        let mut entry = Entry::new(name, State::NOTHING);
        match entry.merge_in_place(&state, &context) {
            Some(_) => ExportedValue::of_entry(&entry, me, read_ms),
            None => ExportedValue::of_key(name, state.into_key(), read_ms),
        }
    }

    fn of_key(name: &[u8], key: Key, read_ms: u64) -> Option<ExportedValue> {
        let deadline_ms = key.deadline_ms(read_ms);
        Some(ExportedValue { value: Value::of_state(name, key, read_ms)?, deadline_ms, read_ms })
    }

    fn of_entry(entry: &Entry, me: Replica, read_ms: u64) -> Option<ExportedValue> {
        let deadline_ms = Some(entry.expires_at_ms()).filter(|at_ms| *at_ms != NEVER_EXPIRES);
        Some(ExportedValue { value: Value::of_entry(entry, me, read_ms)?, deadline_ms, read_ms })
    }
}
