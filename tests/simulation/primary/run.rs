//! A cluster with clients that keep working while faults happen.

use super::cluster::{Cluster, Way};
use super::commands::{Command, PREFIX, Reply};
use super::forwarding::settle_pops;
use super::requests::{Outcome, Request, Stage};
use super::verdict;
use crate::simulator::node::DiskState;
use headcount_base::{NodeId, key_slot};

/// A node gets no further request while it has this many in progress.
const CLIENTS: usize = 4;
/// The time in which a healed cluster has to work again through every node.
const RECOVERY_MS: u64 = 30_000;
/// The interval at which nodes send their verdicts on pops.
const VERDICTS_MS: u64 = 100;

/// Something that happens to one machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    Kill,
    Stop,
    Freeze,
    Busy,
    FillDisk,
    /// Starts or thaws the process, and makes room on the disk.
    Recover,
    Isolate(Way),
    /// Cuts the link to the machine with this index.
    Cut(usize, Way),
    /// Delays all packets from and to the machine by this number of milliseconds.
    Slow(u64),
    SetClock(i64),
    /// Runs FAILOVER.
    Failover,
    /// Runs CLUSTER FAILOVER TAKEOVER.
    TakeOver,
    /// Starts another machine in the same group and on the same side of all partitions.
    Join,
    /// Runs CLUSTER FORGET for the machine with this index.
    Forget(usize),
    /// Moves the keys to the machine's group.
    Move,
}

pub struct Run {
    pub world: Cluster,
    pub open: Vec<Request>,
    pub ended: Vec<Request>,
    /// The mean time between two requests; `None` without random clients.
    pub pause_ms: Option<u64>,
    /// Whether these clients only push jobs and wait for them, so that none may get lost.
    pub has_only_jobs: bool,
    /// The lowest and the highest offset of any clock.
    offsets_ms: (i64, i64),
    next_ms: u64,
    last_value: u64,
}

