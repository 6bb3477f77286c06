//! Draining: taking the keys that have changed, for the stream that peers follow and for the disk.

use super::merge::{MultiKeyBlocked, is_ended};
use crate::forms::{DIRTY, Entry, GROUPED, State};
use crate::locks::sync::leave_to_others;
use crate::table::{AT_ONCE, Dirty, Garbage, Keyspace, Shard, db_of, lock_number};
use headcount_base::{Replica, Stamp};
use headcount_crdt::{DeadlineRegister, Delta, Key, LocalContribution};

/// Number of changed members of a large collection that are drained before others can lock its
/// shard. Each request on that shard may wait for one such step.
const MEMBERS_AT_ONCE: usize = 64;
/// After this many steps the number rises by one. So a drain overtakes clients that go on writing.
const STEPS_ALIKE: usize = 8;

/// A key that changed since the last drain.
#[derive(Clone, Debug)]
pub struct Drained<'a> {
    pub db: u16,
    pub name: &'a [u8],
    /// What this replica had counted on the key by the last drain.
    pub baseline: LocalContribution,
    /// A stamp no earlier than any that this replica had written on the key by the last drain, and
    /// earlier than all that it wrote afterwards.
    pub since: Stamp,
    /// Whether a command on several keys has changed the key since the last drain.
    pub is_grouped: bool,
    /// The delta to report: the whole key, but of its members only those that this node changed.
    pub state: &'a Key,
}

