//! Clients count with ONCE and retry on any node, while a job moves the counters into a database.
//! What the job has taken, plus what remains, has to equal what was counted.

use crate::random::Random;
use crate::seeds::seeds;
use crate::simulator::generate::NEVER_REACHED_MS;
use crate::simulator::plan::{Fault, NodeIndex, Plan, Setting};
use crate::simulator::profile::Profile;
use crate::simulator::runner::fix_hash_seed;
use crate::simulator::world::World;
use headcount_base::Name;
use headcount_resp::Protocol;
use headcount_store::{Counted, Increment, KeyRef, Keys, Missing, Mode, TokenRecord, once_tokens};

/// A string, a string with fractions, a hash field and a score. Fractions count in quarters.
const COUNTERS: [&str; 4] = ["string", "fraction", "hash", "scores"];
const MEMBER: &[u8] = b"member";
/// The node on which the job runs.
const JOB: NodeIndex = 0;
const STEP_MS: u64 = 20;
/// The slowest links carry a few kilobytes a second, and a removed node fetches all tokens again.
const SETTLE_MS: u64 = 240_000;
/// The most that a run adds to the keys: its token, and its members in the set of repeats.
const RUN_BYTES: usize = 200;

#[derive(Clone, Copy)]
struct Request {
    counter: usize,
    by: i64,
    token: u64,
}

/// A reply that waits for its node's disk, as with `appendfsync always`.
#[derive(Clone, Copy)]
struct Reply {
    node: NodeIndex,
    process: usize,
    ticket: u64,
}

struct Run {
    world: World,
    random: Random,
    /// Whether nodes miss batches, so that counts can arrive before their tokens.
    has_gaps: bool,
    /// The requests that have no reply yet.
    open: Vec<(Request, Option<Reply>)>,
    counted: [i64; COUNTERS.len()],
    taken: [i64; COUNTERS.len()],
    requests: usize,
    executions: usize,
}

fn key(counter: usize) -> KeyRef<'static> {
    KeyRef::new(0, COUNTERS[counter].as_bytes())
}

fn read(keys: &Keys<'_>, counter: usize) -> i64 {
    let number = |text: &[u8]| String::from_utf8_lossy(text).parse::<f64>().expect("a number");
    let key = key(counter);
    let value = match counter {
        0 => keys.string(key).expect("a string").map(|it| number(&it)),
        1 => keys.string(key).expect("a string").map(|it| number(&it) * 4.0),
        2 => keys.hash(key).expect("a hash").and_then(|it| it.get(MEMBER).map(|it| number(&it))),
        _ => keys.sorted(key).expect("a sorted set").and_then(|it| it.score(MEMBER)),
    };
    value.unwrap_or_default() as i64
}

fn add(keys: &mut Keys<'_>, Request { counter, by, .. }: Request) -> Increment {
    let (key, member) = (key(counter), Name::from_slice(MEMBER));
    let sum = (read(keys, counter) + by) as f64;
    match counter {
        0 => keys.add(key, by).map(|_| Increment::String(by)),
        1 => {
            let before = keys.tokens().own_fraction(key, None);
            let added = keys.move_number_to(key, &(sum / 4.0).to_string());
            added.map(|_| keys.tokens().fraction_since(key, None, before).expect("a fraction"))
        }
        2 => keys
            .edit_hash(key, Missing::Create, |hash| hash.add(MEMBER, by))
            .map(|_| Increment::Field(member, by)),
        _ => keys
            .edit_sorted(key, Missing::Create, |set| set.count_to(MEMBER, sum))
            .map(|_| Increment::Score(member, by as f64)),
    }
    .expect("a count")
}

