//! Reads the history of a key, and derives the hours and days of its latest minutes.

use super::buckets::{Aggregation, Bucket, GAUGE, HistoryField, Period, Resolution};
use super::history_writes::ScopeHistory;
use crate::forms::AccessError;
use crate::key::KeyRef;
use crate::table::MINUTE_MS;
use headcount_base::decimal::Decimal;
use headcount_base::derived_key::Derived;
use headcount_base::number::parse_u64;
use headcount_config::RecordingRules;
use std::collections::BTreeMap;

/// The sums or the peaks of a key. Each resolution has all that was recorded, as far back as it is
/// kept. Days overlap where the time zone has changed, but nothing is in two of them.
#[derive(Debug, Default)]
pub struct Series([BTreeMap<Period, Decimal>; 3]);

impl Series {
    /// The values of one resolution.
    pub fn at(&self, resolution: Resolution) -> &BTreeMap<Period, Decimal> {
        &self.0[resolution as usize]
    }

    pub fn is_empty(&self) -> bool {
        self.0.iter().all(BTreeMap::is_empty)
    }
}

impl Aggregation {
    /// Adds `value` to a sum, or raises a peak to it.
    pub fn include(self, known: &mut Decimal, value: &Decimal) {
        match self {
            Aggregation::Sum => *known += value,
            Aggregation::Max if value > known => known.clone_from(value),
            Aggregation::Max => {}
        }
    }
}

/// All that is kept of a key.
#[derive(Debug, Default)]
pub struct KeyHistory {
    pub sums: Series,
    pub peaks: Series,
    /// The start of the minute from which a counter has peaks (Unix ms).
    pub gauge_since_ms: Option<u64>,
    /// For each resolution, the Unix time before which buckets are not kept, or were not.
    pub kept_from_ms: [u64; 3],
    /// The key's present value, if it is a counter.
    pub value: Option<Decimal>,
}

impl KeyHistory {
    pub fn series(&self, aggregation: Aggregation) -> &Series {
        match aggregation {
            Aggregation::Sum => &self.sums,
            Aggregation::Max => &self.peaks,
        }
    }

    fn include(&mut self, aggregation: Aggregation, bucket: Bucket, value: &Decimal) {
        if bucket.is_kept(&self.kept_from_ms) {
            let is_sum = aggregation == Aggregation::Sum;
            let series = if is_sum { &mut self.sums } else { &mut self.peaks };
            let known = series.0[bucket.resolution as usize].entry(bucket.period).or_default();
            aggregation.include(known, value);
        }
    }

    fn include_field(&mut self, field: &[u8], value: &Decimal, rules: &RecordingRules) {
        match HistoryField::parse(field) {
            Some(HistoryField::Bucket(of, bucket)) => self.include(of, bucket, value),
            Some(HistoryField::LoneMinute(at_ms)) if !value.is_zero() => {
                for bucket in Bucket::all_at(at_ms, &rules.history_zone) {
                    self.include(Aggregation::Sum, bucket, value);
                }
            }
            _ => {}
        }
    }
}

impl ScopeHistory<'_, '_> {
    /// Reads the history of a key.
    ///
    /// # Errors
    /// [`AccessError::NeedsExclusive`] if the scope holds the key only shared.
    pub fn read(
        &mut self,
        key: KeyRef<'_>,
        rules: &RecordingRules,
    ) -> Result<KeyHistory, AccessError> {
        if !self.keys.is_exclusive(key) {
            return Err(AccessError::NeedsExclusive);
        }
        self.write_sums(self.keys.keyspace.lock_of(key));
        let name = Derived::History.name(key.name);
        let stored = KeyRef::new(key.db, &name);
        self.keys.purge_opened(stored);
        let trimmed_ms = self.keys.keyspace.recording.trim_horizons.get(self.keys.now_ms);
        // The parts of a bucket that was removed are gone too.
        let kept_from_ms = |it: Resolution| {
            let trimmed_ms = trimmed_ms[it as usize..].iter().copied();
            trimmed_ms.fold(it.kept_from_ms(rules, self.keys.now_ms), u64::max)
        };
        let mut history = KeyHistory {
            kept_from_ms: Resolution::ALL.map(kept_from_ms),
            value: self.counter_value(key),
            ..KeyHistory::default()
        };
        let Ok(Some(hash)) = self.keys.hash(stored) else { return Ok(history) };
        history.gauge_since_ms =
            hash.get(GAUGE).and_then(|minute| parse_u64(&minute)?.checked_mul(MINUTE_MS));
        for (field, value) in hash.fields() {
            if let Some(value) = Decimal::parse(&value) {
                history.include_field(field, &value, rules);
            }
        }
        Ok(history)
    }
}
