//! Merges the changes of external writers: servers outside the cluster, such as the Redis that
//! `headcount follow` follows. The merge rule is in `src/crdt/key`.

use super::external_change::ExternalChange;
use crate::forms::{AccessError, Entry, State, StringEncoding, named_writer};
use crate::key::KeyRef;
use crate::scope::{Keys, Notice};
use headcount_base::{Replica, Stamp, Tag};
use headcount_crdt::{ExternalWrite, Key, Kind, Write};
use std::sync::atomic::Ordering;

/// A server outside the cluster that has written a key, and what is known about that write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ExternalWriter {
    /// The node id under which the server's writes are merged.
    pub node: u32,
    /// The key's current deadline on the external server, which a key created here gets, too. If it
    /// has passed, the write is ignored, unless that server's part of the key is still live.
    pub expires_at_ms: Option<u64>,
    /// Upper bound of the time that has passed since the write on the external server.
    pub age_ms: u64,
}

/// Who has written a string besides a given external writer, and how.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StringWriters {
    /// Nobody else has written the string.
    OnlyExternal,
    /// Others have set or incremented the string.
    Whole,
    /// Others have changed the string in place, as SETBIT and PFADD do.
    InPlace,
}

/// Merges and inspects what external writers have written to the keys of a scope.
pub struct ExternalWrites<'a, 'k> {
    pub(super) keys: &'a mut Keys<'k>,
}

impl ExternalWrites<'_, '_> {
    /// Whether any part of the key that the external writer `node` has written is visible.
    pub fn has_writes(&self, key: KeyRef<'_>, node: u32) -> bool {
        let look = |key: &Key| key.has_external_writes(node, self.keys.now_ms);
        self.whole_or_string(key, look, |writer| writer.node == node).unwrap_or_default()
    }

    /// Records that no data of external writers is left. The caller has emptied all databases, and
    /// the scope holds them exclusively.
    pub fn clear_writers(&self) {
        self.keys.keyspace.has_external_writers.store(false, Ordering::Relaxed);
    }

    /// Who has written a string besides the external writer `node`.
    pub fn written(&self, key: KeyRef<'_>, node: u32) -> Result<StringWriters, AccessError> {
        let look = |key: &Key| {
            let counters = key.generations().iter().map(|generation| generation.counter());
            counters.fold((false, false), |(has_others, has_cells), counter| {
                let has_cells = has_cells || counter.has_overlay_cells_of_others(node);
                (has_others || counter.has_other_writers(node), has_cells)
            })
        };
        let found = self.whole_or_string(key, look, |writer| (writer.node != node, false));
        let (has_others, has_cells) = found.unwrap_or_default();
        let is_grown = self.keys.string_encoding(key)? == Some(StringEncoding::Grown);
        Ok(match (has_cells || has_others && is_grown, has_others) {
            (true, _) => StringWriters::InPlace,
            (false, true) => StringWriters::Whole,
            (false, false) => StringWriters::OnlyExternal,
        })
    }

    /// Passes the whole state of a key to `of_key`. To avoid copying a plain string, only its
    /// writer is passed, to `of_string`.
    fn whole_or_string<R>(
        &self,
        key: KeyRef<'_>,
        of_key: impl FnOnce(&Key) -> R,
        of_string: impl FnOnce(Replica) -> R,
    ) -> Option<R> {
        let me = self.keys.keyspace.me();
        self.keys.with_shard(self.keys.keyspace.lock_of(key), |shard| {
            let entry =
                shard.find(key.hash, key.name).filter(|it| !it.is_past(self.keys.now_ms))?;
            Some(match entry.key() {
                Some(whole) => of_key(whole),
                None if entry.state.only_string().is_some() => of_string(entry.writer(me)),
                None => of_key(&entry.to_key(me)),
            })
        })
    }

    /// Attributes the bits and registers that this scope writes from now on to an external writer.
    /// `None` attributes them to this node again.
    pub fn write_cells_as(&mut self, external: Option<ExternalWriter>) {
        self.keys.author.external = external.map(|external| external.node);
    }

    /// Attributes a string to an external writer, after this node has edited it in place on that
    /// writer's behalf.
    pub fn attribute_string(&mut self, key: KeyRef<'_>, external: ExternalWriter) {
        let me = self.keys.keyspace.me();
        self.keys.change(key, |entry, write| {
            let write =
                Write { tag: Tag::new(write.stamp(), me.of_guest(external.node)), ..*write };
            let mut whole = entry.take_key(me);
            whole.attribute_string_to_external(&write, me);
            entry.set_key(whole, me, write.now_ms);
        });
    }

