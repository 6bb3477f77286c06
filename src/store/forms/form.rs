//! What all forms have in common.

use super::access_error::AccessError;
use super::atomic_counter::SharedCounter;
use super::string_value::StringValue;
use headcount_base::{Replica, Stamp};
use headcount_crdt::{
    Collections, Counter, CounterCell, DeadlineRegister, Kind, LocalContribution, Plain, PlainSlot,
};

/// A form in which an entry holds the state of its key.
///
/// Each form has a file, which implements this trait. [`State`](super::state::State) lists all
/// forms, and `with_form!` calls the methods of the one that an entry has.
pub trait Form {
    /// The visible type, unless the deadline has passed that the entry holds beside the form.
    fn kind(&self, _now_ms: u64) -> Option<Kind> {
        Some(Kind::String)
    }

    /// The visible text, unless the deadline has passed.
    fn string(&self, now_ms: u64) -> Result<Option<StringValue<'_>>, AccessError> {
        match self.kind(now_ms) {
            None => Ok(None),
            Some(_) => Err(AccessError::WrongType),
        }
    }

    /// The counter, if this replica can increment it under a shared lock.
    fn atomic_counter(&self) -> Option<SharedCounter<'_>> {
        None
    }

    /// The string of the key, as a CRDT.
    fn to_counter(&self, _context: &FormContext) -> Counter {
        Counter::default()
    }

    /// The collections of the key, as CRDTs.
    fn to_collections(&self, _me: Replica) -> Collections {
        Collections::default()
    }

    /// The state without allocation, if it is one of the commonest. The entry adds the writer and
    /// the deadline.
    fn plain(&self, _created: Stamp) -> Option<Plain<'_>> {
        None
    }

    /// What this replica has counted on the key.
    fn own(&self, _context: &FormContext) -> LocalContribution {
        LocalContribution::default()
    }

    /// A digest of what is forgotten, which changes with each new tombstone; 0 for nothing. Removed
    /// members are left out, because they carry GC epochs of their own.
    fn tombstones(&self) -> u64 {
        0
    }

    /// When something in the entry may expire. `expires_at_ms` is the deadline beside the form.
    fn first_expiry_ms(&self, expires_at_ms: u64) -> u64 {
        expires_at_ms
    }

    /// Reads the memory to which the form points, so that it is in the cache.
    fn load(&self) {}

    /// Bytes of heap to which the form points.
    fn heap_bytes(&self) -> usize {
        0
    }

    /// Whether it takes long to free the form.
    fn is_large(&self) -> bool {
        false
    }
}

/// What an entry holds beside a form.
#[derive(Clone, Copy, Debug)]
pub struct FormContext {
    /// This node's replica.
    pub me: Replica,
    /// The only replica that wrote the state, if [there is one](super::State::has_one_writer).
    pub writer: Replica,
    /// When the counter was created, if the form has no room for that.
    pub created: Stamp,
}

/// What a replica has contributed that has only this slot.
pub fn own_of(cell: &CounterCell) -> LocalContribution {
    LocalContribution {
        opened: cell.opened(),
        added: cell.added(),
        subtracted: cell.subtracted(),
        ..LocalContribution::default()
    }
}

/// A plain state to which the entry adds the writer and the deadline.
pub fn plain(created: Stamp, base: Option<&[u8]>, counted: Option<PlainSlot>) -> Plain<'_> {
    let (deadline, replica) = (DeadlineRegister::default(), Replica::default());
    Plain { deadline, replica, created, base, counted }
}
