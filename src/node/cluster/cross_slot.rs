//! Counts the commands that work only while one node group has all keys, so that `headcount
//! rebalance` can name them before they begin to fail.

use parking_lot::Mutex;
use std::collections::BTreeMap;

/// For each command, how often it has needed keys of several slots.
#[derive(Default)]
pub struct CrossSlotCommands(Mutex<BTreeMap<&'static str, u64>>);

impl CrossSlotCommands {
    pub fn count(&self, command: &'static str) {
        *self.0.lock().entry(command).or_default() += 1;
    }

    /// Formats the counts for INFO, as in `exec=1,sunion=3`.
    pub fn to_text(&self) -> String {
        let counts = self.0.lock();
        counts.iter().map(|(name, count)| format!("{name}={count}")).collect::<Vec<_>>().join(",")
    }

    pub fn reset(&self) {
        self.0.lock().clear();
    }
}
