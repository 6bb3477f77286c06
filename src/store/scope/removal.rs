//! Deletes keys, and removes keys and members without tombstones where no other node needs them.
//! `table/removals.rs` explains how the log records that.

use super::author::Notice;
use super::keys::Keys;
use super::written::Written;
use crate::forms::Entry;
use crate::key::KeyRef;
use crate::table::{Garbage, Removal};
use headcount_base::Name;
use headcount_crdt::{Compact, Deadline, Kind, MemberRemoval, Tombstones, Value};
use smallvec::SmallVec;

/// The number of removals of one edit from which members leave tombstones. A drain takes those in
/// short steps, and the names of removed members all at once.
const LOGGED_MAX: usize = 64;

/// The members that an edit has removed without tombstones, which the log has to record by name.
#[derive(Debug, Default)]
pub(crate) struct LoggedRemovals {
    /// Whether the history policy allows removals without tombstones that the log records by name.
    pub(crate) is_allowed: bool,
    /// Members that were removed.
    pub(crate) members: SmallVec<Name, 1>,
    /// Whether the log has to record the removal of the whole key, followed by its complete new
    /// state.
    pub(crate) is_rewritten: bool,
}

impl LoggedRemovals {
    /// Removes a member; returns whether it existed.
    pub(crate) fn remove<V: Value>(
        &mut self,
        members: &mut Compact<V>,
        name: &[u8],
        tombstones: Tombstones,
    ) -> bool {
        if !self.is_allowed || self.members.len() >= LOGGED_MAX && V::KIND != Kind::Stream {
            return members.remove(name, tombstones);
        }
        self.note(members.remove_logged(name, tombstones), name)
    }

    /// Records the result of removing a member; returns whether it existed.
    pub(crate) fn note(&mut self, removal: MemberRemoval, name: &[u8]) -> bool {
        match removal {
            MemberRemoval::Absent | MemberRemoval::Done => {}
            MemberRemoval::Logged => self.members.push(Name::from_slice(name)),
            MemberRemoval::Rewritten => self.is_rewritten = true,
        }
        removal != MemberRemoval::Absent
    }
}

/// Whether a command writes a key again after deleting it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Afterwards {
    StaysDeleted,
    IsWritten,
}

impl<'k> Keys<'k> {
    /// DEL: returns whether the key existed.
    pub fn delete(&mut self, key: KeyRef<'_>) -> bool {
        self.outrank_unseen_strings(key);
        self.delete_before(key, Afterwards::StaysDeleted)
    }

    fn delete_before(&mut self, key: KeyRef<'_>, afterwards: Afterwards) -> bool {
        self.before_deletion(key);
        if self.needs_no_tombstones() {
            return self.remove(key);
        }
        let me = self.keyspace.me();
        let visible = self.change_part(key, Written::Deletion, Notice::ALL, |entry, write| {
            let visible = entry.kind(write.now_ms).is_some();
            entry.delete(me, write);
            if afterwards == Afterwards::StaysDeleted {
                entry.state.shrink_emptied();
            }
            visible
        });
        visible.unwrap_or(false)
    }

    /// Precedes a deletion. If this node is a primary with a quorum, no majority has acknowledged a
    /// SET that it has not seen. That SET must not undo a logout, so the string gets a later tag
    /// first.
    #[inline]
    pub(crate) fn outrank_unseen_strings(&mut self, key: KeyRef<'_>) {
        if self.keyspace.quorum_keys.tenure_of(key.name).is_some_and(|it| it.has_quorum)
            && self.keyspace.has_peers()
            && matches!(self.kind(key), Ok(Some(Kind::String)))
        {
            self.set_string(key, b"", Deadline::Keep);
        }
    }

    /// Whether a deletion may remove the whole entry, because nobody needs a tombstone.
    pub(crate) fn needs_no_tombstones(&self) -> bool {
        self.keyspace.history.deletes_without_tombstones(self.now_ms)
    }

    /// Removes an entry from its shard, and records its name for the log if there is one.
    pub(crate) fn take_entry(&mut self, key: KeyRef<'_>) -> Option<Entry> {
        self.take_unnoted(key).inspect(|entry| self.note_all_members(&key, entry))
    }

    /// As [`Keys::take_entry`], for an entry whose members have all been reported as gone.
    fn take_unnoted(&mut self, key: KeyRef<'_>) -> Option<Entry> {
        let (keyspace, lock) = (self.keyspace, self.keyspace.lock_of(key));
        let shard = self.shard_by_lock(lock);
        let entry = shard.remove(key.hash, key.name)?;
        if keyspace.history.tracks_changes() {
            keyspace.note_removal(lock, shard, Removal { key: entry.name.clone(), member: None });
        }
        Some(entry)
    }

    /// Records that data of a shard was deleted without tombstones. From now on, RESTORE … MERGE
    /// refuses backups that may still hold that data, as it does after garbage collection.
    fn note_deletion(&mut self, lock: u32) {
        let (keyspace, gc_cycle) = (self.keyspace, self.keyspace.gc_cycle());
        let shard = self.shard_by_lock(lock);
        shard.collected = shard.collected.max(gc_cycle);
        keyspace.removals.note_deletion(gc_cycle);
        if self.groups_write(lock, 0) {
            // One drain has to take the removal and the other writes of the command.
            keyspace.grouped.lock().push((lock, 0));
        }
    }

