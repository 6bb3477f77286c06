//! Nodes catch up on slow links, with merges that take time and with large keys, while clients
//! write. That has to cost about the difference, and traffic and lag have to return to normal.

mod consumers;
mod data;
mod new_nodes;
mod run;

use crate::life::cluster::Conditions;
use crate::random::Random;
use crate::seeds::seeds;
use data::Shape;
use headcount_testkit::life::{Cluster, Fault, NODES};
use run::{Run, VICTIM};

const SHAPES: [Shape; 5] =
    [Shape::Counters, Shape::Set, Shape::Hash, Shape::SortedSet, Shape::List];
const SMALL_WINDOW: Option<usize> = Some(20_000);

/// Links of 4 Mbit/s with a round trip of 40 ms, and nodes that merge a megabyte a second.
fn conditions(window_bytes: Option<usize>) -> Conditions {
    let delays_ms = [[20; NODES]; NODES];
    Conditions { delays_ms, window_bytes, merge_us_per_kb: 1_000, ..Conditions::default() }
}

fn strike(run: &mut Run) {
    let (away, back) = run.random.pick(&[
        (Fault::Pause, Fault::Resume),
        (Fault::Cut, Fault::Heal),
        (Fault::Kill, Fault::Start),
        (Fault::Kill, if run.writers == NODES { Fault::Start } else { Fault::Replace }),
    ]);
    run.fault(away);
    let (tenths, changes) = (run.random.pick(&[5, 30, 80]), run.random.pick(&[0, 5, 100]));
    for _ in 0..tenths {
        run.change(changes);
        run.work(100);
    }
    let (earlier, pause_ms) = (run.data.counts.clone(), run.random.below(3_000));
    run.fault(back);
    if away == Fault::Kill {
        if pause_ms < 1_000 {
            run.work(pause_ms);
            [Fault::Kill, Fault::Start].into_iter().for_each(|fault| run.fault(fault));
        }
        run.until("the node serves clients", Run::serves);
        assert!(run.data.is_on(&mut run.cluster, VICTIM, &earlier), "it serves old data");
    }
    run.work(pause_ms);
}

#[test]
fn traffic_and_lag_return_to_normal_while_the_writes_go_on() {
    // A seed takes as long as hundreds of the other simulators' schedules.
    for seed in seeds(10).take(200).chain([7_710_040]) {
        println!("HEADCOUNT_SEED={seed}");
        let mut random = Random::new(seed, 1);
        let conditions = Conditions {
            seed,
            delays_ms: [[0; NODES]; NODES].map(|row| row.map(|_| random.pick(&[0, 20, 120]))),
            bytes_per_ms: Some(random.pick(&[250, 1_250, 12_500])),
            ..conditions(random.pick(&[None, Some(100_000), SMALL_WINDOW]))
        };
        let mut run = Run::start(SHAPES[seed as usize % SHAPES.len()], 20_000, conditions);
        run.writers = random.pick(&[VICTIM, NODES]);
        let usual = run.work(10_000);
        (0..random.between(1, 4)).for_each(|_| strike(&mut run));
        run.work(50_000);
        let sent = run.work(10_000);
        assert!(sent < usual * 3 / 2, "{sent} bytes, and usually {usual}");
        for (from, to) in [(0, 1), (0, VICTIM), (1, VICTIM), (VICTIM, 0)] {
            assert!(run.lag_ms(from, to) <= 200, "from {from} to {to}");
        }
        assert!(
            run.cluster.world.statistics.longest_merge_ms <= 50,
            "{} ms",
            run.cluster.world.statistics.longest_merge_ms
        );
        run.finish();
    }
}

/// Changes a hundredth of the items while a node is cut off. Returns the bytes that it has missed,
/// those that its return costs, and those of all data.
fn cost_of_return(shape: Shape, window_bytes: Option<usize>) -> [u64; 3] {
    let mut run = Run::start(shape, 100_000, conditions(window_bytes));
    run.writers = VICTIM;
    let usual = run.work(20_000);
    run.fault(Fault::Cut);
    let missed = (0..50).map(|_| {
        run.change(run.items / 100 / 50 - 2);
        run.work(100)
    });
    let missed = missed.sum();
    run.fault(Fault::Heal);
    let cost = run.work(20_000).saturating_sub(usual);
    run.finish();
    println!("{shape:?}: {missed} bytes missed, {cost} sent, {} in all", run.data_bytes);
    [missed, cost, run.data_bytes]
}

