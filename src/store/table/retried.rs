//! The tokens of ONCE that another node may have used, too.

use super::Keyspace;
use headcount_base::Name;
use headcount_crdt::{Field, Key};

/// Maximum number of changed tokens that are listed. Beyond it, all tokens are scanned.
const MAX: usize = 100_000;

/// The names of the token keys that merges have changed.
#[derive(Debug, Default)]
pub(crate) struct Retried {
    names: Vec<Name>,
    /// Whether names were left out because the list was full.
    has_missed: bool,
}

impl Retried {
    pub(crate) fn note(&mut self, name: &[u8]) {
        match self.names.len() < MAX {
            true => self.names.push(Name::from_slice(name)),
            false => self.has_missed = true,
        }
    }
}

/// Whether merging `theirs` into a key in the database of tokens may reveal that a command has run
/// twice. `is_new` means that the key had no entry; a single note then reveals nothing.
pub(crate) fn may_show_retry(theirs: &Key, is_new: bool) -> bool {
    theirs.incarnations().iter().any(|incarnation| {
        let notes = incarnation.members::<Field>();
        incarnation.set().is_some() || notes.is_some_and(|notes| !is_new || notes.len() > 1)
    })
}

impl Keyspace {
    /// Takes the names of the token keys that merges have changed. Returns `None` if there were too
    /// many to list, so that any token may have changed.
    pub(crate) fn take_retried(&self) -> Option<Vec<Name>> {
        let retried = std::mem::take(&mut *self.retried.lock());
        (!retried.has_missed).then_some(retried.names)
    }

    /// Adds a name to those that the next [`Keyspace::take_retried`] returns.
    pub(crate) fn note_retried(&self, name: &[u8]) {
        self.retried.lock().note(name);
    }
}
