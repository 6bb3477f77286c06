//! How the values of members are turned into bytes.

use super::packed::MEMBERS_MAX;
use super::{Packer, Unpacker};
use crate::wire::{Decoder, Encoder};
use either::Either;
use headcount_base::codec::Malformed;
use headcount_base::{Name, Replica, Tag};

/// The value of a member as bytes: encoded for peers and the disk, and packed in memory.
pub trait Packable: Default {
    /// Whether users see the members in the order of their names. Packed collections then keep that
    /// order.
    const IS_SEQUENCE: bool = false;

    /// Whether a packed member may take more than 254 bytes. A packed collection is searched
    /// linearly, so long members make lookups by name slow.
    const PACKS_LONG_MEMBERS: bool = Self::IS_SEQUENCE;

    /// The maximum number of members in a packed collection. A write to a full one unpacks it.
    const PACKED_MAX: usize = MEMBERS_MAX;

    /// Visits the replicas that the value names. After a fold, some have no dot in its member.
    fn for_each_writer(&self, _visit: &mut dyn FnMut(Replica)) {}

    /// The heap bytes of the value, without the value itself.
    fn heap_bytes(&self) -> usize {
        0
    }

    fn encode(&self, out: &mut Encoder);

    /// Reads what [`Packable::encode`] wrote.
    fn decode(from: &mut Decoder<'_>) -> Result<Self, Malformed>;

    /// Writes the value into a [`Packed`](super::Packed) collection and returns its kind. Returns
    /// `None` if the value is too rare or too large to have a packed form. A value with reset parts
    /// is never packed.
    fn pack(&self, _out: &mut Packer<'_>) -> Option<u8> {
        None
    }

    /// Reads what [`Packable::pack`] wrote.
    fn unpack(_from: &Unpacker<'_>) -> Self {
        Self::default()
    }

    /// Appends the name of a member as packed collections store it. `latest` is the tag of its
    /// latest dot.
    fn pack_name(name: &[u8], _latest: Tag, out: &mut Vec<u8>) {
        out.extend_from_slice(name);
    }

    /// Reads what [`Packable::pack_name`] wrote.
    fn unpack_name(packed: &[u8], _latest: impl FnOnce() -> Tag) -> Either<&[u8], Name> {
        Either::Left(packed)
    }
}
