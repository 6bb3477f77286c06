//! The hash of names: of keys in shards, and of members in collections.

use crate::derived_key::{DISPLACED, Derived};
use foldhash::fast::{FixedState, RandomState};
use std::hash::{BuildHasher, Hasher};
use std::sync::OnceLock;

/// Drawn once per process, so that nobody can choose names that collide. Nothing on disk or on the
/// wire may depend on it.
static SEED: OnceLock<u64> = OnceLock::new();

/// Fixes the seed, for tests and simulations that must be reproducible. Returns false if the
/// process already uses another seed.
pub fn fix_seed(fixed: u64) -> bool {
    *SEED.get_or_init(|| fixed) == fixed
}

fn seed() -> u64 {
    *SEED.get_or_init(|| RandomState::default().build_hasher().finish())
}

/// Builds the hashers of maps that are keyed by names.
#[derive(Clone, Debug)]
pub struct NameHasher(FixedState);

impl Default for NameHasher {
    #[inline]
    fn default() -> Self {
        NameHasher(FixedState::with_seed(seed()))
    }
}

impl BuildHasher for NameHasher {
    type Hasher = <FixedState as BuildHasher>::Hasher;
    fn build_hasher(&self) -> Self::Hasher {
        self.0.build_hasher()
    }
}

/// Position of the ten hash bits that choose a key's shard. Tables use the lowest bits for buckets
/// and the highest seven for tags.
pub const SHARD_SHIFT: u32 = 44;
/// The hash bits that choose a key's shard.
pub const SHARD_BITS: u64 = 1023 << SHARD_SHIFT;

/// The prefix of the keys in which ONCE keeps pages of tokens.
pub const TOKEN_PAGES: &[u8] = b"hc:\0tokens\0";

/// The hash of a name. A history has the [`SHARD_BITS`] of its key, so that one lock covers both.
/// All pages of tokens have the same ones, because any page may have a token.
#[inline]
pub fn hash_name(name: &[u8]) -> u64 {
    match name {
        [b'h', b'c', b':', ..] => hash_derived(name),
        _ => NameHasher::default().hash_one(name),
    }
}

/// The hash of the history of the key that has this hash.
#[inline]
pub fn hash_history(source_hash: u64) -> u64 {
    source_hash ^ !SHARD_BITS
}

#[inline(never)]
fn hash_derived(name: &[u8]) -> u64 {
    if let Some(source) = Derived::History.source(name) {
        return hash_history(hash_name(source));
    }
    let hash = NameHasher::default().hash_one(name);
    if name.starts_with(TOKEN_PAGES) {
        return hash & !SHARD_BITS;
    }
    let source = name.strip_prefix(DISPLACED).and_then(|name| Derived::History.source(name));
    source.map_or(hash, |source| hash & !SHARD_BITS | hash_name(source) & SHARD_BITS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_seed_is_fixed_once_and_not_after_names_were_hashed() {
        let hash = hash_name(b"a");
        let fixed = seed();
        assert!(fix_seed(fixed));
        assert!(!fix_seed(!fixed));
        assert_eq!(hash_name(b"a"), hash);
    }
}
