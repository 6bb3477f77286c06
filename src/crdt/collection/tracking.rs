//! The replication state of a collection: its causal context, and the changes that peers have not
//! received.

use super::dots::Dot;
use super::gaps::DotGaps;
use super::layout::table::MemberTable;
use super::member::Member;
use super::renewal::{REPEATED_DOTS, UnsentResets};
use super::unsent::UnsentMembers;
use super::wire::CollectionHead;
use super::{Structured, Value};
use crate::ReplicaMap;
use crate::canonical::hash_with_tag;
use crate::wire::{Decoder, Encoder};
use headcount_base::codec::Malformed;
use headcount_base::hash::hash_name;
use headcount_base::{Name, Replica, Stamp, Tag};
use std::num::NonZeroU64;
use std::sync::OnceLock;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// The dots that a delta covers: all dots of `replica` after `since` and up to `upto`. A receiver
/// that has not seen all dots up to `since` has a causal gap.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct DotRange {
    pub(crate) replica: Replica,
    pub(crate) since: Stamp,
    pub(crate) upto: Stamp,
}

#[derive(Clone, Debug, Default)]
pub(super) struct DeltaTracking {
    /// The range of dots that this state covers, if it is a delta.
    pub(crate) dot_range: Option<DotRange>,
    /// The causal context: for each replica, the stamp up to which all dots have been seen here,
    /// whether they are live or removed.
    pub(crate) seen: ReplicaMap<Stamp>,
    /// For each replica, the dots that its latest deltas after a causal gap have covered. They
    /// count as seen once the gap is closed.
    ahead: Vec<DotRange>,
    /// The causal gaps, which are recorded only for streams.
    pub(crate) gaps: DotGaps,
    pub(crate) unsent: UnsentMembers,
    pub(crate) resets: UnsentResets,
    /// The number of tombstones that were left after the last attempt to replace them by a bound.
    pub(crate) unbounded: usize,
    /// The local replica, and the stamp up to which its changes were drained.
    pub(crate) drained: Tag,
    /// The latest dot of each replica, while a large collection has only been merged into.
    pub(crate) latest_dots: Option<Box<ReplicaMap<Stamp>>>,
    /// The sum of the digests of all live members but the busy one. It is computed on first use,
    /// because only nodes with peers need it.
    digest: OnceLock<u64>,
    /// The hash of the name of the *busy* member, whose counts are rewritten in place. It changes
    /// far more often than the digest is read, so readers add its part.
    busy: Option<NonZeroU64>,
    /// The sum of the hashes of the dead dots and reset values within live members. It changes
    /// whenever another dot of a live member dies, and is 0 if there are none.
    pub(crate) reset_digest: u64,
}

impl DeltaTracking {
    /// The sum of the digests of all live `members`.
    pub(crate) fn digest<V: Value>(
        &self,
        members: &MemberTable<V>,
        from_scratch: impl FnOnce() -> u64,
    ) -> u64 {
        self.running_digest(members, from_scratch).wrapping_add(digest_in(members, self.busy))
    }

    /// The digest without the busy member. The first call computes it, for which `from_scratch`
    /// returns that of all `members`.
    pub(crate) fn running_digest<V: Value>(
        &self,
        members: &MemberTable<V>,
        from_scratch: impl FnOnce() -> u64,
    ) -> u64 {
        *self.digest.get_or_init(|| from_scratch().wrapping_sub(digest_in(members, self.busy)))
    }

    /// Makes a name that of the busy member, which can then be changed without the digest. Returns
    /// `None` if the name's hash does not allow that.
    #[inline]
    pub(crate) fn make_busy<V: Value>(
        &mut self,
        members: &mut MemberTable<V>,
        name: &[u8],
    ) -> Option<()> {
        let busy = Some(NonZeroU64::new(hash_name(name))?);
        if busy != self.busy {
            members.spread();
            if let Some(digest) = self.digest.get_mut() {
                let whole = digest.wrapping_add(digest_in(members, self.busy));
                *digest = whole.wrapping_sub(digest_in(members, busy));
            }
            self.busy = busy;
        }
        Some(())
    }

    /// The hash of the busy member's name.
    pub(crate) fn busy(&self) -> Option<u64> {
        self.busy.map(NonZeroU64::get)
    }

    /// The running digest, if it has been computed.
    pub(crate) fn known_digest(&mut self) -> Option<&mut u64> {
        self.digest.get_mut()
    }

