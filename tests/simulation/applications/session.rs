//! Sessions that are renewed by GETEX or EXPIRE, changed by SET with XX, and logged out meanwhile.

use super::scenario::{END_MS, SLACK_MS, Scenario, User};
use headcount_testkit::life::{Command, NODES, Reply};

const TTL_MS: u64 = 2_000;
/// The time to live of the last renewal, which outlasts the run.
const LAST_TTL_MS: u64 = 600_000;

pub struct Session {
    user: usize,
    /// The key of the current session, which is also its value.
    current: Option<String>,
    logged_out: Vec<String>,
}

impl Session {
    pub fn new(user: usize) -> Session {
        Session { user, current: None, logged_out: Vec::new() }
    }
}

impl User for Session {
    fn act(&mut self, scenario: &mut Scenario) -> Result<Option<u64>, String> {
        let (now_ms, any) = (scenario.now_ms(), scenario.random.index(NODES));
        let node = if scenario.was_divided(now_ms) { scenario.steady_node() } else { any };
        let ttl_s = if now_ms < END_MS { TTL_MS } else { LAST_TTL_MS };
        match self.current.take() {
            None => {
                let key = format!("session:{}:{now_ms}", self.user);
                scenario.call(node, &key, Command::Set { value: &key, ttl_s: Some(ttl_s) });
                scenario.call(any, &key, Command::Expire { ttl_s });
                self.current = Some(key);
            }
            Some(key) if scenario.random.chance(100) => {
                scenario.call(node, &key, Command::Del);
                scenario.call(any, &key, Command::Update { value: &key });
                scenario.call(any, &key, Command::Expire { ttl_s: LAST_TTL_MS });
                self.logged_out.push(key);
            }
            Some(key) => {
                let (_, reply) = scenario.call(node, &key, Command::GetEx { ttl_s });
                scenario.demand(reply == Reply::String(key.clone()), &key, "is lost")?;
                if scenario.random.chance(300) {
                    scenario.call(any, &key, Command::Update { value: &key });
                }
                scenario.call(any, &key, Command::Expire { ttl_s });
                self.current = Some(key);
            }
        }
        Ok((now_ms < END_MS).then(|| now_ms + scenario.random.between(SLACK_MS, TTL_MS - SLACK_MS)))
    }

    fn audit(&self, scenario: &mut Scenario, node: usize) -> Result<(), String> {
        for key in &self.logged_out {
            let (_, reply) = scenario.call(node, key, Command::Get);
            scenario.demand(reply == Reply::Null, key, "is back")?;
        }
        self.current.iter().try_for_each(|key| {
            let (_, reply) = scenario.call(node, key, Command::Get);
            scenario.demand(reply == Reply::String(key.clone()), key, "is lost")
        })
    }
}
