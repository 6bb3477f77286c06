//! Collections: add-wins observed-remove maps, whose members may carry a value and may expire.
//! Every type except strings is one.
//!
//! The files of this folder have the rules: how members are written, merged, sent and collected.
//! They change a member by one function, `upsert`. The [`layout`]s below them only store members.

mod bookkeeping;
mod bound;
mod chunked_conversion;
mod chunked_members;
mod chunked_pops;
mod chunked_write;
mod collect;
mod compact;
mod compat;
mod copied_records;
mod count_delta;
mod counting;
mod counts;
mod deadlines;
mod decoded;
mod deleted_table;
mod delta;
mod dots;
mod emptied;
mod encoded_members;
mod expiry;
mod external;
mod first_change;
mod gaps;
mod heartbeat;
mod layout;
mod lent;
mod location;
mod member;
mod members;
mod merge;
mod merging;
mod packed_collect;
mod packed_conversion;
mod packed_counts;
mod packed_deltas;
mod packed_merge;
mod packed_tombstones;
mod packed_upsert;
mod packed_write;
mod purge_expired;
mod recreation;
mod renewal;
mod reset_vector;
mod retired;
mod scan;
mod sequence;
mod series_merge;
mod structure;
mod tombstone_block;
mod tombstone_map;
mod tracking;
mod unsent;
mod upsert;
mod value;
mod view;
mod wire;
mod write;

pub use compact::{Compact, MemberRemoval};
pub use count_delta::CountDelta;
pub use counting::Counting;
pub use decoded::{CollectionDelta, Merged};
pub use emptied::Emptied;
pub use expiry::{Expiry, MemberDeadline};
pub(crate) use layout::chunked::{Chunked, ChunkedSeries};
pub use layout::{Packable, Packed, PackedValue};
pub(crate) use layout::{Packer, Series, Unpacker};
pub use lent::{LentSet, Renewals, SetStripe};
pub(crate) use member::Member;
pub use merging::Mergeable;
pub(crate) use recreation::Ages;
pub use retired::FoldSearch;
pub(crate) use retired::PartFold;
pub use scan::{CausalContext, MemberCursor, MemberScan, MemberVisitor, ScanBudget};
pub use sequence::{Ordered, Sequence};
pub use structure::Structure;
use structure::Structured;
pub use value::{Index, Value};
pub use view::MembersView;

use super::{GcCycle, ReplicaMap};
use either::Either::{self, Left};
use headcount_base::expiry_queue::ExpiryQueue;
use headcount_base::{Name, Replica, Stamp, Tag};
use layout::table::{MemberRef, MemberTable};
use location::NameRef;
use smallvec::SmallVec;
use std::borrow::Cow;
use std::collections::BTreeMap;
use tombstone_map::TombstoneMap;
use tracking::{DeltaTracking, DotRange};

/// A removed or expired member whose dots peers may still need.
#[derive(Clone, Debug)]
struct Tombstone<V> {
    member: Member<V>,
    /// The GC cycle in which the tombstone was created or last changed. It is local to this node
    /// and is not merged.
    gc_cycle: GcCycle,
}

impl<V: Value> Tombstone<V> {
    /// Whether a write of the member is still live, as after its expiry.
    fn has_write(&self) -> bool {
        self.member.latest().is_some()
    }
}

/// An add-wins observed-remove map: members with their dots, and a *reset vector*, which has for
/// each replica the stamp up to which DEL has removed all dots.
///
/// An expired member disappears when [`Collection::purge_expired`] is called at or after its
/// deadline. Expiry is not replicated: each replica hides the member by its own clock, and a
/// renewal that arrives later brings the member back.
///
/// The same type serves as a delta ([`Collection::take_delta`]), which is incomplete and can only
/// be merged.
#[derive(Clone, Debug, Default)]
pub struct Collection<V: Value> {
    created: Stamp,
    /// The live members, including those that have expired since the last `purge_expired`.
    members: MemberTable<V>,
    series: V::Series,
    tombstones: TombstoneMap<V>,
    reset_vector: ReplicaMap<Stamp>,
    expiry_queue: ExpiryQueue,
    /// The index of the live members by their values.
    index: V::Index,
    /// `None` until the first write or merge that keeps tombstones.
    tracking: Option<Box<DeltaTracking>>,
}

