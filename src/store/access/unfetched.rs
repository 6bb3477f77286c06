//! The decisions with ONCE that no majority can have confirmed (O7 in docs/design/once.md).
//!
//! A new primary has fetched all that was confirmed. So each decision that another node has made
//! after its last fetched one, and before the new tenure, is unconfirmed. A hidden set has these
//! *gaps*. Each member is a node id and two stamps, big-endian in 4, 8 and 8 bytes.
//!
//! The gaps last as long as tokens do, and backups have them. No gap begins before the first start
//! of the group's oldest member, because a new cluster may have the node ids of a backup that is
//! restored later. A decision with a large reply also has a record in a page, under the name of its
//! token's hash and without the reply.

use super::Missing;
use crate::key::{KeyRef, TOKENS, UNFETCHED};
use crate::scope::Mode;
use crate::table::Keyspace;
use headcount_base::{NodeId, Stamp};
use headcount_crdt::MemberDeadline;
use std::ops::Range;

#[derive(Clone, Copy)]
pub struct UnfetchedDecisions<'k> {
    pub(super) keyspace: &'k Keyspace,
}

impl UnfetchedDecisions<'_> {
    /// Records that a new primary lacks any further decisions that these nodes have made `during`
    /// the time before its tenure. The gaps are kept for `kept_ms`. The caller blocks scripts.
    pub fn begin_tenure(self, nodes: &[NodeId], during: Range<Stamp>, kept_ms: u64, now_ms: u64) {
        let set = KeyRef::new(TOKENS, UNFETCHED);
        let deadline = MemberDeadline::Set(Some(now_ms.saturating_add(kept_ms)));
        for node in nodes {
            let last = self.keyspace.once.last_decision_of(node.get()).max(during.start);
            let stamps = [last, during.end].map(|it| it.0.to_be_bytes());
            let gap = [&node.get().to_be_bytes(), stamps.as_flattened()].concat();
            let mut keys = self.keyspace.open_while_blocked(&[set], Mode::Exclusive, now_ms);
            // Earlier gaps within this one are left to expire. A node that has collected the
            // tombstone of one would refuse the backup of another cluster.
            _ = keys.edit_set(set, Missing::Create, |all| all.insert(&gap, deadline));
        }
    }

    /// Whether a decision of a node lies in a gap.
    pub(super) fn has(self, node: NodeId, decided_at: Stamp) -> bool {
        let stamp = decided_at.0.to_be_bytes();
        let is_around = |gap: &Vec<u8>| {
            let stamps = gap.strip_prefix(&node.get().to_be_bytes());
            let stamps = stamps.and_then(|it| it.split_at_checked(stamp.len()));
            stamps.is_some_and(|(after, before)| *after < stamp[..] && stamp[..] < *before)
        };
        self.keyspace.once.unfetched.members().iter().any(is_around)
    }
}
