//! Deltas: parts of a collection that peers merge into their state.
//!
//! A delta usually has a *causal context*: the dots that its sender has seen, or the range of dots
//! that the delta covers. After the merge the receiver has seen these dots too, even those of
//! members that are not in the delta.

use super::Series;
use super::encoded_members::LONG_DELTA;
use super::layout::packed::MEMBERS_MAX;
use super::layout::table::LOADED_AT_ONCE;
use super::location::NameRef;
use super::member::Member;
use super::renewal::UnsentResets;
use super::tracking::{DeltaTracking, DotRange};
use super::unsent::UnsentMembers;
use super::wire::{CollectionHead, encode_member};
use super::{Collection, MemberCursor, MemberScan, MemberVisitor, ScanBudget, Structured, Value};
use crate::wire::Encoder;
use crate::{FullMembers, GcCycle};
use either::Either::{Left, Right};
use headcount_base::{Name, Replica};
use smallvec::SmallVec;
use std::borrow::Cow;

impl<V: Value> Collection<V> {
    /// Takes the delta for the batch log of `me`: the reset vector, and the members that this node
    /// has added, changed or removed since the last call. The delta is the whole collection if
    /// there were more changes than members, or if changes were not tracked.
    #[must_use]
    pub fn take_delta(&mut self, me: Replica) -> Collection<V> {
        self.begin_dot_range(me);
        let sends_reset_vector = self.sends_reset_vector();
        let Some(tracking) = &mut self.tracking else { return self.clone() };
        let resets = std::mem::take(&mut tracking.resets);
        let (unsent, dot_range) = tracking.take_changes();
        let mut context = DeltaTracking::default();
        match unsent {
            UnsentMembers::All | UnsentMembers::From(..) => {
                context.seen = tracking.seen.clone();
                self.with_context(context, self.known())
            }
            UnsentMembers::Names(names) => {
                context.dot_range = Some(dot_range);
                let changed = names.iter().filter_map(|name| self.find_entry(Left(name)));
                let changed = changed.map(|(name, it)| {
                    (name, dot_range.renewal_of(&it, &resets).map_or(it, Cow::Owned))
                });
                let mut delta = self.with_context(context, changed);
                delta.reset_vector.retain(|_, _| sends_reset_vector);
                delta
            }
        }
    }

    /// Takes about `max` members of the next delta. Returns `None` if no more than that are left,
    /// which [`Collection::take_delta`] then takes.
    ///
    /// Only the last part says up to which stamp the receiver has all changes, so the other parts
    /// are incomplete without it.
    #[must_use]
    pub(crate) fn take_part(&mut self, max: usize) -> Option<Collection<V>> {
        let is_small = self.len() + self.tombstones.len() <= max;
        let unsent = &mut self.tracking.as_mut()?.unsent;
        if let Some(cursor) = unsent.next_cursor().filter(|cursor| cursor.is_some() || !is_small) {
            let (part, next) = self.part_from(cursor.as_ref(), max);
            self.tracking.as_mut()?.unsent.continue_from(next);
            return Some(part);
        }
        let names = unsent.take_some(max)?;
        let members = names.iter().filter_map(|name| self.find_entry(Left(name)));
        Some(self.with_context(DeltaTracking::default(), members))
    }

    /// Prepares [`Collection::encode_delta`]. Returns false if changes are not tracked.
    pub(super) fn begin_delta(&mut self, me: Replica, has_peers: bool) -> bool {
        self.begin_dot_range(me);
        let is_small_map = V::IS_MAP && self.len() <= MEMBERS_MAX;
        if let Some(tracking) = self.tracking.as_ref().filter(|_| has_peers && !is_small_map) {
            // The running digest begins now, because computing it later could take long.
            tracking.running_digest(&self.members, || self.digest_from_scratch());
        }
        self.tracking.as_mut().map(|tracking| tracking.unsent.tidy()).is_some()
    }

