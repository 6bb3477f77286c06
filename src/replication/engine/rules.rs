//! Asserts the rules of docs/design/replication.md that span several parts of the engine.

use super::ReplicationEngine;
use crate::journal::Journal;
use crate::wire::VersionVector;
use crate::wire::vector::covers;
use headcount_base::assert_rule;

impl ReplicationEngine {
    /// Asserts R1 for the last `count` batches, before they enter the version vectors.
    pub(super) fn assert_only_writer(&self, count: u64) {
        let (me, last) = (self.me(), self.outbound.batch_log().last());
        assert_rule!(
            "R1",
            self.reports().furthest(me) + count <= last,
            "{me:?} writes {count} batches up to {last}, but a member has batch {}",
            self.reports().furthest(me)
        );
    }

    /// Asserts R7 for what a version report is about to confirm.
    pub(super) fn assert_durable(&self, holds: &VersionVector) {
        let journal = self.journal.as_ref().filter(|_| self.settings().survives);
        assert_rule!(
            "R7",
            journal.and_then(Journal::logged_holds).is_none_or(|logged| covers(logged, holds)),
            "{holds:?} is reported before it is on disk"
        );
    }
}
