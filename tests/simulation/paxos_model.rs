//! Model checking of the protocol core of linearizable keys: every order of steps is tried, as far
//! as time allows. Three voters, with lost and duplicated messages, crashes that lose unsynced
//! data, leases, tokens and collection.
//!
//! `cargo simulate paxos_model`

mod order;
mod system;

use headcount_paxos::operation::Operation;
use stateright::{Checker, Model};
use std::time::{Duration, Instant};
use system::{ClientOperation, Scenario};

/// Seconds for each scenario and each search strategy, unless `HEADCOUNT_MODEL_SECONDS` sets
/// another number.
const SECONDS: u64 = 1;

fn change(node: usize, operation: Operation) -> ClientOperation {
    ClientOperation { node, operation, after: None, token: None }
}

fn increment(node: usize) -> ClientOperation {
    change(node, Operation::Add { by: 1 })
}

fn after(before: usize, change: ClientOperation) -> ClientOperation {
    ClientOperation { after: Some(before), ..change }
}

fn attempt(node: usize) -> ClientOperation {
    ClientOperation { token: Some("t"), ..increment(node) }
}

fn scenario(changes: Vec<ClientOperation>) -> Scenario {
    Scenario { changes, crashes: 0, doubled: 0, passes: 0, lease_ms: 0, slow_disk: false }
}

/// Searches breadth first, which covers all short paths, and depth first, which follows single
/// paths to their ends.
fn holds(name: &str, scenario: &Scenario) {
    let seconds = std::env::var("HEADCOUNT_MODEL_SECONDS").ok().and_then(|text| text.parse().ok());
    let time = Duration::from_secs(seconds.unwrap_or(SECONDS));
    let checker = || scenario.clone().checker().threads(2).timeout(time);
    let begun = Instant::now();
    report(name, "breadth first", &checker().spawn_bfs().join());
    if begun.elapsed() < time {
        println!("{name}: these are all that there are");
    } else {
        report(name, "depth first", &checker().spawn_dfs().join());
    }
}

fn report(name: &str, search: &str, checker: &impl Checker<Scenario>) {
    println!(
        "{name}, {search}: {} states, {} of them different, to depth {}",
        checker.state_count(),
        checker.unique_state_count(),
        checker.max_depth(),
    );
    for wrong in ["what clients saw is possible", "a version names one state"] {
        checker.assert_no_discovery(wrong);
    }
}

#[test]
fn one_proposer() {
    let changes = vec![increment(0), after(0, change(2, Operation::Get))];
    holds("one proposer", &Scenario { doubled: 1, ..scenario(changes) });
}

#[test]
fn rivals() {
    let changes = vec![increment(0), increment(1), after(0, change(2, Operation::Get))];
    holds("rivals", &Scenario { passes: 2, ..scenario(changes) });
}

#[test]
fn crashes() {
    let changes = vec![increment(0), increment(1)];
    holds("crashes", &Scenario { crashes: 1, passes: 1, slow_disk: true, ..scenario(changes) });
}

#[test]
fn leases() {
    let reads = [after(0, change(0, Operation::Get)), after(2, change(0, Operation::Get))];
    let [early, late] = reads;
    let changes = vec![increment(0), early, after(0, increment(1)), late];
    holds("leases", &Scenario { crashes: 1, passes: 3, lease_ms: 100, ..scenario(changes) });
}

#[test]
fn tokens() {
    let changes = vec![attempt(0), attempt(1), after(1, increment(2))];
    holds("tokens", &Scenario { crashes: 1, passes: 1, ..scenario(changes) });
}

#[test]
fn collection() {
    let changes = vec![increment(0), after(0, change(0, Operation::Del)), after(1, increment(1))];
    holds("collection", &Scenario { passes: 3, ..scenario(changes) });
}