    /// Encodes what [`Collection::take_delta`] would return, without building it. The caller has to
    /// call [`Collection::finish_delta`] afterwards.
    pub(super) fn encode_delta(&self, out: &mut Encoder) {
        self.encode_parts(out, |_, _| None);
    }

    /// As [`Collection::encode_delta`]. `part_of` may return what is sent of a member.
    pub(super) fn encode_parts(
        &self,
        out: &mut Encoder,
        part_of: impl Fn(&[u8], &DotRange) -> Option<Member<V>>,
    ) {
        let tracking = self.tracking.as_ref();
        let Some((tracking, names)) =
            tracking.and_then(|known| Some((known, known.unsent.names()?)))
        else {
            return self.encode(out);
        };
        let range = tracking.next_dot_range();
        let find = |name: &[u8]| part_of(name, &range).map(Cow::Owned).or_else(|| self.find(name));
        // Most members of a long delta are looked up twice, so that they need not be copied.
        let (first, rest) = names.split_at(names.len().min(LONG_DELTA));
        let mut changed = SmallVec::<_, 1>::with_capacity(first.len());
        for names in first.chunks(LOADED_AT_ONCE) {
            self.members.load_members(names.iter().map(|name| &**name));
            changed.extend(names.iter().filter_map(|name| Some((name, find(name)?))));
        }
        let rest = || rest.iter().filter_map(|name| Some((name, find(name)?)));
        let dot_range = Some(range);
        let (created, reset_vector) =
            (self.created, self.sends_reset_vector().then_some(&self.reset_vector));
        CollectionHead {
            created,
            reset_vector,
            seen: None,
            dot_range,
            members: changed.len() + rest().count(),
        }
        .encode(out);
        let mut encode = |name: &[u8], member: &Member<V>| {
            let renewal = range.renewal_of(member, &tracking.resets);
            encode_member(out, name, renewal.as_ref().unwrap_or(member));
        };
        changed.iter().for_each(|(name, member)| encode(name, member));
        rest().for_each(|(name, member)| encode(name, &member));
    }

    /// Whether the delta that [`Collection::begin_delta`] has prepared is empty.
    pub(super) fn is_reported(&self) -> bool {
        let Some(tracking) = &self.tracking else { return false };
        let is_unchanged = |names: &[Name]| names.iter().all(|name| self.find(name).is_none());
        let dot_range = tracking.next_dot_range();
        dot_range.since == dot_range.upto
            && self.reset_vector.is_empty()
            && tracking.unsent.names().is_some_and(is_unchanged)
    }

    /// Marks all changes so far as sent.
    pub(super) fn finish_delta(&mut self) {
        if let Some(tracking) = &mut self.tracking {
            let _ = tracking.take_changes();
            tracking.resets = UnsentResets::default();
        }
    }

    /// The whole state without its causal context.
    pub fn without_context(&self) -> Collection<V> {
        self.with_context(DeltaTracking::default(), self.known())
    }

    /// The current state of the members that `delta` mentions, without causal context.
    pub(crate) fn part(&self, delta: &Collection<V>) -> Collection<V> {
        self.with_context(
            DeltaTracking::default(),
            delta.known().filter_map(|(name, _)| self.find_entry(name)),
        )
    }

    /// Returns a part of the whole state and the cursor of the next part, so that a large
    /// collection can be read in steps while it changes. The first part, for the cursor `None`, has
    /// everything except the tombstones and the members of a table or sequence. Each further part
    /// has about `count` of these.
    pub(crate) fn part_from(
        &self,
        cursor: Option<&MemberCursor>,
        count: usize,
    ) -> (Collection<V>, MemberCursor) {
        let mut cursor = match cursor {
            None => {
                let in_series = self.series.iter().take_while(|_| !V::IS_SEQUENCE);
                let in_series = in_series.map(|(name, member)| (Right(name), Cow::Owned(member)));
                return (self.with_context(self.whole_context(), in_series), MemberCursor::Start);
            }
            // The entries of a stream are in the first part.
            Some(MemberCursor::Start | MemberCursor::InSeries(_)) if !V::IS_SEQUENCE => {
                MemberCursor::InTable(0)
            }
            Some(cursor) => cursor.clone(),
        };
        let part = self.scan_known(&mut MemberScan {
            cursor: &mut cursor,
            budget: &mut ScanBudget { members: count.max(1), bytes: usize::MAX },
            visitor: MemberVisitor::Picks(&|_| true),
        });
        (part, cursor)
    }

