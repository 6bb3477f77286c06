//! The index of a limit: sums over all holders, so that a request need not read each of them.

use super::held_amounts::HeldAmounts;
use super::holder::LimitHolder;
use super::sum_tree::SumTree;
use crate::Index;
use headcount_base::limit::{LimitUsage, Reservation};
use headcount_base::{Name, Replica};
use std::collections::BTreeMap;

/// The index of a limit. No operation takes more than logarithmic time in the number of holders.
#[derive(Clone, Debug, Default)]
pub struct LimitIndex {
    /// The amounts of all reservations, by expiry time.
    amounts: SumTree,
    /// The number of distinct expiry times in `amounts`.
    len: usize,
    /// The number of holders for each deadline. A named holder that has released its amount stays
    /// longer than its reservation.
    deadlines: BTreeMap<u64, u32>,
    windows: Vec<Name>,
}

impl LimitIndex {
    /// Visits the sum of the reservations for each expiry time.
    pub fn for_each_sum(&self, mut visit: impl FnMut(Reservation)) {
        self.amounts.for_each(&mut |expires_at_ms, amount| {
            visit(Reservation { expires_at_ms, amount: u64::try_from(amount).unwrap_or(u64::MAX) });
        });
    }

    /// Computes the usage of the limit as [`LimitUsage::of`] does, without visiting each
    /// reservation.
    pub fn usage(&self, own: Reservation, now_ms: u64) -> LimitUsage {
        let own = if own.is_live(now_ms) { own } else { Reservation::default() };
        let live = self.amounts.total() - self.amounts.sum_upto(now_ms);
        let mut usage =
            LimitUsage { own, others: live.saturating_sub(own.amount.into()), others_end_ms: 0 };
        if usage.others > 0 {
            usage.others_end_ms = self.time_when_left(&usage, 0);
        }
        usage
    }

    /// Computes how long a request has to wait as [`LimitUsage::wait_ms`] does, without visiting
    /// each reservation.
    pub fn wait_ms(&self, usage: &LimitUsage, amount: u64, max: u64, now_ms: u64) -> Option<u64> {
        let most_before = u128::from(max.checked_sub(amount)?);
        Some(match usage.others <= most_before {
            true => 0,
            false => self.time_when_left(usage, most_before).saturating_sub(now_ms),
        })
    }

    /// The time at which the last holder expires.
    pub fn last_deadline_ms(&self) -> Option<u64> {
        self.deadlines.last_key_value().map(|(at_ms, _)| *at_ms)
    }

    /// The member name of a replica's window.
    pub fn window_of(&self, me: Replica) -> Option<&Name> {
        self.windows.iter().find(|name| LimitHolder::is_window_of(name, me))
    }

    /// The time at which the reservations of other holders will have fallen to `most`. They must
    /// exceed it now.
    fn time_when_left(&self, usage: &LimitUsage, most: u128) -> u64 {
        let with_own = self.amounts.total().saturating_sub(most);
        let at_ms = self.amounts.time_of_sum(with_own.saturating_sub(usage.own.amount.into()));
        // From its expiry time on, the requester's own reservation is part of the prefix sums.
        match usage.own.amount > 0 && at_ms >= usage.own.expires_at_ms {
            true => self.amounts.time_of_sum(with_own),
            false => at_ms,
        }
    }
}

impl Index<HeldAmounts> for LimitIndex {
    fn add_member(&mut self, name: &[u8], taken: &HeldAmounts) {
        for Reservation { expires_at_ms, amount } in
            taken.reservations().filter(|held| held.amount > 0)
        {
            self.len += usize::from(self.amounts.add(expires_at_ms, amount.into()));
        }
        if matches!(LimitHolder::of(name), Some(LimitHolder::Window { .. })) {
            self.windows.push(Name::from_slice(name));
        }
    }

    fn remove_member(&mut self, name: &[u8], taken: &HeldAmounts) {
        for Reservation { expires_at_ms, amount } in
            taken.reservations().filter(|held| held.amount > 0)
        {
            self.len -= usize::from(self.amounts.subtract(expires_at_ms, amount.into()));
        }
        self.windows.retain(|known| **known != *name);
    }

    fn add_deadline(&mut self, at_ms: u64) {
        *self.deadlines.entry(at_ms).or_default() += 1;
    }

    fn remove_deadline(&mut self, at_ms: u64) {
        match self.deadlines.get_mut(&at_ms) {
            Some(holders) if *holders > 1 => *holders -= 1,
            _ => drop(self.deadlines.remove(&at_ms)),
        }
    }

    fn heap_bytes(&self) -> usize {
        self.len.saturating_sub(1) * size_of::<[SumTree; 2]>()
            + self.deadlines.len() * 2 * (size_of::<u64>() + size_of::<u32>())
            + self.windows.capacity() * size_of::<Name>()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use headcount_base::Tag;
    use proptest::prelude::*;
    use proptest::sample::select;

    proptest! {
        /// The oracle is the linear scan of all reservations, which small limits and linearizable
        /// keys use.
        #[test]
        fn the_index_answers_as_a_scan_of_all_reservations_does(
            last_ms in select(&[3, 63, (1 << 20) - 1, u64::MAX]),
            changes in prop::collection::vec(
                (any::<u64>(), select(&[0, 1, 1, 7, i64::MAX as u64]), 0..40usize),
                1..60,
            ),
            requests in prop::collection::vec((any::<u64>(), 0..20usize, 0..9u64, 0..30u64), 60),
        ) {
            let (mut index, mut held) = (LimitIndex::default(), Vec::<Reservation>::new());
            for ((expires_at_ms, amount, removed), request) in changes.into_iter().zip(requests) {
                if removed < held.len() {
                    let reservation = held.swap_remove(removed);
                    index.remove_member(b"\x01", &HeldAmounts::by_name(Tag::NEVER, reservation));
                } else {
                    let reservation = Reservation { expires_at_ms: expires_at_ms & last_ms, amount };
                    index.add_member(b"\x01", &HeldAmounts::by_name(Tag::NEVER, reservation));
                    held.push(reservation);
                }
                let (now_ms, own, amount, max) = request;
                let (now_ms, own) = (now_ms & last_ms, held.get(own).copied().unwrap_or_default());
                let usage = LimitUsage::of(held.iter().copied(), own, now_ms);
                prop_assert_eq!(index.usage(own, now_ms), usage);
                let wait_ms = usage.wait_ms(held.iter().copied(), amount, max, now_ms);
                prop_assert_eq!(index.wait_ms(&usage, amount, max, now_ms), wait_ms);
            }
            for reservation in held {
                index.remove_member(b"\x01", &HeldAmounts::by_name(Tag::NEVER, reservation));
            }
            prop_assert_eq!((index.len, index.amounts.total()), (0, 0));
        }
    }
}
