//! Sends the pending sums of a shard to peers in the step that adds them to their histories. A busy
//! counter has such a sum in every batch, and its history need not become dirty for it.

use super::buckets::{GAUGE, lone_minute_field};
use super::hash::HashView;
use crate::forms::{DIRTY, State};
use crate::key::KeyRef;
use crate::table::{Cause, Change, Keyspace, PendingSum, Shard};
use headcount_base::Stamp;
use headcount_base::derived_key::Derived;
use headcount_base::hash::hash_history;
use headcount_crdt::Delta;

impl Keyspace {
    /// Adds and drains the sums for minutes in which this replica has counted before. The others
    /// stay pending. The caller then drains the counters, before it releases the shard. `sink` gets
    /// the name of a history, its delta, and the latest stamp from before the change.
    pub(crate) fn drain_sums(
        &self,
        db: u16,
        shard: &mut Shard,
        now_ms: u64,
        sink: &mut impl FnMut(&[u8], &Delta<'_>, Stamp),
    ) {
        if self.histories().writes_minutes_alone() {
            let mut sums = std::mem::take(shard.sums.get_mut());
            sums.retain(|pending| self.drain_sum(db, shard, pending, now_ms, sink).is_none());
            *shard.sums.get_mut() = sums;
        }
    }

    /// Returns `None`, and changes nothing, if the sum has to be written like any other change.
    fn drain_sum(
        &self,
        db: u16,
        shard: &mut Shard,
        pending: &PendingSum,
        now_ms: u64,
        sink: &mut impl FnMut(&[u8], &Delta<'_>, Stamp),
    ) -> Option<()> {
        let PendingSum { at_ms, sum, level, .. } = *pending;
        // H1: the minute has only this node's count, so the counter's delta must not have others.
        shard.find(pending.hash, &pending.name).filter(|it| it.can_omit_other_counts())?;
        let name = Derived::History.short_name(&pending.name);
        let history = KeyRef { db, name: &name, hash: hash_history(pending.hash) };
        let position = shard.position(history.hash, history.name)?;
        let entry = shard.at_mut(position).filter(|it| !it.flags.has(DIRTY))?;
        (entry.is_lasting(now_ms) && entry.deadline_stamp() == Stamp::NEVER).then_some(())?;
        let id = entry.id();
        let State::Hash(fields) = entry.state.in_place()? else { return None };
        let is_gauge =
            level.is_some_and(|it| it.has_fallen || HashView::of(fields).contains(GAUGE));
        (sum != 0 && !is_gauge).then_some(())?;

        let (since, minute) = (self.clock.last(), lone_minute_field(at_ms));
        let count = fields.add_and_drain(&self.write(now_ms), &minute, sum)?;
        sink(&name, &Delta::FieldCount(id, &count), since);
        // The sum has been sent, so the entry is no more dirty than after a merge.
        let change =
            Change { cause: Cause::Merge { fingerprint: None }, before: None, is_seen: true };
        self.conclude(shard, (history, position), change, now_ms);
        Some(())
    }
}
