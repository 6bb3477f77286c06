//! Finds the live members of a full collection, in its table or its series.

use super::dots::{Dot, DotState, Dots};
use super::layout::table::{self, MemberRef};
use super::member::Member;
use super::{Collection, Expiry, Series, Value};
use either::Either::{self, Left, Right};
use headcount_base::{Name, Tag};
use std::borrow::Cow;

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
        Member::new(Dots::from(&[dot]), value)
    }

    /// The tag of the member's dot, if it has only one, which is live and has no deadline.
    pub(crate) fn only_tag(&self) -> Option<Tag> {
        match self.dots() {
            [dot] if dot.state() == DotState::Live(Expiry::NONE) => Some(dot.tag()),
            _ => None,
        }
    }
}
