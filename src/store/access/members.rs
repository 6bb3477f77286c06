//! Access to collections of any type. The file of each type builds on this one.

use crate::forms::{AccessError, Entry, State, StoredType};
use crate::key::KeyRef;
use crate::scope::{Edited, Keys, LoggedRemovals};
use crate::table::{Recording, RemovalMarker};
use either::{Either, Left, Right, for_both as either};
use headcount_base::Replica;
use headcount_crdt::{
    Collection, Compact, Deadline, Key, Kind, MemberDeadline, Packed, Tombstones, Value, Write,
};
use std::cell::OnceCell;

/// Whether `Keys::edit_members` creates a key that does not exist.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Missing {
    Create,
    Skip,
}

/// A collection as a reader sees it.
pub enum MembersView<'a, V: Value> {
    One(&'a Collection<V>),
    /// A packed collection, and its unpacked copy once a read has needed one.
    Packed(&'a Packed<V>, OnceCell<Box<Collection<V>>>),
    /// The joined members of several incarnations. These coexist if nodes disagreed on whether the
    /// key's deadline had passed.
    Joined(Box<Collection<V>>),
}

/// A collection being changed.
pub struct MembersEdit<'e, V: Value> {
    pub(crate) target: EditTarget<'e, Compact<V>>,
    pub write: Write,
    pub(crate) changed: bool,
    removals: &'e mut LoggedRemovals,
    /// The key, if the edit tells the recorder which members appear and disappear.
    recorded: Option<(&'e Recording, &'e KeyRef<'e>)>,
    marker: Option<RemovalMarker<'e>>,
}

pub(crate) enum EditTarget<'e, T> {
    /// The entry's state holds only the collection.
    Members(&'e mut T),
    /// The entry needs a whole key, for example because it has several incarnations.
    Whole(&'e mut Key),
}

impl Keys<'_> {
    /// The visible collection.
    pub(crate) fn members<V: StoredType>(
        &self,
        key: KeyRef<'_>,
    ) -> Result<Option<MembersView<'_, V>>, AccessError> {
        self.entry_touched(key)?.map_or(Ok(None), |entry| entry.members(self.now_ms))
    }

    /// Runs `edit` on the collection. Returns `None` if it is missing and `missing` forbids
    /// creating it. A collection that is empty afterwards is removed.
    pub(crate) fn edit_members<V: StoredType, R>(
        &mut self,
        key: KeyRef<'_>,
        missing: Missing,
        edit: impl FnOnce(&mut MembersEdit<'_, V>) -> R,
    ) -> Result<Option<R>, AccessError> {
        // In `hc:seen` the values matter too.
        let names_members = matches!(V::KIND, Kind::Set | Kind::Hash | Kind::SortedSet)
            && !matches!((V::KIND, key.name), (Kind::Hash, [b'h', b'c', b':', ..]))
            && !self.skips_recorder;
        let recorded = if names_members { Some((&self.keyspace.recording, &key)) } else { None };
        let marker =
            if V::KIND == Kind::SortedSet { self.keyspace.removal_marker(&key) } else { None };
        self.skips_recorder |= names_members;
        let result =
            self.edit_or_create(key, V::KIND, missing, V::of_mut, |target, write, removals| {
                let mut members = MembersEdit {
                    target,
                    write: *write,
                    changed: false,
                    removals,
                    recorded,
                    marker,
                };
                let result = edit(&mut members);
                Edited { result, changed: members.changed }
            });
        self.skips_recorder &= !names_members;
        result
    }

    /// Replaces the key by a collection of the members that `fill` adds.
    pub(super) fn refill<V: StoredType>(
        &mut self,
        key: KeyRef<'_>,
        fill: impl FnOnce(&mut MembersEdit<'_, V>),
    ) {
        self.vacate(key);
        // The key was just deleted, so it cannot have another type.
        self.fill(key, fill);
    }

    /// Lets `fill` add members to a key. Returns `None` if that has another type.
    pub(super) fn fill<V: StoredType>(
        &mut self,
        key: KeyRef<'_>,
        fill: impl FnOnce(&mut MembersEdit<'_, V>),
    ) -> Option<()> {
        self.edit_members(key, Missing::Create, fill).ok()?
    }

    /// Runs `edit` on a key of type `kind`, or on an empty collection that is then stored.
    /// `members_in` finds the collection in a state that can be changed in place.
    pub(super) fn edit_or_create<T, R>(
        &mut self,
        key: KeyRef<'_>,
        kind: Kind,
        missing: Missing,
        members_in: impl Fn(&mut State) -> Option<&mut T>,
        edit: impl FnOnce(EditTarget<'_, T>, &Write, &mut LoggedRemovals) -> Edited<R>,
    ) -> Result<Option<R>, AccessError> {
        let me = self.keyspace.me();
        let mut edit = Some(edit);
        let changed = self.log_removals(key, |keys, removals| {
            keys.change(key, |entry, write| match entry.kind(write.now_ms) {
                Some(other) if other != kind => Err(AccessError::WrongType),
                None if missing == Missing::Skip => Ok(None),
                visible => Ok(edit.take().map(|edit| {
                    let edit = |target: EditTarget<'_, T>| edit(target, write, removals);
                    entry.edit_members(me, write, visible.is_none(), &members_in, edit)
                })),
            })
        });
        if let Some(result) = changed {
            return Ok(result?.map(|edited| edited.result));
        }
        let (Missing::Create, Some(edit), Some(mut state)) = (missing, edit, State::empty(kind))
        else {
            return Ok(None);
        };
        let write = self.keyspace.write(self.now_ms);
        // The key is new, so the log needs no record of members that the edit adds and removes.
        let edited = members_in(&mut state)
            .map(|members| edit(EditTarget::Members(members), &write, &mut self.new_removals()));
        if state.members().is_some_and(|members| !members.is_empty()) {
            self.put_new(key, state, Deadline::Keep, &write);
        }
        Ok(edited.map(|edited| edited.result))
    }
}

impl Entry {
    /// The visible collection of an entry whose expired data has been purged.
    pub(crate) fn members<V: StoredType>(
        &self,
        now_ms: u64,
    ) -> Result<Option<MembersView<'_, V>>, AccessError> {
        match (self.kind(now_ms), V::of(&self.state), &*self.state) {
            (None, ..) => Ok(None),
            (Some(_), Some(members), _) => Ok(Some(MembersView::of(members))),
            (Some(kind), None, State::Whole(whole)) if kind == V::KIND => {
                Ok(Some(view(&whole.key, now_ms)))
            }
            _ => Err(AccessError::WrongType),
        }
    }

    fn edit_members<T, R>(
        &mut self,
        me: Replica,
        write: &Write,
        was_empty: bool,
        members_in: impl Fn(&mut State) -> Option<&mut T>,
        edit: impl FnOnce(EditTarget<'_, T>) -> R,
    ) -> R {
        let is_past = self.is_past(write.now_ms);
        if let (Some(members), false) = (self.state.in_place().and_then(members_in), is_past) {
            let edited = edit(EditTarget::Members(members));
            if was_empty {
                self.clear_deadline_if_filled();
            }
            return edited;
        }
        self.edit_key(me, write, |key| {
            key.edit_keeping_deadline(write, |key| edit(EditTarget::Whole(key)))
        })
    }
}

pub(super) fn view<V: Value>(key: &Key, now_ms: u64) -> MembersView<'_, V> {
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

impl<'a, V: Value> MembersView<'a, V> {
    pub(crate) fn of(members: &'a Compact<V>) -> MembersView<'a, V> {
        match members {
            Compact::Packed(packed) => MembersView::Packed(packed, OnceCell::new()),
            Compact::Full(full) => MembersView::One(full),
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
    pub(crate) fn value(&self, member: &[u8]) -> Option<V> {
        either!(self.either(), members => members.get(member))
    }

    /// Whether the collection has a member that the replica `by` has added.
    pub(crate) fn has_added(&self, member: &[u8], by: Replica) -> bool {
        either!(self.either(), members => members.has_added(member, by))
    }

    /// The deadline of a member: `None` if there is no such member, `Some(None)` if it does not
    /// expire.
    pub fn deadline(&self, member: &[u8]) -> Option<Option<u64>> {
        either!(self.either(), members => members.deadline_ms(member))
    }

    /// Whether any member may have a deadline. If not, the caller need not look up each member's.
    pub(crate) fn has_deadlines(&self) -> bool {
        either!(self.either(), members => members.next_expiry_ms()).is_some()
    }
}

impl<V: Value<Series = ()>> MembersView<'_, V> {
    /// The names of the members.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &[u8]> + Clone {
        self.either().map_either(Packed::iter, Collection::iter)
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
    /// may be returned twice.
    pub fn scan(&self, cursor: u64, count: usize) -> (u64, Vec<&[u8]>) {
        let packed = match self.either() {
            Left(packed) => packed,
            Right(members) => return members.scan(cursor, count.max(1)),
        };
        let top = match cursor {
            0 => packed.len(),
            cursor => usize::try_from(cursor).unwrap_or(usize::MAX).min(packed.len()),
        };
        let bottom = top.saturating_sub(count.max(1));
        let members = (bottom..top).rev().filter_map(|position| packed.at(position)).collect();
        (bottom as u64, members)
    }
}

impl<V: Value> MembersEdit<'_, V> {
    /// Tells the recorder of a member if it `has_moved` in or out, and returns that flag.
    #[inline(always)]
    pub(super) fn note_if(&self, has_moved: bool, member: &[u8]) -> bool {
        if has_moved
            && let Some((recording, key)) = self.recorded
            && let Some(noted) = recording.noted(key)
        {
            noted.note_member(member);
            // The last member may have hidden a value of another type.
            if let EditTarget::Whole(key) = &self.target
                && key.kind(self.write.now_ms).is_some_and(|kind| kind != V::KIND)
            {
                noted.note_whole();
            }
        }
        has_moved
    }

    /// Removes a member that has increments, before a write replaces its value. The collection then
    /// needs no tombstone for those increments, and stays packed. Returns the deadline with which
    /// to add the member again. Returns `None`, and changes nothing, if the member has no
    /// increments or the log cannot record removals by name.
    pub(crate) fn drop_counts(
        &mut self,
        name: &[u8],
        deadline: MemberDeadline,
    ) -> Option<MemberDeadline> {
        let EditTarget::Members(members) = &mut self.target else { return None };
        let Compact::Packed(packed) = &**members else { return None };
        if !self.removals.is_allowed || !packed.value(name)?.is_counted() {
            return None;
        }
        let known = packed.deadline_ms(name)?;
        self.removals.remove(members, name, self.write.tombstones);
        Some(deadline.given(Some(known)))
    }

    /// Removes a member; returns whether it existed.
    pub fn remove(&mut self, member: &[u8]) -> bool {
        let was_in = match &mut self.target {
            EditTarget::Members(members) => {
                self.removals.remove(members, member, self.write.tombstones)
            }
            EditTarget::Whole(key) => key.remove_member::<V>(&self.write, member),
        };
        // A new score hides how old a member is, so all are marked.
        if let Some(marker) = self.marker.filter(|_| was_in) {
            marker.mark(Some(member), self.write.now_ms);
        }
        self.changed |= was_in;
        self.note_if(was_in, member)
    }

    /// Adds a member, or changes its value; returns whether it is new.
    pub(crate) fn change(
        &mut self,
        name: &[u8],
        deadline: MemberDeadline,
        edit: impl Fn(&mut V),
    ) -> bool {
        self.changed = true;
        let is_new = match &mut self.target {
            EditTarget::Members(members) => members.change(&self.write, name, deadline, edit),
            EditTarget::Whole(key) => key.change_member(&self.write, name, deadline, edit),
        };
        self.note_if(is_new, name)
    }

    /// Sets or removes a member's deadline; returns false if there is no such member. A deadline
    /// that has passed removes the member.
    pub fn set_deadline(&mut self, member: &[u8], at_ms: Option<u64>) -> bool {
        if at_ms.is_some_and(|at_ms| at_ms <= self.write.now_ms) {
            return self.remove(member);
        }
        let write = &self.write;
        let is_in = match &mut self.target {
            EditTarget::Members(members) if members.contains(member) => {
                members.change(write, member, MemberDeadline::Change(at_ms), |_| {});
                true
            }
            EditTarget::Members(_) => false,
            EditTarget::Whole(key) => key.expire_member::<V>(write, member, at_ms),
        };
        self.changed |= is_in;
        is_in
    }

    /// The collection in its current state.
    pub fn view(&self) -> MembersView<'_, V> {
        match &self.target {
            EditTarget::Members(members) => MembersView::of(members),
            EditTarget::Whole(key) => view(key, self.write.now_ms),
        }
    }
}
