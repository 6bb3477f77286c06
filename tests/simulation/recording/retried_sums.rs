//! Busy counters with a history, whose clients retry with ONCE on other nodes while the slots move
//! back and forth.

use super::checks::counter_has_its_sums;
use super::clients::{key, servers};
use super::episodes::{SETTLE_MS, STEP_MS, run_timers, setting};
use crate::random::Random;
use crate::simulator::allowances::{Allowance, Usage};
use crate::simulator::generate::NEVER_REACHED_MS;
use crate::simulator::plan::{Fault, Plan, Setting};
use crate::simulator::runner::fix_hash_seed;
use crate::simulator::world::World;
use headcount_base::key_slot;
use headcount_config::Config;
use headcount_resp::Protocol;
use headcount_store::{Counted, Increment, Mode, Scope, TokenRecord, once_tokens};

/// The first counter gets no command with ONCE.
const COUNTERS: [&str; 3] = ["views:plain", "views:1", "views:2"];
/// The default of `cluster-window`. If a node has missed more than that when another one crashes,
/// a counter and its sums can differ (docs/reference/history.md).
const WINDOW_BYTES: usize = 64 << 20;
/// The time after which no further fault begins.
const LOAD_MS: u64 = 16_000;
/// The time without load before each check.
const REST_MS: u64 = 4_000;

/// An INCRBY, with ONCE if it has a token.
#[derive(Clone, Copy)]
struct Request {
    counter: usize,
    by: i64,
    token: Option<u64>,
}

struct Run {
    world: World,
    random: Random,
    config: Config,
    /// The last request with a token.
    retried: Option<Request>,
    /// What the requests add up to, without their retries.
    totals: [i64; COUNTERS.len()],
    /// Number of retries that have run the command again.
    duplicates: usize,
}

/// Plays a seed. An error describes a broken promise.
pub fn play(seed: u64) -> Result<Usage, String> {
    fix_hash_seed();
    let mut random = Random::new(seed, 50);
    let setting = Setting {
        window_bytes: WINDOW_BYTES,
        forget_after_ms: NEVER_REACHED_MS,
        ..setting(seed, &mut random, true)
    };
    let (plan, mut config) = (Plan { seed, setting, steps: Vec::new() }, Config::default());
    config.apply("history-prefix", &["views:"]).expect("a prefix");
    let world = World::new(&plan, false);
    let mut run =
        Run { world, random, config, retried: None, totals: Default::default(), duplicates: 0 };
    run.world.run_until(6_000)?;
    // The simulator's disks may fail at a shutdown, too.
    let loses_writes = !seed.is_multiple_of(4);
    while run.world.now_ms < LOAD_MS {
        run.load()?;
        let node = run.random.index(plan.setting.nodes);
        let faults = match loses_writes {
            true => [Fault::Kill { node }, Fault::Stop { node }],
            false => [Fault::Heal, Fault::Split { side: 1 << node }],
        };
        run.world.fault(run.random.pick(&faults))?;
        run.load()?;
        run.world.heal();
    }
    let until_ms = run.world.now_ms + SETTLE_MS;
    loop {
        run.rest()?;
        let outcome = run.world.tolerance.judge(|| run.check(loses_writes));
        if outcome.is_ok() || run.world.now_ms > until_ms {
            return outcome.map(|()| run.world.tolerance.usage(0));
        }
    }
}

impl Run {
    /// Counts, retries and moves slots for a random time.
    fn load(&mut self) -> Result<(), String> {
        for _ in 0..self.random.pick(&[100, 400, 1_500, 4_000]) / STEP_MS {
            run_timers(&mut self.world, &self.config);
            if self.random.chance(20) {
                self.move_slots();
            }
            if let Some(request) = self.retried.filter(|_| self.random.chance(150)) {
                self.duplicates += usize::from(self.send(request));
            }
            let counter = self.random.index(COUNTERS.len());
            let token = (counter > 0 && self.random.chance(40)).then_some(self.world.now_ms);
            let request = Request { counter, by: self.random.pick(&[1, 5, 9, -2]), token };
            if self.send(request) {
                self.totals[counter] += request.by;
                if token.is_some() {
                    self.duplicates += usize::from(self.send(request));
                    self.retried = Some(request);
                }
            }
            self.world.run_until(self.world.now_ms + STEP_MS)?;
        }
        Ok(())
    }

    fn rest(&mut self) -> Result<(), String> {
        (0..REST_MS / STEP_MS).try_for_each(|_| {
            run_timers(&mut self.world, &self.config);
            self.world.run_until(self.world.now_ms + STEP_MS)
        })
    }

    fn move_slots(&mut self) {
        let now = self.world.now(0);
        let process = self.world.nodes[0].process.as_mut();
        let Some(process) = process.filter(|it| !it.engine.membership.slot_map().is_moving())
        else {
            return;
        };
        for name in COUNTERS {
            let slot = [key_slot(name.as_bytes())].into_iter().collect();
            let to = self.random.pick(&["main", "b"]);
            process.engine.assign_slots(&process.keyspace, &slot, to, now).expect("nothing moves");
        }
    }

    /// Returns false if no node serves the key, or if the chosen one has a record of the token.
    fn send(&mut self, Request { counter, by, token }: Request) -> bool {
        let nodes = servers(&self.world, COUNTERS[counter]);
        if nodes.is_empty() {
            return false;
        }
        let (node, key) = (self.random.pick(&nodes), key(COUNTERS[counter]));
        let keyspace = &self.world.nodes[node].process.as_ref().expect("it runs").keyspace;
        let (token, now_ms) = (token.map(|it| it.to_string()), self.world.now(node).wall_ms);
        let token = token.as_ref().map(String::as_bytes);
        let held: Vec<_> = token.into_iter().flat_map(once_tokens::to_lock).chain([key]).collect();
        let mut keys = keyspace.open(Scope::Keys(&held), Mode::Exclusive, now_ms.get());
        if token.is_some_and(|it| !keys.tokens().find(it).is_empty()) {
            return false;
        }
        keys.add(key, by).expect("a counter");
        keys.history().record_increment(key, by);
        if let Some(token) = token {
            let expires_at_ms = now_ms + NEVER_REACHED_MS;
            let record = TokenRecord::new(b"", 0, Protocol::Resp2, Vec::new());
            keys.tokens().add(
                token,
                record,
                Some(Counted::new(key, Increment::String(by))),
                expires_at_ms.get(),
            );
        }
        true
    }

    fn check(&self, loses_writes: bool) -> Result<(), String> {
        for (name, expected) in COUNTERS.into_iter().zip(self.totals) {
            let nodes = servers(&self.world, name);
            if nodes.is_empty() {
                return Err(format!("no node serves {name}"));
            }
            for node in nodes {
                let total = counter_has_its_sums(&self.world, node, name)?;
                let may_lose = || loses_writes && self.world.tolerance.allows(Allowance::LostSums);
                if total != expected && !may_lose() {
                    return Err(format!("node {node} has {total} in {name}, not {expected}"));
                }
            }
        }
        (self.duplicates > 0).then_some(()).ok_or_else(|| "no command has run twice".to_owned())
    }
}
