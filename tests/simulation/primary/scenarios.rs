//! Single faults, with the node that has to lead afterwards and the time that this may take.

use super::cluster::Way;
use super::commands::{Command, PREFIX, execute};
use super::requests::Outcome;
use super::run::{Fault, Run};
use super::verdict::delivered;
use headcount_base::{NodeId, key_slot};
use headcount_replication::forwarding::Target;

pub(super) const QUORUM: &str = "primary-quorum yes";
/// Each side of a partition has a primary.
pub(super) const EACH_SIDE: &str = "primary-quorum no";
pub(super) const NO_QUORUM: Outcome = Outcome::Refused(Target::NoQuorum);

pub(super) fn three(directives: &str) -> Run {
    let mut run = Run::start(1, &["main"; 3], directives, 2);
    run.pass(2_000);
    run
}

/// Runs a scenario with and without `primary-quorum` while clients work, and judges their history.
fn in_both_modes(scenario: impl Fn(&mut Run)) {
    for directives in [EACH_SIDE, QUORUM] {
        let mut run = three(directives);
        run.pause_ms = Some(50);
        scenario(&mut run);
        assert_eq!(run.finish(), Ok(()), "{directives}");
    }
}

impl Run {
    /// The primary that all nodes name which are awake.
    #[track_caller]
    fn primary(&self) -> usize {
        let awake = (0..self.world.nodes.len()).filter(|at| self.world.is_awake(*at));
        let named: Vec<_> = awake.map(|at| self.world.primary_at(at)).collect();
        assert!(named.iter().all(|it| *it == named[0]), "{named:?}");
        named[0].expect("a primary")
    }

    fn failovers(&self) -> Vec<u64> {
        (0..3).filter_map(|at| self.world.roster(at)).map(|roster| roster.failovers).collect()
    }

    /// The time that a node takes to draw an id.
    #[track_caller]
    fn pause_ms(&mut self, at: usize) -> u64 {
        let (began_ms, outcome) = (self.world.now_ms, self.call(at, "id", Command::Incr));
        assert!(matches!(outcome, Outcome::Answered(_)), "{outcome:?}");
        self.world.now_ms - began_ms
    }

    pub(super) fn suffer(&mut self, fault: Fault, at: usize, ms: u64) {
        self.apply(fault, at);
        self.pass(ms);
    }
}

#[test]
fn an_outage_below_the_timeout_changes_nothing() {
    in_both_modes(|run| {
        let before = run.failovers();
        for (fault, ms) in
            [(Fault::Isolate(Way::Silent), 3_000), (Fault::Freeze, 3_000), (Fault::Busy, 8_000)]
        {
            for at in [0, 2] {
                run.suffer(fault, at, ms);
                run.recover();
                run.pass(3_000);
            }
        }
        assert_eq!((run.primary(), run.failovers()), (0, before));
        assert!(run.ended.iter().all(|it| it.executed.is_none() || it.answer().is_some()));
    });
}

#[test]
fn requests_take_a_tunnel_around_a_broken_link() {
    for (other, way) in [(1, Way::Silent), (2, Way::Silent), (1, Way::Reset), (2, Way::Reset)] {
        in_both_modes(|run| {
            run.suffer(Fault::Cut(other, way), 0, 12_000);
            assert_eq!(run.primary(), 0);
            assert!(run.pause_ms(other) < 50);
        });
    }
}

#[test]
fn a_kill_is_noticed_at_once_and_a_freeze_after_the_timeout() {
    for directives in [EACH_SIDE, QUORUM] {
        for (fault, expected_ms) in
            [(Fault::Kill, 0..50), (Fault::Isolate(Way::Silent), 4_500..5_200)]
        {
            let mut run = three(directives);
            run.apply(fault, 0);
            // A write that is sent to a silent primary has an unknown outcome. A read is repeated.
            let began_ms = run.world.now_ms;
            assert_eq!(run.call(1, "id", Command::Get), Outcome::Answered(None));
            let pause_ms = run.world.now_ms - began_ms;
            assert!(expected_ms.contains(&pause_ms), "{fault:?} {directives}: {pause_ms} ms");
            let successor = run.world.primary_at(1);
            run.recover();
            run.pass(8_000);
            assert_eq!(Some(run.primary()), successor);
        }
    }
}

