//! A deleted key stays deleted, whichever node deleted it and whichever node restarts.

use std::thread::sleep;
use std::time::Duration;

use super::{Client, Healed};
use crate::faults::campaign::machines::Machines;
use crate::faults::campaign::random::Random;
use crate::faults::campaign::session::{Answer, Writer, list, writes_on};
use crate::faults::campaign::timeline::Timeline;

const BATCH: usize = 8;
const PATIENCE_MS: u64 = 300;

/// Increments keys through one node and deletes them through another, each time after all nodes
/// have confirmed the step before.
pub struct Deletions {
    number: usize,
    writers: Vec<Writer>,
    random: Random,
    timeline: Timeline,
    begun: usize,
    /// Keys whose deletion all nodes have confirmed.
    deleted: Vec<Vec<String>>,
}

impl Deletions {
    pub fn new(machines: &Machines, (number, random): (usize, Random)) -> Deletions {
        let (writers, timeline) = (machines.writers(), machines.timeline.clone());
        Deletions { number, writers, random, timeline, begun: 0, deleted: Vec::new() }
    }

    /// Sends a command for each key to some node. Returns whether that node had all confirmed
    /// writes when it executed them, and all other nodes have confirmed the result.
    fn write(&mut self, keys: &[String], command: &str, value: i64) -> bool {
        let node = self.random.index(self.writers.len());
        let writer = &mut self.writers[node];
        let mut answers = keys.iter().map(|key| {
            let command = if value == 0 {
                format!("{command} {key}")
            } else {
                format!("{command} {key} {value}")
            };
            writer.write(key, value, &command)
        });
        answers.all(|answer| matches!(answer, Answer::Reply(_)))
            && !self.timeline.is_behind(node, self.timeline.now())
            && writer.confirm(PATIENCE_MS)
    }
}

impl Client for Deletions {
    fn step(&mut self) {
        self.begun += 1;
        let keys: Vec<String> =
            (0..BATCH).map(|key| format!("deleted:{}:{}:{key}", self.number, self.begun)).collect();
        let lives = self.random.between(1, 3);
        if (0..lives).all(|_| self.write(&keys, "INCRBY", 5) && self.write(&keys, "DEL", 0)) {
            self.deleted.push(keys);
        }
        sleep(Duration::from_millis(self.random.between(1, 50)));
    }

    fn judge(&mut self, healed: &mut Healed) -> Vec<String> {
        let nodes = 0..self.writers.len();
        let mut failures = Vec::new();
        for keys in &self.deleted {
            let command = [&["EXISTS".to_owned()], &keys[..]].concat();
            let mut has_none =
                |node: usize| healed.sessions[node].ask(&command).integer() == Some(0);
            if nodes.clone().all(&mut has_none) {
                continue;
            }
            for key in keys {
                let values: Vec<_> = nodes.clone().map(|node| healed.get(node, key)).collect();
                if values.iter().any(|value| value != "nil") {
                    let writes = list(&writes_on(&self.writers, key));
                    failures
                        .push(format!("{key} was deleted, and nodes have {values:?}: {writes}"));
                }
            }
        }
        failures
    }
}
