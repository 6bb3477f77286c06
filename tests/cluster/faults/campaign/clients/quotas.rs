//! Linearizable keys with deadlines live as long as they should, and quotas are exact, although the
//! clocks of single nodes jump.

use std::thread::sleep;
use std::time::Duration;

use headcount_client::Reply;

use super::{Client, Healed};
use crate::faults::campaign::machines::Machines;
use crate::faults::campaign::random::Random;
use crate::faults::campaign::session::{Answer, Session};
use crate::faults::campaign::timeline::Timeline;
use crate::support::print::redis_cli;

const KEYS: usize = 4;
/// The lifetime of the quotas' keys, in seconds.
const LIFE_S: u64 = 10;
/// The lifetime of a key whose expiry the client waits for, in milliseconds.
const SHORT_LIFE_MS: u64 = 1_500;
/// By how much a deadline may pass early or late.
const TOLERANCE: Duration = Duration::from_secs(1);
/// How often a command is retried with the same token.
const RETRIES: usize = 200;

/// A reply, with the times of the first attempt and of the reply.
struct Done {
    reply: Reply,
    asked: Duration,
    answered: Duration,
}

/// Uses its own keys through all nodes, so every reply is known in advance.
pub struct Quotas {
    number: usize,
    sessions: Vec<Session>,
    random: Random,
    timeline: Timeline,
    tokens: u64,
    /// The commands on the present key, with their replies.
    story: Vec<String>,
    failures: Vec<String>,
}

impl Quotas {
    pub fn new(machines: &Machines, (number, random): (usize, Random)) -> Quotas {
        let session = |node| machines.session(node, Duration::from_secs(4));
        let sessions = (0..machines.count()).map(session).collect();
        let timeline = machines.timeline.clone();
        let (tokens, story, failures) = (0, Vec::new(), Vec::new());
        Quotas { number, sessions, random, timeline, tokens, story, failures }
    }

    /// Retries a command on any node until it is answered. All attempts have the same token, so the
    /// command is executed once.
    fn ask(&mut self, command: &str) -> Option<Done> {
        self.tokens += 1;
        let request = if command.starts_with("GET") {
            command.to_owned()
        } else {
            format!("ONCE quota:{}:{} {command}", self.number, self.tokens)
        };
        let asked = self.timeline.now();
        for _ in 0..RETRIES {
            let node = self.random.index(self.sessions.len());
            match self.sessions[node].tell(&request) {
                Answer::Reply(reply) => {
                    let answered = self.timeline.now();
                    let at = answered.as_secs_f64();
                    self.story.push(format!(
                        "{command} on node {node} at {at:.3} s → {}",
                        redis_cli(&reply)
                    ));
                    return Some(Done { reply, asked, answered });
                }
                _ => sleep(Duration::from_millis(10)),
            }
        }
        None
    }

    /// Counts to three on a new key whose deadline is renewed each time, and then sets the key.
    /// Returns `None` if this took so long that the key may have expired.
    fn fill(&mut self, key: &str) -> Option<()> {
        self.ask(&format!("DEL {key}"))?;
        let mut ends = None;
        for number in 1..=3 {
            let counted = self.ask(&format!("INCR {key}"))?;
            if ends.is_some_and(|ends| counted.answered > ends) {
                return None;
            }
            self.expect(&counted, &Reply::Integer(number));
            let renewed = self.ask(&format!("EXPIRE {key} {LIFE_S}"))?;
            if ends.is_some_and(|ends| renewed.answered > ends) {
                return None;
            }
            self.expect(&renewed, &Reply::Integer(1));
            ends = Some(renewed.asked + Duration::from_secs(LIFE_S) - TOLERANCE);
        }
        let set = self.ask(&format!("SET {key} kept EX {LIFE_S}"))?;
        let read = self.ask(&format!("GET {key}"))?;
        if read.answered < set.asked + Duration::from_secs(LIFE_S) - TOLERANCE {
            self.expect(&read, &Reply::Bulk(b"kept".to_vec()));
        }
        Some(())
    }

    fn outlive(&mut self, key: &str) -> Option<()> {
        let set = self.ask(&format!("SET {key} short PX {SHORT_LIFE_MS}"))?;
        let ends = set.answered + Duration::from_millis(SHORT_LIFE_MS) + TOLERANCE;
        sleep(ends.saturating_sub(self.timeline.now()));
        let read = self.ask(&format!("GET {key}"))?;
        self.expect(&read, &Reply::Null);
        Some(())
    }

    fn expect(&mut self, done: &Done, expected: &Reply) {
        if done.reply != *expected {
            let story = self.story.join("\n    ");
            self.failures.push(format!(
                "the last reply should have been {}:\n    {story}",
                redis_cli(expected),
            ));
        }
    }
}

impl Client for Quotas {
    fn step(&mut self) {
        let key = format!("exact:quota:{}:{}", self.number, self.random.index(KEYS));
        self.story.clear();
        let is_done = self.fill(&key);
        if is_done.is_some() && self.random.chance(200) {
            self.outlive(&key);
        }
        sleep(Duration::from_millis(30));
    }

    fn judge(&mut self, _: &mut Healed) -> Vec<String> {
        std::mem::take(&mut self.failures)
    }
}
