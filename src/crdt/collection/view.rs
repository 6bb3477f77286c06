//! Reads a collection, whatever its layout.

use super::{Collection, Compact, Packed, PackedValue, Value};
use crate::{Key, Tombstones, Write};
use either::{Either, Left, Right, for_both as either};
use headcount_base::{Name, Replica, Tag};
use smallvec::SmallVec;
use std::cell::OnceCell;

/// A collection as a reader sees it.
pub enum MembersView<'a, V: Value> {
    One(&'a Collection<V>),
    /// A packed collection, and its unpacked copy once a read has needed one.
    Packed(&'a Packed<V>, OnceCell<Box<Collection<V>>>),
    /// The joined members of several generations. These coexist if nodes disagreed on whether the
    /// key's deadline had passed.
    Joined(Box<Collection<V>>),
}

impl<'a, V: Value> MembersView<'a, V> {
    pub fn of(members: &'a Compact<V>) -> MembersView<'a, V> {
        match members {
            Compact::Packed(packed) => MembersView::Packed(packed, OnceCell::new()),
            Compact::Full(full) => MembersView::One(full),
        }
    }

    /// The visible members of a whole key.
    pub fn of_key(key: &'a Key, now_ms: u64) -> MembersView<'a, V> {
        let mut members = key.members::<V>(now_ms);
        match (members.next(), members.next()) {
            (Some(only), None) => MembersView::One(only),
            _ => {
                // The members are joined only to be read, so the write needs no tag.
                let write = Write::new(now_ms, Default::default(), Tombstones::Drop);
                MembersView::Joined(V::joined(key, &write))
            }
        }
    }

    /// The collection in the form in which it is stored: packed or full.
    pub(crate) fn either(&self) -> Either<&'a Packed<V>, &Collection<V>> {
        match self {
            MembersView::Packed(packed, _) => Left(packed),
            MembersView::One(_) | MembersView::Joined(_) => Right(self.all()),
        }
    }

    /// The collection in its full form. A packed one is unpacked at the first call.
    pub fn all(&self) -> &Collection<V> {
        match self {
            MembersView::One(members) => members,
            MembersView::Packed(packed, full) => {
                full.get_or_init(|| Box::new(packed.to_collection()))
            }
            MembersView::Joined(members) => members,
        }
    }

    pub fn len(&self) -> usize {
        either!(self.either(), members => members.len())
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub fn contains(&self, member: &[u8]) -> bool {
        either!(self.either(), members => members.contains(member))
    }

    /// The value of a member; `None` if there is no such member.
    pub fn value(&self, member: &[u8]) -> Option<V> {
        either!(self.either(), members => members.get(member))
    }

    /// The tag of the latest write of a member.
    pub fn latest_tag(&self, member: &[u8]) -> Option<Tag> {
        either!(self.either(), members => members.latest_tag(member))
    }

    /// Whether the collection has a member that the replica `by` has added.
    pub fn has_added(&self, member: &[u8], by: Replica) -> bool {
        either!(self.either(), members => members.has_added(member, by))
    }

    /// The deadline of a member: `None` if there is no such member, `Some(None)` if it does not
    /// expire.
    pub fn deadline(&self, member: &[u8]) -> Option<Option<u64>> {
        either!(self.either(), members => members.deadline_ms(member))
    }

    /// Whether any member may have a deadline. If not, the caller need not look up each member's.
    pub fn has_deadlines(&self) -> bool {
        either!(self.either(), members => members.next_expiry_ms()).is_some()
    }
}

impl<V: Value<Series = ()>> MembersView<'_, V> {
    /// The names of the members.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &[u8]> + Clone {
        self.either().map_either(Packed::iter, Collection::iter)
    }

    /// Returns the names that `pick` chooses by the names of all members. A full collection
    /// remembers them until it gains a member, so some may have been removed since. All callers
    /// have to pick by the same rule.
    pub fn picked(&self, pick: impl FnOnce() -> SmallVec<Name, 1>) -> SmallVec<Name, 1> {
        match self.either() {
            Left(_) => pick(),
            Right(all) => SmallVec::clone(all.members.picked.get_or_init(|| Box::new(pick()))),
        }
    }

    /// The upper bound of the members' numbers, by which members are drawn at random. Not every
    /// number has a member, and any change may renumber them.
    pub fn numbers(&self) -> usize {
        self.either().either(Packed::len, Collection::numbers)
    }

    /// The member with this number, if there is one.
    pub fn numbered(&self, number: usize) -> Option<&[u8]> {
        self.either().either(|packed| packed.at(number), |members| members.numbered(number))
    }

    /// SSCAN, HSCAN, ZSCAN: returns the next members, and the cursor to continue with (0 at the
    /// end).
    ///
    /// A packed collection is scanned from its last position down. A removal moves the last member
    /// into the gap, so a member that was not returned yet only ever moves down. If the collection
    /// was packed or unpacked since the last call, the scan resumes near its beginning, and members
    /// may be returned twice. The members of a packed sorted set move with their scores, so they
    /// are all returned at once.
    pub fn scan(&self, cursor: u64, count: usize) -> (u64, Vec<&[u8]>) {
        self.scan_with(cursor, count, |name, _| name)
    }

    /// As [`MembersView::scan`], and returns what `read` makes of each name and its stored value.
    pub(crate) fn scan_with<'v, T>(
        &'v self,
        cursor: u64,
        count: usize,
        read: impl Fn(&'v [u8], Either<PackedValue<'v>, &'v V>) -> T,
    ) -> (u64, Vec<T>) {
        let (packed, count) = match self.either() {
            Left(packed) => (packed, count.max(1)),
            Right(all) => {
                return all
                    .members
                    .scan_with(cursor, count.max(1), |it| read(it.name(), it.value()));
            }
        };
        let top = match cursor {
            1.. if !Packed::<V>::IS_RANKED => cursor.min(packed.len() as u64) as usize,
            _ => packed.len(),
        };
        let bottom = if Packed::<V>::IS_RANKED { 0 } else { top.saturating_sub(count) };
        let members = packed.values().take(top).skip(bottom);
        (bottom as u64, members.map(|(name, value)| read(name, Left(value))).collect())
    }
}
