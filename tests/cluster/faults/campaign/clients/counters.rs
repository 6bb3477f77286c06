//! Every acknowledged increment counts exactly once, and an increment without a reply counts at
//! most once.

use std::thread::sleep;
use std::time::Duration;

use super::{Client, Healed};
use crate::faults::campaign::machines::Machines;
use crate::faults::campaign::random::Random;
use crate::faults::campaign::session::{Write, Writer, list, writes_on};
use crate::faults::campaign::timeline::Timeline;

const KEYS: usize = 4;
/// Keys that all clients increment and delete. Their values are not predictable, but must be the
/// same on all nodes.
const CHURNED_KEYS: u64 = 50;
/// Timeout of one WAIT, in milliseconds.
const PATIENCE_MS: u64 = 500;

/// Increments some keys through all nodes.
pub struct Counters {
    keys: Vec<String>,
    writers: Vec<Writer>,
    random: Random,
    timeline: Timeline,
    failures: Vec<String>,
}

impl Counters {
    pub fn new(machines: &Machines, (number, random): (usize, Random)) -> Counters {
        let keys = (0..KEYS).map(|key| format!("count:{number}:{key}")).collect();
        let (writers, timeline) = (machines.writers(), machines.timeline.clone());
        Counters { keys, writers, random, timeline, failures: Vec::new() }
    }

    /// Reads the key on another node, which must have all writes that WAIT has confirmed there.
    fn move_to(&mut self, node: usize, key: &str) {
        let confirmed = |write: &&&Write| write.confirmed.is_some();
        let writes = writes_on(&self.writers, key);
        let sum: i64 = writes.iter().filter(confirmed).map(|write| write.value).sum();
        let last = writes.iter().rfind(confirmed).map(ToString::to_string);
        let Some(found) = self.writers[node].session.ask(&["GET", key]).text() else { return };
        let now = self.timeline.now();
        let value: i64 = found.as_deref().unwrap_or("0").parse().expect("a number");
        if value < sum && !self.timeline.is_behind(node, now) {
            self.failures.push(format!(
                "{key} was {value} on node {node} at {:.3} s, and all nodes had confirmed {sum}; the last: {}",
                now.as_secs_f64(),
                last.unwrap_or_default(),
            ));
        }
    }
}

impl Client for Counters {
    fn step(&mut self) {
        let key = self.keys[self.random.index(KEYS)].clone();
        let node = self.random.index(self.writers.len());
        let by = self.random.between(1, 9) as i64;
        self.writers[node].write(&key, by, &format!("INCRBY {key} {by}"));
        if self.random.chance(100) && self.writers[node].confirm(PATIENCE_MS) {
            let other = self.random.index(self.writers.len());
            self.move_to(other, &key);
        }
        let command = self.random.pick(&["INCR", "DEL"]);
        let churned = self.random.below(CHURNED_KEYS);
        self.writers[node].session.tell(&format!("{command} churned:{churned}"));
        sleep(Duration::from_millis(2));
    }

    fn judge(&mut self, healed: &mut Healed) -> Vec<String> {
        let mut failures = std::mem::take(&mut self.failures);
        for key in &self.keys {
            let writes = writes_on(&self.writers, key);
            let lasts = |write: &&&Write| write.must_survive(&healed.timeline);
            let least: i64 = writes.iter().filter(lasts).map(|write| write.value).sum();
            let most: i64 = writes.iter().map(|write| write.value).sum();
            let doubtful: Vec<&Write> =
                writes.iter().copied().filter(|write| !lasts(&write)).collect();
            for node in 0..self.writers.len() {
                let value = healed.get(node, key);
                if value.parse().is_ok_and(|value| (least..=most).contains(&value)) {
                    continue;
                }
                let origin = healed.sessions[node].ask(&["COUNTER.INFO", key]);
                failures.push(format!(
                    "{key} is {value} on node {node}, not from {least} to {most}; {origin:?}; not sure to count: {}",
                    list(&doubtful[..doubtful.len().min(10)]),
                ));
                break;
            }
        }
        failures
    }
}
