//! Replays the transcripts on the topologies with several nodes.
//!
//! `HEADCOUNT_TRANSCRIPTS_SEED` decides which node gets a step, before which step the far node
//! fails, and which files run. `HEADCOUNT_TRANSCRIPTS_ALL=1` runs all files on every topology.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use headcount_client::Reply;
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, IteratorRandom};
use rand::{RngExt, SeedableRng};

use super::connections::{Connections, TAG};
use super::plan::{PlannedStep, plan};
use super::{file, matching, transcripts, wait_until_alone};
use crate::differential::from_env;
use crate::lanes::in_lanes;
use crate::support::show;
use crate::topology::exceptions::{self, Treatment};
use crate::topology::faults::{Effect, Fault};
use crate::topology::keys::name;
use crate::topology::moves::{ALL_SLOTS, Mover, Moving};
use crate::topology::{Cluster, FAR, NEAR, Topology, ask};

/// Number of clusters that share the files. They mostly wait for each other's nodes.
const LANES: usize = 2;
/// Parts of words that start a clock, or leave a state that a restart of the far node ends. No
/// fault follows them, as the later replies would depend on how long it takes.
const BEFORE_NO_FAULT: &[&str] =
    &["EX", "PX", "LIMIT", "THROTTLE", "RESTORE", "XREADGROUP", "XCLAIM", "CONFIG", "DEBUG"];
/// Parts of the names of counts. A read on another node may lack a count for a moment.
const COUNTS: &[&str] = &["INCR", "DECR", "SADD", "PFADD", "SETBIT", "EXPIRE", "GETEX", "LIMIT"];

#[test]
fn on_three_nodes() {
    replay_all(Topology::ThreeNodes, 1.0 / 3.0);
}

#[test]
fn through_another_group() {
    replay_all(Topology::TwoGroups, 1.0);
}

#[test]
fn while_slots_move() {
    replay_all(Topology::MovingSlots, 1.0 / 3.0);
}

#[test]
fn while_the_far_node_fails() {
    replay_all(Topology::FailingNode, 1.0 / 20.0);
}

#[test]
fn behind_one_address() {
    replay_all(Topology::OneAddress, 1.0);
}

#[test]
fn with_the_default_settings() {
    replay_all(Topology::Default, 1.0);
}

#[test]
fn behind_one_address_with_groups() {
    replay_all(Topology::OneAddressWithGroups, 1.0 / 5.0);
}

/// Checks that no exception names a transcript or command that is gone.
#[test]
fn every_exception_applies_to_a_step() {
    let files = files();
    for topology in
        [Topology::ThreeNodes, Topology::MovingSlots, Topology::OneAddress, Topology::Default]
    {
        let mut unused: BTreeSet<&str> = exceptions::of(topology)
            .filter(|exception| !exception.is_for_random_commands())
            .map(|exception| exception.subject)
            .collect();
        for (path, text) in &files {
            for step in plan(topology, path, &file::parse(text)).iter().flatten() {
                step.exceptions.iter().for_each(|exception| _ = unused.remove(exception.subject));
            }
        }
        assert!(unused.is_empty(), "exceptions.txt no longer needs {unused:?}");
    }
}

/// Returns the path and the text of each transcript.
fn files() -> Vec<(String, String)> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/transcripts");
    let read = |path: &Path| {
        let name = path.strip_prefix(&root).expect("below").display().to_string();
        (name, fs::read_to_string(path).expect("a transcript"))
    };
    transcripts(&root).iter().map(|path| read(path)).collect()
}

