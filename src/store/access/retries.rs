//! Finds the commands that a client has retried with ONCE on another node, so that their increments
//! count once (docs/design/once.md).
//!
//! Two records of one token reveal a repeated command. Tokens expire, so the node adds what it has
//! found to the replicated set of repeated increments. All steps depend on the merged state alone.
//! So it does not matter which nodes restart, are lost, or receive a key when its hash slot moves.

use super::count_note::Note;
use super::members::Missing;
use super::once_tokens;
use super::token_pages::ScopeTokens;
use crate::forms::Entry;
use crate::key::{KeyRef, OF_USERS, TOKENS};
use crate::scope::{Keys, Mode};
use crate::table::{Digest, Fact, Keyspace, Part, digest_of};
use headcount_base::decimal::Decimal;
use headcount_base::number::parse_i64;
use headcount_base::{Name, Replica, is_planted};
use headcount_crdt::{Field, Kind, MemberDeadline, Progress};
use std::collections::BTreeSet;

/// A larger string is no counter but a bitmap or the like, and is not remembered when it is taken.
const TAKEN_BYTES_MAX: usize = 16 << 10;
/// For how long at most a node that lacks writes keeps repeated commands beyond their periods.
const EXPIRY_DELAY_MAX_MS: u64 = 86_400_000;

/// Finds, cancels and records the commands that have run more than once under a token.
#[derive(Clone, Copy)]
pub struct Retries<'k> {
    pub(super) keyspace: &'k Keyspace,
}

impl Retries<'_> {
    /// Examines the tokens that were merged since the last call. Later merges cancel what these
    /// show to be repeated. The caller blocks scripts, and holds no key.
    #[inline]
    pub fn find_repeats(self, now_ms: u64) {
        let Some(mut pending) = self.keyspace.once.repeats.take_pending() else { return };
        // Opening a key would create the database, whose shards are then counted ten times a
        // second.
        if self.keyspace.database(TOKENS.into()).is_none() {
            return;
        }
        let open = |key| self.keyspace.open_while_blocked(&[key], Mode::Exclusive, now_ms);
        if pending.needs_set {
            pending.members = repeated_members(&open(once_tokens::repeats()));
        }
        for fact in pending.members.iter().filter_map(|member| Fact::of_member(member).ok()) {
            self.keyspace.once.repeats.add(fact, true, now_ms);
        }
        let paged = |digest| paged_notes(&mut open(once_tokens::pages()), digest);
        pending.paged.into_iter().for_each(|digest| self.add_repeats(&paged(digest), now_ms));
        for name in &pending.noted {
            let digest = digest_of(name.strip_prefix(OF_USERS).unwrap_or_default());
            let key = KeyRef::new(TOKENS, name);
            let mut notes = keyed_notes(&open(key), key, digest);
            notes.extend(paged(digest));
            self.add_repeats(&notes, now_ms);
        }
    }

    /// Finds and cancels all repeated increments that merges have not cancelled yet, because their
    /// tokens came later or from the disk. The caller blocks scripts, and holds no key.
    #[inline]
    pub fn cancel_repeats(self, now_ms: u64) {
        self.find_repeats(now_ms);
        if self.keyspace.once.repeats.has_keys() {
            self.keyspace.canceller().cancel_unreviewed(now_ms);
            for ((db, name, Part { member, kind }), surplus) in
                self.keyspace.once.repeats.take_refunds()
            {
                let key = KeyRef::new(db, &name);
                let mut keys = self.keyspace.open_while_blocked(&[key], Mode::Exclusive, now_ms);
                match kind {
                    Kind::Hash => refund_field(&mut keys, key, &member, &surplus),
                    _ => refund(&mut keys, key, &surplus),
                }
            }
        }
    }

    /// Forgets the repeated commands whose periods are over. A node that is catching up may have
    /// their tokens long before their counts, so it keeps them for longer by `data_age_ms`, the age
    /// of the oldest write that it may lack.
    #[inline]
    pub fn expire_repeats(self, data_age_ms: impl FnOnce() -> u64, now_ms: u64) {
        if self.keyspace.once.repeats.has_keys() {
            let delay_ms = data_age_ms().min(EXPIRY_DELAY_MAX_MS);
            self.keyspace.once.repeats.expire(now_ms.saturating_sub(delay_ms));
        }
    }

    /// The writers of the repeated commands that this node has not forgotten yet. It would take a
    /// fold of their counter cells for a flush (O1).
    #[inline]
    pub fn writers(self) -> Vec<Replica> {
        if is_planted!(FoldIgnoresRepeats) {
            Vec::new()
        } else {
            self.keyspace.once.repeats.writers()
        }
    }

    /// Derives the facts from the notes of one token.
    fn add_repeats(self, notes: &[Note], now_ms: u64) {
        let pairs =
            notes.iter().flat_map(|earlier| notes.iter().map(move |later| (earlier, later)));
        for (earlier, later) in pairs.filter(|(one, other)| one.run.is_repeated_by(&other.run)) {
            for fact in earlier.facts(later, self.keyspace.me()) {
                self.keyspace.once.repeats.add(fact, false, now_ms);
            }
        }
    }

    /// Adds what this node has found to the set of repeated increments. The caller blocks scripts,
    /// and holds no key.
    pub fn record_repeats(self, now_ms: u64) {
        if !self.keyspace.once.repeats.has_keys() {
            return;
        }
        let set = once_tokens::repeats();
        let facts = self.keyspace.once.repeats.take_unrecorded();
        for fact in facts.iter().filter(|fact| fact.expires_at_ms() > now_ms) {
            let mut keys = self.keyspace.open_while_blocked(&[set], Mode::Exclusive, now_ms);
            let (member, deadline) =
                (fact.to_member(), MemberDeadline::Set(Some(fact.expires_at_ms())));
            // No client can give this key another type.
            let _ = keys.edit_members(set, Missing::Create, |all: &mut super::SetEdit<'_>| {
                all.change(&member, deadline, |()| {})
            });
        }
    }
}