impl Keyspace {
    /// Passes every key that changed since the last drain to `sink`, with its shard locked, and
    /// updates the fingerprints. Only one drain runs at a time.
    ///
    /// One drain holds either all or nothing of what a command changed. Shards are drained one
    /// after the other, so keys that a command on several shards changed meanwhile are drained
    /// again at the end, while no such command runs. A key may therefore come twice; the later
    /// state includes the earlier one.
    pub fn drain(&self, now_ms: u64, sink: &mut dyn FnMut(Drained<'_>)) {
        self.drain_each(&mut |lock| {
            self.drain_shard(db_of(lock), &mut self.shard(lock).write(), now_ms, sink);
        });
    }

    /// Drains what commands on several keys have changed, and blocks such commands until the result
    /// is dropped. What is read meanwhile has nothing of a command that was not drained.
    #[must_use]
    pub fn drain_and_block(
        &self,
        now_ms: u64,
        sink: &mut dyn FnMut(Drained<'_>),
    ) -> MultiKeyBlocked<'_> {
        let blocked = self.merge_together();
        self.drain_grouped(&mut |lock| {
            self.drain_shard(db_of(lock), &mut self.shard(lock).write(), now_ms, sink);
        });
        blocked
    }

    /// As [`Keyspace::drain`], for a node that reports only to its disk. `sink` gets each key's
    /// database, name and delta. Removed keys are among them, before their new states if they were
    /// created anew.
    pub fn drain_alone(&self, sink: &mut dyn FnMut(u16, &[u8], &Delta<'_>)) {
        let mut garbage = Vec::new();
        self.drain_each(&mut |lock| {
            self.drain_flushed(lock, sink, &mut garbage);
            for max in (0..).map(|step| MEMBERS_AT_ONCE + step / STEPS_ALIKE) {
                let mut shard = self.shard(lock).write();
                if self.drain_shard_alone(db_of(lock), &mut shard, max, sink, &mut garbage) {
                    break;
                }
                leave_to_others(shard);
            }
        });
        self.free_later(garbage);
    }

    /// Calls `drain` with the lock number of each shard that has to be drained.
    fn drain_each(&self, drain: &mut dyn FnMut(u32)) {
        for (db, database) in self.all_databases() {
            let shards: Vec<usize> = database.dirty.take().collect();
            for shards in shards.chunks(AT_ONCE) {
                self.prefetch_dirty(db, shards);
                shards.iter().for_each(|shard| drain(lock_number(db, *shard as u32)));
            }
        }
        if !self.grouped.lock().is_empty() {
            let _none_under_way = self.locks.block_multi_key();
            self.drain_grouped(drain);
        }
    }

    /// Drains what commands on several keys have changed. The caller blocks such commands.
    fn drain_grouped(&self, drain: &mut dyn FnMut(u32)) {
        let grouped = std::mem::take(&mut *self.grouped.lock());
        let mut locks: Vec<u32> = grouped.into_iter().map(|(lock, _)| lock).collect();
        locks.sort_unstable();
        locks.dedup();
        locks.into_iter().for_each(drain);
    }

    pub(crate) fn drain_shard(
        &self,
        db: u16,
        shard: &mut Shard,
        now_ms: u64,
        sink: &mut dyn FnMut(Drained<'_>),
    ) {
        shard.drain_dirty(|shard, dirty| self.drain_entry(db, shard, dirty, now_ms, sink));
    }

    /// Drains a shard of a node that reports only to its disk. Leaves `garbage` to be freed.
    ///
    /// Returns false if a collection has more than `max` changes. Then only so many of them were
    /// drained, and the caller has to call this again, after it has let others lock the shard.
    pub(crate) fn drain_shard_alone(
        &self,
        db: u16,
        shard: &mut Shard,
        max: usize,
        sink: &mut dyn FnMut(u16, &[u8], &Delta<'_>),
        garbage: &mut Vec<Garbage>,
    ) -> bool {
        self.drain_removed(db, shard, sink, garbage);
        let mut unfinished = Vec::new();
        shard.drain_dirty(|shard, dirty| {
            if !self.drain_entry_alone(db, shard, &dirty, max, sink) {
                unfinished.push(dirty.hash);
            }
        });
        let is_done = unfinished.is_empty();
        shard.keep_dirty(unfinished);
        is_done
    }

    /// Drains an entry of a node that reports only to its disk. So it needs neither baselines nor
    /// fingerprints, and the commonest states are passed on without being copied. Returns false if
    /// the entry stays dirty, because it has more than `max` changes.
    fn drain_entry_alone(
        &self,
        db: u16,
        shard: &mut Shard,
        dirty: &Dirty,
        max: usize,
        sink: &mut dyn FnMut(u16, &[u8], &Delta<'_>),
    ) -> bool {
        let sealed = shard.sealed_of(dirty.hash);
        let position = shard.dirty_position(dirty.hash);
        let Some(entry) = position.and_then(|position| shard.at_mut(position)) else { return true };
        if sealed.is_empty()
            && let Some(part) = entry.take_part(self.me(), max)
        {
            sink(db, &entry.name, &Delta::Key(&part));
            return false;
        }
        entry.flags.lower(DIRTY | GROUPED);
        if let Some((name, patches)) = entry.take_patches(self.me()).filter(|_| sealed.is_empty()) {
            patches.into_iter().for_each(|patch| sink(db, name, &Delta::Patch(patch)));
            return true;
        }
        if let Some(plain) = entry.plain(self.me()).filter(|_| sealed.is_empty()) {
            sink(db, &entry.name, &Delta::Plain(plain));
            return true;
        }
        let ends = entry.ends(self.me());
        if let Some(members) = entry.state.members_mut().filter(|_| sealed.is_empty())
            && members.begin_delta(self.me())
        {
            // After mere removals, which the log has by name, there is nothing else to report.
            if !members.reports_nothing() || ends != DeadlineRegister::default() {
                sink(db, &entry.name, &Delta::Members(ends, members));
            }
            members.finish_delta();
            return true;
        }
        let mut state = entry.take_delta(self.me());
        if let Some(members) = entry.state.members_mut() {
            members.shrink();
        }
        state.drop_incarnations(|incarnation| {
            is_ended(&sealed, incarnation) || incarnation.reports_nothing()
        });
        if !state.incarnations().is_empty() {
            sink(db, &entry.name, &Delta::Key(&state));
        }
        true
    }

    fn drain_entry(
        &self,
        db: u16,
        shard: &mut Shard,
        dirty: Dirty,
        now_ms: u64,
        sink: &mut dyn FnMut(Drained<'_>),
    ) {
        let sealed = shard.sealed_of(dirty.hash);
        let Some(position) = shard.dirty_position(dirty.hash) else { return };
        let Some(entry) = shard.at_mut(position) else { return };
        let is_grouped = entry.flags.has(GROUPED);
        entry.flags.lower(DIRTY | GROUPED);
        let mut state = entry.take_delta(self.me());
        entry.state.shrink_emptied(0);
        let Dirty { mut baseline, since, .. } = dirty;
        state.note_baselines(&mut baseline);
        if self.has_peers() {
            let fingerprint = entry.fingerprint_of(&state, self.me(), now_ms);
            self.put_fingerprint(db, shard, position, fingerprint);
        }
        state.drop_incarnations(|incarnation| is_ended(&sealed, incarnation));
        if let Some(entry) = shard.at_mut(position).filter(|_| !state.incarnations().is_empty()) {
            sink(Drained { db, name: &entry.name, baseline, since, is_grouped, state: &state });
        }
    }
}

impl Entry {
    /// The fingerprint of an entry from which the delta `part` was just taken. In forms without
    /// members the delta is the whole state, so it need not be built again.
    fn fingerprint_of(&mut self, part: &Key, me: Replica, now_ms: u64) -> u64 {
        match self.is_compact() && self.state.members().is_none() {
            true => part.fingerprint(&self.name, now_ms),
            false => self.fingerprint_now(me, now_ms),
        }
    }

    /// The fingerprint of the live state, computed without copying collections.
    pub fn fingerprint_now(&mut self, me: Replica, now_ms: u64) -> u64 {
        if self.is_past(now_ms) {
            return 0;
        }
        let ends = self.ends(me);
        if let Some(members) = self.state.members() {
            return members.fingerprint(&ends, &self.name, now_ms);
        }
        match &mut *self.state {
            State::Counted(counted) => {
                counted.fold_into_key(me);
                counted.whole.key.fingerprint(&self.name, now_ms)
            }
            State::Whole(whole) => whole.key.fingerprint(&self.name, now_ms),
            _ => self.to_key(me).fingerprint(&self.name, now_ms),
        }
    }
}
