//! The rules by which the collections of a type differ from others.

use super::{Collection, Counting, MemberDeadline, Packed, PartFold, Series, Structure};
use crate::{InCollections, Key, RetiredWriters, Write};
use headcount_base::Replica;
use std::fmt::Debug;

/// The value of a member of a [`Collection`]: nothing in a set, a counter in a hash.
///
/// [`Mergeable`](super::Mergeable) says how it merges, and [`Packable`](super::Packable) how it is
/// stored. This trait describes its collections. Only a [`Structure::Stream`] needs the methods
/// after [`Value::joined`].
pub trait Value: Counting + InCollections {
    /// How members are named, and how they end.
    const STRUCTURE: Structure = Structure::Map;

    /// The index of the live members by their values, or `()` if the type needs none.
    type Index: Index<Self>;

    /// The type's own storage for similar members, or `()` if all members are in the table.
    type Series: Series<Self>;

    /// Joins the visible members of all unexpired generations into one collection, as if `write`
    /// had written them.
    fn joined(key: &Key, write: &Write) -> Box<Collection<Self>> {
        Collection::joined(key, write, |_, known, all: &mut Self| all.merge(known))
    }

    /// Calls `merge`, which adds the members of another writer one by one. A type that must know
    /// which members have arrived together prepares and completes its index around that call.
    #[inline(always)]
    fn merge_members(into: &mut Collection<Self>, merge: impl FnOnce(&mut Collection<Self>)) {
        merge(into);
    }

    /// Whether a long-lived member may get a new dot, so that a bound can replace the tombstones of
    /// later members (`bound.rs`). A concurrent removal of the renewed member has no effect.
    fn is_renewable(_name: &[u8]) -> bool {
        false
    }

    /// Returns what a fold of the `retired` writers changes for a member of the table, in a type
    /// whose table describes its series.
    fn fold_of(
        _of: &Collection<Self>,
        _name: &[u8],
        _retired: &RetiredWriters,
    ) -> Option<PartFold<Self>> {
        None
    }

    /// Whether the series of a collection has members of a writer, or may have on another node.
    fn has_in_series(_of: &Collection<Self>, _writer: Replica) -> bool {
        false
    }
}

impl<V: Value> Collection<V> {
    /// Implements [`Value::joined`]. `join` gets the name and the value of each member of each
    /// generation, and changes the joined value.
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

    /// The index of a packed collection.
    fn of_packed(packed: &Packed<V>) -> Self
    where
        V: Value,
    {
        let mut index = Self::default();
        // The empty index has nothing to read.
        if size_of::<Self>() > 0 {
            packed.members().for_each(|(name, member)| index.add_member(&name, &member.value));
        }
        index
    }

    /// The score of a value, if the index has nothing else of it. A change that keeps the score
    /// leaves the member in the index.
    fn score_of(_value: &V) -> Option<f64> {
        None
    }

    /// Removes a member whose value had this [`Index::score_of`].
    fn remove_scored(&mut self, _name: &[u8], _score: f64) {}

    /// Prefetches the part of the index that every change reads.
    fn load(&self) {}

    /// Whether the indexed data of this member depends on its value. If not, the member stays in
    /// the index while its value changes.
    fn depends_on_value(_name: &[u8]) -> bool {
        true
    }

    /// Removes a member that was added with this value.
    fn remove_member(&mut self, name: &[u8], value: &V);

    /// Adds the deadline of a new member. It is called only for [`Structure::Reservations`].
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
