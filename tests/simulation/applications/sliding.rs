//! A count whose deadline each increment renews. It expires on a node that is away for long, and
//! must lose nothing that the others have counted when that node writes to it.

use super::counted;
use super::scenario::{END_MS, SLACK_MS, Scenario, User};
use headcount_testkit::life::{Command, NODES};

const TTL_MS: u64 = 2_000;

pub struct Sliding {
    name: String,
    counted: u64,
    /// The increments on a node that was away, and may have seen them expire.
    apart: u64,
}

impl Sliding {
    pub fn new(number: usize) -> Sliding {
        Sliding { name: counted::name("usage", number), counted: 0, apart: 0 }
    }

    fn count(&mut self, scenario: &mut Scenario, node: usize) -> u64 {
        let (node, reply) = scenario.call(node, &self.name, Command::Incr);
        scenario.call(node, &self.name, Command::Expire { ttl_s: TTL_MS });
        let steady = scenario.steady_node();
        self.counted += 1;
        self.apart += u64::from(scenario.are_apart(node, steady));
        reply.count()
    }
}

impl User for Sliding {
    fn act(&mut self, scenario: &mut Scenario) -> Result<Option<u64>, String> {
        let (now_ms, any) = (scenario.now_ms(), scenario.random.index(NODES));
        let node = if scenario.was_divided(now_ms) { scenario.steady_node() } else { any };
        let count = self.count(scenario, node);
        scenario.demand(count <= self.counted, &self.name, "has counted too much")?;
        scenario.demand(count >= self.counted - self.apart, &self.name, "has lost counts")?;
        if scenario.random.chance(500) {
            self.count(scenario, any);
        }
        Ok((now_ms < END_MS).then(|| now_ms + scenario.random.between(SLACK_MS, TTL_MS - SLACK_MS)))
    }

    fn audit(&self, scenario: &mut Scenario, node: usize) -> Result<(), String> {
        scenario.demand_expired(node, &self.name)
    }
}
