//! Each increment is billed exactly once, while writers retire and their counts are folded.
//!
//! All nodes increment. One node bills each count, by reading and deleting it in one step.

use super::counts::{Count, SHAPES, Verb};
use super::{feeds, start, wait, wait_for_all};
use crate::life::cluster::{Conditions, SimulatedCluster};
use crate::seeds::seeds;
use headcount_base::planted::{self, Bug};
use headcount_crdt::EntryId;
use headcount_testkit::life::{Cluster, Fault, NODES};
use headcount_testkit::random::Random;
use std::collections::BTreeMap;

const COUNTS: usize = 120;
const FEEDS: usize = 6;

struct Run {
    cluster: SimulatedCluster,
    random: Random,
    unbilled: [i64; COUNTS],
    /// The faults and the requests, each of the latter with the number of its count.
    log: Vec<(Option<usize>, String)>,
    /// For each stream, how often each of its entries was delivered.
    deliveries: Vec<BTreeMap<EntryId, u32>>,
    /// The node that is removed at present. What it counts is never billed.
    removed: Option<usize>,
}

fn count(number: usize) -> Count {
    Count(SHAPES[number % SHAPES.len()], number / SHAPES.len())
}

impl Run {
    fn new(seed: u64) -> Run {
        let mut random = Random::new(seed, 703);
        let most_ms = random.pick(&[5, 100, 300]);
        let delays_ms = std::array::from_fn(|_| std::array::from_fn(|_| random.below(most_ms)));
        let cluster = start(Conditions { seed, delays_ms, ..Conditions::default() });
        Run {
            cluster,
            random,
            unbilled: [0; COUNTS],
            log: Vec::new(),
            deliveries: Vec::new(),
            removed: None,
        }
    }

    fn finish(mut self) -> Result<(), String> {
        for _ in 0..16 {
            self.disturb()?;
            wait_for_all(&mut self.cluster);
            self.serve(10_000)?;
        }
        wait(&mut self.cluster, 60_000);
        self.check_feeds()?;
        for (number, node) in (0..COUNTS).flat_map(|it| (0..NODES).map(move |node| (it, node))) {
            if self.request(number, node, Verb::Read)? != self.unbilled[number] {
                return Err(self.explain(number, node));
            }
        }
        let left = (0..NODES).map(|node| self.cluster.tombstones_waiting(node)).sum::<usize>();
        if left == 0 { Ok(()) } else { Err(format!("{left} keys keep their tombstones")) }
    }

    fn disturb(&mut self) -> Result<(), String> {
        let node = self.random.index(NODES);
        match self.random.below(7) {
            0 => self.apply(Fault::Restart, node),
            1 | 2 => self.crash(node),
            3 | 4 => {
                self.hand_over(node);
                self.apply(Fault::Kill, node);
                self.apply(Fault::Replace, node);
            }
            5 => {
                self.apply(Fault::Cut, node);
                self.serve(3_000)?;
                self.apply(Fault::Heal, node);
            }
            _ => self.remove_for_a_while(node)?,
        }
        Ok(())
    }

    /// Waits until the others have what only this node has.
    fn hand_over(&mut self, node: usize) {
        while self.cluster.status(node).peers.iter().any(|it| it.unconfirmed_batches > 0) {
            wait(&mut self.cluster, 100);
        }
    }

    fn remove_for_a_while(&mut self, node: usize) -> Result<(), String> {
        self.hand_over(node);
        self.apply(Fault::Cut, node);
        self.cluster.forget(node);
        self.removed = Some(node);
        self.serve(3_000)?;
        self.crash((node + 1) % NODES);
        self.serve(20_000)?;
        self.apply(Fault::Heal, node);
        wait_for_all(&mut self.cluster);
        wait(&mut self.cluster, 3_000);
        self.removed = None;
        Ok(())
    }

    fn crash(&mut self, node: usize) {
        self.apply(Fault::Kill, node);
        self.apply(Fault::Start, node);
        wait_while_loading(&mut self.cluster, node);
    }

    fn apply(&mut self, fault: Fault, node: usize) {
        self.log.push((None, format!("{}: {fault:?} {node}", self.cluster.now_ms())));
        self.cluster.sync(node);
        self.cluster.apply(fault, node).expect("the nodes run");
    }

    fn serve(&mut self, most_ms: u64) -> Result<(), String> {
        for _ in 0..self.random.between(2_000, most_ms) / 200 {
            for verb in [[Verb::Increment; 6], [Verb::Read; 6]].concat() {
                let (number, node) = (self.random.index(COUNTS), self.random.index(NODES));
                self.request(number, node, verb)?;
            }
            // Most counts live long enough to be folded several times.
            let number = self.random.index(2 * COUNTS);
            if number < COUNTS {
                self.request(number, number % NODES, Verb::Delete)?;
            }
            (0..self.deliveries.len()).for_each(|feed| self.use_feed(feed));
            wait(&mut self.cluster, 200);
        }
        Ok(())
    }

