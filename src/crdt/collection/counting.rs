//! The rules of values that replicas increment or overwrite: fields and scores.

use super::{Ages, Mergeable, Packable};
use crate::{FoldChange, LocalContribution};
use headcount_base::{Replica, Stamp, Tag};

/// What expiry and folds ask of a value with increments. Other values need none of the
/// methods.
pub trait Counting: Mergeable + Packable {
    /// Whether replicas increment the value, so that it can be partly reset. DEL then resets the
    /// collection member by member. A reset vector would only remove the dots, and leave the
    /// increments that their writers had made before.
    const COUNTS: bool = false;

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

    /// Returns a value that makes the change when it is merged; `None` if nothing changes.
    fn fold_change(&self, _change: FoldChange<'_>, _other: &Self) -> Option<Self> {
        None
    }

    /// The increments of the replica `me` alone.
    fn own(&self, _me: Replica) -> LocalContribution {
        LocalContribution::default()
    }

    /// Whether the value has increments of the replica `me` that `known` lacks.
    fn exceeds(&self, _me: Replica, _known: Option<&Self>) -> bool {
        false
    }
}