#[test]
fn a_return_within_the_window_costs_at_most_twice_what_was_missed() {
    for shape in [Shape::Counters, Shape::Set] {
        let [missed, cost, _] = cost_of_return(shape, None);
        assert!(cost <= 2 * missed);
    }
}

#[test]
fn a_return_beyond_the_window_costs_at_most_a_tenth_of_the_data() {
    for shape in SHAPES {
        let [_, cost, all] = cost_of_return(shape, Some(10_000));
        assert!(cost <= all / 10);
    }
}

#[test]
fn a_transfer_continues_after_its_connections_have_broken() {
    for shape in [Shape::Counters, Shape::Hash] {
        let mut run = Run::start(shape, 100_000, conditions(None));
        run.writers = VICTIM;
        [Fault::Kill, Fault::Replace].into_iter().for_each(|fault| run.fault(fault));
        let (mut sent, mut cuts) = (0, 0);
        while !run.serves() {
            assert!(sent < run.data_bytes * 2, "{shape:?}: {sent} of {} bytes", run.data_bytes);
            sent += run.work(1_500);
            [Fault::Cut, Fault::Heal].into_iter().for_each(|fault| run.fault(fault));
            cuts += 1;
        }
        assert!(cuts >= 4);
        run.finish();
    }
}

#[test]
fn fresh_writes_do_not_wait_for_a_transfer() {
    let mut run = Run::start(Shape::Sessions, 1_000, conditions(SMALL_WINDOW));
    run.fault(Fault::Cut);
    (0..100).for_each(|_| _ = (run.change(20), run.work(100)));
    let earlier = run.data.counts.clone();
    run.fault(Fault::Heal);
    run.work(1_000);
    let lags_ms = [0, 1, 0, 1, 0, 1].map(|from| run.lag_ms(from, VICTIM));
    assert!(!run.data.is_on(&mut run.cluster, VICTIM, &earlier), "the transfer goes on");
    assert!(lags_ms.iter().all(|lag_ms| *lag_ms <= 300), "{lags_ms:?}");
}

#[test]
fn a_backlog_is_skipped_only_if_it_rewrites_the_same_keys() {
    for (items, is_skipped) in [(100, true), (100_000, false)] {
        let mut run = Run::start(Shape::Sessions, 100, conditions(None));
        (run.items, run.writers) = (items, 1);
        run.fault(Fault::Cut);
        let missed: u64 = (0..200).map(|_| (run.change(15), run.work(100)).1).sum();
        let rounds = run.cluster.status(VICTIM).sync_rounds;
        run.fault(Fault::Heal);
        let (before, lag_ms) = (run.bytes(), run.lag_ms(0, VICTIM));
        run.rest(5_000);
        let sent = run.bytes() - before;
        assert_eq!(run.cluster.status(VICTIM).sync_rounds > rounds, is_skipped);
        assert_eq!(
            sent < missed / 3 && lag_ms < 3_000,
            is_skipped,
            "{sent} of {missed}, {lag_ms} ms"
        );
        run.finish();
    }
}

#[test]
fn a_node_knows_how_old_its_data_may_be() {
    for window_bytes in [None, SMALL_WINDOW] {
        let mut run = Run::start(Shape::Sessions, 100, conditions(window_bytes));
        let ages_s =
            |run: &mut Run| [0, VICTIM].map(|it| run.cluster.status(it).data_age_ms / 1_000);
        assert_eq!(ages_s(&mut run), [0, 0], "an idle cluster");
        run.fault(Fault::Cut);
        (run.items, run.writers) = (100_000, 1);
        run.work(40_000);
        assert_eq!(ages_s(&mut run), [0, 40], "only the smaller side counts the other");
        let lag_ms = run.cluster.status(0).peers.iter().map(|peer| peer.lag_ms).max();
        assert!(lag_ms > Some(39_000), "{lag_ms:?}");
        let earlier = run.data.counts.clone();
        run.fault(Fault::Heal);
        assert!(run.until("the data is current", |run| ages_s(run) == [0, 0]) > 2_000);
        assert!(run.data.is_on(&mut run.cluster, VICTIM, &earlier));
    }
}

