//! A drain takes the changes of all dirty keys out of the store, for peers and for the log.
//!
//! A drain must contain either all or none of what one command has changed. It visits the shards
//! one after the other, so a multi-key command may run in between. Therefore it ends by blocking
//! such commands and visiting their shards again. Last, it adds the records of blocking pops.
//!
//! A script is atomic too, so a full drain cannot run beside one. To keep a long script from
//! delaying everybody's writes, a partial drain skips the shards that the script holds. The script
//! releases its shards only between two partial drains.

use super::diffs::StringEdits;
use super::merge_key::is_stable;
use crate::forms::{DIRTY, Entry, GROUPED, PARTLY_DIRTY, State};
use crate::locks::sync::{RwLockWriteGuard, leave_to_others};
use crate::table::{AT_ONCE, Dirty, Garbage, Keyspace, Shard, db_of, lock_number, shard_count};
use headcount_base::derived_key::Derived;
use headcount_base::{Replica, Stamp, Tag, is_planted};
use headcount_crdt::{Collections, Counter, DeadlineRegister, Delta, Key, Members, Plain, Write};
use smallvec::SmallVec;

/// Number of changed members of a large collection that are drained before others can lock its
/// shard. Each request on that shard may wait for one such step.
const MEMBERS_AT_ONCE: usize = 64;
/// The step size grows by one member after this many steps, so that a drain eventually overtakes
/// clients that keep writing.
const STEPS_PER_GROWTH: usize = 8;
/// A drain of at most this many shards prefetches nothing.
const FEW_SHARDS: usize = 8;

/// Who receives the deltas of a drain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DrainTarget {
    /// Peers and the log. Fingerprints are updated as of `now_ms`.
    Peers { now_ms: u64 },
    /// Only the log. The removal of a key comes before any state with which the key was created
    /// again.
    Log,
}

/// Which shards a drain visits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DrainExtent {
    /// All dirty shards. The caller blocks scripts.
    Whole,
    /// The dirty shards that the running script does not hold, so old writes may remain. Nothing is
    /// drained if the script has ended.
    BesideScript,
}

/// The change of one key since the last drain.
pub struct Drained<'a> {
    pub db: u16,
    pub name: &'a [u8],
    /// Of a collection, the delta has only the members that this node has changed.
    pub delta: &'a Delta<'a>,
    /// Whether a multi-key command has changed the key; false for [`DrainTarget::Log`].
    pub is_multi_key: bool,
}

impl<'a> Drained<'a> {
    fn for_log(db: u16, name: &'a [u8], delta: &'a Delta<'a>) -> Drained<'a> {
        Drained { db, name, delta, is_multi_key: false }
    }
}

impl Keyspace {
    /// Passes the keys that have changed since the last drain to `sink`, which may be called with
    /// the key's shard locked. A key may come more than once, and its deltas have to be merged in
    /// that order. Only one drain may run at a time.
    pub fn drain(
        &self,
        target: DrainTarget,
        extent: DrainExtent,
        sink: &mut dyn FnMut(Drained<'_>),
    ) {
        let active = SmallVec::from(self.active_writers.lock().as_slice());
        let (garbage, write_of_sums) = (Vec::new(), None);
        let mut drain = Drain { keyspace: self, active, target, sink, garbage, write_of_sums };
        match extent {
            DrainExtent::Whole => drain.all_shards(),
            DrainExtent::BesideScript => drain.shards_beside_script(),
        }
        self.deferred_frees.take(drain.garbage);
    }
}

/// A drain in progress.
struct Drain<'a> {
    keyspace: &'a Keyspace,
    /// A copy of [`Keyspace::active_writers`].
    active: SmallVec<Replica, 8>,
    target: DrainTarget,
    sink: &'a mut dyn FnMut(Drained<'_>),
    /// Flushed shards, which are freed after all locks are released.
    garbage: Vec<Garbage>,
    /// The write that adds pending sums to their histories.
    write_of_sums: Option<Write>,
}

impl<'a> Drain<'a> {
    fn all_shards(&mut self) {
        let keyspace = self.keyspace;
        for (db, database) in keyspace.all_databases() {
            let shards = database.dirty.take();
            for shards in shards.chunks(AT_ONCE) {
                // A drain before a reply finds few keys, which are still in the cache.
                if shards.len() > FEW_SHARDS {
                    keyspace.prefetch_dirty(db, shards);
                }
                shards.iter().for_each(|shard| self.shard(lock_number(db, *shard as u32)));
            }
        }
        if !keyspace.grouped.lock().is_empty() || keyspace.popped.has_any() {
            let _blocked = keyspace.locks.block_multi_key();
            self.multi_key_shards();
            // The shards of the records also have tokens, which multi-key commands write.
            for lock in keyspace.pop_records().write(true) {
                self.lower_dirty(lock);
                self.shard(lock);
            }
        }
    }

