//! The rules of values that several replicas increment: fields, scores and reservations.

use super::{Ages, Mergeable, Packable};
use crate::FoldChange;
use headcount_base::{Replica, Stamp, Tag};

/// What a value with increments needs beyond [`Mergeable`]. For any other value the implementation
/// is empty.
///
/// Such a value has *parts*: a counter cell for each replica that has incremented it, and *bases*,
/// which commands like HSET and ZADD write. A removal resets the parts that its node has seen. They
/// stay as tombstones within the value, while concurrent increments stay live.
pub trait Counting: Mergeable + Packable {
    /// Whether replicas increment the value. DEL then resets the collection member by member: a
    /// reset vector would only remove the dots, and leave the increments.
    const COUNTS: bool = false;

    /// Whether any part is live. A member without a live part does not exist.
    fn has_value(&self) -> bool {
        true
    }

    /// Resets a value that has expired at a stamp. A type that does not record when its value was
    /// created spares the parts that were begun later, because they may belong to the next value.
    fn reset_expired(&mut self, _at: Stamp) {
        self.reset();
    }

    /// Drops the reset parts. The caller must know that the reset is causally stable.
    fn collect(&mut self) {}

    /// A hash of the reset parts that [`Counting::collect`] could drop. It is 0 if there are none.
    fn tombstones_hash(&self) -> u64 {
        0
    }

    /// As [`Counting::tombstones_hash`], but never compared with that of another node, so that a
    /// type may compute it in a cheaper way.
    fn reset_mark(&self) -> u64 {
        self.tombstones_hash()
    }

    /// Returns only the reset parts of the value.
    fn only_tombstones(&self) -> Self {
        Self::default()
    }

    /// When the live parts were begun. `None` if there are none.
    fn ages(&self) -> Option<Ages> {
        None
    }

    /// The tag of the live base, if writing a base clears the member's deadline, as HSET does.
    fn clearing_write(&self) -> Option<Tag> {
        None
    }

    /// The tag of the base, if that is the only part, and so long that a delta which only changes
    /// the member's deadline should leave it out.
    fn long_write(&self) -> Option<Tag> {
        None
    }

    /// Visits the tags of the live bases, if the value keeps a base for each replica.
    fn for_each_base(&self, _visit: &mut dyn FnMut(Tag)) {}

    /// Drops the reset bases whose tags `is_meant` accepts, if the value keeps a base for each
    /// replica.
    fn drop_reset_bases(&mut self, _is_meant: &dyn Fn(Tag) -> bool) {}

    /// Undoes an expiry on another node, which had not seen that the deadline was renewed. Returns
    /// a value with copies of the live parts that were begun `after` a stamp and are reset in
    /// `theirs`. It is the default value if a client has overwritten the value in `theirs`.
    fn restored(&self, _theirs: &Self, _after: Stamp) -> Self {
        Self::default()
    }

    /// Returns a value that resets copies from [`Counting::restored`]: those whose originals a
    /// client has overwritten in `theirs`, or has removed there if they were begun `upto` a stamp.
    fn unrestored(&self, _theirs: &Self, _upto: Stamp) -> Self {
        Self::default()
    }

    /// Returns the value to merge in order to fold the counter cells of retired writers, as
    /// `change` says. Returns `None` if that would change nothing.
    fn fold_change(&self, _change: FoldChange<'_>, _other: &Self) -> Option<Self> {
        None
    }

    /// Whether the value has increments of the replica `me` that `known` lacks.
    fn exceeds(&self, _me: Replica, _known: Option<&Self>) -> bool {
        false
    }
}

/// Whether a value has no increments, bases or tombstones. One that does not count never has any.
#[inline]
pub(super) fn is_blank<V: Counting>(value: &V) -> bool {
    !V::COUNTS || *value == V::default()
}

/// Whether a fold has written any counter cell of a value.
pub(super) fn is_folded(value: &impl Counting) -> bool {
    let mut is_folded = false;
    value.for_each_writer(&mut |writer| is_folded |= writer.is_for_folds());
    is_folded
}
