//! Changes the overlay cells of a whole key in place ([`Key::takes_cells`]).

use super::entry::{Entry, NEVER_EXPIRES};
use super::flags::HAS_TOMBSTONES;
use super::state::State;
use super::whole::Whole;
use headcount_base::{Replica, Stamp};
use headcount_crdt::{CellKind, CellsDelta, GcCycle, Key, Tombstones};

impl Entry {
    /// The whole key, for a change of its cells. Returns `None` if it is invisible, or if anything
    /// in it has expired.
    fn lasting_whole(&mut self, now_ms: u64) -> Option<&mut Whole> {
        self.is_lasting(now_ms).then_some(())?;
        let State::Whole(whole) = self.state.in_place()? else { return None };
        whole.cardinality = Default::default();
        Some(whole)
    }

    /// Lets `put` write cells of this kind into the key. Returns whether it has done so in place,
    /// which changes nothing else.
    #[inline]
    pub(crate) fn edit_cells(
        &mut self,
        kind: CellKind,
        me: Replica,
        now_ms: u64,
        put: impl FnOnce(&mut Key),
    ) -> bool {
        if let Some(whole) = self.lasting_whole(now_ms).filter(|it| it.key.takes_cells(kind)) {
            put(&mut whole.key);
            return true;
        }
        let mut key = self.take_key(me);
        put(&mut key);
        self.set_key(key, me, now_ms);
        false
    }

    /// Whether further unstable cells of this GC cycle need no accounting.
    pub(crate) fn is_listed_in(&self, gc_cycle: GcCycle) -> bool {
        self.flags.has(HAS_TOMBSTONES) && self.noted() == gc_cycle.0
    }

    /// Takes the delta for the next batch, if it consists of new overlay cells.
    pub(crate) fn take_cells(&mut self, me: Replica) -> Option<CellsDelta> {
        let State::Whole(whole) = self.state.in_place()? else { return None };
        whole.key.take_cells(me)
    }

    /// Merges cells, and returns whether the key expires at another time now. Returns `None` if
    /// that needs a merge of the whole key.
    pub(crate) fn merge_cells(
        &mut self,
        theirs: &CellsDelta,
        tombstones: Tombstones,
        now_ms: u64,
    ) -> Option<bool> {
        let whole = self.lasting_whole(now_ms)?;
        let at_ms = whole.key.merge_cells(theirs, tombstones, now_ms)?.at_ms();
        let expiry_ms = at_ms.unwrap_or(NEVER_EXPIRES);
        let is_moved = std::mem::replace(&mut whole.first_expiry_ms, expiry_ms) != expiry_ms;
        if is_moved {
            self.set_deadline(Stamp::NEVER, at_ms);
        }
        Some(is_moved)
    }
}