/// Replays a `share` of the files, unless the environment asks for others.
fn replay_all(topology: Topology, share: f64) {
    let seed = from_env("HEADCOUNT_TRANSCRIPTS_SEED").unwrap_or(0);
    let wanted = std::env::var("TRANSCRIPT").ok();
    let runs_all = share == 1.0 || from_env("HEADCOUNT_TRANSCRIPTS_ALL").is_some();
    let (files, next) = (files(), AtomicUsize::new(0));
    let run_lane = || {
        let (mut lane, mut report) = (Lane::start(topology), Report::default());
        while let Some((path, text)) = files.get(next.fetch_add(1, Relaxed)) {
            // A file gets the same choices whichever others run.
            let mix = |seed: u64, byte: u8| seed.wrapping_mul(31).wrapping_add(byte.into());
            let mut rng = StdRng::seed_from_u64(path.bytes().fold(seed, mix));
            let is_chosen = rng.random_bool(share) || runs_all;
            if wanted.as_ref().map_or(is_chosen, |wanted| path.contains(wanted)) {
                lane.replay(path, text, rng, &mut report);
            }
        }
        lane.place(Slots::Far);
        report
    };
    let reports = in_lanes(LANES, run_lane);
    let sum = |count: fn(&Report) -> usize| reports.iter().map(count).sum::<usize>();
    let (steps, spread, faults) = (sum(|it| it.steps), sum(|it| it.spread), sum(|it| it.faults));
    println!("{topology:?}: {steps} commands, {spread} not kept to one node, {faults} faults");
    let mut failures: Vec<String> = reports.iter().flat_map(|it| it.failures.clone()).collect();
    if runs_all
        && wanted.is_none()
        && matches!(topology, Topology::ThreeNodes | Topology::TwoGroups)
    {
        let unneeded = exceptions::of(topology)
            .filter(|it| it.treatment == Treatment::Unchecked && !it.is_for_random_commands())
            .filter(|it| !reports.iter().any(|report| report.needed.contains(it.subject)));
        failures
            .extend(unneeded.map(|it| format!("exceptions.txt no longer needs {}", it.subject)));
    }
    let (count, failures) = (failures.len(), failures.join("\n\n"));
    assert!(count == 0, "{count} differ, HEADCOUNT_TRANSCRIPTS_SEED={seed}:\n\n{failures}");
}

#[derive(Default)]
struct Report {
    steps: usize,
    /// Number of steps that no exception has kept to the client's node.
    spread: usize,
    faults: usize,
    failures: Vec<String>,
    /// The subjects of the exceptions without which a step would have failed.
    needed: BTreeSet<&'static str>,
}

/// Where the slots of two groups are.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Slots {
    Near,
    Far,
    Moving,
}

struct Lane {
    /// The moves have to stop before the nodes do, so this field comes first.
    moving: Option<Moving>,
    slots: Slots,
    cluster: Cluster,
}

impl Lane {
    fn start(topology: Topology) -> Lane {
        Lane { moving: None, slots: Slots::Far, cluster: Cluster::start(topology) }
    }

    fn place(&mut self, slots: Slots) {
        if std::mem::replace(&mut self.slots, slots) == slots {
            return;
        }
        self.moving.take().map(Moving::stop);
        let mut mover = Mover::new(&self.cluster);
        mover.give(&ALL_SLOTS, if slots == Slots::Near { NEAR } else { FAR });
        if slots == Slots::Moving {
            self.moving = Some(mover.repeat(vec![(ALL_SLOTS, NEAR), (ALL_SLOTS, FAR)]));
        }
    }

    fn replay(&mut self, path: &str, text: &str, mut rng: StdRng, report: &mut Report) {
        let (topology, blocks) = (self.cluster.topology, file::parse(text));
        let mut blocks = plan(topology, path, &blocks);
        blocks.retain(|steps| !steps.iter().any(|step| step.has(&Treatment::Skipped)));
        let may_move = !blocks.iter().flatten().any(|step| step.has(&Treatment::Stays));
        if let Some(first) = blocks.iter().find(|steps| !steps.is_empty()) {
            self.prepare(first, may_move);
        }
        self.start_over();
        let fault_line = choose_fault_line(&blocks, &mut rng);
        let fault_line = fault_line.filter(|_| topology == Topology::FailingNode);
        let connections = Connections::default();
        // Behind one address a connection keeps its node, so this is decided for the whole file.
        let stays = topology.has_one_address()
            && (!may_move || blocks.iter().flatten().any(PlannedStep::needs_all_slots));
        let mut replay = Replay {
            path,
            rng,
            connections,
            last: None,
            nodes: Vec::new(),
            stays,
            has_queued_count: false,
        };
        for steps in &blocks {
            self.prepare(steps, may_move);
            replay.stays |= steps.iter().any(|step| step.has(&Treatment::Stays));
            for step in steps {
                report.steps += 1;
                report.spread += usize::from(!replay.stays && self.slots != Slots::Near);
                if fault_line == Some(step.step.line) {
                    report.faults += 1;
                    if replay.is_answered_in_fault(&mut self.cluster, step, report) {
                        continue;
                    }
                }
                replay.step(&self.cluster, step, report);
            }
        }
        replay.wait_for_peers(&self.cluster);
    }

