//! What all forms have in common.

use super::access_error::AccessError;
use super::atomic_counter::SharedCounter;
use headcount_base::{Replica, Stamp, Tag, prefetch};
use headcount_crdt::StringValue;
use headcount_crdt::{
    Counter, DeadlineRegister, Kind, LocalContribution, Plain, PlainCell, PlainCells,
};

/// A form in which an entry holds the state of its key.
///
/// Each form has a file, which implements this trait. [`State`](super::state::State) lists all
/// forms, and `with_form!` calls the methods of the one that an entry has.
pub(crate) trait Form {
    /// The visible type. The caller has checked that the entry's deadline has not passed.
    fn kind(&self, _now_ms: u64) -> Option<Kind> {
        Some(Kind::String)
    }

    /// The visible string. The caller has checked that the entry's deadline has not passed.
    fn string(&self, now_ms: u64) -> Result<Option<StringValue<'_>>, AccessError> {
        match self.atomic_counter() {
            Some(counter) => Ok(Some(StringValue::of_integer(counter.value()))),
            None => self.kind(now_ms).map_or(Ok(None), |_| Err(AccessError::WrongType)),
        }
    }

    /// The counter, if this replica can increment it under a shared lock.
    fn atomic_counter(&self) -> Option<SharedCounter<'_>> {
        None
    }

    /// The string of the key, as a CRDT. It is needed only where [`Form::plain`] returns `None`.
    fn to_counter(&self, _context: &FormContext) -> Counter {
        Counter::default()
    }

    /// The state, borrowed without allocation; `None` unless the form is one of the commonest. The
    /// entry fills in the writer and the deadline.
    fn plain(&self, _created: Stamp) -> Option<Plain<'_>> {
        None
    }

    /// The cells of a counter of several replicas that consists only of increments.
    fn plain_cells(&self, _context: &FormContext) -> Option<PlainCells> {
        None
    }

    /// This replica's increments of the key.
    fn own(&self, context: &FormContext) -> LocalContribution {
        self.to_counter(context).own(context.me)
    }

    /// A digest of the tombstones, which changes with each new one; 0 if there are none. Tombstones
    /// of members are left out, because they carry their own GC cycles.
    fn tombstones(&self) -> u64 {
        0
    }

    /// The earliest time at which the key or a member may expire, given the entry's deadline.
    fn first_expiry_ms(&self, expires_at_ms: u64) -> u64 {
        expires_at_ms
    }

    /// Prefetches the memory of the form.
    fn load(&self) {
        prefetch(self);
    }

    /// Bytes of heap to which the form points.
    fn heap_bytes(&self) -> usize {
        0
    }

    /// Whether it takes long to free the form.
    fn is_large(&self) -> bool {
        false
    }
}

/// What a form needs from its entry, because it has no room to store it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FormContext {
    /// This node's replica.
    pub(crate) me: Replica,
    /// The only replica that wrote the state, if [there is one](super::State::has_one_writer).
    pub(crate) writer: Replica,
    /// When the counter was created, if the form has no room for that.
    pub(crate) created: Stamp,
}

/// Builds a plain state whose id, writer and deadline the entry still has to fill in.
pub(crate) fn plain(created: Stamp, base: Option<&[u8]>, counted: Option<PlainCell>) -> Plain<'_> {
    let (deadline, replica) = (DeadlineRegister::default(), Replica::default());
    Plain { id: Tag::NEVER, deadline, replica, created, base, counted }
}