#[test]
fn a_minority_refuses_without_executing() {
    for (directives, refusal) in [
        (QUORUM, NO_QUORUM),
        ("primary-quorum no min-replicas-to-write 1", Outcome::Refused(Target::NoReplicas)),
    ] {
        for at in [0, 2] {
            let mut run = three(directives);
            run.suffer(Fault::Isolate(Way::Silent), at, 5_200);
            assert_eq!(run.call(at, "id", Command::Incr), refusal);
            assert_eq!(run.call(1, "id", Command::Incr), Outcome::Answered(Some(1)));
            // As in Redis, `min-replicas-to-write` allows old reads until the links are back.
            run.recover();
            run.pass(2_000);
            assert_eq!(run.finish(), Ok(()));
        }
    }
}

#[test]
fn health_comes_before_priority_and_priority_before_seniority() {
    for fault in [Fault::FillDisk, Fault::SetClock(-3_600_000), Fault::SetClock(3_600_000)] {
        in_both_modes(|run| {
            for (at, priority) in ["0", "20", "10"].into_iter().enumerate() {
                run.world.configure(at, "replica-priority", priority);
            }
            run.pass(2_000);
            assert_eq!(run.primary(), 2);
            run.suffer(fault, 2, 3_000);
            assert_eq!(run.primary(), 1, "{fault:?}");
            run.suffer(Fault::Stop, 1, 1_000);
            assert_eq!(run.primary(), 0, "{fault:?}");
        });
    }
}

#[test]
fn failover_outranks_priority_and_loses_no_reply() {
    in_both_modes(|run| {
        run.world.configure(0, "replica-priority", "1");
        for at in [0, 1, 2, 2] {
            let (old, failovers) = (run.primary(), run.failovers());
            (0..9).for_each(|at| run.send_any(at % 3));
            run.suffer(Fault::Failover, at, 12_000);
            assert_ne!(run.primary(), old);
            assert_eq!(run.failovers(), Vec::from_iter(failovers.iter().map(|count| count + 1)));
        }
        assert!(run.ended.iter().all(|it| it.executed.is_none() || it.answer().is_some()));
    });
}

#[test]
fn a_node_that_starts_apart_with_a_slow_clock_does_not_take_the_role() {
    let mut run = Run::start(1, &["main"; 2], EACH_SIDE, 2);
    for fault in
        [Fault::Kill, Fault::Isolate(Way::Silent), Fault::SetClock(-30_000), Fault::Recover]
    {
        run.suffer(fault, 1, 4_000);
    }
    run.pause_ms(0);
    run.pass(8_000);
    run.pause_ms(1);
    run.recover();
    run.pass(5_000);
    assert_eq!(run.primary(), 0);
}

#[test]
fn unanswered_writes_of_a_deposed_primary_replace_nothing() {
    for (later, expected) in [(Command::Set(3), Some(3)), (Command::Del, None)] {
        let mut run = three(QUORUM);
        run.call(0, "session", Command::Set(1));
        run.apply(Fault::SetClock(400), 0);
        run.apply(Fault::Isolate(Way::Reset), 0);
        run.send(0, "session", Command::Set(2));
        assert_eq!(run.call(1, "session", later), Outcome::Answered(Some(1)));
        run.recover();
        run.pass(3_000);
        assert_eq!(run.call(0, "session", Command::Get), Outcome::Answered(expected));
    }
}

