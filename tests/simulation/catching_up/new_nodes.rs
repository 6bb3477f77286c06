//! A new node first meets one that lacks the data, too. The node that has it is far from both.

use super::data::Shape;
use super::run::Run;
use super::{SMALL_WINDOW, conditions};
use crate::life::cluster::Conditions;
use headcount_testkit::life::{Cluster, Fault};

/// The only seed of `NEW` is `NEAR`, and that of `NEAR` is `FAR`.
const NEAR: usize = 0;
const NEW: usize = 1;
const FAR: usize = 2;

const TWO_REPLACED: [(Fault, usize); 4] =
    [(Fault::Kill, NEAR), (Fault::Kill, NEW), (Fault::Replace, NEAR), (Fault::Replace, NEW)];

fn start(items: u64, window_bytes: Option<usize>) -> Run {
    let delays_ms = [[0, 0, 150], [0, 0, 150], [150, 150, 0]];
    Run::start(Shape::Sessions, items, Conditions { delays_ms, ..conditions(window_bytes) })
}

fn apply(run: &mut Run, faults: &[(Fault, usize)]) {
    for (fault, node) in faults {
        run.cluster.apply(*fault, *node).expect("a simulated cluster");
    }
}

fn serves(run: &mut Run) -> bool {
    run.cluster.with_key(NEW, "any", |_, _| ()).is_some()
}

fn opens_with_all_data(run: &mut Run) -> bool {
    let opens = (0..6_000).any(|_| {
        run.rest(10);
        serves(run)
    });
    opens && run.data.is_on(&mut run.cluster, NEW, &run.data.counts)
}

#[test]
fn a_seed_that_has_yet_to_reach_its_own_seeds_is_not_enough() {
    let mut run = start(100, None);
    apply(&mut run, &TWO_REPLACED);
    apply(&mut run, &[(Fault::Cut, FAR)]);
    run.rest(1_000);
    apply(&mut run, &[(Fault::Heal, FAR)]);
    assert!(opens_with_all_data(&mut run));
}

#[test]
fn a_seed_that_is_catching_up_is_not_enough() {
    for window_bytes in [None, SMALL_WINDOW] {
        let mut run = start(100, window_bytes);
        apply(&mut run, &[(Fault::Cut, NEAR)]);
        for item in 0..3_000 {
            run.data.write(&mut run.cluster, FAR, item);
            run.rest(5);
        }
        apply(&mut run, &[(Fault::Heal, NEAR)]);
        let healed_ms = run.cluster.now_ms();
        while !run.cluster.status(NEAR).peers.iter().all(|peer| peer.in_up()) {
            assert!(run.cluster.now_ms() < healed_ms + 10_000, "the links stay down");
            run.rest(10);
        }
        apply(&mut run, &[(Fault::Kill, NEW), (Fault::Replace, NEW), (Fault::Pause, FAR)]);
        run.rest(1_000);
        apply(&mut run, &[(Fault::Resume, FAR)]);
        assert!(opens_with_all_data(&mut run), "{window_bytes:?}");
    }
}

#[test]
fn a_seed_that_was_empty_at_first_is_compared_again_once_it_has_loaded() {
    let mut run = start(3_000, None);
    apply(&mut run, &TWO_REPLACED);
    run.rest(3_000);
    apply(&mut run, &[(Fault::Pause, NEW)]);
    run.rest(25_000);
    apply(&mut run, &[(Fault::Kill, FAR), (Fault::Resume, NEW)]);
    assert!(opens_with_all_data(&mut run));
}

/// The two new nodes are a majority, so neither takes itself for cut off.
#[test]
fn a_node_that_serves_a_part_of_the_data_says_so_until_it_has_the_rest() {
    let mut run = start(3_000, None);
    let report = |run: &mut Run| {
        let status = run.cluster.status(NEW);
        (serves(run), status.is_partial, status.data_age_ms > 5_000)
    };
    apply(&mut run, &TWO_REPLACED);
    run.rest(3_000);
    apply(&mut run, &[(Fault::Cut, FAR)]);
    run.rest(50_000);
    assert_eq!(report(&mut run), (true, true, true));
    apply(&mut run, &[(Fault::Heal, FAR)]);
    run.rest(30_000);
    assert_eq!(report(&mut run), (true, false, false));
    run.finish();
}

#[test]
fn a_node_knows_that_it_has_the_only_copy_while_new_nodes_fetch_it() {
    let mut run = start(1_000, None);
    assert!(!run.cluster.status(FAR).is_only_source);
    apply(&mut run, &TWO_REPLACED);
    run.rest(3_000);
    assert!(run.cluster.status(FAR).is_only_source);
    run.rest(20_000);
    assert!(!run.cluster.status(FAR).is_only_source);
}
