//! Conversion between an entry and the whole key that it encodes.

use super::counted::{Counted, countable};
use super::entry::{Entry, NEVER_EXPIRES};
use super::extras::{CompactId, DeadlineWriter};
use super::flags::{DIRTY, GROUPED, PARTLY_DIRTY};
use super::form::{Form, FormContext};
use super::smallest_form::Compacted;
use super::state::{State, with_form};
use super::whole::Whole;
use headcount_base::{Name, Replica, Stamp, Tag};
use headcount_crdt::{
    Collections, Count, Counter, DeadlineRegister, Key, LocalContribution, MemberCursor, Members,
    Plain, Tombstones, Write,
};

impl State {
    /// The collections, each with the id of its generation. That of a compact form is `id`.
    pub(super) fn collections(&self, id: Tag) -> impl Iterator<Item = (Tag, &dyn Members)> {
        let generations = self.as_whole().into_iter().flat_map(|whole| whole.key.generations());
        let of_key = generations
            .flat_map(|it| it.collections().each().map(|(_, members)| (it.id(), members as _)));
        of_key.chain(self.members().map(|members| (id, members)))
    }

    /// The key that `to_key` returns, without some collections, which are not copied.
    pub(super) fn without_collections(
        &self,
        is_left_out: &dyn Fn(&dyn Members) -> bool,
        to_key: impl FnOnce() -> Key,
    ) -> Key {
        match self {
            State::Whole(whole) => whole.key.without_collections(is_left_out),
            _ if self.members().is_some_and(is_left_out) => Key::default(),
            _ => to_key().without_collections(is_left_out),
        }
    }

    /// The key that the state encodes. A compact form needs the id and the deadline.
    pub(super) fn to_key(&self, context: &FormContext, id: Tag, deadline: DeadlineRegister) -> Key {
        match self {
            State::Counted(counted) => counted.to_key(context.me),
            State::Whole(whole) => whole.key.clone(),
            state => {
                if let Some(plain) = with_form!(state, form => form.plain(context.created)) {
                    return Plain { id, deadline, replica: context.writer, ..plain }.to_key();
                }
                let counter = with_form!(state, form => form.to_counter(context));
                let collections = state.members().map(Members::to_collections).unwrap_or_default();
                Key::single(id, deadline, counter, collections)
            }
        }
    }
}

impl Entry {
    /// The state of the key, without the generations that were set aside.
    pub(crate) fn to_key(&self, me: Replica) -> Key {
        self.state.to_key(&self.context(me), self.id(), self.deadline(me))
    }

    /// The state of the key with all its generations, as it is saved and sent to peers.
    pub(crate) fn to_full_key(&self, me: Replica) -> Key {
        self.with_superseded(self.to_key(me))
    }

    /// A key with the entry's deadline, which has only these collections.
    fn key_of(&self, me: Replica, collections: Collections) -> Key {
        Key::single(self.id(), self.deadline(me), Counter::default(), collections)
    }

    fn context(&self, me: Replica) -> FormContext {
        FormContext { me, writer: self.writer(me), created: self.state.created() }
    }

    /// As [`Entry::to_key`], but moves members out instead of copying them. The caller must give
    /// the entry a state again.
    pub(crate) fn take_key(&mut self, me: Replica) -> Key {
        let Some(state) = self.state.in_place() else { return self.to_key(me) };
        match std::mem::replace(state, State::NOTHING) {
            State::Counted(mut counted) => counted.take_key(me),
            State::Whole(whole) => whole.key,
            compact => match compact.into_members() {
                Ok(members) => self.key_of(me, members),
                Err(other) => {
                    *state = other;
                    self.to_key(me)
                }
            },
        }
    }