    /// Merges a change of an external writer, without touching what others have written. Returns
    /// whether the change had any effect.
    pub fn merge(
        &mut self,
        key: KeyRef<'_>,
        external: ExternalWriter,
        change: &ExternalChange<'_>,
    ) -> bool {
        self.keys.keyspace.has_external_writers.store(true, Ordering::Relaxed);
        let (keyspace, now_ms) = (self.keys.keyspace, self.keys.now_ms);
        let me = keyspace.me();
        let is_late = external.expires_at_ms.is_some_and(|at_ms| at_ms <= now_ms);
        // Purge first: `change` would remove a fully expired entry, and never run the edit.
        self.keys.purge_expired(key);
        let exists = self.keys.without_touching(|keys| keys.exists(key)) == Ok(true);
        if !exists && (is_late || !change.creates())
            || matches!(change, ExternalChange::Delete { .. })
                && !self.has_writes(key, external.node)
        {
            self.remove_expired_fields(key, external.node, change);
            return false;
        }
        let as_external = |write: &Write| {
            let tag = Tag::new(write.stamp(), me.of_guest(external.node));
            let as_of = Stamp::at_ms(now_ms.saturating_sub(external.age_ms)).min(tag.stamp);
            ExternalWrite { write: Write { tag, ..*write }, as_of }
        };
        if self.keys.shard_mut(key).find(key.hash, key.name).is_none() {
            let external_write = as_external(&keyspace.write(now_ms));
            return self.create(key, &external_write, external.expires_at_ms, change);
        }
        let changed = self.keys.change(key, |entry, write| {
            let external_write = as_external(write);
            let mut whole = entry.take_key(me);
            let is_meant = !is_late || whole.has_external_writes(external.node, now_ms);
            if is_meant {
                change.apply(&mut whole, &external_write, me);
                if !exists && external.expires_at_ms.is_some() {
                    whole.set_deadline(&external_write.write, external.expires_at_ms);
                }
            }
            entry.set_key(whole, me, now_ms);
            is_meant
        });
        changed.unwrap_or(false)
    }

    /// Applies an external writer's deletion to its hash fields that have already expired here.
    /// Otherwise its next write would look like a late renewal, and bring back their values.
    fn remove_expired_fields(&mut self, key: KeyRef<'_>, node: u32, change: &ExternalChange<'_>) {
        let names = match change {
            ExternalChange::Delete { .. } => None,
            ExternalChange::Remove { kind: Kind::Hash, names } => Some(&names[..]),
            _ => return,
        };
        let (me, now_ms) = (self.keys.keyspace.me(), self.keys.now_ms);
        let look = |whole: &Key| whole.has_expired_fields_of(node, names, now_ms);
        if self.whole_or_string(key, look, |_| false) == Some(true) {
            self.keys.change(key, |entry, write| {
                let write = Write { tag: Tag::new(write.stamp(), me.of_guest(node)), ..*write };
                let mut whole = entry.take_key(me);
                whole.remove_expired_fields(&write, me, names);
                entry.set_key(whole, me, now_ms);
            });
        }
    }

    /// Creates a key that has no entry. Returns false if the change leaves nothing visible.
    fn create(
        &mut self,
        key: KeyRef<'_>,
        external_write: &ExternalWrite,
        expires_at_ms: Option<u64>,
        change: &ExternalChange<'_>,
    ) -> bool {
        let (keyspace, now_ms, write) =
            (self.keys.keyspace, self.keys.now_ms, &external_write.write);
        let me = keyspace.me();
        let mut entry = Entry::new(key.name, State::NOTHING);
        match change.new_state(write).zip(named_writer(write.replica(), me)) {
            Some((state, writer)) => {
                entry.state.set(state);
                entry.writer = writer;
                if expires_at_ms.is_some() {
                    entry.set_deadline(write.stamp(), expires_at_ms);
                }
            }
            None => {
                let mut whole = Key::default();
                change.apply(&mut whole, external_write, me);
                if expires_at_ms.is_some() {
                    whole.set_deadline(write, expires_at_ms);
                }
                if whole.kind(now_ms).is_none() {
                    return false;
                }
                entry.set_key(whole, me, now_ms);
            }
        }
        entry.usage.begin(keyspace.access_clock.time(now_ms));
        self.keys.insert(key, entry, Notice::ALL);
        true
    }
}
