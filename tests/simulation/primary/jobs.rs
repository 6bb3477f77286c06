//! Workers that wait in BLPOP get each job once, whenever the primary fails.

use super::cluster::Way;
use super::commands::Command;
use super::requests::Stage;
use super::run::{Fault, Run};
use super::schedules::Profile;
use super::verdict::delivered;
use headcount_store::{KeyRef, Mode, TOKENS};

const JOBS: u64 = 9;

/// Where the workers are, and what happens around their pops.
#[derive(Clone, Copy, Debug)]
pub struct Case {
    pub fault: Fault,
    /// The machine of the workers. The primary is the first one.
    pub workers_at: usize,
    /// The time between their requests and the fault.
    pub delay_ms: u64,
    /// The command by which other clients take jobs from the successor meanwhile, if any do.
    pub meanwhile: Option<Command>,
    /// The `replica-priority` of the first primary, which takes the role back if that is low.
    pub priority: &'static str,
}

impl Case {
    pub fn play(self) -> Result<(), String> {
        let mut run = Run::start(self.delay_ms, &["main"; 3], "primary-quorum yes", 2);
        run.world.configure(0, "replica-priority", self.priority);
        run.pass(2_000);
        (0..JOBS).for_each(|job| _ = run.call(0, "queue", Command::Push(job)));
        (0..3).for_each(|_| run.send(self.workers_at, "queue", Command::BlockingPop));
        run.pass(self.delay_ms);
        run.apply(self.fault, 0);
        run.pass(7_000);
        self.meanwhile.iter().for_each(|pop| (0..2).for_each(|_| _ = run.call(1, "queue", *pop)));
        run.recover();
        run.pass(4_000);
        run.finish()?;
        let jobs = delivered(&run.ended);
        jobs.iter().copied().eq(0..JOBS).then_some(()).ok_or(format!("{jobs:?} were delivered"))
    }
}

fn check(fault: Fault, workers: &[usize]) {
    let others = [None, Some(Command::Pop), Some(Command::BlockingPop)];
    for (workers_at, delay_ms) in workers.iter().flat_map(|at| (0..9).map(|ms| (*at, ms))) {
        for (meanwhile, priority) in others.iter().flat_map(|it| [(*it, "1"), (*it, "100")]) {
            let case = Case { fault, workers_at, delay_ms, meanwhile, priority };
            assert_eq!(case.play(), Ok(()), "{case:?}");
        }
    }
}

/// Nobody can tell whether the clients of the killed node itself have got their replies.
#[test]
fn workers_on_other_nodes_lose_no_job_when_the_primary_is_killed() {
    check(Fault::Kill, &[1, 2]);
}

#[test]
fn no_worker_loses_a_job_when_the_primary_is_cut_off_or_frozen() {
    check(Fault::Isolate(Way::Silent), &[0, 2]);
    check(Fault::Isolate(Way::Reset), &[0, 1]);
    check(Fault::Freeze, &[0, 2]);
}

#[test]
fn a_job_that_two_primaries_have_popped_without_a_reply_returns_once() {
    for first_back in [0, 1] {
        let mut run = Run::start(1, &["main"; 5], "primary-quorum yes", 2);
        run.pass(2_000);
        (0..JOBS).for_each(|job| _ = run.call(0, "queue", Command::Push(job)));
        let mut deposed = Vec::new();
        for _ in 0..2 {
            let follower = (0..5).find(|at| !deposed.contains(at)).expect("a node");
            let primary = run.world.primary_at(follower).expect("a primary");
            run.apply(Fault::Isolate(Way::Silent), primary);
            run.send(primary, "queue", Command::BlockingPop);
            run.pass(7_000);
            deposed.push(primary);
        }
        run.apply(Fault::Isolate(Way::Open), deposed[first_back]);
        run.apply(Fault::Cut(deposed[1 - first_back], Way::Silent), deposed[first_back]);
        run.pass(4_000);
        run.recover();
        run.pass(4_000);
        assert_eq!((run.finish(), delivered(&run.ended)), (Ok(()), Vec::from_iter(0..JOBS)));
    }
}

/// The worker's node misses the reply. The fault then hits each step of the job's return.
#[test]
fn a_job_returns_once_although_its_primary_fails_while_it_returns_it() {
    let faults =
        [Fault::Kill, Fault::Stop, Fault::Freeze, Fault::Failover, Fault::Isolate(Way::Silent)];
    for (fault, delay_ms) in faults.iter().flat_map(|it| (0..10).map(|ms| (*it, ms))) {
        let mut run = Run::start(delay_ms, &["main"; 3], "primary-quorum yes", 2);
        run.pass(2_000);
        run.send(2, "queue", Command::BlockingPop);
        run.pass(100);
        run.apply(Fault::Isolate(Way::Silent), 2);
        (0..JOBS).for_each(|job| _ = run.call(0, "queue", Command::Push(job)));
        run.apply(Fault::Isolate(Way::Reset), 2);
        run.pass(100);
        run.recover();
        let is_returning =
            |run: &Run| run.open.iter().any(|it| matches!(it.stage, Stage::Reclaimed(..)));
        let end_ms = run.world.now_ms + 10_000;
        while !is_returning(&run) {
            assert!(run.world.now_ms < end_ms, "no reply was missed");
            run.pass(1);
        }
        run.pass(delay_ms);
        run.apply(fault, 0);
        run.pass(7_000);
        run.recover();
        run.pass(4_000);
        let result = (run.finish(), delivered(&run.ended));
        assert_eq!(result, (Ok(()), Vec::from_iter(0..JOBS)), "{fault:?} after {delay_ms} ms");
    }
}

#[test]
fn a_primary_marks_removals_only_while_it_lacks_a_member() {
    let mut run = Run::start(1, &["main"; 3], "primary-quorum yes", 2);
    run.pass(2_000);
    (0..JOBS).for_each(|job| _ = run.call(0, "queue", Command::Push(job)));
    let marks_after_pop = |run: &mut Run| {
        run.pass(3_000);
        run.call(1, "queue", Command::Pop);
        run.pass(100);
        let now_ms = run.world.now(1).wall_ms;
        let keyspace = &run.world.process(1).keyspace;
        let key = KeyRef::new(TOKENS, b"\0tokens of users\0\0tokens of users\0pop marks");
        let keys = keyspace.open(key, Mode::Exclusive, now_ms.get());
        keys.set(key).expect("a set").map_or(0, |marks| marks.len())
    };
    run.apply(Fault::Kill, 0);
    assert_eq!(marks_after_pop(&mut run), 1);
    run.recover();
    assert_eq!(marks_after_pop(&mut run), 1);
}

#[test]
fn a_job_that_a_removed_primary_has_popped_is_delivered_once() {
    assert_eq!(Profile::Members.run(8_108_778), Ok(()));
}
