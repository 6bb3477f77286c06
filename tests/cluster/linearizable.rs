//! Linearizable keys stay exact whatever happens to the nodes and to the network between them.

mod backups;
mod changes;
mod clients;
mod limits;
mod prefixes;
mod quotas;
mod refusals;
mod repairs;
mod slots;
mod statistics;
pub mod voters;

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::thread::{scope, sleep};
use std::time::{Duration, Instant};

use crate::clients::{ask, try_ask};
use crate::proxy::Way;
use clients::Recorders;
use voters::Voters;

#[test]
fn increments_on_all_nodes_answer_each_number_once() {
    let voters = Voters::start(3, &[]);
    let mut numbers: Vec<i64> = (0..30)
        .flat_map(|_| (0..3).map(|node| ask::<i64>(&mut voters.connect(node), "INCR exact:orders")))
        .collect();
    numbers.sort_unstable();
    assert!(numbers.into_iter().eq(1..=90));
    for node in 0..3 {
        assert_eq!(ask::<i64>(&mut voters.connect(node), "GET exact:orders"), 90, "node {node}");
    }
}

/// The replies of a pipeline arrive in order, also when it mixes linearizable and other keys.
#[test]
fn pipelines_are_answered_in_order() {
    let voters = Voters::start(3, &[]);
    for node in 0..3 {
        let mut all = redis::pipe();
        for words in [
            &["SET", "exact:p", "5"][..],
            &["INCR", "exact:p"],
            &["INCR", "free"],
            &["GET", "exact:p"],
            &["APPEND", "exact:p", "0"],
            &["MGET", "exact:p", "exact:none"],
        ] {
            let command = all.cmd(words[0]);
            words[1..].iter().for_each(|word| {
                command.arg(word);
            });
        }
        let answers: (String, i64, i64, i64, i64, Vec<Option<i64>>) =
            all.query(&mut voters.connect(node)).expect("answers");
        let (set, incremented, _, got, length, many) = answers;
        assert_eq!((set.as_str(), incremented, got, length), ("OK", 6, 6, 2), "node {node}");
        assert_eq!(many, [Some(60), None], "node {node}");
    }
}

#[test]
fn the_minority_refuses_and_the_majority_counts_on() {
    refuse_in_the_minority();
}

#[test]
#[ignore = "a benchmark, which needs an optimised build and a quiet machine"]
fn benchmark_the_minority_refuses_soon_after_its_timeout() {
    let took = refuse_in_the_minority();
    assert!(took < Duration::from_secs(5), "{took:?}");
}

/// Returns how long the minority takes to refuse.
fn refuse_in_the_minority() -> Duration {
    let voters = Voters::start(3, &["--linearizable-timeout", "1000"]);
    assert_eq!(ask::<i64>(&mut voters.connect(0), "INCR exact:stock"), 1);
    voters.cluster.between(&[0], &[1, 2], Way::Silent);
    let begun = Instant::now();
    let refused =
        try_ask::<i64>(&mut voters.connect(0), "INCR exact:stock").expect_err("a minority");
    let code = refused.code().unwrap_or_default().to_owned();
    assert!(["NOQUORUM", "UNKNOWN"].contains(&code.as_str()), "{refused}");
    let took = begun.elapsed();
    let counted = voters.incr_until_done(1, "exact:stock");
    // A command whose outcome was unknown may have been executed meanwhile.
    assert!((2..=3).contains(&counted), "{counted}");
    voters.cluster.network.open();
    let all = voters.incr_until_done(0, "exact:stock");
    assert!(all > counted, "{all} after {counted}");
    took
}

#[test]
fn five_voters_count_with_two_dead() {
    let mut voters = Voters::start(5, &[]);
    for node in 0..5 {
        assert_eq!(ask::<i64>(&mut voters.connect(node), "INCR exact:five"), node as i64 + 1);
    }
    voters.cluster.kill(1);
    voters.cluster.kill(3);
    let mut last = 5;
    for node in [0, 2, 4].into_iter().cycle().take(30) {
        let next = voters.incr_until_done(node, "exact:five");
        // Each attempt with an UNKNOWN reply may have counted.
        assert!(next > last, "{next} after {last}");
        last = next;
    }
}

/// The token is stored in the register, so every node recognises the retry.
#[test]
fn a_retry_elsewhere_is_answered_as_the_first_time() {
    let mut voters = Voters::start(3, &[]);
    let first: i64 = ask(&mut voters.connect(0), "ONCE order-1 INCRBY exact:sold 5");
    assert_eq!(first, 5);
    assert_eq!(ask::<i64>(&mut voters.connect(1), "INCR exact:sold"), 6);
    voters.cluster.kill(0);
    for node in [1, 2, 1] {
        let again = voters.until_done(node, "ONCE order-1 INCRBY exact:sold 5");
        assert_eq!(again, 5, "node {node}");
    }
    assert_eq!(voters.until_done(2, "GET exact:sold"), 6);
    let other = try_ask::<i64>(&mut voters.connect(1), "ONCE order-1 INCR exact:sold");
    assert!(other.expect_err("another command").to_string().contains("another command"));
    let brief = try_ask::<i64>(&mut voters.connect(1), "ONCE order-2 RETENTION 60 INCR exact:sold");
    assert!(brief.expect_err("an option").to_string().contains("take no RETENTION"));
}

#[test]
fn a_dead_owner_is_replaced() {
    time_to_replace_an_owner();
}

