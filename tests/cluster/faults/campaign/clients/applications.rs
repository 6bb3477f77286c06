//! Under `primary-quorum`, the histories of ids, sessions, locks and queues are linearizable.

use std::thread::sleep;
use std::time::Duration;

use headcount_client::Reply;

use super::{Client, Healed};
use crate::faults::campaign::machines::Machines;
use crate::faults::campaign::random::Random;
use crate::faults::campaign::session::{Answer, Session};
use crate::faults::campaign::timeline::Timeline;
use crate::support::linearizability::Call;
use crate::support::linearizability::one_server::{Command, OneServer, Operation};

/// After this many seconds all clients move on to new keys, which keeps the search short.
const KEY_LASTS_S: u64 = 7;
/// A client with fewer replies has shown nothing.
const ANSWERS_MIN: usize = 50;

/// Sends commands on shared keys to one node.
pub struct Applications {
    session: Session,
    random: Random,
    timeline: Timeline,
    /// The last value that this client has written, and its last value for the lock.
    value: u64,
    token: u64,
    calls: Vec<(String, Call<OneServer>)>,
}

impl Applications {
    pub fn new(machines: &Machines, (number, random): (usize, Random)) -> Applications {
        let session = machines.session(number % machines.count(), Duration::from_secs(4));
        let (timeline, value) = (machines.timeline.clone(), (number as u64) << 32);
        Applications { session, random, timeline, value, token: 0, calls: Vec::new() }
    }
}

fn words(command: Command, key: &str) -> String {
    match command {
        Command::Incr => format!("INCR {key}"),
        Command::Get => format!("GET {key}"),
        Command::Set(value) => format!("SET {key} {value}"),
        Command::Del => format!("DEL {key}"),
        Command::Lock(value) => format!("SET {key} {value} NX"),
        Command::Unlock(value) => format!("DELIFEQ {key} {value}"),
        Command::Push(value) => format!("RPUSH {key} {value}"),
        Command::Pop => format!("LPOP {key}"),
        other => unreachable!("{other:?} is not drawn"),
    }
}

impl Client for Applications {
    fn step(&mut self) {
        use Command::*;
        sleep(Duration::from_millis(15));
        self.value += 1;
        let (name, commands) = self.random.pick(&[
            ("id", [Incr, Incr, Get]),
            ("session", [Set(self.value), Get, Del]),
            ("lock", [Lock(self.value), Unlock(self.token), Get]),
            ("queue", [Push(self.value), Pop, Pop]),
        ]);
        let (command, asked) = (self.random.pick(&commands), self.timeline.now());
        let key = format!("one:{name}:{}", asked.as_secs() / KEY_LASTS_S);
        let reply = match (self.session.tell(&words(command, &key)), command) {
            (Answer::Refused(_), _) => return,
            (Answer::Unknown, _) => None,
            (Answer::Reply(Reply::Null | Reply::Integer(0)), _) => Some(None),
            (Answer::Reply(Reply::Simple(_)), _) | (_, Push(_)) => Some(Some(1)),
            (Answer::Reply(Reply::Integer(number)), _) => Some(Some(number as u64)),
            (other, _) => Some(other.text().flatten().map(|text| text.parse().expect("a number"))),
        };
        if matches!(command, Lock(_)) && reply != Some(None) {
            self.token = self.value;
        }
        let operation = match (command, reply) {
            (Push(value), None) => Operation::LatePush(value),
            _ => Operation::Exact(command),
        };
        let answered = reply.map(|reply| (self.timeline.now().as_nanos() as u64, reply));
        self.calls.push((key, Call { asked: asked.as_nanos() as u64, operation, answered }));
    }

    fn judge(&mut self, healed: &mut Healed) -> Vec<String> {
        let answers = self.calls.iter().filter(|(_, call)| call.answered.is_some()).count();
        self.calls.drain(..).for_each(|(key, call)| healed.on_primary.push(&key, call));
        let has_recovered = self.session.tell("INCR one:last").integer().is_some();
        let failure = format!("a client of the primary got {answers} replies, or none in the end");
        Vec::from_iter((answers < ANSWERS_MIN || !has_recovered).then_some(failure))
    }
}
