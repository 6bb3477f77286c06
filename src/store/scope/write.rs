//! How a command changes an entry, or inserts one.

use super::author::{Author, Notice};
use super::keys::Keys;
use super::outcome::ChangeOutcome;
use super::write_hooks::WriteHooks;
use super::written::Written;
use crate::forms::{Entry, PARTLY_DIRTY, State};
use crate::key::KeyRef;
use crate::table::{Cause, Change, EntrySummary, Keyspace, Shard};
use headcount_config::EventClasses;
use headcount_crdt::{Deadline, Write};

/// A command's write to an entry whose expired data has been purged.
pub(crate) struct EntryWrite<'a> {
    pub(crate) keyspace: &'a Keyspace,
    pub(crate) key: KeyRef<'a>,
    /// The position of the entry in its shard.
    pub(crate) position: usize,
    pub(crate) author: Author,
    pub(crate) written: Written,
    pub(crate) notice: Notice,
    /// Whether one drain has to take the entry together with others.
    pub(crate) is_grouped: bool,
    pub(crate) now_ms: u64,
}

/// The result of an [`EntryWrite`].
pub(crate) struct Applied<R> {
    pub(crate) result: R,
    /// Whether watchers were told of a change.
    pub(crate) is_seen: bool,
    /// Whether the key has become invisible, and is still in its shard.
    pub(crate) has_remains: bool,
}

impl EntryWrite<'_> {
    /// Marks the entry as dirty, lets `edit` change it, and removes it if nothing remains.
    #[inline]
    pub(crate) fn apply<R: ChangeOutcome>(
        self,
        shard: &mut Shard,
        edit: impl FnOnce(&mut Entry, &Write) -> R,
    ) -> Option<Applied<R>> {
        let EntryWrite { keyspace, key, author, notice, now_ms, .. } = self;
        let entry = self.begin(shard)?;
        self.written.prepare(entry, keyspace, now_ms);
        let before = EntrySummary::of(entry);
        let hooks = WriteHooks::begin(keyspace, &key, entry, (author, notice), now_ms);
        let result = edit(entry, &keyspace.write(now_ms));
        hooks.finish(entry, result.has_changed(), now_ms);
        let is_seen = result.has_changed() && notice.watchers;
        if result.is_of_values() {
            self.end_for_values(shard, is_seen);
            return Some(Applied { result, is_seen, has_remains: false });
        }
        let is_gone = keyspace.is_gone(entry, now_ms);
        let has_remains = self.end(shard, before, is_seen, is_gone);
        Some(Applied { result, is_seen, has_remains })
    }

    /// As [`EntryWrite::apply`], for an edit that changes only values, as [`Change::before`] says.
    /// If it returns `None`, it has changed nothing.
    #[inline]
    pub(crate) fn apply_to_values<R>(
        &self,
        shard: &mut Shard,
        edit: impl FnOnce(&mut Entry, &Write) -> Option<R>,
    ) -> Option<R> {
        let result = edit(self.begin(shard)?, &self.keyspace.write(self.now_ms))?;
        self.end_for_values(shard, self.notice.watchers);
        Some(result)
    }

    #[inline(always)]
    fn end_for_values(&self, shard: &mut Shard, is_seen: bool) {
        let change = Change { cause: self.cause(), before: None, is_seen };
        self.keyspace.conclude(shard, (self.key, self.position), change, self.now_ms);
    }

    fn cause(&self) -> Cause {
        Cause::Command { client: self.author.client, is_access: !self.author.no_touch }
    }

    /// Marks the entry as dirty.
    fn begin<'s>(&self, shard: &'s mut Shard) -> Option<&'s mut Entry> {
        let (keyspace, hash, lock) =
            (self.keyspace, self.key.hash, self.keyspace.lock_of(self.key));
        let (entry, dirty) = shard.at_to_change(self.position)?;
        if keyspace.is_unmarked(entry) {
            if keyspace.history.drains_patches() {
                entry.note_parts();
            }
            keyspace.mark(lock, dirty, hash, entry);
            entry.flags.put(PARTLY_DIRTY, true);
        }
        if self.is_grouped {
            keyspace.group(lock, hash, entry);
        }
        Some(entry)
    }

    /// Returns [`Applied::has_remains`].
    fn end(&self, shard: &mut Shard, before: EntrySummary, is_seen: bool, is_gone: bool) -> bool {
        let EntryWrite { keyspace, key, .. } = *self;
        let change = Change { cause: self.cause(), before: Some(before), is_seen };
        let is_visible = keyspace.conclude(shard, (key, self.position), change, self.now_ms);
        if is_gone {
            shard.remove(key.hash, key.name);
        }
        if is_visible && !before.visible && self.notice.new_key {
            keyspace.observed.event(EventClasses::NEW, "new", key);
        }
        before.visible && !is_visible && !is_gone
    }
}

