//! What happens to the cluster, and when.

use super::cluster::Fault::{self, Cut, Heal, Kill, Pause, Replace, Restart, Resume, Start};
use Step::{Admit, Apply, BreakLink, MendLink, Reunite, Split, Withdraw};

/// An action of the operator or the load balancer, on the node that it names.
#[derive(Clone, Copy)]
pub enum Step {
    Apply(Fault, usize),
    /// The node gets no more requests. This precedes a kill, so that no acknowledged write is lost
    /// and all sums have to be exact.
    Withdraw(usize),
    /// The withdrawn node gets requests as soon as it answers them.
    Admit,
    /// A third of the users reach only this node, and the others only the two other nodes.
    Split(usize),
    Reunite,
    /// The first and the last node no longer reach each other. The users are not told.
    BreakLink,
    MendLink,
}

pub struct Phase {
    pub name: &'static str,
    pub duration_s: u64,
    /// The steps in their order, each with the second of the phase at which it is taken.
    pub steps: &'static [(u64, Step)],
}

/// Nodes keep what has expired for a minute, so their costs level off only after this phase. It has
/// no report, and its wrong results count for the next phase.
pub const WARM_UP: Phase = Phase { name: "warm-up", duration_s: 80, steps: &[] };

/// A node that was paused or cut off cannot know what it has missed. So it gets a few seconds to
/// catch up before other users reach it. A node that starts has to refuse them by itself.
pub const PHASES: [Phase; 8] = [
    Phase { name: "healthy", duration_s: 24, steps: &[] },
    Phase {
        name: "pause",
        duration_s: 12,
        steps: &[(0, Withdraw(2)), (1, Apply(Pause, 2)), (4, Apply(Resume, 2)), (6, Admit)],
    },
    // For the first minute the nodes still drop what had expired before the kill.
    Phase { name: "node down", duration_s: 96, steps: &[(0, Withdraw(2)), (1, Apply(Kill, 2))] },
    Phase { name: "return", duration_s: 20, steps: &[(0, Apply(Start, 2)), (0, Admit)] },
    // The cut is longer than the expiry times of limiters, sessions and heartbeats.
    Phase { name: "partition", duration_s: 24, steps: &[(0, Split(2)), (1, Apply(Cut, 2))] },
    Phase { name: "healed", duration_s: 12, steps: &[(0, Apply(Heal, 2)), (5, Reunite)] },
    Phase {
        name: "restarts",
        duration_s: 28,
        steps: &[(0, Apply(Restart, 2)), (6, Apply(Restart, 1)), (12, Apply(Restart, 0))],
    },
    Phase {
        name: "replaced",
        duration_s: 20,
        steps: &[(0, Withdraw(1)), (1, Apply(Kill, 1)), (2, Apply(Replace, 1)), (2, Admit)],
    },
];

/// The second node reaches both ends of the link. The first phase has the time in which the nodes
/// notice the fault, and the next one is longer than the expiry times of sessions and heartbeats.
pub const BROKEN_LINK: [Phase; 3] = [
    Phase { name: "link breaks", duration_s: 8, steps: &[(0, BreakLink)] },
    Phase { name: "link broken", duration_s: 32, steps: &[] },
    Phase { name: "link mended", duration_s: 16, steps: &[(0, MendLink)] },
];