#[test]
fn voters_change_only_with_a_majority_or_by_force() {
    let mut run = three(QUORUM);
    run.suffer(Fault::Isolate(Way::Reset), 0, 1_000);
    for fault in [Fault::Join, Fault::Join, Fault::Kill, Fault::Recover] {
        run.suffer(fault, 0, 7_000);
    }
    assert_eq!(run.call(3, "id", Command::Incr), NO_QUORUM, "three of five members are no quorum");
    run.recover();
    run.pass(8_000);
    let voters = |run: &Run| run.world.roster(0).expect("a node").voters.clone();
    assert_eq!(voters(&run), [1, 2, 3, 4, 5].map(NodeId::new));
    for lost in [4, 3] {
        run.suffer(Fault::Kill, lost, 500);
        run.suffer(Fault::Forget(lost), 0, 500);
    }
    assert_eq!(voters(&run), [1, 2, 3].map(NodeId::new));
    [1, 2].into_iter().for_each(|lost| run.suffer(Fault::Kill, lost, 500));
    [1, 2].into_iter().for_each(|lost| run.suffer(Fault::Forget(lost), 0, 500));
    assert_eq!(run.call(0, "id", Command::Incr), NO_QUORUM);
    run.suffer(Fault::TakeOver, 0, 100);
    assert_eq!(run.call(0, "id", Command::Incr), Outcome::Answered(Some(1)));
}

#[test]
fn a_voter_that_starts_with_a_wrong_clock_leaves_the_stamps_alone() {
    let mut run = three(QUORUM);
    for fault in [Fault::Kill, Fault::SetClock(3_600_000), Fault::Recover] {
        run.suffer(fault, 2, 1_000);
    }
    run.suffer(Fault::Kill, 0, 1_000);
    run.pause_ms(1);
    let now_ms = run.world.now(1).system_ms;
    let stamp = run.world.process(1).keyspace.last_stamp();
    assert!(stamp.time() < now_ms + 15_000);
}

#[test]
fn nodes_that_replace_lost_ones_take_their_votes() {
    let mut run = three(QUORUM);
    for (lost, id) in [(2, 1), (1, 2)] {
        run.suffer(Fault::Kill, lost, 500);
        run.suffer(Fault::Join, 0, 7_000);
        assert_eq!(run.call(0, "id", Command::Incr), Outcome::Answered(Some(id)));
    }
    assert_eq!(run.world.roster(0).expect("a node").voters, [1, 4, 5].map(NodeId::new));
}

#[test]
fn all_nodes_know_that_voters_are_missing_although_most_members_are_there() {
    let mut run = three(QUORUM);
    [1, 2].into_iter().for_each(|lost| run.apply(Fault::Kill, lost));
    (0..2).for_each(|_| run.suffer(Fault::Join, 0, 7_000));
    assert!([0, 3, 4].iter().all(|at| run.world.roster(*at).is_some_and(|it| it.lacks_quorum)));
}

#[test]
fn elements_for_a_follower_that_is_cut_off_return_to_their_list() {
    for (directives, outage_ms) in
        [(EACH_SIDE, 3_000), (EACH_SIDE, 10_000), (QUORUM, 3_000), (QUORUM, 10_000)]
    {
        let mut run = three(directives);
        (0..3).for_each(|_| run.send(2, "queue", Command::BlockingPop));
        run.pass(500);
        run.apply(Fault::Isolate(Way::Silent), 2);
        (0..5).for_each(|job| _ = run.call(0, "queue", Command::Push(job)));
        run.pass(outage_ms);
        run.recover();
        run.pass(3_000);
        assert_eq!((run.finish(), delivered(&run.ended)), (Ok(()), Vec::from_iter(0..5)));
    }
}

#[test]
fn commands_are_refused_while_most_disks_cannot_confirm_them() {
    let mut run = three("primary-quorum yes appendfsync always");
    [1, 2].into_iter().for_each(|at| run.apply(Fault::FillDisk, at));
    assert_eq!(run.call(0, "id", Command::Incr), Outcome::Closed);
    for at in [0, 1, 2, 0] {
        assert_eq!(run.call(at, "id", Command::Get), NO_QUORUM);
        run.pass(9_000);
        assert!(run.world.roster(at).is_some_and(|it| it.lacks_quorum));
    }
    assert_eq!(run.finish(), Ok(()));
}

