//! Binary encoding of overlays, for peers and for the disk.

use super::{Cells, Overlay, join};
use crate::wire::{Decoder, Encoder, flag_if};
use headcount_base::Tag;
use headcount_base::codec::Malformed;

/// Flag of a fresh cell that is forgotten. It is encoded together with the cell's replica.
const FORGOTTEN: u8 = 1;
/// Number of flags that are encoded together with a replica.
const FLAG_BITS: u32 = 1;
/// Minimum length of an encoded fresh cell: its place, its replica and its stamp.
const FRESH_BYTES_MIN: usize = 3;

impl<C: Cells> Overlay<C> {
    /// Writes the four maps of stamps (`seen`, `plain`, `forgotten`, `wiped`), and then the fresh
    /// cells. Each consists of the distance from the previous cell's place, the replica, the stamp
    /// and, unless the cell is forgotten, the value. If any cell is plain, all visible cells
    /// follow.
    pub(crate) fn encode(&self, out: &mut Encoder) {
        self.stamps().into_iter().for_each(|stamps| out.stamps(stamps));
        out.varint(self.fresh.len() as u64);
        let mut last = 0;
        for (key, fresh) in &self.fresh {
            let place = C::place(*key);
            out.varint(u64::from(place - last));
            last = place;
            out.replica_and(
                fresh.tag.replica,
                flag_if(fresh.value.is_none(), FORGOTTEN),
                FLAG_BITS,
            );
            out.stamp(fresh.tag.stamp);
            fresh.value.into_iter().for_each(|value| out.byte(value));
        }
        if !self.plain.is_empty() {
            self.shown.encode(out);
        }
    }

    pub(crate) fn decode(from: &mut Decoder<'_>) -> Result<Overlay<C>, Malformed> {
        let mut overlay = Overlay::default();
        let seen = from.stamps()?;
        let plain = from.stamps()?;
        let forgotten = from.stamps()?;
        let wiped = from.stamps()?;
        let mut last = 0_u64;
        for _ in 0..from.reader().count(FRESH_BYTES_MIN)? {
            last = last.saturating_add(from.varint()?);
            let place = u32::try_from(last).ok().filter(|place| *place <= C::PLACE_MAX);
            let place = place.ok_or(Malformed("a cell out of range"))?;
            let (replica, flags) = from.replica_and(FLAG_BITS)?;
            let tag = Tag::new(from.stamp()?, replica);
            let value = if flags & FORGOTTEN != 0 { None } else { Some(from.byte()?) };
            if value.is_some_and(|value| value > C::VALUE_MAX) {
                return Err(Malformed("a value out of range"));
            }
            if overlay
                .fresh
                .last_key_value()
                .is_some_and(|(last, _)| *last >= C::key(place, replica))
            {
                return Err(Malformed("cells out of order"));
            }
            overlay.add_received(place, tag, value);
        }
        if !plain.is_empty() {
            overlay.shown = C::decode(from)?;
        }
        join(&mut overlay.seen, &seen);
        (overlay.plain, overlay.forgotten, overlay.wiped) = (plain, forgotten, wiped);
        Ok(overlay)
    }
}
