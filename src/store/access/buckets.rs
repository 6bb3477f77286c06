//! The fields of a history, and the times that they cover (docs/design/recording.md).
//!
//! | name | holds |
//! |---|---|
//! | `n29970000` | a sum of that minute since 1970 which no hour or day includes yet |
//! | `m29970000`, `h499500`, `d20812` | the sum of a minute, an hour or a day in UTC |
//! | `l29969220+1380` | the sum of a local day: its first minute, and its number of minutes |
//! | one of the last four, a colon and a replica | the peak that this replica has noted |
//! | `gauge` | the minute in which a counter was first decremented |
//!
//! Releases up to 0.5.0 have added each increment to three fields: its minute, hour and day in UTC.
//! Readers add both kinds of sums.
//!
//! A lone minute that two recorders have moved is negative, and one that gets the increments of a
//! node that was away is positive. Both are moved again (H5), so no sum depends on its writer. If
//! each node added its own minutes to the hour, those of a lost node would never be added. If hours
//! were written as totals, a recorder that is cut off would remove late increments which the
//! winning total lacks. A field for each node and minute would multiply the fields.

pub(super) use crate::table::GAUGE;
use crate::table::MINUTE_MS;
use headcount_base::number::parse_u64;
use headcount_config::{RecordingRules, Zone};
use smallvec::SmallVec;

pub(super) type FieldName = SmallVec<u8, 32>;

/// The two series in a history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Aggregation {
    Sum,
    Max,
}

/// The lengths of stored buckets, in the order of `history-retention`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Resolution {
    Minute,
    Hour,
    Day,
}

impl Resolution {
    pub const ALL: [Resolution; 3] = [Resolution::Minute, Resolution::Hour, Resolution::Day];

    /// The length of a bucket. That of a local day may differ.
    pub const fn length_ms(self) -> u64 {
        [MINUTE_MS, 60 * MINUTE_MS, 24 * 60 * MINUTE_MS][self as usize]
    }

    /// The next shorter resolution.
    pub fn finer(self) -> Option<Resolution> {
        Some(Resolution::ALL[(self as usize).checked_sub(1)?])
    }

    /// The Unix time before which buckets are not kept. They are kept at least as long as the
    /// shorter ones that they are made of.
    pub fn kept_from_ms(self, rules: &RecordingRules, now_ms: u64) -> u64 {
        let (length_ms, count) = (self.length_ms(), rules.history_retention[self as usize]);
        let finer_ms = self.finer().map_or(now_ms, |it| it.kept_from_ms(rules, now_ms));
        (now_ms / length_ms).saturating_sub(count.into()).min(finer_ms / length_ms) * length_ms
    }
}

/// A span of Unix times, without its end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Period {
    pub start_ms: u64,
    pub end_ms: u64,
}

/// The place of a sum or a peak in a history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Bucket {
    pub(super) resolution: Resolution,
    pub(super) period: Period,
}

impl Bucket {
    /// The minute, the hour and the local day of a Unix time.
    pub(super) fn all_at(at_ms: u64, zone: &Zone) -> [Bucket; 3] {
        Resolution::ALL.map(|resolution| Bucket::at(resolution, at_ms, zone))
    }

    /// The bucket of this resolution that has a Unix time.
    pub(super) fn at(resolution: Resolution, at_ms: u64, zone: &Zone) -> Bucket {
        let (start_ms, end_ms) = match (resolution, resolution.length_ms()) {
            (Resolution::Day, _) => {
                let day = zone.day_at(at_ms);
                (zone.start_of(day), zone.start_of(day + 1))
            }
            (_, ms) => (at_ms / ms * ms, (at_ms / ms * ms).saturating_add(ms)),
        };
        Bucket { resolution, period: Period { start_ms, end_ms } }
    }

    /// The name of the field with the bucket's sum.
    pub(super) fn field(&self) -> FieldName {
        let (Period { start_ms, end_ms }, length_ms) = (self.period, self.resolution.length_ms());
        if start_ms % length_ms == 0 && end_ms - start_ms == length_ms {
            return numbered(b"mhd"[self.resolution as usize], start_ms / length_ms);
        }
        let mut name = numbered(b'l', start_ms / MINUTE_MS);
        name.extend(numbered(b'+', (end_ms - start_ms) / MINUTE_MS));
        name
    }

    /// Whether the bucket is kept, given [`Resolution::kept_from_ms`] of each resolution.
    pub(super) fn is_kept(&self, kept_from_ms: &[u64; 3]) -> bool {
        self.period.end_ms > kept_from_ms[self.resolution as usize]
    }
}

/// The name of the field with a sum of this Unix time that no hour or day includes.
pub(super) fn lone_minute_field(at_ms: u64) -> FieldName {
    numbered(b'n', at_ms / MINUTE_MS)
}

fn numbered(letter: u8, number: u64) -> FieldName {
    let mut name = FieldName::from(&[letter]);
    name.extend_from_slice_copy(itoa::Buffer::new().format(number).as_bytes());
    name
}

/// What the name of a field says.
pub(super) enum HistoryField {
    /// A sum of the minute that begins at this Unix time, which no hour or day includes.
    LoneMinute(u64),
    Bucket(Aggregation, Bucket),
}

impl HistoryField {
    /// Returns `None` for other fields, which clients may have added.
    pub(super) fn parse(field: &[u8]) -> Option<HistoryField> {
        let (letter, rest) = field.split_first()?;
        let numbers = rest.split(|byte| *byte == b':').next()?;
        let aggregation =
            if numbers.len() == rest.len() { Aggregation::Sum } else { Aggregation::Max };
        let time_ms = |number: &[u8], unit_ms: u64| {
            parse_u64(number)?.checked_mul(unit_ms).filter(|ms| *ms < 1 << 60)
        };
        let (resolution, start_ms, length_ms) = match letter {
            b'n' => return time_ms(rest, MINUTE_MS).map(HistoryField::LoneMinute),
            b'l' => {
                let (start, length) = numbers.split_at(numbers.iter().position(|it| *it == b'+')?);
                let length_ms = time_ms(&length[1..], MINUTE_MS).filter(|ms| *ms > 0)?;
                (Resolution::Day, time_ms(start, MINUTE_MS)?, length_ms)
            }
            _ => {
                let resolution = Resolution::ALL[b"mhd".iter().position(|it| it == letter)?];
                (resolution, time_ms(numbers, resolution.length_ms())?, resolution.length_ms())
            }
        };
        let period = Period { start_ms, end_ms: start_ms + length_ms };
        Some(HistoryField::Bucket(aggregation, Bucket { resolution, period }))
    }
}
