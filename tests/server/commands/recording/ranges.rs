//! A range is answered exactly, or refused. The histories are written by hand, so that their times
//! are known.

use super::Recorded;
use crate::support::eventually;
use std::collections::BTreeMap;

const MINUTE: u64 = 60_000;
const HOUR: u64 = 60 * MINUTE;
const DAY: u64 = 24 * HOUR;
/// 1 January 2026 in UTC.
const JANUARY: u64 = 1_767_225_600_000;
const INDIA: u64 = 330 * MINUTE;

impl Recorded {
    /// A server that keeps the days of 2026, but not their hours.
    fn with_days(zone: &str) -> Recorded {
        Recorded::start(&["--history-retention", "1", "1", "100000", "--history-timezone", zone])
    }

    fn count_at(&mut self, at_ms: u64, by: u64) {
        self.run(&[&format!("HINCRBY hc:history:{{k}} n{} {by}", at_ms / MINUTE)]);
    }

    /// Has a new recorder look for old minutes, and waits until none is left.
    fn await_moves(&mut self) {
        self.run(&["CONFIG SET events-max-entries 7"]);
        eventually("the minutes are moved", || {
            !self.strings("HKEYS hc:history:{k}").iter().any(|field| field.starts_with('n'))
        });
    }

    fn points(&mut self, line: &str) -> Result<Vec<(u64, u64)>, String> {
        let reply = self.call(line);
        if reply.contains("ERR") {
            return Err(reply);
        }
        let numbers: Vec<u64> = reply.split_whitespace().filter_map(|it| it.parse().ok()).collect();
        Ok(numbers.chunks(2).map(|it| (it[0], it[1])).collect())
    }

    fn month(&mut self, start_ms: u64) -> Result<u64, String> {
        let to_ms = start_ms + 31 * DAY - 1;
        let line = format!("TS.RANGE k {start_ms} {to_ms} ALIGN start AGGREGATION sum {DAY}");
        Ok(self.points(&line)?.iter().map(|(_, sum)| sum).sum())
    }
}

#[test]
fn an_old_month_is_whole_in_the_stored_zone_and_refused_in_others() {
    let zones = [("UTC", 0), ("Europe/Berlin", HOUR), ("Asia/Kolkata", INDIA)];
    for (zone, offset_ms) in zones {
        let mut node = Recorded::with_days(zone);
        // The first and the last minute of each local day, also before and after January.
        for start_ms in (0..33).map(|day| JANUARY - offset_ms - DAY + day * DAY) {
            node.count_at(start_ms, 1);
            node.count_at(start_ms + DAY - MINUTE, 99);
        }
        for _ in 0..2 {
            for (_, asked_ms) in zones {
                match node.month(JANUARY - asked_ms) {
                    Ok(sum) => assert_eq!((sum, asked_ms), (3_100, offset_ms), "{zone}"),
                    Err(error) => {
                        assert!(asked_ms != offset_ms && error.contains("history-timezone"))
                    }
                }
            }
            let hours = node.points(&format!("TS.RANGE k {JANUARY} + AGGREGATION sum {HOUR}"));
            assert!(hours.is_err_and(|error| error.contains("history-retention")));
            node.await_moves();
        }
    }
}

#[test]
fn days_follow_daylight_saving_and_keep_their_bounds_when_the_zone_changes() {
    // In Berlin, 29 March 2026 has 23 hours.
    let (mut node, sunday) = (Recorded::with_days("Europe/Berlin"), 1_774_738_800_000);
    (0..72).for_each(|hour| node.count_at(sunday - DAY + hour * HOUR, 1));
    node.await_moves();
    let days = format!("TS.RANGE k - + AGGREGATION sum {DAY}");
    let monday = sunday + 23 * HOUR;
    let expected = vec![(sunday - DAY, 24), (sunday, 23), (monday, 24), (monday + DAY, 1)];
    assert_eq!(node.points(&days), Ok(expected));
    let pair = format!("TS.RANGE k {sunday} {monday} ALIGN start AGGREGATION sum {}", 2 * DAY);
    assert_eq!(node.points(&pair), Ok(vec![(sunday, 47)]));

    node.run(&["CONFIG SET history-timezone UTC"]);
    let april = JANUARY + 90 * DAY;
    node.count_at(april + DAY, 5);
    assert!(node.points(&days).is_err_and(|error| error.contains(&format!("before {april}:"))));
    let later = Ok(vec![(april + DAY, 5)]);
    assert_eq!(node.points(&format!("TS.RANGE k {april} + AGGREGATION sum {DAY}")), later);
    assert_eq!(node.points(&format!("TS.REVRANGE k - + COUNT 1 AGGREGATION sum {DAY}")), later);
    assert_eq!(node.total("k", "sum"), "77");
}

#[test]
fn a_longer_retention_does_not_make_removed_buckets_empty() {
    let mut node = Recorded::with_days("UTC");
    node.count_at(JANUARY, 5);
    node.await_moves();
    node.run(&["CONFIG SET history-retention '1 100000 100000'"]);
    assert!(node.points(&format!("TS.RANGE k {JANUARY} + AGGREGATION sum {HOUR}")).is_err());
    node.run(&["CONFIG SET history-retention '1 1 1'"]);
    assert!(node.month(JANUARY).is_err());
}

