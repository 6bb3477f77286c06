//! Clients write to Redis and to Headcount at the same time, while `headcount follow` is killed and
//! gets all data again. Headcount has to have what both have written.

use super::random::commands::{SOON_MS, commands};
use super::random::contents::{contents, differences};
use super::random::interrupt;
use super::{ask, follow, messages, redis};
use crate::differential::from_env;
use crate::support::{Server, eventually, print};
use headcount_client::{Client, Reply};
use headcount_needs::needs;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

const STEPS: usize = 1_500;
const PARTS: usize = 5;

/// What Headcount has to have in the end.
#[derive(Debug, Default, PartialEq)]
struct Expected {
    /// Sums by key and, for hashes and sorted sets, the field or member.
    counts: BTreeMap<(&'static str, String), i64>,
    members: BTreeSet<String>,
    elements: BTreeSet<String>,
    /// The fields of the entries of a stream.
    entries: BTreeSet<String>,
}

impl Expected {
    /// Writes something to one of the servers, of which `side` is the name.
    fn step(&mut self, rng: &mut StdRng, client: &mut Client, side: &str, number: usize) {
        let (by, field) = (rng.random_range(-5..9), format!("f{}", rng.random_range(0..3)));
        let own = format!("{side}{number}");
        let mut count = |key, field: String| *self.counts.entry((key, field)).or_default() += by;
        let command = match rng.random_range(0..10) {
            0 => {
                count("views", String::new());
                format!("INCRBY views {by}")
            }
            1 => {
                count("hash", field.clone());
                format!("HINCRBY hash {field} {by}")
            }
            2 => {
                count("board", field.clone());
                format!("ZINCRBY board {by} {field}")
            }
            3 | 4 => {
                self.members.insert(own.clone());
                format!("SADD set {own}")
            }
            5 => {
                self.elements.insert(own.clone());
                format!("RPUSH list {own}")
            }
            6 => {
                self.elements.insert(own.clone());
                format!("LPUSH list {own}")
            }
            7 => {
                self.entries.insert(own.clone());
                format!("XADD stream * {own} 1")
            }
            8 => match self.members.iter().find(|name| name.starts_with(side)).cloned() {
                Some(name) => {
                    self.members.remove(&name);
                    format!("SREM set {name}")
                }
                None => return,
            },
            _ => match self.elements.iter().rfind(|name| name.starts_with(side)).cloned() {
                Some(name) => {
                    self.elements.remove(&name);
                    format!("LREM list 1 {name}")
                }
                None => return,
            },
        };
        ask(client, &command);
    }
}

fn texts(client: &mut Client, command: &str) -> Vec<String> {
    match client.call(&command.split(' ').collect::<Vec<_>>()) {
        Ok(Reply::Array(items)) => items.iter().map(print::text).collect(),
        other => panic!("{command}: {other:?}"),
    }
}

fn found(client: &mut Client) -> Expected {
    let mut found = Expected::default();
    let views = ask(client, "GET views").trim_matches('"').parse().unwrap_or_default();
    found.counts.insert(("views", String::new()), views);
    for (key, command) in [("hash", "HGETALL hash"), ("board", "ZRANGE board 0 -1 WITHSCORES")] {
        for pair in texts(client, command).chunks(2) {
            found.counts.insert((key, pair[0].clone()), pair[1].parse().expect("a number"));
        }
    }
    found.members.extend(texts(client, "SMEMBERS set"));
    let elements = texts(client, "LRANGE list 0 -1");
    found.elements.extend(elements.iter().cloned());
    assert_eq!(found.elements.len(), elements.len(), "an element is there twice");
    let Ok(Reply::Array(entries)) = client.call(&["XRANGE", "stream", "-", "+"]) else {
        panic!("no stream")
    };
    for entry in entries {
        let Reply::Array(entry) = entry else { panic!("no entry") };
        let Reply::Array(fields) = &entry[1] else { panic!("no fields") };
        found.entries.insert(print::text(&fields[0]));
    }
    found
}

#[needs("redis-server")]
#[test]
fn headcount_has_what_clients_of_both_servers_have_written() {
    let redis = redis();
    let headcount = Server::headcount(&[]);
    let seed = from_env("HEADCOUNT_DIFFERENTIAL_SEED").unwrap_or_else(rand::random);
    println!("HEADCOUNT_DIFFERENTIAL_SEED={seed}");
    let mut rng = StdRng::seed_from_u64(seed);
    let (mut old, mut new) = (redis.connect(), headcount.connect());
    let mut expected = Expected::default();
    (0..100).for_each(|number| expected.step(&mut rng, &mut old, "old", number));
    let mut following = follow(&redis, &headcount);
    // Until then it replaces keys.
    eventually("it is in step", || messages(&headcount).contains("In step"));
    for part in 0..PARTS {
        for number in 0..STEPS / PARTS {
            let number = 1_000 * (part + 1) + number;
            match rng.random_bool(0.5) {
                true => expected.step(&mut rng, &mut old, "old", number),
                false => expected.step(&mut rng, &mut new, "new", number),
            }
        }
        following = interrupt(part, &redis, &headcount, following);
    }
    ask(&mut old, "SET last 1");
    eventually("the last change arrives", || ask(&mut new, "GET last") == "\"1\"");
    expected.counts.entry(("views", String::new())).or_default();
    assert_eq!(found(&mut new), expected, "{}", messages(&headcount));
}

/// Clients of both servers write anything, also values of other types to the same keys.
#[needs("redis-server")]
#[test]
fn headcount_can_merge_whatever_clients_of_both_servers_do() {
    const SESSIONS: u64 = 4;
    let first_seed = from_env("HEADCOUNT_DIFFERENTIAL_SEED").unwrap_or_else(rand::random);
    println!("HEADCOUNT_DIFFERENTIAL_SEED={first_seed}");
    for log in ["no", "yes"] {
        let redis = redis();
        let headcount = Server::headcount(&["--appendonly", log]);
        let _following = follow(&redis, &headcount);
        let (mut old, mut new) = (redis.connect(), headcount.connect());
        for session in 0..SESSIONS {
            let mut rng = StdRng::seed_from_u64(first_seed.wrapping_add(session));
            let mut commands = || commands(&mut rng, 400);
            for (here, there) in commands().into_iter().zip(commands()) {
                old.call(&here).expect("a reply");
                new.call(&there).expect("a reply");
            }
            for client in [&mut old, &mut new] {
                ask(client, "DISCARD");
                ask(client, "SELECT 0");
            }
            ask(&mut old, &format!("SET last {session}"));
            let last = format!("\"{session}\"");
            eventually("the last change arrives", || ask(&mut new, "GET last") == last);
            ask(&mut old, "FLUSHALL");
            ask(&mut old, &format!("SET deleted {session}"));
            eventually("all are deleted", || ask(&mut new, "GET deleted") == last);
            // Near deadlines pass meanwhile.
            std::thread::sleep(Duration::from_millis(SOON_MS));
            let before = contents(&mut new);
            if log == "yes" {
                assert_eq!(ask(&mut new, "DEBUG RELOAD"), "OK");
                let report = differences(&before, &contents(&mut new));
                assert!(report.is_empty(), "before it was loaded and after:\n{report}");
            }
            ask(&mut new, "SELECT 0");
            ask(&mut new, "FLUSHALL");
            assert_eq!(contents(&mut new).len(), 0);
        }
    }
}
