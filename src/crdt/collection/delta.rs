//! Deltas: parts of a collection, to be merged into what peers hold.
//!
//! A delta usually has a *causal context*: which dots its sender has seen, or which range of dots
//! the delta covers. A receiver that merges it has then seen these dots too, even those of members
//! that are not in the delta.

use super::dots::Dot;
use super::member::Member;
use super::packed::MEMBERS_MAX;
use super::series::{NameRef, Series};
use super::tracking::DeltaTracking;
use super::unsent::UnsentMembers;
use super::wire::{CollectionHead, encode_member};
use super::{Collection, Value};
use crate::wire::Encoder;
use crate::{DeliveredWrites, GcEpoch, Kind, LocalContribution, MissingWrites};
use either::Either::{Left, Right};
use headcount_base::{Name, Replica, Tag};
use std::borrow::Cow;

impl<V: Value> Collection<V> {
    /// Takes the delta for the replication stream of `me`: the members that this node added,
    /// changed or removed since the last call, and the forgotten stamps. The delta is the whole
    /// collection if there were more changes than members, or if changes were not tracked.
    #[must_use]
    pub fn take_delta(&mut self, me: Replica) -> Collection<V> {
        self.begin_dot_range(me);
        let Some(tracking) = &mut self.tracking else { return self.clone() };
        let (unsent, dot_range) = tracking.take_changes(me);
        let mut context = DeltaTracking::default();
        context.baselines = tracking.take_baselines();
        match unsent {
            UnsentMembers::All | UnsentMembers::From(..) => {
                context.seen = tracking.seen.clone();
                self.with_context(context, self.known())
            }
            UnsentMembers::Names(names) => {
                context.dot_range = Some(dot_range);
                self.with_context(
                    context,
                    names.iter().filter_map(|name| self.find_entry(Left(name))),
                )
            }
        }
    }

    /// Takes a part of the next delta with about `max` members. Returns `None` if the rest has no
    /// more than that; [`Collection::take_delta`] reports it.
    ///
    /// Only the last of several parts says up to which stamp changes are known, so the others are
    /// incomplete without it.
    #[must_use]
    pub fn take_part(&mut self, max: usize) -> Option<Collection<V>> {
        let is_small = self.len() <= max;
        let unsent = self.tracking.as_mut()?.unsent();
        if let Some(cursor) = unsent.next_cursor().filter(|cursor| cursor.is_some() || !is_small) {
            let (part, next) = self.part_from(cursor, max);
            self.tracking.as_mut()?.unsent().continue_from(next);
            return Some(part);
        }
        let names = unsent.take_some(max)?;
        let members = names.iter().filter_map(|name| self.find_entry(Left(name)));
        Some(self.with_context(DeltaTracking::default(), members))
    }

    /// Prepares [`Collection::encode_delta`] for a log whose node has no peers, and thus needs no
    /// baselines. Returns false if changes are not tracked.
    pub(super) fn begin_delta(&mut self, me: Replica) -> bool {
        self.begin_dot_range(me);
        self.tracking.as_mut().map(|tracking| tracking.unsent().tidy()).is_some()
    }

    /// Encodes what [`Collection::take_delta`] would return, without building it.
    /// [`Collection::finish_delta`] has to follow.
    pub(super) fn encode_delta(&self, out: &mut Encoder) {
        let tracking = self.tracking.as_ref();
        let Some((tracking, names)) = tracking.and_then(|known| Some((known, known.names()?)))
        else {
            return self.encode(out);
        };
        let changed = names.iter().filter_map(|name| self.find_entry(Left(name)));
        let changed: Vec<_> = changed.collect();
        let dot_range = Some(tracking.next_dot_range(tracking.drained().replica));
        let (created, reset_vector) = (self.created, Some(&self.reset_vector));
        CollectionHead { created, reset_vector, seen: None, dot_range, members: changed.len() }
            .encode(out);
        changed.iter().for_each(|(name, member)| encode_member(out, name, member));
    }