impl Run {
    /// Locks a counter and a token, if the node serves clients.
    fn open(&self, node: NodeIndex, counter: usize, token: &[u8]) -> Option<Keys<'_>> {
        let process = self.world.nodes[node].process.as_ref()?;
        let held: Vec<_> = once_tokens::to_lock(token).into_iter().chain([key(counter)]).collect();
        let now_ms = self.world.now(node).wall_ms;
        (process.engine.handles().readiness.is_ready() && !self.world.is_paused(node))
            .then(|| process.keyspace.open(&held[..], Mode::Exclusive, now_ms.get()))
    }

    /// The reply to a command that a node has just run.
    fn reply_of(&self, node: NodeIndex) -> Option<Reply> {
        let process = self.world.nodes[node].process.as_ref()?;
        Some(Reply {
            node,
            process: process.number,
            ticket: process.engine.handles().progress.ticket(),
        })
    }

    fn is_sent(&self, Reply { node, process, ticket }: Reply) -> bool {
        let process = self.world.nodes[node].process.as_ref().filter(|it| it.number == process);
        process.is_some_and(|it| it.engine.handles().progress.durable() >= ticket)
    }

    /// Sends a request to any node. Returns `None` if its reply is going to be lost.
    fn send(&mut self, request: Request) -> Option<Reply> {
        let (node, token) = (self.random.index(self.world.plan.setting.nodes), request.token);
        let token = &token.to_le_bytes();
        let mut keys = self.open(node, request.counter, token)?;
        let is_new = keys.tokens().find(token).is_empty();
        if is_new {
            let (amount, expires_at_ms) =
                (add(&mut keys, request), keys.now_ms() + NEVER_REACHED_MS);
            let record = TokenRecord::new(b"", 0, Protocol::Resp2, Vec::new());
            keys.tokens().add(
                token,
                record,
                Some(Counted::new(key(request.counter), amount)),
                expires_at_ms,
            );
        }
        drop(keys);
        self.executions += usize::from(is_new);
        self.world.token_bytes = self.executions * RUN_BYTES;
        let reply = self.reply_of(node);
        self.world.persist(node);
        reply.filter(|_| self.random.chance(500))
    }

    fn flush(&mut self) -> Result<(), String> {
        // No command reads and removes a given score, so a node cannot know that it hands one out.
        let counter = self.random.index(if self.has_gaps { 3 } else { COUNTERS.len() });
        let Some(mut keys) = self.open(JOB, counter, b"") else { return Ok(()) };
        let value = read(&keys, counter);
        match counter {
            0 | 1 => keys.take_string(key(counter), None),
            2 if self.has_gaps => {
                keys.tokens().note_taken_fields(key(counter), [MEMBER].into_iter());
                keys.edit_hash(key(counter), Missing::Skip, |it| it.remove(MEMBER))
                    .expect("a hash");
            }
            _ => _ = keys.delete(key(counter)),
        }
        drop(keys);
        self.taken[counter] += value;
        let (name, taken, counted) =
            (COUNTERS[counter], self.taken[counter], self.counted[counter]);
        if !self.has_gaps && (value < 0 || taken > counted) {
            return Err(format!("the job takes {value} of {name}, and has {taken} of {counted}"));
        }
        Ok(())
    }

    /// Retries for some time. `with_load` also makes new requests.
    fn serve(&mut self, for_ms: u64, with_load: bool) -> Result<(), String> {
        for _ in 0..for_ms / STEP_MS {
            if with_load && self.random.chance(400) {
                let (counter, by) =
                    (self.random.index(COUNTERS.len()), self.random.pick(&[1, 5, 9]));
                self.open.push((Request { counter, by, token: self.world.now_ms }, None));
                self.counted[counter] += by;
                self.requests += 1;
            }
            for (request, reply) in std::mem::take(&mut self.open) {
                if !reply.is_some_and(|reply| self.is_sent(reply)) {
                    let reply = if self.random.chance(400) { self.send(request) } else { reply };
                    self.open.push((request, reply));
                }
            }
            if with_load && self.random.chance(100) {
                self.flush()?;
            }
            let node = self.random.index(self.world.plan.setting.nodes);
            self.world.persist(node);
            self.world.run_until(self.world.now_ms + STEP_MS)?;
        }
        Ok(())
    }

    fn check(&self) -> Result<(), String> {
        for (node, counter) in (0..self.world.plan.setting.nodes)
            .flat_map(|it| [0, 1, 2, 3].map(|counter| (it, counter)))
        {
            let keys = self.open(node, counter, b"").ok_or("a node does not serve clients")?;
            let (left, taken, counted) =
                (read(&keys, counter), self.taken[counter], self.counted[counter]);
            if taken + left != counted {
                let name = COUNTERS[counter];
                return Err(format!(
                    "{taken} of {counted} were taken of {name}, and node {node} has {left}"
                ));
            }
        }
        (self.executions > self.requests).then_some(()).ok_or("no command has run twice".to_owned())
    }
}

