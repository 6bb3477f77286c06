//! Reads the whole keyspace for a snapshot, while commands change it.

use crate::key::KeyRef;
use crate::table::{Keyspace, lock_number, shard_count};
use headcount_base::{Name, Tag};
use headcount_crdt::{Delta, Key, MemberCursor};

/// Number of keys that are read under one lock.
const AT_ONCE: usize = 64;
/// Number of members of a large collection that are read under one lock.
const MEMBERS_AT_ONCE: usize = 512;

/// Reads the keyspace for a snapshot.
#[derive(Clone, Copy)]
pub struct Saver<'k> {
    pub(super) keyspace: &'k Keyspace,
}

impl Saver<'_> {
    /// The number of parts in which [`Saver::save`] reads a database.
    pub fn parts(self) -> u32 {
        shard_count() as u32
    }

    /// Reads all keys of one part of a database, a few at a time under a shared lock. `sink` gets
    /// each key's whole state, and the deadline tags of its causally stable generations. A large
    /// collection comes in several states, which have to be merged.
    ///
    /// `sink` gets small states while their shard is locked, so it must not block for those. It can
    /// leave such work to `pause`, which is called after each few states, without a lock.
    pub fn save<E>(
        self,
        db: u16,
        part: u32,
        mut sink: impl FnMut(&Name, &Delta<'_>, &[Tag]) -> Result<(), E>,
        mut pause: impl FnMut() -> Result<(), E>,
    ) -> Result<(), E> {
        let Some(shard) = self.keyspace.shards_in_use(db).get(part as usize) else { return Ok(()) };
        let names: Vec<Name> = shard.read().iter().map(|entry| entry.name.clone()).collect();
        let (mut copies, me) = (Vec::new(), || self.keyspace.me());
        for names in names.chunks(AT_ONCE) {
            let shard = self.keyspace.shard(lock_number(db, part)).read();
            for name in names {
                let key = KeyRef::new(db, name);
                // If the key is gone by now, the log has recorded its removal.
                let Some(entry) = shard.find(key.hash, name) else { continue };
                let stable = shard.stable_deadlines_of(key.hash, me());
                if entry.is_small() {
                    entry.with_whole_state(me(), |state| sink(name, state, &stable))?;
                } else if let Some((first, next)) = entry.part_from(None, MEMBERS_AT_ONCE, me()) {
                    copies.push((name, first, stable, Some(next)));
                } else {
                    copies.push((name, entry.to_full_key(me()), stable, None));
                }
            }
            drop(shard);
            pause()?;
            for (name, state, stable, next) in copies.drain(..) {
                let mut pass = |state: &Key, stable: &[Tag]| {
                    sink(name, &Delta::Key(state), stable).and_then(|()| pause())
                };
                pass(&state, &stable)?;
                if let Some(next) = next {
                    self.save_members(KeyRef::new(db, name), next, &mut |state| pass(state, &[]))?;
                }
            }
        }
        Ok(())
    }

    /// Reads the members of a large collection from `cursor` on. Others can change the key between
    /// two steps, even to another type. The log has these changes, so a mixture of old and new
    /// members does no harm.
    fn save_members<E>(
        self,
        key: KeyRef<'_>,
        mut cursor: MemberCursor,
        sink: &mut dyn FnMut(&Key) -> Result<(), E>,
    ) -> Result<(), E> {
        loop {
            let (state, next) = {
                let shard = self.keyspace.shard(self.keyspace.lock_of(key)).read();
                let Some(entry) = shard.find(key.hash, key.name) else { return Ok(()) };
                entry
                    .part_from(Some(&cursor), MEMBERS_AT_ONCE, self.keyspace.me())
                    .unwrap_or_else(|| (entry.to_full_key(self.keyspace.me()), MemberCursor::End))
            };
            sink(&state)?;
            if next == MemberCursor::End {
                return Ok(());
            }
            cursor = next;
        }
    }
}