impl Run {
    /// Starts a node for each of the `groups`, of which the first is the primary. `directives` has
    /// names and values.
    pub fn start(seed: u64, groups: &[&'static str], directives: &str, delay_max_ms: u64) -> Run {
        let directives = format!("primary-prefix {PREFIX} {directives}");
        let mut world = Cluster::new(seed, &directives, delay_max_ms);
        groups.iter().for_each(|group| _ = world.add(group));
        Run::of(world)
    }

    /// Starts all machines, of which the first is the primary.
    pub fn of(mut world: Cluster) -> Run {
        let (group, delay_max_ms) = (world.nodes[0].group, world.delay_max_ms);
        (0..world.nodes.len()).for_each(|at| world.start(at));
        let (open, ended, pause_ms, has_only_jobs, offsets_ms, next_ms) = Default::default();
        let mut run = Run {
            world,
            open,
            ended,
            pause_ms,
            has_only_jobs,
            offsets_ms,
            next_ms,
            last_value: 100,
        };
        run.settle().expect("a new cluster works");
        run.pass(20 * delay_max_ms + 100);
        if run.world.primary_at(0) != Some(0) {
            let failed_over = run.world.operate(0, |engine, _, now| {
                engine.leadership.fail_over(group, Some(NodeId::new(1)), now)
            });
            failed_over.expect("a node").expect("a successor");
            run.world.rouse(0);
            run.pass(20 * delay_max_ms + 100);
        }
        run
    }

    pub fn apply(&mut self, fault: Fault, at: usize) {
        let world = &mut self.world;
        let (count, group) = (world.nodes.len(), world.group_of(at));
        let is_stopping = world.nodes[at].stops_ms.is_some();
        match fault {
            Fault::Kill => world.kill(at),
            Fault::Isolate(way) => (0..count).for_each(|other| world.set_way(at, other, way)),
            Fault::Cut(other, way) => world.set_way(at, other % count, way),
            Fault::Slow(ms) => {
                let ways = (0..count).flat_map(|other| [(at, other), (other, at)]);
                world.network.ways_ms.extend(ways.map(|way| (way, ms)));
            }
            Fault::FillDisk => world.nodes[at].disk_state = DiskState::Full,
            Fault::SetClock(ms) => {
                world.nodes[at].offset_ms = ms;
                self.offsets_ms = (self.offsets_ms.0.min(ms), self.offsets_ms.1.max(ms));
            }
            Fault::Recover if world.nodes[at].process.is_none() => {
                world.nodes[at].disk_state = DiskState::Sound;
                world.start(at);
            }
            Fault::Join => {
                let new = world.add(group);
                (0..count).for_each(|other| world.set_way(new, other, world.way(at, other)));
                world.start(new);
            }
            _ if is_stopping => {}
            Fault::Recover => {
                (world.nodes[at].disk_state, world.servers[at].is_busy) = (DiskState::Sound, false);
                world.resume(at);
            }
            _ if !world.is_awake(at) => {}
            Fault::Freeze | Fault::Busy => {
                world.servers[at].is_busy = fault == Fault::Busy;
                world.freeze(at);
            }
            Fault::Stop => {
                let in_ms = 100 + 10 * world.delay_max_ms;
                world.begin_shutdown(at, in_ms);
            }
            Fault::TakeOver | Fault::Failover | Fault::Forget(_) | Fault::Move => {
                self.administer(fault, at);
            }
        }
        self.world.rouse(at);
    }

    /// Runs the command of an operator on a machine.
    fn administer(&mut self, fault: Fault, at: usize) {
        let (count, group) = (self.world.nodes.len(), self.world.group_of(at));
        self.world.operate(at, |engine, keyspace, now| match fault {
            Fault::TakeOver => engine.leadership.take_over(now),
            Fault::Failover => _ = engine.leadership.fail_over(group, None, now),
            Fault::Forget(other) => _ = engine.forget(NodeId::new((other % count) as u32 + 1)),
            _ => {
                let slots = [key_slot(PREFIX.as_bytes())].into_iter().collect();
                _ = engine.assign_slots(keyspace, &slots, group, now);
            }
        });
    }

    /// Ends all faults, except those of clocks.
    pub fn recover(&mut self) {
        self.world.network.heal();
        self.world.network.ways_ms.clear();
        (0..self.world.nodes.len()).for_each(|at| self.apply(Fault::Recover, at));
    }

    pub fn send(&mut self, at: usize, key: &'static str, command: Command) {
        let mut request = Request::new(&self.world, at, key, command);
        self.advance(&mut request);
        if request.ended.is_some() { self.ended.push(request) } else { self.open.push(request) }
    }

    /// Advances a request that is not among the open ones. A push wakes the blocked clients.
    fn advance(&mut self, request: &mut Request) {
        self.open.extend(request.advance(&mut self.world));
        let is_push = matches!(request.command, Command::Push(_));
        if is_push && request.executed.is_some_and(|(at_ms, _)| at_ms == self.world.now_ms) {
            let blocked = self.open.iter_mut().filter(|it| it.stage == Stage::Blocked);
            blocked.for_each(|it| it.arrives_ms = self.world.now_ms + 1);
        }
    }

    /// Sends a request, and waits for its outcome.
    pub fn call(&mut self, at: usize, key: &'static str, command: Command) -> Outcome {
        let mut request = Request::new(&self.world, at, key, command);
        loop {
            self.advance(&mut request);
            if let Some((_, outcome)) = request.ended {
                self.ended.push(request);
                self.pass(1);
                return outcome;
            }
            let now_ms = self.world.now_ms;
            self.step(if request.arrives_ms > now_ms { request.arrives_ms } else { now_ms + 100 });
        }
    }

    pub fn send_any(&mut self, at: usize) {
        self.last_value += 1;
        if self.has_only_jobs {
            let waiting = self.open.iter().filter(|it| it.home().0 == at).count();
            let pops = waiting + 1 < CLIENTS && self.world.random.chance(550);
            let command = if pops { Command::BlockingPop } else { Command::Push(self.last_value) };
            return self.send(at, "queue", command);
        }
        let is_grant =
            |it: &&Request| it.key == "lock" && matches!(it.executed, Some((_, Some(_))));
        let on_lock = match self.ended.iter().rfind(is_grant).map(|it| it.command) {
            Some(Command::Lock(holder)) => Command::Unlock(holder),
            _ => Command::Del,
        };
        let (value, random) = (self.last_value, &mut self.world.random);
        let pop = random.pick(&[Command::Pop, Command::Pop, Command::BlockingPop]);
        let lease = Command::Lease(random.pick(&[20, 700, 4_000]));
        let (key, command) = random.pick(&[
            ("id", Command::Incr),
            ("id", Command::Get),
            ("session", Command::Set(value)),
            ("session", Command::Get),
            ("session", Command::Del),
            ("lock", Command::Lock(value)),
            ("lock", on_lock),
            ("lease", lease),
            ("queue", Command::Push(value)),
            ("queue", pop),
            ("jobs", Command::AddJob(value)),
        ]);
        self.send(at, key, command);
    }

    pub fn step(&mut self, until_ms: u64) {
        let now_ms = self.world.now_ms;
        let times = self.open.iter().map(|it| it.arrives_ms).chain([self.next_ms]);
        self.world.step(times.filter(|at_ms| *at_ms > now_ms).fold(until_ms, u64::min));
        if now_ms / VERDICTS_MS != self.world.now_ms / VERDICTS_MS {
            for at in 0..self.world.nodes.len() {
                self.open.extend(settle_pops(&mut self.world, at));
            }
        }
        for mut request in std::mem::take(&mut self.open) {
            self.advance(&mut request);
            if request.ended.is_some() { self.ended.push(request) } else { self.open.push(request) }
        }
        if let Some(pause_ms) = self.pause_ms.filter(|_| self.world.now_ms >= self.next_ms) {
            self.next_ms = self.world.now_ms + self.world.random.between(1, 2 * pause_ms);
            let count = self.world.nodes.len();
            let at = self.world.random.index(count);
            if self.open.iter().filter(|it| it.home().0 == at).count() < CLIENTS {
                self.send_any(at);
            }
            // Other keys are counted on each node meanwhile.
            let process = self.world.awake(at).map(|it| it.engine.handles());
            if process.is_some_and(|it| it.readiness.is_ready() && !it.slot_table.is_partial()) {
                self.world.with_key(at, "views", |keys, key| keys.add(key, 1).expect("a counter"));
            }
        }
    }

    pub fn pass(&mut self, ms: u64) {
        let end_ms = self.world.now_ms + ms;
        while self.world.now_ms < end_ms {
            self.step(end_ms);
        }
    }

    /// Repeats a command until it is answered.
    fn insist(&mut self, at: usize, key: &'static str, command: Command) -> Result<Reply, String> {
        let end_ms = self.world.now_ms + RECOVERY_MS;
        loop {
            self.recover();
            match self.call(at, key, command) {
                Outcome::Answered(reply) => return Ok(reply),
                _ if self.world.now_ms < end_ms => self.pass(200),
                other => {
                    return Err(format!(
                        "n{} does not recover: {other:?}, {:?}",
                        at + 1,
                        self.world.roster(at)
                    ));
                }
            }
        }
    }

    fn settle(&mut self) -> Result<(), String> {
        for at in 0..self.world.nodes.len() {
            match self.insist(at, "id", Command::Get) {
                // Two sides that were each told to remove the other stay apart, and the manual has
                // the operator give up the one without a majority.
                Err(_) if self.is_kept_apart(at) => {
                    self.world.kill(at);
                    self.world.lose_disk(at);
                    self.insist(at, "id", Command::Get)?
                }
                outcome => outcome?,
            };
        }
        Ok(())
    }

    /// Whether a machine and a node of the majority have removed each other, and the machine tells
    /// its operator so. It does not matter which node of the majority is the primary.
    fn is_kept_apart(&self, at: usize) -> bool {
        let has_removed = |by: usize, other: usize| {
            self.world
                .roster(by)
                .is_some_and(|it| it.member(NodeId::new(other as u32 + 1)).is_none())
        };
        let is_of_majority = |node: usize| {
            self.world.primary_at(node).is_some_and(|primary| self.world.serves_as_primary(primary))
        };
        let is_rival = |other: usize| {
            is_of_majority(other) && has_removed(at, other) && has_removed(other, at)
        };
        (0..self.world.nodes.len()).any(is_rival) && self.world.status(at).standoff.is_some()
    }

    /// Ends all faults, reads all that is left, and judges the history.
    pub fn finish(&mut self) -> Result<(), String> {
        self.pause_ms = None;
        self.open.retain(|it| it.executed.is_some() || it.command != Command::BlockingPop);
        self.settle()?;
        self.pass(1_500);
        for key in ["session", "lock"] {
            self.insist(0, key, Command::Get)?;
        }
        while self.insist(0, "queue", Command::Pop)?.is_some() {}
        let added = self.ended.iter().filter(|it| it.key == "jobs").filter_map(|it| it.answer()?.1);
        for id in added.collect::<Vec<_>>() {
            self.insist(0, "jobs", Command::ReadJob(id))?;
        }
        self.ended.append(&mut self.open);
        if self.has_only_jobs {
            verdict::check_no_job_is_lost(&self.ended)?;
        }
        verdict::check(&self.ended, self.offsets_ms.1.abs_diff(self.offsets_ms.0))
    }
}