    fn multi_key_shards(&mut self) {
        let mut written = std::mem::take(&mut *self.keyspace.grouped.lock());
        // Most of these shards have not been written since this drain has visited them.
        written.retain(|(lock, _)| self.keyspace.is_dirty(*lock));
        sorted_locks(&written).into_iter().for_each(|lock| self.shard(lock));
    }

    fn shards_beside_script(&mut self) {
        let keyspace = self.keyspace;
        let _script_keeps_its_shards = keyspace.locks.lock_release();
        // Without a running script, multi-key commands may be writing right now.
        if !keyspace.locks.runs_script() {
            return;
        }
        let skipped = self.multi_key_shards_beside_script();
        for (db, database) in keyspace.all_databases() {
            let locks = database.dirty.iter().map(|shard| lock_number(db, shard as u32));
            locks.for_each(|lock| self.shard_unless_held(lock, &skipped));
        }
        let locks = keyspace.pop_records().write(false);
        locks.into_iter().for_each(|lock| self.shard_unless_held(lock, &skipped));
    }

    /// Drains a shard, unless it is locked or among the sorted lock numbers of `skipped`.
    fn shard_unless_held(&mut self, lock: u32, skipped: &[u32]) {
        if skipped.binary_search(&lock).is_err()
            && let Some(locked) = self.keyspace.shard(lock).try_write()
        {
            let mut locked = self.keyspace.histories().write_sums_of(lock, locked);
            self.lower_dirty(lock);
            self.locked_shard(db_of(lock), &mut locked, usize::MAX);
        }
    }

    fn lower_dirty(&self, lock: u32) {
        if let Some(database) = self.keyspace.database(db_of(lock).into()) {
            database.dirty.lower(lock as usize % shard_count());
        }
    }

    /// Drains all shards in which multi-key commands wrote before the script began. If the script
    /// holds one of them, drains none and returns their sorted lock numbers.
    fn multi_key_shards_beside_script(&mut self) -> Vec<u32> {
        let keyspace = self.keyspace;
        // Keys that the script adds to the list from now on stay for the next drain.
        let written = std::mem::take(&mut *keyspace.grouped.lock());
        let locks = sorted_locks(&written);
        let hold = |lock| {
            Some(keyspace.histories().write_sums_of(lock, keyspace.shard(lock).try_write()?))
        };
        let held = locks.iter().copied().map(hold);
        let Some(mut held) = held.collect::<Option<Vec<_>>>() else {
            keyspace.grouped.lock().extend(written);
            return locks;
        };
        for (lock, shard) in locks.iter().zip(&mut held) {
            self.locked_shard(db_of(*lock), shard, usize::MAX);
        }
        Vec::new()
    }

    /// Locks and drains a shard. Clients can lock it between two steps of a large collection.
    fn shard(&mut self, lock: u32) {
        for max in (0..).map(|step| MEMBERS_AT_ONCE + step / STEPS_PER_GROWTH) {
            let mut shard = self.keyspace.shard(lock).write();
            if self.target == DrainTarget::Log && !shard.flushed.is_empty() {
                drop(shard);
                self.flushed(lock);
                shard = self.keyspace.shard(lock).write();
            }
            if !shard.sums.get_mut().as_slice().is_empty() {
                if is_planted!(SumsInNextBatch) {
                    self.locked_shard(db_of(lock), &mut shard, max);
                    return drop(self.keyspace.histories().write_sums_of(lock, shard));
                }
                shard = self.sums(lock, shard);
            }
            if self.locked_shard(db_of(lock), &mut shard, max) {
                break;
            }
            leave_to_others(shard);
        }
    }

