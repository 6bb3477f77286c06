//! The number of shards in a database.

use headcount_base::hash::{SHARD_BITS, SHARD_SHIFT};
use std::sync::OnceLock;

/// Shards are small, so that a growing table, a SCAN or an expiry step blocks few keys. The model
/// checker needs fewer, to try all interleavings. Debug builds have fewer because tests create and
/// sweep many databases.
pub(crate) const SHARDS_MAX: usize = match () {
    () if cfg!(feature = "model") => 4,
    () if cfg!(debug_assertions) => 128,
    () => 1024,
};
const _: () = assert!(SHARDS_MAX as u64 - 1 <= SHARD_BITS >> SHARD_SHIFT);

/// A debug build chooses the number at run time, so that the simulators and the other tests can
/// share one build of the store.
static CHOSEN: OnceLock<usize> = OnceLock::new();

/// The number of shards in each database of this process. In a release it is a constant.
#[inline]
pub(crate) fn shard_count() -> usize {
    if cfg!(debug_assertions) { *CHOSEN.get_or_init(|| SHARDS_MAX) } else { SHARDS_MAX }
}

/// Gives each database of this process eight shards, for simulators. Returns false if a database
/// was used before, or if the build has no debug assertions.
#[must_use]
pub fn use_few_shards() -> bool {
    let few = SHARDS_MAX.min(8);
    CHOSEN.get_or_init(|| few);
    shard_count() == few
}