/// The history is gone with its last day, and the server is restarted with the longer retention.
#[test]
fn a_longer_retention_refuses_the_days_that_were_removed() {
    let folder = tempfile::tempdir().expect("a folder");
    let start = |days| {
        let dir = ["--dir", folder.path().to_str().expect("UTF-8"), "--appendonly", "yes"];
        Recorded::start(&[&dir[..], &["--history-retention", "1", "1", days]].concat())
    };
    let mut node = start("2");
    node.count_at(JANUARY + 5 * DAY, 5);
    node.await_moves();
    node.run(&["WAITAOF 1 0 0"]);
    assert_eq!(node.call("EXISTS hc:history:{k}"), "(integer) 0");
    drop(node);

    let mut node = start("100000");
    node.count_at(JANUARY + 6 * DAY, 7);
    let removed = format!("before {}:", JANUARY + 6 * DAY);
    assert!(node.month(JANUARY).is_err_and(|error| error.contains(&removed)));
    assert_eq!(node.month(JANUARY + 6 * DAY), Ok(7));
}

/// Compares replies with a ledger. The history has the fields of both releases, on both sides of
/// each retention.
#[test]
fn random_ranges_are_exact_or_refused() {
    let mut state = 7_u64;
    let mut below = |bound: u64| {
        state =
            state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (state >> 33) % bound
    };
    for (zone, offset_ms) in [("UTC", 0), ("Asia/Kolkata", INDIA)] {
        let retention = ["--history-retention", "1500", "100", "400"];
        let mut node = Recorded::start(&[&retention[..], &["--history-timezone", zone]].concat());
        let now_ms = node.strings("TIME")[0].parse::<u64>().expect("a time") / 60 * MINUTE;
        let ledger: Vec<_> =
            (0..150).map(|_| (now_ms - below(12_000) * MINUTE, 1 + below(9))).collect();
        for (number, (at_ms, by)) in ledger.iter().copied().enumerate() {
            let fields = [('m', MINUTE), ('h', HOUR), ('d', DAY)].map(|(letter, ms)| {
                format!("HINCRBY hc:history:{{k}} {letter}{} {by}", at_ms / ms)
            });
            match number % 3 == 0 && offset_ms == 0 {
                true => node.run(&fields.each_ref().map(String::as_str)),
                false => node.count_at(at_ms, by),
            }
        }
        node.run(&["CONFIG SET events-max-entries 7"]);
        for _ in 0..400 {
            let units =
                [(MINUTE, 0, 1_400 * MINUTE), (HOUR, 0, 98 * HOUR), (DAY, offset_ms, 99 * DAY)];
            let (unit_ms, shift_ms, kept_ms) = units[below(3) as usize];
            let earlier_ms = now_ms - below(12_000) * MINUTE;
            let from_ms = earlier_ms - (earlier_ms + shift_ms) % unit_ms;
            let length_ms = [MINUTE, 7 * MINUTE, HOUR, 5 * HOUR, DAY, 2 * DAY][below(6) as usize];
            let to_ms = from_ms + (1 + below(9 * DAY / unit_ms)) * unit_ms - 1;
            let mut expected = BTreeMap::new();
            for (at_ms, by) in ledger.iter().filter(|(ms, _)| (from_ms..=to_ms).contains(ms)) {
                *expected.entry(at_ms - (at_ms - from_ms) % length_ms).or_default() += by;
            }
            let line =
                format!("TS.RANGE k {from_ms} {to_ms} ALIGN start AGGREGATION sum {length_ms}");
            let is_kept = length_ms.is_multiple_of(unit_ms) && from_ms + kept_ms > now_ms;
            match node.points(&line) {
                Ok(points) => assert_eq!(points, Vec::from_iter(expected), "{zone}: {line}"),
                Err(error) => assert!(!is_kept, "{zone} at {now_ms}: {line}: {error}"),
            }
        }
    }
}

#[test]
fn a_counter_that_only_rises_has_its_value_as_its_peak() {
    let mut node = Recorded::with_days("UTC");
    node.run(&["SET k 12"]);
    node.count_at(JANUARY + DAY, 5);
    node.count_at(JANUARY + 3 * DAY, 7);
    let peaks = |first_day: u64| {
        let (from_ms, to_ms) = (JANUARY + first_day * DAY, JANUARY + 4 * DAY);
        format!("TS.RANGE k {from_ms} {to_ms} AGGREGATION max {DAY}")
    };
    let expected = [(1, 5), (2, 5), (3, 12), (4, 12)].map(|(day, it)| (JANUARY + day * DAY, it));
    assert_eq!(node.points(&peaks(0)), Ok(expected.to_vec()));
    assert_eq!(node.points(&peaks(2)), Ok(expected[1..].to_vec()));
    node.run(&["SET k 3"]);
    assert!(node.points(&peaks(0)).is_err_and(|error| error.contains("has no max")));
    node.run(&["DECR k"]);
    assert!(node.points(&peaks(0)).is_err());
}

#[test]
fn a_first_decrement_does_not_make_the_peak_of_a_reset_counter_known() {
    let mut node = Recorded::with_days("UTC");
    node.count_at(JANUARY, 1_000);
    node.run(&["INCRBY k 5", "DECR k"]);
    for from in ["-".to_owned(), JANUARY.to_string()] {
        let century = node.points(&format!("TS.RANGE k {from} + AGGREGATION max {}", 36_500 * DAY));
        assert!(century.is_err_and(|error| error.contains("first decrement")), "{from}");
    }
}