    #[cold]
    fn flushed(&mut self, lock: u32) {
        let Drain { keyspace, sink, garbage, .. } = self;
        let sink = &mut |db, name: &[u8], delta: &Delta<'_>| {
            sink(Drained::for_log(db, name, delta));
        };
        keyspace.drain_flushed(lock, sink, garbage);
    }

    /// Writes the pending sums of a shard. Peers get most of them at once, and the histories of the
    /// others become dirty.
    fn sums(
        &mut self,
        lock: u32,
        mut shard: RwLockWriteGuard<'a, Shard>,
    ) -> RwLockWriteGuard<'a, Shard> {
        if let DrainTarget::Peers { now_ms } = self.target {
            let db = db_of(lock);
            let write = *self.write_of_sums.get_or_insert_with(|| self.keyspace.write(now_ms));
            self.keyspace.drain_sums(db, &mut shard, &write, &mut |name, delta| {
                (self.sink)(Drained { db, name, delta, is_multi_key: false });
            });
        }
        if !shard.sums.get_mut().as_slice().is_empty() {
            shard = self.keyspace.histories().write_sums_of(lock, shard);
            // Marking the histories has raised the shard's bit again.
            self.lower_dirty(lock);
        }
        shard
    }

    /// Drains a shard. The log gets at most `max` changed members of each collection, and the
    /// result is false if more are left.
    fn locked_shard(&mut self, db: u16, shard: &mut Shard, max: usize) -> bool {
        if let DrainTarget::Peers { now_ms } = self.target {
            shard.drain_dirty(|shard, dirty| self.entry_for_peers(db, shard, dirty, now_ms));
            return true;
        }
        let Drain { keyspace, sink, garbage, .. } = self;
        let sink = &mut |db, name: &[u8], delta: &Delta<'_>| {
            sink(Drained::for_log(db, name, delta));
        };
        keyspace.drain_removed(db, shard, sink, garbage);
        let mut unfinished = Vec::new();
        shard.drain_dirty(|shard, dirty| {
            if !self.entry_for_log(db, shard, &dirty, max) {
                unfinished.push(dirty.hash);
            }
        });
        let is_done = unfinished.is_empty();
        shard.keep_dirty(unfinished);
        is_done
    }

    fn entry_for_peers(&mut self, db: u16, shard: &mut Shard, dirty: Dirty, now_ms: u64) {
        let stable = shard.stable_deadlines_of(dirty.hash, self.keyspace.me());
        let Some(position) = shard.dirty_position(dirty.hash) else { return };
        let Some(entry) = shard.at_mut(position) else { return };
        let is_multi_key = entry.flags.has(GROUPED);
        let peers = Peers { active: &self.active, keyspace: self.keyspace };
        let me = self.keyspace.me();
        let mut sink = |name: &[u8], delta: &Delta<'_>| {
            (self.sink)(Drained { db, name, delta, is_multi_key });
        };
        // Peers forward the states of a multi-key command, and patches and diffs are no states.
        let may_patch =
            entry.is_sent_in_patches() && !is_multi_key && !entry.is_stable(&stable, me);
        if !(may_patch
            && self.keyspace.history.drains_patches()
            && entry.drain_patch(me, &mut sink))
        {
            let edits =
                StringEdits { is_contended: entry.is_contended(), parts: entry.forget_parts() };
            let keyspace = self.keyspace;
            entry.drain(me, &stable, dirty.since, Some(peers), |name, delta| match is_multi_key {
                true => sink(name, delta),
                false => {
                    keyspace.diff_if_long((db, name), delta, edits, now_ms, |it| sink(name, it))
                }
            });
        }
        entry.state.shrink_emptied();
        if !entry.is_compact() {
            self.keyspace.set_aside_superseded(db, shard, position);
        }
        self.keyspace.note_fingerprint(db, shard, position, now_ms);
    }

    /// Returns false if the entry stays dirty, because it has more than `max` changed members.
    fn entry_for_log(&mut self, db: u16, shard: &mut Shard, dirty: &Dirty, max: usize) -> bool {
        let me = self.keyspace.me();
        let mut sink = |name: &[u8], delta: &Delta<'_>| {
            (self.sink)(Drained::for_log(db, name, delta));
        };
        let stable = shard.stable_deadlines_of(dirty.hash, self.keyspace.me());
        let Some(position) = shard.dirty_position(dirty.hash) else { return true };
        let Some(entry) = shard.at_mut(position) else { return true };
        let is_stable = entry.is_stable(&stable, me);
        if !is_stable && let Some(part) = entry.take_part(me, max) {
            sink(&entry.name, &Delta::Key(&part));
            return false;
        }
        if !is_stable && entry.drain_patch(me, &mut sink) {
            return true;
        }
        entry.drain(me, &stable, dirty.since, None, sink);
        if !entry.is_compact() {
            self.keyspace.set_aside_superseded(db, shard, position);
        }
        true
    }
}

/// The distinct lock numbers of a list of keys, in ascending order.
fn sorted_locks<T>(keys: &[(u32, T)]) -> Vec<u32> {
    let mut locks: Vec<u32> = keys.iter().map(|(lock, _)| *lock).collect();
    locks.sort_unstable();
    locks.dedup();
    locks
}

/// The delta of a string of which only the deadline has changed.
fn renewal_of(plain: &Plain<'_>) -> Key {
    Key::single(plain.id, plain.deadline, Counter::omitted(plain.created), Collections::default())
}

