//! Merges the states of other replicas.

use crate::forms::{DIRTY, EXPIRED, Entry, MergeContext, PARTLY_DIRTY, STALE, State};
use crate::key::{KeyRef, may_have_tokens};
use crate::locks::sync::RwLockWriteGuard;
use crate::scope::Mode;
use crate::table::{EntrySummary, Keyspace, Shard};
use headcount_base::{Replica, Stamp, Tag};
use headcount_crdt::{
    Adoption, Compact, Counter, DeadlineRegister, DecodedState, Incarnation, Key, ListElement,
    MembersDelta, Merged, Packed, Tombstones,
};

/// The result of a merge.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MergeOutcome {
    /// False if the delta had a causal gap, so that the whole key has to be pulled.
    pub whole: bool,
    /// Whether the key has live values of two types.
    pub conflict: bool,
    /// Whether the live state may have changed. It is false if the state had nothing new.
    pub has_changed: bool,
    /// Whether the digests now have something that they left out before: expired data whose
    /// deadline was replaced, or the deadline of a key that had no value.
    pub revived: bool,
    /// Whether an incarnation that was live here has got a deadline in the past, or bits may have
    /// got a write or reset that other nodes cannot apply.
    pub has_ended: bool,
    /// Whether the merge has changed a collection in a way that peers cannot reproduce.
    pub(crate) needs_forwarding: bool,
    /// Whether the state renews a string that this node lacks.
    pub lacks_string: bool,
}

impl MergeOutcome {
    /// The outcome of a merge without gaps, conflicts or other effects.
    const USUAL: MergeOutcome = MergeOutcome {
        whole: true,
        conflict: false,
        has_changed: false,
        revived: false,
        has_ended: false,
        needs_forwarding: false,
        lacks_string: false,
    };
}

/// Whether clients may have read a key on this node before a merge.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Readers {
    /// Clients may have read the key, so a stream records the entries that arrive after ones with
    /// higher ids.
    Possible,
    /// As `Possible`, and this node serves the key under `primary-quorum`. So no write that is new
    /// here was acknowledged.
    OfQuorum,
    /// The key is being copied from another group. A delta can overtake the rest of the key then,
    /// which must not change the order in which a stream is read.
    None,
}

/// Blocks multi-key commands until it is dropped.
pub struct MultiKeyBlocked<'k> {
    _no_command: RwLockWriteGuard<'k, ()>,
}

