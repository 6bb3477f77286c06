//! Executes a request on the node that has it, or decides by the real routing where it goes.

use super::cluster::Cluster;
use super::commands::{Command, PREFIX, Reply, execute_with_ticket};
use super::forwarding::Hop;
use headcount_base::{NodeId, key_slot};
use headcount_replication::forwarding::{
    Class, Retries, RoutingFacts, Target, TargetSearch, Verdict,
};
use headcount_replication::{Owner, QuorumOutcome, RosterEntry, Sender};
use headcount_store::PoppedElement;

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
    /// A reclaimed element waits for a majority to confirm this drain, which ends its verdict.
    Reclaimed(u64, Verdict),
    Blocked,
    /// The reply waits for this drain.
    Executed(u64),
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

#[derive(Clone, Debug)]
pub struct Request {
    pub key: &'static str,
    pub command: Command,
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
    /// The machine that it comes from, until it has arrived.
    pub from: Option<usize>,
    pub retries: Retries,
    pub search: Option<TargetSearch>,
    /// The machines that have forwarded the request, beginning with the client's.
    pub path: Vec<Hop>,
    pub pop_ticket: Option<u64>,
    /// What a primary returns to the queue.
    pub reclaimed: Vec<PoppedElement>,
    /// Whether the process of the client's own node has ended while the request was in progress.
    pub has_lost_home: bool,
}

impl Request {
    pub fn new(world: &Cluster, at: usize, key: &'static str, command: Command) -> Request {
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
            from: None,
            retries: Retries::default(),
            search: None,
            path: Vec::new(),
            pop_ticket: None,
            reclaimed: Vec::new(),
            has_lost_home: false,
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

    pub fn writes(&self) -> bool {
        !matches!(self.command, Command::Get | Command::ReadJob(_))
    }

    /// Takes all steps that are due. Returns the copy that goes on beyond a broken link, if any.
    pub fn advance(&mut self, world: &mut Cluster) -> Option<Request> {
        let orphan = self.notice_broken_link(world);
        self.has_lost_home = self.caller == Caller::Client && !world.runs(self.home());
        if !world.runs(if self.caller == Caller::Client { self.home() } else { self.at })
            || world.now_ms >= self.asked_ms + PATIENCE_MS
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
        let (at, engine) = (self.at.0, world.engine(self.at.0)?);
        let outcome =
            |first, last| engine.leadership.primary_role().confirmations.outcome(&(first..=last));
        let closed = Some(Stage::Returning(Some(Outcome::Closed)));
        match self.stage {
            Stage::Returning(outcome) => self.send_back(world, outcome),
            Stage::Reclaimed(drain, verdict) => match outcome(drain, drain)? {
                QuorumOutcome::Confirmed => {
                    let group = world.group_of(at);
                    world.servers[at].pops.confirm(group, &[verdict]);
                    self.run(world)
                }
                QuorumOutcome::Unknown => closed,
            },
            Stage::Executed(drain) if outcome(drain, drain)? == QuorumOutcome::Unknown => closed,
            Stage::Executed(drain) => {
                if engine.settings().syncs_before_sending
                    && engine.handles().progress.durable() < drain
                {
                    world.begin_sync(at);
                    return None;
                }
                Some(Stage::Returning(Some(Outcome::Answered(self.executed?.1))))
            }
            _ if !engine.handles().readiness.is_ready() => closed,
            Stage::Routing | Stage::Blocked => self.route(world),
        }
    }

    fn route(&mut self, world: &mut Cluster) -> Option<Stage> {
        let engine = world.engine(self.at.0)?;
        let rules = world.nodes[self.at.0].config.one_address.rules;
        let (owners, roster) = (engine.handles().slot_table.owners(), engine.leadership.roster());
        let sender = if self.path.is_empty() { Sender::Client } else { Sender::Peer };
        let owner = Some(owners.of(key_slot(PREFIX.as_bytes()), sender));
        let owner = owner.filter(|it| *it != Owner::ThisNode);
        let followers_min = if self.writes() { rules.followers_min() } else { 0 };
        let mono_ms = world.now(self.at.0).mono_ms;
        let role = engine.leadership.primary_role().route(Class::Decision, followers_min, mono_ms);
        let slots = engine.handles().slot_table;
        let unreleased = slots.route_of_unreleased();
        let role = unreleased.filter(|_| slots.is_unreleased(PREFIX.as_bytes())).unwrap_or(role);
        let target = RoutingFacts { owner, role, ..RoutingFacts::default() }.target();
        let is_online = |node: NodeId| roster.member(node).is_some_and(RosterEntry::is_online);
        let has_origin =
            self.path.last().is_none_or(|hop| is_online(NodeId::new(hop.at.0 as u32 + 1)));
        match (self.stage, target) {
            (Stage::Blocked, _) if !target.is_here() || !has_origin => Some(Stage::Returning(None)),
            (_, Target::Local | Target::AsPrimary) => self.run(world),
            (_, Target::AfterForwarding | Target::AfterHandover | Target::AfterProbe) => None,
            (_, Target::Primary(node)) => {
                self.forward(world, target, Some(node).filter(|it| is_online(*it)))
            }
            (_, Target::Group(it)) => self.forward(
                world,
                target,
                roster.first_of(owners.name(it), RosterEntry::is_online),
            ),
            (_, Target::NoQuorum | Target::NoReplicas) => {
                Some(Stage::Returning(Some(Outcome::Refused(target))))
            }
        }
    }

    fn run(&mut self, world: &mut Cluster) -> Option<Stage> {
        let holds_replies = world.role(self.at.0)?.holds_replies();
        let is_own = self.path.is_empty() && self.command == Command::BlockingPop;
        let ticket = if is_own { Some(world.random.next()) } else { self.pop_ticket };
        let name = format!("{PREFIX}{}", self.key);
        let reply = world.with_keyspace(self.at.0, |keyspace, now_ms| match &self.reclaimed[..] {
            [] => execute_with_ticket(keyspace, &name, self.command, ticket, now_ms),
            elements => Ok(keyspace.pop_records().return_popped(elements, now_ms).then_some(1)),
        });
        let reply = reply.expect("the right type");
        if self.command == Command::BlockingPop && reply.is_none() {
            self.arrives_ms = world.now_ms + BLOCKED_MS;
            return Some(Stage::Blocked);
        }
        (world.executions, self.pop_ticket) = (world.executions + 1, ticket);
        (self.executed, self.ordinal) = (Some((world.now_ms, reply)), world.executions);
        let drain = holds_replies.then(|| world.request_probe(self.at.0));
        Some(drain.map_or(Stage::Returning(Some(Outcome::Answered(reply))), Stage::Executed))
    }
}
