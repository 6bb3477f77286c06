//! Series: type-specific storage for live members, beside the hash table.
//!
//! The entries of a stream resemble each other and are read in order, so a form of their own takes
//! much less memory. A type chooses that form by [`Value::Series`], and the name of a member
//! decides whether the form holds it. Members with a deadline are always in the table.

use super::dots::{Dot, DotState, Dots};
use super::member::Member;
use super::packed::table::{self, MemberRef};
use super::{Collection, Value};
use crate::{Expiry, ReplicaMap, RetiredWriters};
use either::Either::{self, Left, Right};
use headcount_base::{Name, Replica, Stamp, Tag};
use std::borrow::Cow;
use std::fmt::Debug;

/// Type-specific storage for similar members, ordered by name.
pub trait Series<V: Value>: Clone + Debug + Default + Send + Sync {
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

    /// Drops members that a reset vector covers, as far as that is possible without reading them.
    /// Returns whether it has dropped any.
    fn drop_covered(&mut self, _index: &mut V::Index, _vector: &ReplicaMap<Stamp>) -> bool {
        false
    }

    /// Whether the series of a collection has members of a writer, or may have on another node.
    fn has_writer(_of: &Collection<V>, _writer: Replica) -> bool {
        false
    }

    /// The names of the members of the table that have to arrive with this part of a series.
    fn companions(&self, _index: &V::Index) -> Vec<Name> {
        Vec::new()
    }

    /// Drops what is known of these writers, which have no members.
    fn drop_writers(&mut self, _index: &mut V::Index, _is_gone: &dyn Fn(Replica) -> bool) {}

    /// Returns what a fold changes for a member of the table that describes the series.
    fn fold_of(_of: &Collection<V>, _name: &[u8], _: &RetiredWriters) -> Option<PartFold<V>> {
        None
    }

    fn heap_bytes(&self) -> usize {
        0
    }
}

/// The result of [`Series::fold_of`].
pub struct PartFold<V> {
    /// The writers whose dots are removed from the member.
    pub(crate) removed: Vec<Replica>,
    /// The member that takes over their counts, and the value to merge into it.
    pub(crate) sum: Option<(Name, V)>,
}

/// The empty series, for types that keep all members in the table.
impl<V: Value> Series<V> for () {}

/// The location at which a live member is or would be stored. Any change of the collection
/// invalidates it.
#[derive(Clone, Debug)]
pub(super) enum MemberLocation {
    InTable(table::TableLocation),
    /// The member belongs in the series, which finds it by name.
    InSeries,
}

/// The name of a member: borrowed from the table, or built by a series, which stores no names.
pub(super) type NameRef<'a> = Either<&'a [u8], Name>;

impl<V: Value> Collection<V> {
    pub(super) fn locate(&self, name: &[u8]) -> MemberLocation {
        match V::Series::takes(name) {
            true => MemberLocation::InSeries,
            false => MemberLocation::InTable(self.members.locate(name)),
        }
    }

    /// The location for a member that is known to be absent, without a search.
    pub(super) fn location_for(&self, name: &[u8]) -> MemberLocation {
        match V::Series::takes(name) {
            true => MemberLocation::InSeries,
            false => MemberLocation::InTable(self.members.location_for(name)),
        }
    }

    /// Returns the member at a location for a change. The caller has to call [`Collection::fill`]
    /// or [`Collection::clear`] afterwards.
    pub(super) fn open(&mut self, location: &MemberLocation, name: &[u8]) -> Option<Member<V>> {
        match location {
            MemberLocation::InTable(location) => self.members.open(location),
            MemberLocation::InSeries => self.series.get(name),
        }
    }

    /// Stores a member at its location.
    pub(super) fn fill(&mut self, location: MemberLocation, name: &[u8], member: Member<V>) {
        match location {
            MemberLocation::InTable(location) => self.members.put(location, name, member),
            MemberLocation::InSeries => self.series.put(name, member),
        }
    }

    /// Removes the member at a location.
    pub(super) fn clear(&mut self, location: &MemberLocation, name: &[u8]) {
        match location {
            MemberLocation::InTable(location) => self.members.remove(location),
            MemberLocation::InSeries => self.series.remove(name),
        }
    }

    /// The member with this name, if it is live.
    pub(super) fn live_member(&self, name: &[u8]) -> Option<Cow<'_, Member<V>>> {
        match V::Series::takes(name) {
            true => self.series.get(name).map(Cow::Owned),
            false => self.members.get(name).map(MemberRef::member),
        }
    }

    /// All live members.
    pub(super) fn live(&self) -> impl Iterator<Item = (NameRef<'_>, Cow<'_, Member<V>>)> {
        let in_series = self.series.iter();
        let in_series = in_series.map(|(name, member)| (Right(name), Cow::Owned(member)));
        in_series.chain(self.members.iter().map(|known| (Left(known.name()), known.member())))
    }

    /// The names of all live members.
    pub fn names(&self) -> Vec<Name> {
        self.live().map(|(name, _)| Name::from_slice(&name)).collect()
    }

    /// The members that are stored in the type's [`Series`], not in the table.
    pub fn series(&self) -> &V::Series {
        &self.series
    }
}

impl<V: Value> Member<V> {
    /// Creates a member with a single live dot and no deadline.
    pub(crate) fn written(tag: Tag, value: V) -> Member<V> {
        let dot = Dot::new(tag.replica, tag.stamp, DotState::Live(Expiry::NONE));
        Member::new(Dots::from_buf([dot]), value)
    }

    /// The tag of the member's dot, if it has only one, which is live and has no deadline.
    pub(crate) fn only_tag(&self) -> Option<Tag> {
        match self.dots() {
            [dot] if dot.state() == DotState::Live(Expiry::NONE) => Some(dot.tag()),
            _ => None,
        }
    }
}
