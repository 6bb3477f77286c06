//! Reads the states that this node sends to other replicas.

use super::merge_key::is_stable;
use crate::forms::{DIRTY, Entry};
use crate::key::KeyRef;
use crate::scope::Keys;
use crate::table::{Keyspace, Shard, db_of};
use headcount_base::{Name, Replica};
use headcount_crdt::{Delta, Key, MemberCursor};

/// Number of members of a large collection that are read under one lock.
const MEMBERS_AT_ONCE: usize = 4096;

/// Reads the states of keys as peers get them. Each call locks the shards that it reads.
#[derive(Clone, Copy)]
pub struct States<'k> {
    pub(super) keyspace: &'k Keyspace,
}

impl States<'_> {
    /// The whole state of a key, including undrained changes; `None` if the key has no state.
    /// Causally stable generations are left out, because other members may have dropped them and
    /// created them again.
    pub fn get(self, db: u16, name: &[u8]) -> Option<Key> {
        self.for_peers(db, name, Entry::to_full_key)
    }

    /// Reads the same as [`States::get`], but splits a large collection into several states, so
    /// that others can use the key in between. `sink` gets the states in the order in which they
    /// have to be merged: only the last one has the causal context, which tells which members were
    /// removed.
    pub fn read(self, db: u16, name: &[u8], mut sink: impl FnMut(&Key)) {
        let key = KeyRef::new(db, name);
        // The cursor of the next members; `None` once only the causal context is left.
        let mut cursor = Some(MemberCursor::Start);
        loop {
            let (state, next) = {
                let shard = self.keyspace.shard(self.keyspace.lock_of(key)).read();
                let Some(entry) = shard.find(key.hash, name) else { return };
                let (state, next) =
                    match entry.part_from(cursor.as_ref(), MEMBERS_AT_ONCE, self.keyspace.me()) {
                        Some((members, next)) => (members, cursor.map(|_| next)),
                        None => (entry.to_full_key(self.keyspace.me()), None),
                    };
                (without_stable(&shard, key, self.keyspace.me(), |_| state), next)
            };
            state.iter().for_each(&mut sink);
            let Some(next) = next else { return };
            cursor = Some(next).filter(|next| *next != MemberCursor::End);
        }
    }

    /// Returns the current state of those parts of a key that another node's `delta` has changed.
    pub fn part(self, db: u16, name: &[u8], delta: &Key) -> Option<Key> {
        self.for_peers(db, name, |entry, me| entry.part(delta, me))
    }

    /// Returns only the tombstones of a key, for a peer that has the rest.
    pub fn tombstones_of(self, db: u16, name: &[u8], now_ms: u64) -> Option<Key> {
        // What had expired before the clock was set back is not in the digests, so it has to count
        // as expired here too.
        let now_ms = now_ms.max(self.keyspace.gc.ever_noted_ms());
        self.for_peers(db, name, |entry, me| entry.only_tombstones(me, now_ms))
    }

    fn for_peers(
        self,
        db: u16,
        name: &[u8],
        state_of: impl FnOnce(&Entry, Replica) -> Key,
    ) -> Option<Key> {
        let key = KeyRef::new(db, name);
        let shard = self.keyspace.shard(self.keyspace.lock_of(key)).read();
        without_stable(&shard, key, self.keyspace.me(), |entry| state_of(entry, self.keyspace.me()))
    }
}

/// Returns the state that `state_of` takes from an entry, without causally stable generations.
pub(super) fn without_stable(
    shard: &Shard,
    key: KeyRef<'_>,
    me: Replica,
    state_of: impl FnOnce(&Entry) -> Key,
) -> Option<Key> {
    let mut state = state_of(shard.find(key.hash, key.name)?);
    let stable = shard.stable_deadlines_of(key.hash, me);
    state.drop_generations(|generation| is_stable(&stable, generation));
    (!state.generations().is_empty()).then_some(state)
}

/// Reads the states of the keys that a scope holds.
#[derive(Clone, Copy)]
pub struct ScopeStates<'a, 'k> {
    pub(super) keys: &'a Keys<'k>,
}

impl ScopeStates<'_, '_> {
    /// Returns the same as [`States::get`], for a key that the scope holds.
    pub fn replicated(self, key: KeyRef<'_>) -> Option<Key> {
        let me = self.keys.keyspace.me();
        let state_of = |entry: &Entry| entry.to_full_key(me);
        self.keys.with_shard(self.keys.keyspace.lock_of(key), |shard| {
            without_stable(shard, key, me, state_of)
        })
    }

    /// Passes what [`ScopeStates::replicated`] returns to `sink`, without copying it. Returns
    /// `None` unless the key is small, and all of its changes have been drained. The scope holds
    /// the key exclusively.
    pub fn with_drained<R>(self, key: KeyRef<'_>, sink: impl FnOnce(&Delta<'_>) -> R) -> Option<R> {
        let me = self.keys.keyspace.me();
        self.keys.with_shard(self.keys.keyspace.lock_of(key), |shard| {
            let entry = shard.find(key.hash, key.name)?;
            let is_whole = shard.stable_deadlines_of(key.hash, me).is_empty();
            (is_whole && entry.is_small() && !entry.flags.has(DIRTY))
                .then(|| entry.with_whole_state(me, sink))
        })
    }

    /// Whether a key has changes that no drain has taken yet.
    pub fn is_dirty(self, key: KeyRef<'_>) -> bool {
        self.keys.with_shard(self.keys.keyspace.lock_of(key), |shard| {
            shard.find(key.hash, key.name).is_some_and(|entry| entry.flags.has(DIRTY))
        })
    }

    /// The whole state of a key, including causally stable generations, for COUNTER.INFO; `None`
    /// if the key has no state.
    pub fn whole(self, key: KeyRef<'_>) -> Option<Key> {
        let me = self.keys.keyspace.me();
        self.keys.with_shard(self.keys.keyspace.lock_of(key), |shard| {
            shard.find(key.hash, key.name).map(|entry| entry.to_full_key(me))
        })
    }

    /// The databases and names of all keys, including those that have only tombstones. The scope
    /// must hold all shards.
    pub fn all_names(self) -> Vec<(u16, Name)> {
        let mut names = Vec::new();
        for lock in self.keys.guards.locks().collect::<Vec<_>>() {
            self.keys.with_shard(lock, |shard| {
                names.extend(shard.iter().map(|entry| (db_of(lock), entry.name.clone())));
            });
        }
        names
    }
}
