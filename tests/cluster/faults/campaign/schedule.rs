//! The faults of a round, drawn before it begins.

use std::fmt::Write;
use std::time::Duration;

use super::profile::{Profile, Stream, Theme};
use super::random::Random;
use super::timeline::Timeline;

/// Approximate total time of a round's faults.
const WHOLE: Duration = Duration::from_secs(28);

/// How a process ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    Terminated,
    Killed,
}

/// A fault. Only one is inflicted at a time, so that it is clear which promises still hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// The node is disconnected from all others.
    CutHost { node: usize },
    /// The link between two nodes is cut in both directions.
    CutLink { nodes: [usize; 2] },
    /// Packets are lost in one direction only.
    CutOneWay { from: usize, to: usize },
    /// The process is stopped (SIGSTOP).
    Pause { node: usize },
    /// The process ends and is started again.
    Restart { node: usize, by: End },
    /// The process ends and is started again, and the node is disconnected as soon as it answers
    /// clients.
    RestartBeforeCut { node: usize, by: End },
    /// The disk refuses writes, the node is killed, and it starts with a working disk while it is
    /// disconnected.
    FailDisk { node: usize },
    /// The node is killed and starts with an empty disk.
    LoseDisk { node: usize },
    /// The node's clock is off by some seconds.
    JumpClock { node: usize, by_s: i64 },
    /// The voter is removed and added again.
    ReplaceVoter { node: usize },
}

/// A fault, the time without faults before it, and its duration.
pub struct Step {
    pub fault: Fault,
    pub after: Duration,
    pub lasts: Duration,
}

pub struct Schedule {
    pub steps: Vec<Step>,
}

/// The faults that this machine can cause on nodes.
#[derive(Clone, Copy)]
pub struct Abilities {
    pub one_way_cuts: bool,
    pub clocks: bool,
}

impl Schedule {
    pub fn draw(profile: &Profile, abilities: Abilities) -> Schedule {
        let mut random = profile.random(Stream::Schedule, 0);
        let (mut steps, mut whole) = (Vec::new(), Duration::ZERO);
        while whole < WHOLE {
            let fault = draw_fault(profile, &mut random);
            let after = Duration::from_millis(random.pick(&[50, 300, 1_000, 2_000]));
            let lasts = Duration::from_millis(match fault {
                Fault::Restart { .. } | Fault::LoseDisk { .. } => random.between(200, 1_500),
                Fault::FailDisk { .. } => random.between(100, 600),
                Fault::JumpClock { .. } => random.between(1_500, 4_000),
                Fault::RestartBeforeCut { .. } => 3_000,
                _ => random.between(300, 4_000),
            });
            whole += after + lasts + overhead(fault);
            let is_possible = match fault {
                Fault::CutLink { .. } | Fault::CutOneWay { .. } => abilities.one_way_cuts,
                Fault::JumpClock { .. } => abilities.clocks,
                _ => true,
            };
            if is_possible {
                steps.push(Step { fault, after, lasts });
            }
        }
        Schedule { steps }
    }

    /// Describes the steps, each with its start on the clock of the clients' records.
    pub fn with_times(&self, timeline: &Timeline) -> String {
        let mut text = "  schedule:".to_owned();
        for (step, at) in self.steps.iter().zip(timeline.steps()) {
            let (at, lasts) = (at.as_secs_f64(), step.lasts.as_secs_f64());
            write!(text, "\n    at {at:.2} s for {lasts:.2} s: {:?}", step.fault)
                .expect("a String");
        }
        text
    }
}

/// Returns the time that a fault takes besides its duration: processes have to start, and voters to
/// agree.
fn overhead(fault: Fault) -> Duration {
    Duration::from_millis(match fault {
        Fault::Restart { .. } | Fault::RestartBeforeCut { .. } => 500,
        Fault::FailDisk { .. } => 7_000,
        Fault::LoseDisk { .. } | Fault::ReplaceVoter { .. } => 2_000,
        _ => 0,
    })
}

fn draw_fault(profile: &Profile, random: &mut Random) -> Fault {
    let node = random.index(profile.nodes);
    let other = (node + 1 + random.index(profile.nodes - 1)) % profile.nodes;
    let by = random.pick(&[End::Terminated, End::Killed]);
    // A minute is more than clocks may differ, and a quarter of an hour is more than tokens are
    // kept.
    let by_s = random.pick(&[-60, 5, 60, 900, 3_600]);
    let faults = [
        Fault::CutHost { node },
        Fault::CutLink { nodes: [node, other] },
        Fault::CutOneWay { from: node, to: other },
        Fault::Pause { node },
        Fault::Restart { node, by },
        Fault::RestartBeforeCut { node, by },
        Fault::FailDisk { node },
        Fault::LoseDisk { node },
        Fault::JumpClock { node, by_s },
        Fault::ReplaceVoter { node },
    ];
    let weights = match profile.theme {
        Theme::Restarts => [2, 1, 1, 1, 6, 4, 0, 1, 0, 0],
        Theme::Disks => [1, 1, 1, 1, 2, 0, 6, 0, 0, 0],
        Theme::Clocks => [1, 1, 1, 1, 1, 0, 0, 0, 8, 0],
        Theme::Primary => [4, 2, 2, 3, 4, 1, 0, 1, 0, 0],
        Theme::Voters => [2, 1, 2, 2, 3, 0, 0, 2, 0, 2],
    };
    faults[random.weighted(&weights)]
}
