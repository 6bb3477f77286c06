//! Finds and changes the keys that have state of retired writers (docs/design/folding.md).
//!
//! The folding node tells no client of a fold. Its peers merge the fold like any other change, so
//! there it counts as a write for WATCH and client-side caching. A fold resets cells, so it also
//! counts as a deletion for `RESTORE … MERGE`, which then refuses the backups of other clusters.

use super::CollectionId;
use super::entry_cursor::EntryCursor;
use crate::forms::Entry;
use crate::key::{KeyRef, TOKENS};
use crate::table::Keyspace;
use headcount_base::{Name, Replica, is_planted};
use headcount_crdt::{Fold, FoldStep};

/// The number of members that are read or changed under one lock.
const MEMBERS_AT_ONCE: usize = 128;

/// A counter, or some members of a collection.
#[derive(Clone, Debug)]
pub struct Foldable {
    db: u16,
    name: Name,
    members: Vec<Name>,
}

impl Foldable {
    /// The number of keys and members.
    pub fn size(&self) -> usize {
        1 + self.members.len()
    }

    /// Takes a step of a fold, which the next drain sends to peers.
    pub fn fold(&self, keyspace: &Keyspace, step: FoldStep, fold: &Fold, now_ms: u64) {
        let Foldable { db, name, members } = self;
        let key = KeyRef::new(*db, name);
        // A fold resets cells, which would look as if a client had taken the runs in them (O1).
        if !keyspace.once.repeats.has_key(key) || is_planted!(FoldIgnoresRepeats) {
            keyspace
                .edit_invisibly(key, now_ms, |state, write| state.fold(write, step, fold, members));
        }
    }
}

/// A scan for what can be folded, between whose steps clients can write. It prunes causal contexts.
#[derive(Debug, Default)]
pub struct FoldScan {
    entries: EntryCursor,
    /// The collections of the last entry that are left, each with its cursor.
    collections: Vec<(CollectionId, u64)>,
    /// Whether a later scan may have something to do.
    pub has_found: bool,
    pub has_ended: bool,
}

impl FoldScan {
    /// Reads about `budget` keys and members, and returns those that can be folded.
    pub fn step(
        &mut self,
        keyspace: &Keyspace,
        fold: &Fold,
        budget: usize,
        now_ms: u64,
    ) -> Vec<Foldable> {
        let (mut found, mut spent) = (Vec::new(), 0);
        while spent < budget && !self.has_ended {
            spent += 1;
            if let Some(collection) = self.collections.pop() {
                spent += self.search(keyspace, collection, fold, &mut found, now_ms);
                continue;
            }
            let read = self.entries.read_next(keyspace, |db, entry| {
                if db != TOKENS && !entry.is_past(now_ms) {
                    self.collections.extend(CollectionId::all_in(db, entry).map(|id| (id, 0)));
                    if has_foldable_counter(entry, keyspace.me(), fold, now_ms) {
                        found.push(Foldable { db, name: entry.name.clone(), members: Vec::new() });
                    }
                }
            });
            self.has_ended = read.is_none();
        }
        self.has_found |= !found.is_empty();
        found
    }

    /// Searches a part of a collection, and returns the number of members that it has read.
    fn search(
        &mut self,
        keyspace: &Keyspace,
        (id, cursor): (CollectionId, u64),
        fold: &Fold,
        found: &mut Vec<Foldable>,
        now_ms: u64,
    ) -> usize {
        let read = keyspace.states().read_collection(&id, |it, _| {
            (it.search_foldable(fold, cursor, MEMBERS_AT_ONCE), it.len())
        });
        let (search, len) = read.unwrap_or_default();
        if search.can_be_pruned {
            keyspace.edit_invisibly(KeyRef::new(id.db, &id.name), now_ms, |state, _| {
                state.prune_contexts(&fold.writers);
                false
            });
        }
        if !search.names.is_empty() {
            found.push(Foldable { db: id.db, name: id.name.clone(), members: search.names });
        }
        // A peer that has not pruned its context yet may send it back.
        self.has_found |= search.is_postponed || search.can_be_pruned;
        self.collections.extend((search.cursor != 0).then_some((id, search.cursor)));
        if cursor == 0 { len } else { MEMBERS_AT_ONCE }
    }
}

fn has_foldable_counter(entry: &Entry, me: Replica, fold: &Fold, now_ms: u64) -> bool {
    match entry.key() {
        Some(key) => key.has_foldable_counter(fold, now_ms),
        None if entry.state.members().is_some() || entry.plain(me).is_some() => false,
        None => entry.to_key(me).has_foldable_counter(fold, now_ms),
    }
}