impl Keyspace {
    /// Blocks multi-key commands and transactions until the result is dropped, so that they see the
    /// states merged meanwhile atomically. Commands on one key do not wait. The caller must block
    /// scripts and hold no key.
    pub fn merge_together(&self) -> MultiKeyBlocked<'_> {
        MultiKeyBlocked { _no_command: self.locks.block_multi_key() }
    }

    /// Merges another replica's state of a key, or a delta of it. The state does not enter this
    /// node's batch log, because the replica that wrote it sends it to all peers.
    pub fn merge_delta(&self, db: u16, name: &[u8], theirs: &Key, now_ms: u64) -> MergeOutcome {
        self.clock.observe(theirs.max_stamp());
        self.merge_key(KeyRef::new(db, name), theirs, Readers::Possible, now_ms)
    }

    /// Merges like [`Keyspace::merge_delta`], in place if the state has a common shape. The caller
    /// must have passed the state's latest stamp to [`Keyspace::observe`].
    pub fn merge_state(
        &self,
        key: KeyRef<'_>,
        theirs: &DecodedState<'_>,
        readers: Readers,
        now_ms: u64,
    ) -> MergeOutcome {
        if self.is_flushing() {
            // Opening the key deletes what preceded the flush.
            self.open_while_blocked(&[key], Mode::Exclusive, now_ms);
        }
        let is_served = readers == Readers::Possible && self.quorum_keys.contains(key.name);
        let readers = if is_served { Readers::OfQuorum } else { readers };
        let in_place = || {
            let mut shard = self.shard(self.lock_of(key)).write();
            let merged = self.merge_in_place(&mut shard, key, theirs, now_ms);
            if self.repeats.has_keys() && merged.is_some() {
                self.cancel_merged_in_place(&mut shard, key, theirs, now_ms);
            }
            merged
        };
        let after_purge = || {
            self.has_expired_members(key, now_ms).then(|| self.purge_in_steps(key, now_ms))?;
            in_place()
        };
        let merged = (readers == Readers::Possible).then(|| in_place().or_else(after_purge));
        merged.flatten().unwrap_or_else(|| self.merge_key(key, &theirs.to_key(), readers, now_ms))
    }

    /// Merges a state into a compact form, in a shard that the caller has locked. Returns `None`,
    /// and changes nothing, if that needs the whole key.
    pub(super) fn merge_in_place(
        &self,
        shard: &mut Shard,
        key: KeyRef<'_>,
        theirs: &DecodedState<'_>,
        now_ms: u64,
    ) -> Option<MergeOutcome> {
        if self.needs_whole_key(shard, key, theirs) {
            return None;
        }
        let (position, mut new) = (shard.position(key.hash, key.name), None);
        let (entry, before) = match position {
            Some(position) => {
                if self.raise_count(shard, position, key, theirs, now_ms).is_some() {
                    return Some(MergeOutcome { has_changed: true, ..MergeOutcome::USUAL });
                }
                let entry = shard.at_mut(position)?;
                let before = EntrySummary::of(entry);
                if before.next_sweep_ms <= now_ms || entry.flags.has(EXPIRED) {
                    return None;
                }
                (entry, before)
            }
            None => (new.insert(Entry::new(key.name, State::NOTHING)), EntrySummary::NOTHING),
        };
        let (me, tombstones, has_peers) = (self.me(), self.tombstones(), self.has_peers());
        let context =
            MergeContext { me, now_ms, tombstones, has_peers, is_new: position.is_none() };
        let unused_deadline = if before.visible { Stamp::NEVER } else { entry.deadline_stamp() };
        let Merged { is_contiguous, has_changed, needs_forwarding } =
            self.merge_and_note(entry, &key, theirs, &context)?;
        self.account(key.db, entry, &before, now_ms);
        if has_changed {
            self.note_merged_write(entry, &before, now_ms);
        }
        let after = EntrySummary::of(entry);
        let revived = unused_deadline != Stamp::NEVER
            && after.visible
            && entry.deadline_stamp() == unused_deadline;
        let position = position.unwrap_or(shard.len());
        new.into_iter().for_each(|entry| shard.insert(key.hash, entry));
        shard.note_change(key, before, after, now_ms, &self.sweep);
        self.note_fingerprint(key.db, shard, position, now_ms);
        if has_changed {
            self.notify_change(shard, key, 0);
        }
        if needs_forwarding {
            self.mark_merged(shard, key);
        }
        Some(MergeOutcome { whole: is_contiguous, has_changed, revived, ..MergeOutcome::USUAL })
    }

    /// Whether a state cannot be merged in place, whichever form its entry has.
    #[inline]
    fn needs_whole_key(&self, shard: &Shard, key: KeyRef<'_>, theirs: &DecodedState<'_>) -> bool {
        let needs_more = match theirs {
            DecodedState::Members(.., MembersDelta::List(_)) => self.history.chunks_lists(),
            DecodedState::Members(.., delta) => {
                may_have_tokens(key.db, key.name) || delta.has_tokens()
            }
            DecodedState::Key(_) | DecodedState::Plain(_) | DecodedState::Count(_) => false,
        };
        let stable = &shard.stable_deadlines;
        let is_stable = !stable.is_empty()
            && shard
                .find(key.hash, key.name)
                .is_some_and(|it| stable.contains(key.hash, it.deadline(self.me()).tag()));
        needs_more || is_stable || !self.history.keeps_invisible_entries()
    }

    /// Merges as [`Entry::raise_count`] does, after which the entry needs no accounting.
    #[inline]
    fn raise_count(
        &self,
        shard: &mut Shard,
        position: usize,
        key: KeyRef<'_>,
        theirs: &DecodedState<'_>,
        now_ms: u64,
    ) -> Option<()> {
        let entry = shard.at_mut(position)?;
        entry.raise_count(theirs, self.me(), now_ms)?;
        entry.usage.note(self.access_clock.time(now_ms));
        self.note_fingerprint(key.db, shard, position, now_ms);
        self.notify_change(shard, key, 0);
        Some(())
    }

    /// Counts a merged write as an access, as a replica of Redis does. Otherwise the keys that
    /// clients write on other nodes would be evicted first.
    #[inline]
    fn note_merged_write(&self, entry: &Entry, before: &EntrySummary, now_ms: u64) {
        let time = self.access_clock.time(now_ms);
        if before.visible { entry.usage.note(time) } else { entry.usage.begin(time) }
    }

    /// Merges a state into a compact form, and tells the recorder which members have changed.
    #[inline]
    fn merge_and_note(
        &self,
        entry: &mut Entry,
        key: &KeyRef<'_>,
        theirs: &DecodedState<'_>,
        context: &MergeContext,
    ) -> Option<Merged> {
        if let DecodedState::Members(.., delta) = theirs
            && let Some(noted) = self.recording.noted(key)
        {
            let before =
                noted.before_merge(entry, |visit| delta.for_each_name(visit), context.now_ms);
            let merged = entry.merge_in_place(theirs, context)?;
            if merged.has_changed {
                before.note_changes(entry, context.now_ms);
            }
            return Some(merged);
        }
        entry.merge_in_place(theirs, context)
    }

    /// Merges a state as a whole key, which is possible for every state and every form.
    fn merge_key(
        &self,
        key: KeyRef<'_>,
        theirs: &Key,
        readers: Readers,
        now_ms: u64,
    ) -> MergeOutcome {
        self.purge_in_steps(key, now_ms);
        let mut shard = self.shard(self.lock_of(key)).write();
        self.delete_outlived(&mut shard, key, theirs, now_ms);
        self.amend_recreated(&mut shard, key, theirs, now_ms);
        self.overrule_stale_updates(&mut shard, key, theirs, now_ms);
        let merged = self.merge_locked(&mut shard, key, theirs, readers, now_ms);
        self.adopt_deadlines(&mut shard, key, Adoption::Cautious, now_ms);
        if self.repeats.has_keys() {
            self.cancel_merged(&mut shard, key, theirs, now_ms);
        }
        // A deadline alone has revived a value here that peers may have dropped. Unless they get
        // the value, they take the deadline for that of a deleted key, and reset it on all nodes.
        // They pull a string that a renewal has only left out.
        let has_value =
            || shard.find(key.hash, key.name).is_some_and(|it| it.kind(now_ms).is_some());
        let is_bare = || {
            let has_string =
                |it: &Incarnation| it.omitted_string().is_some() && it.deadline().at_ms().is_some();
            theirs.kind(now_ms).is_none() && !theirs.incarnations().iter().any(has_string)
        };
        if merged.revived && self.has_peers() && is_bare() && has_value() {
            self.mark_merged(&mut shard, key);
        }
        merged
    }

    /// Marks a key for the next drain, because a merge has changed it in a way that peers cannot
    /// reproduce.
    fn mark_merged(&self, shard: &mut Shard, key: KeyRef<'_>) {
        if let Some((entry, dirty)) = shard.find_to_change(key.hash, key.name) {
            entry.flags.lower(PARTLY_DIRTY);
            self.mark(self.lock_of(key), dirty, key.hash, entry);
        }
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
        self.note_merged_repeats(key, theirs);
        if shard.find(key.hash, name).is_none() {
            shard.insert(key.hash, self.new_entry(name, State::whole(Key::default())));
        }
        let stable = shard.stable_deadlines_of(key.hash, self.me());
        let Some(position) = shard.position(key.hash, name) else { return MergeOutcome::USUAL };
        // The merge has changed the key if it changes the fingerprint of the current state.
        let is_behind = shard.at(position).is_some_and(|entry| entry.flags.has(DIRTY | STALE));
        if is_behind && self.history.keeps_digests() {
            self.refresh_fingerprint(db, shard, position, now_ms);
        }
        let fingerprint = shard.fingerprints.get(position);
        let Some(entry) = shard.at_mut(position) else { return MergeOutcome::USUAL };
        let before = EntrySummary::of(entry);
        let noted = self.recording.noted(&key);
        let members = noted
            .map(|it| it.before_merge(entry, |visit| theirs.for_each_member_name(visit), now_ms));
        let (mut merged, after_merge) = self.merge_entry(entry, theirs, &stable, readers, now_ms);
        match noted.zip(members) {
            Some((noted, _)) if merged.revived || merged.has_ended => noted.note_whole(),
            Some((_, members)) if after_merge != fingerprint => members.note_changes(entry, now_ms),
            _ => {}
        }
        self.account(db, entry, &before, now_ms);
        let (after, gone) = (EntrySummary::of(entry), self.is_gone(entry, now_ms));
        if after_merge != fingerprint {
            self.note_merged_write(entry, &before, now_ms);
        }
        if self.history.keeps_digests() {
            self.put_fingerprint(db, shard, position, after_merge);
        }
        merged.has_changed = shard.fingerprints.get(position) != fingerprint;
        shard.note_change(key, before, after, now_ms, &self.sweep);
        shard.retain_stable_deadlines(key, self.me(), now_ms);
        if merged.has_changed {
            merged.has_ended |= theirs.has_late_resets();
            self.notify_change(shard, key, 0);
        }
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
        let mut key = entry.take_key(me);
        entry.recall_for_merge(&mut key, theirs);
        let is_new = key.incarnations().is_empty();
        let (expired, unused_deadlines) = (key.expired(now_ms), key.unused_deadlines());
        key.drop_incarnations(|incarnation| {
            is_stable(stable, incarnation)
                && theirs.incarnations().iter().any(|l| is_recreated(l, incarnation))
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
            || has_overruled;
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
}

impl Entry {
    /// Whether the entry has a compact form whose deadline is among the causally `stable` ones.
    #[inline]
    pub(super) fn is_stable(&self, stable: &[Tag], me: Replica) -> bool {
        !stable.is_empty() && self.deadline(me).is_among(stable)
    }

    /// Merges new elements into a long list without unpacking it. Returns false if they have a
    /// causal gap, and `None` if the delta needs a general merge.
    fn merge_list(
        &mut self,
        theirs: &Key,
        me: Replica,
        tombstones: Tombstones,
        now_ms: u64,
    ) -> Option<bool> {
        let (theirs, ends) =
            (theirs.only_incarnation().filter(|it| it.id() == self.id())?, self.deadline(me));
        let has_new_deadline = ![DeadlineRegister::default(), ends].contains(theirs.deadline());
        if has_new_deadline || self.is_past(now_ms) || *theirs.counter() != Counter::default() {
            return None;
        }
        let elements = theirs.collections().only().and(theirs.members::<ListElement>())?;
        if let State::List(Compact::Packed(list)) = &*self.state
            && list.len() + elements.len() > Packed::<ListElement>::MAX_LEN
        {
            self.state.in_place()?.lengthen_list();
        }
        let State::LongList(list) = self.state.in_place()? else { return None };
        list.merge_additions(elements, tombstones)
    }
}

/// Whether the incarnation is causally stable: all members know that it has expired.
pub(crate) fn is_stable(stable: &[Tag], incarnation: &Incarnation) -> bool {
    incarnation.deadline().is_among(stable)
}

/// Whether `theirs` has the id of an incarnation that has `expired` here, but another deadline.
/// Either the peer has dropped the incarnation and created it again, or it extended the deadline in
/// time by its own clock. In both cases the peer has the whole incarnation.
fn is_recreated(theirs: &Incarnation, expired: &Incarnation) -> bool {
    theirs.id() == expired.id() && theirs.deadline().tag() != expired.deadline().tag()
}
