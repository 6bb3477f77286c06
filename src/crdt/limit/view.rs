//! Reads a limit, whatever its layout.

use super::{HeldAmounts, LimitHolder};
use crate::{MembersView, Packed, Write};
use either::{Left, Right};
use headcount_base::Name;
use headcount_base::limit::{LimitUsage, Reservation};

/// The reservations of all holders of a packed limit.
fn reservations(limit: &Packed<HeldAmounts>) -> impl Iterator<Item = Reservation> {
    limit.values().flat_map(|(_, taken)| HeldAmounts::packed_reservations(taken))
}

impl MembersView<'_, HeldAmounts> {
    /// How much of the limit is in use, and how much of it `name` holds.
    pub fn usage(&self, name: Option<&[u8]>, now_ms: u64) -> LimitUsage {
        let own = name.and_then(|name| self.held_by(name)).unwrap_or_default();
        match self.either() {
            Left(packed) => LimitUsage::of(reservations(packed), own, now_ms),
            Right(full) => full.index().usage(own, now_ms),
        }
    }

    /// The reservation that a name holds.
    fn held_by(&self, name: &[u8]) -> Option<Reservation> {
        let name = LimitHolder::Name(name).to_name();
        match self.either() {
            Left(packed) => HeldAmounts::packed_reservations(packed.value(&name)?).next(),
            Right(full) => full.get(&name)?.reservations().next(),
        }
    }

    /// How long it takes until `amount` can be taken from a limit of `max` with this `usage`.
    pub fn wait_ms(&self, usage: &LimitUsage, amount: u64, max: u64, now_ms: u64) -> Option<u64> {
        match self.either() {
            Left(packed) => usage.wait_ms(reservations(packed), amount, max, now_ms),
            Right(full) => full.index().wait_ms(usage, amount, max, now_ms),
        }
    }

    /// When the last holder expires.
    pub fn last_deadline_ms(&self) -> Option<u64> {
        match self.either() {
            Left(packed) => packed.iter().filter_map(|name| packed.deadline_ms(name)?).max(),
            Right(full) => full.index().last_deadline_ms(),
        }
    }

    /// The name of the writing replica's window, and the window's buckets and deadline once the
    /// reservation is added; `None` if the replica has no window yet.
    pub fn window_with(
        &self,
        reservation: Reservation,
        write: &Write,
    ) -> Option<(Name, (Vec<u8>, u64))> {
        let added = |buckets: &[u8]| HeldAmounts::added(buckets, reservation, write.now_ms);
        match self.either() {
            Left(packed) => {
                let mut holders = packed.values();
                let (name, taken) =
                    holders.find(|(name, _)| LimitHolder::is_window_of(name, write.replica()))?;
                Some((Name::from_slice(name), added(HeldAmounts::packed_buckets(taken))))
            }
            Right(full) => {
                let name = full.index().window_of(write.replica())?;
                Some((name.clone(), added(full.get(name)?.buckets())))
            }
        }
    }
}
