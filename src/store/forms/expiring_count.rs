//! A counter with a deadline, as rate limiters have them.
//!
//! Such a counter has three times: the stamp of its creation, the stamp of the write that set the
//! deadline, and the deadline. They are close together, so their differences take 15 bytes. Seven
//! are in the entry, where other counters have the stamp of their creation. Eight are on the heap,
//! next to the counts.

use super::access_error::AccessError;
use super::atomic_counter::SharedCounter;
use super::form::{Form, FormContext};
use super::state::State;
use headcount_base::{ShortStamp, Stamp};
use headcount_crdt::{Counter, LocalContribution, Plain, PlainCells, StringValue};

/// The widths of a time in Unix milliseconds, and of the count of a stamp.
const MS_BITS: u32 = 42;
const COUNT_BITS: u32 = 12;
/// The bits that two durations share: the counter's age when it got the deadline, and its time to
/// live then.
const DURATION_BITS: u32 = u64::BITS - COUNT_BITS;

/// The width of the age, for each of the four ways to split [`DURATION_BITS`]. They hold a minute
/// and two years, 17 minutes and 49 days, 4 hours and 3 days, or 3 days and 4 hours.
fn age_bits(split: u64) -> u32 {
    16 + 4 * split as u32
}

fn low_bits(word: u64, bits: u32) -> u64 {
    word & ((1 << bits) - 1)
}

/// The times of a counter with a deadline.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct CounterTimes {
    pub(super) created: Stamp,
    pub(super) set_at: Stamp,
    pub(super) expires_at_ms: u64,
}

/// The deadline, the count of the creation's stamp, and the split of the durations.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ShortDeadline([u8; 7]);

impl ShortDeadline {
    #[inline]
    fn word(self) -> u64 {
        let [a, b, c, d, e, f, g] = self.0;
        u64::from_le_bytes([a, b, c, d, e, f, g, 0])
    }

    #[inline]
    pub(super) fn expires_at_ms(self) -> u64 {
        low_bits(self.word(), MS_BITS)
    }
}

/// [`CounterTimes`] in 15 bytes.
#[derive(Clone, Copy, Debug)]
pub(super) struct PackedTimes {
    deadline: ShortDeadline,
    /// The count of the deadline's stamp, the age, and the time to live.
    durations: u64,
}

impl PackedTimes {
    /// Returns `None` if a field does not fit.
    #[inline]
    pub(super) fn of(times: CounterTimes) -> Option<PackedTimes> {
        let CounterTimes { created, set_at, expires_at_ms } = times;
        let age_ms = set_at.ms().checked_sub(created.ms())?;
        let ttl_ms = expires_at_ms.checked_sub(set_at.ms())?;
        let split = (0..4).find(|split| age_ms >> age_bits(*split) == 0)?;
        let excess = expires_at_ms >> MS_BITS
            | (created.count() | set_at.count()) >> COUNT_BITS
            | ttl_ms >> (DURATION_BITS - age_bits(split));
        let [deadline @ .., _] =
            ((split << COUNT_BITS | created.count()) << MS_BITS | expires_at_ms).to_le_bytes();
        let durations = (ttl_ms << age_bits(split) | age_ms) << COUNT_BITS | set_at.count();
        (excess == 0).then_some(PackedTimes { deadline: ShortDeadline(deadline), durations })
    }

    #[inline]
    fn get(self) -> CounterTimes {
        let (expires_at_ms, rest) =
            (self.deadline.expires_at_ms(), self.deadline.word() >> MS_BITS);
        let (durations, age_bits) = (self.durations >> COUNT_BITS, age_bits(rest >> COUNT_BITS));
        let set_at_ms = expires_at_ms - (durations >> age_bits);
        let stamp = |ms, word| Stamp(Stamp::at_ms(ms).0 | low_bits(word, COUNT_BITS));
        CounterTimes {
            created: stamp(set_at_ms - low_bits(durations, age_bits), rest),
            set_at: stamp(set_at_ms, self.durations),
            expires_at_ms,
        }
    }
}

/// A counter in the form `C`, and the part of its [`PackedTimes`] for which the entry has no room.
#[derive(Debug)]
pub(crate) struct ExpiringCount<C> {
    pub(super) count: C,
    durations: u64,
}

impl<C> ExpiringCount<C> {
    #[inline]
    pub(super) fn times(&self, deadline: ShortDeadline) -> CounterTimes {
        PackedTimes { deadline, durations: self.durations }.get()
    }
}

impl State {
    /// Whether the state is a counter that can hold its deadline, or does.
    #[inline]
    pub(super) fn can_hold_times(&self) -> bool {
        matches!(self, State::Rising { .. } | State::Small { .. } | State::MergedRising { .. })
            || self.holds_times()
    }

    #[inline]
    pub(super) fn holds_times(&self) -> bool {
        matches!(
            self,
            State::ExpiringRising { .. }
                | State::ExpiringSmall { .. }
                | State::ExpiringMerged { .. }
        )
    }

