//! Writes increments and peaks into the history of a key (docs/design/recording.md).
//!
//! INCR holds its shard shared, so it only adds to a pending sum. The history is in the same shard,
//! and a drain writes the sums first. So the cost is one hash increment for each key of a batch,
//! however often the key was incremented. ONCE writes its minute at once and notes its position, so
//! that a duplicate is cancelled there as it is in the counter.
//!
//! A counter of integers that was never set or reset is sent with its node's count alone, and so is
//! its minute (H1). A batch that changes its deadline has all counts, because the counter may
//! expire on a peer first. The minute is the history's *busy* field, which the running digest
//! leaves out and batches prefetch.
//!
//! A crash during a catch-up can separate a counter from its history. Sending both in one
//! anti-entropy answer would not prevent that, because the first batch after a gap has the whole
//! count, but only the present minute.

use super::buckets::{Bucket, GAUGE, lone_minute_field};
use super::hash::HashEdit;
use super::members::{EditTarget, Missing};
use crate::forms::{DIRTY, Entry, PARTLY_DIRTY, State};
use crate::key::KeyRef;
use crate::locks::sync::RwLockWriteGuard;
use crate::scope::{Guard, Guards, Keys};
use crate::table::{Keyspace, Level, MINUTE_MS, Shard, db_of};
use headcount_base::decimal::Decimal;
use headcount_base::derived_key::Derived;
use headcount_base::is_planted;
use headcount_crdt::{Kind, MemberDeadline::Keep};
use std::sync::atomic::Ordering::Relaxed;

/// The estimated memory of a field.
const FIELD_BYTES: usize = 50;

/// The increment of a score, if it is recorded as an integer.
pub(super) fn whole_score(by: f64) -> Option<i64> {
    Some(by as i64).filter(|whole| *whole as f64 == by)
}

/// Any other increment of a score as it is recorded; `None` if it is infinite.
pub fn score_fraction(by: f64) -> Option<Decimal> {
    // The shortest digits are those that the client has sent.
    let parse = |digits: String| Decimal::parse(digits.as_bytes());
    parse(by.to_string()).or_else(|| parse(format!("{by:.17}")))
}

/// Reads and writes the histories of the keys that a scope holds.
pub struct ScopeHistory<'a, 'k> {
    pub(super) keys: &'a mut Keys<'k>,
}

impl ScopeHistory<'_, '_> {
    /// Adds an increment of a field or score that was just applied to the key's history, if it has
    /// one.
    #[inline(always)]
    pub fn record_increment(&self, key: KeyRef<'_>, by: i64) {
        self.note_if_recorded(key, by, None);
    }

    /// As [`ScopeHistory::record_increment`], for an increment that has taken a counter to `value`.
    #[inline(always)]
    pub fn record_count(&self, key: KeyRef<'_>, by: i64, value: i64) {
        self.note_if_recorded(key, by, Some(value));
    }

    #[inline(always)]
    fn note_if_recorded(&self, key: KeyRef<'_>, by: i64, value: Option<i64>) {
        let keyspace = self.keys.keyspace;
        if keyspace.recording.has_history(key.name) {
            let note = |shard: &Shard| {
                keyspace.recording.note_increment(shard, key, by, value, self.keys.now_ms)
            };
            self.keys.with_shard(keyspace.lock_of(key), note);
        }
    }

    /// Adds a decimal increment that was just applied to the history of a key that has one, and is
    /// held exclusively.
    pub fn record_decimal(&mut self, key: KeyRef<'_>, by: &Decimal) {
        if by.is_zero() {
            return;
        }
        let has_fallen = *by < Decimal::default();
        let level = self.counter_value(key).map(|value| Level {
            highest: if has_fallen { &value - by } else { value },
            has_fallen,
        });
        self.add_to_minute(key, self.keys.now_ms, level, |history, field| {
            let tag = history.write.tag;
            history.change(field, Keep, |sum| sum.add_decimal(tag, by));
        });
    }

    /// As [`ScopeHistory::record_decimal`], for an increment of a score. An infinite one is left
    /// out.
    pub fn record_score(&mut self, key: KeyRef<'_>, by: f64) {
        if let Some(by) = whole_score(by) {
            return self.record_increment(key, by);
        }
        if let Some(by) = score_fraction(by) {
            self.record_decimal(key, &by);
        }
    }

