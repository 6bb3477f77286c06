//! What the members had received of a node's writes when they removed it from the cluster.
//!
//! When the node rejoins, each data type uses this to find its *undelivered* part: the node's later
//! writes and all tombstones, under their original tags. Merging that part twice changes nothing.
//! See "Members that were away for too long" in docs/design/replication.md.

use super::{Kind, LocalContribution};
use headcount_base::{Replica, Stamp, Tag};

/// How much of one replica's writes to a key, or to a member of it, the members had received.
#[derive(Clone, Copy, Debug)]
pub struct DeliveredWrites<'a> {
    pub writer: Replica,
    /// The members had received all writes up to this stamp.
    pub upto: Stamp,
    /// What the writer had counted by then, if that is known.
    pub counts: Option<&'a LocalContribution>,
    pub missing: MissingWrites,
}

/// What has become of writes that the members had received and no longer have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MissingWrites {
    /// They were deleted or have expired, so they must not come back.
    Deleted,
    /// They may have been lost, so nothing is deleted on their account.
    Unknown,
}

impl<'a> DeliveredWrites<'a> {
    /// Whether this is the tag of a write that the members may not have received.
    pub(super) fn lacks(&self, tag: Tag) -> bool {
        self.writer.has_written_as(tag.replica) && tag.stamp > self.upto
    }

    /// Whether the members have deleted what they had received of a slot of the writer. `is_live`
    /// says whether they have live counts in that slot.
    pub(super) fn is_deleted(&self, opened: Stamp, is_live: bool) -> bool {
        opened <= self.upto && !is_live && self.missing == MissingWrites::Deleted
    }

    /// The same for the value of a member.
    pub(super) fn of_member(&self, kind: Kind, name: &[u8]) -> DeliveredWrites<'a> {
        DeliveredWrites {
            counts: self.counts.and_then(|counts| counts.member(kind, name)),
            ..*self
        }
    }
}
