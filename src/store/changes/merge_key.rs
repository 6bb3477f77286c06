//! Merges a state as a whole key, which is possible for every state and every form.

use super::Repair;
use super::merge::{MergeOutcome, Readers};
use crate::forms::{DIRTY, Entry, PARTLY_DIRTY, STALE, State};
use crate::key::KeyRef;
use crate::table::{Cause, Change, EntrySummary, Keyspace, Shard};
use headcount_base::{Replica, Tag};
use headcount_crdt::{Generation, Key};

impl Keyspace {
    /// Merges a state as a whole key, with the repairs that it needs.
    pub(super) fn merge_key(
        &self,
        key: KeyRef<'_>,
        theirs: &Key,
        readers: Readers,
        now_ms: u64,
    ) -> MergeOutcome {
        self.purge_in_steps(key, now_ms);
        let mut shard = self.shard(self.lock_of(key)).write();
        for repair in Repair::BEFORE_MERGE {
            self.repair(repair, &mut shard, key, theirs, now_ms);
        }
        let merged = self.merge_locked(&mut shard, key, theirs, readers, now_ms);
        for repair in Repair::AFTER_MERGE {
            self.repair(repair, &mut shard, key, theirs, now_ms);
        }
        self.after_merge(&mut shard, key, |visit| theirs.for_each_member_name(visit), now_ms);
        // A deadline alone has revived a value here that peers may have dropped. Unless they get
        // the value, they take the deadline for that of a deleted key, and reset it on all nodes.
        // They pull a string that a renewal has only left out.
        let has_value =
            || shard.find(key.hash, key.name).is_some_and(|it| it.kind(now_ms).is_some());
        let is_bare = || {
            let has_string =
                |it: &Generation| it.omitted_string().is_some() && it.deadline().at_ms().is_some();
            theirs.kind(now_ms).is_none() && !theirs.generations().iter().any(has_string)
        };
        if merged.revived && self.has_peers() && is_bare() && has_value() {
            self.mark_merged(&mut shard, key);
        }
        merged
    }

    /// Merges a state as a whole key, into a shard that the caller has locked. The caller must
    /// have advanced the clock past the state's stamps.
    pub(crate) fn merge_locked(
        &self,
        shard: &mut Shard,
        key: KeyRef<'_>,
        theirs: &Key,
        readers: Readers,
        now_ms: u64,
    ) -> MergeOutcome {
        let KeyRef { db, name, .. } = key;
        self.purge_expired(shard, key, now_ms);
        self.before_merge_of_key(key, theirs);
        if shard.find(key.hash, name).is_none() {
            shard.insert(key.hash, Entry::new(name, State::whole(Key::default())));
        }
        let stable = shard.stable_deadlines_of(key.hash, self.me());
        let Some(position) = shard.position(key.hash, name) else { return MergeOutcome::USUAL };
        // The merge has changed the key if it changes the fingerprint of the current state.
        let is_behind = shard.at_mut(position).is_some_and(|it| it.flags.has(DIRTY | STALE));
        if is_behind && self.history.keeps_digests() {
            self.refresh_fingerprint(db, shard, position, now_ms);
        }
        let fingerprint = shard.fingerprints.get(position).in_digests();
        let Some(entry) = shard.at_mut(position) else { return MergeOutcome::USUAL };
        let before = EntrySummary::of(entry);
        let hooks =
            self.begin_merge(entry, &key, |visit| theirs.for_each_member_name(visit), now_ms);
        let (mut merged, after) = self.merge_entry(entry, theirs, &stable, readers, now_ms);
        let has_digests = self.history.keeps_digests();
        merged.has_changed = after != fingerprint;
        hooks.finish(entry, &merged, now_ms);
        merged.has_changed &= has_digests;
        merged.has_ended |= merged.has_changed && theirs.has_late_resets();
        let gone = self.is_gone(entry, now_ms);
        let cause = Cause::Merge { fingerprint: has_digests.then_some(after) };
        let change = Change { cause, before: Some(before), is_seen: merged.has_changed };
        self.conclude(shard, (key, position), change, now_ms);
        shard.retain_stable_deadlines(key, self.me(), now_ms);
        if gone {
            shard.remove(key.hash, name);
        } else if merged.needs_forwarding {
            self.mark_merged(shard, key);
        } else {
            self.set_aside_superseded(db, shard, position);
        }
        merged
    }