    /// The tombstones and the reset vector, without causal context.
    pub(crate) fn only_tombstones(&self) -> Collection<V> {
        self.tombstones_and(Member::only_tombstones)
    }

    /// The tombstones with the live state that a peer must receive together with them: all of a
    /// small collection, and otherwise each live member whose value is partly reset.
    pub(crate) fn tombstones_to_send(&self) -> Collection<V> {
        match self.len() <= MEMBERS_MAX {
            // Without their causal context, the entries of a stream would appear to follow a causal
            // gap.
            true if V::RECORDS_GAPS => self.with_context(self.whole_context(), self.known()),
            true => self.without_context(),
            false => self.tombstones_and(Member::tombstones_to_send),
        }
    }

    /// The tombstones, the reset vector, and what `part_of` returns for each live member.
    fn tombstones_and(&self, part_of: impl Fn(&Member<V>) -> Member<V>) -> Collection<V> {
        let mut part = self.without_members();
        self.dead().for_each(|(name, member)| part.put(name, member.into_owned()));
        // `has_reset_parts` only knows what can be collected. It misses a counter cell in which
        // some increments are reset and others are live.
        if self.has_reset_parts() || V::COUNTS {
            self.live().for_each(|(name, member)| part.put(&name, part_of(&member)));
        }
        part
    }

    /// Whether `other` has increments of the replica `me` that this collection lacks.
    pub(crate) fn is_behind_on(&self, me: Replica, other: &Collection<V>) -> bool {
        other.known().any(|(name, theirs)| {
            theirs.value.exceeds(me, self.find(&name).as_ref().map(|mine| &mine.value))
        })
    }

    /// Adds a member that the collection has neither as a live member nor as a tombstone.
    pub(super) fn put(&mut self, name: &[u8], member: Member<V>) {
        self.add_member_or_tombstone(name, member, GcCycle::default());
    }

    /// The state of a member, whether it is live or a tombstone.
    pub(super) fn find(&self, name: &[u8]) -> Option<Cow<'_, Member<V>>> {
        let tombstone = || self.tombstones.get(name).map(|known| Cow::Owned(known.member));
        self.live_member(name).or_else(tombstone)
    }

    fn find_entry<'n>(&self, name: NameRef<'n>) -> Option<(NameRef<'n>, Cow<'_, Member<V>>)> {
        self.find(&name).map(|member| (name, member))
    }

    pub(super) fn without_members(&self) -> Collection<V> {
        let (created, reset_vector) = (self.created, self.reset_vector.clone());
        Collection { created, reset_vector, ..Collection::default() }
    }

    /// The causal context of the whole state.
    fn whole_context(&self) -> DeltaTracking {
        let mut context = DeltaTracking::default();
        context.seen = self.tracking.as_ref().map(|known| known.seen.clone()).unwrap_or_default();
        context
    }

    fn with_context<'a>(
        &self,
        context: DeltaTracking,
        members: impl Iterator<Item = (NameRef<'a>, Cow<'a, Member<V>>)>,
    ) -> Collection<V> {
        let mut part = self.without_members();
        members.for_each(|(name, member)| part.put(&name, member.into_owned()));
        // A part is only ever merged, so its tracking needs no digest.
        part.tracking = Some(Box::new(context));
        part
    }
}
