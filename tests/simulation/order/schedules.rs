//! Clusters and their faults, drawn from seeds.

use super::applications;
use super::scene::{Scene, State, Verdict};
use super::troubles::{BEARABLE_MS, BLIP_MS, HEALING_MS, Trouble};
use crate::primary::cluster::{Cluster, Way};
use crate::primary::run::{Fault, Run};
use headcount_config::Config;
use headcount_testkit::random::Random;
use headcount_testkit::seeds::seeds;

/// The time without a fault before each outage, and after the last.
const CALM_MS: u64 = 800;

/// Faults that end together.
#[derive(Clone, Debug)]
pub struct Outage {
    /// Each fault has the distance of its machine from the primary, so 0 stands for the primary.
    pub faults: Vec<(usize, Fault)>,
    /// The time from each fault to the next. If it is not 0, the outage is a *storm*.
    pub gap_ms: u64,
    /// The time from the last fault to the end.
    pub for_ms: u64,
}

impl Outage {
    pub fn of(faults: &[(usize, Fault)], for_ms: u64) -> Outage {
        Outage { faults: faults.to_vec(), gap_ms: 0, for_ms }
    }

    async fn happen(&self, scene: &Scene) {
        let primary = scene.with(|it| it.run.world.primary_at(0).expect("a primary"));
        let end_ms = scene.now_ms() + self.gap_ms * self.faults.len() as u64 + self.for_ms;
        for &(distance, fault) in &self.faults {
            let (at, began_ms) = ((primary + distance) % scene.nodes(), scene.now_ms());
            let (for_ms, is_in_storm) = (end_ms - began_ms, self.gap_ms > 0);
            scene.with(|State { run, troubles, .. }| {
                // This stands in for the redo file: a kill loses no write, but sends none either.
                if fault == Fault::Kill && run.world.nodes[at].process.is_some() {
                    run.world.freeze(at);
                    run.world.sync(at);
                }
                run.apply(fault, at);
                troubles.all.push(Trouble { fault, at, primary, began_ms, for_ms, is_in_storm });
            });
            scene.sleep(self.gap_ms).await;
        }
        scene.sleep(self.for_ms).await;
        // A process that is still shutting down is started once it has ended.
        let recover = |State { run, .. }: &mut State| {
            run.recover();
            run.world.nodes.iter().all(|it| it.stops_ms.is_none()).then_some(())
        };
        scene.until(recover).await;
        let late_ms = scene.now_ms() - end_ms;
        scene.with(|it| it.troubles.all.last_mut().expect("a trouble").for_ms += late_ms);
    }
}

#[derive(Clone, Debug)]
pub struct Schedule {
    pub nodes: usize,
    /// Each message draws a delay up to this one.
    pub delay_max_ms: u64,
    pub outages: Vec<Outage>,
}

impl Schedule {
    pub fn run(&self, seed: u64) -> Verdict {
        let mut world = Cluster::new(seed, "", self.delay_max_ms);
        for _ in 0..self.nodes {
            let at = world.add("main");
            world.nodes[at].config = Config::default();
        }
        let mut run = Run::of(world);
        run.pass(HEALING_MS);
        let scene = &Scene::new(run);
        let mut tasks = applications::all(scene);
        // As the first task, this lets clients reach a thawed node before its peers do.
        tasks.insert(0, Box::pin(self.cause_outages(scene)));
        scene.play(tasks)
    }

    async fn cause_outages(&self, scene: &Scene) -> Verdict {
        let calm_ms = if self.outages.is_empty() { 4 * CALM_MS } else { CALM_MS };
        scene.sleep(calm_ms + scene.draw(500) as u64).await;
        for outage in &self.outages {
            outage.happen(scene).await;
            scene.sleep(HEALING_MS + CALM_MS).await;
        }
        scene.with(|state| state.closing_ms = Some(state.run.world.now_ms));
        Ok(())
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Profile {
    /// Two, three or five nodes without a fault.
    Calm,
    /// Three or five nodes, with one fault at a time.
    OneFault,
    /// The same with two nodes.
    Pair,
    /// Two, three or five nodes, with any faults at once.
    Storm,
}

impl Profile {
    fn schedule(self, seed: u64) -> Schedule {
        let random = &mut Random::new(seed, 106);
        let nodes = match self {
            Profile::Calm | Profile::Storm => random.pick(&[2, 3, 3, 5]),
            Profile::OneFault => random.pick(&[3, 3, 5]),
            Profile::Pair => 2,
        };
        let outages = match self {
            Profile::Calm => Vec::new(),
            Profile::OneFault => {
                (0..random.pick(&[1, 1, 2])).map(|_| draw_outage(nodes, random)).collect()
            }
            Profile::Pair => vec![draw_outage(nodes, random)],
            Profile::Storm => vec![draw_storm(nodes, random)],
        };
        Schedule { nodes, delay_max_ms: random.pick(&[1, 5, 20]), outages }
    }

    /// Runs `count` schedules, or as many as the environment asks for.
    pub fn check(self, count: u64) {
        self.check_seeds(seeds(count));
    }

    /// Runs schedules, and reports all that fail.
    pub fn check_seeds(self, seeds: impl Iterator<Item = u64>) {
        let failure = |seed| {
            let schedule = self.schedule(seed);
            let error = schedule.run(seed).err()?;
            Some(format!("HEADCOUNT_SEED={seed} {error}\n    {schedule:?}\n"))
        };
        let failures = Vec::from_iter(seeds.filter_map(failure));
        assert!(failures.is_empty(), "{} schedules fail:\n{}", failures.len(), failures.concat());
    }
}

fn draw_fault(nodes: usize, random: &mut Random) -> (usize, Fault) {
    use Fault::*;
    let distance = if random.chance(500) { 0 } else { 1 + random.index(nodes - 1) };
    // No group can keep its pace if each majority has a node that is slow.
    let is_needed = distance == 0 || nodes == 2;
    let slow = Slow(random.between(20, if is_needed { BEARABLE_MS } else { 900 }));
    let (other, way) = (random.index(nodes), random.pick(&[Way::Silent, Way::Reset]));
    let faults = [
        Kill,
        Stop,
        Failover,
        Freeze,
        Freeze,
        slow,
        slow,
        Cut(other, way),
        Isolate(way),
        Isolate(Way::Silent),
    ];
    (distance, random.pick(&faults))
}

fn draw_outage(nodes: usize, random: &mut Random) -> Outage {
    let longest_ms = random.pick(&[BLIP_MS, 3_000, 6_000, 10_000]);
    let mut outage =
        Outage::of(&[draw_fault(nodes, random)], random.between(longest_ms / 2, longest_ms));
    // A successor may then have its majority before the slow node has voted.
    if matches!(outage.faults[0].1, Fault::Kill | Fault::Stop | Fault::Failover)
        && random.chance(500)
    {
        outage.faults.insert(0, (random.index(nodes), Fault::Slow(BEARABLE_MS)));
    }
    outage
}

fn draw_storm(nodes: usize, random: &mut Random) -> Outage {
    let mut draw = |_| {
        let (distance, fault) = draw_fault(nodes, random);
        (distance, if random.chance(250) { Fault::Recover } else { fault })
    };
    let faults = (0..5).map(&mut draw).collect();
    Outage { faults, gap_ms: random.pick(&[10, 100, 700, 2_000]), for_ms: random.between(1, 4_000) }
}
