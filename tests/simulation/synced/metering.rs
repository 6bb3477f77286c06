//! The program of docs/guides/metering.md with `appendfsync always`, under kills, freezes and
//! partitions: every invoice equals the clients' own ledger.
//!
//! The linearizable keys have a simulator of their own. Here each total that a job reads is
//! compared with the ledger, so the invoice is right whichever job writes it.

use super::calls::{Call, Progress, serves};
use crate::random::Random;
use crate::recording::episodes::setting;
use crate::simulator::generate::NEVER_REACHED_MS;
use crate::simulator::plan::{Fault, NodeIndex, Plan, Setting};
use crate::simulator::runner::fix_hash_seed;
use crate::simulator::world::World;
use headcount_base::Name;
use headcount_base::number::parse_i64;
use headcount_resp::Protocol;
use headcount_store::{Counted, Increment, KeyRef, Missing, Mode, TokenRecord, once_tokens};

const CUSTOMERS: [&str; 3] = ["acme", "nova", "zenith"];
const MONTHS: usize = 4;
const MONTH_MS: u64 = 2_000;
const STEP_MS: u64 = 10;
/// The time after which a meter repeats an event on another node.
const RETRY_MS: u64 = 400;
/// The longest time after the last month until all are closed.
const SETTLE_MS: u64 = 30_000;

struct Event {
    month: usize,
    customer: usize,
    units: i64,
    is_acknowledged: bool,
    retry_ms: u64,
}

/// A request of ONCE with HINCRBY. It stays with its process when the meter has given up.
struct Attempt {
    event: usize,
    node: NodeIndex,
    process: usize,
    /// The drain that has to be on disk before the reply, once the request is executed.
    drain: Option<u64>,
}

struct Run {
    world: World,
    random: Random,
    events: Vec<Event>,
    attempts: Vec<Attempt>,
    /// Number of attempts that have not found their token.
    executions: usize,
    /// The calls of the jobs that close months.
    jobs: Vec<(usize, Call)>,
    is_billed: [bool; MONTHS],
}

fn usage_key(month: usize) -> String {
    format!("usage:{month}")
}

/// Plays a seed. An error describes a broken promise.
pub fn play(seed: u64) -> Result<(), String> {
    fix_hash_seed();
    let mut random = Random::new(seed, 52);
    let setting = Setting { syncs_before_sending: true, ..setting(seed, &mut random, false) };
    let plan = Plan { seed, setting, steps: Vec::new() };
    let (world, is_billed) = (World::new(&plan, false), [false; MONTHS]);
    let (events, attempts, jobs) = Default::default();
    let mut run = Run { world, random, events, attempts, executions: 0, jobs, is_billed };
    run.world.run_until(6_000)?;
    for month in 0..MONTHS {
        // Each fault lasts into the next month, and so meets the jobs that close this one.
        let mended_ms = run.random.below(MONTH_MS / 2);
        run.pass(mended_ms, month)?;
        run.world.heal();
        run.pass(MONTH_MS / 2, month)?;
        run.disturb()?;
        run.pass(MONTH_MS / 2 - mended_ms, month)?;
    }
    run.pass(MONTH_MS / 2, MONTHS)?;
    run.world.heal();
    let until_ms = run.world.now_ms + SETTLE_MS;
    while run.is_billed.contains(&false) {
        if run.world.now_ms > until_ms {
            let missing: Vec<_> = run.jobs.iter().map(|(_, call)| call.describe()).collect();
            return Err(format!("a month is not closed: {missing:?}"));
        }
        run.pass(STEP_MS, MONTHS)?;
    }
    (run.executions > run.events.len()).then_some(()).ok_or("no event has run twice".to_owned())
}

impl Run {
    fn any_node(&mut self) -> NodeIndex {
        self.random.index(self.world.plan.setting.nodes)
    }

    fn disturb(&mut self) -> Result<(), String> {
        let (node, to) = (self.any_node(), self.any_node());
        let faults = [
            Fault::Kill { node },
            Fault::Pause { node, for_ms: MONTH_MS / 2 },
            Fault::Split { side: 1 << node | 1 << to },
            Fault::Cut { from: node, to },
        ];
        self.world.fault(self.random.pick(&faults))
    }

    /// Meters and bills for some time in a month. There are no events after the last one.
    fn pass(&mut self, for_ms: u64, month: usize) -> Result<(), String> {
        for _ in 0..for_ms / STEP_MS {
            if month < MONTHS && self.random.chance(200) {
                let customer = self.random.index(CUSTOMERS.len());
                let units = self.random.pick(&[1, 5, 9]);
                self.events.push(Event {
                    month,
                    customer,
                    units,
                    is_acknowledged: false,
                    retry_ms: 0,
                });
            }
            (0..self.events.len()).for_each(|event| self.send_if_due(event));
            let attempts = std::mem::take(&mut self.attempts).into_iter();
            self.attempts = attempts.filter_map(|attempt| self.advance(attempt)).collect();
            (0..month).for_each(|earlier| self.begin_job(earlier));
            self.world.run_until(self.world.now_ms + STEP_MS)?;
            self.finish_jobs().map_err(|why| format!("{} ms: {why}", self.world.now_ms))?;
        }
        Ok(())
    }

