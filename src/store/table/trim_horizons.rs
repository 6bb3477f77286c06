//! The times up to which recorders have removed minutes, hours and days from any history (rule H7
//! of docs/design/recording.md). They are the members of a replicated set, which outlasts the
//! histories and the retention under which they were trimmed.
//!
//! The set is in the database of tokens, so all groups and backups have it.
//!
//! A horizon cannot be stored in each history, because a history disappears with its last day.

use crate::forms::Entry;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

/// A Unix time for each of minutes, hours and days; 0 where nothing was removed.
pub(crate) type TrimTimes = [u64; 3];

/// A copy of the set, which readers of a history use without locking it.
#[derive(Debug, Default)]
pub(crate) struct TrimHorizons([AtomicU64; 3]);

impl TrimHorizons {
    /// The members that stand for these times: the number of the resolution, and the time.
    pub(crate) fn members(times: TrimTimes) -> impl Iterator<Item = Vec<u8>> {
        let trimmed = (0..).zip(times).filter(|(_, at_ms)| *at_ms > 0);
        trimmed.map(|(resolution, at_ms)| [&[resolution], &at_ms.to_be_bytes()[..]].concat())
    }

    /// Follows a change of the set. Several recorders may have added to it.
    pub(super) fn follow(&self, set: &Entry, now_ms: u64) {
        let mut times = TrimTimes::default();
        for member in set.members::<()>(now_ms).ok().flatten().iter().flat_map(|all| all.iter()) {
            if let Some((resolution, at_ms)) = member.split_first()
                && let Some((latest_ms, at_ms)) =
                    times.get_mut(usize::from(*resolution)).zip(at_ms.try_into().ok())
            {
                *latest_ms = u64::from_be_bytes(at_ms).max(*latest_ms);
            }
        }
        self.set(times);
    }

    pub(super) fn set(&self, times: TrimTimes) {
        self.0.iter().zip(times).for_each(|(horizon, at_ms)| horizon.store(at_ms, Relaxed));
    }

    /// The trimmed times. One in the future was written by a wrong clock, and is ignored.
    pub(crate) fn get(&self, now_ms: u64) -> TrimTimes {
        let past =
            |horizon: &AtomicU64| Some(horizon.load(Relaxed)).filter(|at_ms| *at_ms <= now_ms);
        self.0.each_ref().map(|horizon| past(horizon).unwrap_or(0))
    }
}
