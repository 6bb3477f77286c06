//! Counts record groups, so that peers can notice an old copy of a node's directory by its lower
//! count.
//!
//! What a boot logs before a peer admits it is not counted. Otherwise a copy that is started
//! several times would catch up with the number that the original has reported.

/// Converts the journal's total of record groups into the count that is recorded and reported.
#[derive(Debug, Default)]
pub(crate) struct RecordGroupCount {
    /// The total when this boot began.
    at_start: u64,
    /// Number of record groups that this boot had taken when a peer first admitted it.
    skipped: Option<u64>,
}

impl RecordGroupCount {
    pub(crate) fn new(at_start: u64) -> RecordGroupCount {
        RecordGroupCount { at_start, skipped: None }
    }

    /// Starts counting after the first `total` record groups, unless counting has begun already.
    pub(crate) fn begin(&mut self, total: u64) {
        self.skipped.get_or_insert(total.saturating_sub(self.at_start));
    }

    /// Returns how many of the first `total` record groups are counted.
    pub(crate) fn of(&self, total: u64) -> u64 {
        self.skipped.map_or(0, |skipped| total.saturating_sub(skipped)).max(self.at_start)
    }
}
