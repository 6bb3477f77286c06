//! Random commands on redis-server while `headcount follow` runs. Once everything has arrived,
//! Headcount has to be equal if its own clients do not write.
//!
//! `HEADCOUNT_DIFFERENTIAL_SEED` repeats a run, and `HEADCOUNT_DIFFERENTIAL_COMMANDS` sets the
//! number of commands.

pub mod commands;
pub mod contents;

use super::{ask, compare, follow, messages, redis, stop};
use crate::differential::{Command, from_env};
use crate::shrinking::fewer;
use crate::support::{Running, Server, eventually};
use commands::{SOON_MS, commands, fill_up, keep_most};
use contents::{contents, differences, written_out};
use headcount_client::Client;
use headcount_needs::needs;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::cell::RefCell;
use std::thread;
use std::time::Duration;

/// Number of commands of a test, by default.
const COMMANDS: u64 = 2_000;
/// Number of commands after which the databases are emptied.
const SESSION: u64 = 250;

/// A connection to each server, of which Headcount follows the other.
struct Pair<'s> {
    old: Client,
    new: Client,
    headcount: &'s Server,
    /// Number of times that was waited for the last change.
    marks: u64,
}

impl Drop for Pair<'_> {
    /// If `headcount follow` has ended, its messages say why.
    fn drop(&mut self) {
        if thread::panicking() {
            println!("{}", messages(self.headcount));
        }
    }
}

impl<'s> Pair<'s> {
    fn new(redis: &Server, headcount: &'s Server) -> Pair<'s> {
        Pair { old: redis.connect(), new: headcount.connect(), headcount, marks: 0 }
    }

    fn run(&mut self, commands: &[Command]) {
        for command in commands {
            self.old.call(command).expect("a reply");
        }
    }

    /// Waits until Headcount has all changes.
    fn wait(&mut self) {
        self.marks += 1;
        for command in ["DISCARD", "SELECT 0", &format!("SET mark {}", self.marks)] {
            ask(&mut self.old, command);
        }
        ask(&mut self.new, "SELECT 0");
        let mark = format!("\"{}\"", self.marks);
        eventually("the last change arrives", || ask(&mut self.new, "GET mark") == mark);
    }

    /// Returns how the servers differ once the last of the near deadlines has passed.
    fn difference(&mut self) -> Option<String> {
        const LOOKS: u64 = 10;
        self.wait();
        let mut report = String::new();
        for _ in 0..=LOOKS {
            report = differences(&contents(&mut self.old), &contents(&mut self.new));
            if report.is_empty() {
                return None;
            }
            thread::sleep(Duration::from_millis(SOON_MS / LOOKS));
        }
        Some(report)
    }

    /// Runs commands on empty databases, and returns how the servers differ then, or once Redis has
    /// deleted everything.
    fn difference_after(&mut self, commands: &[Command]) -> Option<String> {
        ask(&mut self.old, "FLUSHALL");
        self.wait();
        // After a difference, something may be left.
        ask(&mut self.new, "FLUSHALL");
        self.run(commands);
        self.difference().or_else(|| {
            ask(&mut self.old, "FLUSHALL");
            self.difference()
        })
    }
}

fn seed_and_count() -> (u64, u64) {
    let seed = from_env("HEADCOUNT_DIFFERENTIAL_SEED").unwrap_or_else(rand::random);
    (seed, from_env("HEADCOUNT_DIFFERENTIAL_COMMANDS").unwrap_or(COMMANDS))
}

#[needs("redis-server")]
#[test]
fn random_commands_have_the_same_effect() {
    let (first_seed, count) = seed_and_count();
    // With a log, Headcount keeps other forms in memory.
    for log in ["no", "yes"] {
        let redis = redis();
        let headcount = Server::headcount(&["--appendonly", log]);
        let _following = follow(&redis, &headcount);
        let pair = RefCell::new(Pair::new(&redis, &headcount));
        for session in 0..count.div_ceil(SESSION) {
            let seed = first_seed.wrapping_add(session);
            let commands = commands(&mut StdRng::seed_from_u64(seed), SESSION as usize);
            let run = |commands: &[Command]| pair.borrow_mut().difference_after(commands);
            if let Some(report) = run(&commands) {
                let (commands, report) = fewer(commands, report, run);
                let commands = written_out(&commands);
                panic!("HEADCOUNT_DIFFERENTIAL_SEED={seed}, log: {log}\n{report}\n{commands}");
            }
        }
    }
}

/// What happens between two parts of the commands.
pub fn interrupt(part: usize, redis: &Server, headcount: &Server, following: Running) -> Running {
    match part {
        0 | 2 => {
            stop(following);
            follow(redis, headcount)
        }
        1 => {
            // Nobody can continue with the new id, so Redis sends everything again.
            let mut client = redis.connect();
            ask(&mut client, "DEBUG CHANGE-REPL-ID");
            ask(&mut client, "CLIENT KILL TYPE replica");
            following
        }
        _ => following,
    }
}

/// The follower is killed and started again, also during the first copy, and Redis sends all its
/// data twice.
#[needs("redis-server")]
#[test]
fn nothing_is_lost_or_left_by_restarts_and_full_copies() {
    const PARTS: usize = 5;
    let redis = redis();
    let headcount = Server::headcount(&[]);
    let (seed, count) = seed_and_count();
    println!("HEADCOUNT_DIFFERENTIAL_SEED={seed}");
    let mut rng = StdRng::seed_from_u64(seed);
    let commands = commands(&mut rng, count as usize);
    let mut pair = Pair::new(&redis, &headcount);
    fill_up(&mut pair.old);
    keep_most(&mut pair.old);
    let mut following = None;
    for (part, commands) in commands.chunks(commands.len().div_ceil(PARTS)).enumerate() {
        pair.run(commands);
        following = Some(match following {
            None => follow(&redis, &headcount),
            Some(following) => interrupt(part - 1, &redis, &headcount, following),
        });
        thread::sleep(Duration::from_millis(rng.random_range(0..SOON_MS)));
    }
    let report = pair.difference().unwrap_or_default();
    assert!(report.is_empty(), "{report}");
    let (same, report) = compare(&redis, &headcount);
    assert!(same, "{report}");
}
