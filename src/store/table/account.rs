//! Bookkeeping of every change to an entry: its write stamp, its visibility, and its tombstones.

use super::change::{Cause, Change};
use super::keyspace::Keyspace;
use super::listed_keys::ListedKey;
use super::shard::{EntrySummary, Shard};
use crate::forms::{DIRTY, EXPIRED, Entry, HAS_TOMBSTONES, NEVER_EXPIRES, VISIBLE};
use crate::key::{FUNCTIONS, KeyRef, may_have_tokens};
use headcount_base::hash::hash_name;
use headcount_base::{Replica, Tag};
use headcount_crdt::Write;
use std::sync::atomic::Ordering;

impl Keyspace {
    /// Creates a write of this node with a new stamp.
    pub(crate) fn write(&self, now_ms: u64) -> Write {
        let tag = Tag::new(self.clock.stamp(now_ms), self.me());
        Write {
            now_ms,
            tag,
            tombstones: self.tombstones(),
            stamps_deadlines: self.stamps_deadlines(),
        }
    }

    /// Whether the node has peers, so that the deadlines of members need stamps and offers.
    #[inline(always)]
    pub fn stamps_deadlines(&self) -> bool {
        self.stamps_deadlines.load(Ordering::Relaxed)
    }

    /// Sets what [`Keyspace::stamps_deadlines`] returns.
    pub fn set_stamps_deadlines(&self, has_peers: bool) {
        // Every write reads this cache line, and every tick calls this function.
        if self.stamps_deadlines() != has_peers {
            self.stamps_deadlines.store(has_peers, Ordering::Relaxed);
        }
    }

    /// Whether a flush has yet to delete some of its keys.
    #[inline(always)]
    pub fn is_flushing(&self) -> bool {
        self.unflushed.has_any()
    }

    /// Whether the entry can be removed, because it is invisible and no tombstones are retained.
    pub(crate) fn is_gone(&self, entry: &Entry, now_ms: u64) -> bool {
        !self.history.keeps_invisible_entries() && entry.kind(now_ms).is_none()
    }

    /// Updates the flags of an entry after a change, and queues new tombstones for garbage
    /// collection. `before` is the entry's summary from before the change.
    pub(super) fn account(&self, db: u16, entry: &mut Entry, before: &EntrySummary, now_ms: u64) {
        let had_tombstones = before.tombstones != 0 && self.history.keeps_invisible_entries();
        if !self.update_flags(db, entry, now_ms) && !had_tombstones {
            return;
        }
        let (tombstones, has_member_tombstones) =
            (entry.tombstones_noted(), entry.has_member_tombstones());
        let is_changed = tombstones != before.tombstones;
        let is_first = is_changed && entry.noted() == 0;
        let is_simple =
            || !entry.flags.has(VISIBLE) && entry.is_compact() && !entry.has_superseded();
        if is_first && before.tombstones == 0 && !has_member_tombstones && is_simple() {
            // Most keys are never written again, and need no room for GC cycles. The collector
            // sees by a hash whether their tombstones are still the same.
            self.queue(db, entry, now_ms);
        } else if is_first || is_changed && tombstones != 0 || has_member_tombstones {
            self.note_tombstones(db, entry, is_changed && tombstones != 0, now_ms);
        }
    }

    /// Updates the flags of an entry after a change. Returns whether it has tombstones.
    #[inline]
    pub(crate) fn update_flags(&self, db: u16, entry: &mut Entry, now_ms: u64) -> bool {
        if may_have_tokens(db, &entry.name) {
            self.tokens().note_change(entry, now_ms);
        }
        if !self.history.keeps_invisible_entries() {
            // An entry that has become invisible is removed (`is_gone`), so only visible ones stay.
            entry.flags.put(VISIBLE, true);
            return false;
        }
        let (visible, past) = (entry.kind(now_ms).is_some(), entry.is_past(now_ms));
        // A key that had expired returns for a command that has read the clock a little earlier.
        if entry.flags.has(EXPIRED)
            && entry.has_members(now_ms)
            && let Some(noted) = self.recording.noted(&KeyRef::new(db, &entry.name))
        {
            noted.note_whole();
        }
        entry.flags.put(VISIBLE, visible);
        entry.flags.put(EXPIRED, past);
        entry.mark_tombstones(now_ms);
        let has_tombstones = entry.tombstones_noted() != 0
            || entry.has_member_tombstones()
            || entry.has_superseded();
        entry.flags.put(HAS_TOMBSTONES, has_tombstones);
        has_tombstones
    }

