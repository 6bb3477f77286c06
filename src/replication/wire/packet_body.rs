//! The encoding of what follows the prefix of a packet.

use crate::slot_map::SlotMap;
use serde::{Deserialize, Serialize};

/// The content of one kind of packet. For most types it is enough to implement [`PlainBody`].
pub(super) trait PacketBody<'p>: Sized {
    fn append_to(&self, packet: Vec<u8>) -> Vec<u8>;

    /// Decodes the body; `None` if it is damaged.
    fn read_from(fields: Fields<'p>) -> Option<Self>;
}

/// A body that postcard encodes as it is.
pub(super) trait PlainBody {}

/// The bytes of a packet that have not been read yet.
pub(super) struct Fields<'p>(pub(super) &'p [u8]);

impl<'p> Fields<'p> {
    /// Takes the next field. If it is missing or damaged, so are all later ones.
    pub(super) fn take<T: Deserialize<'p>>(&mut self) -> Option<T> {
        let (field, rest) = postcard::take_from_bytes(std::mem::take(&mut self.0)).ok()?;
        self.0 = rest;
        Some(field)
    }
}

/// Appends a field, or a tuple of fields.
pub(super) fn append(mut packet: Vec<u8>, field: &impl Serialize) -> Vec<u8> {
    // Serialising plain structures into memory cannot fail.
    let _ = postcard::to_extend(field, &mut packet);
    packet
}

impl<'p, T: PlainBody + Serialize + Deserialize<'p>> PacketBody<'p> for T {
    fn append_to(&self, packet: Vec<u8>) -> Vec<u8> {
        append(packet, self)
    }

    fn read_from(mut fields: Fields<'p>) -> Option<T> {
        fields.take()
    }
}

impl PlainBody for () {}

/// Fingerprints fill the packet, with eight bytes each. So no field can follow them.
impl PacketBody<'_> for Vec<u64> {
    fn append_to(&self, mut packet: Vec<u8>) -> Vec<u8> {
        packet.extend(self.iter().flat_map(|fingerprint| fingerprint.to_le_bytes()));
        packet
    }

    fn read_from(fields: Fields<'_>) -> Option<Vec<u64>> {
        let (fingerprints, _) = fields.0.as_chunks();
        Some(fingerprints.iter().copied().map(u64::from_le_bytes).collect())
    }
}

impl PacketBody<'_> for SlotMap {
    fn append_to(&self, packet: Vec<u8>) -> Vec<u8> {
        append(packet, self)
    }

    fn read_from(fields: Fields<'_>) -> Option<SlotMap> {
        SlotMap::read(fields.0)
    }
}
