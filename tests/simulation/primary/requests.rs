//! Executes a request on the node that has it, or decides by the real routing where it goes.

use super::cluster::{Cluster, Link};
use super::commands::{Command, PREFIX, Reply};
use super::forwarding::Hop;
use super::waits::DrainWait;
use super::work::{Execution, Work};
use headcount_base::{NodeId, key_slot};
use headcount_config::KeyLevel;
use headcount_replication::forwarding::{
    Class, Retries, RoutingFacts, Target, TargetSearch, Verdict,
};
use headcount_replication::{Owner, QuorumOutcome, RosterEntry, Sender};
use headcount_store::ReclaimedPop;

/// A client gives up after this long.
pub const PATIENCE_MS: u64 = 15_000;
/// The interval at which a blocked client notices merges and moves. A push serves it at once.
const BLOCKED_MS: u64 = 100;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    Answered(Reply),
    /// The client was told that nothing was done, because of this target.
    Refused(Target),
    /// The client got no reply, or UNKNOWN.
    Closed,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Stage {
    #[default]
    Routing,
    /// The request is forwarded once its target has the earlier writes of its client.
    Sending(DrainWait),
    /// The request waits for this drain, whose probe brings the counts of the other nodes.
    Fetching(u64),
    /// A reclaimed element waits for a majority to confirm this drain. Its return ends the verdict.
    Reclaimed(u64, Verdict),
    Blocked,
    /// The reply waits for this drain.
    Executed(u64),
    /// The reply waits until the node that has forwarded the request has its writes.
    Showing(DrainWait),
    /// The outcome is on its way to the client's node, which routes the request again without one.
    Returning(Option<Outcome>),
}

/// Who waits for a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Caller {
    Client,
    /// Nobody waits, and the client knows that the request may take effect.
    Gone,
    /// Nobody waits, and the request was refused or sent again. It must have no effect.
    Withdrawn,
    /// The primary returns a popped element.
    Primary,
}

/// Where a request has written.
#[derive(Clone, Copy, Debug)]
pub struct Written {
    /// The machine and its boot.
    pub at: (usize, u32),
    pub drain: u64,
}

#[derive(Clone, Debug)]
pub struct Request<W = Command> {
    pub key: &'static str,
    pub command: W,
    pub caller: Caller,
    pub asked_ms: u64,
    /// When a node has executed the command, and with what result.
    pub executed: Option<(u64, Reply)>,
    /// The position of that among all executions.
    pub ordinal: u64,
    pub ended: Option<(u64, Outcome)>,
    pub stage: Stage,
    /// The machine that has the request, and its boot.
    pub at: (usize, u32),
    /// When the request arrives at that machine, or its pause ends.
    pub arrives_ms: u64,
    /// The link on which the request travels, until it has arrived.
    pub link: Option<Link>,
    pub retries: Retries,
    pub search: Option<TargetSearch>,
    /// The machines that have forwarded the request, beginning with the client's.
    pub path: Vec<Hop>,
    pub pop_ticket: Option<u64>,
    /// What a primary returns to the queue.
    pub reclaimed: Vec<ReclaimedPop>,
    /// Whether the process of the client's own node has ended while the request was in progress.
    pub has_lost_home: bool,
    /// Whether a probe has fetched the counts of the other nodes since the request arrived.
    pub has_counts: bool,
    pub written: Option<Written>,
    /// The drain of the client's node that has the last write of the same connection.
    pub earlier_drain: Option<u64>,
    /// The link whose origin has closed the channel, and when word of that can reach its target.
    pub closing: Option<(Link, u64)>,
}

impl<W: Work> Request<W> {
    pub fn new(world: &Cluster, at: usize, key: &'static str, command: W) -> Request<W> {
        Request {
            key,
            command,
            caller: Caller::Client,
            asked_ms: world.now_ms,
            executed: None,
            ordinal: 0,
            ended: None,
            stage: Stage::Routing,
            at: (at, world.servers[at].boots),
            arrives_ms: 0,
            link: None,
            retries: Retries::default(),
            search: None,
            path: Vec::new(),
            pop_ticket: None,
            reclaimed: Vec::new(),
            has_lost_home: false,
            has_counts: false,
            written: None,
            earlier_drain: None,
            closing: None,
        }
    }

    /// The time and the content of the reply, if the client has got one.
    pub fn answer(&self) -> Option<(u64, Reply)> {
        match self.ended? {
            (at_ms, Outcome::Answered(reply)) => Some((at_ms, reply)),
            _ => None,
        }
    }

    /// The client's machine, and its boot.
    pub fn home(&self) -> (usize, u32) {
        self.path.first().map_or(self.at, |hop| hop.at)
    }

    /// Takes all steps that are due. Returns the copy that goes on beyond a broken link, if any.
    pub fn advance(&mut self, world: &mut Cluster) -> Option<Request<W>> {
        let orphan = self.notice_broken_link(world);
        self.has_lost_home = self.caller == Caller::Client && !world.runs(self.home());
        if !world.runs(if self.caller == Caller::Client { self.home() } else { self.at })
            || world.now_ms >= self.asked_ms + PATIENCE_MS
            || self.is_cancelled(world)
        {
            self.end(world, Outcome::Closed);
        }
        while self.ended.is_none() && self.arrive(world) {
            let Some(stage) = self.next_stage(world) else { break };
            self.stage = stage;
        }
        orphan
    }

