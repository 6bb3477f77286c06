//! Which members of a collection the next delta has to report.

use headcount_base::Name;

/// Members that this node has changed since the last delta.
#[derive(Clone, Debug)]
pub(super) enum UnsentMembers {
    /// These members, some of them repeatedly.
    Names(Vec<Name>),
    /// There were more changes than members, so the next delta is the whole collection.
    All,
    /// Part of the whole collection was reported. What is left are the members of the table from
    /// this place on, and those that have changed since.
    From(u64, Vec<Name>),
}

impl Default for UnsentMembers {
    fn default() -> Self {
        UnsentMembers::Names(Vec::new())
    }
}

impl UnsentMembers {
    pub fn is_empty(&self) -> bool {
        matches!(self, UnsentMembers::Names(names) if names.is_empty())
    }

    pub fn heap_bytes(&self) -> usize {
        match self {
            UnsentMembers::Names(names) | UnsentMembers::From(_, names) => {
                names.capacity() * size_of::<Name>()
            }
            UnsentMembers::All => 0,
        }
    }

    /// Adds a member. `known` is the number of members and tombstones in the collection.
    pub fn add(&mut self, name: &[u8], known: usize) {
        let (UnsentMembers::Names(names) | UnsentMembers::From(_, names)) = self else { return };
        if names.last().is_some_and(|last| **last == *name) {
            return;
        }
        if names.len() > known {
            *self = UnsentMembers::All;
        } else {
            names.push(Name::from_slice(name));
        }
    }

    /// The names of the changed members; `None` if the next delta has others, too.
    pub fn names(&self) -> Option<&[Name]> {
        match self {
            UnsentMembers::Names(names) => Some(names),
            UnsentMembers::All | UnsentMembers::From(..) => None,
        }
    }

    /// Drops repetitions from the names of changed members.
    pub fn tidy(&mut self) {
        if let UnsentMembers::Names(names) = self {
            names.sort_unstable();
            names.dedup();
        }
    }

    /// Takes out the names of `max` changed members. Returns `None` if there are no more than that.
    pub fn take_some(&mut self, max: usize) -> Option<Vec<Name>> {
        let UnsentMembers::Names(names) = self else { return None };
        let rest = names.len().checked_sub(max).filter(|rest| *rest > 0)?;
        let mut some = names.split_off(rest);
        some.sort_unstable();
        some.dedup();
        Some(some)
    }

    /// If the whole collection is to be reported, the place where its next part begins, as
    /// [`Collection::part_from`] takes it.
    ///
    /// [`Collection::part_from`]: super::Collection::part_from
    pub fn next_cursor(&self) -> Option<Option<u64>> {
        match self {
            UnsentMembers::Names(_) => None,
            UnsentMembers::All => Some(None),
            UnsentMembers::From(cursor, _) => Some(Some(*cursor)),
        }
    }

    /// Notes that the part at [`UnsentMembers::next_cursor`] was reported, and where the next one begins.
    pub fn continue_from(&mut self, next: u64) {
        *self = match std::mem::take(self) {
            UnsentMembers::From(_, names) if next == 0 => UnsentMembers::Names(names),
            UnsentMembers::From(_, names) => UnsentMembers::From(next, names),
            _ => UnsentMembers::From(next, Vec::new()),
        };
    }
}