    /// Notes the size of a collection, or the value of a gauge, as a peak of the present (H2).
    pub(super) fn record_peak(&mut self, key: KeyRef<'_>) {
        if let Some(size) = self.size_of(key) {
            let name = Derived::History.name(key.name);
            self.raise_peaks(KeyRef::new(key.db, &name), self.keys.now_ms, &size);
        }
    }

    fn size_of(&self, key: KeyRef<'_>) -> Option<Decimal> {
        let size = match self.keys.kind(key).ok()?? {
            Kind::String => {
                let history = Derived::History.name(key.name);
                let is_gauge = self.keys.hash(KeyRef::new(key.db, &history)).ok()??.contains(GAUGE);
                return self.counter_value(key).filter(|_| is_gauge);
            }
            Kind::Set => self.keys.set(key).ok()??.len() as u128,
            Kind::Hash => self.keys.hash(key).ok()??.len() as u128,
            Kind::SortedSet => self.keys.sorted(key).ok()??.len() as u128,
            Kind::List => self.keys.list(key).ok()??.len() as u128,
            Kind::Stream => self.keys.stream(key).ok()??.length() as u128,
            Kind::Limit => self.keys.limit_usage(key, None).ok()?.others,
            #[cfg(feature = "trial")]
            _ => return None,
        };
        Some(i128::from(size.try_into().unwrap_or(i64::MAX)).into())
    }

    /// The value of a string that is a number.
    pub(super) fn counter_value(&self, key: KeyRef<'_>) -> Option<Decimal> {
        Decimal::parse(&self.keys.entry(key).ok()??.string(self.keys.now_ms).ok()??)
    }

    /// Raises this replica's peaks of a minute, and of its hour and day.
    fn raise_peaks(&mut self, history: KeyRef<'_>, at_ms: u64, peak: &Decimal) {
        let rules = self.keys.keyspace.recording.rules();
        let Some(rules) = rules.filter(|_| *peak > Decimal::default()) else { return };
        let me = self.keys.keyspace.me();
        let writer = match is_planted!(PeaksShareField) {
            true => ":".to_owned(),
            false => format!(":{:x}.{:x}", me.node, me.epoch),
        };
        let mut fields = Bucket::all_at(at_ms, &rules.history_zone).map(|it| it.field());
        fields.iter_mut().for_each(|field| field.extend_from_slice_copy(writer.as_bytes()));
        self.edit_history(history, at_ms, &fields[0], |history| {
            for field in &fields {
                let known = history.view().get(field).and_then(|known| Decimal::parse(&known));
                if known.as_ref() < Some(peak) {
                    history.set(field, peak.to_string().as_bytes(), Keep);
                }
            }
        });
    }

    /// Writes the pending sums of a shard that the scope holds exclusively.
    pub(crate) fn write_sums(&mut self, lock: u32) {
        let mut sums = std::mem::take(self.keys.shard_by_lock(lock).sums.get_mut());
        for pending in sums.as_slice().iter().filter(|it| it.sum != 0 || it.level.is_some()) {
            let key = KeyRef { db: db_of(lock), name: &pending.name, hash: pending.hash };
            self.add_to_minute(key, pending.at_ms, pending.level, |history, field| {
                history.add_to_sum(field, pending.sum);
            });
        }
        sums.retain(|_| false);
        *self.keys.shard_by_lock(lock).sums.get_mut() = sums;
    }

    /// Writes the increment that was just recorded by itself, after all earlier ones, so that the
    /// counter cell of its minute ends with it. Returns false if the history has no room for it.
    pub(super) fn write_last_increment(&mut self, key: KeyRef<'_>, by: i64) -> bool {
        let now_ms = self.keys.now_ms;
        let own = self.keys.shard_mut(key).sums.get_mut().find(key, now_ms);
        let Some(own) = own.filter(|_| by != 0) else { return false };
        own.sum -= i128::from(by);
        let level = own.level.take();
        self.write_sums(self.keys.keyspace.lock_of(key));
        self.add_to_minute(key, self.keys.now_ms, level, |history, field| {
            history.add_to_sum(field, by.into());
        })
    }

