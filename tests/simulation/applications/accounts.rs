//! Logins that last for days. They stay, with their deadline, until they are deleted, and never
//! come back.

use super::scenario::{Scenario, User};
use crate::simulator::plan::NodeIndex;
use headcount_testkit::life::{Command, Reply};

/// Ten days, which outlast the run.
const TTL_MS: u64 = 864_000_000;

#[derive(Default)]
pub struct Accounts {
    /// The keys, each of which is also its value.
    present: Vec<String>,
    deleted: Vec<String>,
}

impl Accounts {
    fn delete_any(&mut self, scenario: &mut Scenario, node: NodeIndex) -> Result<(), String> {
        let key = self.present.swap_remove(scenario.random.index(self.present.len()));
        let (_, reply) = scenario.call(node, &key, Command::Del)?;
        scenario.demand(reply == Reply::Integer(1), &key, "is lost")?;
        self.deleted.push(key);
        Ok(())
    }
}

impl User for Accounts {
    fn act(&mut self, scenario: &mut Scenario) -> Result<Option<u64>, String> {
        let (now_ms, any) = (scenario.now_ms(), scenario.any_node());
        let node = scenario.steady_or(any);
        if self.present.is_empty() || scenario.random.chance(600) {
            let key = format!("account:{now_ms}");
            scenario.call(node, &key, Command::Set { value: &key, ttl_s: Some(TTL_MS) })?;
            self.present.push(key);
        } else {
            self.delete_any(scenario, node)?;
        }
        let pause_ms = scenario.random.between(scenario.slack_ms(), 3_000);
        Ok((now_ms < scenario.end_ms).then(|| scenario.now_ms() + pause_ms))
    }

    fn clean_up(&mut self, scenario: &mut Scenario) -> Result<(), String> {
        let node = scenario.any_node();
        (0..self.present.len().div_ceil(2)).try_for_each(|_| self.delete_any(scenario, node))
    }

    fn audit(&self, scenario: &mut Scenario, node: NodeIndex) -> Result<(), String> {
        for key in &self.deleted {
            let (_, reply) = scenario.call(node, key, Command::Get)?;
            scenario.demand(reply == Reply::Null, key, "is back")?;
        }
        self.present.iter().try_for_each(|key| {
            let (_, value) = scenario.call(node, key, Command::Get)?;
            scenario.demand(value == Reply::String(key.clone()), key, "is lost")?;
            let (_, ttl) = scenario.call(node, key, Command::Ttl)?;
            scenario.demand(ttl != Reply::NO_EXPIRY, key, "has lost its deadline")
        })
    }
}
