//! Histories: hashes with a field for each minute, hour and day (docs/design/recording.md).
//!
//! A field is named `m`, `h` or `d` and the number of its bucket since 1970, as in `m29970000`.
//! Such a field is a counter with the sum. A peak has a field for each replica that has noted one,
//! whose name goes on with a colon and that replica.

use super::hash::HashEdit;
use super::members::{EditTarget, Missing};
use super::recorded::RecordedKeys;
use crate::forms::AccessError;
use crate::key::KeyRef;
use crate::locks::sync::RwLockWriteGuard;
use crate::scope::{Guard, Guards, Keys};
use crate::table::{Keyspace, MINUTE_MS, Shard, db_of};
use headcount_base::decimal::Decimal;
use headcount_base::derived_key::Derived;
use headcount_base::is_planted;
use headcount_base::number::parse_u64;
use headcount_config::RecordingRules;
use headcount_crdt::{Kind, MemberDeadline::Keep};
use smallvec::SmallVec;
use std::sync::atomic::Ordering::Relaxed;

/// The letters and the lengths of the buckets, in the order of `history-retention`.
const RESOLUTIONS: [(u8, u64); 3] =
    [(b'm', MINUTE_MS), (b'h', 60 * MINUTE_MS), (b'd', 24 * 60 * MINUTE_MS)];
/// The estimated memory of a field.
const FIELD_BYTES: usize = 50;
/// A table of pending sums with room for no more than so many is kept for the next batch.
const KEPT_SUMS_MAX: usize = 16;
/// Number of fields that are removed under one lock.
const TRIMMED_AT_ONCE: usize = 512;

/// The two series in a history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Aggregation {
    Sum,
    Max,
}

type FieldName = SmallVec<[u8; 32]>;

/// The fields with the sums of the minute, hour and day of a Unix time.
pub(super) fn sum_fields(at_ms: u64) -> [FieldName; 3] {
    RESOLUTIONS.map(|(letter, length_ms)| {
        let mut name = FieldName::from_slice(&[letter]);
        name.extend_from_slice(itoa::Buffer::new().format(at_ms / length_ms).as_bytes());
        name
    })
}

/// What the name of a field says.
struct Bucket {
    /// The position in [`RESOLUTIONS`].
    resolution: usize,
    start_ms: u64,
    aggregation: Aggregation,
}

impl Bucket {
    /// Returns `None` for other fields, which clients may have added.
    fn parse(field: &[u8]) -> Option<Bucket> {
        let (letter, rest) = field.split_first()?;
        let resolution = RESOLUTIONS.iter().position(|(known, _)| known == letter)?;
        let number = rest.split(|byte| *byte == b':').next()?;
        let start_ms = parse_u64(number)?.checked_mul(RESOLUTIONS[resolution].1)?;
        let aggregation = if number == rest { Aggregation::Sum } else { Aggregation::Max };
        Some(Bucket { resolution, start_ms, aggregation })
    }

    fn is_kept(&self, rules: &RecordingRules, now_ms: u64) -> bool {
        let age = now_ms.saturating_sub(self.start_ms) / RESOLUTIONS[self.resolution].1;
        age <= rules.history_retention[self.resolution].into()
    }
}

impl RecordedKeys<'_> {
    /// Removes some buckets that are older than their retention (H3). Returns the numbers of the
    /// fields that the history had, and of those that were removed.
    pub fn trim_history(&self, history: KeyRef<'_>) -> (usize, usize) {
        let mut keys = self.open(&[history]);
        let Ok(Some(hash)) = keys.hash(history) else { return (0, 0) };
        let is_old = |field: &&[u8]| {
            Bucket::parse(field).is_some_and(|it| !it.is_kept(self.rules, self.now_ms))
        };
        let old: Vec<_> =
            hash.iter().filter(is_old).take(TRIMMED_AT_ONCE).map(FieldName::from_slice).collect();
        let fields = hash.len();
        for field in &old {
            _ = keys.edit_hash(history, Missing::Skip, |hash| hash.remove(field));
        }
        (fields, old.len())
    }
}