impl Keys<'_> {
    /// Changes an existing entry, visible or not, after purging its expired data, and removes the
    /// entry if nothing remains. The [`ChangeOutcome`] of `edit` tells whether users see a
    /// difference.
    pub(crate) fn change<R: ChangeOutcome>(
        &mut self,
        key: KeyRef<'_>,
        edit: impl FnOnce(&mut Entry, &Write) -> R,
    ) -> Option<R> {
        self.change_part(key, Written::Anything, Notice::ALL, edit)
    }

    /// As [`Keys::change`]. A compact form of another replica is converted to a whole key first,
    /// unless it can hold what is `written`.
    pub(crate) fn change_part<R: ChangeOutcome>(
        &mut self,
        key: KeyRef<'_>,
        written: Written,
        notice: Notice,
        edit: impl FnOnce(&mut Entry, &Write) -> R,
    ) -> Option<R> {
        let (keyspace, author, now_ms) = (self.keyspace, self.author, self.now_ms);
        let lock = keyspace.lock_of(key);
        let is_grouped = self.groups_write(lock, key.hash);
        let shard = self.shard_by_lock(lock);
        let mut position = shard.position(key.hash, key.name)?;
        if shard.at(position)?.first_expiry_ms() <= now_ms {
            keyspace.purge_expired(shard, key, now_ms);
            position = shard.position(key.hash, key.name)?;
        }
        let write =
            EntryWrite { keyspace, key, position, author, written, notice, is_grouped, now_ms };
        let Applied { result, is_seen, has_remains } = write.apply(shard, edit)?;
        self.has_changed.set(self.has_changed.get() || is_seen);
        if has_remains {
            self.drop_remains(key);
        }
        Some(result)
    }

    /// Inserts an entry for a key that has none.
    pub(crate) fn put_new(
        &mut self,
        key: KeyRef<'_>,
        (state, deadline): (State, Deadline),
        write: &Write,
        notice: Notice,
    ) {
        let (keyspace, now_ms) = (self.keyspace, self.now_ms);
        let mut entry = Entry::new(key.name, state);
        entry.write_deadline(write, deadline);
        if entry.expires_at_ms() <= now_ms && !keyspace.history.keeps_invisible_entries() {
            return;
        }
        entry.usage.begin(keyspace.access_clock.time(now_ms));
        self.insert(key, entry, notice);
    }

    pub(crate) fn insert(&mut self, key: KeyRef<'_>, entry: Entry, notice: Notice) {
        if notice.members {
            self.note_all_members(&key, &entry);
        }
        let (keyspace, now_ms) = (self.keyspace, self.now_ms);
        let cause = Cause::Command { client: self.author.client, is_access: false };
        let change =
            Change { cause, before: Some(EntrySummary::NOTHING), is_seen: notice.watchers };
        let lock = keyspace.lock_of(key);
        let is_grouped = self.groups_write(lock, key.hash);
        self.has_changed.set(self.has_changed.get() || notice.watchers);
        let shard = self.shard_by_lock(lock);
        keyspace.mark_new(lock, shard.dirty(), key.hash, &entry);
        if is_grouped {
            keyspace.group(lock, key.hash, &entry);
        }
        let position = shard.len();
        shard.insert(key.hash, entry);
        if keyspace.conclude(shard, (key, position), change, now_ms) && notice.new_key {
            self.notify(EventClasses::NEW, "new", key);
        }
    }
}
