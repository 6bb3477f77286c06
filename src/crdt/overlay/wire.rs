//! Binary encoding of overlays, for peers and for the disk.

use super::{Overlay, OverlayCells, UnstableCell};
use crate::GcCycle;
use crate::wire::{Decoder, Encoder, flag_if};
use headcount_base::Tag;
use headcount_base::codec::Malformed;

/// The flag of an unstable cell that is reset. It is encoded together with the cell's replica.
const RESET: u8 = 1;
/// The number of flags that are encoded together with a replica.
const FLAG_BITS: u32 = 1;
/// The minimum length of an encoded unstable cell: its position, its replica and its stamp.
pub(super) const UNSTABLE_BYTES_MIN: usize = 3;

impl<C: OverlayCells> Overlay<C> {
    /// Writes the four maps of stamps (`seen`, `stable`, `reset_vector`, `stable_reset`), and then
    /// the unstable cells. Each consists of the distance from the previous cell, the replica, the
    /// stamp and, unless the cell is reset, the value. If any cell is stable, all visible cells
    /// follow.
    pub(crate) fn encode(&self, out: &mut Encoder) {
        self.stamps().into_iter().for_each(|stamps| out.stamps(stamps));
        out.varint(self.unstable.len() as u64);
        let mut last = 0;
        for (key, unstable) in self.unstable.sorted(|_| true) {
            encode_cell(out, &mut last, C::position(key), unstable.tag, unstable.value.is_some());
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
        let (mut position, mut last) = (0, None);
        for _ in 0..from.reader().count(UNSTABLE_BYTES_MIN)? {
            let (tag, is_live) = decode_cell::<C>(from, &mut position)?;
            let value = is_live.then(|| C::decode_value(position, from)).transpose()?;
            let key = C::key(position, tag.replica);
            if last.replace(key) >= Some(key) {
                return Err(Malformed("cells out of order"));
            }
            overlay.add_unstable(key, UnstableCell { tag, value, gc_cycle: GcCycle::default() });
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

/// Writes an unstable cell without its value. `last` is the position of the previous cell.
#[inline]
pub(super) fn encode_cell(out: &mut Encoder, last: &mut u64, at: u64, tag: Tag, is_live: bool) {
    out.varint(at - std::mem::replace(last, at));
    out.replica_and(tag.replica, flag_if(!is_live, RESET), FLAG_BITS);
    out.stamp(tag.stamp);
}

/// Reads what [`encode_cell`] has written, and advances `position` to the cell. Returns its tag,
/// and whether a value follows.
#[inline]
pub(super) fn decode_cell<C: OverlayCells>(
    from: &mut Decoder<'_>,
    position: &mut u64,
) -> Result<(Tag, bool), Malformed> {
    *position = position.saturating_add(from.varint()?);
    if *position > C::POSITION_MAX {
        return Err(Malformed("a cell out of range"));
    }
    let (replica, flags) = from.replica_and(FLAG_BITS)?;
    Ok((Tag::new(from.stamp()?, replica), flags & RESET == 0))
}
