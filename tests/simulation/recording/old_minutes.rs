//! Recorders move old minutes into their hours and days, and are cut off or killed as they do so.

use super::clients::{key, open, servers};
use super::episodes::{SETTLE_MS, STEP_MS, run_timers, setting};
use crate::random::Random;
use crate::simulator::allowances::Usage;
use crate::simulator::generate::NEVER_REACHED_MS;
use crate::simulator::plan::{Fault, NodeIndex, Plan, Setting};
use crate::simulator::runner::fix_hash_seed;
use crate::simulator::world::World;
use headcount_base::decimal::Decimal;
use headcount_config::Config;
use headcount_store::{MINUTE_MS, Mode, Resolution};
use std::collections::BTreeMap;

const COUNTER: &str = "views";
const HISTORY: &str = "hc:history:{views}";
const HOUR_MS: u64 = 60 * MINUTE_MS;
/// The offset of the time zone.
const INDIA_MS: u64 = 330 * MINUTE_MS;
/// Recorders look for old minutes at this interval.
const TRIM_EVERY_MS: i64 = 600_000;

struct Run {
    world: World,
    random: Random,
    config: Config,
    /// The first of the few minutes in which increments are dated.
    past_ms: u64,
    /// The increments by their times.
    ledger: Vec<(u64, i64)>,
}

/// Plays a seed. An error describes a broken promise.
pub fn play(seed: u64) -> Result<Usage, String> {
    fix_hash_seed();
    let mut random = Random::new(seed, 51);
    let plan = Plan {
        seed,
        setting: Setting { forget_after_ms: NEVER_REACHED_MS, ..setting(seed, &mut random, false) },
        steps: Vec::new(),
    };
    let (world, mut config) = (World::new(&plan, false), Config::default());
    config.apply("history-prefix", &[COUNTER]).expect("a prefix");
    config.apply("history-timezone", &["Asia/Kolkata"]).expect("a zone");
    let past_ms = world.now(0).wall_ms.get() - 72 * HOUR_MS;
    let mut run = Run { world, random, config, past_ms, ledger: Vec::new() };
    run.pass(6_000)?;
    (0..3).try_for_each(|_| run.episode())?;
    // A minute that two recorders have moved is moved back, and only then removed.
    (0..3).try_for_each(|_| run.begin_trimming().and_then(|()| run.pass(3_000)))?;
    run.await_ledger()?;
    match (0..plan.setting.nodes).find(|node| !run.minutes(*node).is_empty()) {
        Some(node) => Err(format!("node {node} still has {:?}", run.minutes(node))),
        None => Ok(run.world.tolerance.usage(0)),
    }
}

impl Run {
    fn episode(&mut self) -> Result<(), String> {
        self.count();
        // The increments reach the disks, so that a kill loses only the recorder's own writes.
        self.pass(2_000)?;
        let is_recorder = |node: &NodeIndex| {
            let process = self.world.nodes[*node].process.as_ref();
            process.is_some_and(|it| it.keyspace.recording.status.lock().is_recorder)
        };
        let node = (0..self.world.plan.setting.nodes).find(is_recorder).ok_or("nobody records")?;
        let (before, until_ms) = (self.minutes(node), self.world.now_ms + 3_000);
        self.begin_trimming()?;
        while self.minutes(node) == before && self.world.now_ms < until_ms {
            self.world.run_until(self.world.now_ms + 1)?;
        }
        let split = Fault::Split { side: 1 << node };
        self.world.fault(self.random.pick(&[split, split, Fault::Kill { node }]))?;
        for _ in 0..self.random.pick(&[1, 2]) {
            self.pass(6_000)?;
            self.count();
            self.begin_trimming()?;
        }
        self.pass(1_000)?;
        self.world.fault(Fault::Heal)?;
        self.world.fault(Fault::Start { node })?;
        self.pass(5_000)?;
        self.await_ledger()
    }

    /// Counts on all nodes, in minutes that are too old, as nodes have after a long partition.
    fn count(&mut self) {
        for node in servers(&self.world, COUNTER) {
            let at_ms = self.past_ms + self.random.below(6) * 5 * HOUR_MS;
            let by = self.random.pick(&[1, 5, 9, -2]);
            let keyspace = &self.world.nodes[node].process.as_ref().expect("it runs").keyspace;
            open(&self.world, node, key(COUNTER)).add(key(COUNTER), by).expect("a counter");
            keyspace
                .open(key(COUNTER), Mode::Exclusive, at_ms)
                .history()
                .record_increment(key(COUNTER), by);
            self.ledger.push((at_ms, by));
        }
    }

    fn begin_trimming(&mut self) -> Result<(), String> {
        let jump = |node| Fault::Jump { node, by_ms: TRIM_EVERY_MS };
        (0..self.world.plan.setting.nodes).try_for_each(|node| self.world.fault(jump(node)))
    }

    fn pass(&mut self, ms: u64) -> Result<(), String> {
        (0..ms / STEP_MS).try_for_each(|_| {
            run_timers(&mut self.world, &self.config);
            self.world.run_until(self.world.now_ms + STEP_MS)
        })
    }

    /// The fields of a node's minutes, with their values.
    fn minutes(&self, node: NodeIndex) -> BTreeMap<String, String> {
        let keys = open(&self.world, node, key(HISTORY));
        let hash = keys.hash(key(HISTORY)).expect("a hash");
        let fields = hash.iter().flat_map(|it| it.fields()).filter(|it| it.0.starts_with(b"n"));
        let text = |bytes: &[u8]| bytes.escape_ascii().to_string();
        fields.map(|(name, value)| (text(name), text(&value))).collect()
    }

    fn await_ledger(&mut self) -> Result<(), String> {
        let until_ms = self.world.now_ms + SETTLE_MS;
        loop {
            match (0..self.world.plan.setting.nodes).try_for_each(|node| self.has_ledger(node)) {
                Err(_) if self.world.now_ms < until_ms => self.pass(500)?,
                outcome => return outcome,
            }
        }
    }

    fn has_ledger(&self, node: NodeIndex) -> Result<(), String> {
        let mut keys = open(&self.world, node, key(COUNTER));
        let history =
            keys.history().read(key(COUNTER), &self.config.recording).expect("it is held");
        for (resolution, offset_ms) in [(Resolution::Hour, 0), (Resolution::Day, INDIA_MS)] {
            let mut expected = BTreeMap::<u64, Decimal>::new();
            for (at_ms, by) in &self.ledger {
                let start_ms = at_ms - (at_ms + offset_ms) % resolution.length_ms();
                *expected.entry(start_ms).or_default() += &i128::from(*by).into();
            }
            expected.retain(|_, sum| !sum.is_zero());
            let stored = history.sums.at(resolution).iter().filter(|(_, sum)| !sum.is_zero());
            let stored: BTreeMap<_, _> =
                stored.map(|(it, sum)| (it.start_ms, sum.clone())).collect();
            if stored != expected {
                return Err(format!("node {node} has {stored:?}, not {expected:?}"));
            }
        }
        Ok(())
    }
}