    /// Whether the delta that [`Collection::begin_delta`] has prepared has no news.
    pub(super) fn is_reported(&self) -> bool {
        let Some(tracking) = &self.tracking else { return false };
        let is_unchanged = |names: &[Name]| names.iter().all(|name| self.find(name).is_none());
        let dot_range = tracking.next_dot_range(tracking.drained().replica);
        dot_range.since == dot_range.upto
            && self.reset_vector.is_empty()
            && tracking.names().is_some_and(is_unchanged)
    }

    /// Notes that all changes so far are in a delta.
    pub(super) fn finish_delta(&mut self) {
        if let Some(tracking) = &mut self.tracking {
            let _ = tracking.take_changes(tracking.drained().replica);
            let _ = tracking.take_baselines();
        }
    }

    /// The baselines in a delta: for each member that this node changed, its local contribution
    /// before the change.
    pub fn baselines(&self) -> impl Iterator<Item = (&[u8], &LocalContribution)> {
        let baselines = self.tracking.iter().flat_map(|tracking| &tracking.baselines);
        baselines.map(|(name, own)| (&**name, own))
    }

    /// The whole state without its causal context.
    pub fn without_context(&self) -> Collection<V> {
        self.with_context(DeltaTracking::default(), self.known())
    }

    /// The present state of the members that `delta` mentions, without causal context.
    pub fn part(&self, delta: &Collection<V>) -> Collection<V> {
        self.with_context(
            DeltaTracking::default(),
            delta.known().filter_map(|(name, _)| self.find_entry(name)),
        )
    }

    /// Whether this is a delta without any news.
    pub fn reports_nothing(&self) -> bool {
        let is_idle = |tracking: &DeltaTracking| {
            let dot_range =
                tracking.dot_range.filter(|dot_range| dot_range.since == dot_range.upto);
            dot_range.is_some() && tracking.baselines.is_empty()
        };
        self.is_blank() && self.tracking.as_deref().is_some_and(is_idle)
    }

    /// A part of the whole state, for reading a large collection in steps while it changes. The
    /// first part, from `None`, has everything but the live members of the table, and the others
    /// have about `count` of these each. Returns the place of the next part, as
    /// [`Collection::scan`] does.
    pub fn part_from(&self, cursor: Option<u64>, count: usize) -> (Collection<V>, u64) {
        let Some(cursor) = cursor else {
            let mut context = DeltaTracking::default();
            context.seen =
                self.tracking.as_ref().map(|known| known.seen.clone()).unwrap_or_default();
            let in_series = self.series.iter();
            let in_series = in_series.map(|(name, member)| (Right(name), Cow::Owned(member)));
            let tombstones = self.tombstones.iter();
            let tombstones =
                tombstones.map(|(name, known)| (Left(&**name), Cow::Borrowed(&known.member)));
            return (self.with_context(context, in_series.chain(tombstones)), 0);
        };
        let (next, names) = self.members.scan(cursor, count);
        let members = names.into_iter().filter_map(|name| self.find_entry(Left(name)));
        (self.with_context(DeltaTracking::default(), members), next)
    }

    /// All tombstones and forgotten stamps, without causal context.
    pub fn only_tombstones(&self) -> Collection<V> {
        self.tombstones_and(Member::only_tombstones)
    }

    /// Like [`Collection::only_tombstones`], but with everything that is live in a small
    /// collection, and with the whole of each live member whose value is partly forgotten.
    pub fn tombstones_to_send(&self) -> Collection<V> {
        match self.len() <= MEMBERS_MAX {
            // Without their context, the entries of a stream would seem to follow a gap.
            true if V::KIND == Kind::Stream => {
                let mut context = DeltaTracking::default();
                context.seen = self.tracking.as_ref().map(|it| it.seen.clone()).unwrap_or_default();
                self.with_context(context, self.known())
            }
            true => self.without_context(),
            false => self.tombstones_and(Member::tombstones_to_send),
        }
    }