    /// The running digest, if there is one and it covers this member.
    fn digest_with(&mut self, name: &[u8]) -> Option<&mut u64> {
        self.digest.get_mut().filter(|_| self.busy.is_none_or(|it| it.get() != hash_name(name)))
    }

    pub(crate) fn has_reset_parts(&self) -> bool {
        self.reset_digest != 0
    }

    /// Whether no change waits for the next delta.
    pub(crate) fn has_no_changes(&self) -> bool {
        self.dot_range.is_none() && self.unsent.is_empty()
    }

    /// Whether dots have arrived before earlier ones of the same replica.
    pub(crate) fn has_gap(&self) -> bool {
        !self.ahead.is_empty() || !self.gaps.is_empty()
    }

    pub(crate) fn seen(&self, replica: Replica) -> Stamp {
        self.seen.get(replica).copied().unwrap_or_default()
    }

    /// The causal context of the replicas that only change deadlines. Their dots travel in the
    /// deltas of their node's main replica, so they are seen up to the same stamp.
    pub(crate) fn seen_deadlines(&self) -> ReplicaMap<Stamp> {
        self.seen.iter().map(|(replica, upto)| (replica.for_deadlines(), *upto)).collect()
    }

    /// Whether the replica `me` has yet to change the collection since this process started.
    pub(crate) fn is_first_change_by(&self, me: Replica) -> bool {
        self.drained.replica != me
    }

    /// Starts the dot ranges of `me`. Before this boot, the replica has sent dots up to the stamp
    /// `sent`.
    pub(crate) fn begin_dot_range(&mut self, me: Replica, sent: Stamp) {
        self.drained = Tag::new(self.seen(me).max(sent), me);
    }

    pub(crate) fn raise_seen(&mut self, replica: Replica, upto: Stamp) {
        if upto > Stamp::NEVER {
            self.seen.raise(replica, upto);
        }
    }

    /// Merges the seen stamps of another state. Replicas that only change deadlines are left out,
    /// because the stamp of their node's main replica covers them.
    pub(crate) fn merge_seen(&mut self, seen: &ReplicaMap<Stamp>) {
        if seen.iter().any(|(replica, _)| replica.is_for_deadlines()) {
            let others = seen.iter().filter(|(replica, _)| !replica.is_for_deadlines());
            return others.for_each(|(replica, upto)| self.raise_seen(replica, *upto));
        }
        self.seen.join(seen);
    }

    /// Merges the causal context of another state. Returns false if that state is a delta with a
    /// causal gap, because an earlier delta was missed.
    pub(crate) fn merge_context(&mut self, other: &CollectionHead<'_>) -> bool {
        let Some(seen) = other.seen else { return true };
        // Dots that the reset vector covers count as seen, so a reset vector can close a causal
        // gap.
        other.reset_vector.into_iter().chain([seen]).for_each(|seen| self.merge_seen(seen));
        let is_contiguous = other.dot_range.is_none_or(|dot_range| self.add_dot_range(dot_range));
        if !self.ahead.is_empty() {
            std::mem::take(&mut self.ahead).into_iter().for_each(|it| _ = self.add_dot_range(it));
        }
        is_contiguous
    }

    /// Adds the dots of a delta to the causal context. Returns false if there is a gap before them.
    /// They are then remembered, and count as seen once the gap is closed.
    fn add_dot_range(&mut self, dot_range: DotRange) -> bool {
        let is_contiguous = self.seen(dot_range.replica) >= dot_range.since;
        if is_contiguous {
            self.raise_seen(dot_range.replica, dot_range.upto);
        } else if let Some(ahead) = self.ahead.iter_mut().find(|it| it.replica == dot_range.replica)
        {
            let since = if ahead.upto == dot_range.since { ahead.since } else { dot_range.since };
            *ahead = DotRange { since, ..dot_range };
        } else {
            self.ahead.push(dot_range);
        }
        is_contiguous
    }

    /// Adds a live member to the running sums, after it was added or changed.
    pub(crate) fn add_member<V: Value>(&mut self, name: &[u8], member: &Member<V>) {
        if let Some(digest) = self.digest_with(name) {
            *digest = digest.wrapping_add(digest_of(name, member));
        }
        self.reset_digest = self.reset_digest.wrapping_add(digest_of_reset(name, member));
    }

