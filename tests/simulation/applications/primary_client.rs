//! A client that sends its commands straight to the primary, as one that asks a Sentinel does.

use super::features::{PRIMARY_PREFIX, Primary};
use super::scenario::Scenario;
use super::troubles::Kind;
use crate::primary::commands::{Command, Reply, execute};
use crate::simulator::plan::NodeIndex;
use headcount_replication::forwarding::Class;
use headcount_replication::{PrimaryRoute, QuorumOutcome};

/// A client gives up after this long.
const TIMEOUT_MS: u64 = 3_000;
/// The interval at which a client looks for its reply.
pub const POLL_MS: u64 = 20;

/// A command that a primary has executed.
pub struct Request {
    pub command: Command,
    pub sent_ms: u64,
    key: String,
    node: NodeIndex,
    process: usize,
    reply: Reply,
    /// The drain that a majority has to confirm, with a quorum.
    drain: Option<u64>,
}

pub enum Answer {
    Waiting,
    Replied(Reply),
    /// The command may or may not take effect.
    Unknown,
}

impl Request {
    /// Sends a command to any node that takes itself for the primary. Returns `None` if none does.
    /// Without a quorum a fault can make two primaries, so the client pauses around the trouble.
    pub fn send(scenario: &mut Scenario, name: &str, command: Command) -> Option<Request> {
        let has_quorum = scenario.features.primary == Primary::WithQuorum;
        let (trouble, sent_ms) = (&scenario.trouble, scenario.now_ms());
        let troubled_ms = trouble.during_ms.start.saturating_sub(1_000)..trouble.recovered_ms();
        let is_troubled = trouble.kind != Kind::None && troubled_ms.contains(&sent_ms);
        if !has_quorum && is_troubled {
            return None;
        }
        let (key, first) = (format!("{PRIMARY_PREFIX}{name}"), scenario.any_node());
        let is_primary = |node: &NodeIndex| {
            scenario.executor(*node, &key) == Some(*node) && {
                let role = scenario.world.process(*node).engine.leadership.primary_role();
                role.route(Class::Decision, 0, scenario.world.now(*node).mono_ms)
                    == PrimaryRoute::Here
            }
        };
        let node =
            (first..first + scenario.nodes()).map(|it| it % scenario.nodes()).find(is_primary)?;
        let world = &mut scenario.world;
        let reply = world.with_keyspace(node, |it, now_ms| execute(it, &key, command, now_ms));
        let (reply, process) = (reply.expect("the right type"), world.process(node).number);
        let drain = has_quorum.then(|| world.request_probe(node));
        scenario.transcribe(node, &key, &format!("{command:?} = {reply:?}"));
        Some(Request { command, sent_ms, key, node, process, reply, drain })
    }

    pub fn answer(&self, scenario: &mut Scenario) -> Answer {
        let Some(drain) = self.drain else { return Answer::Replied(self.reply) };
        let process = scenario.world.awake(self.node).filter(|it| it.number == self.process);
        let role = process.map(|it| it.engine.leadership.primary_role());
        match role.and_then(|role| role.confirmations.outcome(&(drain..=drain))) {
            Some(QuorumOutcome::Confirmed) => Answer::Replied(self.reply),
            None if scenario.now_ms() < self.sent_ms + TIMEOUT_MS => Answer::Waiting,
            _ => {
                let text = format!("no reply to {:?} of {}", self.command, self.sent_ms);
                scenario.transcribe(self.node, &self.key, &text);
                Answer::Unknown
            }
        }
    }

    pub fn demand(&self, scenario: &Scenario, holds: bool, otherwise: &str) -> Result<(), String> {
        scenario.demand(holds, &self.key, otherwise)
    }
}
