//! Operations on limits. Nothing is purged: an expired taker leaves no tombstone, so a node that
//! has dropped it differs from one that has not.

use crate::crdt::laws::cluster::Subject;
use headcount_base::Stamp;
use headcount_base::limit::Reservation;
use headcount_crdt::{
    FullMembers, HeldAmounts, Limit, LimitHolder, MemberDeadline, Tombstones, Write,
};
use proptest::prelude::*;

#[derive(Clone, Debug)]
pub enum LimitOp {
    /// Takes an amount for so many milliseconds.
    Take(u64, u64),
    /// Lets a name hold an amount.
    Hold(u8, u64, u64),
    Remove(u8),
    Reset,
}

impl Subject for Limit {
    type Op = LimitOp;
    type World = ();

    fn ops() -> BoxedStrategy<LimitOp> {
        // Expiry times often coincide.
        let ms = || (1u64..5).prop_map(|tens| tens * 50);
        prop_oneof![
            6 => (1u64..9, ms()).prop_map(|(amount, ms)| LimitOp::Take(amount, ms)),
            4 => (0u8..3, 0u64..9, ms()).prop_map(|(name, amount, ms)| LimitOp::Hold(name, amount, ms)),
            1 => (0u8..3).prop_map(LimitOp::Remove),
            1 => Just(LimitOp::Reset),
        ]
        .boxed()
    }

    fn apply(&mut self, op: &LimitOp, write: &Write, _: usize, (): &mut ()) {
        let expires_at_ms = |ms: &u64| (write.now_ms + ms) / 50 * 50;
        match op {
            LimitOp::Take(amount, ms) => {
                let reservation = Reservation { expires_at_ms: expires_at_ms(ms), amount: *amount };
                let known = self.index().window_of(write.replica()).cloned();
                let name = known.unwrap_or_else(|| {
                    LimitHolder::Window { replica: write.replica(), opened: write.stamp() }
                        .to_name()
                });
                let before_ms = self.deadline_ms(&name).flatten();
                let deadline = MemberDeadline::Set(before_ms.max(Some(reservation.expires_at_ms)));
                let add = |taken: &mut HeldAmounts| taken.add(write.tag, reservation, write.now_ms);
                self.change(write, &name, deadline, add);
            }
            LimitOp::Hold(name, amount, ms) => {
                let held = Reservation { expires_at_ms: expires_at_ms(ms), amount: *amount };
                let name = LimitHolder::Name(&[*name]).to_name();
                let deadline = MemberDeadline::Set(Some(held.expires_at_ms));
                self.change(write, &name, deadline, |taken| {
                    *taken = HeldAmounts::by_name(write.tag, held)
                });
            }
            LimitOp::Remove(name) => {
                self.remove(&LimitHolder::Name(&[*name]).to_name(), Tombstones::KEEP);
            }
            LimitOp::Reset => self.reset(Tombstones::KEEP),
        }
    }

    fn merge(&mut self, other: &Self) {
        Limit::merge(self, other, Tombstones::KEEP);
    }

    fn max_stamp(&self) -> Stamp {
        FullMembers::max_stamp(self)
    }
}
