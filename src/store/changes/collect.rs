//! Garbage collection of tombstones, by causal stability (see docs/design/replication.md).
//!
//! Once all members have confirmed that they hold what this node held when it closed a GC cycle,
//! the caller *collects* the keys of that cycle. Expired generations take two more steps: the
//! caller marks them as *causally stable*, and *drops* them once all members have done the same.
//!
//! A deleted key keeps its deadline, which has to end whatever survives the deletion. Once the
//! deletion is collected and the key is still empty, the node resets the deadline. That reset is
//! confirmed like a deletion, and only then is the key dropped. Two cases need more:
//!
//! - A deadline without a value revives the key on this node. The node forwards the key, because
//!   other members may have dropped the expired value. They would find the key empty, and reset the
//!   deadline.
//! - A deadline arrives for a key of another group. The node drops it, or it would find the key
//!   empty and have all nodes reset the deadline.

use super::OldNames;
use crate::forms::{DIRTY, EXPIRED, Entry, HAS_TOMBSTONES};
use crate::key::{KeyRef, may_have_tokens};
use crate::table::{EntrySummary, Keyspace, ListedKey, Shard, db_of};
use headcount_base::{Name, Tag};
use headcount_crdt::{Adoption, Deletion, Dropped, Due, GcCycle, Key, Postponed};
use smallvec::SmallVec;
use std::collections::BTreeSet;

/// A key with some of its expired generations.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExpiredKey {
    pub db: u16,
    pub name: Name,
    /// The deadline tags of the generations, sorted.
    expired: SmallVec<Tag, 1>,
}

impl ExpiredKey {
    pub fn new(db: u16, name: Name, expired: impl IntoIterator<Item = Tag>) -> ExpiredKey {
        ExpiredKey { db, name, expired: sorted(expired) }
    }

    /// The deadline tags of the key's expired generations.
    pub fn expired(&self) -> &[Tag] {
        &self.expired
    }
}

/// What the members have confirmed.
#[derive(Clone, Copy, Debug)]
pub struct ConfirmedGarbage<'a> {
    pub upto: GcCycle,
    /// The Unix time that all clocks have reached. Members that expire later stay.
    pub passed_ms: u64,
    /// What applies if some members are absent.
    pub side: Option<ConfirmedBySide<'a>>,
}

/// What may be collected with the confirmations of one side alone (docs/design/absence.md).
#[derive(Clone, Copy, Debug)]
pub struct ConfirmedBySide<'a> {
    /// The names whose garbage stays.
    pub old: &'a OldNames,
    /// Whether the keys may hold tombstones for an earlier fence, which had other old names.
    pub reviews_held: bool,
    /// Whether the registers of young keys become stable. Only one side may do that.
    pub settles_registers: bool,
}

/// A step of garbage collection.
#[derive(Debug, Default)]
pub struct CollectionStep {
    /// The number of keys and members that the step may still handle.
    pub budget: usize,
    /// What is left of the last key, if the budget has ended within it.
    pub rest: Option<Due>,
    /// What was dropped, by database and name.
    pub dropped: Vec<(u16, Name, Dropped)>,
}

/// What is left to do for a key after its collection.
#[derive(Default)]
struct Collected {
    /// Whether peers have to receive the key.
    resets: bool,
    /// Whether the key's resets or an unused deadline wait for one more confirmation.
    waits: bool,
    /// Whether the next GC cycle has to list the key for another reason.
    is_unfinished: bool,
}

/// Sorts tags, and removes duplicates.
fn sorted(tags: impl IntoIterator<Item = Tag>) -> SmallVec<Tag, 1> {
    let mut tags: SmallVec<Tag, 1> = tags.into_iter().collect();
    tags.sort();
    tags.dedup();
    tags
}

/// Ends GC cycles, lists their keys, and drops the tombstones that all members have confirmed.
#[derive(Clone, Copy)]
pub struct TombstoneCollector<'k> {
    pub(super) keyspace: &'k Keyspace,
}

