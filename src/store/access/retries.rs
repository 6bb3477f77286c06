//! Makes an increment count once although a client has retried it with ONCE on another node.
//!
//! A node that has two notes of one command (`count_note.rs`) adds the earlier one to the set of
//! duplicate increments, which is replicated like any key. Every node keeps comparing that set with
//! its keys, and cancels what is not cancelled yet. Both steps are idempotent and depend on the
//! merged state alone. So it does not matter which nodes restart, are lost, or receive the key when
//! its hash slot moves.

use super::count_note::{Increment, Note, Repeat};
use super::members::Missing;
use super::once_tokens;
use crate::forms::StoredType;
use crate::key::{KeyRef, TOKENS};
use crate::scope::{Keys, Mode, Scope};
use crate::table::Keyspace;
use headcount_base::Name;
use headcount_crdt::{Cancel, Field, Kind, MemberDeadline, RepeatedCell, RepeatedCounts, Score};
use std::collections::BTreeMap;

/// Number of tokens that one step scans, and of counter cells that it checks.
const STEP: usize = 1_000;

/// The progress of one node in cancelling duplicate increments. All of it can be rebuilt from the
/// store.
#[derive(Debug)]
pub struct Retries {
    /// The cursor of the scan of all tokens, if one is in progress. A scan runs after startup, and
    /// whenever merges have changed too many tokens to list them.
    cursor: Option<u64>,
    /// The set of duplicate increments as it was last read, grouped by counter cell.
    cells: Vec<(CountedCell, CellRepeats)>,
    /// Whether the set of duplicate increments has changed since it was last read.
    is_outdated: bool,
    /// The index of the counter cell that was checked last.
    next: usize,
}

/// Identifies a counter cell of a string, a hash field or a score.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct CountedCell {
    db: u16,
    key: Name,
    kind: Kind,
    member: Name,
    slot: RepeatedCell,
}

/// The duplicate increments of one counter cell: in `scores` for a score, otherwise in `integers`.
#[derive(Debug)]
struct CellRepeats {
    integers: RepeatedCounts<i64>,
    scores: RepeatedCounts<f64>,
    expires_at_ms: u64,
}

impl Default for Retries {
    fn default() -> Retries {
        Retries { cursor: Some(0), cells: Vec::new(), is_outdated: true, next: 0 }
    }
}

impl Retries {
    /// Finds and cancels a bounded number of duplicate increments. Keys that are locked are left to
    /// a later step.
    pub fn step(&mut self, keyspace: &Keyspace, now_ms: u64) {
        self.scan(keyspace, now_ms);
        let changed = keyspace.take_retried();
        if changed.is_none() {
            (self.cursor, self.is_outdated) = (Some(0), true);
        }
        for name in changed.unwrap_or_default() {
            if *name == *once_tokens::repeats().name {
                self.is_outdated = true;
                continue;
            }
            match record_repeats(keyspace, &name, now_ms) {
                Some(has_added) => self.is_outdated |= has_added,
                None => keyspace.note_retried(&name),
            }
        }
        if self.is_outdated
            && let Some(cells) = read_repeats(keyspace, now_ms)
        {
            (self.cells, self.is_outdated) = (cells, false);
        }
        self.cells.retain(|(_, repeats)| repeats.expires_at_ms > now_ms);
        for _ in 0..self.cells.len().min(STEP) {
            self.next = (self.next + 1) % self.cells.len();
            let (counted, repeats) = &self.cells[self.next];
            cancel(keyspace, counted, repeats, now_ms);
        }
    }

    fn scan(&mut self, keyspace: &Keyspace, now_ms: u64) {
        if let Some(from) = self.cursor
            && let Some(keys) = keyspace.open_nowait(Scope::Scan, Mode::Shared, now_ms)
        {
            let page = keys.scan(TOKENS, from, STEP, &mut |_, kind| kind == Kind::Hash);
            drop(keys);
            page.names.iter().for_each(|name| keyspace.note_retried(name));
            self.cursor = Some(page.cursor).filter(|cursor| *cursor != 0);
        }
    }
}

/// Adds the duplicates among the notes in a token's hash to the set of duplicate increments.
/// Returns whether any was new, or `None` if a key is locked.
fn record_repeats(keyspace: &Keyspace, hash: &[u8], now_ms: u64) -> Option<bool> {
    let key = KeyRef::new(TOKENS, hash);
    let notes: Vec<Note> = {
        let keys = keyspace.open_nowait(key, Mode::Exclusive, now_ms)?;
        let Ok(Some(all)) = keys.hash(key) else { return Some(false) };
        let read = |name| Note::read(name, &all.value(name)?, all.deadline(name)??);
        all.iter().filter_map(read).collect()
    };
    let repeated = notes.iter().filter(|note| notes.iter().any(|it| note.is_repeated_by(it)));
    let mut has_added = false;
    for repeat in repeated.flat_map(|note| note.to_repeats(keyspace.me())) {
        let (set, member) = (once_tokens::repeats(), repeat.to_member(hash));
        let mut keys = keyspace.open_nowait(set, Mode::Exclusive, now_ms)?;
        if !matches!(keys.members::<()>(set), Ok(Some(all)) if all.contains(&member)) {
            let deadline = MemberDeadline::Set(Some(repeat.expires_at_ms()));
            let add = |all: &mut super::SetEdit<'_>| all.change(&member, deadline, |()| {});
            has_added |= keys.edit_members(set, Missing::Create, add).is_ok();
        }
    }
    Some(has_added)
}