/// Other processes may slow down an attempt, so the best of a few counts.
#[test]
#[ignore = "a benchmark, which needs an optimised build and a quiet machine"]
fn benchmark_a_dead_owner_is_replaced_within_two_seconds() {
    let mut times = (0..5).map(|_| time_to_replace_an_owner());
    assert!(times.any(|time| time < Duration::from_secs(2)), "the output has the times");
}

fn time_to_replace_an_owner() -> Duration {
    let mut voters = Voters::start(3, &[]);
    let owner = voters.owner_of("exact:hot");
    voters.cluster.kill(owner);
    let begun = Instant::now();
    let others = [(owner + 1) % 3, (owner + 2) % 3];
    others.iter().for_each(|node| {
        voters.incr_until_done(*node, "exact:hot");
    });
    println!("replaced after {:?}", begun.elapsed());
    begun.elapsed()
}

/// Reads alone renew the lease of the node that has replaced the proposer, and its lease blocks all
/// other ballots.
#[test]
fn an_owner_that_comes_back_counts_while_others_read() {
    let mut voters = Voters::start(3, &[]);
    let owner = voters.owner_of("exact:read");
    voters.cluster.kill(owner);
    let other = (owner + 1) % 3;
    let before = voters.incr_until_done(other, "exact:read");
    let (mut reader, is_over) = (voters.connect(other), AtomicBool::new(false));
    let counted = scope(|scope| {
        scope.spawn(|| {
            while !is_over.load(Relaxed) {
                let _ = try_ask::<i64>(&mut reader, "GET exact:read");
                sleep(Duration::from_millis(5));
            }
        });
        voters.run(owner);
        let counted = try_ask::<i64>(&mut voters.connect(owner), "INCR exact:read");
        is_over.store(true, Relaxed);
        counted
    });
    assert_eq!(counted, Ok(before + 1));
}

/// The third node reaches both others, so each of them is part of a majority.
#[test]
fn who_does_not_reach_the_owner_counts_through_the_third() {
    let voters = Voters::start(3, &[]);
    let owner = voters.owner_of("exact:cut");
    let other = (owner + 1) % 3;
    voters.cluster.between(&[owner], &[other], Way::Silent);
    let (mut busy, is_over) = (voters.connect(owner), AtomicBool::new(false));
    let (mut numbers, counted) = scope(|scope| {
        let owners = scope.spawn(|| {
            let mut numbers = Vec::new();
            while !is_over.load(Relaxed) {
                numbers.extend(try_ask::<i64>(&mut busy, "INCR exact:cut"));
                sleep(Duration::from_millis(5));
            }
            numbers
        });
        // By then the nodes have noticed the cut.
        sleep(Duration::from_millis(1000));
        let mut client = voters.connect(other);
        let counted: Vec<_> =
            (0..20).map(|_| try_ask::<i64>(&mut client, "INCR exact:cut")).collect();
        is_over.store(true, Relaxed);
        (owners.join().expect("numbers"), counted)
    });
    let counted: Result<Vec<i64>, _> = counted.into_iter().collect();
    numbers.extend(counted.expect("20 numbers"));
    let many = numbers.len();
    numbers.sort_unstable();
    numbers.dedup();
    assert_eq!(numbers.len(), many, "a number was answered twice");
}

#[test]
fn all_survives_that_every_node_is_killed() {
    let mut voters = Voters::start(3, &[]);
    for node in 0..3 {
        ask::<i64>(&mut voters.connect(node), "INCRBY exact:kept 7");
    }
    (0..3).for_each(|node| voters.cluster.kill(node));
    (0..3).for_each(|node| voters.run(node));
    assert_eq!(voters.until_done(1, "GET exact:kept"), 21);
}

/// A voter that lost its disk is no longer the same voter. Its vote must not count, or it could
/// help to forget acknowledged writes.
#[test]
fn a_wiped_voter_does_not_vote() {
    let mut voters = Voters::start(3, &["--linearizable-timeout", "1000"]);
    assert_eq!(ask::<i64>(&mut voters.connect(0), "INCR exact:paid"), 1);
    voters.cluster.kill(2);
    voters.wipe(2);
    voters.run(2);
    assert_eq!(voters.until_done(2, "GET exact:paid"), 1);
    assert_eq!(voters.info(2, "linearizable_is_voter"), "no");
    // The wiped node and one voter are not a majority.
    voters.cluster.kill(1);
    let refused = try_ask::<i64>(&mut voters.connect(2), "INCR exact:paid");
    assert!(refused.is_err(), "{refused:?}");
}

/// The history that many clients record, while nodes are disconnected, killed and stopped, is
/// linearizable.
#[test]
fn histories_under_faults_are_linearizable() {
    let mut voters = Voters::start(3, &["--linearizable-timeout", "1000"]);
    let recorders = Recorders::start(&voters, 6);
    for round in 0..2 {
        for node in [round, (round + 1) % 3] {
            sleep(Duration::from_millis(300));
            let others: Vec<usize> = (0..3).filter(|it| *it != node).collect();
            voters.cluster.between(&[node], &others, Way::Silent);
            sleep(Duration::from_millis(900));
            voters.cluster.network.open();
            sleep(Duration::from_millis(300));
            voters.cluster.kill(node);
            sleep(Duration::from_millis(900));
            voters.run(node);
            recorders.lead_to(node, &voters);
            recorders.record(50);
            voters.pause(others[0], Duration::from_millis(1500));
        }
    }
    let history = recorders.end();
    history.assert_linearizable();
}
