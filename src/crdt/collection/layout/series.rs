//! Series: type-specific storage for live members, beside the hash table.
//!
//! The entries of a stream resemble each other and are read in order, so a form of their own takes
//! much less memory. The same holds for the elements of a list. A type chooses that form by
//! [`Value::Series`], and the name of a member decides whether the form holds it. Members with a
//! deadline are always in the table.

use super::Packed;
use crate::ReplicaMap;
use crate::collection::{Member, Value};
use headcount_base::{Name, Replica, Stamp};
use std::fmt::Debug;

/// Type-specific storage for similar members, ordered by name.
pub trait Series<V: Value>: Clone + Debug + Default + Send + Sync {
    /// Whether the type has a series, so that its table does not hold all members.
    const EXISTS: bool = true;

    /// Whether a member with this name belongs in the series.
    fn takes(_name: &[u8]) -> bool {
        false
    }

    fn len(&self) -> usize {
        0
    }

    fn is_empty(&self) -> bool {
        self.len() == 0
    }

    fn contains(&self, _name: &[u8]) -> bool {
        false
    }

    fn get(&self, _name: &[u8]) -> Option<Member<V>> {
        None
    }

    /// Adds a member, or replaces it.
    fn put(&mut self, _name: &[u8], _member: Member<V>) {}

    /// Stores a member that has one live dot, in place of nothing or of an earlier write of the
    /// same replica, which `replaced` gets. Returns false, and changes no member, if the two have
    /// to be merged.
    fn put_later(
        &mut self,
        _name: &[u8],
        _member: &Member<V>,
        _replaced: impl FnOnce(&Member<V>),
    ) -> bool {
        false
    }

    /// Fills an empty series with a copy of the block of a packed collection. Returns false, and
    /// changes nothing, if the members have to be added one by one.
    fn adopt(&mut self, _packed: &Packed<V>) -> bool {
        false
    }

    fn remove(&mut self, _name: &[u8]) {}

    /// All members, in the order of their names.
    fn iter(&self) -> impl Iterator<Item = (Name, Member<V>)> {
        self.iter_from(&[])
    }

    /// The members from a name on, or all if the series does not take that name.
    fn iter_from(&self, _name: &[u8]) -> impl Iterator<Item = (Name, Member<V>)> {
        std::iter::empty()
    }

    /// The names of the members that may have dead dots or reset parts.
    fn partly_reset(&self) -> Vec<Name> {
        Vec::new()
    }

    /// The names of the members that are rewritten and folded like those of the table.
    fn long_lived(&self) -> Vec<Name> {
        Vec::new()
    }

    /// Removes all members that a reset vector covers, and passes them to `taken`. Returns false,
    /// and changes no member, if [`Series::drop_covered`] is faster.
    fn take_covered(
        &mut self,
        _vector: &ReplicaMap<Stamp>,
        _taken: impl FnMut(&[u8], &Member<V>),
    ) -> bool {
        false
    }

    /// Returns false only if a reset vector covers no dot in the series.
    fn may_have_covered(&self, _vector: &ReplicaMap<Stamp>) -> bool {
        Self::EXISTS
    }

    /// Drops members that a reset vector covers, as far as that is possible without reading them.
    /// Returns whether it has dropped any.
    fn drop_covered(&mut self, _index: &mut V::Index, _vector: &ReplicaMap<Stamp>) -> bool {
        false
    }

    /// The names of the members of the table that have to arrive with this part of a series.
    fn companions(&self, _index: &V::Index) -> Vec<Name> {
        Vec::new()
    }

    /// Drops what is known of these writers, which have no members.
    fn drop_writers(&mut self, _index: &mut V::Index, _is_gone: &dyn Fn(Replica) -> bool) {}

    /// The length of all values of a sequence. The call reads every member.
    fn value_bytes(&self) -> usize {
        0
    }

    /// Prefetches what most changes read.
    fn load(&self) {}

    fn heap_bytes(&self) -> usize {
        0
    }
}

/// The empty series, for types that keep all members in the table.
impl<V: Value> Series<V> for () {
    const EXISTS: bool = false;
}
