//! Wall clocks: how nodes learn of each other's, and one clock that is wrong now and then.

use crate::consensus_simulation::node::{Node, START_UNIX_MS};
use crate::consensus_simulation::plan::{Asked, Do, Fault, NodeIndex, Setting, Step};
use crate::consensus_simulation::profiles::Profile;
use crate::random::Random;
use headcount_paxos::operation::{DeadlineChange, Operation};
use headcount_replication::message::Ack;
use std::collections::BTreeSet;

/// Interval at which nodes tell each other their time.
const EVERY_MS: u64 = 50;
/// Time by which all nodes know all clocks.
pub const HEARD_MS: u64 = 300;
/// Tolerance for the lifetime of a key while at most one clock is wrong. It is twice the error of
/// the clocks and of what nodes know of them.
pub const TOLERANCE_MS: u64 = 200;

/// The acknowledgements of replication, of which only the clock readings are simulated.
pub struct Acks {
    flights: Vec<(u64, NodeIndex, NodeIndex, Ack)>,
    delay_ms: u64,
    random: Random,
}

impl Acks {
    pub fn new(setting: &Setting, random: Random) -> Acks {
        Acks { flights: Vec::new(), delay_ms: setting.delay_ms, random }
    }

    pub fn step(
        &mut self,
        nodes: &mut [Node],
        cuts: &BTreeSet<(NodeIndex, NodeIndex)>,
        now_ms: u64,
    ) {
        for from in (0..nodes.len()).filter(|from| (now_ms + *from as u64).is_multiple_of(EVERY_MS))
        {
            for to in (0..nodes.len()).filter(|to| from != *to && !cuts.contains(&(from, *to))) {
                if let Some(ack) = nodes[from].ack_to(to, now_ms) {
                    let at_ms = now_ms + 1 + self.random.below(self.delay_ms);
                    self.flights.push((at_ms, from, to, ack));
                }
            }
        }
        // Messages to a paused process wait until it continues.
        self.flights.retain(|(at_ms, from, to, ack)| {
            let waits = *at_ms > now_ms || nodes[*to].paused_until_ms > now_ms;
            if !waits {
                nodes[*to].receive_ack(*from, ack, now_ms);
            }
            waits
        });
        nodes.iter_mut().for_each(|node| node.follow_clocks(now_ms));
    }
}

/// Makes the clock of one node jump ahead or back, and corrects it after a while.
pub fn draw(profile: &Profile, setting: &Setting, seed: u64) -> Vec<Step> {
    let mut random = Random::new(seed, 4);
    let node = random.index(setting.nodes());
    let mut steps = Vec::new();
    let mut at_ms = HEARD_MS;
    for _ in 0..profile.wrong_clocks {
        at_ms += random.below(profile.span_ms / 3);
        // The longest jump exceeds the time for which tokens are kept.
        let far_ms: i64 = random.pick(&[2_000, 60_000, 2_000_000]);
        let by_ms = random.pick(&[far_ms, far_ms, -far_ms]);
        steps.push(Step { at_ms, what: Do::Fault(Fault::Jump { node, by_ms }) });
        at_ms += random.between(20, 600);
        steps.push(Step { at_ms, what: Do::Fault(Fault::Jump { node, by_ms: -by_ms }) });
    }
    steps
}

/// Adds the deadline to an operation. The receiving node computes it from the time to live.
pub fn with_deadline(mut asked: Asked, node: &Node, now_ms: u64) -> Asked {
    let Some(lives_ms) = asked.lives_ms else { return asked };
    let end_ms = node.clock.now(now_ms).unix_ms + lives_ms;
    match &mut asked.operation {
        Operation::Expire { at_ms, .. } => *at_ms = end_ms,
        Operation::Set { deadline, .. } => *deadline = DeadlineChange::At(end_ms),
        Operation::AddWithin(add) => add.deadline = DeadlineChange::At(end_ms),
        other => panic!("{other:?} has no deadline"),
    }
    asked
}

/// The deadline that an operation sets, by the clock of the receiving node.
pub fn deadline_of(operation: &Operation) -> Option<u64> {
    match operation {
        Operation::Expire { at_ms, .. } => Some(*at_ms),
        Operation::Set { deadline: DeadlineChange::At(at_ms), .. } => Some(*at_ms),
        Operation::AddWithin(add) => match add.deadline {
            DeadlineChange::At(at_ms) => Some(at_ms),
            _ => None,
        },
        _ => None,
    }
}

/// The Unix time that a clock shows if it is off by `offset_ms`.
pub fn unix_ms(now_ms: u64, offset_ms: i64) -> u64 {
    (START_UNIX_MS + now_ms).saturating_add_signed(offset_ms)
}
