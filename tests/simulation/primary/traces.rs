//! Scenarios that can be read in the files of `traces/`: each block has commands, a line `---`, and
//! what has happened. `UPDATE_GOLDENFILES=1` in the environment rewrites them.

use super::cluster::Way;
use super::commands::Command as Request;
use super::run::{Fault, Run};
use headcount_replication::forwarding::Class;
use headcount_replication::message::{ControlMessage, KIND_BATCH, KIND_CONTROL, KIND_STATES};
use headcount_replication::{Packet, PeerFrame, PrimaryRoute, QuorumMessage};
use std::error::Error;

/// The nodes are numbered from 1.
#[derive(goldenscript::Command)]
enum Command {
    Set(usize, u64),
    Get(usize),
    /// Drops all packets between two nodes.
    Cut(usize, usize),
    Heal,
    Failover(usize),
    /// Lets this number of milliseconds pass, and shows the messages of the primary's protocol.
    Watch(u64),
    /// The same without the messages.
    Run(u64),
}

/// Three nodes with `primary-quorum yes`, of which the first is the primary.
struct Cluster {
    run: Run,
    began_ms: u64,
}

impl Cluster {
    fn roles(&self) -> Vec<String> {
        let world = &self.run.world;
        let role = |at: usize| {
            let route = world.role(at)?.route(Class::Decision, 0, world.now(at).mono_ms);
            world.primary_at(at)?;
            let text = match route {
                PrimaryRoute::Here | PrimaryRoute::Local => "executes commands".to_owned(),
                PrimaryRoute::Wait => "lets commands wait".to_owned(),
                PrimaryRoute::Forward(primary) => {
                    let member = world.roster(at)?.member(primary)?;
                    let relay = member.tunnel.as_ref().map(|it| format!(" through n{}", it.relay));
                    format!("follows n{primary}{}", relay.unwrap_or_default())
                }
                PrimaryRoute::NoQuorum | PrimaryRoute::NoReplicas => "refuses commands".to_owned(),
            };
            Some(format!("n{} {text}", at + 1))
        };
        (0..3).filter_map(role).collect()
    }

    fn pass(&mut self, ms: u64, shows_messages: bool) -> String {
        let (end_ms, mut text) = (self.run.world.now_ms + ms, String::new());
        while self.run.world.now_ms < end_ms {
            let before = self.roles();
            self.run.world.trace = shows_messages.then(Vec::new);
            self.run.pass(1);
            let frames = self.run.world.trace.take().into_iter().flatten();
            let mut lines = Vec::from_iter(frames.filter_map(|(from, to, frame)| {
                Some(format!("n{} → n{} {}", from + 1, to + 1, describe(&frame)?))
            }));
            lines.extend(self.roles().into_iter().filter(|role| !before.contains(role)));
            let ended = self.run.ended.drain(..);
            lines
                .extend(ended.filter_map(|it| {
                    Some(format!("client: {:?} → {:?}", it.command, it.ended?.1))
                }));
            let at_ms = self.run.world.now_ms - self.began_ms;
            text.extend(lines.iter().map(|line| format!("{at_ms:5} ms  {line}\n")));
        }
        text
    }
}

impl goldenscript::Runner for Cluster {
    type Command = Command;

    fn run(
        &mut self,
        command: &Command,
        _: &goldenscript::Context,
    ) -> Result<String, Box<dyn Error>> {
        match *command {
            Command::Set(node, value) => self.run.send(node - 1, "session", Request::Set(value)),
            Command::Get(node) => self.run.send(node - 1, "session", Request::Get),
            Command::Cut(one, other) => self.run.apply(Fault::Cut(other - 1, Way::Silent), one - 1),
            Command::Heal => self.run.recover(),
            Command::Failover(node) => self.run.apply(Fault::Failover, node - 1),
            Command::Watch(ms) => return Ok(self.pass(ms, true)),
            Command::Run(ms) => return Ok(self.pass(ms, false)),
        }
        Ok(String::new())
    }
}

#[test]
fn failovers_go_as_their_traces_say() -> std::io::Result<()> {
    ["deposed", "one_link", "hand_over"].into_iter().try_for_each(|name| {
        let mut run = Run::start(1, &["main"; 3], "primary-quorum yes", 1);
        run.pass(5_100 - run.world.now_ms);
        run.ended.clear();
        let cluster = &mut Cluster { began_ms: run.world.now_ms, run };
        goldenscript::run(cluster, format!("primary/traces/{name}"))
    })
}

/// Names a frame that concerns the primary.
fn describe(frame: &PeerFrame) -> Option<&'static str> {
    let message = match frame.kind {
        KIND_BATCH => return Some("batch"),
        KIND_STATES => return Some("fetched states"),
        KIND_CONTROL => ControlMessage::read(&frame.payload)?,
        _ => return None,
    };
    let ControlMessage::Gossip(bytes) = message else { return None };
    match Packet::read(&bytes) {
        Packet::Appointment(()) => Some("appointment"),
        Packet::Quorum(QuorumMessage::Vote(_)) => Some("vote"),
        Packet::Quorum(QuorumMessage::Probe(_)) => Some("probe"),
        Packet::Quorum(QuorumMessage::Confirm { .. }) => Some("confirmation"),
        _ => None,
    }
}
