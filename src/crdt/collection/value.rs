//! The rules by which the collections of a type differ from others.

use super::{Collection, Counting, FoldSearch, Member, MemberDeadline, Series};
use crate::{Fold, FoldStep, InCollections, Key, Tombstones, TypeRules, Write};
use headcount_base::Replica;
use std::fmt::Debug;

/// The value of a member of a [`Collection`]: nothing in a set, a counter in a hash.
///
/// [`Mergeable`](super::Mergeable) says how it merges, and [`Packable`](super::Packable) how it is
/// stored. This trait and [`Counting`] have the rules of its collections.
pub trait Value: Counting + InCollections {
    /// How the rest of the server treats the keys of this type.
    const RULES: TypeRules = TypeRules::USUAL;

    /// Whether clients can change the deadlines of members, so that dots say when they were set.
    const STAMPS_DEADLINES: bool = false;

    /// Whether an expired member is kept as a tombstone until all peers have confirmed it. That is
    /// unnecessary if no earlier state of the member can have a later deadline.
    const LEAVES_TOMBSTONES: bool = true;

    /// Whether members are mostly removed in the order in which they were added, so that a bound
    /// can replace their tombstones (`bound.rs`).
    const IS_QUEUE: bool = false;

    /// Whether readers must not pass over members that have not arrived yet, so that the collection
    /// records the causal gaps which merges leave (`gaps.rs`).
    const RECORDS_GAPS: bool = false;

    /// Whether nearly all members are removed soon. A node without peers then keeps no tombstones
    /// even in a large collection, and its log records each removal instead.
    const LOGS_REMOVALS: bool = false;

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

    /// Merges a member by a shortcut of the type. Returns false, and changes nothing, if none
    /// applies.
    fn merge_in_place(_of: &mut Collection<Self>, _name: &[u8], _theirs: &Member<Self>) -> bool {
        false
    }

    /// Called after the members of another state were merged.
    fn end_merge(_index: &mut Self::Index, _series: &Self::Series) {}

    /// Whether a long-lived member may get a new dot, so that a bound can replace the tombstones of
    /// later members (`bound.rs`). A concurrent removal of the renewed member has no effect.
    fn is_renewable(_name: &[u8]) -> bool {
        false
    }

    /// Looks for members that a fold changes, among about `count` from a cursor on.
    fn search_foldable(
        of: &Collection<Self>,
        fold: &Fold,
        cursor: u64,
        count: usize,
    ) -> FoldSearch {
        of.search_cells_and_dots(fold, cursor, count)
    }

    /// Takes a step of a fold in a member, and returns whether that has changed it.
    fn fold_member(
        of: &mut Collection<Self>,
        name: &[u8],
        step: (FoldStep, &Fold),
        tombstones: Tombstones,
    ) -> bool {
        of.fold_cells_and_dots(name, step, tombstones)
    }

    /// Whether the series of a collection has members of a writer, or may have on another node.
    fn has_in_series(_of: &Collection<Self>, _writer: Replica) -> bool {
        false
    }

    /// Removes a member for the external writer of `write`, as the replica `me`.
    fn remove_external(of: &mut Collection<Self>, write: &Write, me: Replica, name: &[u8]) {
        of.remove_external_part(write, me, name);
    }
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
