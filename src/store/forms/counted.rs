//! A whole key whose visible value is an integer, with an atomic counter for this replica's further
//! increments.

use super::atomic_counter::{AtomicCounter, SharedCounter};
use super::form::{Form, FormContext};
use super::whole::Whole;
use headcount_base::Replica;
use headcount_crdt::{Key, Kind, LocalContribution, Visible};

#[derive(Debug)]
pub(crate) struct Counted {
    pub(crate) atomic_counter: AtomicCounter,
    pub(crate) start: i64,
    pub(crate) whole: Whole,
}

impl Counted {
    /// Wraps a whole key whose visible value is `start` (see [`countable`]).
    pub(crate) fn new(start: i64, whole: Whole) -> Counted {
        Counted { atomic_counter: AtomicCounter::new(start, 0), start, whole }
    }

    /// The sums of the increments and of the decrements that are not folded into the key yet.
    fn since(&self) -> (u128, u128) {
        (self.atomic_counter.added(self.start), u128::from(self.atomic_counter.subtracted()))
    }

    /// Moves the key out, with the atomic counter's increments folded in.
    pub(crate) fn take_key(&mut self, me: Replica) -> Key {
        self.fold_into_key(me);
        std::mem::take(&mut self.whole.key)
    }

    /// A copy of the key, with the atomic counter's increments folded in.
    pub(crate) fn to_key(&self, me: Replica) -> Key {
        let (mut key, (added, subtracted)) = (self.whole.key.clone(), self.since());
        key.count(me, added as i128, subtracted as i128);
        key
    }

    /// Folds the atomic counter's increments into the key, and restarts that counter.
    pub(crate) fn fold_into_key(&mut self, me: Replica) {
        let (added, subtracted) = self.since();
        self.whole.key.count(me, added as i128, subtracted as i128);
        self.start = self.atomic_counter.value();
        self.atomic_counter = AtomicCounter::new(self.start, 0);
    }
}

impl Form for Counted {
    fn kind(&self, now_ms: u64) -> Option<Kind> {
        self.whole.key.kind(now_ms)
    }

    fn atomic_counter(&self) -> Option<SharedCounter<'_>> {
        Some(SharedCounter::Any(&self.atomic_counter))
    }

    fn own(&self, context: &FormContext) -> LocalContribution {
        let (own, (added, subtracted)) = (self.whole.key.own(context.me), self.since());
        LocalContribution {
            added: own.added + added,
            subtracted: own.subtracted + subtracted,
            ..own
        }
    }

    fn tombstones(&self) -> u64 {
        self.whole.tombstones
    }

    fn first_expiry_ms(&self, _expires_at_ms: u64) -> u64 {
        self.whole.first_expiry_ms
    }

    fn heap_bytes(&self) -> usize {
        size_of::<Counted>() + self.whole.key.heap_bytes()
    }
}

/// The key's visible value, if it is an integer and this replica has a live cell in the counter.
pub(crate) fn countable(key: &Key, me: Replica, now_ms: u64) -> Option<i64> {
    let newest = key.newest().filter(|generation| !generation.is_past(now_ms))?;
    newest.counter().cell(me).filter(|cell| !cell.is_reset())?;
    match key.string(now_ms)? {
        // A value at either bound may hide a sum beyond 64 bits, which an atomic counter cannot
        // hold.
        Visible::Integer(i64::MIN | i64::MAX) => None,
        Visible::Integer(start) => Some(start),
        _ => None,
    }
}