    /// Calls `add` for the field of a minute (H1), and notes the `level` of a counter if that is a
    /// gauge (H4). Returns false if the history has no room.
    fn add_to_minute(
        &mut self,
        key: KeyRef<'_>,
        at_ms: u64,
        level: Option<Level<impl Into<Decimal>>>,
        add: impl Fn(&mut HashEdit<'_>, &[u8]),
    ) -> bool {
        let has_fallen = level.as_ref().is_some_and(|it| it.has_fallen);
        let name = Derived::History.short_name(key.name);
        let stored = KeyRef::new(key.db, &name);
        let shard = self.keys.shard_mut(key);
        let has_only_sums = |it: &Entry| !it.flags.has(DIRTY) || it.flags.has(PARTLY_DIRTY);
        let omits_others = shard.find(key.hash, key.name).is_some_and(Entry::can_omit_other_counts)
            && shard.find(stored.hash, stored.name).is_some_and(has_only_sums);
        let field = lone_minute_field(at_ms);
        let is_gauge = self.edit_history(stored, at_ms, &field, |history| {
            add(history, &field);
            let was_gauge = history.view().contains(GAUGE);
            if has_fallen && !was_gauge {
                history.set(GAUGE, itoa::Buffer::new().format(at_ms / MINUTE_MS).as_bytes(), Keep);
            }
            was_gauge || has_fallen
        });
        if let (Some(true), Some(level)) = (is_gauge, level) {
            self.raise_peaks(stored, at_ms, &level.highest.into());
        }
        if omits_others
            && let Some(entry) = self.keys.shard_mut(key).find(stored.hash, stored.name)
            && entry.flags.has(DIRTY)
            && matches!(*entry.state, State::Hash(_))
        {
            entry.flags.raise(PARTLY_DIRTY);
        }
        is_gauge.is_some()
    }

    /// Edits a history. Returns `None`, and changes nothing, if it lacks the field `minute` and the
    /// memory limit allows no further one.
    fn edit_history<R>(
        &mut self,
        history: KeyRef<'_>,
        at_ms: u64,
        minute: &[u8],
        edit: impl Fn(&mut HashEdit<'_>) -> R,
    ) -> Option<R> {
        let recording = &self.keys.keyspace.recording;
        let edit_if_room = |history: &mut HashEdit<'_>| {
            let fields = history.view().len();
            if !recording.history_allowance().admits(fields > 0) && !history.view().contains(minute)
            {
                recording.status.lock().left_out_ms = Some(at_ms);
                return None;
            }
            let result = edit(history);
            recording
                .note_history_growth(history.view().len().saturating_sub(fields) * FIELD_BYTES);
            Some(result)
        };
        let edited = self.keys.edit_hash(history, Missing::Create, edit_if_room).or_else(|_| {
            self.keys.copies().displace(history);
            self.keys.edit_hash(history, Missing::Create, edit_if_room)
        });
        edited.ok()??
    }
}

impl HashEdit<'_> {
    /// Adds to a field of a history, whose sum may exceed 64 bits.
    pub(super) fn add_to_sum(&mut self, field: &[u8], by: i128) {
        let write = self.write;
        if by == 0 {
            return;
        }
        if let EditTarget::Members(hash) = &mut self.target
            && hash.add_to_count(&write, field, by).is_some()
        {
            self.changed = true;
            return;
        }
        self.change(field, Keep, |sum| sum.add_apart(write.tag, by));
    }
}

/// Writes the pending sums of whole shards to the histories of their keys.
#[derive(Clone, Copy)]
pub struct Histories<'k> {
    pub(super) keyspace: &'k Keyspace,
}

impl<'k> Histories<'k> {
    /// Writes the pending sums of a shard, without releasing it.
    pub(crate) fn write_sums_of(
        self,
        lock: u32,
        mut shard: RwLockWriteGuard<'k, Shard>,
    ) -> RwLockWriteGuard<'k, Shard> {
        let sums = shard.sums.get_mut().as_slice();
        let Some(now_ms) = sums.iter().map(|pending| pending.at_ms).max() else { return shard };
        let mut keys =
            Keys::new(self.keyspace, Guards::One(lock, Guard::Exclusive(shard)), None, now_ms);
        keys.history().write_sums(lock);
        match std::mem::replace(&mut keys.guards, Guards::none()) {
            Guards::One(_, Guard::Exclusive(shard)) => shard,
            _ => unreachable!("a scope keeps the locks with which it was created"),
        }
    }

    /// Writes all pending sums, for a node that may never drain. The caller blocks scripts.
    pub fn write_all_sums(self) {
        if self.keyspace.recording.has_sums.swap(false, Relaxed) {
            for lock in self.keyspace.locks_in_use() {
                drop(self.write_sums_of(lock, self.keyspace.shard(lock).write()));
            }
        }
    }
}