/// Reads the set of duplicate increments. Returns `None` if it is locked.
fn read_repeats(keyspace: &Keyspace, now_ms: u64) -> Option<Vec<(CountedCell, CellRepeats)>> {
    // Opening the key would create the database, whose shards are then counted ten times a second.
    if keyspace.shards_in_use(TOKENS).is_empty() {
        return Some(Vec::new());
    }
    let set = once_tokens::repeats();
    let mut repeats: Vec<Repeat> = {
        let keys = keyspace.open_nowait(set, Mode::Exclusive, now_ms)?;
        let Ok(Some(all)) = keys.members::<()>(set) else { return Some(Vec::new()) };
        let mut members: Vec<&[u8]> = all.iter().collect();
        members.sort_unstable();
        members.into_iter().filter_map(|member| Repeat::of_member(member).ok()).collect()
    };
    repeats.sort_by_key(|repeat| repeat.count.position);
    let mut cells = BTreeMap::new();
    for repeat in repeats {
        let (expires_at_ms, Repeat { slot, count }) = (repeat.expires_at_ms(), repeat);
        let (kind, member) = match &count.amount {
            Increment::String(_) => (Kind::String, Name::default()),
            Increment::Field(name, _) => (Kind::Hash, name.clone()),
            Increment::Score(name, _) => (Kind::SortedSet, name.clone()),
        };
        let counted = CountedCell { db: count.db, key: count.key, kind, member, slot };
        let known = cells.entry(counted).or_insert_with(|| CellRepeats {
            integers: RepeatedCounts { cell: slot, counts: Vec::new() },
            scores: RepeatedCounts { cell: slot, counts: Vec::new() },
            expires_at_ms,
        });
        match count.amount {
            Increment::String(by) | Increment::Field(_, by) => {
                known.integers.counts.push((count.position, by))
            }
            Increment::Score(_, by) => known.scores.counts.push((count.position, by)),
        }
    }
    Some(cells.into_iter().collect())
}

/// Cancels the duplicate increments of a counter cell, if this node has the key and it is not
/// locked.
fn cancel(keyspace: &Keyspace, counted: &CountedCell, repeats: &CellRepeats, now_ms: u64) {
    if !keyspace.has_database(counted.db) {
        return;
    }
    let key = KeyRef::new(counted.db, &counted.key);
    let Some(mut keys) = keyspace.open_nowait(key, Mode::Exclusive, now_ms) else { return };
    keys.no_touch = true;
    match counted.kind {
        Kind::Hash => keys.cancel_in_member::<Field>(key, &counted.member, &repeats.integers),
        Kind::SortedSet => keys.cancel_in_member::<Score>(key, &counted.member, &repeats.scores),
        _ => keys.cancel_in_string(key, &repeats.integers),
    }
}

impl Keys<'_> {
    fn cancel_in_string(&mut self, key: KeyRef<'_>, repeats: &RepeatedCounts<i64>) {
        let (me, now_ms) = (self.keyspace.me(), self.now_ms);
        // Check the type first: the key may have become a large collection, which `to_key` would
        // copy.
        let entry = self.entry(key).ok().flatten();
        let string = entry.filter(|entry| entry.kind(now_ms) == Some(Kind::String));
        if string.is_some_and(|entry| entry.to_key(me).cancel_counts(now_ms, repeats)) {
            self.change(key, |entry, write| {
                entry.edit_key(me, write, |whole| whole.cancel_counts(now_ms, repeats))
            });
        }
    }

    fn cancel_in_member<V: Cancel + StoredType>(
        &mut self,
        key: KeyRef<'_>,
        name: &[u8],
        repeats: &RepeatedCounts<V::Amount>,
    ) {
        let Ok(Some(entry)) = self.entry(key) else { return };
        let (me, values) = (self.keyspace.me(), entry.values::<V>(name, self.now_ms));
        if values.iter().any(|value| value.cancelled(repeats).is_some()) {
            self.change(key, |entry, write| {
                entry
                    .edit_key(me, write, |whole| whole.cancel_counts_of::<V>(write, name, repeats));
            });
        }
    }
}