/// What tells which counts of other replicas a delta for peers repeats.
#[derive(Clone, Copy)]
struct Peers<'a> {
    /// The replicas that are writing and connected.
    active: &'a [Replica],
    keyspace: &'a Keyspace,
}

impl Peers<'_> {
    /// Whether the delta of a partly dirty entry, which was last drained before the stamp `since`,
    /// has only this replica's counts.
    #[inline]
    fn omit_other_counts_of(self, entry: &Entry, since: Stamp) -> bool {
        let keyspace = self.keyspace;
        if keyspace.recording.has_history(&entry.name) {
            // A recorded counter and its history agree on that (H1).
            return entry.can_omit_other_counts();
        }
        // A majority has to have all counts that a reply of the primary has included.
        let is_relayed = || keyspace.quorum_keys.is_exclusive(&entry.name);
        match *entry.state {
            State::Hash(_) => Derived::History.may_name(&entry.name) || !is_relayed(),
            // A counter with a deadline may have expired on a peer, which then needs all its cells.
            _ => {
                entry.can_omit_other_counts()
                    && entry.deadline(keyspace.me()).is_clear_since(since)
                    && !is_relayed()
            }
        }
    }
}

impl Entry {
    /// Passes the entry's name and its delta to `sink`, unless nothing has to be reported. The
    /// common forms are not copied. `stable` are the deadlines of causally stable generations,
    /// which are left out. So are offers that no write after the stamp `since` can adopt: peers
    /// that have dropped them would get them back. `peers` is `None` if the delta is for none.
    fn drain(
        &mut self,
        me: Replica,
        stable: &[Tag],
        since: Stamp,
        peers: Option<Peers<'_>>,
        sink: impl FnOnce(&[u8], &Delta<'_>),
    ) {
        let (is_partial, has_peers) = (self.flags.has(PARTLY_DIRTY), peers.is_some());
        let active = peers.map(|it| it.active).unwrap_or_default();
        let omits_others =
            is_partial && peers.is_some_and(|it| it.omit_other_counts_of(self, since));
        self.flags.lower(DIRTY | GROUPED | PARTLY_DIRTY);
        self.forget_parts();
        if !self.is_stable(stable, me) {
            if let Some(plain) = self.plain(me) {
                let renewal = (is_partial && plain.counted.is_none()).then(|| renewal_of(&plain));
                return sink(&self.name, &renewal.as_ref().map_or(Delta::Plain(plain), Delta::Key));
            }
            if let Some(deletion) = self.deletion(me) {
                return sink(&self.name, &Delta::Deletion(deletion));
            }
            let (id, ends) = (self.id(), self.deadline(me));
            if omits_others
                && let Some(State::Hash(fields)) = self.state.in_place()
                && fields.begin_delta(me, has_peers)
            {
                sink(&self.name, &Delta::OwnCounts(id, ends, fields));
                return fields.finish_delta();
            }
            if let Some(members) = self.state.members_mut()
                && members.begin_delta(me, has_peers)
            {
                // The log has removed members by name, so removals alone leave nothing to report.
                if has_peers || !members.reports_nothing() || ends != DeadlineRegister::default() {
                    sink(&self.name, &Delta::Members(id, ends, members));
                }
                return members.finish_delta();
            }
            if let Some(mut count) = self.count(me) {
                let has_only_own = omits_others && count.keep_only(me);
                if !has_only_own && is_partial && !active.is_empty() {
                    count.omit_inactive(active, since);
                }
                return sink(&self.name, &Delta::Count(&count));
            }
        }
        if let Some(cells) = stable.is_empty().then(|| self.take_cells(me)).flatten() {
            return sink(&self.name, &Delta::Cells(&cells));
        }
        let mut state = self.take_delta_since(me, since, is_partial.then_some(active));
        state.drop_generations(|generation| {
            is_stable(stable, generation) || !has_peers && generation.reports_nothing()
        });
        if !state.generations().is_empty() {
            sink(&self.name, &Delta::Key(&state));
        }
    }

    /// Takes the delta as a whole key. The delta of a partly dirty entry has no strings, and only
    /// the counts of the `active` replicas and those that have changed after the stamp `since`.
    fn take_delta_since(&mut self, me: Replica, since: Stamp, active: Option<&[Replica]>) -> Key {
        let mut state = self.take_delta(me);
        state.drop_old_offers(since.ms());
        if let Some(active) = active {
            state.omit_strings();
            state.omit_inactive(active, since);
        }
        if let Some(members) = self.state.members_mut() {
            members.shrink();
        }
        state
    }
}