    /// Puts the slots where the steps of a block need them.
    fn prepare(&mut self, steps: &[PlannedStep<'_>], may_move: bool) {
        let topology = self.cluster.topology;
        // A move ends a WATCH, so that the reply to EXEC would be left to chance.
        let watches = steps.iter().any(|step| step.is_in_transaction && !step.is_in_multi);
        match topology {
            _ if !topology.has_groups() || steps.is_empty() => {}
            Topology::OneAddressWithGroups => {}
            _ if steps.iter().any(PlannedStep::needs_all_slots) => self.place(Slots::Near),
            Topology::MovingSlots if may_move && !watches => self.place(Slots::Moving),
            _ => self.place(Slots::Far),
        }
    }

    fn start_over(&mut self) {
        let mut client = self.cluster.nodes[NEAR].connect();
        if self.moving.is_none() {
            wait_until_alone(&mut client);
        }
        // Writes that no WAIT has followed are on this node, whose FLUSHALL has seen them.
        ask(&mut client, &["FLUSHALL"]);
        if self.cluster.topology == Topology::ThreeNodes {
            assert_eq!(ask(&mut client, &["WAIT", "2", "0"]), Reply::Integer(2));
        }
    }
}

/// Chooses the step before which the far node fails: one that is forwarded by itself.
fn choose_fault_line(blocks: &[Vec<PlannedStep<'_>>], rng: &mut StdRng) -> Option<usize> {
    let ends_faults = |step: &PlannedStep<'_>| {
        let command = step.step.command.to_uppercase().replace("EXISTS", "");
        BEFORE_NO_FAULT.iter().any(|part| command.contains(part))
            || step.is_in_transaction
            || step.step.expected == "(no reply)"
    };
    let steps = blocks.iter().flat_map(|steps| {
        let is_forwarded = !steps.iter().any(PlannedStep::needs_all_slots);
        steps.iter().map(move |step| (step, is_forwarded))
    });
    let early = steps.take_while(|(step, _)| !ends_faults(step));
    let chosen = early.filter(|(step, is_forwarded)| *is_forwarded && step.has_keys).choose(rng);
    chosen.map(|(step, _)| step.step.line)
}

/// The replay of one file.
struct Replay<'a> {
    path: &'a str,
    rng: StdRng,
    connections: Connections,
    /// The connection and the node of the last step, whose writes other nodes may lack.
    last: Option<(&'a str, usize)>,
    /// The node of each step so far, with the name of its connection.
    nodes: Vec<(&'a str, usize)>,
    /// Whether the rest of the file runs on one node.
    stays: bool,
    /// Whether the present transaction has a count.
    has_queued_count: bool,
}

impl<'a> Replay<'a> {
    fn step(&mut self, cluster: &Cluster, planned: &PlannedStep<'a>, report: &mut Report) {
        let PlannedStep { step, words, rules, .. } = planned;
        let node = match cluster.topology {
            Topology::ThreeNodes => self.change_node(cluster, planned),
            topology if topology.has_one_address() => self.node_of(cluster, &step.connection),
            _ => NEAR,
        };
        let actual = self.connections.answer(&cluster.nodes[node], step, words, rules);
        let is_alone = self.stays && cluster.topology.has_one_address();
        let is_count = COUNTS.iter().any(|it| name(words).contains(it));
        self.has_queued_count = planned.is_in_multi && (self.has_queued_count || is_count);
        let may_count = if planned.is_in_multi {
            name(words) == "EXEC" && self.has_queued_count
        } else {
            is_count
        };
        let is_answered = step.expected != "(no reply)" && !actual.starts_with("(error)");
        if cluster.topology == Topology::Default && may_count && is_answered && !is_alone {
            self.last = Some((&step.connection, node));
            self.wait_for_peers(cluster);
        }
        if planned.has(&Treatment::Everywhere) && !is_alone {
            for (_, other) in cluster.nodes.iter().enumerate().filter(|(at, _)| *at != node) {
                self.connections.get(other, "everywhere").call(words).expect("a reply");
            }
        }
        if matching::fits(&step.expected, &actual, rules) || planned.has(&Treatment::Allowed) {
            return;
        }
        match planned.exceptions.iter().find(|it| it.treatment == Treatment::Unchecked) {
            Some(exception) => _ = report.needed.insert(exception.subject),
            None => report.failures.push(step.failure(self.path, &actual)),
        }
    }

    /// Returns the node to which a load balancer has led a connection.
    fn node_of(&mut self, cluster: &Cluster, connection: &'a str) -> usize {
        if self.stays {
            return cluster.primary();
        }
        let known = self.nodes.iter().find(|(name, _)| *name == connection).map(|(_, node)| *node);
        known.unwrap_or_else(|| {
            let node = self.rng.random_range(0..cluster.nodes.len());
            self.nodes.push((connection, node));
            node
        })
    }

    /// Chooses the node for a step, and waits until it has the writes of the steps before.
    fn change_node(&mut self, cluster: &Cluster, planned: &PlannedStep<'a>) -> usize {
        let connection = planned.step.connection.as_str();
        let before = self.nodes.iter().rfind(|(name, _)| *name == connection);
        let node = match before {
            Some((_, node)) if planned.is_in_transaction => *node,
            _ if self.stays => NEAR,
            _ => self.rng.random_range(0..cluster.nodes.len()),
        };
        self.nodes.push((connection, node));
        // WAIT cannot be used after MULTI, nor after many of the commands that stay on a node.
        let name = name(&planned.words);
        if self.last != Some((connection, node)) || self.stays || name == "MULTI" {
            self.wait_for_peers(cluster);
        }
        let can_wait = name == "EXEC" || (!planned.is_in_multi && name != "MULTI");
        self.last = (can_wait && !self.stays).then_some((connection, node));
        node
    }

    fn wait_for_peers(&mut self, cluster: &Cluster) {
        if let Some((connection, node)) = self.last.take() {
            let client = self.connections.get(&cluster.nodes[node], connection);
            assert_eq!(ask(client, &["WAIT", "2", "0"]), Reply::Integer(2), "{}", self.path);
        }
    }

    /// Sends a step while the far node cannot execute it. Returns false after an error that says
    /// so. The step is then sent again, and has its expected reply only if nothing was done.
    fn is_answered_in_fault(
        &mut self,
        cluster: &mut Cluster,
        planned: &PlannedStep<'_>,
        report: &mut Report,
    ) -> bool {
        let PlannedStep { step, words, rules, .. } = planned;
        let faults = [Fault::KilledBefore, Fault::FrozenAndKilled];
        let fault = *faults.choose(&mut self.rng).expect("a fault");
        let client = self.connections.get(&cluster.nodes[NEAR], &step.connection);
        cluster.before_requests(fault);
        let reply = client.call(words);
        cluster.end_fault(fault);
        cluster.wait_for_far_node();
        if reply.as_ref().is_ok_and(|reply| Effect::of(reply).is_some()) {
            if name(words) == "WATCH" {
                // The next EXEC would return nil, to protect a client that has not seen the error.
                ask(client, &["UNWATCH"]);
            }
            return false;
        }
        let actual = show(&reply).replace(TAG, "");
        if !matching::fits(&step.expected, &actual, rules) {
            report.failures.push(step.failure(self.path, &format!("{actual}\n({fault:?})")));
        }
        true
    }
}
