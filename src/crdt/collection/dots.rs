//! Dots: the additions and removals of a member, one for each replica.
//!
//! A member of a set exists while one of its additions is live. SEXPIRE and SPERSIST must not count
//! as additions, or they would undo a concurrent SREM. So a node writes them in a separate dot, as
//! another replica ([`Replica::for_deadlines`]). Such a dot decides the deadline if it is the
//! latest one, but it does not keep the member alive.
//!
//! SEXPIRE could instead write the dot that SADD writes, with a dead dot beside it that tells the
//! two commands apart. But that dead dot would have to name the last SADD too, and dropping such
//! dots after each heartbeat would take a pass over the whole set.

use super::Expiry;
use headcount_base::{Replica, Stamp, Tag};
use smallvec::SmallVec;
use std::num::NonZeroU64;

/// The latest event of one replica on a member: an addition or a removal.
///
/// A dot encodes the pair (stamp of the addition, stamp up to which additions are removed). While
/// the first is later, the dot is live and `stamp` is the first. Otherwise the dot is dead and
/// `stamp` is the second. No merge depends on more of the pair than that.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Dot {
    pub(crate) replica: Replica,
    pub(crate) stamp: Stamp,
    /// 1 if the dot is dead, 2 if it is live without a deadline, and else the deadline plus 3.
    state: NonZeroU64,
    set_at: Stamp,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum DotState {
    Dead,
    Live(Expiry),
}

const DEAD: NonZeroU64 = NonZeroU64::MIN;
const LIVE: NonZeroU64 = DEAD.saturating_add(1);

impl Dot {
    #[inline]
    pub(crate) fn new(replica: Replica, stamp: Stamp, state: DotState) -> Dot {
        let DotState::Live(Expiry { at_ms, set_at }) = state else {
            return Dot { replica, stamp, state: DEAD, set_at: Stamp::NEVER };
        };
        let state = at_ms.map_or(LIVE, |at_ms| LIVE.saturating_add(1).saturating_add(at_ms));
        Dot { replica, stamp, state, set_at }
    }

    #[inline]
    pub(crate) fn state(&self) -> DotState {
        if self.is_live() { DotState::Live(self.expiry()) } else { DotState::Dead }
    }

    pub(crate) fn tag(&self) -> Tag {
        Tag { stamp: self.stamp, replica: self.replica }
    }

    /// The deadline of a live dot.
    #[inline]
    pub(crate) fn deadline_ms(&self) -> Option<u64> {
        self.state.get().checked_sub(LIVE.get() + 1)
    }

    #[inline]
    pub(crate) fn expiry(&self) -> Expiry {
        Expiry { at_ms: self.deadline_ms(), set_at: self.set_at }
    }

    #[inline]
    pub(crate) fn is_offer(&self) -> bool {
        self.expiry().is_offer()
    }

    /// Whether the dot is live, and its command has found or created the member.
    #[inline]
    pub(crate) fn is_write(&self) -> bool {
        self.is_live() && !self.is_offer()
    }

    #[inline]
    pub(crate) fn is_live(&self) -> bool {
        self.state != DEAD
    }

    /// Whether the dot keeps its member alive.
    #[inline]
    pub(crate) fn is_addition(&self) -> bool {
        self.is_live() && !self.replica.is_for_deadlines()
    }

    /// Whether the dot is a removed addition. Other dead dots may say why a value was reset, which
    /// only the full form of a collection acts on.
    #[inline]
    pub(crate) fn is_plain_removal(&self) -> bool {
        !self.is_live() && !self.replica.is_for_deadlines()
    }

    /// The dot after a removal that has observed it.
    pub(crate) fn killed(self) -> Dot {
        Dot { state: DEAD, set_at: Stamp::NEVER, ..self }
    }

    /// Merges another state of the dot. The later stamp wins. At equal stamps the dead dot wins,
    /// because the removal has observed the addition. Of two live ones, which only offers can be,
    /// the earlier deadline wins.
    #[inline]
    pub(crate) fn merge(&mut self, other: &Dot) {
        if other.stamp > self.stamp || (other.stamp == self.stamp && other.state < self.state) {
            *self = *other;
        }
    }
}

/// The dots of a member. Those of three nodes need no allocation.
pub(super) type Dots = SmallVec<Dot, 3>;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_dot_of_four_words_holds_each_state() {
        assert_eq!(size_of::<Dot>(), 32);
        let states = [None, Some(0), Some(1_800_000_000_000), Some(i64::MAX as u64)];
        for state in
            states.map(Expiry::unstamped).map(DotState::Live).into_iter().chain([DotState::Dead])
        {
            let dot = Dot::new(Replica { node: 1, epoch: 2 }, Stamp(3), state);
            assert_eq!((dot.state(), dot.is_live()), (state, state != DotState::Dead));
            assert_eq!(dot.killed().state(), DotState::Dead);
        }
    }
}