impl<V: Value> Collection<V> {
    /// The stamp at which the key last became a collection of this type.
    pub fn created(&self) -> Stamp {
        self.created
    }

    /// The number of live members, as of the last `purge_expired`.
    pub fn len(&self) -> usize {
        self.members.len() + self.series.len()
    }

    pub fn is_empty(&self) -> bool {
        self.members.is_empty() && self.series.is_empty()
    }

    pub fn contains(&self, member: &[u8]) -> bool {
        match V::Series::takes(member) {
            true => self.series.contains(member),
            false => self.members.contains(member),
        }
    }

    /// Whether `member` is live and has a live dot of the replica `by`.
    pub fn has_added(&self, member: &[u8], by: Replica) -> bool {
        let is_by = |dot: &dots::Dot| dot.replica == by && dot.is_live();
        self.live_member(member).is_some_and(|known| known.dots().iter().any(is_by))
    }

    /// The tag of the latest write of a live member.
    pub fn latest_tag(&self, member: &[u8]) -> Option<Tag> {
        Some(self.live_member(member)?.latest()?.tag())
    }

    /// The deadline of a member: `None` if it does not exist, `Some(None)` if it has no deadline.
    pub fn deadline_ms(&self, member: &[u8]) -> Option<Option<u64>> {
        match V::Series::takes(member) {
            true => self.series.contains(member).then_some(None),
            false => self.members.get(member).map(MemberRef::deadline_ms),
        }
    }

    /// The deadline that `replica` has given to a live member, even if a later write has overridden
    /// it.
    pub(crate) fn deadline_set_by(&self, member: &[u8], replica: Replica) -> Option<u64> {
        self.live_member(member)?.dots().iter().find(|dot| dot.replica == replica)?.deadline_ms()
    }

    /// The value of a live member.
    pub fn get(&self, member: &[u8]) -> Option<V> {
        match V::Series::takes(member) {
            true => self.series.get(member).map(|member| member.value),
            false => self.members.get(member).map(|member| member.unpacked().into_owned()),
        }
    }

