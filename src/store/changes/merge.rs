//! Merges the states of other replicas: in place if they have a common shape, and otherwise by
//! `merge_key`.

use super::merge_hooks::has_tokens;
use crate::forms::{EXPIRED, Entry, MergeContext, State};
use crate::key::{KeyRef, may_have_tokens};
use crate::locks::sync::RwLockWriteGuard;
use crate::scope::Mode;
use crate::table::{Cause, Change, EntrySummary, Keyspace, Shard};
use headcount_base::Stamp;
use headcount_crdt::{DecodedState, Key, MembersDelta, Merged};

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
    /// Whether a generation that was live here has got a deadline in the past, or bits may have
    /// got a write or reset that other nodes cannot apply.
    pub has_ended: bool,
    /// Whether the merge has changed a collection in a way that peers cannot reproduce.
    pub(crate) needs_forwarding: bool,
    /// Whether the state renews a string that this node lacks.
    pub lacks_string: bool,
}

impl MergeOutcome {
    /// The outcome of a merge without gaps, conflicts or other effects.
    pub(super) const USUAL: MergeOutcome = MergeOutcome {
        whole: true,
        conflict: false,
        has_changed: false,
        revived: false,
        has_ended: false,
        needs_forwarding: false,
        lacks_string: false,
    };
    /// The outcome of a delta that has a causal gap, and so has changed nothing.
    pub(super) const GAP: MergeOutcome = MergeOutcome { whole: false, ..MergeOutcome::USUAL };
}

/// Whether clients may have read a key on this node before a merge.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Readers {
    /// Clients may have read the key, so a stream records the entries that arrive after ones with
    /// higher ids.
    Possible,
    /// As `Possible`, and this node serves the key of `primary-prefix` with a quorum. So no write
    /// that is new here was acknowledged.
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
        if let DecodedState::Diff(diff) = theirs {
            return self.merge_diff(key, diff, readers, now_ms);
        }
        if self.is_flushing() {
            // Opening the key deletes what preceded the flush.
            self.open_while_blocked(&[key], Mode::Exclusive, now_ms);
        }
        let is_served = readers == Readers::Possible && self.quorum_keys.is_exclusive(key.name);
        let readers = if is_served { Readers::OfQuorum } else { readers };
        if let DecodedState::Patch(patch) = theirs {
            return self.merge_patch(key, patch, readers, now_ms);
        }
        let in_place = || {
            let mut shard = self.shard(self.lock_of(key)).write();
            let merged = self.merge_in_place(&mut shard, key, theirs, now_ms);
            if merged.is_some() {
                self.after_merge(&mut shard, key, |it| theirs.for_each_member_name(it), now_ms);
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

    /// Merges a state into a compact form, in a shard that the caller has locked. Returns `None`
    /// if that needs the whole key.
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
        if let DecodedState::Cells(cells) = theirs {
            return self.merge_cells(shard, key, cells, now_ms);
        }
        let (position, mut new) = (shard.position(key.hash, key.name), None);
        let entry = match position {
            Some(position) => shard.at_mut(position)?,
            None => new.insert(Entry::new(key.name, State::NOTHING)),
        };
        let (me, cause) = (self.me(), Cause::Merge { fingerprint: None });
        let mut has_changed = false;
        if let Some(position) = position
            && entry.merge_values(theirs, me, now_ms, &mut has_changed).is_some()
        {
            let change = Change { cause, before: None, is_seen: has_changed };
            self.conclude(shard, (key, position), change, now_ms);
            return Some(MergeOutcome { has_changed, ..MergeOutcome::USUAL });
        }
        if let DecodedState::FieldCount(id, deadline, delta) = theirs {
            let theirs = DecodedState::Members(*id, *deadline, delta.to_members());
            return self.merge_in_place(shard, key, &theirs, now_ms);
        }
        let before = position.map_or(EntrySummary::NOTHING, |_| EntrySummary::of(entry));
        let meets_patches =
            matches!(theirs, DecodedState::Plain(it) if !entry.note_rival_string(it.created));
        if before.next_sweep_ms <= now_ms || entry.flags.has(EXPIRED) || meets_patches {
            return None;
        }
        let (tombstones, has_peers) = (self.tombstones(), self.has_peers());
        let context =
            MergeContext { me, now_ms, tombstones, has_peers, is_new: position.is_none() };
        let unused_deadline = if before.visible { Stamp::NEVER } else { entry.deadline_stamp() };
        let hooks = self.begin_merge_in_place(entry, &key, theirs, now_ms);
        let Merged { is_contiguous, has_changed: has_more, needs_forwarding } =
            entry.merge_in_place(theirs, &context)?;
        has_changed |= has_more;
        let merged = MergeOutcome { whole: is_contiguous, has_changed, ..MergeOutcome::USUAL };
        hooks.finish(entry, &merged, now_ms);
        let has_old_deadline =
            unused_deadline != Stamp::NEVER && entry.deadline_stamp() == unused_deadline;
        let position = position.unwrap_or_else(|| shard.len());
        new.into_iter().for_each(|entry| shard.insert(key.hash, entry));
        let change = Change { cause, before: Some(before), is_seen: has_changed };
        let is_visible = self.conclude(shard, (key, position), change, now_ms);
        if needs_forwarding {
            self.mark_merged(shard, key);
        }
        Some(MergeOutcome { revived: has_old_deadline && is_visible, ..merged })
    }

    /// Whether a state cannot be merged in place, whichever form its entry has.
    #[inline]
    pub(super) fn needs_whole_key(
        &self,
        shard: &Shard,
        key: KeyRef<'_>,
        theirs: &DecodedState<'_>,
    ) -> bool {
        let needs_more = match theirs {
            DecodedState::Members(.., MembersDelta::List(_)) => self.history.chunks_lists(),
            DecodedState::Members(.., delta) => has_tokens(key, delta),
            DecodedState::FieldCount(..) => may_have_tokens(key.db, key.name),
            DecodedState::Key(_)
            | DecodedState::Plain(_)
            | DecodedState::Count(_)
            | DecodedState::Deletion(_)
            | DecodedState::Cells(_)
            | DecodedState::Patch(_)
            | DecodedState::Diff(_) => false,
        };
        let stable = &shard.stable_deadlines;
        let is_stable = !stable.is_empty()
            && shard
                .find(key.hash, key.name)
                .is_some_and(|it| stable.contains(key.hash, it.deadline(self.me()).tag()));
        needs_more || is_stable || !self.history.keeps_invisible_entries()
    }
}
