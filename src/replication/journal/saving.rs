//! The states of a snapshot, in the form in which [`JournalReplay`](super::replay::JournalReplay)
//! reads them.

use super::{ExpiredGenerations, JournalRecord, STABLE};
use crate::caller::InputFault;
use crate::wire::batch::Deltas;
use headcount_base::{Name, Stamp, Tag, UnixMs};
use headcount_crdt::{Delta, Key};
use headcount_store::{ExpiredKey, Keyspace};

/// Record kind, in snapshots only: the approximate number of keys in each database, as pairs of
/// database and number.
pub const SIZES: u8 = 8;

/// The record that precedes the states of a snapshot, so that recovery can reserve capacity for
/// them.
pub fn sizes(keyspace: &Keyspace) -> JournalRecord {
    let databases = keyspace.databases_in_use().into_iter();
    let sizes: Vec<(u16, u64)> = databases.map(|db| (db, keyspace.loader().entries(db))).collect();
    JournalRecord { kind: SIZES, payload: postcard::to_vec(&sizes).unwrap_or_default() }
}

/// Reserves capacity for the keys that a record of kind [`SIZES`] announces. `keys_max` is the most
/// that the file can contain, and limits the reservation.
pub fn make_room(keyspace: &Keyspace, sizes: &[u8], keys_max: u64) -> Result<(), InputFault> {
    let sizes: Vec<(u16, u64)> = postcard::from_bytes(sizes)
        .map_err(|_| InputFault::Malformed("the sizes of the databases"))?;
    let mut left = keys_max;
    for (db, keys) in sizes.into_iter().filter(|(db, _)| keyspace.has_database(*db)) {
        let keys = keys.min(left);
        left -= keys;
        keyspace.loader().reserve(db, keys);
    }
    Ok(())
}

/// A block of states in a snapshot.
pub struct StateBlock {
    pub count: u32,
    pub bytes: Vec<u8>,
    /// The record that has to follow the block, if it has causally stable generations.
    pub stable: Option<JournalRecord>,
}

/// Encodes the states of a snapshot, block by block.
pub struct Saving {
    base: Stamp,
    deltas: Deltas,
    stable: Vec<ExpiredKey>,
}

impl Saving {
    /// Begins a snapshot. `base` should be close to the stamps in the states, which makes these
    /// shorter.
    pub fn new(base: Stamp) -> Saving {
        Saving { base, deltas: Deltas::new(base), stable: Vec::new() }
    }

    /// Adds the state of a key. `stable` has the deadline tags of its causally stable generations.
    /// Returns false if the state is too large, so that its [`Saving::parts`] have to be added.
    #[must_use]
    pub fn push(&mut self, db: u16, name: &Name, state: &Delta<'_>, stable: &[Tag]) -> bool {
        if !stable.is_empty() {
            self.stable.push(ExpiredKey::new(db, name.clone(), stable.iter().copied()));
        }
        self.deltas.try_push(db, name, state)
    }

    /// Splits a state that is too large for a block.
    pub fn parts(state: &Delta<'_>) -> Vec<Key> {
        crate::wire::batch::parts(state)
    }

    /// Size of the states since the last block.
    pub fn bytes(&self) -> usize {
        self.deltas.bytes()
    }

    /// Closes and returns the current block.
    pub fn take(&mut self) -> StateBlock {
        let deltas = std::mem::replace(&mut self.deltas, Deltas::new(self.base));
        // Causally stable generations have expired, whatever the clock says when this record is
        // read.
        let stable =
            ExpiredGenerations::of(&std::mem::take(&mut self.stable), UnixMs::NEVER).map(|it| {
                JournalRecord { kind: STABLE, payload: postcard::to_vec(&it).unwrap_or_default() }
            });
        StateBlock { count: deltas.count(), bytes: deltas.finish(&()), stable }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stable_generations_leave_the_memory_with_their_block() {
        let mut saving = Saving::new(Stamp::NEVER);
        assert!(saving.push(
            0,
            &Name::from_slice(b"key"),
            &Delta::Key(&Key::default()),
            &[Tag::NEVER]
        ));
        assert_eq!([(); 2].map(|()| saving.take().stable.is_some()), [true, false]);
    }
}