    /// Merges a state into an entry. Also returns the new fingerprint, or 0 without peers. The
    /// caller has to set `has_changed` in the outcome.
    pub(crate) fn merge_entry(
        &self,
        entry: &mut Entry,
        theirs: &Key,
        stable: &[Tag],
        readers: Readers,
        now_ms: u64,
    ) -> (MergeOutcome, u64) {
        let (me, tombstones) = (self.me(), self.tombstones());
        if self.history.chunks_lists()
            && stable.is_empty()
            && let Some(whole) = entry.merge_list(theirs, me, tombstones, now_ms)
        {
            return (MergeOutcome { whole, ..MergeOutcome::USUAL }, 0);
        }
        let meets_patches = entry.is_sent_in_patches() && self.history.has_upgraded_peers();
        let mut key = entry.take_key(me);
        entry.recall_for_merge(&mut key, theirs);
        let is_new = key.generations().is_empty();
        let (expired, unused_deadlines) = (key.expired(now_ms), key.unused_deadlines());
        key.drop_generations(|generation| {
            is_stable(stable, generation)
                && theirs.generations().iter().any(|l| is_recreated(l, generation))
        });
        let mut ended = theirs.expired(now_ms);
        ended.retain(|id| key.has_any_present(&[*id], now_ms));
        let lacks_string = key.lacks_omitted_string(theirs, now_ms);
        let is_contradicted = key.has_bits_contradicted_by(theirs);
        let served = (readers == Readers::OfQuorum).then(|| key.served_value(theirs, now_ms));
        let whole = key.merge(theirs, tombstones);
        let has_overruled =
            served.flatten().is_some_and(|it| key.overrule_late_writes(&self.write(now_ms), &it));
        let has_ended =
            is_contradicted || ended.iter().any(|id| !key.has_any_present(&[*id], now_ms));
        let needs_forwarding = self.has_peers()
            && (key.remove_repeated_entries(theirs, tombstones) || key.needs_forwarding())
            || has_overruled
            || meets_patches;
        if readers == Readers::None {
            key.clear_arrival_order();
        }
        key.purge_expired(now_ms, tombstones);
        if !self.history.keeps_invisible_entries() {
            key.collect_all(now_ms);
        }
        let conflict = key.has_type_conflict(now_ms);
        let revived = (!expired.is_empty() && key.has_any_present(&expired, now_ms))
            || key.uses_any(&unused_deadlines, now_ms);
        let fingerprint =
            if self.history.keeps_digests() { key.fingerprint(&entry.name, now_ms) } else { 0 };
        entry.set_key(key, me, now_ms);
        if is_new && self.history.chunks_lists() {
            entry.state.in_place().into_iter().for_each(State::compact_list);
        }
        entry.state.shrink_emptied();
        let merged = MergeOutcome { whole, conflict, revived, has_ended, ..MergeOutcome::USUAL };
        (MergeOutcome { needs_forwarding, lacks_string, ..merged }, fingerprint)
    }

    /// Marks a key for the next drain, because a merge has changed it in a way that peers cannot
    /// reproduce.
    pub(super) fn mark_merged(&self, shard: &mut Shard, key: KeyRef<'_>) {
        if let Some((entry, dirty)) = shard.find_to_change(key.hash, key.name) {
            entry.flags.lower(PARTLY_DIRTY);
            self.mark(self.lock_of(key), dirty, key.hash, entry);
        }
    }
}

impl Entry {
    /// Whether the entry has a compact form whose deadline is among the causally `stable` ones.
    #[inline]
    pub(super) fn is_stable(&self, stable: &[Tag], me: Replica) -> bool {
        !stable.is_empty() && self.deadline(me).is_among(stable)
    }
}

/// Whether the generation is causally stable: all members know that it has expired.
pub(crate) fn is_stable(stable: &[Tag], generation: &Generation) -> bool {
    generation.deadline().is_among(stable)
}

/// Whether `theirs` has the id of a generation that has `expired` here, but another deadline.
/// Either the peer has dropped the generation and created it again, or it extended the deadline in
/// time by its own clock. In both cases the peer has the whole generation.
fn is_recreated(theirs: &Generation, expired: &Generation) -> bool {
    theirs.id() == expired.id() && theirs.deadline().tag() != expired.deadline().tag()
}
