//! A decoded delta or state of a collection: a list of members, which is merged without building a
//! [`Collection`] of them.

use super::encoded_members::EncodedMembers;
use super::layout::packed::MEMBERS_MAX;
use super::member::Member;
use super::tracking::{DeltaTracking, DotRange, digest_of};
use super::wire::CollectionHead;
use super::{Collection, Compact, Series, Structured, Value};
use crate::Members;
use crate::{ReplicaMap, Tombstones};
use either::Either::Left;
use headcount_base::codec::Malformed;
use headcount_base::{Replica, Stamp};
use std::borrow::Cow;

/// The members and the causal context that another replica has sent.
#[derive(Clone, Debug, Default)]
pub struct CollectionDelta<'a, V> {
    pub(crate) created: Stamp,
    pub(super) reset_vector: ReplicaMap<Stamp>,
    pub(super) seen: ReplicaMap<Stamp>,
    pub(super) dot_range: Option<DotRange>,
    /// Live members and tombstones, each name once.
    pub(super) members: Vec<(&'a [u8], Member<V>)>,
    /// Replaces `members` in a long delta.
    pub(super) encoded: Option<Box<EncodedMembers<'a>>>,
}

/// The result of merging a delta in place.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Merged {
    /// False if the delta had a causal gap, so that the whole key has to be pulled.
    pub is_contiguous: bool,
    /// Whether the live state may have changed. It is false if the delta had nothing new.
    pub has_changed: bool,
    /// Whether the key has to be drained ([`Collection::needs_forwarding`]).
    pub needs_forwarding: bool,
}

impl<V: Value> CollectionDelta<'_, V> {
    /// Orders the members as a [`Collection`] does: those of the series by name, then the other
    /// live ones, then the tombstones. Fails if a name occurs twice.
    pub(super) fn put_in_order(&mut self) -> Result<(), Malformed> {
        if !self.members.is_sorted_by(|(one, _), (next, _)| one < next) {
            let mut names: Vec<&[u8]> = self.names().collect();
            names.sort_unstable();
            if names.windows(2).any(|pair| pair[0] == pair[1]) {
                return Err(Malformed("a duplicate member"));
            }
        }
        self.members.sort_by_key(|(name, member)| match member.is_live() {
            true if V::Series::takes(name) => (0, *name),
            is_live => (if is_live { 1 } else { 2 }, &[][..]),
        });
        Ok(())
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = &[u8]> {
        let encoded = self.encoded.iter().flat_map(|it| it.iter::<V>().map(|(name, _)| name));
        self.members.iter().map(|(name, _)| *name).chain(encoded)
    }

    pub(super) fn len(&self) -> usize {
        self.encoded.as_ref().map_or(self.members.len(), |encoded| encoded.len)
    }

    /// The range of dots of a short delta that has no other context, and no reset vector.
    #[inline]
    pub(super) fn only_range(&self) -> Option<DotRange> {
        let is_plain =
            self.reset_vector.is_empty() && self.seen.is_empty() && self.encoded.is_none();
        self.dot_range.filter(|range| is_plain && range.upto > Stamp::NEVER)
    }

    pub(crate) fn has_expired(&self, now_ms: u64) -> bool {
        let is_past = |at_ms: Option<u64>| at_ms.is_some_and(|at_ms| at_ms <= now_ms);
        self.members.iter().any(|(_, member)| is_past(member.deadline_ms()))
            || self.encoded.as_ref().is_some_and(|it| is_past(it.first_deadline_ms))
    }

    /// Whether a member has increments of `writer` that were not reset.
    pub(crate) fn has_counts_of(&self, writer: Replica) -> bool {
        let counts = |member: &Member<V>| member.value.exceeds(writer, None);
        let mut encoded = self.encoded.iter().flat_map(|it| it.iter::<V>());
        V::COUNTS
            && (self.members.iter().any(|(_, it)| counts(it)) || encoded.any(|(_, it)| counts(&it)))
    }

    pub(crate) fn max_stamp(&self) -> Stamp {
        let members = self.members.iter().map(|(_, member)| member.max_stamp());
        let context = [self.reset_vector.max_stamp(), self.seen.max_stamp()];
        let encoded = self.encoded.as_ref().map_or(Stamp::NEVER, |it| it.max_stamp);
        members.chain(context).fold(self.created.max(encoded), Stamp::max)
    }

    pub(crate) fn into_collection(self) -> Collection<V> {
        let CollectionDelta { created, reset_vector, seen, dot_range, members, encoded } = self;
        let mut all = Collection { created, reset_vector, ..Collection::default() };
        let mut context = DeltaTracking::default();
        (context.seen, context.dot_range) = (seen, dot_range);
        all.tracking = Some(Box::new(context));
        members.into_iter().for_each(|(name, member)| all.put(name, member));
        encoded.inspect(|it| it.iter().for_each(|(name, member)| all.put(name, member)));
        all
    }

    fn head(&self) -> CollectionHead<'_> {
        CollectionHead {
            created: self.created,
            reset_vector: Some(&self.reset_vector),
            seen: Some(&self.seen),
            dot_range: self.dot_range,
            members: self.len(),
        }
    }
}