    fn send_if_due(&mut self, event: usize) {
        let Event { is_acknowledged, retry_ms, .. } = self.events[event];
        if is_acknowledged || self.world.now_ms < retry_ms {
            return;
        }
        self.events[event].retry_ms = self.world.now_ms + self.random.below(RETRY_MS);
        let node = self.any_node();
        if let Some(process) = self.world.nodes[node].process.as_ref().map(|it| it.number) {
            self.attempts.push(Attempt { event, node, process, drain: None });
        }
    }

    /// Executes or answers an attempt if its node can. Returns it unless it is over.
    fn advance(&mut self, attempt: Attempt) -> Option<Attempt> {
        let Attempt { event, node, process, drain } = attempt;
        let process = self.world.nodes[node].process.as_ref().filter(|it| it.number == process)?;
        let progress = process.engine.handles().progress;
        if !serves(&self.world, node, &usage_key(self.events[event].month)) {
            return self.world.is_paused(node).then_some(attempt);
        }
        if drain.is_some_and(|drain| progress.durable() >= drain) {
            // Some replies are lost.
            self.events[event].is_acknowledged |= self.random.chance(700);
            return None;
        }
        let drain = drain.or_else(|| {
            self.execute(event, node);
            Some(progress.ticket())
        });
        self.world.persist(node);
        Some(Attempt { drain, ..attempt })
    }

    fn execute(&mut self, event: usize, node: NodeIndex) {
        let Event { month, customer, units, .. } = self.events[event];
        let (name, token) = (usage_key(month), &event.to_le_bytes());
        let (key, field) = (KeyRef::new(0, name.as_bytes()), CUSTOMERS[customer].as_bytes());
        let held: Vec<_> = once_tokens::to_lock(token).into_iter().chain([key]).collect();
        let keyspace = &self.world.nodes[node].process.as_ref().expect("it runs").keyspace;
        let mut keys =
            keyspace.open(&held[..], Mode::Exclusive, self.world.now(node).wall_ms.get());
        if keys.tokens().find(token).is_empty() {
            keys.edit_hash(key, Missing::Create, |hash| hash.add(field, units)).expect("a hash");
            let count = Counted::new(key, Increment::Field(Name::from_slice(field), units));
            let record = TokenRecord::new(b"", 0, Protocol::Resp2, Vec::new());
            let expires_at_ms = keys.now_ms() + NEVER_REACHED_MS;
            keys.tokens().add(token, record, Some(count), expires_at_ms);
            self.executions += 1;
        }
    }

    /// Has a job try to close a month on any node, once the meters have delivered its events.
    fn begin_job(&mut self, month: usize) {
        let is_delivered = || self.events.iter().all(|it| it.month != month || it.is_acknowledged);
        if !self.is_billed[month] && is_delivered() && self.random.chance(100) {
            let node = self.any_node();
            let call = Call::begin(&mut self.world, node, &usage_key(month));
            self.jobs.extend(call.map(|call| (month, call)));
        }
    }

    fn finish_jobs(&mut self) -> Result<(), String> {
        for (month, call) in std::mem::take(&mut self.jobs) {
            match call.progress(&self.world) {
                Progress::Waiting => self.jobs.push((month, call)),
                Progress::Failed => {}
                Progress::Passed => {
                    self.check(month, &call)?;
                    self.is_billed[month] = true;
                }
            }
        }
        Ok(())
    }

    fn check(&self, month: usize, Call { node, key, .. }: &Call) -> Result<(), String> {
        let keyspace = &self.world.nodes[*node].process.as_ref().expect("it runs").keyspace;
        let key = KeyRef::new(0, key.as_bytes());
        let keys = keyspace.open(key, Mode::Exclusive, self.world.now(*node).wall_ms.get());
        let usage = keys.hash(key).expect("a hash");
        for (customer, name) in CUSTOMERS.into_iter().enumerate() {
            let events =
                self.events.iter().filter(|it| (it.month, it.customer) == (month, customer));
            let used: i64 = events.map(|event| event.units).sum();
            let read = usage.as_ref().and_then(|it| parse_i64(&it.get(name.as_bytes())?));
            if read.unwrap_or(0) != used {
                return Err(format!(
                    "node {node} bills {name} {read:?} of {used} in month {month}"
                ));
            }
        }
        Ok(())
    }
}
