//! Merges new bits and registers into a key that has some, in place.

use super::merge::MergeOutcome;
use crate::key::KeyRef;
use crate::table::{Cause, Change, EntrySummary, Keyspace, Shard};
use headcount_crdt::CellsDelta;

impl Keyspace {
    /// Merges cells in a shard that the caller has locked. Returns `None` if that needs a merge of
    /// the whole key.
    pub(super) fn merge_cells(
        &self,
        shard: &mut Shard,
        key: KeyRef<'_>,
        theirs: &CellsDelta,
        now_ms: u64,
    ) -> Option<MergeOutcome> {
        let stable = shard.stable_deadlines_of(key.hash, self.me());
        let position = shard.position(key.hash, key.name)?;
        // The key may have to adopt the deadline of a generation that was set aside.
        let entry =
            shard.at_mut(position).filter(|it| !it.has_superseded() && stable.is_empty())?;
        let (before, tombstones) = (EntrySummary::of(entry), self.tombstones());
        let is_moved = entry.merge_cells(theirs, tombstones, now_ms)?;
        let before = (is_moved || !entry.is_listed_in(tombstones.gc_cycle())).then_some(before);
        let change = Change { cause: Cause::Merge { fingerprint: None }, before, is_seen: true };
        self.conclude(shard, (key, position), change, now_ms);
        Some(MergeOutcome { has_changed: true, ..MergeOutcome::USUAL })
    }
}
