//! Limits on several nodes that hear of each other late: how much passes within any period.

use crate::random::Random;
use crate::seeds::seeds;
use crate::support::collecting::Collecting;
use crate::support::cpu_time::cpu_ns;
use crate::support::drains::Drains;
use headcount_base::limit::{LimitAnswer, LimitRequest};
use headcount_base::{Name, Replica};
use headcount_crdt::{HeldAmounts, Key};
use headcount_store::{ChangeHistory, KeyRef, Keyspace, Mode};
use std::collections::BTreeMap;

const NODES: usize = 3;
const PERIOD_MS: u64 = 1_000;
const START_MS: u64 = 1_000_000;

/// A change under way to a node.
type Mail = (usize, usize, Name, Key);

/// What a node has let pass at a time.
struct Passed {
    at_ms: u64,
    node: usize,
    amount: u64,
}

struct Run {
    max: u64,
    /// The longest time that a change is under way.
    delay_ms: u64,
    passed: Vec<Passed>,
}

/// Sends bursts of requests to random nodes, at up to ten times the limit. Each change reaches the
/// other nodes after a random delay or, with `has_cuts`, at the end of a partition.
fn run(seed: u64, has_cuts: bool) -> Run {
    let mut random = Random::new(seed, 0);
    let max = random.pick(&[1, 3, 10, 64, 100, 1_000]);
    let delay_ms = random.pick(&[1, 5, 50, 200]);
    let load = random.pick(&[500, 1_000, 3_000, 10_000]);
    let nodes: Vec<Keyspace> = (1..=NODES as u32)
        .map(|node| {
            Keyspace::new(1, Replica { node, epoch: 1 }, ChangeHistory::Replicated, START_MS)
        })
        .collect();
    let key = KeyRef::new(0, b"limit");
    let mut mail: BTreeMap<u64, Vec<Mail>> = BTreeMap::new();
    let (mut held, mut sides, mut passed) = (Vec::new(), [0; NODES], Vec::new());
    for now_ms in START_MS..START_MS + 4 * PERIOD_MS {
        if has_cuts && random.chance(2) {
            sides = std::array::from_fn(|_| random.below(2));
            mail.entry(now_ms).or_default().append(&mut held);
        }
        for (from, to, name, state) in mail.remove(&now_ms).unwrap_or_default() {
            match sides[from] == sides[to] {
                true => _ = nodes[to].merge_delta(0, &name, &state, now_ms),
                false => held.push((from, to, name, state)),
            }
        }
        let burst = if random.chance(1) { 2 * max } else { 0 };
        let requests = burst + (max * load / PERIOD_MS + random.below(1_000)) / 1_000;
        for _ in 0..requests {
            let (node, amount) = (random.index(NODES), random.between(1, max.min(3)));
            let mut keys = nodes[node].open(key, Mode::Exclusive, now_ms);
            let request = LimitRequest { max, period_ms: PERIOD_MS, amount, is_forced: false };
            let usage = keys.limit_usage(key, None).expect("a limit");
            if request.passes(&usage) {
                keys.take_from_limit(key, &request, None, &usage).expect("a limit");
                passed.push(Passed { at_ms: now_ms, node, amount });
            }
        }
        for (from, node) in nodes.iter().enumerate() {
            node.drain_states(now_ms, &mut |drained| {
                for to in (0..NODES).filter(|to| *to != from) {
                    let (name, state) = (Name::from_slice(drained.name), drained.state.clone());
                    let arrives_ms = now_ms + random.between(1, delay_ms);
                    mail.entry(arrives_ms).or_default().push((from, to, name, state));
                }
            });
        }
    }
    Run { max, delay_ms, passed }
}

impl Run {
    /// The most that has passed within any `within_ms`, on one node or on all.
    fn most(&self, within_ms: u64, node: Option<usize>) -> u64 {
        let passed: Vec<&Passed> =
            self.passed.iter().filter(|it| node.is_none_or(|node| it.node == node)).collect();
        let (mut first, mut sum, mut most) = (0, 0, 0);
        for last in &passed {
            sum += last.amount;
            while passed[first].at_ms + within_ms <= last.at_ms {
                sum -= passed[first].amount;
                first += 1;
            }
            most = most.max(sum);
        }
        most
    }
}

