//! The group `b` loses its disks, with the feed or with rooms, and a node dies during the audit.

use super::checks::Checks;
use super::clients::{Clients, FEED, ROOMS};
use super::episodes::{SETTLE_MS, STEP_MS, run_timers, setting};
use crate::random::Random;
use crate::simulator::allowances::Usage;
use crate::simulator::plan::{Fault, Plan};
use crate::simulator::runner::fix_hash_seed;
use crate::simulator::world::World;
use headcount_base::key_slot;
use headcount_config::Config;

/// Plays a seed. An error describes a broken promise.
pub fn play(seed: u64) -> Result<Usage, String> {
    fix_hash_seed();
    let (mut random, mut config) = (Random::new(seed, 51), Config::default());
    config.apply("events-prefix", &["room:"]).expect("a prefix");
    let plan = Plan { seed, setting: setting(seed, &mut random, true), steps: Vec::new() };
    let (world, clients) = (&mut World::new(&plan, false), &mut Clients::new(seed));
    let pass = |world: &mut World, clients: &mut Clients, ms: u64| {
        (0..ms / STEP_MS).try_for_each(|_| {
            run_timers(world, &config);
            clients.act(world);
            world.run_until(world.now_ms + STEP_MS)
        })
    };
    world.run_until(6_000)?;
    let lost = [ROOMS[0], random.pick(&[ROOMS[1], FEED])];
    let (slots, now) = (lost.iter().map(|it| key_slot(it.as_bytes())).collect(), world.now(0));
    let first = world.nodes[0].process.as_mut().expect("it runs");
    first.engine.assign_slots(&first.keyspace, &slots, "b", now).expect("nothing moves");
    clients.are_changing = true;
    pass(world, clients, 15_000)?;
    clients.are_changing = false;
    clients.users.iter_mut().for_each(|user| user.is_on &= random.chance(500));
    (3..5).try_for_each(|node| world.fault(Fault::Wipe { node }))?;
    pass(world, clients, 1_000)?;
    world.heal();
    pass(world, clients, random.below(5_000))?;
    world.fault(Fault::Kill { node: random.index(5) })?;
    world.heal();
    pass(world, clients, SETTLE_MS)?;
    Checks::are_announced(world, clients)?;
    Checks::are_in_feed(world, clients).map(|()| world.tolerance.usage(0))
}
