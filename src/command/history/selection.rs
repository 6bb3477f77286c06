//! Puts stored days, hours and minutes into the buckets of a reply.
//!
//! A stored day is used if it is within the range and within one bucket. Any other is replaced by
//! its hours, and these likewise by their minutes. Where those are no longer kept, the selection
//! has a *gap*, and the buckets up to its end are unknown.

use super::grid::Grid;
use headcount_base::decimal::Decimal;
use headcount_store::{Aggregation, KeyHistory, Period, Resolution};
use smallvec::SmallVec;

/// The buckets of a range.
#[derive(Debug, Default)]
pub(super) struct Selection {
    /// The start and the value of each bucket from `known_from_ms` on, in the order of time.
    pub(super) buckets: Vec<(u64, Decimal)>,
    /// The start of the first bucket after the last gap; 0 if there is no gap.
    pub(super) known_from_ms: u64,
    /// Whether a gap is in times for which buckets of this length are kept, and so is due to the
    /// bounds of the buckets or of the range.
    pub(super) has_wrong_bounds: bool,
    /// Whether a gap is the time before a counter became a gauge.
    pub(super) is_before_peaks: bool,
}

/// Stored buckets of one resolution that overlap each other. Days do so after a change of the zone.
struct Span<'h> {
    period: Period,
    parts: SmallVec<&'h (Period, Decimal), 1>,
}

struct Selector<'h> {
    history: &'h KeyHistory,
    aggregation: Aggregation,
    grid: Grid<'h>,
    /// Whether even a day that fits is replaced by its hours, if those are kept.
    prefers_hours: bool,
    /// The bucket of the grid that was last needed.
    bucket: Period,
    selection: Selection,
}

impl Selection {
    pub(super) fn of(
        history: &KeyHistory,
        aggregation: Aggregation,
        grid: Grid<'_>,
        range: Period,
    ) -> Selection {
        let select = |prefers_hours| {
            let (bucket, selection) = (Period { start_ms: 0, end_ms: 0 }, Selection::default());
            let mut selector =
                Selector { history, aggregation, grid, prefers_hours, bucket, selection };
            selector.select(Resolution::Day, range, &[range]);
            selector.selection
        };
        let by_days = select(false);
        if by_days.known_from_ms == 0 {
            return by_days;
        }
        // Hours may lie across the bounds of a local day, and then cannot be combined with it.
        std::cmp::min_by_key(by_days, select(true), |it| it.known_from_ms)
    }

    /// Notes that nothing is known before a Unix time.
    pub(super) fn note_gap(&mut self, grid: Grid<'_>, end_ms: u64) {
        self.known_from_ms = self.known_from_ms.max(grid.bound_from(end_ms));
        self.buckets.drain(..self.position_of(self.known_from_ms));
    }

    /// The value of the bucket that begins at a Unix time.
    pub(super) fn get(&self, start_ms: u64) -> Option<&Decimal> {
        let next = self.buckets.get(self.position_of(start_ms));
        next.filter(|(ms, _)| *ms == start_ms).map(|(_, value)| value)
    }

    /// Includes a value in the bucket that begins at a Unix time.
    pub(super) fn include(&mut self, aggregation: Aggregation, start_ms: u64, value: &Decimal) {
        let at = self.position_of(start_ms);
        if self.buckets.get(at).is_none_or(|(ms, _)| *ms != start_ms) {
            self.buckets.insert(at, (start_ms, Decimal::default()));
        }
        aggregation.include(&mut self.buckets[at].1, value);
    }

    /// The number of buckets that begin before a Unix time.
    fn position_of(&self, start_ms: u64) -> usize {
        // Buckets are nearly always added in the order of time.
        match self.buckets.last() {
            Some((last_ms, _)) if *last_ms <= start_ms => {
                self.buckets.len() - usize::from(*last_ms == start_ms)
            }
            _ => self.buckets.partition_point(|(ms, _)| *ms < start_ms),
        }
    }
}

impl<'h> Selector<'h> {
    /// Adds what was recorded in a `window`. A stored bucket that reaches beyond it matters only if
    /// it shares time with one of the sorted periods in which there is something `to_split`.
    fn select(&mut self, resolution: Resolution, window: Period, to_split: &[Period]) {
        let (mut start_ms, mut unfit) = (window.start_ms, Vec::new());
        for span in self.spans(resolution, window) {
            let inside = common(span.period, window);
            let fits =
                span.parts.iter().all(|(it, _)| self.bucket_at(it.start_ms).end_ms >= it.end_ms);
            let is_replaced = self.prefers_hours
                && resolution == Resolution::Day
                && span.period.start_ms >= self.history.kept_from_ms[Resolution::Hour as usize];
            if inside == span.period && fits && !is_replaced {
                self.split(resolution, Period { start_ms, end_ms: inside.start_ms }, &unfit);
                self.take(&span);
                (start_ms, unfit) = (inside.end_ms, Vec::new());
            } else if inside == span.period || overlaps_any(inside, to_split) {
                self.check_parts_are_kept(resolution, &span, inside);
                unfit.push(inside);
            }
        }
        self.split(resolution, Period { start_ms, ..window }, &unfit);
    }