    /// Subtracts a live member from the running sums, before it is changed or removed.
    pub(crate) fn remove_member<V: Value>(&mut self, name: &[u8], member: &Member<V>) {
        if let Some(digest) = self.digest_with(name) {
            *digest = digest.wrapping_sub(digest_of(name, member));
        }
        self.reset_digest = self.reset_digest.wrapping_sub(digest_of_reset(name, member));
    }

    /// The heap bytes, including the struct itself, which is boxed.
    pub(crate) fn heap_bytes(&self) -> usize {
        size_of::<DeltaTracking>()
            + self.seen.heap_bytes()
            + self.unsent.heap_bytes()
            + self.gaps.heap_bytes()
            + self.latest_dots.as_deref().map_or(0, |it| size_of_val(it) + it.heap_bytes())
            + self.resets.replaced.len() * size_of::<Stamp>()
    }

    /// Clears the running sums after all members were removed.
    pub(crate) fn clear_sums(&mut self) {
        self.clear_digest();
        self.clear_reset_parts();
    }

    /// Has the digest computed again when it is next needed.
    pub(crate) fn clear_digest(&mut self) {
        self.digest = OnceLock::new();
    }

    /// Clears the sum of the dead dots and reset values within live members, after all of these
    /// were dropped.
    pub(crate) fn clear_reset_parts(&mut self) {
        self.reset_digest = 0;
    }

    /// Records that this node changed a member. `known` is the number of members and tombstones in
    /// the collection.
    pub(crate) fn note(&mut self, name: &[u8], known: usize) {
        // The whole collection has the dots of all writers, so with many it is no cheap delta.
        match self.seen.len() > 1 + REPEATED_DOTS {
            true => self.unsent.add_distinct(name, known),
            false => self.unsent.add(name, known),
        }
    }

    /// Records that no peer has received any of the collection.
    pub(crate) fn note_all(&mut self) {
        self.unsent = UnsentMembers::All;
    }

    /// Whether the next delta is the whole collection.
    pub(crate) fn is_all_unsent(&self) -> bool {
        self.unsent.names().is_none()
    }

    /// The range of dots that the next delta covers.
    pub(crate) fn next_dot_range(&self) -> DotRange {
        let Tag { stamp: since, replica } = self.drained;
        // `since` exceeds `seen` if a crash has lost earlier dots but not the latest one.
        DotRange { replica, since, upto: self.seen(replica).max(since) }
    }

    /// Takes the content of the next delta: the changed members, and the range of dots.
    pub(crate) fn take_changes(&mut self) -> (UnsentMembers, DotRange) {
        let dot_range = self.next_dot_range();
        self.drained.stamp = dot_range.upto;
        self.unsent.tidy();
        (std::mem::take(&mut self.unsent), dot_range)
    }
}

/// The encoding of the tracking state within an [`Emptied`](super::Emptied) collection.
impl DeltaTracking {
    /// Whether [`DeltaTracking::encode`] loses nothing, provided that the collection has no live
    /// members.
    pub(crate) fn can_be_encoded(&self) -> bool {
        // The pattern names all fields, so that a new field does not compile until it is handled
        // here.
        let DeltaTracking {
            dot_range,
            ahead,
            gaps,
            unsent,
            resets,
            // These fields are encoded.
            seen: _,
            drained: _,
            unbounded: _,
            // These fields are 0 if there are no live members.
            digest: _,
            busy: _,
            reset_digest: _,
            // This field can be computed from the tombstones.
            latest_dots: _,
        } = self;
        dot_range.is_none()
            && ahead.is_empty()
            && gaps.is_empty()
            && resets.replaced.is_empty()
            && !resets.has_vector
            && !matches!(unsent, UnsentMembers::From(..))
    }

    pub(crate) fn encode(&self, out: &mut Encoder) {
        out.stamps(&self.seen);
        out.tag(self.drained);
        out.varint(self.unbounded as u64);
        // The number is 0 if everything is unsent, and otherwise the number of names plus one.
        out.varint(self.unsent.names().map_or(0, |names| names.len() as u64 + 1));
        self.unsent.names().into_iter().flatten().for_each(|name| out.bytes(name));
    }

    pub(crate) fn decode(from: &mut Decoder<'_>) -> Result<DeltaTracking, Malformed> {
        let (seen, drained, unbounded) = (from.stamps()?, from.tag()?, from.varint()? as usize);
        let unsent = match from.varint()? {
            0 => UnsentMembers::All,
            count => {
                let names = (1..count).map(|_| from.bytes().map(Name::from_slice));
                UnsentMembers::Names(names.collect::<Result<_, _>>()?)
            }
        };
        let resets = UnsentResets { has_removals: !unsent.is_empty(), ..UnsentResets::default() };
        Ok(DeltaTracking { seen, drained, unbounded, unsent, resets, ..DeltaTracking::default() })
    }
}

