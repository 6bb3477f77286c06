//! Answers a query from the history of a key, or says why it cannot be answered exactly.

use super::grid::Grid;
use super::query::HistoryQuery;
use super::selection::Selection;
use crate::CommandError;
use headcount_base::decimal::Decimal;
use headcount_config::Zone;
use headcount_store::{Aggregation, KeyHistory, MINUTE_MS, Period, Resolution};

/// The most buckets that are added to those which are stored.
const FILLED_MAX: usize = 1_000_000;
const TOO_MANY: CommandError = CommandError::fixed(
    "ERR TSDB: the range has more than 1000000 buckets, which EMPTY and max do not fill",
);
/// Stored buckets end before this time.
const END_MS: u64 = 1 << 62;

/// The start of a bucket and its value, which a peak lacks in an empty bucket.
pub(super) type Point = (u64, Option<Decimal>);

/// A query on the history of one key.
pub(super) struct Reading<'a> {
    history: &'a KeyHistory,
    query: &'a HistoryQuery,
    aggregation: Aggregation,
    grid: Grid<'a>,
    range: Period,
}

/// The value of a counter whose sums add up to it. Then nothing but increments has changed it, and
/// the sums tell its value at any earlier time.
pub(super) fn counted_value(history: &KeyHistory) -> Option<&Decimal> {
    history.value.as_ref().filter(|it| **it == total(history.sums.at(Resolution::Day)))
}

