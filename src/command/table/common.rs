//! Key specifications and flags that the rows of several families share.

use super::{Flags, KeyPositions, KeySpec};

pub(crate) const WRITE_FAST: Flags = Flags::WRITE.or(Flags::FAST);
/// A write that may need more memory.
pub(crate) const GROW: Flags = Flags::WRITE.or(Flags::DENYOOM);
pub(crate) const GROW_FAST: Flags = GROW.or(Flags::FAST);

pub(crate) const SECOND: KeyPositions = KeyPositions::Range { first: 2, last: 2, step: 1 };

/// The command returns metadata of its key but none of the content.
pub(crate) const LOOKS: &[KeySpec] = &[KeySpec::first(&["RO"])];
pub(crate) const READS: &[KeySpec] = &[KeySpec::first(&["RO", "access"])];
pub(crate) const ADDS: &[KeySpec] = &[KeySpec::first(&["RW", "insert"])];
pub(crate) const REMOVES: &[KeySpec] = &[KeySpec::first(&["RW", "delete"])];
pub(crate) const UPDATES: &[KeySpec] = &[KeySpec::first(&["RW", "update"])];
pub(crate) const READS_AND_UPDATES: &[KeySpec] = &[KeySpec::first(&["RW", "access", "update"])];

const POP: &[&str] = &["RW", "access", "delete"];
pub(crate) const POPS: &[KeySpec] = &[KeySpec::first(POP)];
/// Every argument but the last is a key.
pub(crate) const POPS_ALL: &[KeySpec] =
    &[KeySpec { place: KeyPositions::Range { first: 1, last: -2, step: 1 }, access: POP }];
/// The first argument is the number of keys.
pub(crate) const POPS_COUNTED: &[KeySpec] =
    &[KeySpec { place: KeyPositions::Counted { at: 1, step: 1 }, access: POP }];
pub(crate) const POPS_COUNTED_SECOND: &[KeySpec] =
    &[KeySpec { place: KeyPositions::Counted { at: 2, step: 1 }, access: POP }];
pub(crate) const MOVES: &[KeySpec] =
    &[KeySpec::first(POP), KeySpec { place: SECOND, access: &["RW", "insert"] }];