#[test]
fn data_is_old_while_a_peer_has_more_writes_of_a_node_that_has_failed() {
    for faults in [&[Fault::Kill][..], &[Fault::Kill, Fault::Replace]] {
        let mut run = Run::start(Shape::Sessions, 100, conditions(None));
        run.fault(Fault::Cut);
        (run.items, run.writers) = (100_000, 1);
        (0..300).for_each(|_| _ = (run.change(15), run.work(100)));
        run.rest(2_000);
        faults.iter().for_each(|it| run.cluster.apply(*it, 0).expect("a simulated cluster"));
        let earlier = run.data.counts.clone();
        run.fault(Fault::Heal);
        run.rest(5_000);
        run.until("the data is current", |run| run.cluster.status(VICTIM).data_age_ms < 1_000);
        assert!(run.data.is_on(&mut run.cluster, VICTIM, &earlier), "{faults:?}");
    }
}

#[test]
fn a_transfer_does_not_begin_again_with_another_peer_after_each_short_outage() {
    let mut run = Run::start(Shape::Hash, 100_000, conditions(None));
    [Fault::Kill, Fault::Replace].into_iter().for_each(|fault| run.fault(fault));
    let (before, mut outages) = (run.bytes(), 0);
    while !run.serves() {
        assert!(run.bytes() - before < run.data_bytes * 2, "after {outages} outages");
        for (fault, ms) in [(Fault::Cut, 300), (Fault::Heal, 2_500)] {
            run.cluster.apply(fault, outages % 2).expect("a simulated cluster");
            run.rest(ms);
        }
        outages += 1;
    }
    assert!(outages >= 3);
    run.finish();
}

#[test]
fn a_restart_does_not_make_old_data_current() {
    let mut run = Run::start(Shape::Counters, 100, conditions(None));
    run.fault(Fault::Cut);
    run.work(40_000);
    [Fault::Kill, Fault::Start].into_iter().for_each(|fault| run.fault(fault));
    run.rest(2_000);
    assert_eq!(run.cluster.status(VICTIM).data_age_ms / 1_000, 42);
}

#[test]
fn a_restart_in_the_middle_of_a_return_does_not_take_a_part_for_all() {
    let mut run = Run::start(Shape::Sessions, 1_000, conditions(SMALL_WINDOW));
    run.writers = VICTIM;
    run.fault(Fault::Cut);
    (0..100).for_each(|_| _ = (run.change(20), run.work(100)));
    run.fault(Fault::Heal);
    run.rest(2_000);
    [Fault::Cut, Fault::Kill, Fault::Start].into_iter().for_each(|fault| run.fault(fault));
    run.rest(20_000);
    assert!(!run.serves());
    assert!(run.cluster.status(VICTIM).data_age_ms >= 32_000);
    run.fault(Fault::Heal);
    run.until("the node serves clients", Run::serves);
    run.finish();
}

/// A restart is followed by a round between all nodes.
#[test]
fn a_round_does_not_send_a_bulk_load_again() {
    let [alone, with_round] = [false, true].map(|restarts| {
        let delays_ms = [[120; NODES]; NODES];
        let conditions =
            Conditions { delays_ms, bytes_per_ms: Some(12_500), ..Conditions::default() };
        let mut run = Run::start(Shape::Set, 1_000, conditions);
        if restarts {
            [Fault::Kill, Fault::Start].into_iter().for_each(|fault| run.fault(fault));
            run.writers = 1;
            run.until("a round", |run| run.cluster.status(0).peers.iter().any(|it| it.syncing));
        }
        let before = run.bytes();
        for item in 1_000..101_000 {
            run.data.write(&mut run.cluster, 0, item);
            run.rest(if item % 200 == 0 { 10 } else { 0 });
        }
        run.rest(30_000);
        run.finish();
        run.bytes() - before
    });
    println!("{with_round} bytes, and {alone} without a round");
    assert!(with_round < alone * 3 / 2);
}
