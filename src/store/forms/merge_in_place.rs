//! Merges the common shapes of a key into the compact forms, without building a whole key.
//!
//! The result is the same as that of [`Key::merge`](headcount_crdt::Key::merge), which a test
//! checks. Nothing in the entry may have expired. After a merge that returns `None`, the
//! caller merges the whole key.

use super::entry::Entry;
use super::extras::{CompactId, DeadlineWriter};
use super::merged_count::MergedRising;
use super::smallest_form::{Compacted, named_deadline_writer, named_writer};
use super::state::State;
use super::{EXPIRED, VISIBLE};
use headcount_base::derived_key::Derived;
use headcount_base::{Replica, Tag};
use headcount_crdt::{
    Compact, Count, Deadline, DeadlineRegister, DecodedState, Deletion, Field, Generation,
    MembersDelta, Merged, Plain, Tombstones,
};

/// What a merge needs to know about the node and the entry.
#[derive(Clone, Copy, Debug)]
pub(crate) struct MergeContext {
    pub(crate) me: Replica,
    pub(crate) now_ms: u64,
    pub(crate) tombstones: Tombstones,
    pub(crate) has_peers: bool,
    /// Whether the entry was just created, and its state is only a placeholder.
    pub(crate) is_new: bool,
}

impl Entry {
    /// Merges a state. Returns `None` if that needs the whole key.
    pub(crate) fn merge_in_place(
        &mut self,
        theirs: &DecodedState<'_>,
        context: &MergeContext,
    ) -> Option<Merged> {
        let is_same = |id: Tag| context.is_new || id == self.id();
        let has_changed = match theirs {
            DecodedState::Count(count) if is_same(count.id) => self.merge_count(count, context)?,
            DecodedState::Plain(plain) if is_same(plain.id) => self.merge_string(plain, context)?,
            DecodedState::Deletion(it) if is_same(it.id) => self.merge_deletion(it, context)?,
            DecodedState::Members(id, deadline, delta) if is_same(*id) => {
                if context.is_new {
                    self.set_id(CompactId::of(*id)?);
                }
                return self.merge_members(deadline, delta, context);
            }
            DecodedState::Key(key) => self.merge_renewal(key.only_generation()?, context)?,
            _ => return None,
        };
        Some(Merged { is_contiguous: true, has_changed, needs_forwarding: false })
    }

    /// Merges a state that changes neither members, deadlines nor tombstones of a visible key:
    /// later counts of a counter or of fields, and heartbeats. Sets `has_changed` if the entry
    /// changes, which it may in part even if the result is `None`.
    #[inline]
    pub(crate) fn merge_values(
        &mut self,
        theirs: &DecodedState<'_>,
        me: Replica,
        now_ms: u64,
        has_changed: &mut bool,
    ) -> Option<()> {
        let is_same = |entry: &Entry, id: Tag, deadline: &DeadlineRegister| {
            entry.is_lasting(now_ms) && entry.has_id_and_deadline(id, deadline, me)
        };
        match theirs {
            DecodedState::Count(Count { id, deadline, created, cells }) => {
                let known = self.state.created();
                (*created <= known && is_same(self, *id, deadline)).then_some(())?;
                *has_changed = self.state.raise_cells(known, cells, me)?;
                Some(())
            }
            DecodedState::Members(id, deadline, MembersDelta::Set(delta)) => {
                is_same(self, *id, deadline).then_some(())?;
                let State::Set(set) = self.state.in_place()? else { return None };
                set.merge_renewals(delta, has_changed)
            }
            DecodedState::Members(id, deadline, MembersDelta::Hash(delta)) => {
                is_same(self, *id, deadline).then_some(())?;
                self.counted_hash()?.0.merge_counts(delta, has_changed)
            }
            DecodedState::FieldCount(id, deadline, delta) => {
                is_same(self, *id, deadline).then_some(())?;
                let (hash, is_history) = self.counted_hash()?;
                hash.merge_count(delta, is_history).map(|()| *has_changed = true)
            }
            _ => None,
        }
    }

    /// The key's only collection, if it is a hash, and whether it is a history. The values in other
    /// derived keys matter to the recorder, so these return `None`.
    #[inline]
    fn counted_hash(&mut self) -> Option<(&mut Compact<Field>, bool)> {
        let is_history = Derived::History.may_name(&self.name);
        (is_history == self.name.starts_with(b"hc:")).then_some(())?;
        let State::Hash(hash) = self.state.in_place()? else { return None };
        Some((hash, is_history))
    }

    /// Whether the key is visible, and nothing in it has expired.
    #[inline]
    pub(crate) fn is_lasting(&self, now_ms: u64) -> bool {
        self.flags.has(VISIBLE) && !self.flags.has(EXPIRED) && self.first_expiry_ms() > now_ms
    }

