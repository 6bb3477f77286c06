//! Asks redis-server whether it could have given the replies of a history.

use std::collections::BTreeSet;
use std::time::Instant;

use headcount_client::{Client, Reply};

use super::Command;
use super::checks::{self, Check, Doubt, Expected};
use super::generate::LEFT_TO_CHANCE;
use super::history::{History, READER, reset};
use super::replies::{cursor_position, equal, members, number, pages, text};
use crate::support::{Server, print};
use crate::topology::Topology;
use crate::topology::keys::name;

/// Maximum number of guesses about the doubts of one history.
const GUESSES_MAX: usize = 1_000;

pub struct Difference {
    /// The index of the event in the history.
    pub event: usize,
    pub text: String,
}

/// A redis-server, with a connection for each client of Headcount.
pub struct Oracle {
    clients: Vec<Client>,
    /// The time at which Headcount began the history that is being verified.
    start: Instant,
    _redis: Server,
}

impl Oracle {
    pub fn new(redis: Server) -> Oracle {
        let clients = (0..=READER).map(|_| redis.connect()).collect();
        Oracle { clients, start: Instant::now(), _redis: redis }
    }

    /// Looks for guesses about the doubts with which Redis explains the whole history. The error is
    /// the difference with the guesses that explain most of it.
    pub fn verify(&mut self, topology: Topology, history: &History) -> Result<(), Difference> {
        self.start = history.start;
        let (checks, doubts) = checks::derive(topology, history, &[]);
        let Err(mut latest) = self.replay(&checks) else { return Ok(()) };
        if doubts.contains(&Doubt::Unseen) {
            return self.guess_one_by_one(topology, history, doubts.len(), latest);
        }
        for guesses in likely_guesses(&doubts).take(GUESSES_MAX) {
            match self.replay(&checks::derive(topology, history, &guesses).0) {
                Ok(()) => return Ok(()),
                Err(difference) if difference.event > latest.event => latest = difference,
                Err(_) => {}
            }
        }
        Err(latest)
    }

    /// Keeps each guess with which Redis explains more of the history than without it.
    fn guess_one_by_one(
        &mut self,
        topology: Topology,
        history: &History,
        doubts: usize,
        mut latest: Difference,
    ) -> Result<(), Difference> {
        let mut guesses = vec![false; doubts];
        for at in 0..doubts {
            guesses[at] = true;
            match self.replay(&checks::derive(topology, history, &guesses).0) {
                Ok(()) => return Ok(()),
                Err(difference) if difference.event > latest.event => latest = difference,
                Err(_) => guesses[at] = false,
            }
        }
        Err(latest)
    }

    /// Runs the checks on empty databases, in pipelines where possible.
    fn replay(&mut self, checks: &[Check<'_>]) -> Result<(), Difference> {
        reset(&mut self.clients);
        let is_joined = |left: &Check<'_>, right: &Check<'_>| {
            left.client == right.client && is_plain(left) && is_plain(right)
        };
        for pipeline in checks.chunk_by(is_joined) {
            let (first, start) = (&pipeline[0], self.start);
            let redis = &mut self.clients[first.client];
            let outcomes = match first.expected {
                Expected::Reply(ours) if !is_plain(first) => {
                    vec![follow(redis, &first.command, ours, start)]
                }
                _ => run_pipeline(redis, pipeline, start),
            };
            for (check, outcome) in pipeline.iter().zip(outcomes) {
                outcome.map_err(|text| Difference { event: check.event, text })?;
            }
        }
        Ok(())
    }
}

/// Returns all combinations of guesses, the likely ones first: the near node has done all or none
/// of its parts, and the far node has executed its requests up to some point.
fn likely_guesses(doubts: &[Doubt]) -> impl Iterator<Item = Vec<bool>> {
    let up_to = move |end: usize, has_near_run: bool| {
        let guess = |(at, doubt): (usize, &Doubt)| match doubt {
            Doubt::Near => has_near_run,
            Doubt::Far => at < end,
            Doubt::Unseen => false,
        };
        doubts.iter().enumerate().map(guess).collect()
    };
    let ends = (0..=doubts.len()).rev();
    let prefixes = ends.flat_map(move |end| [up_to(end, true), up_to(end, false)]);
    let bits = |bits: u64| (0..doubts.len().min(63)).map(|at| bits >> at & 1 == 1).collect();
    let all = (0..1 << doubts.len().min(63)).map(bits);
    let mut tried = BTreeSet::from([vec![false; doubts.len()]]);
    prefixes.chain(all).filter(move |guesses: &Vec<bool>| tried.insert(guesses.clone()))
}

/// Whether Redis gets the command of a check as it is, and nothing depends on its reply.
fn is_plain(check: &Check<'_>) -> bool {
    !matches!(check.expected, Expected::Reply(_))
        || !LEFT_TO_CHANCE.contains(&&*name(&check.command))
}

/// An error describes a difference.
type Outcome = Result<(), String>;

fn run_pipeline(redis: &mut Client, checks: &[Check<'_>], start: Instant) -> Vec<Outcome> {
    // Redis's SORT mistakes an `errno` that an earlier command has left for an error of its own.
    // Parsing a score resets it.
    let clear_errno = ["ZADD", "no such key", "XX", "0", ""].map(|word| word.as_bytes().to_vec());
    let may_sort = |check: &Check<'_>| {
        let is_executed = matches!(check.expected, Expected::Reply(_) | Expected::Anything);
        is_executed && matches!(name(&check.command).as_str(), "SORT" | "SORT_RO" | "MULTI")
    };
    let mut commands: Vec<&[Vec<u8>]> = Vec::new();
    for check in checks {
        commands.extend(may_sort(check).then_some(&clear_errno[..]));
        commands.push(&check.command);
    }
    redis.send(&commands).expect("a connection to redis-server");
    let mut receive = || redis.receive().expect("redis-server's reply");
    let outcome = |check: &Check<'_>| {
        if may_sort(check) {
            receive();
        }
        compare(check, &receive(), start)
    };
    checks.iter().map(outcome).collect()
}