/// The digest of a live member, which is the same in every process. It covers the latest live dot,
/// the one that decides the deadline, and those that would keep the member alive after a removal
/// that has missed them. It leaves out dots that had expired before the latest one: nodes that have
/// collected the member in between lack these.
pub(super) fn digest_of<V: Value>(name: &[u8], member: &Member<V>) -> u64 {
    let disputed = || Some([member.latest()?, member.decided()?.0]);
    let Some([latest, decider]) = member.undisputed().map(|it| [it; 2]).or_else(disputed) else {
        return 0;
    };
    let seed = xxh3_64(name);
    let value = member.value.digest(seed);
    if let [only] = member.dots() {
        return value.wrapping_add(hash_dot(seed, only));
    }
    // A field or a score ends with its value, whichever dots are left.
    let is_set = V::STAMPS_DEADLINES && !V::COUNTS;
    let of_dot = |dot: &Dot| match dot.deadline_ms() {
        _ if std::ptr::eq(dot, latest) || std::ptr::eq(dot, decider) => hash_dot(seed, dot),
        None if dot.is_live() => hash_dot(seed, dot),
        Some(at_ms) if is_set && dot.is_addition() && at_ms > latest.stamp.ms() => {
            xxh3_64_with_seed(&dot.stamp.0.to_le_bytes(), seed ^ u64::from(dot.replica.node))
        }
        _ => 0,
    };
    member.dots().iter().map(of_dot).fold(value, u64::wrapping_add)
}

/// The digest of the member whose name has this hash; 0 if there is none.
fn digest_in<V: Value>(members: &MemberTable<V>, hash: Option<NonZeroU64>) -> u64 {
    let member = hash.and_then(|hash| members.at(&members.locate_hash(hash.get())));
    member.map_or(0, |it| digest_of(it.name(), &it.member()))
}

/// A digest of all that is known of a member, whether it is live or not.
pub(super) fn full_digest_of<V: Value>(name: &[u8], member: &Member<V>) -> u64 {
    let seed = xxh3_64(name);
    let value = member.value.digest(seed).wrapping_add(member.value.tombstones_hash());
    let of_dot =
        |dot: &Dot| hash_dot(seed ^ (dot.expiry().set_at.0 << 1) ^ u64::from(dot.is_live()), dot);
    member.dots().iter().map(of_dot).fold(value, u64::wrapping_add)
}

/// The digest of the dead dots and the reset part of the value of a live member. It is 0 if there
/// are none.
#[inline]
pub(super) fn digest_of_reset<V: Value>(name: &[u8], member: &Member<V>) -> u64 {
    let dead = member.dots().iter().filter(|dot| !dot.is_live());
    match dead.fold(member.value.reset_mark(), |hash, dot| hash_with_tag(hash, dot.tag())) {
        0 => 0,
        hash => xxh3_64_with_seed(name, hash).max(1),
    }
}

/// Computes [`Members::tombstones_hash`](crate::Members::tombstones_hash). An empty collection
/// counts as reset, so that it is collected.
#[inline]
pub(super) fn hash_of_resets(
    reset_digest: u64,
    is_empty: bool,
    reset_vector: impl ExactSizeIterator<Item = Tag>,
) -> u64 {
    if reset_digest == 0 && !is_empty && reset_vector.len() == 0 {
        return 0;
    }
    // Every write calls this several times, and a streaming hasher takes long to set up.
    let head = xxh3_64_with_seed(&reset_digest.to_le_bytes(), is_empty.into());
    reset_vector.fold(head, hash_with_tag).max(1)
}

fn hash_dot(seed: u64, dot: &Dot) -> u64 {
    let (has_deadline, at_ms) = dot.deadline_ms().map_or((0, 0), |at_ms| (1, at_ms));
    let replica = u64::from(dot.replica.epoch) << 32 | u64::from(dot.replica.node);
    let mut bytes = [has_deadline; 25];
    bytes[..24].copy_from_slice([replica, dot.stamp.0, at_ms].map(u64::to_le_bytes).as_flattened());
    xxh3_64_with_seed(&bytes, seed)
}
