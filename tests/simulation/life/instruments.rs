//! Tests the measurement itself: it is repeatable, and it reports what a server does wrong.

use super::ceilings::Row;
use super::clock::Clock;
use super::commands::execute;
use super::simulate;
use crate::simulator::runner::fix_hash_seed;
use headcount_store::{KeyRef, Mode};
use headcount_testkit::engines::{Node, WINDOW_BYTES, at};
use headcount_testkit::life::{
    self, Answer, Cluster, Command, Fault, Measure, PhaseReport, Size, Usage, WORKLOADS, Wrong,
};
use std::io;

const SMALL: Size =
    Size { requests_per_s: 5, burst: 1, members_per_request: 2, duration_percent: 10 };

/// Turns a command into the one that a defective server runs instead.
type Defect = fn(Command<'_>) -> Command<'_>;

/// One store that answers for all nodes, and that no fault affects.
struct SingleServer {
    node: Node,
    now_ms: u64,
    defect: Defect,
    /// The memory that the server reports at each time.
    memory_bytes: fn(u64) -> u64,
}

impl Cluster for SingleServer {
    fn now_ms(&self) -> u64 {
        self.now_ms
    }

    fn wait_until(&mut self, at_ms: u64) -> io::Result<()> {
        self.now_ms = self.now_ms.max(at_ms);
        Ok(())
    }

    fn primary(&self) -> Option<usize> {
        Some(0)
    }

    fn call(&mut self, _: usize, commands: &[(&str, Command<'_>)]) -> io::Result<Answer> {
        let replies = commands.iter().map(|(name, command)| {
            let key = KeyRef::new(0, name.as_bytes());
            let mut keys =
                self.node.keyspace.open(key, Mode::Exclusive, at(self.now_ms).wall_ms.get());
            execute(&mut keys, key, (self.defect)(*command), 1_000).expect("the right type")
        });
        Ok(Answer::Replies(replies.collect()))
    }

    fn apply(&mut self, _: Fault, _: usize) -> io::Result<()> {
        Ok(())
    }

    fn usage(&mut self) -> io::Result<Usage> {
        Ok(Usage { allocated_bytes: (self.memory_bytes)(self.now_ms), ..Usage::default() })
    }
}

fn run_alone(workload: usize, defect: Defect, memory_bytes: fn(u64) -> u64) -> Vec<PhaseReport> {
    fix_hash_seed();
    let node = Node::new(1, 1, WINDOW_BYTES);
    let mut server = SingleServer { node, now_ms: 0, defect, memory_bytes };
    life::run(&mut server, &WORKLOADS[workload], SMALL).expect("the server answers")
}

/// Returns the names of the workloads that report a kind of wrong result.
fn reporting(wrong: Wrong, defect: Defect) -> Vec<&'static str> {
    let reports = |workload: &usize| {
        run_alone(*workload, defect, |_| 0).iter().any(|it| it.wrong.contains_key(&wrong))
    };
    (0..WORKLOADS.len()).filter(reports).map(|workload| WORKLOADS[workload].name).collect()
}

fn with_ttl(mut command: Command<'_>, other_s: u64) -> Command<'_> {
    if let Command::Expire { ttl_s } | Command::GetEx { ttl_s } | Command::Heartbeat { ttl_s, .. } =
        &mut command
    {
        *ttl_s = other_s;
    }
    command
}

#[test]
fn a_single_server_gives_no_wrong_result() {
    for report in (0..WORKLOADS.len()).flat_map(|workload| run_alone(workload, |it| it, |_| 0)) {
        assert!(report.wrong.is_empty(), "{}: {:?}", report.phase, report.wrong);
    }
}

#[test]
fn the_workloads_notice_a_defective_server() {
    let late: Defect = |it| with_ttl(it, 1_000);
    let early: Defect = |it| with_ttl(it, 1);
    let never: Defect = |it| match it {
        Command::Expire { .. } => Command::Ttl,
        _ => with_ttl(it, 1_000),
    };
    let undeleted: Defect = |it| if matches!(it, Command::Del) { Command::Ttl } else { it };
    assert_eq!(reporting(Wrong::Endless, never), WORKLOADS.map(|workload| workload.name));
    assert_eq!(reporting(Wrong::Sum, late), ["limiter-reused"]);
    assert_eq!(reporting(Wrong::Sum, early), ["daily-counters"]);
    assert_eq!(reporting(Wrong::Lost, early), ["sessions", "large-set", "small-sets"]);
    assert_eq!(reporting(Wrong::Back, undeleted), ["sessions"]);
}

#[test]
fn a_leak_is_growth_and_a_step_is_not() {
    let grows = |memory_bytes| {
        let reports = run_alone(0, |it| it, memory_bytes);
        reports.iter().any(|report| report.statistic(Measure::AllocatedBytes).grows)
    };
    assert!(grows(|now_ms| 1_000_000 + 100 * now_ms));
    assert!(!grows(|now_ms| 1_000_000 * (1 + now_ms / 11_000)));
}

#[test]
fn runs_at_the_same_time_measure_the_same() {
    let (clock, workload) = (Clock::MINUTES, &WORKLOADS[2]);
    let measure = || -> Vec<Row> {
        simulate(workload, clock, SMALL).iter().map(|it| Row::of(clock, workload, it)).collect()
    };
    std::thread::scope(|scope| {
        let other = scope.spawn(measure);
        assert_eq!(measure(), other.join().expect("the other run ends"));
    });
}
