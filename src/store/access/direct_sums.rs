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
use headcount_crdt::{Delta, Write};
use smallvec::SmallVec;

impl Keyspace {
    /// Adds and drains the sums for minutes in which this replica has counted before. The others
    /// stay pending. The caller then drains the counters, before it releases the shard. `sink` gets
    /// the name of a history and its delta. All sums of a drain can share one `write`, so that
    /// their stamps take little room in the batch.
    pub(crate) fn drain_sums(
        &self,
        db: u16,
        shard: &mut Shard,
        write: &Write,
        sink: &mut impl FnMut(&[u8], &Delta<'_>),
    ) {
        let mut sums = std::mem::take(shard.sums.get_mut());
        sums.retain(|pending| self.drain_sum(db, shard, pending, write, sink).is_none());
        *shard.sums.get_mut() = sums;
    }

    /// Returns `None`, and changes nothing, if the sum has to be written like any other change.
    fn drain_sum(
        &self,
        db: u16,
        shard: &mut Shard,
        pending: &PendingSum,
        write: &Write,
        sink: &mut impl FnMut(&[u8], &Delta<'_>),
    ) -> Option<()> {
        let (&PendingSum { at_ms, sum, level, .. }, now_ms) = (pending, write.now_ms);
        // H1: the minute has only this node's count, so the counter's delta must not have others.
        shard.find(pending.hash, &pending.name).filter(|it| it.can_omit_other_counts())?;
        let hash = hash_history(pending.hash);
        let is_it = |name: &[u8]| Derived::History.source(name) == Some(&pending.name);
        let position = shard.position_where(hash, is_it)?;
        let entry = shard.at_mut(position).filter(|it| !it.flags.has(DIRTY))?;
        (entry.is_lasting(now_ms) && entry.deadline_stamp() == Stamp::NEVER).then_some(())?;
        let (id, name) = (entry.id(), SmallVec::<u8, 64>::from(&*entry.name));
        let State::Hash(fields) = entry.state.in_place()? else { return None };
        let is_gauge =
            level.is_some_and(|it| it.has_fallen || HashView::of(fields).contains(GAUGE));
        (sum != 0 && !is_gauge).then_some(())?;

        let minute = lone_minute_field(at_ms);
        sink(&name, &Delta::FieldCount(id, &fields.add_and_drain(write, &minute, sum)?));
        // The sum has been sent, so the entry is no more dirty than after a merge.
        let change =
            Change { cause: Cause::Merge { fingerprint: None }, before: None, is_seen: true };
        self.conclude(shard, (KeyRef { db, name: &name, hash }, position), change, now_ms);
        Some(())
    }
}
