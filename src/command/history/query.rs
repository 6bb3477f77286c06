//! The arguments of TS.RANGE, and the buckets that they select.

use crate::{Args, CommandError};
use headcount_base::decimal::Decimal;
use headcount_base::number::parse_i64;
use headcount_store::{Aggregation, MINUTE_MS};
use std::collections::BTreeMap;
use std::ops::RangeInclusive;

const NOT_KEPT: CommandError =
    CommandError::fixed("ERR TSDB: only sum and max of whole minutes are kept");
const WRONG_FROM: CommandError = CommandError::fixed("ERR TSDB: wrong fromTimestamp");
const WRONG_TO: CommandError = CommandError::fixed("ERR TSDB: wrong toTimestamp");
const WRONG_COUNT: CommandError = CommandError::fixed("ERR TSDB: COUNT needs a positive integer");
const WRONG_ALIGN: CommandError = CommandError::fixed(
    "ERR TSDB: ALIGN needs a Unix time in milliseconds, or start or end if that is given as one",
);

pub(super) struct HistoryQuery {
    times_ms: RangeInclusive<u64>,
    pub(super) count: usize,
    pub(super) align_ms: u64,
    pub(super) aggregation: Aggregation,
    pub(super) bucket_ms: u64,
}

impl HistoryQuery {
    /// Parses the arguments after the key.
    pub(super) fn parse(args: Args<'_>) -> Result<HistoryQuery, CommandError> {
        let number = |word: &[u8]| u64::try_from(parse_i64(word)?).ok();
        let (from, to) = (&args[0], &args[1]);
        let from_ms = if from == b"-" { 0 } else { number(from).ok_or(WRONG_FROM)? };
        let to_ms = if to == b"+" { i64::MAX as u64 } else { number(to).ok_or(WRONG_TO)? };
        let (mut count, mut align_ms, mut buckets) = (u64::MAX, 0, None);
        let mut words = args.from(2).iter();
        while let Some(option) = words.next() {
            let value = words.next().unwrap_or_default().to_ascii_lowercase();
            let mut length_ms = || words.next().and_then(number).ok_or(NOT_KEPT);
            match (&option.to_ascii_lowercase()[..], &value[..]) {
                (b"count", _) => count = number(&value).filter(|it| *it > 0).ok_or(WRONG_COUNT)?,
                (b"align", b"-" | b"start") => align_ms = number(from).ok_or(WRONG_ALIGN)?,
                (b"align", b"+" | b"end") => align_ms = number(to).ok_or(WRONG_ALIGN)?,
                (b"align", _) => align_ms = number(&value).ok_or(WRONG_ALIGN)?,
                (b"aggregation", b"sum") => buckets = Some((Aggregation::Sum, length_ms()?)),
                (b"aggregation", b"max") => buckets = Some((Aggregation::Max, length_ms()?)),
                _ => return Err(NOT_KEPT),
            }
        }
        let (aggregation, bucket_ms) = buckets.ok_or(NOT_KEPT)?;
        if bucket_ms == 0 || bucket_ms % MINUTE_MS != 0 || align_ms % MINUTE_MS != 0 {
            return Err(NOT_KEPT);
        }
        let count = count.try_into().unwrap_or(usize::MAX);
        Ok(HistoryQuery { times_ms: from_ms..=to_ms, count, align_ms, aggregation, bucket_ms })
    }

    /// Combines stored buckets into those of the reply, in the order of their start times.
    pub(super) fn aggregate(&self, stored: Vec<(u64, Decimal)>) -> Vec<(u64, Decimal)> {
        let mut buckets = BTreeMap::<u64, Decimal>::new();
        for (at_ms, value) in stored.into_iter().filter(|(ms, _)| self.times_ms.contains(ms)) {
            let into_ms =
                (at_ms + self.bucket_ms - self.align_ms % self.bucket_ms) % self.bucket_ms;
            let bucket = buckets.entry(at_ms.saturating_sub(into_ms)).or_default();
            match self.aggregation {
                Aggregation::Sum => *bucket += &value,
                Aggregation::Max if value > *bucket => *bucket = value,
                Aggregation::Max => {}
            }
        }
        buckets.into_iter().filter(|(_, value)| !value.is_zero()).collect()
    }
}