    /// The value of a live member: an [`Unpacker`] if it is packed, and otherwise the value itself.
    pub(crate) fn unpacker(&self, member: &[u8]) -> Option<Either<Unpacker<'_>, &V>> {
        self.members.get(member).map(MemberRef::unpacker)
    }

    /// The value of a live member, packed or not, as it is stored.
    pub fn value(&self, member: &[u8]) -> Option<Either<PackedValue<'_>, &V>> {
        self.members.get(member).map(MemberRef::value)
    }

    pub fn index(&self) -> &V::Index {
        &self.index
    }

    pub(crate) fn index_mut(&mut self) -> &mut V::Index {
        &mut self.index
    }

    /// The index, and the series that it describes.
    pub(crate) fn index_and_series(&mut self) -> (&mut V::Index, &V::Series) {
        (&mut self.index, &self.series)
    }

    /// Every live addition, as the member, the tag and the deadline that it set. Expired members
    /// are included; the members of the [`Series`] are not.
    pub fn additions(&self) -> impl Iterator<Item = (&[u8], Tag, Expiry)> {
        let live = self.members.iter().map(|known| (known.name(), known.member()));
        live.chain(self.dead()).flat_map(|(name, member)| {
            let additions = member.dots().iter().filter(|dot| dot.is_addition());
            additions.map(|dot| (name, dot.tag(), dot.expiry())).collect::<SmallVec<_, 1>>()
        })
    }

    /// The earliest time at which a member may expire. From then on [`Collection::purge_expired`]
    /// must run before the collection is read.
    pub fn next_expiry_ms(&self) -> Option<u64> {
        self.expiry_queue.next_ms()
    }

    /// The sum of the digests of all live members, which is the same in every process. It is 0 on a
    /// node that drops tombstones.
    pub fn digest(&self) -> u64 {
        let tracking = self.tracking.as_ref();
        tracking.map_or(0, |tracking| tracking.digest(&self.members, || self.digest_from_scratch()))
    }

    /// Computes [`Collection::digest`] from the members, without the running sum.
    pub fn digest_from_scratch(&self) -> u64 {
        let digests = self.live().map(|(name, member)| tracking::digest_of(&name, &member));
        digests.fold(0, u64::wrapping_add)
    }

    /// Whether [`Collection::collect`] could drop anything.
    pub fn has_tombstones(&self) -> bool {
        !self.tombstones.is_empty() || !self.reset_vector.is_empty() || self.has_reset_parts()
    }

    /// Whether the collection holds nothing, not even tombstones.
    pub fn is_blank(&self) -> bool {
        self.is_empty() && self.tombstones.is_empty() && self.reset_vector.is_empty()
    }

    /// The live members: sorted by name if the collection is a sequence, and otherwise in the order
    /// in which they are stored.
    fn in_order(&self) -> Vec<(NameRef<'_>, Cow<'_, Member<V>>)> {
        let mut members: Vec<_> = self.live().collect();
        if V::IS_SEQUENCE {
            members.sort_unstable_by(|(one, _), (other, _)| (**one).cmp(other));
        }
        members
    }

    /// All members, live ones and tombstones.
    fn known(&self) -> impl Iterator<Item = (NameRef<'_>, Cow<'_, Member<V>>)> {
        self.live().chain(self.dead().map(|(name, member)| (Left(name), member)))
    }

    fn dead(&self) -> impl Iterator<Item = (&[u8], Cow<'_, Member<V>>)> {
        let tombstones = self.tombstones.iter();
        tombstones.map(|(name, tombstone)| (name, Cow::Owned(tombstone.member)))
    }
}

/// Access to members without copying them, for types that have no [`Series`].
impl<V: Value<Series = ()>> Collection<V> {
    /// The names of the live members.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &[u8]> + Clone {
        self.members.iter().map(MemberRef::name)
    }

    /// The live members with their values, packed or not, as they are stored.
    pub fn values(
        &self,
    ) -> impl ExactSizeIterator<Item = (&[u8], Either<PackedValue<'_>, &V>)> + Clone {
        self.members.iter().map(|member| (member.name(), member.value()))
    }

    /// An exclusive upper bound of the numbers by which members can be drawn at random. Some
    /// numbers have no member, and any change may renumber all members.
    pub fn numbers(&self) -> usize {
        self.members.numbers()
    }

    /// The member that has this number below [`Collection::numbers`], if any.
    pub fn numbered(&self, number: usize) -> Option<&[u8]> {
        self.members.numbered(number).map(MemberRef::name)
    }
}

/// Compares the replicated state. It makes no difference whether expired members have been purged.
impl<V: Value> PartialEq for Collection<V> {
    fn eq(&self, other: &Collection<V>) -> bool {
        fn all<V: Value>(collection: &Collection<V>) -> BTreeMap<Name, Cow<'_, Member<V>>> {
            let known = collection.known();
            known.map(|(name, member)| (Name::from_slice(&name), member)).collect()
        }
        fn context<V: Value>(collection: &Collection<V>) -> (Option<DotRange>, ReplicaMap<Stamp>) {
            let tracking = collection.tracking.as_deref();
            tracking.map(|t| (t.dot_range, t.seen.clone())).unwrap_or_default()
        }
        self.created == other.created
            && self.reset_vector == other.reset_vector
            && context(self) == context(other)
            && all(self) == all(other)
    }
}

impl<V: Value> Eq for Collection<V> {}
