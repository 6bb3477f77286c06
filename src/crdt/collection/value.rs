//! The values that members of a collection carry.

use super::packed::MEMBERS_MAX;
use super::series::Series;
use super::{Collection, MemberDeadline, Packer, Unpacker};
use crate::wire::{Decoder, Encoder};
use crate::{DeliveredWrites, InCollections, Key, LocalContribution, Write};
use either::Either;
use headcount_base::codec::Malformed;
use headcount_base::{Name, Replica, Stamp, Tag};
use std::fmt::Debug;

/// The value of a member of a [`Collection`]: nothing in a set, a counter in a hash.
///
/// The defaults are those of a value in which no replica counts.
///
/// A value is a CRDT, and every change of it comes with a new dot of the writer. So a replica that
/// misses the change notices that it lacks the dot. Forgotten parts are replicated and collected
/// like those of a counter.
pub trait Value:
    InCollections + Clone + Debug + Default + PartialEq + Eq + Sized + Send + Sync + 'static
{
    /// Whether replicas count in the value, so that parts of it can be forgotten. DEL then forgets
    /// the collection member by member: a stamp for the whole collection would hide the dots, but
    /// leave what their writers had counted before.
    const COUNTS: bool = false;

    /// Whether the names of the members say in which order they are shown. Packed collections keep
    /// that order.
    const IS_SEQUENCE: bool = false;

    /// Whether a packed member may take more than 254 bytes. Members are searched from the first
    /// one on, so they should be close together if there are many.
    const PACKS_LONG_MEMBERS: bool = Self::IS_SEQUENCE;

    /// Whether an expired member is remembered until all peers have confirmed it. It need not be if
    /// no earlier state of the member can have a later deadline.
    const LEAVES_TOMBSTONES: bool = true;

    /// Whether a node without peers keeps no tombstones of members even in large collections,
    /// because nearly all members are removed soon. Its log records each removal instead.
    const LOGS_REMOVALS: bool = false;

    /// Whether members are mostly removed in the order in which they were added, so that a bound
    /// can replace their tombstones (`bound.rs`).
    const IS_QUEUE: bool = false;

    /// A packed collection with more members is unpacked when it is written to.
    const PACKED_MAX: usize = MEMBERS_MAX;

    /// The order of the live members by their values.
    type Index: Index<Self>;

    /// The form of live members that resemble each other. `()` if all are in a table.
    type Series: Series<Self>;

    /// The visible members of all incarnations that have not expired, as one collection that
    /// `write` has written.
    fn joined(key: &Key, write: &Write) -> Box<Collection<Self>> {
        let mut joined = Box::<Collection<Self>>::default();
        for members in key.members::<Self>(write.now_ms) {
            for (name, known) in members.live() {
                let deadline = MemberDeadline::Set(known.deadline_ms());
                joined.change(write, &name, deadline, |all| all.merge(&known.value));
            }
        }
        joined
    }

    /// Called before the members of another state are merged one by one.
    fn begin_merge(_collection: &mut Collection<Self>) {}

    /// Called after the members of another state were merged.
    fn end_merge(_index: &mut Self::Index, _series: &Self::Series) {}

    /// Whether a member that has stayed for long may get a new dot, so that it does not keep the
    /// tombstones of later members from being replaced by a bound. A concurrent removal of the
    /// member has no effect then.
    fn is_renewable(_name: &[u8]) -> bool {
        false
    }

    /// Whether the value is visible. A member without a visible value does not exist.
    fn has_value(&self) -> bool {
        true
    }

    fn is_blank(&self) -> bool {
        true
    }

    /// Forgets everything that this node has seen of the value.
    fn reset(&mut self) {
        self.drop_value();
    }

    fn merge(&mut self, other: &Self);

    /// Drops what other replicas have written, because their additions are removed. Values that one
    /// write replaces as a whole need no such thing unless a removal can leave some of several.
    fn keep_writes_of(&mut self, _is_kept: &dyn Fn(Replica) -> bool) {}

    /// Drops what nobody needs once the member is removed.
    fn drop_value(&mut self) {}

    /// Drops what is forgotten. Sound only once nothing can bring it back.
    fn collect(&mut self) {}

    /// A hash that changes whenever more of what [`Value::collect`] could drop is forgotten; 0 if
    /// nothing is.
    fn tombstones_hash(&self) -> u64 {
        0
    }

    /// The forgotten parts only.
    fn only_tombstones(&self) -> Self {
        Self::default()
    }

    /// A seeded hash of the live parts, stable between processes.
    fn digest(&self, seed: u64) -> u64;

    fn max_stamp(&self) -> Stamp {
        Stamp::NEVER
    }

    /// What the replica `me` alone has contributed.
    fn own(&self, _me: Replica) -> LocalContribution {
        LocalContribution::default()
    }

    /// The writes that were not `delivered`. `theirs` is the value that the members have now.
    fn undelivered(&self, _delivered: &DeliveredWrites<'_>, _theirs: Option<&Self>) -> Self {
        self.clone()
    }

    /// What the replicas of a node have contributed.
    fn written_by(&self, _node: u32) -> Self {
        self.clone()
    }

    /// Whether the value has counts of the replica `me` that `known` lacks.
    fn exceeds(&self, _me: Replica, _known: Option<&Self>) -> bool {
        false
    }

    /// Heap bytes beyond the value itself.
    fn heap_bytes(&self) -> usize {
        0
    }

    fn encode(&self, out: &mut Encoder);

    /// Writes the value into a [`Packed`](super::Packed) collection and returns its kind, or `None`
    /// if the value is too rare or too large to have a packed form. Nothing in a packed value is
    /// forgotten.
    fn pack(&self, _out: &mut Packer<'_>) -> Option<u8> {
        None
    }

    /// Reads what [`Value::pack`] wrote.
    fn unpack(_from: &Unpacker<'_>) -> Self {
        Self::default()
    }

    /// Appends the name of a member as packed collections store it. `latest` is the tag of its
    /// latest dot.
    fn pack_name(name: &[u8], _latest: Tag, out: &mut Vec<u8>) {
        out.extend_from_slice(name);
    }

    /// Reads what [`Value::pack_name`] wrote.
    fn unpack_name(packed: &[u8], _latest: impl FnOnce() -> Tag) -> Either<&[u8], Name> {
        Either::Left(packed)
    }

    /// # Errors
    /// The bytes were not written by [`Value::encode`].
    fn decode(from: &mut Decoder<'_>) -> Result<Self, Malformed>;
}

/// The live members of a collection, ordered by their values.
pub trait Index<V>: Clone + Debug + Default + Send + Sync {
    fn add_member(&mut self, name: &[u8], value: &V);

    /// Whether what the index has of a member with this name depends on its value. If not, the
    /// member stays in the index while its value is changed.
    fn depends_on_value(_name: &[u8]) -> bool {
        true
    }

    /// Removes a member that was added with this value.
    fn remove_member(&mut self, name: &[u8], value: &V);

    /// Notes the deadline of a member that was added. Only called for values without
    /// [`Value::LEAVES_TOMBSTONES`].
    fn add_deadline(&mut self, _at_ms: u64) {}

    /// Removes a deadline that was added.
    fn remove_deadline(&mut self, _at_ms: u64) {}

    /// Forgets in which order merges have brought the members.
    fn forget_arrival_order(&mut self) {}

    /// Whether the collection should keep the index although it is small: because the index has
    /// more than can be computed from the members, or because most commands need it.
    fn is_kept(&self) -> bool {
        false
    }

    fn heap_bytes(&self) -> usize;
}

/// The index of values that have no order.
impl<V> Index<V> for () {
    fn add_member(&mut self, _: &[u8], _: &V) {}

    fn remove_member(&mut self, _: &[u8], _: &V) {}

    fn heap_bytes(&self) -> usize {
        0
    }
}
