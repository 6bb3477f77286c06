//! The values that members of a collection carry.

use super::packed::MEMBERS_MAX;
use super::series::Series;
use super::{Ages, Collection, MemberDeadline, Packer, Unpacker};
use crate::wire::{Decoder, Encoder};
use crate::{DeliveredWrites, FoldChange, InCollections, Key, LocalContribution, TypeRules, Write};
use either::Either;
use headcount_base::codec::Malformed;
use headcount_base::{Name, Replica, Stamp, Tag};
use std::fmt::Debug;

/// The value of a member of a [`Collection`]: nothing in a set, a counter in a hash.
///
/// A value is a CRDT, and every change of it comes with a new dot of the writer. So a replica that
/// misses the change notices that it lacks the dot. Reset parts of a value are replicated and
/// collected like those of a counter.
///
/// The default methods suit a value without increments.
pub trait Value:
    InCollections + Clone + Debug + Default + PartialEq + Eq + Sized + Send + Sync + 'static
{
    /// How the rest of the server treats the keys of this type.
    const RULES: TypeRules = TypeRules::USUAL;

    /// Whether replicas increment the value, so that it can be partly reset. DEL then resets the
    /// collection member by member. A reset vector would only remove the dots, and leave the
    /// increments that their writers had made before.
    const COUNTS: bool = false;

    /// Whether clients can change the deadlines of members, so that dots say when they were set.
    const STAMPS_DEADLINES: bool = false;

    /// Whether users see the members in the order of their names. Packed collections then keep that
    /// order.
    const IS_SEQUENCE: bool = false;

    /// Whether a packed member may take more than 254 bytes. A packed collection is searched
    /// linearly, so long members make lookups by name slow.
    const PACKS_LONG_MEMBERS: bool = Self::IS_SEQUENCE;

    /// Whether an expired member is kept as a tombstone until all peers have confirmed it. That is
    /// unnecessary if no earlier state of the member can have a later deadline.
    const LEAVES_TOMBSTONES: bool = true;

    /// Whether members are mostly removed in the order in which they were added, so that a bound
    /// can replace their tombstones (`bound.rs`).
    const IS_QUEUE: bool = false;

    /// Whether the members are the parts of a stream, which differ from others in three ways:
    ///
    /// - Nearly all are removed soon, so a node without peers keeps no tombstones of them even in a
    ///   large collection. Its log records each removal instead.
    /// - Readers must not pass over those that have not arrived yet, so the collection records the
    ///   causal gaps that merges leave.
    /// - Each has a single value, whichever replica wrote it. A removal by an external writer
    ///   therefore removes the whole member, not just that writer's part.
    const IS_STREAM: bool = false;

    /// The maximum number of members in a packed collection. A write to a full one unpacks it.
    const PACKED_MAX: usize = MEMBERS_MAX;

    /// The index of the live members by their values.
    type Index: Index<Self>;

    /// The type's own storage for similar members, or `()` if all members are in the table.
    type Series: Series<Self>;

    /// Joins the visible members of all unexpired incarnations into one collection, as if `write`
    /// had written them.
    fn joined(key: &Key, write: &Write) -> Box<Collection<Self>> {
        Collection::joined(key, write, |_, known, all: &mut Self| all.merge(known))
    }

    /// Called before the members of another state are merged one by one.
    fn begin_merge(_collection: &mut Collection<Self>) {}

    /// Called after the members of another state were merged.
    fn end_merge(_index: &mut Self::Index, _series: &Self::Series) {}

    /// Whether a long-lived member may get a new dot, so that a bound can replace the tombstones of
    /// later members (`bound.rs`). A concurrent removal of the renewed member has no effect.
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

    /// Resets everything that this node has seen of the value.
    fn reset(&mut self) {
        self.drop_value();
    }

    /// Resets a value that has expired at a stamp. A type without a stamp of creation spares the
    /// parts that were begun since, because they may be those of the next value.
    fn reset_expired(&mut self, _at: Stamp) {
        self.reset();
    }

    fn merge(&mut self, other: &Self);

    /// Drops the writes of the replicas that `is_kept` rejects, whose additions were removed. Only
    /// values that keep a separate write for each replica need to implement this.
    fn keep_writes_of(&mut self, _is_kept: &dyn Fn(Replica) -> bool) {}

    /// Drops the contents that no replica needs once the member is removed.
    fn drop_value(&mut self) {}

    /// Drops the reset parts. The caller must know that the reset is causally stable.
    fn collect(&mut self) {}

    /// A hash of the reset parts that [`Value::collect`] could drop. It is 0 if there are none.
    fn tombstones_hash(&self) -> u64 {
        0
    }

    /// Returns only the reset parts of the value.
    fn only_tombstones(&self) -> Self {
        Self::default()
    }

    /// A seeded hash of the live parts, which is the same in every process.
    fn digest(&self, seed: u64) -> u64;

    fn max_stamp(&self) -> Stamp {
        Stamp::NEVER
    }

    /// When the live parts of a field or score were begun. `None` if there are none.
    fn ages(&self) -> Option<Ages> {
        None
    }

    /// The tag of the live base, if writing one clears the member's deadline, as HSET does.
    fn clearing_write(&self) -> Option<Tag> {
        None
    }

    /// The tag of the value, if it is a single write that is worth leaving out of a delta.
    fn long_write(&self) -> Option<Tag> {
        None
    }

    /// Visits the live bases of a value that has one for each replica.
    fn for_each_base(&self, _visit: &mut dyn FnMut(Tag)) {}

    /// Drops some of the reset bases of such a value.
    fn drop_reset_bases(&mut self, _is_meant: &dyn Fn(Tag) -> bool) {}

    /// Returns a value that repeats the live parts which `theirs` resets, of those that were begun
    /// `after` a stamp. It is blank if a client has overwritten the value in `theirs`.
    fn restored(&self, _theirs: &Self, _after: Stamp) -> Self {
        Self::default()
    }

    /// Returns a value that resets the restored parts whose originals a client has overwritten in
    /// `theirs`, or has removed there if they were begun `upto` a stamp.
    fn unrestored(&self, _theirs: &Self, _upto: Stamp) -> Self {
        Self::default()
    }

    /// Whether a fold has written any counter cell.
    fn is_folded(&self) -> bool {
        false
    }

    /// Whether the latest resets in the value are those by which a fold was committed.
    fn has_commit(&self) -> bool {
        false
    }

    /// Returns a value that makes the change when it is merged; `None` if nothing changes.
    fn fold_change(&self, _change: FoldChange<'_>, _other: &Self) -> Option<Self> {
        None
    }

    /// Visits the replicas that the value names. After a fold, some have no dot in its member.
    fn for_each_writer(&self, _visit: &mut dyn FnMut(Replica)) {}

    /// The increments of the replica `me` alone.
    fn own(&self, _me: Replica) -> LocalContribution {
        LocalContribution::default()
    }

    /// Returns the writes that were not `delivered`. `theirs` is the value that the cluster has
    /// now.
    fn undelivered(&self, _delivered: &DeliveredWrites<'_>, _theirs: Option<&Self>) -> Self {
        self.clone()
    }

    /// The part of the value that the replicas of a node have written.
    fn written_by(&self, _node: u32) -> Self {
        self.clone()
    }

    /// Whether the value has increments of the replica `me` that `known` lacks.
    fn exceeds(&self, _me: Replica, _known: Option<&Self>) -> bool {
        false
    }

    /// The heap bytes of the value, without the value itself.
    fn heap_bytes(&self) -> usize {
        0
    }

    fn encode(&self, out: &mut Encoder);

    /// Writes the value into a [`Packed`](super::Packed) collection and returns its kind. Returns
    /// `None` if the value is too rare or too large to have a packed form. A value with reset parts
    /// is never packed.
    fn pack(&self, _out: &mut Packer<'_>) -> Option<u8> {
        None
    }

    /// Reads what [`Value::pack`] wrote.
    fn unpack(_from: &Unpacker<'_>) -> Self {
        Self::default()
    }

    /// [`Value::own`] of what [`Value::pack`] wrote.
    fn unpack_own(from: &Unpacker<'_>, me: Replica) -> LocalContribution {
        Self::unpack(from).own(me)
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

    /// Reads what [`Value::encode`] wrote.
    fn decode(from: &mut Decoder<'_>) -> Result<Self, Malformed>;
}

impl<V: Value> Collection<V> {
    /// Implements [`Value::joined`]. `join` gets the name and the value of each member of each
    /// incarnation, and changes the joined value.
    pub(crate) fn joined(key: &Key, write: &Write, join: impl Fn(&[u8], &V, &mut V)) -> Box<Self> {
        let mut joined = Box::<Self>::default();
        for (name, known) in key.members::<V>(write.now_ms).flat_map(Collection::live) {
            let deadline = MemberDeadline::Set(known.deadline_ms());
            joined.change(write, &name, deadline, |all| join(&name, &known.value, all));
        }
        joined
    }
}

/// An index of the live members of a collection by their values, such as the order of a sorted set.
pub trait Index<V>: Clone + Debug + Default + Send + Sync {
    fn add_member(&mut self, name: &[u8], value: &V);

    /// Whether the indexed data of this member depends on its value. If not, the member stays in
    /// the index while its value changes.
    fn depends_on_value(_name: &[u8]) -> bool {
        true
    }

    /// Removes a member that was added with this value.
    fn remove_member(&mut self, name: &[u8], value: &V);

    /// Adds the deadline of a new member. It is called only for types that do not set
    /// [`Value::LEAVES_TOMBSTONES`].
    fn add_deadline(&mut self, _at_ms: u64) {}

    /// Removes a deadline that [`Index::add_deadline`] has added.
    fn remove_deadline(&mut self, _at_ms: u64) {}

    /// Discards the order in which merges have added the members.
    fn clear_arrival_order(&mut self) {}

    /// Whether even a small collection must stay in its full form to keep this index: because the
    /// index cannot be rebuilt from the members, or because most commands need it.
    fn is_kept(&self) -> bool {
        false
    }

    fn heap_bytes(&self) -> usize;
}

/// The empty index, for types that need none.
impl<V> Index<V> for () {
    fn add_member(&mut self, _: &[u8], _: &V) {}

    fn remove_member(&mut self, _: &[u8], _: &V) {}

    fn heap_bytes(&self) -> usize {
        0
    }
}
