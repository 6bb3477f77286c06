//! Asserts the rules of docs/design/replication.md that span several parts of the engine.

use super::ReplicationEngine;
use crate::journal::Journal;
use crate::rejoin::RejoinMode;
use crate::wire::vector::covers;
use crate::wire::{RemovalNotice, VersionVector};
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

    /// Asserts R8 once this node has acted on the notice of its removal.
    pub(super) fn assert_new_identity(&self, notice: &RemovalNotice, mode: RejoinMode) {
        let (me, incarnation) = (self.me(), self.settings().incarnation);
        assert_rule!(
            "R8",
            incarnation > notice.incarnation.max(notice.latest),
            "the members know incarnation {incarnation}, or a later one"
        );
        if matches!(mode, RejoinMode::FromScratch) {
            assert_rule!(
                "R8",
                notice.batch_logs.iter().all(|known| known.epoch != me.epoch),
                "{me:?} has written before its removal"
            );
            assert_rule!("R8", self.versions.holds().is_empty(), "dropped batches count as held");
        }
    }
}
