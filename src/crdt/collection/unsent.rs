//! The members of a collection that the next delta has to include.

use super::MemberCursor;
use super::encoded_members::LONG_DELTA;
use headcount_base::Name;

/// Members that this node has changed since the last delta.
#[derive(Clone, Debug)]
pub(super) enum UnsentMembers {
    /// The names of the changed members, possibly with duplicates.
    Names(Vec<Name>),
    /// There were as many changes as members, so the next delta is the whole collection.
    All,
    /// The whole collection is being sent in parts. The members from this cursor on are still
    /// unsent, and so are the named ones, which have changed meanwhile. The cursor is boxed because
    /// every tracked collection has room for this variant.
    From(Box<MemberCursor>, Vec<Name>),
}

impl Default for UnsentMembers {
    fn default() -> Self {
        UnsentMembers::Names(Vec::new())
    }
}

impl UnsentMembers {
    pub(crate) fn is_empty(&self) -> bool {
        matches!(self, UnsentMembers::Names(names) if names.is_empty())
    }

    pub(crate) fn heap_bytes(&self) -> usize {
        match self {
            UnsentMembers::Names(names) | UnsentMembers::From(_, names) => {
                names.capacity() * size_of::<Name>()
            }
            UnsentMembers::All => 0,
        }
    }

    /// Adds a changed member. `known` is the number of members and tombstones in the collection.
    pub(crate) fn add(&mut self, name: &[u8], known: usize) {
        let (UnsentMembers::Names(names) | UnsentMembers::From(_, names)) = self else { return };
        if names.last().is_some_and(|last| **last == *name) {
            return;
        }
        // A long list of all members would take as much memory as they do.
        if names.len() > known || names.len() > LONG_DELTA && names.len() + 1 >= known {
            *self = UnsentMembers::All;
        } else {
            names.push(Name::from_slice(name));
        }
    }

    /// Adds changed members. The next [`UnsentMembers::add`] checks whether they are too many.
    pub(crate) fn append(&mut self, more: &mut Vec<Name>) {
        if let UnsentMembers::Names(names) | UnsentMembers::From(_, names) = self {
            names.append(more);
        }
    }

    /// Like [`UnsentMembers::add`], but repeated changes of a member count as one.
    pub(crate) fn add_distinct(&mut self, name: &[u8], known: usize) {
        let most = known.saturating_mul(2);
        let is_full = self.names().is_some_and(|names| names.len() > most);
        if is_full {
            self.tidy();
        }
        self.add(name, if is_full { known } else { most });
    }

    /// The names of the changed members, or `None` if the next delta includes unchanged members
    /// too.
    pub(crate) fn names(&self) -> Option<&[Name]> {
        match self {
            UnsentMembers::Names(names) => Some(names),
            UnsentMembers::All | UnsentMembers::From(..) => None,
        }
    }

    /// Removes duplicates from the names of changed members.
    pub(crate) fn tidy(&mut self) {
        if let UnsentMembers::Names(names) = self {
            names.sort_unstable();
            names.dedup();
        }
    }

    /// Removes and returns the names of `max` changed members. Returns `None` if no more than that
    /// are left.
    pub(crate) fn take_some(&mut self, max: usize) -> Option<Vec<Name>> {
        let UnsentMembers::Names(names) = self else { return None };
        let rest = names.len().checked_sub(max).filter(|rest| *rest > 0)?;
        let mut some = names.split_off(rest);
        some.sort_unstable();
        some.dedup();
        Some(some)
    }

    /// If the whole collection is unsent, returns the cursor of its next part for
    /// [`Collection::part_from`](super::Collection::part_from).
    pub(crate) fn next_cursor(&self) -> Option<Option<MemberCursor>> {
        match self {
            UnsentMembers::Names(_) => None,
            UnsentMembers::All => Some(None),
            UnsentMembers::From(cursor, _) => Some(Some((**cursor).clone())),
        }
    }

    /// Records that the part at [`UnsentMembers::next_cursor`] was sent. `next` is the cursor of
    /// the part after it.
    pub(crate) fn continue_from(&mut self, next: MemberCursor) {
        *self = match std::mem::take(self) {
            UnsentMembers::From(_, names) if next == MemberCursor::End => {
                UnsentMembers::Names(names)
            }
            UnsentMembers::From(_, names) => UnsentMembers::From(next.into(), names),
            _ => UnsentMembers::From(next.into(), Vec::new()),
        };
    }
}
