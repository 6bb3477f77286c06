//! A data type that exists only in tests: the highest number that was reported under each name. It
//! shows what a new type needs.

use super::collection::Value;
use super::wire::{Decoder, Encoder};
use crate::{Counting, Mergeable, Packable};
use headcount_base::codec::Malformed;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The highest number that was reported under a name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Highest(pub u64);

impl Value for Highest {
    type Index = ();
    type Series = ();
}

impl Mergeable for Highest {
    fn merge(&mut self, other: &Highest) {
        self.0 = self.0.max(other.0);
    }

    fn digest(&self, seed: u64) -> u64 {
        xxh3_64_with_seed(&self.0.to_le_bytes(), seed)
    }
}

impl Counting for Highest {}

impl Packable for Highest {
    fn encode(&self, out: &mut Encoder) {
        out.bytes(&self.0.to_le_bytes());
    }

    fn decode(from: &mut Decoder<'_>) -> Result<Highest, Malformed> {
        let bytes =
            from.bytes()?.try_into().map_err(|_| Malformed("a number of the wrong length"))?;
        Ok(Highest(u64::from_le_bytes(bytes)))
    }
}
