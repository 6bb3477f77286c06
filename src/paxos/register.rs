//! The replicated state of one key, and the deltas between its states.
//!
//! Deltas matter because of tokens: a full table takes some 40 kB, which would otherwise be sent
//! and logged with every write.
//!
//! The stamp of a state plays no part in expiry. Otherwise a clock that is a minute ahead for a
//! moment would stamp the key, and end every value that is written in the next minute.

use super::tokens::{TOKEN_BYTES_MAX, Tokens, UsedToken};
use super::{Ballot, Version};
use headcount_base::is_planted;
use std::collections::VecDeque;
use std::sync::Arc;

/// Maximum length of a value. It is limited because some messages and records contain the whole
/// state.
pub(crate) const VALUE_BYTES_MAX: usize = 1 << 20;

/// Maximum number of earlier ballots in a [`Lineage`].
pub const LINEAGE_MAX: usize = 16;

/// A stamp further ahead of the clock than this was made by a wrong clock.
pub(super) const STAMP_AHEAD_MAX_MS: u64 = 10 * 60 * 1000;

pub type Value = Arc<[u8]>;

/// One state of a register.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct State {
    /// `None` marks a tombstone: the key is absent, but its tokens are kept.
    pub value: Option<Value>,
    /// Unix time at which the value expires.
    pub deadline_ms: Option<u64>,
    /// Approximate Unix time of the last change. It determines the age of tokens and tombstones,
    /// but not whether the value has expired.
    pub stamp_ms: u64,
    pub tokens: Tokens,
    pub lineage: Lineage,
}

impl State {
    /// Upper estimate of the state's length in a message.
    pub(super) fn about_bytes(&self) -> usize {
        let value = self.value.as_ref().map_or(0, |value| value.len());
        LINEAGE_MAX * 40 + value + self.tokens.0.len() * (TOKEN_BYTES_MAX + 64)
    }

    /// Updates the stamp after a change. The stamp does not follow a clock that is behind, or
    /// tokens would expire too early. A stamp far in the future is replaced, or tokens would be
    /// kept for years.
    pub(super) fn stamp(&mut self, now_ms: u64) {
        let is_wrong = self.stamp_ms > now_ms.saturating_add(STAMP_AHEAD_MAX_MS);
        self.stamp_ms = if is_wrong { now_ms } else { now_ms.max(self.stamp_ms) };
    }

    /// Whether the value has expired without a tombstone having been written. `now_ms` may be lower
    /// than in an earlier call, which is harmless: no client is told about the expiry before a
    /// tombstone is chosen.
    pub(crate) fn is_overdue(&self, now_ms: u64) -> bool {
        let now_ms = if is_planted!(ClockNotChecked) { now_ms.max(self.stamp_ms) } else { now_ms };
        self.value.is_some() && self.deadline_ms.is_some_and(|end_ms| end_ms <= now_ms)
    }
}

/// Whether an attempt to write a register took effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    /// The state builds on the attempt.
    Included,
    /// Neither this state nor any later one builds on the attempt.
    Absent,
    /// The lineage no longer reaches back to the attempt.
    Unknown,
}

/// The last version of each earlier ballot that a state builds on, in ascending order. One version
/// per ballot is enough, because all versions of a ballot build on each other.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Lineage {
    pub(super) versions: VecDeque<Version>,
    /// Attempts up to this version are only known if `versions` lists their ballot. Older entries
    /// were cut off, or belong to an earlier generation of the key that was collected.
    pub(super) cut_at: Version,
}

impl Lineage {
    /// Notes that the next state builds on `base`, which has an earlier ballot.
    pub fn push(&mut self, base: Version) {
        self.versions.push_back(base);
        if self.versions.len() > LINEAGE_MAX
            && let Some(oldest) = self.versions.pop_front()
        {
            self.cut_at = self.cut_at.max(oldest);
        }
    }

    /// The lineage of an absent key, where versions up to `floor` may have been collected.
    pub(crate) fn after(floor: Version) -> Lineage {
        Lineage { versions: VecDeque::new(), cut_at: floor }
    }