    /// Makes a counter hold these times. It gets the box of the `replaced` state if that fits.
    #[inline]
    pub(super) fn with_times(self, times: PackedTimes, replaced: State) -> State {
        let PackedTimes { deadline, durations } = times;
        match (self, replaced) {
            (State::ExpiringRising { mut count, .. }, _) => {
                count.durations = durations;
                State::ExpiringRising { count, deadline }
            }
            (State::ExpiringSmall { mut count, .. }, _) => {
                count.durations = durations;
                State::ExpiringSmall { count, deadline }
            }
            (State::ExpiringMerged { mut count, .. }, _) => {
                count.durations = durations;
                State::ExpiringMerged { count, deadline }
            }
            (State::Rising { counter, .. }, State::ExpiringRising { mut count, .. }) => {
                *count = ExpiringCount { count: counter, durations };
                State::ExpiringRising { count, deadline }
            }
            (State::Small { count: new, .. }, State::ExpiringSmall { mut count, .. }) => {
                *count = ExpiringCount { count: *new, durations };
                State::ExpiringSmall { count, deadline }
            }
            (State::MergedRising { count: new, .. }, State::ExpiringMerged { mut count, .. }) => {
                *count = ExpiringCount { count: *new, durations };
                State::ExpiringMerged { count, deadline }
            }
            (State::Rising { counter, .. }, _) => {
                let count = Box::new(ExpiringCount { count: counter, durations });
                State::ExpiringRising { count, deadline }
            }
            (State::Small { count, .. }, _) => {
                let count = Box::new(ExpiringCount { count: *count, durations });
                State::ExpiringSmall { count, deadline }
            }
            (State::MergedRising { count, .. }, _) => {
                let count = Box::new(ExpiringCount { count: *count, durations });
                State::ExpiringMerged { count, deadline }
            }
            (other, _) => other,
        }
    }

    /// Undoes [`State::with_times`].
    pub(super) fn without_times(self) -> State {
        // Every stamp that fits into packed times also fits into a short stamp.
        let created = ShortStamp::new(self.created()).unwrap_or(ShortStamp::NEVER);
        match self {
            State::ExpiringRising { count, .. } => State::Rising { counter: count.count, created },
            State::ExpiringSmall { count, .. } => {
                State::Small { count: Box::new(count.count), created }
            }
            State::ExpiringMerged { count, .. } => {
                State::MergedRising { count: Box::new(count.count), created }
            }
            other => other,
        }
    }
}

impl<C: Form> Form for ExpiringCount<C> {
    fn string(&self, now_ms: u64) -> Result<Option<StringValue<'_>>, AccessError> {
        self.count.string(now_ms)
    }

    fn atomic_counter(&self) -> Option<SharedCounter<'_>> {
        self.count.atomic_counter()
    }

    fn to_counter(&self, context: &FormContext) -> Counter {
        self.count.to_counter(context)
    }

    fn plain(&self, created: Stamp) -> Option<Plain<'_>> {
        self.count.plain(created)
    }

    fn plain_cells(&self, context: &FormContext) -> Option<PlainCells> {
        self.count.plain_cells(context)
    }

    fn own(&self, context: &FormContext) -> LocalContribution {
        self.count.own(context)
    }

    fn heap_bytes(&self) -> usize {
        size_of::<Self>()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_held_exactly_or_not_at_all() {
        const START_MS: u64 = 1_800_000_000_000;
        let stamp = |ms: u64, count| Stamp::new(START_MS + ms, count).unwrap();
        let check = |created: Stamp, set_at: Stamp, expires_at_ms: u64, fits: bool| {
            let times = CounterTimes { created, set_at, expires_at_ms };
            assert_eq!(PackedTimes::of(times).map(PackedTimes::get), fits.then_some(times));
        };
        for (age_bits, ttl_bits) in [(16, 36), (20, 32), (24, 28), (28, 24)] {
            let (age_ms, ttl_ms): (u64, u64) = ((1 << age_bits) - 1, (1 << ttl_bits) - 1);
            let (set_at, at_ms) = (stamp(age_ms, 4_095), START_MS + age_ms + ttl_ms);
            check(stamp(0, 4_095), set_at, at_ms, true);
            check(stamp(0, 7), set_at, at_ms + 1, false);
            check(stamp(0, 7), stamp(age_ms + 1, 0), at_ms + 1, false);
        }
        check(stamp(0, 0), stamp(0, 1), START_MS, true);
        check(stamp(0, 4_096), stamp(1, 0), START_MS + 9, false);
        check(stamp(0, 0), stamp(1, 4_096), START_MS + 9, false);
        check(stamp(1, 0), stamp(0, 0), START_MS + 9, false);
        check(stamp(0, 0), stamp(1, 0), START_MS, false);
        check(stamp(0, 0), stamp(1, 0), u64::MAX, false);
        check(Stamp::at_ms(1 << 42), Stamp::at_ms(1 << 42), 1 << 42, false);
    }
}
