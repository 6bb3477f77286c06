//! The history that clients see of a linearizable key is linearizable.

use std::thread::sleep;
use std::time::Duration;

use headcount_client::Reply as Answered;

use super::{Client, Healed};
use crate::faults::campaign::machines::Machines;
use crate::faults::campaign::random::Random;
use crate::faults::campaign::session::{Answer, Session};
use crate::faults::campaign::timeline::Timeline;
use crate::support::linearizability::{Call, ExactKey, Operation, Reply, When};

/// Number of keys in use at a time.
const KEYS: u64 = 2;
/// After this time all clients move on to new keys, because the checker can follow only some
/// hundred operations on each.
const KEY_LASTS: Duration = Duration::from_secs(5);
/// How often an increment is retried with the same token.
const RETRIES: usize = 8;

/// Sends operations on shared keys to all nodes.
pub struct Histories {
    number: usize,
    sessions: Vec<Session>,
    random: Random,
    timeline: Timeline,
    calls: Vec<(String, Call<ExactKey>)>,
}

impl Histories {
    pub fn new(machines: &Machines, (number, random): (usize, Random)) -> Histories {
        let session = |node| machines.session(node, Duration::from_secs(4));
        let sessions = (0..machines.count()).map(session).collect();
        Histories {
            number,
            sessions,
            random,
            timeline: machines.timeline.clone(),
            calls: Vec::new(),
        }
    }

    fn operation(&mut self) -> Operation {
        match self.random.below(20) {
            0..5 => Operation::Get,
            5 => Operation::Set { text: self.random.below(100).to_string(), when: When::Always },
            6 => Operation::Delete,
            7 => Operation::Append("1".to_owned()),
            _ => Operation::Add { by: 1, max: None },
        }
    }

    fn ask(&mut self, command: &str) -> Answer {
        let node = self.random.index(self.sessions.len());
        self.sessions[node].tell(command)
    }

    /// Retries a command on any node until it is answered. All attempts count as one operation,
    /// because they have the same token.
    fn ask_once(&mut self, command: &str) -> Answer {
        let token = format!("{}:{}", self.number, self.calls.len());
        let mut is_unknown = false;
        for _ in 0..RETRIES {
            match self.ask(&format!("ONCE {token} {command}")) {
                Answer::Unknown => is_unknown = true,
                Answer::Refused(_) => sleep(Duration::from_millis(20)),
                answer => return answer,
            }
        }
        if is_unknown { Answer::Unknown } else { Answer::Refused("every time".to_owned()) }
    }

    fn now(&self) -> u64 {
        self.timeline.now().as_nanos() as u64
    }
}

impl Client for Histories {
    fn step(&mut self) {
        let epoch = self.timeline.now().as_secs() / KEY_LASTS.as_secs();
        let key = format!("exact:{}:{epoch}", self.random.below(KEYS));
        let operation = self.operation();
        let asked = self.now();
        let answer = match &operation {
            Operation::Get => self.ask(&format!("GET {key}")),
            Operation::Set { text, .. } => self.ask(&format!("SET {key} {text}")),
            Operation::Delete => self.ask(&format!("DEL {key}")),
            Operation::Append(text) => self.ask(&format!("APPEND {key} {text}")),
            Operation::Add { by, .. } if self.random.chance(500) => {
                self.ask_once(&format!("INCRBY {key} {by}"))
            }
            Operation::Add { by, .. } => self.ask(&format!("INCRBY {key} {by}")),
        };
        let at = self.now();
        let answered = match answer {
            Answer::Reply(reply) => Some((at, replied(&reply))),
            Answer::Unknown => None,
            Answer::Refused(_) => return,
        };
        self.calls.push((key, Call { asked, operation, answered }));
        sleep(Duration::from_millis(15));
    }

    fn judge(&mut self, healed: &mut Healed) -> Vec<String> {
        for (key, call) in self.calls.drain(..) {
            healed.history.push(&key, call);
        }
        Vec::new()
    }
}

fn replied(reply: &Answered) -> Reply {
    match reply {
        Answered::Null => Reply::Nil,
        Answered::Simple(_) => Reply::Done,
        Answered::Integer(number) => Reply::Integer(*number),
        Answered::Bulk(text) => Reply::Text(String::from_utf8_lossy(text).into_owned()),
        other => panic!("{other:?}"),
    }
}