    /// Whether the key's current generation is known to have begun before `attempt`.
    pub(crate) fn began_before(&self, head: Version, attempt: Version) -> bool {
        let first = self.versions.front().copied().unwrap_or(head);
        first != Version::NONE && first < attempt
    }

    /// Whether the state with version `head` and this lineage builds on `attempt`.
    pub fn fate(&self, head: Version, attempt: Version) -> Fate {
        let last_of = |ballot: Ballot| {
            let mut known = self.versions.iter().chain(std::iter::once(&head));
            known.find(|version| version.ballot == ballot)
        };
        if let Some(last) = last_of(attempt.ballot) {
            return if attempt.seq <= last.seq { Fate::Included } else { Fate::Absent };
        }
        if attempt > self.cut_at { Fate::Absent } else { Fate::Unknown }
    }
}

/// The difference between two states of one ballot, which have the same lineage.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct StateDelta {
    /// The new value, if it has changed.
    pub value: Option<Option<Value>>,
    pub deadline_ms: Option<u64>,
    pub stamp_ms: u64,
    /// Number of oldest tokens that were removed.
    pub tokens_gone: usize,
    pub tokens_new: Vec<UsedToken>,
}

impl StateDelta {
    pub fn between(base: &State, state: &State) -> StateDelta {
        let (tokens_gone, tokens_new) = state.tokens.since(&base.tokens);
        StateDelta {
            value: (base.value != state.value).then(|| state.value.clone()),
            deadline_ms: state.deadline_ms,
            stamp_ms: state.stamp_ms,
            tokens_gone,
            tokens_new,
        }
    }

    pub(super) fn apply(&self, state: &mut State) {
        if let Some(value) = &self.value {
            state.value = value.clone();
        }
        state.deadline_ms = self.deadline_ms;
        state.stamp_ms = self.stamp_ms;
        state.tokens.change(self.tokens_gone, &self.tokens_new);
    }
}

/// A new state, as messages and records contain it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum StateChange {
    Whole(Arc<State>),
    /// A delta for voters that store the state of version `base`.
    Since {
        base: Version,
        delta: Arc<StateDelta>,
    },
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{NodeId, ProcessId};

    fn version(round: u64, seq: u64) -> Version {
        let process = ProcessId { node: NodeId(1), start: 1 };
        Version { ballot: Ballot { round, process }, seq }
    }

    #[test]
    fn the_last_version_of_each_ballot_shows_what_a_state_builds_on() {
        let mut lineage = Lineage::default();
        lineage.push(version(1, 5));
        lineage.push(version(4, 9));
        let fate = |round, seq| lineage.fate(version(6, 20), version(round, seq));
        assert_eq!([fate(1, 5), fate(4, 2), fate(6, 20)], [Fate::Included; 3]);
        assert_eq!([fate(1, 6), fate(2, 1), fate(6, 21), fate(7, 1)], [Fate::Absent; 4]);
    }

    #[test]
    fn what_was_cut_off_is_not_called_absent() {
        let mut lineage = Lineage::default();
        (1..=LINEAGE_MAX as u64 + 1).for_each(|at| lineage.push(version(at * 2, 1)));
        let fate = |round, seq| lineage.fate(version(100, 1), version(round, seq));
        assert_eq!([fate(1, 1), fate(2, 1)], [Fate::Unknown; 2]);
        assert_eq!([fate(2, 2), fate(3, 1), fate(4, 2), fate(5, 1)], [Fate::Absent; 4]);
        assert_eq!(fate(4, 1), Fate::Included);
    }

    #[test]
    fn the_fate_of_attempts_before_a_collection_is_unknown() {
        let lineage = Lineage::after(version(3, 7));
        let fate = |round, seq| lineage.fate(version(5, 1), version(round, seq));
        assert_eq!([fate(1, 1), fate(3, 7)], [Fate::Unknown; 2]);
        assert_eq!([fate(3, 8), fate(4, 1)], [Fate::Absent; 2]);
    }
}
