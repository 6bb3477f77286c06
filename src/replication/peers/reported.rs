//! Remembers what this node has told its peers, so that it reports a change at once and repeats
//! little.

use super::PeerTable;
use crate::caller::Now;
use crate::wire::message::{EmptyStart, MoveProgress, SideReport, VersionReport};
use headcount_base::{NodeId, UnixMs};

/// What this node has told its peers in version reports.
#[derive(Debug, Default)]
pub(super) struct Reported {
    urgent: UrgentFacts,
    /// The report at the last housekeeping, without its times, which change every second.
    regular: Option<VersionReport>,
}

/// The facts of a version report that peers act on at once.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct UrgentFacts {
    pub(crate) view: u64,
    pub(crate) met: Vec<(NodeId, u64)>,
    pub(crate) move_progress: MoveProgress,
    pub(crate) empty_start: Option<EmptyStart>,
    pub(crate) is_searching: bool,
    pub(crate) is_copying: bool,
    pub(crate) is_serving: bool,
    pub(crate) side: Option<SideReport>,
    pub(crate) electorate: u64,
}

impl PeerTable {
    /// Schedules a version report to each peer if the facts differ from those of the last call.
    pub(crate) fn report_if_changed(&mut self, facts: UrgentFacts) {
        if self.reported.urgent != facts {
            self.reported.urgent = facts;
            self.report_to_all();
        }
    }

    /// Schedules the version report of this second. A report has an entry for every node, so if
    /// nothing has changed, peers at rest get only a heartbeat.
    pub(crate) fn report_regularly(
        &mut self,
        report: VersionReport,
        is_in_my_group: impl Fn(NodeId) -> bool,
        now: Now,
    ) {
        let (swept_ms, passed_ms) = (UnixMs::ZERO, UnixMs::ZERO);
        let report = Some(VersionReport { swept_ms, passed_ms, ..report });
        let has_changed = self.reported.regular != report;
        self.reported.regular = report;
        self.schedule_regular_reports(has_changed, is_in_my_group, now);
    }
}