fn play(seed: u64, has_gaps: bool) -> Result<(), String> {
    fix_hash_seed();
    let mut random = Random::new(seed, 73);
    let setting = Setting {
        nodes: random.pick(&[3, 3, 4]),
        groups: vec![0; 5],
        delay_ms: (1, random.pick(&[5, 60, 200])),
        tick_ms: 20,
        window_bytes: if has_gaps { random.pick(&[5_000, 5_000, 64 << 20]) } else { 64 << 20 },
        durable: true,
        snapshots_only: false,
        syncs_before_sending: true,
        ..Profile::ALL.plan(seed).setting
    };
    let plan = Plan { seed, setting, steps: Vec::new() };
    let (world, open, counted, taken) =
        (World::new(&plan, false), Vec::new(), Default::default(), Default::default());
    let mut run = Run { world, random, has_gaps, open, counted, taken, requests: 0, executions: 0 };
    run.serve(6_000, false)?;
    for _ in 0..4 {
        let (node, to) =
            (run.random.index(plan.setting.nodes), run.random.index(plan.setting.nodes));
        // What a node has handed out is in its memory only, so the job's node is never killed.
        let killed = node.max(JOB + 1);
        let fault = run.random.pick(&[
            if has_gaps { Fault::Kill { node: killed } } else { Fault::Reset { a: node, b: to } },
            Fault::Pause { node, for_ms: 3_000 },
            Fault::Split { side: 1 << node },
            Fault::Cut { from: node, to },
        ]);
        for fault in [Some(fault), None] {
            let for_ms = run.random.pick(&[200, 1_000, 3_000]);
            run.serve(for_ms, true)?;
            match fault {
                Some(fault) => run.world.fault(fault)?,
                None => run.world.heal(),
            }
        }
    }
    run.serve(2_000, true)?;
    let until_ms = run.world.now_ms + SETTLE_MS;
    loop {
        run.serve(3_000, false)?;
        let outcome = run.check();
        if outcome.is_ok() || run.world.now_ms > until_ms {
            return outcome;
        }
    }
}

fn check_seeds(has_gaps: bool) {
    let failure =
        |seed| play(seed, has_gaps).err().map(|it| format!("HEADCOUNT_SEED={seed}: {it}"));
    let failures: Vec<String> = seeds(12).filter_map(failure).collect();
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[test]
fn a_job_takes_each_command_once_through_pauses_and_partitions() {
    check_seeds(false);
}

#[test]
fn what_a_job_has_taken_and_what_remains_add_up_after_crashes_and_gaps() {
    check_seeds(true);
}

#[cfg(debug_assertions)]
#[test]
fn planted_defects_of_cancelling_are_found() {
    use headcount_base::planted::{self, Bug};
    for (bug, has_gaps) in [(Bug::ResetRunIgnored, false), (Bug::SurplusKept, true)] {
        planted::plant(Some(bug));
        assert!((0..30).any(|seed| play(seed, has_gaps).is_err()), "{bug:?}");
    }
    planted::plant(None);
}