impl<'a> Reading<'a> {
    pub(super) fn new(
        history: &'a KeyHistory,
        query: &'a HistoryQuery,
        aggregation: Aggregation,
        zone: &'a Zone,
    ) -> Reading<'a> {
        let grid = Grid::new(query.bucket_ms, query.align_ms, zone);
        let start_ms = query.from_ms.next_multiple_of(MINUTE_MS).min(END_MS);
        let end_ms = query.to_ms.map_or(END_MS, |ms| grid.end_after(ms.min(END_MS)).min(END_MS));
        Reading { history, query, aggregation, grid, range: Period { start_ms, end_ms } }
    }

    /// The buckets of the reply, in its order.
    pub(super) fn points(&self, now_ms: u64) -> Result<Vec<Point>, CommandError> {
        if self.range.start_ms >= self.range.end_ms {
            return Ok(Vec::new());
        }
        let mut selection = Selection::of(self.history, self.aggregation, self.grid, self.range);
        if self.aggregation == Aggregation::Max {
            self.add_values_of_counter(&mut selection, now_ms)?;
        }
        selection.buckets.retain(|(_, value)| !value.is_zero());
        let mut points = match self.query.reports_empty {
            true => self.with_empty(&selection)?,
            false => selection.buckets.iter().map(|(ms, it)| (*ms, Some(it.clone()))).collect(),
        };
        if self.query.is_reversed {
            points.reverse();
        }
        points.truncate(self.query.count);
        // The reply may end before it reaches the times that are unknown.
        let last_ms = points.get(self.query.count - 1).filter(|_| self.query.is_reversed);
        self.check_is_whole(&selection, last_ms.map(|(ms, _)| *ms)).map(|()| points)
    }

    fn check_is_whole(
        &self,
        selection: &Selection,
        last_ms: Option<u64>,
    ) -> Result<(), CommandError> {
        let kept_from_ms = self.history.kept_from_ms[Resolution::Day as usize];
        let (is_from_oldest, mut known_from_ms) =
            (self.query.from_ms == 0, selection.known_from_ms);
        let is_too_old = match is_from_oldest {
            true => self.range.end_ms <= kept_from_ms,
            false => self.range.start_ms.max(last_ms.unwrap_or(0)) < kept_from_ms,
        };
        if is_too_old {
            known_from_ms = known_from_ms.max(self.grid.bound_from(kept_from_ms));
        }
        let has_no_peak = selection.is_before_peaks && selection.buckets.is_empty();
        let begins_later = is_from_oldest
            && !has_no_peak
            && !selection.has_wrong_bounds
            && known_from_ms < self.range.end_ms;
        if !is_too_old && (known_from_ms == 0 || begins_later || last_ms.is_some()) {
            return Ok(());
        }
        let reason = match selection.has_wrong_bounds && !is_too_old {
            true => {
                "a stored hour or day lies across a bound of the range or of a bucket. Choose whole \
                 hours, or whole days of history-timezone"
            }
            false if selection.is_before_peaks && !is_too_old => {
                "the counter was set or deleted, and has a max only from its first decrement on"
            }
            false => "buckets of this length are not kept there. See history-retention",
        };
        Err(CommandError::text(format!(
            "ERR TSDB: the history cannot answer this before {known_from_ms}: {reason}"
        )))
    }

    /// Completes the peaks of a counter, which are stored only from its first decrement on.
    fn add_values_of_counter(
        &self,
        peaks: &mut Selection,
        now_ms: u64,
    ) -> Result<(), CommandError> {
        let (history, grid, range) = (self.history, self.grid, self.range);
        let Some(value) = counted_value(history) else {
            self.note_time_before_peaks(peaks);
            return Ok(());
        };
        let later = Period { start_ms: range.end_ms, end_ms: END_MS };
        let later = Selection::of(history, Aggregation::Sum, Grid::WHOLE, later);
        let mut sums = Selection::of(history, Aggregation::Sum, grid, range);
        if later.known_from_ms > 0 {
            peaks.note_gap(grid, range.end_ms);
            peaks.has_wrong_bounds = true;
        }
        if sums.known_from_ms > 0 {
            peaks.note_gap(grid, sums.known_from_ms);
            peaks.has_wrong_bounds |= sums.has_wrong_bounds;
        }
        sums.buckets.retain(|(start_ms, _)| *start_ms >= peaks.known_from_ms);
        let mut level = value - &total(sums.buckets.iter().chain(&later.buckets));
        let first_ms = sums.buckets.first().map_or(END_MS, |(start_ms, _)| *start_ms);
        let start_ms = match (level.is_zero(), self.query.from_ms) {
            (true, _) => first_ms,
            (false, 0) => first_ms.min(history.kept_from_ms[grid.unit() as usize]),
            (false, _) => range.start_ms,
        };
        let end_ms = range.end_ms.min(now_ms + 1);
        let start_ms = start_ms.max(peaks.known_from_ms);
        // The stored peaks are put back in their turn, so that each bucket is added at the end.
        let mut stored = std::mem::take(&mut peaks.buckets).into_iter().peekable();
        for start_ms in self.starts_in(Period { start_ms, end_ms })? {
            sums.get(start_ms).into_iter().for_each(|sum| level += sum);
            peaks.buckets.extend(std::iter::from_fn(|| stored.next_if(|it| it.0 <= start_ms)));
            peaks.include(Aggregation::Max, start_ms, &level);
        }
        peaks.buckets.extend(stored);
        Ok(())
    }

    /// Notes a gap if a gauge was incremented in earlier buckets than that of its first peak. That
    /// bucket is unknown too if the earlier increments exceed its peak, so that it was reset.
    fn note_time_before_peaks(&self, peaks: &mut Selection) {
        let Some(since_ms) = self.history.gauge_since_ms else { return };
        let start_ms = self.grid.bucket_at(since_ms).start_ms;
        let earlier = |resolution| {
            let sums = self.history.sums.at(resolution).iter();
            total(sums.take_while(|(it, _)| it.end_ms <= since_ms))
        };
        let is_exceeded =
            |peak: &Decimal| Resolution::ALL.into_iter().any(|it| earlier(it) > *peak);
        let first_ms = self.range.start_ms.max(start_ms);
        let end_ms = if first_ms < since_ms && peaks.get(start_ms).is_none_or(is_exceeded) {
            since_ms
        } else {
            start_ms
        };
        if self.range.start_ms < end_ms
            && self.has_stored(Aggregation::Sum, |it| it.end_ms <= end_ms)
        {
            peaks.note_gap(self.grid, end_ms);
            peaks.is_before_peaks = true;
        }
    }

    /// The buckets of the range from the first that the key has ever had to the last one.
    fn with_empty(&self, selection: &Selection) -> Result<Vec<Point>, CommandError> {
        let (buckets, range) = (&selection.buckets, self.range);
        let start_ms = match self.has_stored(self.aggregation, |it| it.end_ms <= range.start_ms) {
            true => Some(range.start_ms.max(selection.known_from_ms)),
            false => buckets.first().map(|(start_ms, _)| *start_ms),
        };
        let end_ms = match self.has_stored(self.aggregation, |it| it.start_ms >= range.end_ms) {
            true => Some(range.end_ms),
            false => buckets.last().map(|(start_ms, _)| start_ms + 1),
        };
        let (Some(start_ms), Some(end_ms)) = (start_ms, end_ms) else { return Ok(Vec::new()) };
        let empty = (self.aggregation == Aggregation::Sum).then(Decimal::default);
        let point = |ms| (ms, selection.get(ms).or(empty.as_ref()).cloned());
        Ok(self.starts_in(Period { start_ms, end_ms })?.into_iter().map(point).collect())
    }

    fn has_stored(&self, aggregation: Aggregation, is_wanted: impl Fn(&Period) -> bool) -> bool {
        let series = self.history.series(aggregation);
        Resolution::ALL.into_iter().any(|it| series.at(it).iter().any(|(it, _)| is_wanted(it)))
    }

    fn starts_in(&self, period: Period) -> Result<Vec<u64>, CommandError> {
        let count = if period.start_ms < period.end_ms { FILLED_MAX + 1 } else { 0 };
        let starts: Vec<u64> = self.grid.starts_in(period).take(count).collect();
        if starts.len() > FILLED_MAX { Err(TOO_MANY) } else { Ok(starts) }
    }
}

fn total<'v, T: 'v>(buckets: impl IntoIterator<Item = &'v (T, Decimal)>) -> Decimal {
    let mut total = Decimal::default();
    buckets.into_iter().for_each(|(_, value)| total += value);
    total
}
