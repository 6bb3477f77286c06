//! Who is online in a room: users send heartbeats, and leave by falling silent. With a recorder,
//! the feed tells the same as the room.

use super::scenario::{Scenario, User};
use crate::recording::checks::last_events;
use crate::simulator::plan::NodeIndex;
use headcount_testkit::life::{Command, Reply};

const ROOM: &str = "room:lobby";
const FEED: &str = "hc:feed:room:";
const USERS: usize = 6;
const TTL_MS: u64 = 3_000;
/// The time to live of the last heartbeat of a user who stays, which outlasts the day.
const LAST_TTL_MS: u64 = 600_000;

#[derive(Clone, Copy, Default)]
struct Visitor {
    is_online: bool,
    /// Since when the heartbeats have had no gap, and the deadline of the last one.
    since_ms: u64,
    until_ms: u64,
}

#[derive(Default)]
pub struct Presence([Visitor; USERS]);

impl Presence {
    fn beat(&mut self, scenario: &mut Scenario, user: usize, ttl_ms: u64) -> Result<(), String> {
        let (any, members) = (scenario.any_node(), [user.to_string()]);
        let node = scenario.steady_or(any);
        scenario.call(node, ROOM, Command::Heartbeat { members: &members, ttl_s: ttl_ms })?;
        let (now_ms, visitor) = (scenario.now_ms(), &mut self.0[user]);
        if now_ms + scenario.slack_ms() >= visitor.until_ms {
            visitor.since_ms = now_ms;
        }
        visitor.until_ms = now_ms + ttl_ms;
        Ok(())
    }

    fn check(&self, scenario: &mut Scenario, node: NodeIndex) -> Result<(), String> {
        let (node, reply) = scenario.call(node, ROOM, Command::Members)?;
        let Reply::Members(members) = reply else { return Err(format!("{ROOM} is {reply:?}")) };
        let (now_ms, slack_ms) = (scenario.now_ms(), scenario.slack_ms());
        for (user, Visitor { since_ms, until_ms, .. }) in self.0.into_iter().enumerate() {
            let is_shown = members.contains(&user.to_string());
            let is_there = since_ms + slack_ms < now_ms && now_ms + slack_ms < until_ms;
            let is_missed = is_there && !is_shown && !scenario.is_away(node);
            scenario.demand(!is_missed, ROOM, &format!("lacks user {user}"))?;
            let is_ghost = is_shown && until_ms + slack_ms < now_ms;
            scenario.demand(!is_ghost, ROOM, &format!("still has user {user}"))?;
        }
        Ok(())
    }
}

impl User for Presence {
    fn act(&mut self, scenario: &mut Scenario) -> Result<Option<u64>, String> {
        let is_day = scenario.now_ms() < scenario.end_ms;
        for user in 0..USERS {
            self.0[user].is_online ^= scenario.random.chance(100);
            if self.0[user].is_online {
                self.beat(scenario, user, if is_day { TTL_MS } else { LAST_TTL_MS })?;
            }
        }
        let any = scenario.any_node();
        self.check(scenario, any)?;
        Ok(is_day.then(|| scenario.now_ms() + scenario.random.between(300, TTL_MS - 500)))
    }

    fn audit(&self, scenario: &mut Scenario, node: NodeIndex) -> Result<(), String> {
        self.check(scenario, node)?;
        if !scenario.features.records {
            return Ok(());
        }
        let node = scenario.route(node, FEED)?;
        let joined = last_events(&scenario.world, node, FEED);
        self.0.iter().enumerate().try_for_each(|(user, visitor)| {
            let has_joined = joined.get(&user) == Some(&true);
            let text = format!("and its feed on node {node} disagree on user {user}: {joined:?}");
            scenario.demand(has_joined == visitor.is_online, ROOM, &text)
        })
    }
}
