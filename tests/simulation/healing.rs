//! All nodes have the same data within two seconds after a partition ends.

use crate::random::Random;
use crate::seeds::seeds;
use crate::simulator::plan::{Action, Fault, Plan, Setting, Step};
use crate::simulator::profile::Profile;
use crate::simulator::runner::explore_by;
use crate::simulator::verdict::Outcome;
use crate::simulator::world::{NODES_MAX, World};

/// Maximum time from the end of a partition until all nodes have the same data.
const HEALED_MS: u64 = 2_000;
const CUT_MS: u64 = 1_000;
/// Time from which clients send nothing, which is also when the partition ends.
const END_MS: u64 = 4_000;

/// Clients write to all nodes throughout, and connections are cut meanwhile.
fn plan(seed: u64) -> Plan {
    let profile = Profile {
        nodes: (3, 3),
        commands: (50, 200),
        span_ms: (END_MS - 300, END_MS - 300),
        troubles: (0, 0),
        durable_permille: 0,
        skew_max_ms: 0,
        ..Profile::ALL
    };
    let Plan { setting, mut steps, .. } = profile.plan(seed);
    let setting = Setting {
        start_ms: vec![0; NODES_MAX],
        delay_ms: (1, 20),
        buffer_bytes: 100_000,
        tick_ms: 20,
        has_tiny_pages: false,
        // The defaults of `cluster-sync-interval` and `cluster-node-timeout`.
        sync_interval_ms: 10_000,
        node_timeout_ms: 5_000,
        ..setting
    };
    let mut random = Random::new(seed, 7);
    let node = random.index(3);
    let other = (node + 1 + random.index(2)) % 3;
    let cuts = match seed % 4 {
        0 => vec![Fault::Split { side: 1 << node }],
        1 => vec![Fault::Cut { from: node, to: other }, Fault::Cut { from: other, to: node }],
        2 => vec![Fault::Cut { from: node, to: other }],
        _ => (0..3).map(|from| Fault::Cut { from, to: (from + 1) % 3 }).collect(),
    };
    let fault = |at_ms, fault| Step { at_ms, action: Action::Fault(fault) };
    steps.extend(cuts.into_iter().map(|cut| fault(CUT_MS, cut)));
    steps.push(fault(END_MS, Fault::Heal));
    steps.sort_by_key(|step| step.at_ms);
    Plan { seed, setting, steps }
}

fn heals_in_time(world: &mut World) -> Result<Outcome, String> {
    let heals = |step: &Step| matches!(step.action, Action::Fault(Fault::Heal));
    world.run_until(END_MS + HEALED_MS)?;
    let digests = [0, 1, 2].map(|node| world.digest(node));
    // A plan that is being shrunk may have lost the end of its partition.
    if world.plan.steps.iter().any(heals) && digests.iter().any(|digest| *digest != digests[0]) {
        return Err(format!("digests differ: {}", world.differences(&[0, 1, 2])));
    }
    world.finish()
}

#[test]
fn all_have_the_same_soon_after_a_partition() {
    // With the first of the added seeds a key expires and is revived while a node catches up. With
    // the second a node hears of a deadline after it has compared itself with one that removed it.
    // With the third an expired key is deleted, and then revived. With the fourth an empty set with
    // a deadline gets members from a third node while a node catches up. With the fifth an empty
    // generation shares its deadline with a live one. With the sixth the answers of a round
    // follow a batch that needs a skipped one. With the seventh a hash adopts a deadline that had
    // passed before its last HSET.
    explore_by(
        "healing",
        seeds(20)
            .chain([
                800_000_187,
                1_002_667,
                10_602_144,
                103_595_816,
                103_596_897,
                7_610_467,
                7_640_123,
            ])
            .map(plan),
        heals_in_time,
    );
}

/// The first batch of each peer needs a skipped one of the other.
#[test]
fn batches_that_wait_for_each_other_are_merged() {
    explore_by(
        "healing",
        [7_310_036, 7_310_038, 7_310_057, 7_310_058].into_iter().map(plan),
        heals_in_time,
    );
}

/// A node gets an EXPIRE but not the key, and then a client creates the key there.
#[test]
fn a_creation_keeps_a_deadline_that_has_overtaken_its_key() {
    explore_by("healing", [106_302_091, 106_402_139].into_iter().map(plan), heals_in_time);
}