#[test]
fn a_group_that_has_shrunk_without_the_directive_gets_new_voters() {
    let mut run = Run::start(1, &["main"; 5], QUORUM, 2);
    let set = |run: &mut Run, value| {
        run.pass(2_000);
        (0..5).for_each(|at| run.world.configure(at, "primary-quorum", value));
        run.pass(2_000);
    };
    set(&mut run, "no");
    for lost in 2..5 {
        run.suffer(Fault::Kill, lost, 500);
        run.suffer(Fault::Forget(lost), 0, 500);
    }
    set(&mut run, "yes");
    assert_eq!(run.call(1, "id", Command::Incr), Outcome::Answered(Some(1)));
    assert_eq!(run.world.roster(0).expect("a node").voters, [1, 2].map(NodeId::new));
}

/// The steps of a large flush delete keys without being routed.
#[test]
fn a_deletion_on_a_node_that_is_cut_off_spares_what_the_primary_has_written() {
    for at in [0, 2] {
        let mut run = three(QUORUM);
        run.call(0, "session", Command::Set(1));
        run.suffer(Fault::Isolate(Way::Reset), at, 500);
        assert_eq!(run.call(1, "session", Command::Set(2)), Outcome::Answered(Some(1)));
        run.pass(5_000);
        let now_ms = run.world.now(at).wall_ms;
        let keyspace = &run.world.process(at).keyspace;
        assert_eq!(
            execute(keyspace, &format!("{PREFIX}session"), Command::Del, now_ms.get()),
            Ok(Some(1))
        );
        run.recover();
        run.pass(3_000);
        assert_eq!(run.call(1, "session", Command::Get), Outcome::Answered(Some(2)));
    }
}

#[test]
fn a_lock_that_two_deposed_primaries_have_taken_is_granted_to_nobody() {
    let mut run = three(QUORUM);
    run.world.configure(2, "replica-priority", "200");
    for at in [0, 1] {
        run.apply(Fault::Isolate(Way::Silent), at);
        assert_eq!(run.call(at, "lock", Command::Lock(at as u64)), Outcome::Closed);
        run.pass(3_000);
    }
    for holder in [0, 1] {
        run.world.set_way(holder, 2, Way::Open);
        run.pass(8_000);
        assert_eq!(run.call(2, "lock", Command::Lock(2)), Outcome::Answered(None));
        assert_eq!(run.call(2, "lock", Command::Get), Outcome::Answered(Some(holder as u64)));
    }
    assert_eq!(run.finish(), Ok(()));
}

#[test]
fn keys_that_move_have_one_primary_and_stay_available_whenever_a_node_fails() {
    let faults = [Fault::Kill, Fault::Isolate(Way::Reset), Fault::Cut(3, Way::Reset)];
    for (seed, delay_ms) in (0..).zip([0, 15, 40, 150, 400].repeat(6)) {
        let mut run = Run::start(seed, &["main", "main", "main", "b", "b", "b"], QUORUM, 10);
        run.pause_ms = Some(20);
        run.apply(Fault::Move, 3);
        while !run.world.is_handing_over(0) {
            run.pass(1);
        }
        run.pass(delay_ms);
        let failed = [0, run.world.primary_at(3).expect("a primary")][seed as usize % 2];
        run.suffer(faults[seed as usize % 3], failed, 3_000);
        assert!((0..6).all(|at| at == failed || run.pause_ms(at) < 300), "seed {seed}");
        assert_eq!(run.finish(), Ok(()), "seed {seed}");
    }
}

#[test]
fn a_second_primary_hands_out_no_job_that_arrives_from_the_first() {
    let mut run = three(EACH_SIDE);
    run.world.nodes[2].cannot_dial = true;
    run.suffer(Fault::Isolate(Way::Silent), 2, 6_000);
    assert_eq!(run.world.primary_at(2), Some(2));
    run.recover();
    run.pass(3_000);
    run.send(2, "queue", Command::BlockingPop);
    run.call(0, "queue", Command::Push(1));
    run.pass(1_000);
    run.call(0, "queue", Command::Pop);
    assert_eq!(delivered(&run.ended), [1]);
}