    fn merge_count(&mut self, theirs: &Count, context: &MergeContext) -> Option<bool> {
        let mut count = if context.is_new {
            Count { id: theirs.id, ..Count::default() }
        } else {
            self.count(context.me)?
        };
        let before = (count.deadline, count.created);
        if !count.merge(theirs) {
            return Some(false);
        }
        if count.deadline.is_past(context.now_ms) || before.0.had_passed_at(theirs.created) {
            return None;
        }
        // Usually only a cell has changed, and the allocation can be used again.
        if before == (count.deadline, count.created)
            && let Some(known) = self.state.merged_rising_mut()
            && let Some(merged) = MergedRising::of(count.created, &count.cells, context.me)
        {
            *known = merged;
        } else {
            self.set_compacted(Compacted::of_count(&count, context.me)?);
        }
        Some(true)
    }

    /// Replaces a string, or its tombstone, by one that was written later.
    fn merge_string(&mut self, theirs: &Plain<'_>, context: &MergeContext) -> Option<bool> {
        let string = theirs.base.filter(|_| theirs.counted.is_none())?;
        let mut deadline = theirs.deadline;
        if !context.is_new {
            let (written, mine) = match self.plain(context.me) {
                Some(it) => {
                    it.counted.is_none().then(|| (Tag::new(it.created, it.replica), it.deadline))?
                }
                None => self
                    .deletion(context.me)
                    .filter(|it| it.added == 0 && !self.has_superseded())
                    .map(|it| (it.created, it.deadline))?,
            };
            deadline = Some(mine).filter(|it| !it.had_passed_at(theirs.created))?;
            deadline.merge(&theirs.deadline);
            if Tag::new(theirs.created, theirs.replica) <= written {
                return (deadline == mine).then_some(false);
            }
        }
        if deadline.is_past(context.now_ms) {
            return None;
        }
        if let (Some(at_ms), Some(writer)) =
            (deadline.at_ms(), named_writer(theirs.replica, context.me))
            && deadline.tag() == Tag::new(theirs.created, theirs.replica)
            && self.overwrite_string(theirs.created, string, at_ms)
        {
            self.writer = writer;
            return Some(true);
        }
        let until = deadline.at_ms().map_or(Deadline::Keep, Deadline::At);
        let state = State::string_until(theirs.created, string, until);
        self.set_compacted(Compacted::of_one(
            state,
            theirs.replica,
            CompactId::of(theirs.id)?,
            deadline,
            context.me,
        )?);
        Some(true)
    }

    /// Replaces a string, a counter or a tombstone by a tombstone that covers it.
    fn merge_deletion(&mut self, theirs: &Deletion, context: &MergeContext) -> Option<bool> {
        let MergeContext { me, now_ms, is_new, .. } = *context;
        let mut deadline = theirs.deadline;
        if !is_new {
            let mine = self.after_deletion(me).filter(|mine| theirs.covers(mine))?;
            if mine.deadline.had_passed_at(theirs.created.stamp) || self.has_superseded() {
                return None;
            }
            deadline.merge(&mine.deadline);
        }
        if deadline.is_past(now_ms) {
            return None;
        }
        let had_value = self.kind(now_ms).is_some();
        self.set_deletion(&Deletion { deadline, ..*theirs }, me).map(|()| had_value)
    }

    /// Merges a new deadline of a string that the entry has, without copying the string.
    fn merge_renewal(&mut self, theirs: &Generation, context: &MergeContext) -> Option<bool> {
        let mine = self.plain(context.me).filter(|mine| mine.id == theirs.id())?;
        theirs.omitted_string().filter(|stamp| *stamp <= mine.created)?;
        let mut deadline = mine.deadline;
        deadline.merge(theirs.deadline());
        if deadline == mine.deadline {
            return Some(false);
        }
        if deadline.is_past(context.now_ms) {
            return None;
        }
        let writer = match named_deadline_writer(&deadline, context.me)? {
            writer if writer == self.writer => DeadlineWriter::Writer,
            writer => writer.map_or(DeadlineWriter::Me, DeadlineWriter::Other),
        };
        self.set_deadline_of(writer, deadline.tag().stamp, deadline.at_ms());
        Some(true)
    }

    fn merge_members(
        &mut self,
        theirs: &DeadlineRegister,
        delta: &MembersDelta<'_>,
        context: &MergeContext,
    ) -> Option<Merged> {
        let MergeContext { me, now_ms, tombstones, has_peers, is_new } = *context;
        let before = self.deadline(me);
        let mut deadline = before;
        deadline.merge(theirs);
        let writer = named_deadline_writer(&deadline, me)?;
        if deadline.is_past(now_ms)
            || before.had_passed_at(delta.created())
            || delta.has_expired(now_ms)
        {
            return None;
        }
        if is_new {
            self.state.set(State::empty(delta.kind())?);
        }
        let members =
            self.state.members_mut().filter(|it| is_new || !it.may_need_amendment(delta))?;
        let had_members = !members.is_empty();
        let mut merged = members.merge_delta(delta, tombstones, has_peers)?;
        // The removal of a later dot may have given a member an earlier deadline.
        merged.has_changed |= members.purge_expired(now_ms, tombstones) > 0;
        let is_empty = members.is_empty();
        if deadline != before {
            self.writer = writer;
            self.set_deadline(deadline.tag().stamp, deadline.at_ms());
            merged.has_changed = true;
        }
        if is_empty {
            self.state.shrink_emptied();
            merged.has_changed &= had_members;
        }
        Some(merged)
    }
}
