//! Checks that of two SETs of a key on different nodes the later one wins, even if its node did not
//! know of the earlier one.

use std::collections::BTreeMap;
use std::thread::sleep;
use std::time::Duration;

use super::{Client, Healed};
use crate::faults::campaign::machines::Machines;
use crate::faults::campaign::random::Random;
use crate::faults::campaign::session::{Write, Writer, list};

/// Minimum time between the reply to the first SET and the second SET. The clocks of the nodes
/// differ by less. Pairs that are closer together are not checked.
const PAUSE_MIN: Duration = Duration::from_millis(150);

/// A client that sets keys through one node, and a little later through another.
pub struct Registers {
    /// Makes the keys of this client unique.
    number: usize,
    writers: Vec<Writer>,
    random: Random,
    rounds: usize,
}

impl Registers {
    pub fn new(machines: &Machines, (number, random): (usize, Random)) -> Registers {
        Registers { number, writers: machines.writers(), random, rounds: 0 }
    }

    fn set(&mut self, node: usize, key: &str, value: i64) {
        self.writers[node].write(key, value, &format!("SET {key} {value}"));
    }
}

impl Client for Registers {
    fn step(&mut self) {
        self.rounds += 1;
        let nodes = self.writers.len();
        let distance = 1 + self.random.index(nodes - 1);
        let key = |node: usize| format!("set:{}:{}:{node}", self.number, self.rounds);
        let keys: Vec<String> = (0..nodes).map(key).collect();
        for (node, key) in keys.iter().enumerate() {
            self.set(node, key, 1);
        }
        sleep(Duration::from_millis(self.random.pick(&[200, 500, 1_000, 2_000])));
        for (node, key) in keys.iter().enumerate() {
            self.set((node + distance) % nodes, key, 2);
        }
    }

    fn judge(&mut self, healed: &mut Healed) -> Vec<String> {
        let mut keys: BTreeMap<&str, Vec<&Write>> = BTreeMap::new();
        for write in self.writers.iter().flat_map(|writer| &writer.writes) {
            keys.entry(&write.key).or_default().push(write);
        }
        let mut failures = Vec::new();
        for (key, mut writes) in keys {
            writes.sort_by_key(|write| write.value);
            let [first, second] = writes[..] else { continue };
            let is_later = first.answered.is_some_and(|at| second.asked >= at + PAUSE_MIN);
            if !is_later || !second.must_survive(&healed.timeline) {
                continue;
            }
            let value = healed.get(0, key);
            if value != "2" {
                failures
                    .push(format!("{key} is {value}, not what was SET last: {}", list(&writes)));
            }
        }
        failures
    }
}