/// The formula of docs/reference/limits.md: what passes is at most the maximum and, for each node
/// but the one that decided last, the most that it let pass while a change was under way.
#[test]
fn a_limit_is_overrun_by_what_is_under_way_at_most() {
    let mut overruns = 0;
    for seed in seeds(12) {
        let run = run(seed, false);
        let under_way: Vec<u64> =
            (0..NODES).map(|node| run.most(run.delay_ms + 1, Some(node))).collect();
        let least = under_way.iter().min().copied().unwrap_or_default();
        let allowed = run.max + under_way.iter().sum::<u64>() - least;
        let most = run.most(PERIOD_MS, None);
        assert!(most <= allowed, "HEADCOUNT_SEED={seed}: {most} of {allowed}, {}", run.max);
        overruns += u64::from(most > run.max);
    }
    assert!(overruns > 0, "nothing was under way");
}

#[test]
fn each_side_of_a_partition_lets_its_maximum_pass() {
    for seed in seeds(12) {
        let run = run(seed, true);
        for node in 0..NODES {
            let most = run.most(PERIOD_MS, Some(node));
            assert!(most <= run.max, "HEADCOUNT_SEED={seed}: {most} of {}", run.max);
        }
    }
}

/// A partition of any length leaves nothing behind, without any confirmation.
#[test]
fn nothing_is_left_of_a_limit_once_all_has_ended() {
    let node = Keyspace::new(1, Replica { node: 1, epoch: 1 }, ChangeHistory::Replicated, START_MS);
    let request = |amount| LimitRequest { max: 9, period_ms: PERIOD_MS, amount, is_forced: false };
    for number in 0..100u8 {
        let name = [number];
        let key = KeyRef::new(0, &name);
        let mut keys = node.open(key, Mode::Exclusive, START_MS);
        for (name, amount) in [(None, 1), (Some(&b"slot"[..]), 2), (Some(b"slot"), 0)] {
            let usage = keys.limit_usage(key, name).expect("a limit");
            keys.take_from_limit(key, &request(amount), name, &usage).expect("a limit");
        }
    }
    node.drain_states(START_MS, &mut |_| {});
    node.expirer().expire(START_MS + PERIOD_MS - 1, 10_000);
    assert_eq!((node.loader().entries(0), node.collector().tombstones_waiting()), (100, 0));
    node.expirer().expire(START_MS + PERIOD_MS, 10_000);
    assert_eq!((node.loader().entries(0), node.collector().tombstones_waiting()), (0, 0));
    assert!(node.close_gc_cycle(START_MS + PERIOD_MS).1.is_empty(), "nobody has to confirm it");
}

/// A busy limit has an amount for each 64th of its period, and large amounts take more bytes.
#[test]
fn a_busy_limit_stays_small() {
    let node = Keyspace::new(1, Replica { node: 1, epoch: 1 }, ChangeHistory::Replicated, START_MS);
    let key = KeyRef::new(0, b"limit");
    let request = LimitRequest { max: 1 << 40, period_ms: 60_000, amount: 5_000, is_forced: false };
    for now_ms in (START_MS..START_MS + 2 * request.period_ms).step_by(100) {
        let mut keys = node.open(key, Mode::Exclusive, now_ms);
        let usage = keys.limit_usage(key, None).expect("a limit");
        keys.take_from_limit(key, &request, None, &usage).expect("a limit");
        let bytes = keys.memory_bytes(key).expect("no expired data");
        assert!(bytes.is_some_and(|bytes| bytes <= 600), "{bytes:?} bytes at {now_ms}");
        drop(keys);
        node.drain_states(now_ms, &mut |_| {});
    }
}

/// Lets a name ask for an amount, as LIMIT does.
fn ask(node: &Keyspace, name: u64, max: u64, seconds: u64, amount: u64) -> LimitAnswer {
    let (key, name) = (KeyRef::new(0, b"limit"), name.to_le_bytes());
    let request = LimitRequest { max, period_ms: seconds * 1_000, amount, is_forced: false };
    let mut keys = node.open(key, Mode::Exclusive, START_MS);
    let usage = keys.limit_usage(key, Some(&name)).expect("a limit");
    let answer = match request.passes(&usage) {
        true => keys.take_from_limit(key, &request, Some(&name), &usage),
        false => keys.refuse_from_limit(key, &request, &usage, Some(amount)),
    };
    answer.expect("a limit")
}

