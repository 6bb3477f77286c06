//! Random schedules of faults.

use super::cluster::Way;
use super::run::{Fault, Run};
use headcount_testkit::random::Random;
use headcount_testkit::{seeds::seeds, shrinking};

#[derive(Clone, Copy, Debug)]
pub enum Step {
    /// A fault of the machine with this index, or of the primary that it names.
    On(usize, Fault),
    OnPrimary(usize, Fault),
    /// Several requests at once.
    Burst(usize),
    /// A command on the counter of ids, for schedules that are written by hand.
    #[cfg(debug_assertions)]
    OnId(usize, super::commands::Command),
    Recover,
    Pass(u64),
}

/// A kind of cluster, and the faults under which it has to act as one server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Profile {
    /// `primary-quorum` and `appendfsync always`: any faults at once.
    Durable,
    /// `primary-quorum` and `appendfsync everysec`: any faults at once, but one crash at a time.
    EverySecond,
    /// As `Durable`, while nodes join and are removed.
    Members,
    /// As `Durable`, while the keys move between two groups.
    Moves,
    /// `primary-quorum` and workers in BLPOP, which lose no job: one fault at a time.
    Jobs,
    /// `primary-quorum no`: planned changes, short outages, and one broken link.
    Available,
}

impl Profile {
    fn start(self, seed: u64) -> Run {
        let random = &mut Random::new(seed, 2);
        let groups = match self {
            Profile::Moves => &["main", "main", "main", "b", "b", "b"][..],
            _ => &["main"; 5][..random.pick(&[3, 3, 3, 4, 5])],
        };
        let directives = match self {
            Profile::Available => "primary-quorum no",
            Profile::EverySecond | Profile::Jobs => "primary-quorum yes cluster-node-timeout 3000",
            _ => "primary-quorum yes cluster-node-timeout 3000 appendfsync always",
        };
        let mut run = Run::start(seed, groups, directives, random.pick(&[1, 5, 40]));
        (run.pause_ms, run.has_only_jobs) = (Some(random.pick(&[40, 150])), self == Profile::Jobs);
        // Where any faults may come at once, the failure of all tunnels is one of them.
        run.world.has_tunnels = matches!(self, Profile::Jobs | Profile::Available) || seed % 2 == 1;
        run
    }

    fn steps(self, seed: u64) -> Vec<Step> {
        let (random, mut steps) = (&mut Random::new(seed, 3), Vec::new());
        for _ in 0..random
            .between(2, if matches!(self, Profile::Available | Profile::Jobs) { 4 } else { 10 })
        {
            let (at, fault) = (random.index(60), self.fault(random));
            let step =
                if random.chance(600) { Step::OnPrimary(at, fault) } else { Step::On(at, fault) };
            let mut pass = |choices: &[u64]| {
                let longest_ms = random.pick(choices);
                Step::Pass(random.between(longest_ms / 2, longest_ms))
            };
            let (during, is_alone) = match (self, fault) {
                (Profile::Available, Fault::Isolate(_) | Fault::Freeze) => (pass(&[3_000]), true),
                (Profile::Available, _) => (pass(&[1_200, 9_000]), true),
                (Profile::Jobs, _) => (pass(&[30, 1_000, 6_000]), true),
                (Profile::EverySecond, Fault::Kill) => (pass(&[10, 1_000]), true),
                // The next fault should often meet the hand-over.
                (_, Fault::Move) => (pass(&[30, 1_000, 2_000, 2_500]), false),
                _ => (pass(&[4, 30, 200, 1_000, 4_500]), false),
            };
            let rest = if is_alone { &[Step::Recover, Step::Pass(3_000)][..] } else { &[] };
            steps.extend(rest);
            steps.extend([Step::Burst(at), pass(&[0, 4, 20]), step, Step::Burst(at), during]);
            steps.extend(rest);
            if random.chance(400) {
                steps.extend([Step::Recover, Step::Pass(random.pick(&[5, 100, 700, 1_500]))]);
            }
        }
        steps
    }

    fn fault(self, random: &mut Random) -> Fault {
        use Fault::*;
        let (other, way) = (random.index(60), random.pick(&[Way::Silent, Way::Reset]));
        let clock = SetClock(random.pick(&[-200, 0, 200]));
        match self {
            Profile::Available => random.pick(&[
                Stop,
                Failover,
                Join,
                Busy,
                Freeze,
                FillDisk,
                Isolate(Way::Silent),
                Cut(other, way),
                clock,
            ]),
            Profile::Members if random.chance(350) => random.pick(&[Join, Join, Forget(other)]),
            Profile::Moves if random.chance(400) => Move,
            // A node with a full disk loses its last writes in a shutdown, as in a crash.
            Profile::Durable if random.chance(70) => FillDisk,
            _ => random.pick(&[
                Kill,
                Kill,
                Stop,
                Freeze,
                Busy,
                Recover,
                Failover,
                Isolate(way),
                Isolate(way),
                Cut(other, way),
                Cut(other, way),
                Cut(other, Way::Open),
                clock,
            ]),
        }
    }

    pub fn replay(self, seed: u64, steps: &[Step]) -> Result<(), String> {
        let mut run = self.start(seed);
        for step in steps {
            let count = run.world.nodes.len();
            match *step {
                Step::On(at, fault) => run.apply(fault, at % count),
                Step::OnPrimary(at, fault) => {
                    run.apply(fault, run.world.primary_at(at % count).unwrap_or(0))
                }
                Step::Burst(at) => (at..at + 6).for_each(|at| run.send_any(at % count)),
                #[cfg(debug_assertions)]
                Step::OnId(at, command) => run.send(at, "id", command),
                Step::Recover => run.recover(),
                Step::Pass(ms) => run.pass(ms),
            }
        }
        run.finish()
    }

    pub fn run(self, seed: u64) -> Result<(), String> {
        self.replay(seed, &self.steps(seed))
    }

    /// Runs schedules, and reports all that fail.
    pub fn check(self, count: u64) {
        let failed: Vec<_> =
            seeds(count).filter_map(|it| Some((it, self.run(it).err()?))).collect();
        failed.iter().for_each(|(seed, error)| println!("{self:?}, seed {seed}: {error}"));
        if let Some((seed, error)) = failed.first().cloned() {
            // In the other profiles, faults would overlap if the pauses between them were left out.
            let may_shrink = matches!(self, Profile::Durable | Profile::Members | Profile::Moves);
            let fails = |steps: &[Step]| may_shrink.then(|| self.replay(seed, steps).err())?;
            let (steps, error) = shrinking::fewer(self.steps(seed), error, fails);
            panic!("{} schedules fail. HEADCOUNT_SEED={seed} {steps:?}: {error}", failed.len());
        }
    }
}
