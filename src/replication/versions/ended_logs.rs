//! Closes gaps in streams that have ended.
//!
//! A node that has died took with it the batches that it had not sent. If a member has a later
//! batch of that stream and nobody has an earlier one, no node would ever hold the stream without a
//! gap, and garbage collection would stop for ever. But a node that has finished an anti-entropy
//! round with every member has everything that is left of the stream, and may consider the gap
//! closed. This requires that nothing of the stream is still under way: all members have to be
//! connected with each other's present runs.

use super::reports::VersionReports;
use crate::caller::Now;
use headcount_base::Replica;
use std::collections::BTreeMap;

/// A gap: this node does not hold an ended stream as far as some member may have it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct BatchLogGap {
    /// The last batch of which any member may have something.
    upto: u64,
    /// Monotonic time since which the gap is known. Rounds that begin later see all that is left of
    /// the stream.
    since_ms: u64,
}

/// The known gaps in streams that have ended.
#[derive(Debug, Default)]
pub struct EndedBatchLogs {
    gaps: BTreeMap<Replica, BatchLogGap>,
}

impl EndedBatchLogs {
    /// Looks for gaps. Returns the streams of which this node has all that is left, each with its
    /// last batch, and whether there are new gaps, so that a round with every peer is due.
    pub fn check(&mut self, reports: &VersionReports<'_>, now: Now) -> (Vec<(Replica, u64)>, bool) {
        let gaps = self.present(reports, now);
        let (closed, open): (Vec<_>, Vec<_>) =
            gaps.iter().partition(|(_, gap)| reports.has_compared_since(gap.since_ms));
        let has_new = open.iter().any(|(batch_log, _)| !self.gaps.contains_key(batch_log));
        let closed = closed.into_iter().map(|(batch_log, gap)| (*batch_log, gap.upto)).collect();
        self.gaps = gaps;
        (closed, has_new)
    }

    /// Returns the present gaps, each with the time since which it has not changed.
    fn present(&self, reports: &VersionReports<'_>, now: Now) -> BTreeMap<Replica, BatchLogGap> {
        if !reports.settled() {
            return BTreeMap::new();
        }
        let is_gap = |(batch_log, upto): &(Replica, u64)| {
            *upto > reports.versions.held(*batch_log) && reports.has_ended(*batch_log)
        };
        let gap = |(batch_log, upto): (Replica, u64)| {
            let known = self.gaps.get(&batch_log).filter(|known| known.upto == upto);
            (batch_log, known.copied().unwrap_or(BatchLogGap { upto, since_ms: now.mono_ms }))
        };
        reports.upper_bound().into_iter().filter(is_gap).map(gap).collect()
    }
}
