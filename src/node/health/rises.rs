//! Derives the times of events from the counters of the statistics.

use headcount_base::UnixMs;
use std::collections::BTreeMap;

/// Time without an event after which the next one begins a new series.
const PAUSE_MS: u64 = 300_000;

/// The events whose counters the checks watch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Event {
    /// A command was refused because `maxmemory` is reached.
    OutOfMemory,
    /// A key was evicted.
    Eviction,
    /// A client was refused because of `maxclients`.
    RefusedClient,
    /// A writer had to wait for a slow disk.
    SlowDisk,
    /// An operation on a linearizable key has found too few voters.
    NoQuorum,
    /// A client has asked for the slots of the nodes, as cluster clients do.
    SlotsAsked,
    /// A client has asked for a sum that covers the cluster.
    ClusterWideSum,
}

/// A series of events, in Unix milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Series {
    pub(crate) first_ms: UnixMs,
    pub(crate) last_ms: UnixMs,
}

/// The last known value of each counter, which is 0 at first, and when it has risen.
pub(crate) struct Rises<K = Event>(BTreeMap<K, (u64, Option<Series>)>);

impl<K> Default for Rises<K> {
    fn default() -> Rises<K> {
        Rises(BTreeMap::new())
    }
}

impl<K: Ord> Rises<K> {
    /// Records the value of a counter. CONFIG RESETSTAT may have set it back.
    pub(crate) fn note(&mut self, event: K, count: u64, now_ms: UnixMs) {
        let (known, series) = self.0.entry(event).or_default();
        if count > *known {
            let first_ms = match series {
                Some(series) if now_ms.since(series.last_ms) < PAUSE_MS => series.first_ms,
                _ => now_ms,
            };
            *series = Some(Series { first_ms, last_ms: now_ms });
        }
        *known = count;
    }

    /// Ends the current series of an event.
    pub(crate) fn end(&mut self, event: K) {
        if let Some((_, series)) = self.0.get_mut(&event) {
            *series = None;
        }
    }

    /// Returns the current series if an event has happened in the last `within_ms`.
    pub(crate) fn recent(&self, event: K, within_ms: u64, now_ms: UnixMs) -> Option<Series> {
        let (_, series) = self.0.get(&event)?;
        series.filter(|series| now_ms.since(series.last_ms) <= within_ms)
    }

    /// The counters above 0, with their last series.
    pub(crate) fn counts(&self) -> impl Iterator<Item = (&K, u64, Option<Series>)> {
        let counts = self.0.iter().map(|(event, (count, series))| (event, *count, *series));
        counts.filter(|(_, count, _)| *count > 0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_series_ends_after_a_pause() {
        let mut rises = Rises::default();
        let first = |rises: &Rises, now_ms| {
            rises.recent(Event::Eviction, 60_000, now_ms).map(|series| series.first_ms)
        };
        rises.note(Event::Eviction, 0, UnixMs::new(1_000));
        assert_eq!(first(&rises, UnixMs::new(1_000)), None);
        rises.note(Event::Eviction, 8, UnixMs::new(2_000));
        rises.note(Event::Eviction, 9, UnixMs::new(50_000));
        assert_eq!(first(&rises, UnixMs::new(50_000)), Some(UnixMs::new(2_000)));
        assert_eq!(first(&rises, UnixMs::new(110_001)), None);
        rises.note(Event::Eviction, 0, UnixMs::new(120_000));
        assert_eq!(first(&rises, UnixMs::new(120_000)), None, "the counter was reset");
        rises.note(Event::Eviction, 1, UnixMs::new(400_000));
        assert_eq!(first(&rises, UnixMs::new(400_000)), Some(UnixMs::new(400_000)));
    }
}
