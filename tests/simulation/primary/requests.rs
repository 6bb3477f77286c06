//! Takes a request from its client's node to the primary, by the decisions of the real routing.

use super::commands::{Command, PREFIX, Reply, execute};
use super::world::{Way, World};
use headcount_base::key_slot;
use headcount_replication::{Owner, PrimaryRoute, QuorumOutcome, RosterEntry, Sender};
use headcount_testkit::engines::Node;

/// A client gives up after this long.
pub const PATIENCE_MS: u64 = 15_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    Answered(Reply),
    Refused(PrimaryRoute),
    /// The client got no reply.
    Closed,
}

#[derive(Clone, Debug)]
pub struct Request {
    pub key: &'static str,
    pub command: Command,
    pub asked_ms: u64,
    /// When a node has executed the command, and with what result.
    pub executed: Option<(u64, Reply)>,
    pub ended: Option<(u64, Outcome)>,
    /// The machine that has the request, and its boot.
    pub at: (usize, u32),
    sender: Sender,
    ticket: u64,
    /// When the request arrives at that machine.
    pub arrives_ms: u64,
}

impl Request {
    pub fn new(world: &World, at: usize, key: &'static str, command: Command) -> Request {
        let (asked_ms, at) = (world.now_ms, (at, world.machines[at].boots));
        let (executed, ended, sender) = (None, None, Sender::Client);
        Request { key, command, asked_ms, executed, ended, at, sender, ticket: 0, arrives_ms: 0 }
    }

    /// The time and the content of the reply, if the client has got one.
    pub fn answer(&self) -> Option<(u64, Reply)> {
        match self.ended? {
            (at_ms, Outcome::Answered(reply)) => Some((at_ms, reply)),
            _ => None,
        }
    }

    pub fn advance(&mut self, world: &mut World) {
        let machine = &world.machines[self.at.0];
        let is_gone = machine.node.is_none() || machine.boots != self.at.1;
        let outcome = match self.executed {
            _ if is_gone || world.now_ms >= self.asked_ms + PATIENCE_MS => Some(Outcome::Closed),
            _ if !machine.is_awake() || world.now_ms < self.arrives_ms => None,
            Some((_, reply)) => self.conclude(world, reply),
            None => self.route(world),
        };
        self.ended = outcome.map(|outcome| (world.now_ms, outcome));
    }

    fn route(&mut self, world: &mut World) -> Option<Outcome> {
        let machine = &world.machines[self.at.0];
        let Node { engine, .. } = machine.node.as_ref()?;
        if !engine.readiness().is_ready() {
            return Some(Outcome::Closed);
        }
        let (owners, roster) = (engine.slot_table().owners(), engine.roster());
        let writes = !matches!(self.command, Command::Get | Command::ReadJob(_));
        let followers_min =
            if writes { machine.config.one_address.rules.followers_min() } else { 0 };
        let route = match owners.of(key_slot(PREFIX.as_bytes()), self.sender) {
            Owner::ThisNode => engine.primary_role().route(followers_min, world.now_ms),
            Owner::Group(it) => {
                PrimaryRoute::Forward(roster.first_of(owners.name(it), RosterEntry::is_online)?)
            }
            Owner::Settling => PrimaryRoute::Wait,
        };
        match route {
            PrimaryRoute::Here => self.run(world),
            PrimaryRoute::Wait => None,
            PrimaryRoute::Forward(id) => {
                let to = id as usize - 1;
                let is_open =
                    world.way(self.at.0, to) == Way::Open && world.machines[to].node.is_some();
                if is_open && roster.member(id)?.is_online() {
                    (self.at, self.sender) = ((to, world.machines[to].boots), Sender::Peer);
                    self.arrives_ms = world.now_ms + world.random.between(1, world.delay_max_ms);
                }
                None
            }
            PrimaryRoute::NoQuorum | PrimaryRoute::NoReplicas => Some(Outcome::Refused(route)),
        }
    }

    fn run(&mut self, world: &mut World) -> Option<Outcome> {
        let machine = &mut world.machines[self.at.0];
        let (now, Node { engine, keyspace }) = (machine.now(world.now_ms), machine.node.as_ref()?);
        keyspace.extend_stamp_limit(now.wall_ms, || now.mono_ms);
        let reply = execute(keyspace, &format!("{PREFIX}{}", self.key), self.command, now.wall_ms);
        let reply = reply.expect("the right type");
        if self.command == Command::BlockingPop && reply.is_none() {
            self.arrives_ms = world.now_ms + 100;
            return None;
        }
        (self.executed, self.ticket) = (Some((world.now_ms, reply)), engine.progress().ticket());
        if !machine.config.one_address.rules.quorum {
            return Some(Outcome::Answered(reply));
        }
        machine.is_woken |= engine.primary_role().confirmations.request();
        None
    }

    fn conclude(&self, world: &mut World, reply: Reply) -> Option<Outcome> {
        let machine = &mut world.machines[self.at.0];
        let Node { engine, .. } = machine.node.as_ref()?;
        let lacks_disk =
            engine.settings().syncs_before_sending && engine.progress().durable() < self.ticket;
        match engine.primary_role().confirmations.outcome(&(self.ticket..=self.ticket))? {
            QuorumOutcome::Unknown => Some(Outcome::Closed),
            QuorumOutcome::Confirmed if lacks_disk => {
                machine.request_sync(world.now_ms);
                None
            }
            QuorumOutcome::Confirmed => Some(Outcome::Answered(reply)),
        }
    }
}
