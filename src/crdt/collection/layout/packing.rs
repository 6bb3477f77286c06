//! How the values of members are turned into bytes.

use super::{PackedValue, Packer, Unpacker};
use crate::wire::{Decoder, Encoder};
use headcount_base::Replica;
use headcount_base::codec::Malformed;

/// The value of a member as bytes: encoded for peers and the disk, and packed in memory.
pub trait Packable: Default {
    /// Reads the score from a packed value, if users see the members in the order of their scores.
    /// A [`Packed`](super::Packed) collection then keeps that order.
    const SCORE_OF: Option<fn(PackedValue<'_>) -> f64> = None;

    /// Visits the replicas whose parts a value with increments has, so that a layout can number
    /// them. After a fold, some of them have no dot in the member.
    fn for_each_writer(&self, _visit: &mut dyn FnMut(Replica)) {}

    /// The heap bytes of the value, without the value itself.
    fn heap_bytes(&self) -> usize {
        0
    }

    /// Writes the value for peers and the disk.
    fn encode(&self, out: &mut Encoder);

    /// Reads what [`Packable::encode`] wrote.
    fn decode(from: &mut Decoder<'_>) -> Result<Self, Malformed>;

    /// Writes the value into a [`Packed`](super::Packed) collection and returns its kind. Returns
    /// `None` if the value is too rare or too large to have a packed form.
    fn pack(&self, _out: &mut Packer<'_>) -> Option<u8> {
        None
    }

    /// Whether [`Packable::pack`] writes reset parts that garbage collection can drop. A type that
    /// keeps this default must refuse to pack such a value.
    fn packs_resets(&self) -> bool {
        false
    }

    /// Reads what [`Packable::pack`] wrote.
    fn unpack(_from: &Unpacker<'_>) -> Self {
        Self::default()
    }
}
