//! A count whose deadline each increment renews. It expires on a node that is away for long, and
//! must lose nothing that the others have counted when that node writes to it.

use super::counted;
use super::scenario::{Scenario, User};
use headcount_testkit::life::Command;

const TTL_MS: u64 = 2_000;

pub struct Sliding {
    name: String,
    counted: u64,
    /// The increments that may have expired: on a node that was away, or while the user waited.
    apart: u64,
    /// Until when the count lasts on all steady nodes. Only a user who had to wait comes later.
    expires_ms: u64,
}

impl Sliding {
    pub fn new(number: usize) -> Sliding {
        Sliding { name: counted::name("usage", number), counted: 0, apart: 0, expires_ms: u64::MAX }
    }

    fn count(&mut self, scenario: &mut Scenario, node: usize) -> Result<u64, String> {
        let (node, reply) = scenario.call(node, &self.name, Command::Incr)?;
        scenario.call(node, &self.name, Command::Expire { ttl_s: TTL_MS })?;
        let steady = scenario.steady_node();
        self.counted += 1;
        self.apart += u64::from(scenario.are_apart(node, steady));
        Ok(reply.count())
    }
}

impl User for Sliding {
    fn act(&mut self, scenario: &mut Scenario) -> Result<Option<u64>, String> {
        let any = scenario.any_node();
        let node = scenario.steady_or(any);
        let (node, slack_ms) =
            (scenario.route(node, counted::key_of(&self.name))?, scenario.slack_ms());
        if scenario.now_ms() + slack_ms > self.expires_ms {
            self.apart = self.counted;
        }
        self.expires_ms = scenario.now_ms() + TTL_MS;
        let count = self.count(scenario, node)?;
        scenario.demand(count <= self.counted, &self.name, "has counted too much")?;
        scenario.demand(count >= self.counted - self.apart, &self.name, "has lost counts")?;
        if scenario.random.chance(500) {
            self.count(scenario, any)?;
        }
        // The commands may have waited for a move. The next visit is some time after their replies.
        let now_ms = scenario.now_ms();
        Ok((now_ms < scenario.end_ms)
            .then(|| now_ms + scenario.random.between(slack_ms, TTL_MS - slack_ms)))
    }

    fn audit(&self, scenario: &mut Scenario, node: usize) -> Result<(), String> {
        scenario.demand_expired(node, &self.name)
    }
}
