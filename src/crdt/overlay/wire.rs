//! Binary encoding of overlays, for peers and for the disk.

use super::{Overlay, OverlayCells};
use crate::wire::{Decoder, Encoder, flag_if};
use headcount_base::Tag;
use headcount_base::codec::Malformed;

/// The flag of an unstable cell that is reset. It is encoded together with the cell's replica.
const RESET: u8 = 1;
/// The number of flags that are encoded together with a replica.
const FLAG_BITS: u32 = 1;
/// The minimum length of an encoded unstable cell: its position, its replica and its stamp.
const UNSTABLE_BYTES_MIN: usize = 3;

impl<C: OverlayCells> Overlay<C> {
    /// Writes the four maps of stamps (`seen`, `stable`, `reset_vector`, `stable_reset`), and then
    /// the unstable cells. Each consists of the distance from the previous cell, the replica, the
    /// stamp and, unless the cell is reset, the value. If any cell is stable, all visible cells
    /// follow.
    pub(crate) fn encode(&self, out: &mut Encoder) {
        self.stamps().into_iter().for_each(|stamps| out.stamps(stamps));
        out.varint(self.unstable.len() as u64);
        let mut last = 0;
        for (key, unstable) in &self.unstable {
            let position = C::position(*key);
            out.varint(position - last);
            last = position;
            out.replica_and(
                unstable.tag.replica,
                flag_if(unstable.value.is_none(), RESET),
                FLAG_BITS,
            );
            out.stamp(unstable.tag.stamp);
            unstable.value.iter().for_each(|value| C::encode_value(value, out));
        }
        if !self.stable.is_empty() {
            self.visible().encode(out);
        }
    }

    pub(crate) fn decode(from: &mut Decoder<'_>) -> Result<Overlay<C>, Malformed> {
        let mut overlay = Overlay::default();
        let seen = from.stamps()?;
        let stable = from.stamps()?;
        let reset_vector = from.stamps()?;
        let stable_reset = from.stamps()?;
        let mut last = 0_u64;
        for _ in 0..from.reader().count(UNSTABLE_BYTES_MIN)? {
            last = last.saturating_add(from.varint()?);
            let position = Some(last).filter(|position| *position <= C::POSITION_MAX);
            let position = position.ok_or(Malformed("a cell out of range"))?;
            let (replica, flags) = from.replica_and(FLAG_BITS)?;
            let tag = Tag::new(from.stamp()?, replica);
            let value =
                (flags & RESET == 0).then(|| C::decode_value(position, from)).transpose()?;
            if overlay
                .unstable
                .last_key_value()
                .is_some_and(|(last, _)| *last >= C::key(position, replica))
            {
                return Err(Malformed("cells out of order"));
            }
            overlay.add_received(position, tag, value);
        }
        if !stable.is_empty() {
            overlay.visible = C::decode(from)?.into();
        }
        overlay.seen.join(&seen);
        (overlay.stable, overlay.reset_vector, overlay.stable_reset) =
            (stable, reset_vector, stable_reset);
        Ok(overlay)
    }
}
