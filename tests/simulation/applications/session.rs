//! Sessions that are renewed by GETEX or EXPIRE, changed by SET with XX, and logged out meanwhile.

use super::scenario::{Scenario, User};
use headcount_testkit::life::{Command, Reply};

const TTL_MS: u64 = 2_000;
/// The time to live of the last renewal, which outlasts the run.
const LAST_TTL_MS: u64 = 600_000;

pub struct Session {
    user: usize,
    /// The key of the current session, which is also its value.
    current: Option<String>,
    /// Until when the current session lasts. Only a user who had to wait comes later.
    expires_ms: u64,
    logged_out: Vec<String>,
}

impl Session {
    pub fn new(user: usize) -> Session {
        Session { user, current: None, expires_ms: 0, logged_out: Vec::new() }
    }
}

impl User for Session {
    fn act(&mut self, scenario: &mut Scenario) -> Result<Option<u64>, String> {
        let (now_ms, any) = (scenario.now_ms(), scenario.any_node());
        let node = scenario.steady_or(any);
        let ttl_s = if now_ms < scenario.end_ms { TTL_MS } else { LAST_TTL_MS };
        let slack_ms = scenario.slack_ms();
        if let Some(key) = &self.current {
            scenario.route(node, key)?;
        }
        let is_in_time = scenario.now_ms() + slack_ms <= self.expires_ms;
        let (now_ms, node) =
            (scenario.now_ms(), if scenario.is_away(node) { scenario.steady_node() } else { node });
        self.expires_ms = now_ms + ttl_s;
        match self.current.take().filter(|_| is_in_time) {
            None => {
                let key = format!("session:{}:{now_ms}", self.user);
                scenario.call(node, &key, Command::Set { value: &key, ttl_s: Some(ttl_s) })?;
                scenario.call(any, &key, Command::Expire { ttl_s })?;
                self.current = Some(key);
            }
            Some(key) if scenario.random.chance(100) => {
                scenario.call(node, &key, Command::Del)?;
                scenario.call(any, &key, Command::Update { value: &key })?;
                scenario.call(any, &key, Command::Expire { ttl_s: LAST_TTL_MS })?;
                self.logged_out.push(key);
            }
            Some(key) => {
                let (_, reply) = scenario.call(node, &key, Command::GetEx { ttl_s })?;
                scenario.demand(reply == Reply::String(key.clone()), &key, "is lost")?;
                if scenario.random.chance(300) {
                    scenario.call(any, &key, Command::Update { value: &key })?;
                }
                scenario.call(any, &key, Command::Expire { ttl_s })?;
                self.current = Some(key);
            }
        }
        Ok((now_ms < scenario.end_ms)
            .then(|| now_ms + scenario.random.between(slack_ms, TTL_MS - slack_ms)))
    }

    fn audit(&self, scenario: &mut Scenario, node: usize) -> Result<(), String> {
        for key in &self.logged_out {
            let (_, reply) = scenario.call(node, key, Command::Get)?;
            scenario.demand(reply == Reply::Null, key, "is back")?;
        }
        self.current.iter().try_for_each(|key| {
            let (_, reply) = scenario.call(node, key, Command::Get)?;
            scenario.demand(reply == Reply::String(key.clone()), key, "is lost")
        })
    }
}
