//! Access to collections of any type. The file of each type builds on this one.

use crate::forms::{AccessError, Entry, PARTLY_DIRTY, State, StoredType};
use crate::key::KeyRef;
use crate::scope::{Edited, Keys, LoggedRemovals, MemberHooks, Notice, Written};
use crate::table::RemovalProver;
use headcount_base::{Replica, Tag};
use headcount_crdt::{Compact, Deadline, Key, Kind, MemberDeadline, MembersView, Value, Write};

/// Whether `Keys::edit_members` creates a key that does not exist.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Missing {
    Create,
    Skip,
}

/// A collection being changed.
pub struct MembersEdit<'e, V: Value> {
    pub(crate) target: EditTarget<'e, Compact<V>>,
    pub write: Write,
    pub(crate) changed: bool,
    removals: &'e mut LoggedRemovals,
    /// Whether a field that existed was incremented. That alone does not set `changed`.
    pub(super) has_counted: bool,
    hooks: Option<MemberHooks<'e>>,
    prover: Option<RemovalProver<'e>>,
}

pub(crate) enum EditTarget<'e, T> {
    /// The entry's state holds only the collection.
    Members(&'e mut T),
    /// The entry needs a whole key, for example because it has several generations.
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
        self.edit_members_with(key, missing, Notice::ALL, edit)
    }

    #[inline]
    fn edit_members_with<V: StoredType, R>(
        &mut self,
        key: KeyRef<'_>,
        missing: Missing,
        notice: Notice,
        edit: impl FnOnce(&mut MembersEdit<'_, V>) -> R,
    ) -> Result<Option<R>, AccessError> {
        let hooks = MemberHooks::of(self.keyspace, (&key, V::KIND), self.author);
        let prover =
            if V::KIND == Kind::SortedSet { RemovalProver::of(self.keyspace, &key) } else { None };
        let notice = Notice { members: hooks.is_none(), ..notice };
        self.edit_or_create(
            (key, V::KIND),
            missing,
            notice,
            V::of_mut,
            |target, write, removals| {
                if let EditTarget::Members(members) = &target {
                    members.load_parts();
                }
                MembersEdit { prover, ..MembersEdit::new(target, write, removals, hooks) }.run(edit)
            },
        )
    }

    /// Replaces the key by a collection of the members that `fill` adds.
    pub(super) fn refill<V: StoredType>(
        &mut self,
        key: KeyRef<'_>,
        notice: Notice,
        fill: impl FnOnce(&mut MembersEdit<'_, V>),
    ) {
        self.vacate(key);
        // The key was just deleted, so it cannot have another type.
        self.fill(key, notice, fill);
    }

    /// Lets `fill` add members to a key. Returns `None` if that has another type.
    pub(super) fn fill<V: StoredType>(
        &mut self,
        key: KeyRef<'_>,
        notice: Notice,
        fill: impl FnOnce(&mut MembersEdit<'_, V>),
    ) -> Option<()> {
        self.edit_members_with(key, Missing::Create, notice, fill).ok()?
    }

    /// Runs `edit` on a key of type `kind`, or on an empty collection that is then stored.
    /// `members_in` finds the collection in a state that can be changed in place.
    pub(super) fn edit_or_create<T, R>(
        &mut self,
        (key, kind): (KeyRef<'_>, Kind),
        missing: Missing,
        notice: Notice,
        members_in: impl Fn(&mut State) -> Option<&mut T>,
        edit: impl FnOnce(EditTarget<'_, T>, &Write, &mut LoggedRemovals) -> Edited<R>,
    ) -> Result<Option<R>, AccessError> {
        let me = self.keyspace.me();
        let mut edit = Some(edit);
        let changed = self.log_removals(key, |keys, removals| {
            keys.change_part(key, Written::Members, notice, |entry, write| {
                let edited = match entry.kind(write.now_ms) {
                    Some(other) if other != kind => Err(AccessError::WrongType),
                    None if missing == Missing::Skip => Ok(None),
                    visible => Ok(edit.take().map(|edit| {
                        let edit = |target: EditTarget<'_, T>| edit(target, write, removals);
                        entry.edit_members(me, write, visible.is_none(), &members_in, edit)
                    })),
                };
                if !matches!(edited, Ok(Some(Edited { has_only_counted: true, .. }))) {
                    entry.flags.lower(PARTLY_DIRTY);
                }
                edited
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
            self.put_new(key, (state, Deadline::Keep), &write, notice);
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
                Ok(Some(MembersView::of_key(&whole.key, now_ms)))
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
        let needs_key = self.is_past(write.now_ms) || was_empty && self.may_await_members();
        if let (Some(members), false) = (self.state.in_place().and_then(members_in), needs_key) {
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

impl<'e, V: Value> MembersEdit<'e, V> {
    #[inline]
    pub(super) fn new(
        target: EditTarget<'e, Compact<V>>,
        write: &Write,
        removals: &'e mut LoggedRemovals,
        hooks: Option<MemberHooks<'e>>,
    ) -> MembersEdit<'e, V> {
        let (changed, has_counted) = (false, false);
        MembersEdit { target, write: *write, changed, has_counted, removals, hooks, prover: None }
    }

    #[inline]
    pub(super) fn run<R>(mut self, edit: impl FnOnce(&mut Self) -> R) -> Edited<R> {
        let result = edit(&mut self);
        let has_only_counted = self.has_counted
            && !self.changed
            && matches!(self.target, EditTarget::Members(_))
            && self.hooks.is_some_and(MemberHooks::sends_counts_alone);
        Edited { result, changed: self.changed || self.has_counted, has_only_counted }
    }

    /// Reports a member if it `has_moved` in or out, and returns that flag.
    #[inline(always)]
    pub(super) fn note_if(&self, has_moved: bool, member: &[u8]) -> bool {
        if let Some(hooks) = self.hooks.filter(|_| has_moved) {
            // The last member may have hidden a value of another type.
            hooks.note(member, || match &self.target {
                EditTarget::Whole(key) => {
                    key.kind(self.write.now_ms).is_some_and(|it| it != V::KIND)
                }
                EditTarget::Members(_) => false,
            });
        }
        has_moved
    }

    /// Removes a member that has increments, before a write replaces its value. The collection then
    /// needs no tombstone for those increments, and stays small. Returns the old value, and the
    /// deadline with which to add the member again. Returns `None`, and changes nothing, if the
    /// member has no increments or the log cannot record removals by name.
    pub(crate) fn drop_counts(
        &mut self,
        name: &[u8],
        deadline: MemberDeadline,
    ) -> Option<(V, MemberDeadline)> {
        let EditTarget::Members(members) = &mut self.target else { return None };
        let (value, known) = self.removals.is_allowed.then(|| members.removable_counts(name))??;
        self.removals.remove(members, name, self.write.tombstones);
        Some((value, deadline.given(Some(known))))
    }

    /// Fills a key that has just been deleted: adds members with their deadlines. `edit` writes the
    /// given value with a tag.
    pub(super) fn add_all<'m, T>(
        &mut self,
        members: impl Iterator<Item = (&'m [u8], T, Option<u64>)>,
        edit: impl Fn(&mut V, Tag, &T),
    ) {
        let (tag, hooks) = (self.write.tag, self.hooks);
        let edit = |value: &mut V, given: &T| edit(value, tag, given);
        if let EditTarget::Members(all) = &mut self.target {
            return all.change_all(&self.write, members, edit, |name| {
                self.changed = true;
                hooks.inspect(|hooks| hooks.note(name, || false));
            });
        }
        for (name, given, at_ms) in members {
            self.change(name, MemberDeadline::Set(at_ms), |value| edit(value, &given));
        }
    }

    /// Removes a member; returns whether it existed.
    pub fn remove(&mut self, member: &[u8]) -> bool {
        let was_in = match &mut self.target {
            EditTarget::Members(members) => {
                self.removals.remove(members, member, self.write.tombstones)
            }
            EditTarget::Whole(key) => key.remove_member::<V>(&self.write, member),
        };
        // A new score hides how old a member is, so all get a proof.
        if let Some(prover) = self.prover.filter(|_| was_in) {
            prover.note(Some(member), self.write.now_ms);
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
            EditTarget::Whole(key) => MembersView::of_key(key, self.write.now_ms),
        }
    }
}
