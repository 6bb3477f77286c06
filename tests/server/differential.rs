//! Random commands on keys of all types, sent to Headcount and to redis-server. The replies must be
//! equal, in RESP2 (even seeds) and in RESP3 (odd seeds), and so must the keyspace notifications.
//!
//! `HEADCOUNT_DIFFERENTIAL_COMMANDS=50000` sets the number of commands, and
//! `HEADCOUNT_DIFFERENTIAL_SEED` repeats a sequence. On a difference the test prints the seed and
//! the shortest sequence found that still shows it.

pub mod generate;
mod pair;
mod sorted_sets;
mod streams;

use crate::support::Server;
use pair::{Listener, Pair};
use rand::SeedableRng;
use rand::rngs::StdRng;

pub type Command = Vec<Vec<u8>>;

/// Number of commands in a session, which starts with empty databases. Longer sessions reach more
/// states, but take longer to shrink.
const COMMANDS_PER_SESSION: usize = 500;
/// Number of commands in all sessions together, by default.
const COMMANDS: u64 = 5_000;

#[test]
fn random_commands_get_the_same_replies_as_from_redis() {
    compare(generate::session);
}

#[test]
fn random_commands_on_streams_and_places_get_the_same_replies() {
    compare(streams::session);
}

/// Sends both servers the sessions that `session_of` generates, and compares their replies.
fn compare(session_of: fn(&mut StdRng, usize) -> Vec<Command>) {
    let Some(redis) = Server::redis(&[]) else { return };
    // The log is on by default, so most users have one.
    let headcount = Server::headcount(&["--appendonly", "yes"]);
    let count = from_env("HEADCOUNT_DIFFERENTIAL_COMMANDS").unwrap_or(COMMANDS);
    let first_seed = from_env("HEADCOUNT_DIFFERENTIAL_SEED").unwrap_or_else(rand::random);
    let (ours, theirs) = (headcount.connect(), redis.connect());
    let listeners = [&headcount, &redis].map(Listener::new);
    let mut pair = Pair { headcount: ours, redis: theirs, listeners, protocol: "2", queued: None };
    for session in 0..count.div_ceil(COMMANDS_PER_SESSION as u64) {
        let seed = first_seed.wrapping_add(session);
        pair.protocol = if seed % 2 == 0 { "2" } else { "3" };
        let commands = session_of(&mut StdRng::seed_from_u64(seed), COMMANDS_PER_SESSION);
        if let Some((at, seen)) = pair.first_difference(&commands) {
            let shortest = shrink(&mut pair, commands[..=at].to_vec());
            let report = pair.report(&shortest);
            panic!(
                "the replies differ, HEADCOUNT_DIFFERENTIAL_SEED={seed}:\n{report}\n\
                 First seen after {at} commands:\n{seen}"
            );
        }
    }
    println!("{count} commands from seed {first_seed} without a difference");
}

pub fn from_env(name: &str) -> Option<u64> {
    let value = std::env::var(name).ok()?;
    Some(value.parse().unwrap_or_else(|_| panic!("{name}={value} is not a number")))
}

/// Shortens a sequence of commands: removes ever smaller groups of them if a difference remains.
fn shrink(pair: &mut Pair, mut commands: Vec<Command>) -> Vec<Command> {
    let mut step = commands.len() / 2;
    while step > 0 {
        let mut at = 0;
        while at < commands.len() {
            let mut fewer = commands.clone();
            fewer.drain(at..(at + step).min(commands.len()));
            match pair.first_difference(&fewer) {
                Some((last, _)) => commands = fewer[..=last].to_vec(),
                None => at += step,
            }
        }
        step /= 2;
    }
    commands
}