    fn split(&mut self, resolution: Resolution, window: Period, unfit: &[Period]) {
        if let Some(finer) = resolution.finer().filter(|_| window.start_ms < window.end_ms) {
            self.select(finer, window, unfit);
        }
    }

    fn bucket_at(&mut self, at_ms: u64) -> Period {
        if !(self.bucket.start_ms..self.bucket.end_ms).contains(&at_ms) {
            self.bucket = self.grid.bucket_at(at_ms);
        }
        self.bucket
    }

    fn take(&mut self, span: &Span<'_>) {
        for (period, value) in &span.parts {
            let start_ms = self.bucket_at(period.start_ms).start_ms;
            if start_ms >= self.selection.known_from_ms {
                self.selection.include(self.aggregation, start_ms, value);
            }
        }
    }

    /// Notes a gap unless the next finer resolution has all of a span that is `inside` the range.
    fn check_parts_are_kept(&mut self, resolution: Resolution, span: &Span<'_>, inside: Period) {
        let Some(finer) = resolution.finer() else { return };
        let kept_from_ms = self.history.kept_from_ms[finer as usize];
        let end_ms = match span.period.start_ms < kept_from_ms {
            true => inside.end_ms.min(kept_from_ms),
            false if self.has_lost_parts(finer, span) => inside.end_ms,
            false => return,
        };
        if inside.start_ms < end_ms {
            let unit = self.grid.unit();
            self.selection.has_wrong_bounds |=
                finer < unit && end_ms > self.history.kept_from_ms[unit as usize];
            self.selection.note_gap(self.grid, end_ms);
        }
    }

    /// Whether the finer buckets of a span were removed under a shorter retention than the present.
    fn has_lost_parts(&self, finer: Resolution, span: &Span<'_>) -> bool {
        let stored = self.history.series(self.aggregation).at(finer);
        if stored.first().is_some_and(|(oldest, _)| oldest.start_ms <= span.period.start_ms) {
            return false;
        }
        let parts = || stored.iter().take_while(|(it, _)| it.start_ms < span.period.end_ms);
        let is_nested = parts().all(|(it, _)| it.end_ms <= span.period.end_ms);
        let whole = self.combine(span.parts.iter().map(|(_, value)| value));
        is_nested && whole != self.combine(parts().map(|(_, value)| value))
    }

    fn combine<'v>(&self, values: impl Iterator<Item = &'v Decimal>) -> Decimal {
        let mut all = Decimal::default();
        values.for_each(|value| self.aggregation.include(&mut all, value));
        all
    }

    /// The stored buckets that overlap a window, in the order of time.
    fn spans(
        &self,
        resolution: Resolution,
        window: Period,
    ) -> impl Iterator<Item = Span<'h>> + use<'h> {
        // A local day can be longer than 24 hours.
        let reach_ms = resolution.length_ms() * if resolution == Resolution::Day { 3 } else { 1 };
        let first_ms = window.start_ms.saturating_sub(reach_ms);
        let stored = self.history.series(self.aggregation).at(resolution);
        let stored = stored[stored.partition_point(|(it, _)| it.start_ms < first_ms)..].iter();
        let stored = stored.take_while(move |(it, _)| it.start_ms < window.end_ms);
        let mut stored = stored.filter(move |(it, _)| overlap(*it, window)).peekable();
        std::iter::from_fn(move || {
            let first = stored.next()?;
            let mut span = Span { period: first.0, parts: SmallVec::from([first]) };
            while let Some(next) = stored.next_if(|(it, _)| overlap(span.period, *it)) {
                span.period.end_ms = span.period.end_ms.max(next.0.end_ms);
                span.parts.push(next);
            }
            Some(span)
        })
    }
}

/// The time that two periods share. It does not end after its start if they share none.
fn common(one: Period, other: Period) -> Period {
    Period { start_ms: one.start_ms.max(other.start_ms), end_ms: one.end_ms.min(other.end_ms) }
}

fn overlap(one: Period, other: Period) -> bool {
    let Period { start_ms, end_ms } = common(one, other);
    start_ms < end_ms
}

fn overlaps_any(period: Period, sorted: &[Period]) -> bool {
    let next = sorted.get(sorted.partition_point(|it| it.end_ms <= period.start_ms));
    next.is_some_and(|it| overlap(*it, period))
}