fn compare(check: &Check<'_>, theirs: &Reply, start: Instant) -> Outcome {
    let lag = start.elapsed();
    match (&check.expected, theirs) {
        (Expected::Anything, _) => Ok(()),
        (Expected::Wrong(reason), _) => Err(format!("wrong: {reason}\n")),
        (Expected::Reply(ours), _) => {
            verdict(equal(&check.command, ours, theirs, lag), ours, theirs)
        }
        (Expected::Transaction(ours @ Reply::Array(own), queued), Reply::Array(replies)) => {
            // Commands with random replies are in a transaction only if shrinking has removed the
            // end of an earlier one.
            let are_equal = |(command, (ours, theirs)): (&Option<&Command>, _)| {
                command.is_none_or(|command| {
                    LEFT_TO_CHANCE.contains(&&*name(command)) || equal(command, ours, theirs, lag)
                })
            };
            let mut all = queued.iter().zip(own.iter().zip(replies));
            verdict(own.len() == replies.len() && all.all(are_equal), ours, theirs)
        }
        (Expected::Queued(ours) | Expected::Transaction(ours, _), _) => {
            verdict(*ours == theirs, ours, theirs)
        }
        (Expected::KeysAmong(names), _) => {
            match members(theirs).iter().find(|name| !names.contains(*name)) {
                Some(name) => Err(format!("only Redis has the key {}\n", print::quoted(name))),
                None => Ok(()),
            }
        }
    }
}

fn verdict(is_equal: bool, ours: &Reply, theirs: &Reply) -> Outcome {
    if is_equal {
        return Ok(());
    }
    let [ours, theirs] = [ours, theirs].map(print::redis_cli);
    Err(format!("redis:     {theirs}\nheadcount: {ours}\n"))
}

/// Checks a reply that is left to chance, and lets Redis follow Headcount's choice.
fn follow(redis: &mut Client, command: &Command, ours: &Reply, start: Instant) -> Outcome {
    if let Some(cursor_at) = cursor_position(command) {
        let theirs = pages(redis, command, cursor_at);
        return verdict(equal(command, ours, &theirs, start.elapsed()), ours, &theirs);
    }
    match name(command).as_str() {
        "SPOP" => pops(redis, command, ours),
        "SRANDMEMBER" => picks(redis, command, ours, "SISMEMBER"),
        "HRANDFIELD" if command.len() == 4 => picks_pairs(redis, command, ours),
        "HRANDFIELD" => picks(redis, command, ours, "HEXISTS"),
        "ZRANDMEMBER" => picks(redis, command, ours, "ZRANK"),
        _ => picks(redis, command, ours, "EXISTS"),
    }
}

fn call(redis: &mut Client, command: &[Vec<u8>]) -> Reply {
    redis.call(command).expect("redis-server's reply")
}

/// Removes the members that Headcount has popped from Redis by name, where they must exist.
fn pops(redis: &mut Client, command: &Command, ours: &Reply) -> Outcome {
    let popped = members(ours);
    if popped.is_empty() {
        let theirs = call(redis, command);
        return verdict(*ours == theirs, ours, &theirs);
    }
    let card = number(&call(redis, &[b"SCARD".to_vec(), command[1].clone()]));
    let wanted = command.get(2).map_or(1, |count| text(count).parse().unwrap_or(0));
    let mut remove = vec![b"SREM".to_vec(), command[1].clone()];
    remove.extend(popped.iter().cloned());
    let theirs = call(redis, &remove);
    let count = popped.len() as i64;
    verdict(count == card.min(wanted) && number(&theirs) == count, ours, &theirs)
}

/// Headcount must pick as many elements as Redis, and Redis must have each of them.
fn picks(redis: &mut Client, command: &Command, ours: &Reply, check: &str) -> Outcome {
    let theirs = call(redis, command);
    let (picked, expected) = (members(ours), members(&theirs));
    if picked.is_empty() || expected.is_empty() {
        return verdict(*ours == theirs, ours, &theirs);
    }
    let distinct: BTreeSet<&Vec<u8>> = picked.iter().collect();
    let repeats = command.get(2).is_some_and(|count| count.starts_with(b"-"));
    let is_equal = picked.len() == expected.len()
        && std::mem::discriminant(ours) == std::mem::discriminant(&theirs)
        && (repeats || distinct.len() == picked.len())
        && distinct.into_iter().all(|pick| {
            let mut ask = vec![check.as_bytes().to_vec()];
            ask.extend((check != "EXISTS").then(|| command[1].clone()));
            ask.push(pick.clone());
            let found = number(&call(redis, &ask));
            if check == "ZRANK" { found >= 0 } else { found == 1 }
        });
    verdict(is_equal, ours, &theirs)
}

/// Headcount must pick as many pairs as Redis.
fn picks_pairs(redis: &mut Client, command: &Command, ours: &Reply) -> Outcome {
    let theirs = call(redis, command);
    let is_equal = match (ours, &theirs) {
        (Reply::Array(ours), Reply::Array(theirs)) => ours.len() == theirs.len(),
        _ => *ours == theirs,
    };
    verdict(is_equal, ours, &theirs)
}