    /// All tombstones and forgotten stamps, and what `part_of` returns for each live member.
    fn tombstones_and(&self, part_of: impl Fn(&Member<V>) -> Member<V>) -> Collection<V> {
        let mut part = Collection {
            created: self.created,
            reset_vector: self.reset_vector.clone(),
            ..Collection::default()
        };
        for (name, tombstone) in &self.tombstones {
            part.put(name, tombstone.member.clone());
        }
        // `has_reset_parts` misses values of which only a part is forgotten, because that part
        // cannot be dropped.
        if self.has_reset_parts() || V::COUNTS {
            self.live().for_each(|(name, member)| part.put(&name, part_of(&member)));
        }
        part
    }

    /// Returns the writes that were not `delivered`, and all tombstones. `theirs` is the collection
    /// that the members have now.
    ///
    /// An expired member is no tombstone here: its value would add to what the members have counted
    /// in it since they dropped it.
    pub fn undelivered(
        &self,
        delivered: &DeliveredWrites<'_>,
        theirs: Option<&Collection<V>>,
    ) -> Collection<V> {
        let (created, reset_vector) = (self.created, self.reset_vector.clone());
        let mut part = Collection { created, reset_vector, ..Collection::default() };
        let is_lacking =
            |dot: &&Dot| dot.is_live() && delivered.lacks(Tag::new(dot.stamp, dot.replica));
        for (name, member) in self.known() {
            let mut written = Member::default();
            member.dots().iter().filter(is_lacking).for_each(|dot| written.put(*dot));
            let mut kept = member.only_tombstones();
            if written.has_live_dot() {
                let theirs = theirs.and_then(|theirs| theirs.find(&name));
                let theirs = theirs.as_ref().map(|theirs| &theirs.value);
                let delivered = delivered.of_member(V::KIND, &name);
                written.value = member.value.undelivered(&delivered, theirs);
                kept.merge(&written);
            }
            if !kept.is_blank() {
                part.put(&name, kept);
            }
        }
        if V::KIND == Kind::Stream && delivered.missing == MissingWrites::Deleted {
            part.close_gap_after(theirs, delivered.writer);
        }
        part
    }

    /// Whether `other` has counts of the replica `me` that this collection lacks.
    pub fn is_behind_on(&self, me: Replica, other: &Collection<V>) -> bool {
        other.known().any(|(name, theirs)| {
            theirs.value.exceeds(me, self.find(&name).as_ref().map(|mine| &mine.value))
        })
    }

    /// Adds a member of which the collection holds nothing yet.
    pub(super) fn put(&mut self, name: &[u8], member: Member<V>) {
        self.add_member_or_tombstone(name, member, GcEpoch::default());
    }

    /// What is known of a member, be it live or a tombstone.
    pub(super) fn find(&self, name: &[u8]) -> Option<Cow<'_, Member<V>>> {
        let tombstone = || self.tombstones.get(name).map(|known| Cow::Borrowed(&known.member));
        self.live_member(name).or_else(tombstone)
    }

    fn find_entry<'n>(&self, name: NameRef<'n>) -> Option<(NameRef<'n>, Cow<'_, Member<V>>)> {
        self.find(&name).map(|member| (name, member))
    }

    fn with_context<'a>(
        &self,
        context: DeltaTracking,
        members: impl Iterator<Item = (NameRef<'a>, Cow<'a, Member<V>>)>,
    ) -> Collection<V> {
        let mut part = Collection {
            created: self.created,
            reset_vector: self.reset_vector.clone(),
            ..Collection::default()
        };
        members.for_each(|(name, member)| part.put(&name, member.into_owned()));
        // A part that is only good for merging needs no digest.
        part.tracking = Some(Box::new(context));
        part
    }
}
