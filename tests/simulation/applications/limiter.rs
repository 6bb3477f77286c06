//! A rate limiter: INCR, and EXPIRE if the reply is 1. Requests come in bursts, on any node.

use super::counted;
use super::scenario::{Scenario, User};
use headcount_testkit::life::Command;
use headcount_testkit::random::Random;
use std::collections::BTreeSet;

const WINDOWS_MS: [u64; 4] = [300, 1_000, 3_000, 9_000];

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Step {
    Burst,
    Request,
    /// The EXPIRE for the request that this node has answered.
    Expire(usize),
}

pub struct Limiter {
    key: String,
    window_ms: u64,
    /// Whether EXPIRE takes any connection of a pool, and not that of its INCR.
    has_pool: bool,
    /// The node that gets all requests until all windows have ended, as behind a sticky balancer.
    sticky_node: Option<usize>,
    steps: BTreeSet<(u64, Step)>,
    /// The times of the requests since all windows had last ended.
    requests_ms: Vec<u64>,
    /// When all windows have ended, unless another one begins.
    ended_ms: u64,
    /// Whether a node may have a count whose EXPIRE it cannot get at present.
    is_split: bool,
}

impl Limiter {
    pub fn new(number: usize, random: &mut Random) -> Limiter {
        Limiter {
            key: counted::name("rate", number),
            window_ms: random.pick(&WINDOWS_MS),
            sticky_node: None,
            has_pool: random.chance(500),
            steps: BTreeSet::from([(0, Step::Burst)]),
            requests_ms: Vec::new(),
            ended_ms: 0,
            is_split: false,
        }
    }

    fn plan_burst(&mut self, scenario: &mut Scenario) {
        let (now_ms, random) = (scenario.now_ms(), &mut scenario.random);
        for _ in 0..random.between(0, 4) {
            self.steps.insert((now_ms + random.below(10), Step::Request));
        }
        // Some bursts meet the end of a window, and some the whole seconds at which nodes collect.
        let next_ms = match random.below(4) {
            0 => now_ms + self.window_ms - 10 + random.below(30),
            1 => {
                (now_ms + self.window_ms + random.below(5_000)).next_multiple_of(1_000)
                    - random.below(30)
            }
            _ => now_ms + random.between(20, 2 * self.window_ms),
        };
        self.steps.extend((next_ms < scenario.end_ms).then_some((next_ms, Step::Burst)));
    }

    fn request(&mut self, scenario: &mut Scenario) -> Result<(), String> {
        let (now_ms, node) = (scenario.now_ms(), scenario.any_node());
        self.is_split &= scenario.was_divided(now_ms);
        if now_ms > self.ended_ms && !self.is_split {
            self.requests_ms.clear();
            self.window_ms = scenario.random.pick(&WINDOWS_MS);
            self.sticky_node = scenario.random.chance(500).then_some(node);
        }
        let (node, reply) =
            scenario.call(self.sticky_node.unwrap_or(node), &self.key, Command::Incr)?;
        let (now_ms, slack_ms) = (scenario.now_ms(), scenario.slack_ms());
        self.requests_ms.push(now_ms);
        let count = reply.count() as usize;
        if count == 1 {
            self.steps.insert((now_ms + scenario.random.below(4), Step::Expire(node)));
            self.ended_ms = now_ms + self.window_ms + slack_ms;
        }
        if scenario.was_divided(now_ms) {
            return Ok(());
        }
        scenario.demand(
            count <= self.requests_ms.len(),
            &self.key,
            "has counts of an earlier window",
        )?;
        let first_ms = self.requests_ms[0];
        let is_first_window = now_ms + slack_ms < first_ms + self.window_ms;
        let arrived = self.requests_ms.iter().filter(|at_ms| **at_ms + slack_ms < now_ms).count();
        let is_whole = count > arrived || !is_first_window || scenario.was_divided(first_ms);
        scenario.demand(is_whole, &self.key, "has lost counts of its window")
    }

    fn expire(&mut self, scenario: &mut Scenario, counted_on: usize) -> Result<(), String> {
        let node = if self.has_pool { scenario.any_node() } else { counted_on };
        let (node, _) =
            scenario.call(node, &self.key, Command::Expire { ttl_s: self.window_ms })?;
        let now_ms = scenario.now_ms();
        self.ended_ms = now_ms + self.window_ms + scenario.slack_ms();
        // The fault may begin between the arrival of the count and that of its deadline.
        self.is_split |= scenario.are_apart(node, counted_on) || scenario.begins_fault(now_ms);
        Ok(())
    }
}

impl User for Limiter {
    fn act(&mut self, scenario: &mut Scenario) -> Result<Option<u64>, String> {
        match self.steps.pop_first().map(|(_, step)| step) {
            Some(Step::Burst) => self.plan_burst(scenario),
            Some(Step::Request) => self.request(scenario)?,
            Some(Step::Expire(node)) => self.expire(scenario, node)?,
            None => {}
        }
        Ok(self.steps.first().map(|(at_ms, _)| *at_ms))
    }

    fn audit(&self, scenario: &mut Scenario, node: usize) -> Result<(), String> {
        scenario.demand_expired(node, &self.key)
    }
}
