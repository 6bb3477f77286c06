//! How events and history share `recording-max-memory`.
//!
//! History can grow with every name that a visitor types, so it never takes the last quarter of the
//! limit while events are recorded. Events compare only their own memory with what history leaves.
//!
//! Each node measures these keys every ten seconds, and estimates only its own writes in between.
//! The limit can therefore be exceeded by what other nodes write in that time, and freed memory
//! counts only from the next measurement.

/// What the memory limit still allows, the most last.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Allowance {
    Nothing,
    /// Derived keys may grow, but none is created.
    KnownKeys,
    #[default]
    NewKeys,
}

impl Allowance {
    fn of(used_bytes: u64, limit_bytes: u64) -> Allowance {
        match used_bytes {
            used if used >= limit_bytes => Allowance::Nothing,
            used if used >= limit_bytes / 2 => Allowance::KnownKeys,
            _ => Allowance::NewKeys,
        }
    }

    /// Whether a derived key may grow, or be created if it does not exist.
    pub fn admits(self, exists: bool) -> bool {
        self >= if exists { Allowance::KnownKeys } else { Allowance::NewKeys }
    }
}

/// The memory of derived keys.
#[derive(Clone, Copy, Debug, Default)]
pub struct RecordingMemory {
    pub events_bytes: u64,
    pub history_bytes: u64,
}

impl RecordingMemory {
    pub fn total_bytes(self) -> u64 {
        self.events_bytes.saturating_add(self.history_bytes)
    }

    pub fn events_allowance(self, limit_bytes: u64) -> Allowance {
        let taken_bytes = self.history_bytes.min(history_share(limit_bytes));
        Allowance::of(self.events_bytes, limit_bytes - taken_bytes)
    }

    pub fn history_allowance(self, limit_bytes: u64, has_events: bool) -> Allowance {
        match has_events && self.history_bytes >= history_share(limit_bytes) {
            true => Allowance::Nothing,
            false => Allowance::of(self.total_bytes(), limit_bytes),
        }
    }
}

fn history_share(limit_bytes: u64) -> u64 {
    limit_bytes - limit_bytes.div_ceil(4)
}

#[cfg(test)]
mod tests {
    use super::Allowance::{KnownKeys, NewKeys, Nothing};
    use super::*;

    #[test]
    fn history_leaves_a_quarter_to_events() {
        for (events_bytes, history_bytes, expected) in [
            (0, 49, [NewKeys, NewKeys]),
            (0, 50, [NewKeys, KnownKeys]),
            (11, 75, [NewKeys, Nothing]),
            (11, 500, [NewKeys, Nothing]),
            (12, 75, [KnownKeys, Nothing]),
            (25, 75, [Nothing, Nothing]),
            (50, 0, [KnownKeys, KnownKeys]),
            (90, 10, [Nothing, Nothing]),
        ] {
            let memory = RecordingMemory { events_bytes, history_bytes };
            let allowed = [memory.events_allowance(100), memory.history_allowance(100, true)];
            assert_eq!(allowed, expected, "{memory:?}");
        }
        let alone = RecordingMemory { events_bytes: 0, history_bytes: 99 };
        assert_eq!(alone.history_allowance(100, false), KnownKeys);
    }
}
