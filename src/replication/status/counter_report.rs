//! The part of COUNTER.INFO that follows from the state of a key alone.

use super::CounterReport;
use headcount_base::decimal::Decimal;
use headcount_base::{NodeId, UnixMs};
use headcount_crdt::{Counter, Field, Generation, Key, Kind, StringParts, Tombstones, Visible};
use std::collections::BTreeMap;

impl CounterReport {
    /// Reports the value, base and contributions of a string, and nothing about peers. Returns
    /// `None` if the key is not a string, or does not exist, at `now_ms` (Unix milliseconds).
    pub fn of(key: &Key, now_ms: UnixMs) -> Option<CounterReport> {
        let value = key.string(now_ms.get())?;
        let present =
            key.generations().iter().filter(|generation| !generation.is_past(now_ms.get()));
        let counters: Vec<&Counter> = present.map(Generation::counter).collect();
        Some(CounterReport::made_of(value, &counters))
    }

    /// Reports the value, base and contributions of a hash's field, and nothing about peers.
    /// Returns `None` if the key is not a hash, or has no such field, at `now_ms` (Unix
    /// milliseconds).
    pub fn of_field(mut key: Key, field: &[u8], now_ms: UnixMs) -> Option<CounterReport> {
        key.purge_expired(now_ms.get(), Tombstones::Drop);
        if key.kind(now_ms.get())? != Kind::Hash {
            return None;
        }
        let value = key.field(now_ms.get(), field)?;
        let fields = key.members::<Field>(now_ms.get()).filter_map(|hash| hash.get(field));
        let counters: Vec<Counter> = fields.map(|field| field.to_counter()).collect();
        Some(CounterReport::made_of(value, &counters.iter().collect::<Vec<_>>()))
    }

    fn made_of(value: Visible<'_>, counters: &[&Counter]) -> CounterReport {
        let value = match value {
            Visible::Integer(value) => value.to_string().into_bytes(),
            Visible::Bytes(text) => text.to_vec(),
            Visible::Number(text) => text.into_bytes(),
            Visible::Composed(text) => text,
        };
        let latest = counters.iter().filter_map(|counter| counter.base().get()).max();
        let base = latest.map(|(_, text)| text.to_vec());
        // A base that is not a number hides everything that was counted.
        let counts = base.as_ref().is_none_or(|text| StringParts::number_of(text).is_some());
        let contributions = if counts { contributions(counters) } else { BTreeMap::new() };
        let contributions = contributions.into_iter().collect();
        CounterReport { value, base, contributions, ..CounterReport::default() }
    }
}

/// Returns for each node the sum of what its replicas have counted, without what was deleted since.
fn contributions(counters: &[&Counter]) -> BTreeMap<NodeId, Decimal> {
    let mut by_node: BTreeMap<NodeId, Decimal> = BTreeMap::new();
    for counter in counters {
        for (replica, slot) in counter.cells().filter(|(_, slot)| !slot.is_reset()) {
            *by_node.entry(replica.node_id()).or_default() += &Decimal::from(slot.value());
        }
        for (replica, slot) in counter.floats().filter(|(_, slot)| !slot.is_reset()) {
            *by_node.entry(replica.node_id()).or_default() += &slot.value();
        }
    }
    by_node
}

#[cfg(test)]
mod tests {
    use super::*;
    use headcount_base::{Replica, Stamp, Tag};
    use headcount_crdt::{Deadline, Tombstones, Write};

    /// Creates a write by the given replica with the given stamp.
    fn write(node: u32, epoch: u32, stamp: u64) -> Write {
        let tag = Tag { stamp: Stamp(stamp), replica: Replica { node, epoch } };
        Write::new(5, tag, Tombstones::Drop)
    }

    fn text(bytes: &[u8]) -> String {
        String::from_utf8_lossy(bytes).into_owned()
    }

    /// Formats the contributions as `node:sum`, separated by spaces.
    fn contributions_of(report: &CounterReport) -> String {
        let shown = report.contributions.iter().map(|(node, sum)| format!("{node}:{sum}"));
        shown.collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn the_base_and_all_contributions_make_the_value() {
        let mut key = Key::default();
        key.set_string(&write(1, 1, 1), b"100", Deadline::Clear);
        key.add(&write(1, 1, 2), 5);
        key.add(&write(1, 9, 3), 2);
        key.add(&write(2, 1, 4), -3);
        let quarter = Decimal::parse(b"104.25").expect("a number");
        assert!(key.move_number_to(&write(3, 1, 5), &quarter, b"104.25"));
        let report = CounterReport::of(&key, UnixMs::new(5)).expect("a counter");
        assert_eq!(text(&report.value), "104.25");
        assert_eq!(report.base.as_deref().map(text).as_deref(), Some("100"));
        assert_eq!(contributions_of(&report), "1:7 2:-3 3:0.25");
    }

    #[test]
    fn what_is_hidden_or_gone_counts_nothing() {
        let mut key = Key::default();
        key.add(&write(1, 1, 1), 5);
        key.set_string(&write(2, 1, 2), b"text", Deadline::Clear);
        let mut elsewhere = Key::default();
        elsewhere.add(&write(3, 1, 1), 7);
        key.merge(&elsewhere, Tombstones::KEEP);
        let report = CounterReport::of(&key, UnixMs::new(5)).expect("a string");
        assert_eq!(
            (text(&report.value).as_str(), contributions_of(&report).as_str()),
            ("text", "")
        );
        key.delete(&write(1, 1, 3));
        assert_eq!(CounterReport::of(&key, UnixMs::new(5)), None);
    }
}
