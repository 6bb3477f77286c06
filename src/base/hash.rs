//! The hash of names: of keys in shards, and of members in collections.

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

/// The hash of a name, equal to the hash that a map with [`NameHasher`] computes for it.
#[inline]
pub fn hash_name(name: &[u8]) -> u64 {
    NameHasher::default().hash_one(name)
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
