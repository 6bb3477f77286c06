//! Tests how the oracle's allowances are counted and bounded (`simulator/allowances/mod.rs`).

use crate::simulator::allowances::Allowance::{self, *};
use crate::simulator::allowances::census::{self, Census};
use crate::simulator::allowances::{Series, Tolerance, Usage};
use crate::simulator::plan::{Action, Command, Fault, Plan, Setting, Step};
use crate::simulator::profile::Profile;
use crate::simulator::runner::{explore_by, run, run_without_budgets};
use std::collections::BTreeMap;
use std::fs::read_to_string;

#[test]
#[ignore = "it reads the census that the other tests write in `.ci/soak schedules`"]
fn each_allowance_is_needed() {
    let path = std::env::var_os(census::VARIABLE).expect(census::VARIABLE);
    let lines = read_to_string(path).expect("a census");
    let census = Census::parse(&lines).expect("a census");
    println!("{}", census.table());
    census.check().unwrap_or_else(|error| panic!("{error}"));
}

fn usage(has_faults: bool, allowance: Allowance, uses: usize) -> Usage {
    Usage { has_faults, events: 100, uses: BTreeMap::from([(allowance, uses)]) }
}

#[test]
fn only_what_a_check_needs_is_counted() {
    let counted = |passes: fn([bool; 3]) -> bool| {
        let tolerance = Tolerance::default();
        let ask = || [LostWrites, LostGroup, LostTrim].map(|it| tolerance.allows(it));
        let verdict = tolerance.judge(|| passes(ask()).then_some(()).ok_or(()));
        assert_eq!(ask(), [true; 3], "the next check has all allowances again");
        verdict.map(|()| tolerance.usage(0).uses.into_keys().collect::<Vec<_>>())
    };
    assert_eq!(counted(|_| true), Ok(vec![]));
    assert_eq!(counted(|[a, b, _]| a || b), Ok(vec![LostWrites]));
    assert_eq!(counted(|[a, b, c]| a && b || c), Ok(vec![LostTrim]));
    assert_eq!(counted(|[a, b, c]| a && b && c), Ok(vec![LostWrites, LostGroup, LostTrim]));
    assert_eq!(counted(|[a, ..]| !a), Err(()));
}

/// A node is cut off, sets one key `writes` times, and then meets a last fault.
fn cut_off(seed: u64, writes: u64, last: Fault) -> Plan {
    let set = Command::Set { key_id: 0, text: "a", ends: headcount_crdt::Deadline::Clear };
    let mut steps = vec![(3_000, Action::Fault(Fault::Split { side: 1 }))];
    steps.extend((0..writes).map(|_| (3_100, Action::Command(0, set))));
    steps.push((3_100, Action::Fault(last)));
    Plan::fixed(Setting { durable: false, ..Profile::ALL.plan(0).setting }, seed, &steps)
}

const WIPE: Fault = Fault::Wipe { node: 0 };

/// A node sets one key `writes` times. It loses its data while these writes are on their way, and
/// so does the only node that they reach.
fn in_flight(writes: u64) -> Plan {
    let mut plan = cut_off(0, writes, WIPE);
    plan.steps[0].action = Action::Fault(Fault::Split { side: 3 });
    plan.steps.iter_mut().last().into_iter().for_each(|wipe| wipe.at_ms += 150);
    plan.steps.push(Step { at_ms: 3_500, action: Action::Fault(Fault::Wipe { node: 1 }) });
    let (delay_ms, buffer_bytes, window_bytes) = ((200, 200), 100_000, 100_000);
    Plan { setting: Setting { delay_ms, buffer_bytes, window_bytes, ..plan.setting }, ..plan }
}

#[test]
fn a_run_counts_the_writes_that_it_loses() {
    let uses = |last| run(&cut_off(0, 3, last)).expect("it passes").usage.uses;
    assert_eq!(uses(Fault::Heal), BTreeMap::new());
    assert_eq!(uses(WIPE), BTreeMap::from([(LostWrites, 1)]));
    let uses = run(&in_flight(3)).expect("it passes").usage.uses;
    assert_eq!(uses.get(&Open), Some(&3));
}

#[test]
fn a_run_fails_above_its_budget() {
    let plan = in_flight(Open.row().budget.with_faults as u64 + 1);
    run_without_budgets(&plan).expect("every check passes");
    let error = run(&plan).expect_err("too much is open");
    assert!(error.contains("for a run with faults: Open."), "{error}");
}

#[test]
fn nothing_may_be_lost_without_a_fault() {
    assert_eq!(usage(true, LostWrites, LostWrites.row().budget.with_faults).check(), Ok(()));
    let error = usage(false, LostWrites, 1).check().expect_err("it needs a fault");
    assert!(error.contains("budget of 0 for a run without faults"), "{error}");
    let calm = Profile { troubles: (0, 0), durable_permille: 1_000, ..Profile::ALL };
    assert!(!run(&calm.plan(0)).expect("it passes").usage.has_faults);
}

#[test]
fn a_series_fails_if_chance_does_not_explain_its_rate() {
    let passes = |needing: usize, runs: usize| {
        let mut series = Series { runs: vec![usage(true, LostPeaks, 1); needing] };
        series.runs.resize(runs, Usage::default());
        series.check().is_ok()
    };
    let permille = LostPeaks.row().budget.permille;
    assert!(passes(0, 0) && passes(1, 1) && passes(3, 12) && passes(3 * permille + 10, 3_000));
    assert!(!passes(12, 12) && !passes(6 * permille, 3_000));
}

#[test]
#[should_panic(expected = "1000 per mille in 20 runs exceed the budget")]
fn a_test_fails_if_all_its_runs_lose_writes() {
    explore_by(census::FIXED, (0..20).map(|seed| cut_off(seed, 1, WIPE)), |world| world.finish());
}

#[test]
fn a_census_fails_if_an_allowance_is_unused() {
    let line = |it: &Allowance| census::line("counts", 7, &usage(true, *it, 1));
    let check = |lines: String| Census::parse(&lines)?.check();
    assert_eq!(check(Allowance::ALL.iter().map(line).collect()), Ok(()));
    let error = check(Allowance::ALL.iter().filter(|it| **it != LostTrim).map(line).collect());
    assert!(error.is_err_and(|it| it.starts_with("no run has needed [LostTrim]")));
    let error = check("counts 7 true 1 Other=1".to_owned());
    assert!(error.is_err_and(|it| it.ends_with("there is no allowance Other")));
}

#[test]
fn each_allowance_names_a_section_of_the_docs() {
    for allowance in Allowance::ALL {
        let (page, section) = allowance.row().page.split_once('#').expect("a section");
        let path = format!("{}/../../docs/{page}", env!("CARGO_MANIFEST_DIR"));
        let text = read_to_string(path).expect(page).to_lowercase().replace(' ', "-");
        assert!(text.contains(&format!("#-{section}\n")), "{allowance}");
    }
}
