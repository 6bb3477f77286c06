//! Puts stored days, hours and minutes into the buckets of a reply.
//!
//! A stored day is used if it is within the range and within one bucket. Any other is replaced by
//! its hours, and these likewise by their minutes. Where those are no longer kept, the selection
//! has a *gap*, and the buckets up to its end are unknown.

use super::grid::Grid;
use headcount_base::decimal::Decimal;
use headcount_store::{Aggregation, KeyHistory, Period, Resolution};
use std::collections::BTreeMap;

/// The buckets of a range.
#[derive(Debug, Default)]
pub(super) struct Selection {
    /// The values by the starts of their buckets, from `known_from_ms` on.
    pub(super) buckets: BTreeMap<u64, Decimal>,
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
    parts: Vec<(Period, &'h Decimal)>,
}

struct Selector<'h> {
    history: &'h KeyHistory,
    aggregation: Aggregation,
    grid: Grid<'h>,
    /// Whether even a day that fits is replaced by its hours, if those are kept.
    prefers_hours: bool,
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
            let selection = Selection::default();
            let mut selector = Selector { history, aggregation, grid, prefers_hours, selection };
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
        self.buckets = self.buckets.split_off(&self.known_from_ms);
    }
}

impl<'h> Selector<'h> {
    /// Adds what was recorded in a `window`. A stored bucket that reaches beyond it matters only if
    /// it shares time with one of the sorted periods in which there is something `to_split`.
    fn select(&mut self, resolution: Resolution, window: Period, to_split: &[Period]) {
        let (mut start_ms, mut unfit) = (window.start_ms, Vec::new());
        for span in self.spans(resolution, window) {
            let inside = common(span.period, window);
            let fits = |(it, _): &(Period, _)| self.grid.bucket_at(it.start_ms).end_ms >= it.end_ms;
            let is_replaced = self.prefers_hours
                && resolution == Resolution::Day
                && span.period.start_ms >= self.history.kept_from_ms[Resolution::Hour as usize];
            if inside == span.period && span.parts.iter().all(fits) && !is_replaced {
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

    fn take(&mut self, span: &Span<'_>) {
        for (period, value) in &span.parts {
            let start_ms = self.grid.bucket_at(period.start_ms).start_ms;
            if start_ms >= self.selection.known_from_ms {
                self.aggregation
                    .include(self.selection.buckets.entry(start_ms).or_default(), value);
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
        if stored.keys().next().is_some_and(|oldest| oldest.start_ms <= span.period.start_ms) {
            return false;
        }
        let parts = || stored.iter().take_while(|(it, _)| it.start_ms < span.period.end_ms);
        let is_nested = parts().all(|(it, _)| it.end_ms <= span.period.end_ms);
        let whole = self.combine(span.parts.iter().map(|(_, value)| *value));
        is_nested && whole != self.combine(parts().map(|(_, value)| value))
    }

    fn combine<'v>(&self, values: impl Iterator<Item = &'v Decimal>) -> Decimal {
        let mut all = Decimal::default();
        values.for_each(|value| self.aggregation.include(&mut all, value));
        all
    }

    /// The stored buckets that overlap a window, in the order of time.
    fn spans(&self, resolution: Resolution, window: Period) -> Vec<Span<'h>> {
        // A local day can be longer than 24 hours.
        let reach_ms = resolution.length_ms() * if resolution == Resolution::Day { 3 } else { 1 };
        let first = Period { start_ms: window.start_ms.saturating_sub(reach_ms), end_ms: 0 };
        let stored = self.history.series(self.aggregation).at(resolution).range(first..);
        let stored = stored.take_while(|(it, _)| it.start_ms < window.end_ms);
        let mut spans: Vec<Span<'h>> = Vec::new();
        for (&period, value) in stored.filter(|(it, _)| overlap(**it, window)) {
            match spans.last_mut().filter(|last| overlap(last.period, period)) {
                Some(last) => {
                    last.period.end_ms = last.period.end_ms.max(period.end_ms);
                    last.parts.push((period, value));
                }
                None => spans.push(Span { period, parts: vec![(period, value)] }),
            }
        }
        spans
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