    /// The state, borrowed without allocation; `None` unless its form is one of the commonest.
    pub(crate) fn plain(&self, me: Replica) -> Option<Plain<'_>> {
        let plain = with_form!(&*self.state, form => form.plain(self.state.created()))?;
        Some(Plain {
            id: self.id(),
            deadline: self.deadline(me),
            replica: self.writer(me),
            ..plain
        })
    }

    /// The state of a counter that consists only of increments.
    pub(crate) fn count(&self, me: Replica) -> Option<Count> {
        let context = self.context(me);
        if let Some(cells) = with_form!(&*self.state, form => form.plain_cells(&context)) {
            return Some(Count {
                id: self.id(),
                deadline: self.deadline(me),
                created: context.created,
                cells,
            });
        }
        let Plain { id, deadline, replica, created, counted, .. } = self.plain(me)?;
        let cell = counted?.to_cell().plain()?;
        Some(Count { id, deadline, created, cells: [(replica, cell)].into_iter().collect() })
    }

    /// Whether the entry is a counter with the cells of several replicas, which this node has only
    /// incremented since the last drain.
    pub(crate) fn can_omit_other_counts(&self) -> bool {
        self.is_merged_count() && self.flags.has(PARTLY_DIRTY)
    }

    /// Whether the entry has one of the compact forms of a counter that was never set or reset.
    #[inline]
    pub(crate) fn is_count(&self) -> bool {
        matches!(
            *self.state,
            State::Rising { .. } | State::ExpiringRising { .. } | State::OwnCount(_)
        ) || self.is_merged_count()
    }

    pub(crate) fn is_merged_count(&self) -> bool {
        matches!(
            *self.state,
            State::Small { .. }
                | State::MergedRising { .. }
                | State::Merged { .. }
                | State::ExpiringSmall { .. }
                | State::ExpiringMerged { .. }
        )
    }

    /// Takes the delta for the next batch. Of a collection, it has only the members that this node
    /// has changed since the last call.
    pub(crate) fn take_delta(&mut self, me: Replica) -> Key {
        if let Some(members) = self.state.members_mut() {
            let delta = members.take_delta(me);
            return self.key_of(me, delta);
        }
        match self.state.in_place() {
            Some(State::Counted(counted)) => {
                counted.fold_into_key(me);
                counted.whole.key.take_delta(me)
            }
            Some(State::Whole(whole)) => whole.key.take_delta(me),
            _ => self.to_key(me),
        }
    }

    /// Takes a part of the next delta, if the entry is a collection with more than `max` changed
    /// members.
    pub(crate) fn take_part(&mut self, me: Replica, max: usize) -> Option<Key> {
        let part = self.state.members_mut()?.take_part(max)?;
        Some(self.key_of(me, part))
    }

    /// Reads about `count` members of a larger collection, from a cursor on
    /// ([`Members::part_from`]).
    pub(crate) fn part_from(
        &self,
        cursor: Option<&MemberCursor>,
        count: usize,
        me: Replica,
    ) -> Option<(Key, MemberCursor)> {
        let members = self.state.members().filter(|members| members.known_len() > count)?;
        let (part, next) = members.part_from(cursor, count)?;
        let part = self.key_of(me, part);
        Some((if cursor.is_none() { self.with_superseded(part) } else { part }, next))
    }

    /// The current state of those parts of the key that `delta` has changed ([`Key::part`]).
    pub(crate) fn part(&self, delta: &Key, me: Replica) -> Key {
        let mut part = match (self.state.members(), &*self.state) {
            (Some(members), _) => {
                let same = delta.generations().iter().find(|delta| delta.id() == self.id());
                let part = same.map(|delta| members.part(delta.collections()));
                part.map_or_else(Key::default, |part| self.key_of(me, part))
            }
            (None, State::Whole(whole)) => whole.key.part(delta),
            (None, _) => self.to_key(me).part(delta),
        };
        part.put_back(self.superseded_parts(delta));
        part
    }

    /// This replica's increments of the key.
    pub(crate) fn own(&self, me: Replica) -> LocalContribution {
        // A key that was loaded before the epoch was decided names even this replica.
        match self.is_of_another() && self.writer(me) != me {
            true => LocalContribution::default(),
            false => with_form!(&*self.state, form => form.own(&self.context(me))),
        }
    }

    /// A copy of the key's tombstones, without its live state.
    pub(crate) fn only_tombstones(&self, me: Replica, now_ms: u64) -> Key {
        let mut tombstones = match self.key() {
            Some(key) => key.only_tombstones(now_ms),
            None => self.to_key(me).only_tombstones(now_ms),
        };
        tombstones.put_back([self.with_superseded(Key::default()).only_tombstones(u64::MAX)]);
        tombstones
    }

    /// The whole key, if the entry holds one. It may lack this replica's latest increments.
    pub(crate) fn key(&self) -> Option<&Key> {
        self.state.as_whole().map(|whole| &whole.key)
    }

    /// The deadline register of a compact form.
    pub(crate) fn deadline(&self, me: Replica) -> DeadlineRegister {
        if self.deadline_stamp() == Stamp::NEVER {
            return DeadlineRegister::default();
        }
        let at_ms = (self.expires_at_ms() != NEVER_EXPIRES).then_some(self.expires_at_ms());
        DeadlineRegister::written(Tag::new(self.deadline_stamp(), self.deadline_writer(me)), at_ms)
    }

    /// DEL: resets everything that this node has seen of the key.
    pub(crate) fn delete(&mut self, me: Replica, write: &Write) {
        self.recall_values(me, write.now_ms);
        let deletion = self.after_deletion(me).filter(|_| !self.is_past(write.now_ms));
        if deletion.and_then(|deletion| self.set_deletion(&deletion, me)).is_some() {
            return;
        }
        let members = self.state.members_mut();
        if members.and_then(|it| it.delete_in_place(write.tombstones)).is_some() {
            return;
        }
        let mut whole = self.take_key(me);
        whole.delete(write);
        self.set_key(whole, me, write.now_ms);
    }

    /// Renames the entry. The log knows nothing under the new name, so the next delta is the whole
    /// key.
    pub(crate) fn rename(&mut self, name: &[u8], tombstones: Tombstones) {
        self.name = Name::from_slice(name);
        self.flags.lower(DIRTY | GROUPED | PARTLY_DIRTY);
        self.state.edit_superseded(std::mem::take);
        self.clear_gc_cycles();
        self.forget_parts();
        match (self.state.members_mut(), tombstones) {
            (_, Tombstones::Drop) => {}
            (Some(members), _) => members.mark_all_unsent(tombstones),
            (None, _) => {
                let whole = self.state.in_place().and_then(State::as_whole_mut);
                whole.into_iter().for_each(|whole| whole.key.mark_all_unsent(tombstones));
            }
        }
    }

    /// Replaces the state by a whole key, in the smallest form that holds it.
    pub(crate) fn set_key(&mut self, mut key: Key, me: Replica, now_ms: u64) {
        match Compacted::of_key(&mut key, me) {
            Some(compacted) => self.set_compacted(compacted),
            None => self.set_whole(key, me, now_ms),
        }
        if let Some(members) = self.state.members_mut() {
            members.shrink();
        }
    }

    /// As [`Entry::set_key`], after a write. Its tombstones are dropped if nobody needs them.
    pub(crate) fn set_written(&mut self, mut key: Key, me: Replica, write: &Write) {
        if write.tombstones == Tombstones::Drop {
            key.collect_all(write.now_ms);
        }
        self.set_key(key, me, write.now_ms);
    }

    pub(super) fn set_compacted(&mut self, compacted: Compacted) {
        let Compacted { state, id, deadline, writer, deadline_writer } = compacted;
        self.writer = writer;
        self.set_state(state, deadline_writer, deadline.tag().stamp, deadline.at_ms());
        self.set_id(id);
    }

    /// Prepares an entry for a change by this replica. A compact form that another replica has
    /// written is converted to a whole key.
    pub(crate) fn make_changeable(&mut self, me: Replica, now_ms: u64) {
        if self.is_of_another() {
            let key = self.take_key(me);
            self.set_whole(key, me, now_ms);
            // Otherwise the conversion would look like new tombstones after the change.
            self.mark_tombstones(now_ms);
        }
    }

    /// Replaces the state by a whole key, without looking for a compact form.
    pub(super) fn set_whole(&mut self, key: Key, me: Replica, now_ms: u64) {
        self.writer = None;
        let expires_at_ms = key.deadline_ms(now_ms);
        let (start, first_expiry_ms) = (countable(&key, me, now_ms), key.next_expiry_ms(now_ms));
        let whole = Whole::new(key, first_expiry_ms.unwrap_or(NEVER_EXPIRES));
        let state = match start {
            Some(start) => State::Counted(Box::new(Counted::new(start, whole))),
            None => State::Whole(Box::new(whole)),
        };
        self.set_state(state, DeadlineWriter::Writer, Stamp::NEVER, expires_at_ms);
        self.set_id(CompactId::default());
    }

    /// Runs `edit` on the state as a whole key, and then stores it in the smallest form. The key
    /// stays in the entry during the edit, so that no data is lost if `edit` panics.
    pub(crate) fn edit_key<R>(
        &mut self,
        me: Replica,
        write: &Write,
        edit: impl FnOnce(&mut Key) -> R,
    ) -> R {
        if !matches!(*self.state, State::Whole(_)) {
            let key = self.take_key(me);
            self.state.set(State::whole(key));
        }
        let Some(State::Whole(whole)) = self.state.in_place() else {
            unreachable!("it was just stored")
        };
        let result = edit(&mut whole.key);
        let key = std::mem::take(&mut whole.key);
        self.set_written(key, me, write);
        result
    }
}