impl ScopeTokens<'_, '_> {
    /// The entry of a key, if this node may have runs in it of which it has no tokens yet.
    fn entry_with_runs(&self, key: KeyRef<'_>) -> Option<&Entry> {
        let has_tokens =
            self.keys.keyspace.has_peers() && self.keys.keyspace.database(TOKENS.into()).is_some();
        (has_tokens && !is_planted!(SurplusKept)).then(|| self.keys.entry(key).ok()?)?
    }

    /// Remembers a counter that a client is about to read and reset (O5).
    pub(super) fn note_take(&self, key: KeyRef<'_>) {
        let (me, now_ms) = (self.keys.keyspace.me(), self.keys.now_ms);
        if let Some(entry) = self.entry_with_runs(key)
            && entry.heap_bytes() <= TAKEN_BYTES_MAX
            && entry.plain(me).is_none_or(|it| it.counted.is_some() && it.replica != me)
        {
            let (state, string) =
                (entry.to_key(me), Part { member: Name::default(), kind: Kind::String });
            let counter = (key.db, Name::from_slice(key.name), string);
            self.keys.keyspace.once.repeats.note_take(
                counter,
                state.progress(now_ms),
                state.cell_sums(now_ms),
                now_ms,
            );
        }
    }

    /// Remembers the fields that a client is about to read and remove (O5).
    pub fn note_taken_fields<'n>(&self, key: KeyRef<'_>, names: impl Iterator<Item = &'n [u8]>) {
        let Some(entry) = self.entry_with_runs(key) else { return };
        for name in names.collect::<BTreeSet<_>>() {
            let values = entry.values::<Field>(name, self.keys.now_ms);
            let sums = values.iter().flat_map(|it| it.to_counter().cell_sums()).collect();
            let field = Part { member: Name::from_slice(name), kind: Kind::Hash };
            let counter = (key.db, Name::from_slice(key.name), field);
            self.keys.keyspace.once.repeats.note_take(
                counter,
                Progress::of(&values),
                sums,
                self.keys.now_ms,
            );
        }
    }
}

/// As [`refund`], for a field.
fn refund_field(keys: &mut Keys<'_>, key: KeyRef<'_>, name: &[u8], surplus: &Decimal) {
    let by = parse_i64(surplus.to_string().as_bytes()).and_then(i64::checked_neg);
    let _ = keys.edit_hash(key, Missing::Create, |hash| {
        if by.is_some_and(|by| hash.add(name, by).is_ok()) {
            return;
        }
        let value = hash.view().get(name).map(|value| Decimal::parse(&value));
        if let Some(value) = value.unwrap_or(Some(Decimal::default())) {
            // The field was just read as a number.
            let _ = hash.move_to(name, &(&value - surplus).to_string());
        }
    });
}

/// O5: subtracts what was handed out twice, unless the key has become something else.
fn refund(keys: &mut Keys<'_>, key: KeyRef<'_>, surplus: &Decimal) {
    let by = parse_i64(surplus.to_string().as_bytes()).and_then(i64::checked_neg);
    if by.is_some_and(|by| keys.add(key, by).is_ok()) {
        return;
    }
    let Ok(value) = keys.string(key) else { return };
    if let Some(value) = value.map_or(Some(Decimal::default()), |it| Decimal::parse(&it)) {
        // The key was just read as a number.
        let _ = keys.move_number_to(key, &(&value - surplus).to_string());
    }
}

fn repeated_members(keys: &Keys<'_>) -> Vec<Name> {
    let Ok(Some(all)) = keys.members::<()>(once_tokens::repeats()) else { return Vec::new() };
    all.iter().map(Name::from_slice).collect()
}

fn paged_notes(keys: &mut Keys<'_>, digest: Digest) -> Vec<Note> {
    let tokens = keys.tokens().paged_tokens(digest).into_iter();
    tokens.filter_map(|(tag, token)| Note::of_paged(tag, token)).collect()
}

/// The notes in the hash of a token.
fn keyed_notes(keys: &Keys<'_>, hash: KeyRef<'_>, digest: Digest) -> Vec<Note> {
    let Ok(Some(all)) = keys.hash(hash) else { return Vec::new() };
    let read =
        |name| Note::read((hash.name, digest), name, &all.value(name)?, all.deadline(name)??);
    all.iter().filter_map(read).collect()
}
