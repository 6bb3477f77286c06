//! Closes gaps in batch logs that have ended.
//!
//! A node that dies loses the batches that it has not sent. If one member has a later batch and
//! nobody has an earlier one, no node would ever hold that batch log without a gap, and garbage
//! collection would stop for ever. But a node that has finished an anti-entropy round with every
//! member has everything that is left of the batch log, and may close the gap. This requires that
//! none of its batches is still in flight, so each member has to be connected with the current boot
//! of every other one.

use super::reports::VersionReports;
use crate::caller::Now;
use headcount_base::{MonoMs, Replica};
use std::collections::BTreeMap;

/// The part of an ended batch log that some member may have and this node does not hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct BatchLogGap {
    /// The last batch of which any member may have a part.
    upto: u64,
    /// Monotonic time since which the gap is known. Rounds that begin later see all that is left of
    /// the batch log.
    since_ms: MonoMs,
}

/// The known gaps in batch logs that have ended.
#[derive(Debug, Default)]
pub(crate) struct EndedBatchLogs {
    gaps: BTreeMap<Replica, BatchLogGap>,
}

impl EndedBatchLogs {
    /// Looks for gaps. Returns the batch logs whose gaps may be closed, each with its last batch.
    /// The flag says whether there are new or longer gaps, which need a round with every peer.
    pub(crate) fn check(
        &mut self,
        reports: &VersionReports<'_>,
        now: Now,
    ) -> (Vec<(Replica, u64)>, bool) {
        let gaps = self.present(reports, now);
        let (closed, open): (Vec<_>, Vec<_>) =
            gaps.iter().partition(|(_, gap)| reports.has_compared_since(gap.since_ms));
        let has_new = open.iter().any(|&(batch_log, gap)| self.gaps.get(batch_log) != Some(gap));
        let closed = closed.into_iter().map(|(batch_log, gap)| (*batch_log, gap.upto)).collect();
        self.gaps = gaps;
        (closed, has_new)
    }

    /// Returns the current gaps, each with the time since which it has not changed.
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
        reports.upper_bound().exceeding(reports.versions.holds()).filter(is_gap).map(gap).collect()
    }
}