    /// Records the removal of a member for the log. Without a member, records the removal of the
    /// key, whose complete new state the next drain reports.
    fn log_removal(&mut self, key: KeyRef<'_>, member: Option<Name>) {
        let (keyspace, lock) = (self.keyspace, self.keyspace.lock_of(key));
        let removal = Removal { key: Name::from_slice(key.name), member };
        keyspace.note_removal(lock, self.shard_by_lock(lock), removal);
        self.note_deletion(lock);
    }

    /// Removes the entry of a key that is deleted or renamed, and returns it.
    pub(crate) fn take_deleted(&mut self, key: KeyRef<'_>) -> Option<Entry> {
        let entry = self.take_entry(key)?;
        if self.keyspace.history.tracks_changes() {
            self.note_deletion(self.keyspace.lock_of(key));
        }
        Some(entry)
    }

    /// Deletes a key without a tombstone. Returns whether it was visible.
    pub(crate) fn remove(&mut self, key: KeyRef<'_>) -> bool {
        let (me, now_ms) = (self.keyspace.me(), self.now_ms);
        let Some(entry) = self.take_deleted(key) else { return false };
        let visible = entry.seen(me, now_ms).is_some();
        if visible {
            self.notify_watchers(key);
        }
        if entry.is_large() {
            self.trash.push(Garbage::Entry(entry));
        }
        visible
    }

    /// Deletes a key that is about to get another value. Returns whether it was visible. Such
    /// commands do not promise to free memory at once, so a large value is freed on the background
    /// thread.
    pub(crate) fn vacate(&mut self, key: KeyRef<'_>) -> bool {
        let was_visible = self.delete_before(key, Afterwards::IsWritten);
        if self.has_garbage() {
            self.free_later();
        }
        was_visible
    }

    /// Removes the entry of a key that has become invisible, unless its tombstones are needed.
    #[cold]
    pub(crate) fn drop_remains(&mut self, key: KeyRef<'_>) {
        if self.needs_no_tombstones()
            && self.take_unnoted(key).is_some()
            && self.keyspace.history.tracks_changes()
        {
            self.note_deletion(self.keyspace.lock_of(key));
        }
    }

    pub(crate) fn new_removals(&self) -> LoggedRemovals {
        let is_allowed = self.keyspace.history.logs_deletions_by_name(self.now_ms);
        LoggedRemovals { is_allowed, ..LoggedRemovals::default() }
    }

    /// Runs `edit`, and records for the log the members that it has removed without tombstones.
    pub(crate) fn log_removals<R>(
        &mut self,
        key: KeyRef<'_>,
        edit: impl FnOnce(&mut Self, &mut LoggedRemovals) -> R,
    ) -> R {
        let mut removals = self.new_removals();
        let result = edit(self, &mut removals);
        let LoggedRemovals { members, is_rewritten, .. } = removals;
        // If the edit has emptied the key, the key's own removal is already recorded.
        if (is_rewritten || !members.is_empty())
            && self.shard_mut(key).find(key.hash, key.name).is_some()
        {
            members.into_iter().for_each(|member| self.log_removal(key, Some(member)));
            if is_rewritten {
                self.log_removal(key, None);
            }
        }
        result
    }

    /// Moves the entry of a visible key to the name `to`, replacing any key there. Returns false if
    /// `from` does not exist.
    pub(crate) fn relocate(&mut self, from: KeyRef<'_>, to: KeyRef<'_>, notice: Notice) -> bool {
        self.purge_expired(from);
        if self.exists(from) != Ok(true) {
            return false;
        }
        let Some(entry) = self.take_deleted(from) else { return false };
        self.notify_watchers(from);
        self.settle(to, entry, notice);
        true
    }

    /// Inserts an entry that was removed under another name as the key `to`, replacing any key
    /// there.
    pub(crate) fn settle(&mut self, to: KeyRef<'_>, mut entry: Entry, notice: Notice) {
        self.vacate(to);
        if self.keyspace.history.tracks_changes() {
            // Even if `to` had no entry, the log may hold a tombstone for it that is later than the
            // moved value, and would hide it on replay.
            self.log_removal(to, None);
        }
        entry.rename(to.name, self.keyspace.tombstones());
        self.insert(to, entry, notice);
    }

    /// Removes all keys of a shard at once.
    pub(crate) fn flush_shard(&mut self, lock: u32) {
        let keyspace = self.keyspace;
        let shard = self.shard_by_lock(lock);
        if shard.len() == 0 {
            return;
        }
        let mut flushed = shard.take_all();
        if !keyspace.history.tracks_changes() {
            return self.trash.push(Garbage::Shard(Box::new(flushed)));
        }
        shard.removed = std::mem::take(&mut flushed.removed);
        shard.flushed = std::mem::take(&mut flushed.flushed);
        shard.flushed.push(flushed);
        self.note_deletion(lock);
        keyspace.raise_dirty(lock);
    }
}
