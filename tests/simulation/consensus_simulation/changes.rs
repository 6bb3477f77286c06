//! Operators who change the voters while other faults occur.

use crate::consensus_simulation::plan::{
    Do, Fault, NodeIndex, RequestedMembershipChange, Setting, Step,
};
use crate::consensus_simulation::profiles::Profile;
use crate::random::Random;
use headcount_paxos::NodeId;
use headcount_paxos::configuration::Configuration;

/// Minimum number of voters. One of them may lose its disk, and the others still form quorums.
const VOTERS_MIN: usize = 3;

/// Whether enough voters remain after a change, even if one of them has lost its disk or will.
/// Nodes cannot know that. `lost` is the id that the affected node had before its disk was lost.
pub fn leaves_enough(
    requested: RequestedMembershipChange,
    configuration: &Configuration,
    lost: Option<NodeId>,
) -> bool {
    match requested {
        RequestedMembershipChange::Add(_) => true,
        RequestedMembershipChange::Remove(_) => {
            configuration.current.voters().len() > VOTERS_MIN
                || lost.is_some_and(|lost| configuration.is_voter(lost))
        }
    }
}

/// Draws the membership changes that are requested during `steps`.
pub fn draw(profile: &Profile, setting: &Setting, steps: &[Step], seed: u64) -> Vec<Step> {
    let mut random = Random::new(seed, 3);
    let count = random.between(profile.changes.0, profile.changes.1);
    let mut drawn: Vec<Step> =
        (0..count).flat_map(|_| change(profile, setting, &mut random)).collect();
    for step in steps.iter().filter(|_| count > 0) {
        if let Do::Fault(Fault::Wipe { node, for_ms, .. }) = step.what {
            drawn.extend(replace(node, step.at_ms + for_ms, setting, &mut random));
        }
    }
    drawn
}

/// Draws a membership change, now and then with another one at the same time or with a crash during
/// the change.
fn change(profile: &Profile, setting: &Setting, random: &mut Random) -> Vec<Step> {
    let at_ms = 150 + random.below(profile.span_ms);
    let any = |random: &mut Random| random.index(setting.nodes());
    let mut steps = Vec::new();
    for _ in 0..random.pick(&[1, 1, 2]) {
        let requested = if random.chance(600) {
            RequestedMembershipChange::Add(any(random))
        } else {
            RequestedMembershipChange::Remove(any(random))
        };
        steps.push(Step { at_ms, what: Do::MembershipChange { node: any(random), requested } });
    }
    if random.chance(250) {
        let fault = Fault::End {
            node: any(random),
            changes: random.pick(&[0, 1, 2, 3, 5, 9]),
            with_machine: random.chance(700),
            for_ms: random.between(1, 500),
        };
        steps.push(Step { at_ms: at_ms + random.below(150), what: Do::Fault(fault) });
    }
    steps
}

/// Makes a node vote again that has lost its disk: it replaces its former id, or is added after
/// that was removed.
fn replace(wiped: NodeIndex, back_ms: u64, setting: &Setting, random: &mut Random) -> Vec<Step> {
    let others = setting.nodes() - 1;
    let mut ask = |at_ms, requested| {
        let node = (wiped + 1 + random.index(others)) % setting.nodes();
        Step { at_ms, what: Do::MembershipChange { node, requested } }
    };
    vec![
        ask(back_ms + 100, RequestedMembershipChange::Remove(wiped)),
        ask(back_ms + 400, RequestedMembershipChange::Add(wiped)),
        ask(back_ms + 1_000, RequestedMembershipChange::Add(wiped)),
    ]
}