    fn next_stage(&mut self, world: &mut Cluster) -> Option<Stage> {
        let engine = world.engine(self.at.0)?;
        let closed = Some(Stage::Returning(Some(Outcome::Closed)));
        match self.stage {
            Stage::Returning(outcome) => self.send_back(world, outcome),
            Stage::Reclaimed(drain, verdict) => self.return_reclaimed(world, drain, verdict),
            Stage::Sending(wait) => self.await_target(world, wait),
            Stage::Fetching(drain) => self.await_counts(world, drain),
            Stage::Executed(drain) => self.await_majority(world, drain),
            Stage::Showing(wait) => self.await_origin(world, wait),
            _ if !engine.handles().readiness.is_ready() => closed,
            Stage::Routing | Stage::Blocked => self.route(world),
        }
    }

    fn return_reclaimed(
        &mut self,
        world: &mut Cluster,
        drain: u64,
        verdict: Verdict,
    ) -> Option<Stage> {
        let has_stored = self.outcome(world, drain, Class::Decision)? == QuorumOutcome::Confirmed;
        let (at, group) = (self.at.0, world.group_of(self.at.0));
        let is_back = world.with_keyspace(at, |keyspace, now_ms| {
            keyspace.pop_records().return_popped(&self.reclaimed, has_stored, now_ms)
        });
        if !is_back? {
            return Some(Stage::Returning(Some(Outcome::Closed)));
        }
        world.servers[at].pops.confirm(group, &[verdict]);
        self.note_execution(world, Target::AsPrimary, Some(1))
    }

    /// The class of the request on a running machine. A read after WATCH is a decision unless that
    /// machine is in step (D4).
    pub(super) fn class_on(&self, world: &Cluster, at: (usize, u32)) -> Class {
        let is_in_step = world.role(at.0).is_some_and(|it| it.is_in_step(world.now(at.0).mono_ms));
        match (self.command.class(), self.command.watcher()) {
            (Class::Read, Some(watcher)) if watcher != at && !is_in_step => Class::Decision,
            (class, _) => class,
        }
    }

    fn target(&self, world: &Cluster) -> Option<Target> {
        let (at, role) = (self.at.0, world.role(self.at.0)?);
        let (class, slots) =
            (self.class_on(world, self.at), world.engine(at)?.handles().slot_table);
        let sender = if self.path.is_empty() { Sender::Client } else { Sender::Peer };
        let owner = Some(slots.owners().of(key_slot(PREFIX.as_bytes()), sender));
        let owner = owner.filter(|it| *it != Owner::ThisNode);
        let rules = world.nodes[at].config.one_address.rules;
        let followers_min = if self.command.writes() { rules.followers_min() } else { 0 };
        let lacks_counts = W::IS_BY_CLASS && role.holds_replies() && !self.has_counts;
        let awaits_release = class == Class::Decision && slots.is_unreleased(PREFIX.as_bytes());
        let unreleased = slots.route_of_unreleased().filter(|_| awaits_release);
        let role = unreleased.unwrap_or(role.route(class, followers_min, world.now(at).mono_ms));
        Some(RoutingFacts { owner, role, lacks_counts, ..RoutingFacts::default() }.target())
    }

    fn route(&mut self, world: &mut Cluster) -> Option<Stage> {
        let (target, roster) = (self.target(world)?, world.roster(self.at.0)?);
        let is_online = |node: NodeId| roster.member(node).is_some_and(RosterEntry::is_online);
        let has_origin =
            self.path.last().is_none_or(|hop| is_online(NodeId::new(hop.at.0 as u32 + 1)));
        self.has_counts &= target.is_here();
        match (self.stage, target) {
            (Stage::Blocked, _) if !target.is_here() || !has_origin => Some(Stage::Returning(None)),
            (_, Target::Local | Target::AsPrimary) => self.run(world, target),
            (_, Target::AfterProbe) => Some(Stage::Fetching(world.request_probe(self.at.0))),
            (_, Target::AfterForwarding | Target::AfterHandover) => None,
            (_, Target::Primary(node)) => {
                self.forward(world, target, Some(node).filter(|it| is_online(*it)))
            }
            (_, Target::Group(it)) => {
                let owners = world.engine(self.at.0)?.handles().slot_table.owners();
                self.forward(
                    world,
                    target,
                    roster.first_of(owners.name(it), RosterEntry::is_online),
                )
            }
            (_, Target::NoQuorum | Target::NoReplicas) => {
                Some(Stage::Returning(Some(Outcome::Refused(target))))
            }
        }
    }

    fn run(&mut self, world: &mut Cluster, target: Target) -> Option<Stage> {
        let (at, role) = (self.at, world.role(self.at.0)?);
        let keeps_origin = role.is_unserved() && role.set_keeps_origin(KeyLevel::ByClass);
        let is_own = self.path.is_empty() && self.command.blocks();
        let pop_ticket = if is_own { Some(world.random.next()) } else { self.pop_ticket };
        let name = &format!("{PREFIX}{}", self.key);
        let reply = world.with_keyspace(at.0, |keyspace, now_ms| {
            self.command.execute(Execution { keyspace, name, at, pop_ticket, keeps_origin, now_ms })
        });
        if self.command.blocks() && reply.is_none() {
            self.arrives_ms = world.now_ms + BLOCKED_MS;
            return Some(Stage::Blocked);
        }
        self.pop_ticket = pop_ticket;
        self.note_execution(world, target, reply)
    }

    fn note_execution(
        &mut self,
        world: &mut Cluster,
        target: Target,
        reply: Reply,
    ) -> Option<Stage> {
        let at = self.at;
        let holds_reply = target == Target::AsPrimary && world.role(at.0)?.holds_replies();
        world.executions += 1;
        (self.executed, self.ordinal) = (Some((world.now_ms, reply)), world.executions);
        let drain = world.engine(at.0)?.handles().progress.ticket();
        self.written = self.command.writes().then_some(Written { at, drain });
        match holds_reply {
            true => Some(Stage::Executed(world.request_probe(at.0))),
            false => self.begin_reply(world),
        }
    }
}
