//! Sets: collections whose members carry no value.

use super::collection::{Packer, Value};
use super::wire::{Decoder, Encoder};
use super::{Collection, MemberDeadline, Write};
use crate::{Counting, Mergeable, Packable};
use headcount_base::codec::Malformed;

/// An observed-remove set in which a concurrent addition wins over a removal.
pub type Set = Collection<()>;

impl Set {
    /// Adds a member (SADD, SADDEX). Returns true if the member is new.
    pub fn insert(&mut self, write: &Write, name: &[u8], deadline: MemberDeadline) -> bool {
        self.change(write, name, deadline, |()| {})
    }
}

impl Value for () {
    type Index = ();
    type Series = ();
}

impl Mergeable for () {
    fn merge(&mut self, (): &()) {}

    fn digest(&self, _: u64) -> u64 {
        0
    }
}

impl Counting for () {}

impl Packable for () {
    fn encode(&self, _: &mut Encoder) {}

    fn pack(&self, _: &mut Packer<'_>) -> Option<u8> {
        Some(0)
    }

    fn decode(_: &mut Decoder<'_>) -> Result<(), Malformed> {
        Ok(())
    }
}