    /// Sets aside the superseded generations of the entry at a position in its shard, unless the
    /// next drain may need them.
    pub(crate) fn set_aside_superseded(&self, db: u16, shard: &mut Shard, position: usize) {
        let Some(entry) = shard.at_mut(position) else { return };
        let Some(expired_ms) = entry.last_accounted_expiry_ms() else { return };
        let (name, before) = (entry.name.clone(), EntrySummary::of(entry));
        entry.set_aside(self.me(), expired_ms);
        let change = Change::unseen(Cause::Upkeep, before);
        self.conclude(shard, (KeyRef::new(db, &name), position), change, expired_ms);
    }

    /// Queues the key for garbage collection after the current GC cycle. `is_new` means that it has
    /// a new tombstone, other than that of a member.
    pub(crate) fn note_tombstones(&self, db: u16, entry: &mut Entry, is_new: bool, now_ms: u64) {
        let gc_cycle = self.gc_cycle();
        if is_new || entry.noted() == 0 && entry.tombstones_noted() != 0 {
            entry.set_renewed(gc_cycle.0);
        }
        if entry.noted() == gc_cycle.0 {
            self.gc.note_time(now_ms);
        } else {
            entry.set_noted(gc_cycle.0);
            self.queue(db, entry, now_ms);
        }
    }

    fn queue(&self, db: u16, entry: &Entry, now_ms: u64) {
        self.gc.note_time(now_ms);
        let key = ListedKey::new(db, hash_name(&entry.name));
        self.gc.note_key(key);
    }

    /// Reports a visible change of a key to its watchers and the observer. `by` is the client that
    /// made it, or 0.
    #[inline]
    pub(crate) fn notify_change(&self, shard: &Shard, key: KeyRef<'_>, by: u64) {
        shard.notify_watchers(key.hash);
        self.observed.changed(key, by);
        if key.db == FUNCTIONS {
            self.note_functions();
        }
    }
}

impl Entry {
    /// The latest deadline that had passed at the last [`Keyspace::account`]. Returns `None` unless
    /// the entry is drained and has several generations.
    fn last_accounted_expiry_ms(&self) -> Option<u64> {
        let whole =
            self.state.as_whole().filter(|it| it.tombstones != 0 && !self.flags.has(DIRTY))?;
        let generations = Some(whole.key.generations()).filter(|all| all.len() > 1)?;
        let deadlines = generations.iter().filter_map(|it| it.deadline().at_ms());
        deadlines.filter(|at_ms| *at_ms < whole.first_expiry_ms).max()
    }

    /// A digest of the entry's tombstones and expired state, as of the last [`Keyspace::account`];
    /// 0 if it has none. Tombstones of members are left out, because they carry their own GC
    /// cycles.
    pub(crate) fn tombstones_noted(&self) -> u64 {
        let is_past = self.flags.has(EXPIRED) && self.is_compact();
        let past = if is_past { self.deadline_stamp().0 << 1 | 1 } else { 0 };
        // Resetting the deadline of a deleted key is one more change that peers have to confirm.
        let has_unused_deadline = !self.flags.has(VISIBLE) && self.expires_at_ms() != NEVER_EXPIRES;
        match self.state.tombstones() ^ past {
            0 => 0,
            hash => (hash ^ self.writers_hash()).wrapping_add(has_unused_deadline.into()).max(1),
        }
    }

    /// A hash of the writers of a compact form. The form's own digest covers only stamps, and two
    /// nodes may write with the same stamp.
    fn writers_hash(&self) -> u64 {
        let bits = |writer: Replica| u64::from(writer.epoch) << 32 | u64::from(writer.node);
        match self.is_compact() {
            true => {
                let (writer, of_deadline) =
                    (self.writer(Replica::NOBODY), self.deadline_writer(Replica::NOBODY));
                bits(writer) ^ bits(of_deadline).rotate_left(17)
            }
            false => 0,
        }
    }

    pub(crate) fn has_member_tombstones(&self) -> bool {
        match self.key() {
            Some(key) => key.has_member_tombstones(),
            None => self.state.members().is_some_and(|members| members.has_member_tombstones()),
        }
    }
}