fn expires_at_ms(node: &Keyspace, now_ms: u64) -> Option<u64> {
    let key = KeyRef::new(0, b"limit");
    node.open(key, Mode::Exclusive, now_ms).implied_deadline_ms(key).expect("no expired data")
}

/// A node with a limit of which each name holds 1 for a period of its own.
fn with_holders(holders: u64) -> Keyspace {
    let node = Keyspace::new(1, Replica { node: 1, epoch: 1 }, ChangeHistory::Replicated, START_MS);
    for name in 0..holders {
        assert_eq!(ask(&node, name, holders, 64 + name, 1).taken, 1);
    }
    node.drain_states(START_MS, &mut |_| {});
    node
}

#[test]
fn no_request_reads_all_holders() {
    let costs_ns = |holders: u64| {
        let node = with_holders(holders);
        let heartbeat = || {
            assert_eq!(ask(&node, 1, holders, 64, 1).taken, 1);
            node.drain_states(START_MS, &mut |_| {});
        };
        let refusal = || assert_eq!(ask(&node, holders, 5, 64, 1).taken, 0);
        let ttl = || assert!(expires_at_ms(&node, START_MS).is_some());
        let requests: [&dyn Fn(); 3] = [&heartbeat, &refusal, &ttl];
        requests.map(|request| {
            let cost_ns = |_| {
                let before_ns = cpu_ns();
                (0..20).for_each(|_| request());
                cpu_ns() - before_ns
            };
            (0..5).map(cost_ns).min().expect("a try")
        })
    };
    let (few, many) = (costs_ns(200), costs_ns(10_000));
    assert!(few.iter().zip(many).all(|(few, many)| many < 5 * few), "{few:?} and {many:?} ns");
}

#[test]
fn a_large_limit_expires_with_its_last_name_even_if_that_has_given_back() {
    let node = with_holders(1_000);
    let last_ms = expires_at_ms(&node, START_MS).expect("a limit");
    assert!(last_ms >= START_MS + 1_063_000);
    ask(&node, 999, 1_000, 1, 0);
    assert_eq!(expires_at_ms(&node, START_MS), Some(last_ms));
    assert_eq!(expires_at_ms(&node, last_ms - 1), Some(last_ms));
    assert_eq!(expires_at_ms(&node, last_ms), None);
}

/// The oracle reads the deadlines of all names.
#[test]
fn the_end_of_a_large_limit_follows_merges_deletions_and_expiry() {
    let key = KeyRef::new(0, b"limit");
    for seed in seeds(3) {
        let (mut random, mut now_ms) = (Random::new(seed, 0), START_MS);
        let other = Replica { node: 2, epoch: 1 };
        let nodes = [with_holders(600), Keyspace::new(1, other, ChangeHistory::Replicated, now_ms)];
        for _ in 0..150 {
            now_ms += if random.chance(15) { 300_000 } else { random.below(2_000) };
            let at = random.index(2);
            let (node, peer) = (&nodes[at], &nodes[1 - at]);
            node.expirer().expire(now_ms, 10_000);
            match random.below(30) {
                0 => _ = node.open(key, Mode::Exclusive, now_ms).delete(key),
                1..8 => {
                    let state = peer.states().get(0, key.name).unwrap_or_default();
                    node.merge_delta(0, key.name, &state, now_ms);
                }
                _ => {
                    let (name, period_ms) = (random.below(20), 1 + random.below(2_000_000));
                    let request =
                        LimitRequest { max: 999, period_ms, amount: name % 3, is_forced: true };
                    let name = name.to_le_bytes();
                    let mut keys = node.open(key, Mode::Exclusive, now_ms);
                    let usage = keys.limit_usage(key, Some(&name)).expect("a limit");
                    keys.take_from_limit(key, &request, Some(&name), &usage).expect("a limit");
                }
            }
            let state = node.states().get(0, key.name).unwrap_or_default();
            let deadlines = state.members::<HeldAmounts>(now_ms).flat_map(|limit| {
                limit.iter().filter_map(|name| limit.deadline_ms(name).flatten())
            });
            assert_eq!(expires_at_ms(node, now_ms), deadlines.max(), "HEADCOUNT_SEED={seed}");
        }
    }
}
