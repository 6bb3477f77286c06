//! The number of record groups by which peers notice an old copy of a node's directory.
//!
//! What a run logs before a peer admits it is not counted. Otherwise a copy that is started
//! several times would catch up with the number that the original has reported.

/// Converts the journal's totals of groups into the number that is recorded and reported.
#[derive(Debug, Default)]
pub struct RecordGroupCount {
    /// The total when this run began.
    at_start: u64,
    /// Number of groups that this run had taken when a peer first admitted it.
    skipped: Option<u64>,
}

impl RecordGroupCount {
    pub fn new(at_start: u64) -> RecordGroupCount {
        RecordGroupCount { at_start, skipped: None }
    }

    /// Counts the groups after the first `total`, unless counting has begun already.
    pub fn begin(&mut self, total: u64) {
        self.skipped.get_or_insert(total.saturating_sub(self.at_start));
    }

    /// How many of the first `total` groups count.
    pub fn of(&self, total: u64) -> u64 {
        self.skipped.map_or(0, |skipped| total.saturating_sub(skipped)).max(self.at_start)
    }
}