impl<V: Value> Collection<V> {
    /// Whether a delta changes only the members that it names, and reading these twice is cheaper
    /// than beginning a running digest.
    fn reads_fewer_for(&mut self, delta: &CollectionDelta<'_, V>) -> bool {
        V::IS_MAP
            && (2 * delta.len()..=MEMBERS_MAX).contains(&self.len())
            && self.reset_vector.covers(&delta.reset_vector)
            && self.tracking.as_mut().is_some_and(|it| it.known_digest().is_none())
    }

    /// The sum of the digests of those of these members that are live.
    fn digest_of_some<'n>(&self, names: impl Iterator<Item = &'n [u8]>) -> u64 {
        let digests = names.filter_map(|name| Some(digest_of(name, &*self.live_member(name)?)));
        digests.fold(0, u64::wrapping_add)
    }
}

impl<V: Value> Compact<V> {
    /// Merges a delta, with the same result as [`Collection::merge`]. A packed collection stays
    /// packed if it can. `tombstones` must be kept. The digest of a full collection, which only
    /// nodes with peers maintain, tells whether it has changed; without peers it always counts as
    /// changed.
    pub(super) fn merge(
        &mut self,
        delta: &CollectionDelta<'_, V>,
        tombstones: Tombstones,
        has_peers: bool,
    ) -> Merged {
        let mut has_changed = false;
        if let Compact::Packed(packed) = self
            && packed.merge(delta, tombstones.gc_cycle(), &mut has_changed).is_some()
        {
            return Merged { is_contiguous: true, has_changed, needs_forwarding: false };
        }
        self.load_parts();
        let full = self.full_mut();
        full.track(tombstones);
        let reads_few = full.reads_fewer_for(delta);
        let digest = |full: &Collection<V>| match reads_few {
            true => full.digest_of_some(delta.names()),
            false => full.digest(),
        };
        let live = |full: &Collection<V>| has_peers.then(|| (full.created, digest(full)));
        let before = live(full);
        let members = || delta.members.iter().map(|(name, it)| (Left(*name), Cow::Borrowed(it)));
        let is_contiguous = match &delta.encoded {
            None => full.merge_parts(&delta.head(), members, &delta.members, tombstones),
            Some(encoded) => {
                let members = || encoded.iter().map(|(name, it)| (Left(name), Cow::Owned(it)));
                full.merge_parts(&delta.head(), members, &delta.members, tombstones)
            }
        };
        has_changed |= before.is_none() || live(full) != before;
        let needs_forwarding = has_peers && full.needs_forwarding();
        self.shrink();
        Merged { is_contiguous, has_changed, needs_forwarding }
    }
}
