//! Removing keys together with everything that is known of them, if no peer needs a tombstone
//! ([`removals`](crate::table::removals)).

use super::keys::{Afterwards, Keys};
use crate::forms::Entry;
use crate::key::KeyRef;
use crate::table::{Garbage, Removal};
use headcount_base::Name;
use headcount_crdt::{Compact, MemberRemoval, Tombstones, Value};
use smallvec::SmallVec;

/// What a log has to record because a small collection has lost members without tombstones.
#[derive(Debug, Default)]
pub struct LoggedRemovals {
    /// Whether the log can record it.
    pub is_allowed: bool,
    /// Members that were removed.
    pub members: SmallVec<[Name; 1]>,
    /// Whether the key counts as removed, and its next delta is the whole key.
    pub is_restated: bool,
}

impl LoggedRemovals {
    /// Removes a member; returns whether it existed.
    pub fn remove<V: Value>(
        &mut self,
        members: &mut Compact<V>,
        name: &[u8],
        tombstones: Tombstones,
    ) -> bool {
        if !self.is_allowed {
            return members.remove(name, tombstones);
        }
        self.note(members.remove_logged(name, tombstones), name)
    }

    /// Notes the result of removing a member; returns whether it existed.
    pub fn note(&mut self, removal: MemberRemoval, name: &[u8]) -> bool {
        match removal {
            MemberRemoval::Absent | MemberRemoval::Done => {}
            MemberRemoval::Logged => self.members.push(Name::from_slice(name)),
            MemberRemoval::Restated => self.is_restated = true,
        }
        removal != MemberRemoval::Absent
    }
}

impl<'k> Keys<'k> {
    /// Whether keys can be removed together with everything that is known of them.
    pub(crate) fn needs_no_tombstones(&self) -> bool {
        self.keyspace.history.deletes_without_tombstones(self.now_ms)
    }

    /// Takes out an entry, and notes its name for the log if there is one.
    pub(crate) fn take_entry(&mut self, key: KeyRef<'_>) -> Option<Entry> {
        let (keyspace, lock) = (self.keyspace, self.keyspace.lock_of(key));
        let shard = self.shard_by_lock(lock);
        let entry = shard.remove(key.hash, key.name)?;
        if keyspace.history.tracks_changes() {
            keyspace.note_removal(lock, shard, Removal { key: entry.name.clone(), member: None });
        }
        Some(entry)
    }

    /// Notes that data of a shard was deleted without tombstones. Backups that may still hold it
    /// are refused from now on, as after the collection of tombstones.
    fn note_deletion(&mut self, lock: u32) {
        let (keyspace, gc_epoch) = (self.keyspace, self.keyspace.gc_epoch());
        let shard = self.shard_by_lock(lock);
        shard.collected = shard.collected.max(gc_epoch);
        keyspace.removals.note_deletion(gc_epoch);
        if self.groups_writes() {
            // One drain has to take the removal and the other writes of the command.
            keyspace.grouped.lock().push((lock, 0));
        }
    }

    /// Has the log record that a key has lost a member, or else the removal of the key, whose whole
    /// state follows.
    fn log_removal(&mut self, key: KeyRef<'_>, member: Option<Name>) {
        let (keyspace, lock) = (self.keyspace, self.keyspace.lock_of(key));
        let removal = Removal { key: Name::from_slice(key.name), member };
        keyspace.note_removal(lock, self.shard_by_lock(lock), removal);
        self.note_deletion(lock);
    }

    /// Takes out an entry that is deleted or gets another name.
    pub(crate) fn take_deleted(&mut self, key: KeyRef<'_>) -> Option<Entry> {
        let entry = self.take_entry(key)?;
        if self.keyspace.history.tracks_changes() {
            self.note_deletion(self.keyspace.lock_of(key));
        }
        Some(entry)
    }

    /// Deletes a key without a tombstone. Returns whether users saw it.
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

    /// Deletes a key that gets another value. Returns whether users saw it. The command promises
    /// nothing about the memory of the old value, so a large one is freed on the background thread.
    pub(crate) fn vacate(&mut self, key: KeyRef<'_>) -> bool {
        let was_visible = self.delete_before(key, Afterwards::IsWritten);
        if self.has_garbage() {
            self.free_later();
        }
        was_visible
    }

    /// Removes what is left of a key that users do not see any more, unless tombstones are needed.
    #[cold]
    pub(crate) fn drop_remains(&mut self, key: KeyRef<'_>) {
        if self.needs_no_tombstones() {
            drop(self.take_deleted(key));
        }
    }

    pub(crate) fn new_removals(&self) -> LoggedRemovals {
        let is_allowed = self.keyspace.history.logs_deletions_by_name(self.now_ms);
        LoggedRemovals { is_allowed, ..LoggedRemovals::default() }
    }

    /// Runs `edit`, which may remove members of a key without tombstones if that can be logged.
    pub(crate) fn log_removals<R>(
        &mut self,
        key: KeyRef<'_>,
        edit: impl FnOnce(&mut Self, &mut LoggedRemovals) -> R,
    ) -> R {
        let mut removals = self.new_removals();
        let result = edit(self, &mut removals);
        let LoggedRemovals { members, is_restated, .. } = removals;
        // A key that was left empty is removed and noted already.
        if (is_restated || !members.is_empty())
            && self.shard_mut(key).find(key.hash, key.name).is_some()
        {
            members.into_iter().for_each(|member| self.log_removal(key, Some(member)));
            if is_restated {
                self.log_removal(key, None);
            }
        }
        result
    }

    /// Moves a visible key to another name, in place of the key of that name. Returns false if
    /// there is no such key.
    pub(crate) fn relocate(&mut self, from: KeyRef<'_>, to: KeyRef<'_>) -> bool {
        self.purge_expired(from);
        if self.exists(from) != Ok(true) {
            return false;
        }
        let Some(entry) = self.take_deleted(from) else { return false };
        self.notify_watchers(from);
        self.settle(to, entry);
        true
    }

    /// Inserts an entry that was taken from another name, in place of the key of this name.
    pub(crate) fn settle(&mut self, to: KeyRef<'_>, mut entry: Entry) {
        self.vacate(to);
        if self.keyspace.history.tracks_changes() {
            // Even if there was no entry, the log may have a later tombstone of that name.
            self.log_removal(to, None);
        }
        entry.rename(to.name, self.keyspace.tombstones());
        self.insert(to, entry);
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
