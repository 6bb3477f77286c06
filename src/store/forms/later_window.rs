//! The id and the deadline of a key that was written again after it had expired, in 16 bytes.

use headcount_base::{ReplicaIndex, Stamp};

/// The widths of the fields: the deadline in Unix milliseconds; how much earlier it was set, and
/// that stamp's count; how much earlier still the id is, and its count; the index of its replica.
const BITS: [u32; 6] = [42, 24, 11, 24, 11, 16];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Window {
    pub(super) id: (Stamp, Option<ReplicaIndex>),
    pub(super) set_at: Stamp,
    pub(super) expires_at_ms: u64,
}

/// A [`Window`] of up to four hours.
#[derive(Clone, Copy, Debug)]
pub(super) struct LaterWindow([u8; 16]);

impl LaterWindow {
    /// Returns `None` if a field does not fit.
    pub(super) fn of(window: Window) -> Option<LaterWindow> {
        let Window { id: (id, replica), set_at, expires_at_ms } = window;
        let replica = u16::from_le_bytes(replica?.to_bytes()).into();
        let (ttl_ms, age_ms) =
            (expires_at_ms.checked_sub(set_at.ms())?, set_at.ms().checked_sub(id.ms())?);
        let fields = [expires_at_ms, ttl_ms, set_at.count(), age_ms, id.count(), replica];
        let word = fields.into_iter().zip(BITS).try_rfold(0u128, |word, (field, bits)| {
            (field >> bits == 0).then(|| word << bits | u128::from(field))
        })?;
        Some(LaterWindow(word.to_le_bytes()))
    }

    #[inline]
    pub(super) fn expires_at_ms(self) -> u64 {
        u128::from_le_bytes(self.0) as u64 & ((1 << BITS[0]) - 1)
    }

    pub(super) fn get(self) -> Window {
        let mut word = u128::from_le_bytes(self.0);
        let [expires_at_ms, ttl_ms, count, age_ms, id_count, replica] = BITS.map(|bits| {
            let field = word as u64 & ((1 << bits) - 1);
            word >>= bits;
            field
        });
        let set_at = Stamp::new(expires_at_ms - ttl_ms, count).unwrap_or_default();
        let id = Stamp::new(set_at.ms() - age_ms, id_count).unwrap_or_default();
        Window {
            id: (id, ReplicaIndex::from_bytes((replica as u16).to_le_bytes())),
            set_at,
            expires_at_ms,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_window_is_held_exactly_or_not_at_all() {
        let stamp = |ms: u64, count| Stamp::new(1_800_000_000_000 + ms, count).unwrap();
        for (ms, count, fits) in
            [(0, 0, true), ((1 << 24) - 1, 2_047, true), (1 << 24, 0, false), (9, 2_048, false)]
        {
            let id = (stamp(0, count), ReplicaIndex::from_bytes([255; 2]));
            let window =
                Window { id, set_at: stamp(ms, count), expires_at_ms: stamp(2 * ms, 0).ms() };
            assert_eq!(LaterWindow::of(window).map(LaterWindow::get), fits.then_some(window));
        }
    }
}
