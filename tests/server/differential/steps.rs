//! Arranges random commands for a topology: hash tags, clients, pipelines and faults.

use std::ops::RangeInclusive;
use std::time::Duration;

use headcount_base::key_slot;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};

use super::{Command, generate, streams};
use crate::topology::faults::Fault;
use crate::topology::keys::{self, name};
use crate::topology::{FAR, NEAR, Topology, exceptions};

/// Number of clients. Each has its own database, transaction and watches. Those with an odd index
/// use RESP3. On three nodes each is connected to another node.
pub const CLIENTS: usize = 3;
/// The hash tag of most keys.
const USUAL_TAG: &str = "{a}";
/// The hash tag of the keys that the near node has while the far one fails, so that pipelines and
/// split commands meet a live group and a failed one.
pub const NEAR_TAG: &str = "{b}";
pub const TAGS: [&str; 3] = [USUAL_TAG, NEAR_TAG, "{c}"];
/// One session of so many has a fault.
const SESSIONS_PER_FAULT: u64 = 4;
const FAULTS: [Fault; 5] = [
    Fault::KilledBefore,
    Fault::KilledMeanwhile,
    Fault::ShutDown,
    Fault::Frozen,
    Fault::FrozenAndKilled,
];

#[derive(Clone, Debug)]
pub enum Step {
    /// Adds a command to the pipeline.
    Command(Command),
    /// Sends the pipeline and reads its replies. The steps below do that first, too.
    Send,
    /// Goes on with another client, unless the present one is in a transaction.
    Client(usize),
    /// Lets the far node fail around the next pipeline, or this long after it was sent.
    Fault(Fault, Duration),
    /// Lets the far node run again, without waiting for it.
    EndFault,
    /// Waits for the far node, and reads all data.
    Recover,
}

pub fn slot_of(tag: &str) -> RangeInclusive<u16> {
    let slot = key_slot(tag.as_bytes());
    slot..=slot
}

/// Returns moves in which the usual slot goes back and forth, and the others change less often.
pub fn moves() -> Vec<(RangeInclusive<u16>, usize)> {
    let [a, b, c] = TAGS;
    let moves = [(a, NEAR), (a, FAR), (b, NEAR), (a, NEAR), (a, FAR), (c, NEAR)];
    let back = [(a, NEAR), (a, FAR), (b, FAR), (a, NEAR), (a, FAR), (c, FAR)];
    moves.into_iter().chain(back).map(|(tag, node)| (slot_of(tag), node)).collect()
}

pub fn session(topology: Topology, seed: u64, count: usize) -> Vec<Step> {
    let rng = &mut StdRng::seed_from_u64(seed);
    let generate = if rng.random_bool(0.3) { streams::session } else { generate::session };
    let mut commands = generate(rng, count);
    if exceptions::has_kind(topology, "bytes of a HyperLogLog") {
        commands.iter_mut().for_each(set_hyperloglogs_apart);
    }
    if topology.has_groups() {
        add_tags(&mut commands, rng);
    }
    if topology != Topology::FailingNode || !seed.is_multiple_of(SESSIONS_PER_FAULT) {
        return arrange(commands, rng);
    }
    let fault = FAULTS[(seed / SESSIONS_PER_FAULT) as usize % FAULTS.len()];
    let mut rest = commands.split_off(rng.random_range(count / 4..count / 2)).into_iter();
    let mut steps = arrange(commands, rng);
    add_fault(fault, &mut rest, &mut steps, rng);
    steps.extend(arrange(rest.collect(), rng));
    steps
}

/// Gives HyperLogLogs keys of their own, which only commands on whole values use.
fn set_hyperloglogs_apart(command: &mut Command) {
    let name = name(command);
    let is_whole = ["SET", "GET", "DEL", "TYPE", "EXPIRE", "TTL", "PFCOUNT"].contains(&&*name);
    let writes = name == "PFADD" || name == "PFMERGE";
    if is_whole || writes {
        for at in keys::positions(command) {
            if writes || matches!(&command[at][..], b"h" | b"i" | b"j") {
                keys::prepend("hll:", &mut command[at]);
            }
        }
    }
}

/// Gives every key a hash tag. Neighbouring commands mostly have the same one, so that most
/// transactions run.
fn add_tags(commands: &mut [Command], rng: &mut StdRng) {
    let any_tag = |rng: &mut StdRng| *TAGS.choose(rng).expect("a tag");
    let mut tag = USUAL_TAG;
    for command in commands {
        if rng.random_bool(0.05) {
            tag = if rng.random_bool(0.5) { USUAL_TAG } else { any_tag(rng) };
        }
        let is_mixed = rng.random_bool(if keys::is_split(command) { 0.6 } else { 0.06 });
        for at in keys::positions(command) {
            keys::prepend(if is_mixed { any_tag(rng) } else { tag }, &mut command[at]);
        }
    }
}

/// Divides commands into pipelines and among clients.
fn arrange(commands: Vec<Command>, rng: &mut StdRng) -> Vec<Step> {
    let mut steps = Vec::new();
    let (mut client, mut watcher, mut pipeline_left) = (0, None, 0);
    for command in commands {
        let name = name(&command);
        // The client that has watched runs the transaction, even if another has written since.
        let next = match watcher.take_if(|_| name == "MULTI") {
            Some(watcher) => watcher,
            None if rng.random_bool(if watcher.is_some() { 0.2 } else { 0.02 }) => {
                rng.random_range(0..CLIENTS)
            }
            None => client,
        };
        if next != client {
            client = next;
            steps.push(Step::Client(client));
        }
        if name == "WATCH" {
            watcher = Some(client);
        }
        if pipeline_left == 0 {
            steps.push(Step::Send);
            pipeline_left = *[1, 1, 1, 1, 2, 3, 8, 20, 60].choose(rng).expect("a length");
        }
        pipeline_left -= 1;
        steps.push(Step::Command(command));
    }
    steps
}

/// Adds a fault, with pipelines at its beginning, while it lasts, and while the node comes back.
fn add_fault(
    fault: Fault,
    commands: &mut impl Iterator<Item = Command>,
    steps: &mut Vec<Step>,
    rng: &mut StdRng,
) {
    // Without its reply, nobody could tell Redis which members SPOP has removed.
    let mut commands = commands.filter(|command| name(command) != "SPOP");
    let mut add_pipeline = |lengths: &[usize], steps: &mut Vec<Step>, rng: &mut StdRng| {
        let length = *lengths.choose(rng).expect("a length");
        steps.extend(commands.by_ref().take(length).map(Step::Command));
        steps.push(Step::Send);
    };
    steps.push(Step::Fault(fault, Duration::from_micros(rng.random_range(0..1_500))));
    add_pipeline(&[1, 6, 12, 16], steps, rng);
    for _ in 0..4 {
        add_pipeline(&[1, 1, 4, 12], steps, rng);
    }
    steps.push(Step::EndFault);
    // A node that thaws may execute old requests after new ones, which no order of Redis explains.
    if fault != Fault::Frozen {
        (0..3).for_each(|_| add_pipeline(&[1, 4], steps, rng));
    }
    steps.push(Step::Recover);
}