#[test]
fn replies_do_not_wait_for_keys_that_are_still_being_copied() {
    let mut run =
        Run::start(1, &["main", "main", "main", "b"], "primary-quorum yes primary-prefix x", 1);
    let give = |run: &mut Run, group| {
        let slots = [key_slot(b"x")].into_iter().collect();
        let assigned = run
            .world
            .operate(0, |engine, keyspace, now| engine.assign_slots(keyspace, &slots, group, now));
        assert_eq!(assigned.expect("a node"), Ok(1));
        run.pass(8_000);
    };
    give(&mut run, "b");
    [1, 2].into_iter().for_each(|follower| run.apply(Fault::Cut(follower, Way::Reset), 3));
    give(&mut run, "main");
    let usual_ms = run.pause_ms(0);
    let now_ms = run.world.now(3).wall_ms;
    let keyspace = &run.world.process(3).keyspace;
    assert_eq!(execute(keyspace, "x", Command::Push(1), now_ms.get()), Ok(Some(1)));
    assert!((0..20).all(|_| run.pause_ms(0) <= usual_ms + 1));
}

#[test]
fn a_primary_that_has_to_hand_over_at_once_loses_no_reply() {
    for (seed, fault) in (0..60).zip([Fault::Stop, Fault::Failover].repeat(30)) {
        let mut run = Run::start(seed, &["main"; 3], "primary-quorum yes appendfsync always", 20);
        run.pass(2_000);
        (1..3).for_each(|at| run.world.nodes[at].lags_as_primary = true);
        run.apply(Fault::Failover, 0);
        let serves = |run: &Run, at: usize| {
            let node = run.world.process(at);
            node.engine.leadership.primary_role().is_held()
        };
        let successor = loop {
            run.pass(1);
            if let Some(at) = (1..3).find(|at| serves(&run, *at)) {
                break at;
            }
        };
        run.send(successor, "id", Command::Incr);
        run.apply(fault, successor);
        (1..3).for_each(|at| run.world.nodes[at].lags_as_primary = false);
        run.pass(2_000);
        let last = run.ended.last().expect("a request");
        assert!(last.answer().is_some(), "seed {seed}: {last:?}");
    }
}

/// The third node is killed, or its vote for the successor is late.
#[test]
fn a_voter_that_stops_while_the_majority_needs_it_leaves_no_command_unanswered() {
    let cases = [(Fault::Kill, 1), (Fault::Isolate(Way::Silent), 0)];
    for (seed, (fault, stopped)) in (0..40).zip(cases.repeat(20)) {
        let mut run = Run::start(seed, &["main"; 3], "primary-quorum yes appendfsync always", 5);
        run.world.configure(2, "replica-priority", "0");
        run.pass(2_000);
        run.suffer(fault, 2, 100);
        run.apply(Fault::Stop, stopped);
        for _ in 0..300 {
            run.send(1 - stopped, "id", Command::Incr);
            run.pass(1);
        }
        assert!(run.world.nodes[stopped].process.is_none(), "seed {seed}: the node stays");
        run.recover();
        run.pass(8_000);
        let unanswered = run.ended.iter().find(|it| it.executed.is_some() && it.answer().is_none());
        assert!(unanswered.is_none(), "seed {seed}: {unanswered:?}");
    }
}

/// The delays of the links decide whether the successor has the vote of the node with the full disk
/// first. That node cannot confirm a probe which has to be stored.
#[test]
fn a_full_disk_does_not_hold_up_the_successor_whichever_vote_arrives_first() {
    for seed in 0..24 {
        let mut run = Run::start(seed, &["main"; 3], QUORUM, 20);
        run.pass(2_000);
        run.suffer(Fault::FillDisk, run.primary(), 2_000);
        let pause_ms = run.pause_ms(2);
        assert!(pause_ms < 500, "seed {seed}: {pause_ms} ms");
    }
}

#[test]
fn a_disk_that_fills_during_a_hand_over_costs_one_timeout_at_most() {
    for seed in 0..60 {
        let mut run = Run::start(seed, &["main"; 3], QUORUM, 20);
        run.pass(2_000);
        run.suffer(Fault::Failover, 1, 2 * seed);
        run.suffer(Fault::FillDisk, 0, 7_000);
        let pause_ms = run.pause_ms(2);
        assert!(pause_ms < 500, "seed {seed}: {pause_ms} ms");
    }
}
