//! Which writes of a node the cluster had received when it removed that node.
//!
//! When the node rejoins, each data type uses this to find its *undelivered* part: the node's later
//! writes and all tombstones, under their original tags. Merging that part twice changes nothing.
//! See rule R8 in docs/design/replication.md.

use super::{Kind, LocalContribution};
use headcount_base::{Replica, Stamp, Tag};

/// The writes of one replica to a key, or to one of its members, that the cluster had received.
#[derive(Clone, Copy, Debug)]
pub struct DeliveredWrites<'a> {
    pub writer: Replica,
    /// The cluster had received all writes up to this stamp.
    pub upto: Stamp,
    /// The writer's increments up to that stamp, if they are known.
    pub counts: Option<&'a LocalContribution>,
    pub missing: MissingWrites,
    /// The state includes archived tombstones, which may be those of a fold.
    pub has_archived: bool,
}

/// What has become of writes that the cluster had received and no longer has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MissingWrites {
    /// The writes were deleted or have expired, so they must not come back.
    Deleted,
    /// The writes may have been lost, so their absence is not taken for a deletion.
    Unknown,
}

impl<'a> DeliveredWrites<'a> {
    /// Whether the cluster may not have received the write with this tag.
    pub(super) fn lacks(&self, tag: Tag) -> bool {
        self.writer.has_written_as(tag.replica) && tag.stamp > self.upto
    }

    /// Whether the cluster has deleted the increments that it had received of the writer's counter
    /// cell. `is_live` says whether it has live increments in that cell.
    pub(super) fn is_deleted(&self, opened: Stamp, is_live: bool) -> bool {
        opened <= self.upto && !is_live && self.missing == MissingWrites::Deleted
    }

    /// The delivered writes to one member of the key.
    pub(super) fn of_member(&self, kind: Kind, name: &[u8]) -> DeliveredWrites<'a> {
        DeliveredWrites {
            counts: self.counts.and_then(|counts| counts.member(kind, name)),
            ..*self
        }
    }
}