impl TombstoneCollector<'_> {
    /// Drops the confirmed tombstones of the key that all of `listings` name. The call has to be
    /// repeated while the step has a rest.
    pub fn collect_listed(
        self,
        listings: &[ListedKey],
        confirmed: &ConfirmedGarbage<'_>,
        step: &mut CollectionStep,
        now_ms: u64,
    ) {
        let Some(listed) = listings.first() else { return };
        let (old, all) = (confirmed.side.map(|side| side.old), Due::from(confirmed.upto));
        let skips_held = confirmed.side.is_some_and(|side| !side.reviews_held);
        let mut due = step.rest.take().unwrap_or(if skips_held { all.on_side() } else { all });
        for name in self.names_of(*listed) {
            let key = listed.named(&name);
            self.keyspace.purge_in_steps(key, now_ms);
            let mut shard = self.keyspace.shard(self.keyspace.lock_of(key)).write();
            self.settle_deadlines(&mut shard, key, now_ms);
            let Some(entry) = shard.find(key.hash, key.name) else { continue };
            let has_gc_cycles = entry.noted() > 0;
            if !has_gc_cycles && entry.flags.has(EXPIRED) && entry.is_past(now_ms) {
                continue;
            }
            let is_whole = match has_gc_cycles {
                true => entry.renewed() <= confirmed.upto.0,
                false => listings.contains(&listed.with_tombstones(entry.tombstones_noted())),
            };
            let is_unlisted = !has_gc_cycles && !is_whole && entry.flags.has(HAS_TOMBSTONES);
            let last = self.last_tombstone(entry, key).filter(|_| is_whole && old.is_none());
            shard.collected = shard.collected.max(confirmed.upto);
            if let Some(id) = last {
                self.keyspace.drop_key_locked(&mut shard, key);
                step.dropped.push((key.db, name.clone(), Dropped::generation(id)));
                continue;
            }
            let is_usual = old.is_none() && !due.is_rest() && due.rest().is_none();
            if is_usual
                && !is_unlisted
                && self.collect_in_place(&mut shard, key, (due, is_whole), step, now_ms)
            {
                continue;
            }
            self.edit_garbage(&mut shard, key, now_ms, |_, state| {
                let is_old = |id| old.is_some_and(|old| old.has_generation(key, id));
                let tables = state.collect_tables(now_ms, due, |id| !is_old(id));
                step.budget =
                    step.budget.saturating_sub(state.narrow(now_ms, &mut due, step.budget));
                let is_whole = is_whole && due.rest().is_none();
                let (collected, dropped) =
                    self.collect_state(key, state, confirmed, (due, is_whole), now_ms);
                let dropped = [tables, dropped].into_iter().filter(|it| !it.is_empty());
                step.dropped.extend(dropped.map(|it| (key.db, name.clone(), it)));
                Collected { waits: collected.waits || is_unlisted, ..collected }
            });
        }
        (step.budget, step.rest) = (step.budget.saturating_sub(1), due.rest());
    }

    /// Finds the expired generations for which keys are listed, apart from the `old` ones.
    pub fn expired_keys(self, keys: &[ListedKey], old: Option<&OldNames>) -> Vec<ExpiredKey> {
        let mut found = Vec::new();
        for listings in keys.chunk_by(|one, next| one.is_same_key(next) && one <= next) {
            let listed = listings[0];
            for name in self.names_of(listed) {
                let key = listed.named(&name);
                let shard = self.keyspace.shard(self.keyspace.lock_of(key)).read();
                let all = shard
                    .find(key.hash, &name)
                    .into_iter()
                    .flat_map(|it| it.all_deadlines(self.keyspace.me()));
                let is_listed = |tag| listings.binary_search(&listed.with_expired(tag)).is_ok();
                let (young, old): (SmallVec<_, 1>, _) = (all.map(|(id, it)| (id, it.tag())))
                    .filter(|(_, tag)| is_listed(*tag))
                    .partition(|(id, _)| !old.is_some_and(|old| old.has_generation(key, *id)));
                // Generations that share a deadline are marked and dropped together.
                let old = sorted(old.into_iter().map(|(_, tag)| tag));
                let young = young.into_iter().map(|(_, tag)| tag);
                let expired = sorted(young.filter(|tag| old.binary_search(tag).is_err()));
                found.extend((!expired.is_empty()).then_some(ExpiredKey {
                    db: key.db,
                    name,
                    expired,
                }));
            }
        }
        found
    }

    /// Marks expired generations as causally stable: all members know that they have expired. They
    /// are no longer sent to peers, and a peer that sends one with another deadline has created it
    /// again. `gc_cycle` is the cycle in which they expired, or 0 if they became stable before this
    /// boot. Returns the lock numbers of their shards.
    pub fn mark_stable(self, keys: &[ExpiredKey], gc_cycle: GcCycle, now_ms: u64) -> BTreeSet<u32> {
        let mut locks = BTreeSet::new();
        for ExpiredKey { db, name, expired } in keys {
            let key = KeyRef::new(*db, name);
            let mut shard = self.keyspace.shard(self.keyspace.lock_of(key)).write();
            if shard.find(key.hash, name).is_none() {
                continue;
            }
            shard.collected = shard.collected.max(gc_cycle);
            shard.stable_deadlines.add(key.hash, expired, gc_cycle);
            shard.retain_stable_deadlines(key, self.keyspace.me(), now_ms);
            locks.insert(self.keyspace.lock_of(key));
        }
        locks
    }

    /// The keys that [`TombstoneCollector::mark_stable`] has marked for a GC cycle in one shard.
    pub fn stable_keys(self, lock: u32, gc_cycle: GcCycle) -> Vec<ListedKey> {
        self.keyspace.shard(lock).read().stable_deadlines.listed_in(db_of(lock), gc_cycle)
    }

    /// Drops the generations that all members have marked as causally stable.
    pub fn drop_stable(self, keys: &[ExpiredKey], now_ms: u64) {
        for ExpiredKey { db, name, expired } in keys {
            let key = KeyRef::new(*db, name);
            self.keyspace.purge_in_steps(key, now_ms);
            let mut shard = self.keyspace.shard(self.keyspace.lock_of(key)).write();
            self.settle_deadlines(&mut shard, key, now_ms);
            self.edit_garbage(&mut shard, key, now_ms, |entry, state| {
                state.collect(now_ms, Due::NOTHING, |_| false, expired);
                entry.drop_superseded(expired);
                Collected::default()
            });
        }
    }

    /// Drops what [`TombstoneCollector::collect_listed`] had dropped, when the log is replayed.
    pub fn drop_again(self, key: KeyRef<'_>, dropped: &Dropped, now_ms: u64) {
        let mut shard = self.keyspace.shard(self.keyspace.lock_of(key)).write();
        self.edit_garbage(&mut shard, key, now_ms, |entry, state| {
            dropped.ids().for_each(|id| entry.recall_one(state, id));
            state.drop_again(dropped);
            Collected::default()
        });
    }

    /// The id of the entry's generation, if a drained inline tombstone is all that the entry has.
    /// Its collection leaves nothing, so it needs no whole key.
    fn last_tombstone(self, entry: &Entry, key: KeyRef<'_>) -> Option<Tag> {
        let Deletion { id, deadline, .. } = entry.deletion(self.keyspace.me())?;
        let has_more = deadline.at_ms().is_some() || entry.has_superseded();
        (!has_more && !entry.flags.has(DIRTY) && !may_have_tokens(key.db, key.name)).then_some(id)
    }

    fn settle_deadlines(self, shard: &mut Shard, key: KeyRef<'_>, now_ms: u64) {
        // Data whose expiry is noticed only now is not confirmed yet, so it becomes a new
        // tombstone.
        self.keyspace.purge_expired(shard, key, now_ms);
        self.keyspace.adopt_deadlines(shard, key, Adoption::Confirmed, now_ms);
    }

    /// Drops the garbage of a visible key that holds only a packed collection. Returns false if
    /// that needs the whole key.
    fn collect_in_place(
        self,
        shard: &mut Shard,
        key: KeyRef<'_>,
        (due, is_whole): (Due, bool),
        step: &mut CollectionStep,
        now_ms: u64,
    ) -> bool {
        let edit = |entry: &mut Entry| {
            (entry.is_lasting(now_ms) && !entry.has_superseded()).then_some(())?;
            let (id, members) = (entry.id(), entry.state.members_mut()?);
            let collected = members.collect_in_place(due, is_whole, step.budget)?;
            step.budget -= collected.removed.len();
            let dropped = Some(Dropped::members(id, members.kind(), collected));
            let dropped = dropped.filter(|dropped| !dropped.is_empty());
            step.dropped.extend(dropped.map(|it| (key.db, Name::from_slice(key.name), it)));
            let is_unfinished = members.has_member_tombstones();
            Some((Collected { is_unfinished, ..Collected::default() }, false))
        };
        self.edit_entry(shard, key, now_ms, edit).is_some()
    }

    /// Lets `edit` drop garbage of a key, and removes the entry if nothing is left.
    fn edit_garbage(
        self,
        shard: &mut Shard,
        key: KeyRef<'_>,
        now_ms: u64,
        edit: impl FnOnce(&mut Entry, &mut Key) -> Collected,
    ) {
        self.edit_entry(shard, key, now_ms, |entry| {
            let mut state = entry.take_key(self.keyspace.me());
            let collected = edit(entry, &mut state);
            entry.recall_newest(&mut state);
            state.note_removed(now_ms);
            let is_empty = state.generations().is_empty();
            entry.set_key(state, self.keyspace.me(), now_ms);
            entry.state.shrink_emptied();
            Some((collected, is_empty))
        });
    }

    /// As [`TombstoneCollector::edit_garbage`], for an `edit` of the entry itself, which also
    /// returns whether nothing is left. If it returns `None`, so does this function.
    fn edit_entry(
        self,
        shard: &mut Shard,
        key: KeyRef<'_>,
        now_ms: u64,
        edit: impl FnOnce(&mut Entry) -> Option<(Collected, bool)>,
    ) -> Option<()> {
        let position = shard.position(key.hash, key.name)?;
        let entry = shard.at_mut(position)?;
        let before = EntrySummary::of(entry);
        let (Collected { resets, waits, is_unfinished }, is_empty) = edit(entry)?;
        let is_gone = is_empty && !entry.flags.has(DIRTY);
        self.keyspace.update_flags(key.db, entry, now_ms);
        let after = EntrySummary::of(entry);
        let is_new = waits || after.tombstones != 0 && after.tombstones != before.tombstones;
        if is_gone {
            self.keyspace.put_fingerprint(key.db, shard, position, 0);
        } else if is_new || is_unfinished || is_empty {
            // A dirty entry is removed in a later GC cycle, once it has been drained.
            self.keyspace.note_tombstones(key.db, entry, is_new, now_ms);
        } else if !after.key_tombstones && entry.noted() != self.keyspace.gc_cycle().0 {
            entry.clear_gc_cycles();
        }
        shard.note_change(position, before, after, now_ms, &self.keyspace.sweep);
        shard.retain_stable_deadlines(key, self.keyspace.me(), now_ms);
        if is_gone {
            shard.remove(key.hash, key.name);
        } else if let Some(entry) = shard.find(key.hash, key.name).filter(|_| resets) {
            self.keyspace.mark(self.keyspace.lock_of(key), shard.dirty(), key.hash, entry);
            self.keyspace.gc.count_changes(self.keyspace.has_peers().into());
        } else {
            self.keyspace.set_aside_superseded(key.db, shard, position);
        }
        Some(())
    }

    /// `is_whole` means that the key's latest tombstone is confirmed, too.
    fn collect_state(
        self,
        key: KeyRef<'_>,
        state: &mut Key,
        confirmed: &ConfirmedGarbage<'_>,
        (mut due, is_whole): (Due, bool),
        now_ms: u64,
    ) -> (Collected, Dropped) {
        let ConfirmedGarbage { passed_ms, side, .. } = *confirmed;
        let is_young = |id: Tag| !side.is_some_and(|side| side.old.has_generation(key, id));
        let are_young = |state: &Key| {
            state.generations().iter().all(|it| it.is_past(now_ms) || is_young(it.id()))
        };
        if let Some(side) = side {
            state.hold(now_ms, due, |id, member| side.old.has_member(key, id, member));
            due = match side.settles_registers && are_young(state) {
                true => due.on_side().with_registers(),
                false => due.on_side(),
            };
        }
        let postponed = state.reset_expired(now_ms, due, self.keyspace.gc_cycle(), passed_ms);
        let had_member_tombstones = state.has_member_tombstones() || due.is_rest();
        let mut dropped = state.collect(now_ms, due, |id| is_whole && is_young(id), &[]);
        let has_offers = state.collect_offers((passed_ms, now_ms), is_young, &mut dropped);
        let is_unused = is_whole
            && !state.has_member_tombstones()
            && state.has_unused_deadlines(now_ms)
            && are_young(state);
        // No batch announces that a collection member has expired, so peers may still have been
        // writing to the key when they confirmed this GC cycle. The deadline stays until they have
        // confirmed one more batch.
        let waits = is_unused && had_member_tombstones && self.keyspace.has_peers();
        if is_unused && !waits {
            state.reset_unused_deadlines(now_ms);
        }
        let is_unfinished = has_offers
            || postponed != Postponed::Nothing
            || side.is_none() && due.rest().is_none() && state.has_member_tombstones();
        let resets = postponed == Postponed::Reset || is_unused;
        (Collected { resets, waits, is_unfinished }, dropped)
    }

    /// Number of changes that garbage collection has made and that peers have to receive. The
    /// changed keys are dropped only once these changes are on disk too.
    pub fn gc_changes(self) -> u64 {
        self.keyspace.gc.changes()
    }
}