    fn use_feed(&mut self, feed: usize) {
        match self.random.index(4 * NODES) {
            node if Some(node) == self.removed => {}
            node @ ..NODES => {
                let added = self.cluster.with_key(node, &format!("feed:{feed}"), feeds::add);
                self.deliveries[feed].extend(added.map(|id| (id, 0)));
            }
            NODES if Some(feed % NODES) != self.removed => self.consume(feed, feed % NODES),
            _ => {}
        }
    }

    fn consume(&mut self, feed: usize, node: usize) {
        let read = self.cluster.with_key(node, &format!("feed:{feed}"), |keys, key| {
            feeds::consume(keys, key, feed * feed)
        });
        read.into_iter()
            .flatten()
            .for_each(|id| *self.deliveries[feed].entry(id).or_default() += 1);
    }

    fn check_feeds(&mut self) -> Result<(), String> {
        for (feed, node) in
            (0..self.deliveries.len()).flat_map(|it| (0..NODES).map(move |node| (it, node)))
        {
            self.consume(feed, node);
            wait(&mut self.cluster, 10_000);
            let all = &self.deliveries[feed];
            let expected = all.keys().last().map(|last| (all.len() as u64, *last));
            let totals = self.cluster.with_key(node, &format!("feed:{feed}"), feeds::totals);
            let wrong: Vec<_> = all.iter().filter(|(_, times)| **times != 1).collect();
            if totals != expected || !wrong.is_empty() {
                return Err(format!(
                    "feed {feed} on node {node} has {totals:?} for {expected:?}, and has delivered {wrong:?}"
                ));
            }
        }
        Ok(())
    }

    /// No count is ever 0, and the node that bills it sees nothing that it has billed.
    fn request(&mut self, number: usize, node: usize, verb: Verb) -> Result<i64, String> {
        let Some(before) = count(number).run(&mut self.cluster, node, verb) else { return Ok(0) };
        if self.removed == Some(node) {
            return Ok(0);
        }
        let at_ms = self.cluster.now_ms();
        self.log.push((Some(number), format!("{at_ms}: node {node} has {before:?}: {verb:?}")));
        if before.is_some_and(|it| it <= 0 || node == number % NODES && it > self.unbilled[number])
        {
            return Err(self.explain(number, node));
        }
        match verb {
            Verb::Read => {}
            Verb::Increment => self.unbilled[number] += 1,
            Verb::Delete => self.unbilled[number] -= before.unwrap_or(0),
        }
        Ok(before.unwrap_or(0))
    }

    fn explain(&self, number: usize, node: usize) -> String {
        let lines = self.log.iter().filter(|(of, _)| of.is_none_or(|of| of == number));
        let lines: Vec<&str> = lines.map(|(_, line)| line.as_str()).collect();
        let unbilled = self.unbilled[number];
        format!(
            "{:?} is wrong on node {node}, {unbilled} are unbilled\n{}",
            count(number),
            lines.join("\n")
        )
    }
}

fn wait_while_loading(cluster: &mut SimulatedCluster, node: usize) {
    while cluster.with_key(node, "", |_, _| ()).is_none() {
        wait(cluster, 100);
    }
}

#[test]
fn each_increment_is_billed_once_and_each_entry_of_a_stream_is_delivered_once() {
    let run = |seed| Run { deliveries: vec![BTreeMap::new(); FEEDS], ..Run::new(seed) };
    let failure = |seed| run(seed).finish().err().map(|it| format!("HEADCOUNT_SEED={seed}: {it}"));
    let failures: Vec<String> = seeds(12).filter_map(failure).collect();
    assert!(failures.is_empty(), "{}", failures.join("\n\n"));
}

#[cfg(debug_assertions)]
#[test]
fn planted_defects_of_folding_are_found() {
    // The search begins at a seed that has found the defect before.
    for (bug, first) in [(Bug::FoldNotConfirmed, 0), (Bug::ProposalOutlivesDeletion, 3)] {
        planted::plant(Some(bug));
        let found = (first..first + 50).find(|seed| Run::new(*seed).finish().is_err());
        println!("seed {} finds {bug:?}", found.unwrap_or_else(|| panic!("no seed finds {bug:?}")));
    }
    planted::plant(None);
}

#[test]
fn an_absent_node_that_has_kept_its_epoch_brings_its_increments_of_a_billed_count() {
    for writers in [&[2][..], &[0, 2]] {
        let mut run = Run::new(31);
        let request = |run: &mut Run, node, verb| {
            let before = [0, 3, 6, 9].map(|it| run.request(it, node, verb).expect("a right count"));
            wait(&mut run.cluster, 5_000);
            before
        };
        writers.iter().for_each(|node| _ = request(&mut run, *node, Verb::Increment));
        run.apply(Fault::Restart, 2);
        wait(&mut run.cluster, 5_000);
        run.apply(Fault::Cut, 2);
        request(&mut run, 2, Verb::Increment);
        request(&mut run, 0, Verb::Delete);
        run.apply(Fault::Heal, 2);
        wait(&mut run.cluster, 20_000);
        assert_eq!(request(&mut run, 0, Verb::Read), [1; 4]);
    }
}
