//! Reads the history of a key, and derives the hours and days of its latest minutes.

use super::buckets::{Aggregation, Bucket, GAUGE, HistoryField, Period, Resolution};
use super::hash::HashView;
use super::history_writes::ScopeHistory;
use crate::forms::AccessError;
use crate::key::KeyRef;
use crate::table::MINUTE_MS;
use headcount_base::Name;
use headcount_base::decimal::Decimal;
use headcount_base::derived_key::Derived;
use headcount_base::number::parse_u64;
use headcount_config::{RecordingRules, Zone};
use headcount_crdt::StringValue;
use smallvec::SmallVec;

/// The sums or the peaks of a key. Each resolution has all that was recorded, as far back as it is
/// kept. Days overlap where the time zone has changed, but nothing is in two of them.
#[derive(Debug, Default)]
pub struct Series([Vec<(Period, Decimal)>; 3]);

impl Series {
    /// The values of one resolution, in the order of their periods.
    pub fn at(&self, resolution: Resolution) -> &[(Period, Decimal)] {
        &self.0[resolution as usize]
    }

    pub fn is_empty(&self) -> bool {
        self.0.iter().all(Vec::is_empty)
    }

    /// Sorts the values of each resolution, and combines those of one period.
    fn combine(&mut self, aggregation: Aggregation) {
        for values in &mut self.0 {
            values.sort_unstable_by_key(|(period, _)| *period);
            values.dedup_by(|(period, value), (known_period, known)| {
                let is_same = period == known_period;
                if is_same {
                    aggregation.include(known, value);
                }
                is_same
            });
        }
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

    /// Fills both series from fields of a history, which come in any order.
    fn fill<'f>(&mut self, fields: impl Iterator<Item = (&'f [u8], StringValue<'f>)>, zone: &Zone) {
        let mut lone_minutes = Vec::new();
        for (field, value) in fields {
            let integer = value.integer().map(|it| Decimal::from(i128::from(it)));
            let Some(value) = integer.or_else(|| Decimal::parse(&value)) else { continue };
            match HistoryField::parse(field) {
                Some(HistoryField::Bucket(of, bucket)) => self.push(of, bucket, value),
                Some(HistoryField::LoneMinute(at_ms)) if !value.is_zero() => {
                    lone_minutes.push((at_ms, value));
                }
                _ => {}
            }
        }
        lone_minutes.sort_unstable_by_key(|(at_ms, _)| *at_ms);
        for resolution in Resolution::ALL {
            let mut minutes = lone_minutes.iter().peekable();
            while let Some((at_ms, first)) = minutes.next() {
                let (bucket, mut sum) = (Bucket::at(resolution, *at_ms, zone), first.clone());
                while let Some((_, value)) = minutes.next_if(|it| it.0 < bucket.period.end_ms) {
                    sum += value;
                }
                self.push(Aggregation::Sum, bucket, sum);
            }
        }
        self.sums.combine(Aggregation::Sum);
        self.peaks.combine(Aggregation::Max);
    }

    fn push(&mut self, aggregation: Aggregation, bucket: Bucket, value: Decimal) {
        if bucket.is_kept(&self.kept_from_ms) {
            let (series, value) = match aggregation {
                Aggregation::Sum => (&mut self.sums, value),
                Aggregation::Max => (&mut self.peaks, value.max(Decimal::default())),
            };
            series.0[bucket.resolution as usize].push((bucket.period, value));
        }
    }
}

/// How much of a history is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HistoryExtent {
    Whole,
    /// Only the latest minute of the sums, or of the peaks if there is no sum. The read may find
    /// nothing although there are earlier minutes.
    LatestMinute,
}

/// The names of the fields of [`HistoryExtent::LatestMinute`].
fn fields_of_latest_minute(history: &HashView<'_>) -> SmallVec<Name, 1> {
    let (mut highest, mut names) = ((false, None), SmallVec::new());
    for name in history.iter() {
        let rank = match HistoryField::parse(name) {
            Some(HistoryField::LoneMinute(at_ms)) => (true, Some(at_ms)),
            Some(HistoryField::Bucket(of, Bucket { resolution, period })) => {
                let minute_ms = (resolution == Resolution::Minute).then_some(period.start_ms);
                (of == Aggregation::Sum, minute_ms)
            }
            None => continue,
        };
        if rank > highest {
            highest = rank;
            names.clear();
        }
        if rank == highest && rank.1.is_some() {
            names.push(Name::from_slice(name));
        }
    }
    names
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
        self.read_part(key, rules, HistoryExtent::Whole)
    }

    /// As [`ScopeHistory::read`], for a part of the history.
    ///
    /// # Errors
    /// [`AccessError::NeedsExclusive`] if the scope holds the key only shared.
    pub fn read_part(
        &mut self,
        key: KeyRef<'_>,
        rules: &RecordingRules,
        extent: HistoryExtent,
    ) -> Result<KeyHistory, AccessError> {
        if !self.keys.is_exclusive(key) {
            return Err(AccessError::NeedsExclusive);
        }
        self.write_sums(self.keys.keyspace.lock_of(key));
        let name = Derived::History.short_name(key.name);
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
        match extent {
            HistoryExtent::Whole => history.fill(hash.fields(), &rules.history_zone),
            HistoryExtent::LatestMinute => {
                let names = hash.picked(|| fields_of_latest_minute(&hash));
                let fields = names.iter().filter_map(|name| Some((&**name, hash.get(name)?)));
                history.fill(fields, &rules.history_zone);
            }
        }
        Ok(history)
    }
}
