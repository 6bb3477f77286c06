//! Live members that stand apart from the table of the others.
//!
//! The entries of a stream resemble each other and are read in their order, so they take much less
//! memory in a form of their own. A type of value chooses that form by [`Value::Series`], and which
//! members it has by their names. Members that expire are always in the table.

use super::dots::{Dot, DotState, Dots};
use super::member::Member;
use super::packed::table::{self, MemberRef};
use super::{Collection, Value};
use either::Either::{self, Left, Right};
use headcount_base::{Name, Tag};
use std::borrow::Cow;
use std::fmt::Debug;

/// Members that resemble each other, in the order of their names.
pub trait Series<V: Value>: Clone + Debug + Default + Send + Sync {
    /// Whether a member with this name belongs into the series.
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
        std::iter::empty()
    }

    /// The names of the members of which anything is forgotten.
    fn partly_reset(&self) -> Vec<Name> {
        Vec::new()
    }

    fn heap_bytes(&self) -> usize {
        0
    }
}

/// The series of values whose members are all in the table.
impl<V: Value> Series<V> for () {}

/// Where a live member is, or would be. Every change of the collection ends its use.
#[derive(Clone, Debug)]
pub(super) enum MemberLocation {
    InTable(table::TableLocation),
    /// The member is found by its name.
    InSeries,
}

/// The name of a member, which a series does not hold as such.
pub(super) type NameRef<'a> = Either<&'a [u8], Name>;

impl<V: Value> Collection<V> {
    pub(super) fn locate(&self, name: &[u8]) -> MemberLocation {
        match V::Series::takes(name) {
            true => MemberLocation::InSeries,
            false => MemberLocation::InTable(self.members.locate(name)),
        }
    }

    /// The place of a member that is not in the collection yet, which spares the search.
    pub(super) fn location_for(&self, name: &[u8]) -> MemberLocation {
        match V::Series::takes(name) {
            true => MemberLocation::InSeries,
            false => MemberLocation::InTable(self.members.location_for(name)),
        }
    }

    /// Hands the member at a place out for a change. [`Collection::fill`] or [`Collection::clear`]
    /// has to follow.
    pub(super) fn open(&mut self, location: &MemberLocation, name: &[u8]) -> Option<Member<V>> {
        match location {
            MemberLocation::InTable(location) => self.members.open(location),
            MemberLocation::InSeries => self.series.get(name),
        }
    }

    /// Puts a member at a place.
    pub(super) fn fill(&mut self, location: MemberLocation, name: &[u8], member: Member<V>) {
        match location {
            MemberLocation::InTable(location) => self.members.put(location, name, member),
            MemberLocation::InSeries => self.series.put(name, member),
        }
    }

    /// Removes what is at a place.
    pub(super) fn clear(&mut self, location: &MemberLocation, name: &[u8]) {
        match location {
            MemberLocation::InTable(location) => self.members.remove(location),
            MemberLocation::InSeries => self.series.remove(name),
        }
    }

    /// A live member.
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

    /// The members that stand apart from the table.
    pub fn series(&self) -> &V::Series {
        &self.series
    }
}

impl<V: Value> Member<V> {
    /// A member that one write has left.
    pub fn written(tag: Tag, value: V) -> Member<V> {
        let dot = Dot::new(tag.replica, tag.stamp, DotState::Live(None));
        Member::new(Dots::One(dot), value)
    }

    /// The only write of which anything is known, if the member has no deadline.
    pub fn only_tag(&self) -> Option<Tag> {
        match self.dots() {
            [dot] if dot.state() == DotState::Live(None) => Some(Tag::new(dot.stamp, dot.replica)),
            _ => None,
        }
    }
}
