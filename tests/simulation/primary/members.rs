//! Nodes that join a group with a quorum, or come back to it after their removal.

use super::cluster::Way;
use super::commands::Command;
use super::requests::Outcome;
use super::run::Fault;
use super::scenarios::{NO_QUORUM, QUORUM, three};

#[test]
fn a_node_that_has_started_alone_makes_no_majority_of_a_minority() {
    for (from, to) in [(3, 2), (2, 3)] {
        let mut run = three(QUORUM);
        let new = run.world.add("main");
        run.world.nodes[new].seeds.clear();
        run.world.start(new);
        for (near, far) in [(0, 2), (1, 2), (0, new), (1, new)] {
            run.world.set_way(near, far, Way::Silent);
        }
        run.pass(8_000);
        assert_eq!(run.call(new, "id", Command::Get), Outcome::Answered(None));
        assert!(run.world.meet(from, to));
        run.pass(15_000);
        assert_eq!(run.call(0, "lock", Command::Lock(1)), Outcome::Answered(Some(1)));
        for at in [2, new] {
            assert_eq!(run.call(at, "lock", Command::Lock(2)), NO_QUORUM, "{from}, {at}");
        }
        assert_eq!(run.finish(), Ok(()));
    }
}

#[test]
fn a_removed_voter_forms_no_majority_with_a_node_that_lags() {
    let mut run = three(QUORUM);
    run.suffer(Fault::Cut(2, Way::Reset), 0, 100);
    assert_eq!(run.call(0, "id", Command::Incr), Outcome::Answered(Some(1)));
    for (fault, at) in
        [(Fault::Forget(1), 0), (Fault::Kill, 0), (Fault::Kill, 1), (Fault::Recover, 1)]
    {
        run.suffer(fault, at, 1_500);
        assert_ne!(run.call(2, "id", Command::Get), Outcome::Answered(None), "{fault:?}");
    }
    assert_eq!(run.finish(), Ok(()));
}

#[test]
fn a_node_that_a_minority_has_removed_keeps_the_writes_of_the_majority() {
    assert_eq!(super::Profile::Members.run(8_213_023), Ok(()));
    for (delay_ms, (first, second)) in (0..200).step_by(10).zip([(1, 2), (2, 1)].repeat(10)) {
        let mut run = three(QUORUM);
        run.suffer(Fault::Isolate(Way::Silent), 0, 7_000);
        assert_eq!(run.call(1, "id", Command::Incr), Outcome::Answered(Some(1)));
        run.apply(Fault::Forget(first), 0);
        run.suffer(Fault::Forget(second), first, delay_ms);
        assert_eq!(run.finish(), Ok(()), "{delay_ms}");
    }
}

#[test]
fn a_removed_primary_undoes_no_logout() {
    for (restarts, is_linked) in [(false, true), (true, true), (false, false)] {
        let mut run = three("primary-quorum yes appendfsync always");
        run.call(0, "session", Command::Set(1));
        run.apply(Fault::Isolate(Way::Silent), 0);
        assert_eq!(run.call(0, "session", Command::Set(2)), Outcome::Closed);
        if restarts {
            run.apply(Fault::Kill, 0);
        }
        run.pass(3_000);
        assert_eq!(run.call(1, "session", Command::Del), Outcome::Answered(Some(1)));
        run.suffer(Fault::Forget(0), 1, 30_000);
        let primary = run.world.primary_at(1).expect("a primary");
        run.recover();
        run.world.set_way(0, primary, if is_linked { Way::Open } else { Way::Silent });
        run.pass(10_000);
        let session = run.call(primary, "session", Command::Get);
        assert_eq!(session, Outcome::Answered(None), "{restarts}, {is_linked}");
    }
    assert_eq!(super::Profile::Members.run(8_222_573), Ok(()));
}

#[test]
fn a_minority_that_has_removed_its_majority_and_was_removed_by_it_can_be_given_up() {
    let mut run = three(QUORUM);
    run.suffer(Fault::Isolate(Way::Silent), 0, 7_000);
    assert_eq!(run.call(1, "id", Command::Incr), Outcome::Answered(Some(1)));
    for (other, at) in [(1, 0), (2, 0), (0, 1)] {
        run.suffer(Fault::Forget(other), at, 1_000);
    }
    run.recover();
    run.pass(15_000);
    assert_eq!(run.call(0, "id", Command::Incr), NO_QUORUM);
    assert_eq!(run.finish(), Ok(()));
    assert_eq!(run.call(0, "id", Command::Incr), Outcome::Answered(Some(2)));
    for seed in [8_251_883, 9_500_111] {
        assert_eq!(super::Profile::Members.run(seed), Ok(()));
    }
}