impl Keys<'_> {
    /// Adds an increment that was just applied to the key's history, if it has one.
    #[inline(always)]
    pub fn record_increment(&self, key: KeyRef<'_>, by: i64) {
        let keyspace = self.keyspace;
        if keyspace.recording.has_history(key.name) {
            let note = |shard: &Shard| keyspace.note_increment(shard, key, by, self.now_ms);
            self.with_shard(keyspace.lock_of(key), note);
        }
    }

    /// Adds a decimal increment to the history of a key that has one, and is held exclusively.
    pub fn record_decimal(&mut self, key: KeyRef<'_>, by: &Decimal) {
        self.edit_buckets(key, self.now_ms, b"", |history, field| {
            let tag = history.write.tag;
            !by.is_zero() && history.change(field, Keep, |sum| sum.add_decimal(tag, by))
        });
    }

    /// Raises this replica's peaks of the present minute, hour and day to the key's size (H2).
    pub(super) fn record_peak(&mut self, key: KeyRef<'_>) {
        let Some(size) = self.size_of(key).filter(|size| *size > 0) else { return };
        let me = self.keyspace.me();
        let writer = match is_planted!(PeaksShareField) {
            true => ":".to_owned(),
            false => format!(":{:x}.{:x}", me.node, me.epoch),
        };
        self.edit_buckets(key, self.now_ms, writer.as_bytes(), |history, field| {
            let known = history.view().get(field).and_then(|peak| peak.integer().ok());
            known < Some(size) && history.set(field, size.to_string().as_bytes(), Keep)
        });
    }

    fn size_of(&self, key: KeyRef<'_>) -> Option<i64> {
        let size = match self.kind(key).ok()?? {
            Kind::Set => self.set(key).ok()??.len() as u128,
            Kind::Hash => self.hash(key).ok()??.len() as u128,
            Kind::SortedSet => self.sorted(key).ok()??.len() as u128,
            Kind::List => self.list(key).ok()??.len() as u128,
            Kind::Stream => self.stream(key).ok()??.length() as u128,
            Kind::Limit => self.limit_usage(key, None).ok()?.others,
            _ => return None,
        };
        Some(size.try_into().unwrap_or(i64::MAX))
    }

    /// Writes the pending sums of a shard that the scope holds exclusively.
    pub(crate) fn write_sums(&mut self, lock: u32) {
        let Some(mut sums) = self.shard_by_lock(lock).sums.get_mut().take() else { return };
        for pending in sums.drain().filter(|pending| pending.sum != 0) {
            let key = KeyRef::new(db_of(lock), &pending.name);
            self.add_to_buckets(key, pending.sum, pending.at_ms);
        }
        if sums.capacity() <= KEPT_SUMS_MAX {
            *self.shard_by_lock(lock).sums.get_mut() = Some(sums);
        }
    }

    /// Writes the increment that was just recorded by itself, after all earlier ones, so that the
    /// counter cells of its buckets end with it. Returns false if the history has no room for it.
    pub(super) fn write_last_increment(&mut self, key: KeyRef<'_>, by: i64) -> bool {
        let minute = self.now_ms / MINUTE_MS;
        let mut sums = self.shard_mut(key).sums.get_mut().iter_mut().flat_map(|it| it.iter_mut());
        let own = sums.find(|it| it.at_ms / MINUTE_MS == minute && *it.name == *key.name);
        let Some(own) = own.filter(|_| by != 0) else { return false };
        own.sum -= i128::from(by);
        self.write_sums(self.keyspace.lock_of(key));
        self.add_to_buckets(key, by.into(), self.now_ms)
    }

    fn add_to_buckets(&mut self, key: KeyRef<'_>, by: i128, at_ms: u64) -> bool {
        self.edit_buckets(key, at_ms, b"", |history, field| {
            let write = history.write;
            if let (EditTarget::Members(hash), Ok(by)) = (&mut history.target, by.try_into())
                && hash.count(&write, field, by).is_some()
            {
                history.changed = true;
                return false;
            }
            history.change(field, Keep, |sum| sum.add(write.tag, by))
        })
    }

    /// Calls `edit` for the three fields of a time, which returns whether it has added the field.
    /// Returns false, and changes nothing, if the memory limit allows no further minute.
    fn edit_buckets(
        &mut self,
        key: KeyRef<'_>,
        at_ms: u64,
        suffix: &[u8],
        edit: impl Fn(&mut HashEdit<'_>, &[u8]) -> bool,
    ) -> bool {
        let (recording, name) = (&self.keyspace.recording, Derived::History.name(key.name));
        let (history, mut fields) = (KeyRef::new(key.db, &name), sum_fields(at_ms));
        fields.iter_mut().for_each(|field| field.extend_from_slice(suffix));
        let edit_all = |history: &mut HashEdit<'_>| {
            let view = history.view();
            if !recording.allowance().admits(!view.is_empty()) && !view.contains(&fields[0]) {
                recording.status.lock().left_out_ms = Some(at_ms);
                return false;
            }
            let added = fields.iter().filter(|field| edit(history, field)).count();
            recording.note_growth(added * FIELD_BYTES);
            true
        };
        let edited = self.edit_hash(history, Missing::Create, edit_all).or_else(|_| {
            self.displace(history);
            self.edit_hash(history, Missing::Create, edit_all)
        });
        edited == Ok(Some(true))
    }

    /// The start and the value of each stored bucket of a key, in no order, and of a peak once for
    /// each replica. The buckets are the longest whose length divides all `multiples_ms`.
    ///
    /// # Errors
    /// [`AccessError::NeedsExclusive`] if the scope holds the key only shared.
    pub fn history(
        &mut self,
        key: KeyRef<'_>,
        aggregation: Aggregation,
        multiples_ms: &[u64],
    ) -> Result<Vec<(u64, Decimal)>, AccessError> {
        if !self.is_exclusive(key) {
            return Err(AccessError::NeedsExclusive);
        }
        self.write_sums(self.keyspace.lock_of(key));
        let name = Derived::History.name(key.name);
        let history = KeyRef::new(key.db, &name);
        self.purge_opened(history);
        let divides =
            |(_, length_ms): &(u8, u64)| multiples_ms.iter().all(|ms| ms % length_ms == 0);
        let resolution = RESOLUTIONS.iter().rposition(divides).unwrap_or(0);
        let (Ok(Some(history)), Some(rules)) =
            (self.hash(history), self.keyspace.recording.rules())
        else {
            return Ok(Vec::new());
        };
        let is_wanted = |it: &Bucket| {
            (it.resolution, it.aggregation) == (resolution, aggregation)
                && it.is_kept(rules, self.now_ms)
        };
        let buckets = history.fields().filter_map(|(field, value)| {
            Some((Bucket::parse(field).filter(is_wanted)?.start_ms, Decimal::parse(&value)?))
        });
        Ok(buckets.collect())
    }
}

impl Keyspace {
    /// Writes the pending sums of a shard, without releasing it.
    pub(crate) fn write_sums_of<'k>(
        &'k self,
        lock: u32,
        mut shard: RwLockWriteGuard<'k, Shard>,
    ) -> RwLockWriteGuard<'k, Shard> {
        let Some(sums) = shard.sums.get_mut() else { return shard };
        let Some(now_ms) = sums.iter().map(|pending| pending.at_ms).max() else { return shard };
        let mut keys = Keys::new(self, Guards::One(lock, Guard::Exclusive(shard)), None, now_ms);
        keys.write_sums(lock);
        match std::mem::replace(&mut keys.guards, Guards::none()) {
            Guards::One(_, Guard::Exclusive(shard)) => shard,
            _ => unreachable!("a scope keeps the locks with which it was created"),
        }
    }

    /// Writes all pending sums, for a node that may never drain. The caller blocks scripts.
    pub fn write_all_sums(&self) {
        if self.recording.has_sums.swap(false, Relaxed) {
            for lock in self.locks_in_use() {
                drop(self.write_sums_of(lock, self.shard(lock).write()));
            }
        }
    }
}
