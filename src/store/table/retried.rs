//! The tokens of ONCE that another node has used, too.

use super::Keyspace;
use headcount_base::Name;
use headcount_crdt::{Field, Key};

/// Maximum number of names that are kept.
const MAX: usize = 100_000;

/// The names of keys with the records of tokens that a merge has changed.
#[derive(Debug, Default)]
pub struct Retried {
    names: Vec<Name>,
    /// Whether there were too many.
    has_missed: bool,
}

impl Retried {
    pub fn note(&mut self, name: &[u8]) {
        match self.names.len() < MAX {
            true => self.names.push(Name::from_slice(name)),
            false => self.has_missed = true,
        }
    }
}

/// Whether a state in the database of tokens may show that a command has run twice, once it is
/// merged into a key that `is_new` or not. The first note of a token cannot.
pub fn may_show_retry(theirs: &Key, is_new: bool) -> bool {
    theirs.incarnations().iter().any(|incarnation| {
        let notes = incarnation.members::<Field>();
        incarnation.set().is_some() || notes.is_some_and(|notes| !is_new || notes.len() > 1)
    })
}

impl Keyspace {
    /// Takes the names of the records of tokens that a merge has changed. Returns `None` if there
    /// were too many: then any record may have changed.
    pub(crate) fn take_retried(&self) -> Option<Vec<Name>> {
        let retried = std::mem::take(&mut *self.retried.lock());
        (!retried.has_missed).then_some(retried.names)
    }

    /// Has the next [`Keyspace::take_retried`] return a name again.
    pub(crate) fn note_retried(&self, name: &[u8]) {
        self.retried.lock().note(name);
    }
}
