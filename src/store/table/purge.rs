//! Purges the expired data of one key, for a command, a merge or active expiry.
//!
//! Thousands of members of one key may expire at the same moment. A command purges them before it
//! reads the key, and clients that share its thread or the shard must not wait for that. So the
//! purge runs in steps. Between two steps the shard is unlocked, and the thread serves its other
//! connections ([`Keyspace::try_open_once`]).

use super::change::{Cause, Change};
use super::deferred_frees::Garbage;
use super::keyspace::Keyspace;
use super::shard::{EntrySummary, Shard};
use super::stats::RemovalCounts;
use crate::forms::{DIRTY, EXPIRED, Entry};
use crate::key::KeyRef;
use headcount_config::EventClasses;
use headcount_crdt::Kind;

/// Maximum number of expired members that a command purges before it lets other clients have their
/// turn. That takes about a millisecond.
pub const PURGE_STEP: usize = 512;

impl Keyspace {
    /// Purges the expired data of an entry, and removes the entry if nothing has to be kept of it.
    pub(crate) fn purge_expired(&self, shard: &mut Shard, key: KeyRef<'_>, now_ms: u64) {
        self.purge_at_most(shard, key, now_ms, usize::MAX);
    }

    /// Purges the expired data of a key, but at most [`PURGE_STEP`] members. Returns whether more
    /// have expired.
    pub(crate) fn purge_step(&self, shard: &mut Shard, key: KeyRef<'_>, now_ms: u64) -> bool {
        let purged = self.purge_at_most(shard, key, now_ms, PURGE_STEP);
        purged.is_some()
            && shard.find(key.hash, key.name).is_some_and(|entry| entry.has_expired_members(now_ms))
    }

    /// Purges the expired data of a key in steps, between which others can lock its shard.
    pub fn purge_in_steps(&self, key: KeyRef<'_>, now_ms: u64) {
        let shard = self.shard(self.lock_of(key));
        let has_expired = shard.read().next_expiry_ms() <= now_ms;
        while has_expired && self.purge_step(&mut shard.write(), key, now_ms) {}
    }

    /// Whether expired members of a key wait to be purged.
    pub fn has_expired_members(&self, key: KeyRef<'_>, now_ms: u64) -> bool {
        let shard = self.shard(self.lock_of(key)).read();
        shard.find(key.hash, key.name).is_some_and(|entry| entry.has_expired_members(now_ms))
    }

    /// Purges the expired data of an entry, but about `max` members at most. Returns the
    /// number of purged members, or `None` if nothing had expired.
    ///
    /// Expiry is not replicated, because each peer expires the data by its own clock.
    pub(super) fn purge_at_most(
        &self,
        shard: &mut Shard,
        key: KeyRef<'_>,
        now_ms: u64,
        max: usize,
    ) -> Option<usize> {
        let position = shard.position(key.hash, key.name)?;
        let entry = shard.at_mut(position)?;
        if entry.first_expiry_ms() > now_ms {
            return None;
        }
        let (is_past, was_processed) = (entry.is_past(now_ms), entry.flags.has(EXPIRED));
        if is_past && was_processed {
            return None;
        }
        let before = EntrySummary::of(entry);
        let kind = self.observed.reports_events().then(|| entry.kind(now_ms)).flatten();
        let expired = self.purge_members(entry, key, now_ms, max);
        let gone = entry.kind(now_ms).is_none();
        if gone {
            entry.state.shrink_emptied();
        }
        let is_fully_expired = entry.is_fully_expired() && !entry.flags.has(DIRTY);
        let key_expired = gone && before.visible;
        let (cause, is_seen) =
            (Cause::Expiry { is_final: is_fully_expired }, expired > 0 || key_expired);
        self.conclude(
            shard,
            (key, position),
            Change { cause, before: Some(before), is_seen },
            now_ms,
        );
        self.set_aside_superseded(key.db, shard, position);
        RemovalCounts::add(&self.counts.expired_members, expired);
        RemovalCounts::add(&self.counts.expired_keys, usize::from(key_expired));
        if is_fully_expired || gone && !self.history.keeps_invisible_entries() {
            let removed = shard.remove(key.hash, key.name).filter(Entry::is_large);
            self.deferred_frees.take(removed.map(Garbage::Entry).into_iter().collect());
        }
        self.notify_expired(key, kind.filter(|_| expired > 0), key_expired);
        Some(expired)
    }

    /// Purges expired members unless the whole key has expired, and tells the recorder of both.
    fn purge_members(&self, entry: &mut Entry, key: KeyRef<'_>, now_ms: u64, max: usize) -> usize {
        let noted = self.recording.noted(&key);
        if let Some(noted) = noted.filter(|it| it.has_events && entry.has_just_expired(now_ms)) {
            noted.note_whole();
        }
        let note = &mut |member: &[u8]| noted.into_iter().for_each(|it| it.note_member(member));
        match entry.is_past(now_ms) {
            true => 0,
            false => entry.purge_members(self.me(), now_ms, self.tombstones(), max, note),
        }
    }

    /// Publishes the keyspace events of an expiry. `members` is the key's type if members have
    /// expired; `key_expired` means that the key is no longer visible.
    fn notify_expired(&self, key: KeyRef<'_>, members: Option<Kind>, key_expired: bool) {
        if !self.observed.reports_expiry(key) {
            return;
        }
        let members = members.filter(|kind| kind.rules().announces_expired_members);
        match members {
            Some(Kind::Hash) => self.observed.event(EventClasses::HASH, "hexpired", key),
            Some(Kind::SortedSet) => {
                self.observed.event(EventClasses::SORTED_SET, "zexpired", key);
            }
            Some(_) => self.observed.event(EventClasses::SET, "sexpired", key),
            None => {}
        }
        match (key_expired, members) {
            (true, Some(_)) => self.observed.event(EventClasses::GENERIC, "del", key),
            (true, None) => self.observed.event(EventClasses::EXPIRED, "expired", key),
            (false, _) => {}
        }
    }
}
