//! Runs the plans of many seeds and reports the first that fails.

use super::allowances::{Series, census};
use super::plan::{Action, Plan, Setting};
use super::profile::Profile;
use super::shrink::shrink;
use super::verdict::Outcome;
use super::world::World;
use crate::seeds::seeds;
use headcount_base::hash;
use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};

/// Default number of seeds, small enough for builds without optimisation.
pub const SEEDS: u64 = 12;
/// The seed with which simulations hash names.
const HASH_SEED: u64 = 0x5EED;

/// Runs a world to its end. An error describes a violated guarantee.
pub type Check = fn(&mut World) -> Result<Outcome, String>;

pub const FINISH: Check = |world| world.finish();

/// Runs a plan. An error describes a violated guarantee or a panic.
pub fn run(plan: &Plan) -> Result<Outcome, String> {
    run_logging(plan, FINISH, false).0
}

/// The same without budgets, so that only a check can fail.
pub fn run_without_budgets(plan: &Plan) -> Result<Outcome, String> {
    run_logging(plan, |world| world.finish_without_budgets(), false).0
}

/// Fixes the hash seed and the number of shards. A test calls this before it creates a store.
pub fn fix_hash_seed() {
    assert!(hash::fix_seed(HASH_SEED), "another test has hashed names by another seed");
    assert!(
        headcount_store::use_few_shards(),
        "the store was used before, or this is no debug build"
    );
}

/// The message of a panic that was caught.
pub fn panic_message(panic: &dyn Any) -> String {
    let fixed = || Some((*panic.downcast_ref::<&str>()?).to_owned());
    panic.downcast_ref::<String>().cloned().or_else(fixed).unwrap_or_default()
}

fn run_logging(
    plan: &Plan,
    check: Check,
    is_logging: bool,
) -> (Result<Outcome, String>, Vec<String>) {
    fix_hash_seed();
    let mut world = World::new(plan, is_logging);
    let result = catch_unwind(AssertUnwindSafe(|| check(&mut world)));
    let result = result.unwrap_or_else(|panic| Err(format!("panic: {}", panic_message(&*panic))));
    (result, world.log.take().unwrap_or_default())
}

/// Runs these steps with the setting of a seed. Seeds that have failed are kept as such tests.
pub fn replay(profile: &Profile, seed: u64, steps: &[(u64, Action)]) {
    replay_in(profile.plan(seed).setting, seed, steps);
}

/// The same with any setting.
pub fn replay_in(setting: Setting, seed: u64, steps: &[(u64, Action)]) {
    let (plan, test) = (Plan::fixed(setting, seed, steps), std::thread::current());
    match run(&plan) {
        Ok(outcome) => census::record(census::FIXED, seed, &outcome.usage),
        Err(error) => shrink_and_fail(test.name().unwrap_or_default(), &plan, FINISH, error),
    }
}

/// Runs the plans of many seeds (`crate::seeds`). If `HEADCOUNT_SIMULATION_LIST` is set in the
/// environment, it lists all seeds that fail instead of shrinking the first.
pub fn explore(test: &str, profile: &Profile) {
    explore_by(test, seeds(SEEDS).map(|seed| profile.plan(seed)), FINISH);
}

/// The same with any plans and any check.
pub fn explore_by(test: &str, plans: impl Iterator<Item = Plan>, check: Check) {
    let lists = std::env::var_os("HEADCOUNT_SIMULATION_LIST").is_some();
    let (mut series, mut failed) = (Series::default(), 0);
    for plan in plans {
        match run_logging(&plan, check, false).0 {
            Ok(outcome) => series.record(test, plan.seed, outcome.usage),
            Err(error) if lists => {
                failed += 1;
                println!("seed {}: {}", plan.seed, error.lines().next().unwrap_or_default());
            }
            Err(error) => shrink_and_fail(test, &plan, check, error),
        }
    }
    assert_eq!(failed, 0, "seeds that failed");
    series.check().unwrap_or_else(|error| panic!("{error}"));
}

fn shrink_and_fail(test: &str, plan: &Plan, check: Check, error: String) -> ! {
    let run = |plan: &Plan| run_logging(plan, check, false).0;
    let (small, error) = shrink(plan.clone(), error, |plan| run(plan).err());
    let log = run_logging(&small, check, true).1.join("\n");
    panic!(
        "seed {}: {error}\n\nIt takes no more than this:\n{}\nWhat happens then:\n{log}\n\n\
         Again: HEADCOUNT_SEED={} cargo simulate {test}",
        plan.seed,
        small.show(),
        plan.seed
    );
}
