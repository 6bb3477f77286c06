//! Carries requests, replies and the verdicts on pops between machines. What follows a failure is
//! decided by `replication::forwarding`, as in the server.

use super::cluster::{Cluster, Link, Way};
use super::commands::{Command, number};
use super::requests::{Caller, Outcome, Request, Stage};
use super::work::Work;
use headcount_base::{MonoMs, NodeId};
use headcount_replication::forwarding::{
    ChannelEnd, Class, Retries, RetryStep, SearchStep, Target, TargetSearch, TargetState,
    Unanswered, Verdict, Waiting, pause_before_hop_ms,
};
use headcount_replication::{Contact, PrimaryRole, RosterEntry};
use headcount_store::{PopSource, ReclaimedPop};

/// How long a node looks for a target.
const SEARCH_MS: u64 = 8_000;

/// A machine that has forwarded a request, and waits for the reply.
#[derive(Clone, Debug)]
pub struct Hop {
    pub at: (usize, u32),
    to: (usize, u32),
    link: Link,
    target: Target,
    retries: Retries,
}

impl Hop {
    /// Whether the machine knows that its link has ended.
    fn is_broken(&self, world: &Cluster) -> bool {
        let peer = || world.roster(self.at.0)?.member(NodeId::new(self.to.0 as u32 + 1));
        let is_lost = || peer().is_none_or(|it| it.contact == Contact::Lost);
        let has_ended = match world.way_of(self.link) {
            Way::Reset => true,
            Way::Open => !world.runs(self.to) || is_lost(),
            Way::Silent => is_lost() || world.link(self.at.0, self.to.0) != self.link,
        };
        has_ended && world.runs(self.at) && world.is_awake(self.at.0)
    }
}

impl<W: Work> Request<W> {
    /// Whether the machine that has the request knows that its channel was closed.
    pub fn is_cancelled(&self, world: &Cluster) -> bool {
        self.closing.is_some_and(|(link, arrives_ms)| {
            world.now_ms >= arrives_ms && world.way_of(link) == Way::Open
        })
    }

    /// Whether a machine stops waiting for the reply to a read or an update (D6).
    fn is_given_up_by(&self, world: &Cluster, at: (usize, u32)) -> bool {
        let gives_up = |role: &PrimaryRole| {
            role.is_unserved() && (self.command.is_repeatable() || role.is_primary_silent())
        };
        world.runs(at)
            && world.is_awake(at.0)
            && world.role(at.0).is_some_and(gives_up)
            && self.class_on(world, at) != Class::Decision
    }

    /// Returns whether the machine that has the request can work on it now.
    pub fn arrive(&mut self, world: &Cluster) -> bool {
        let has_arrived = world.now_ms >= self.arrives_ms
            && world.runs(self.at)
            && world.is_awake(self.at.0)
            && self.link.is_none_or(|link| world.way_of(link) == Way::Open);
        if has_arrived && self.link.take().is_some() && matches!(self.stage, Stage::Returning(_)) {
            self.path.pop();
        }
        has_arrived
    }

    fn send_to(&mut self, world: &mut Cluster, to: (usize, u32), link: Link, pause_ms: u64) {
        let delay_ms = world.delay_ms(link);
        (self.link, self.at, self.search) = (Some(link), to, None);
        self.arrives_ms = world.now_ms + pause_ms + delay_ms;
    }

    /// Sends the request to a node, or goes on searching if there is none or no link to it.
    pub fn forward(
        &mut self,
        world: &mut Cluster,
        target: Target,
        node: Option<NodeId>,
    ) -> Option<Stage> {
        let refused = Some(Stage::Returning(Some(Outcome::Refused(target))));
        let hops = self.path.len() as u8;
        let Some(pause_ms) = pause_before_hop_ms(hops, matches!(target, Target::Primary(_))) else {
            return refused;
        };
        let to = node.map(|id| id.get() as usize - 1).map(|at| (at, world.servers[at].boots));
        let hop = to.map(|to| {
            let link = world.link(self.at.0, to.0);
            Hop { at: self.at, to, link, target, retries: self.retries }
        });
        let hop = hop.filter(|hop| !hop.is_broken(world));
        let sending = node.filter(|_| hop.is_some()).and_then(|it| self.begin_sending(world, it));
        let Some(hop) = hop.filter(|_| sending.is_none()) else {
            let search = self
                .search
                .get_or_insert(TargetSearch::begin(MonoMs::new(world.now_ms), SEARCH_MS));
            let step = search.attempt_failed(TargetState::Unusable, MonoMs::new(world.now_ms));
            let SearchStep::TryAgain { pause_ms } = step else { return refused };
            if sending.is_none() {
                self.arrives_ms = world.now_ms + pause_ms;
            }
            return sending;
        };
        if self.path.is_empty() && self.command.blocks() {
            self.pop_ticket = Some(world.random.next());
        }
        self.send_to(world, hop.to, hop.link, pause_ms);
        self.retries = Retries::default();
        self.path.push(hop);
        None
    }

    /// Takes an outcome one machine closer to the client.
    pub fn send_back(&mut self, world: &mut Cluster, outcome: Option<Outcome>) -> Option<Stage> {
        match (self.path.last(), outcome) {
            _ if self.caller != Caller::Client => self.end(world, Outcome::Closed),
            (Some(hop), _) => self.send_to(world, hop.at, hop.link.reversed(), 0),
            (None, Some(outcome)) => self.end(world, outcome),
            (None, None) => {
                self.give_verdict(world, true);
                return Some(Stage::Routing);
            }
        }
        None
    }

    pub fn end(&mut self, world: &mut Cluster, outcome: Outcome) {
        self.give_verdict(world, outcome == Outcome::Closed);
        self.ended = Some((world.now_ms, outcome));
    }

    fn give_verdict(&mut self, world: &mut Cluster, is_missed: bool) {
        let home = self.home();
        let is_known = self.caller == Caller::Client && world.runs(home);
        if let Some(ticket) = self.pop_ticket.take().filter(|_| is_known) {
            let (verdict, group) =
                (Verdict { ticket, is_missed, hops: 0 }, world.group_of_keys(home.0));
            let now_ms = MonoMs::new(world.now_ms);
            world.servers[home.0].pops.queue(&group, verdict, now_ms);
        }
    }

    /// Has a machine whose link has ended decide about the request. Returns the copy beyond it.
    pub fn notice_broken_link(&mut self, world: &mut Cluster) -> Option<Request<W>> {
        let has_ended = |hop: &Hop| hop.is_broken(world) || self.is_given_up_by(world, hop.at);
        let index = self.path.iter().position(has_ended);
        let index = index.filter(|_| self.caller == Caller::Client)?;
        let mut orphan = self.clone();
        let Hop { at, to, link, target, mut retries } = self.path.drain(index..).next()?;
        let has_stopped = !world.runs(to) && world.nodes[to.0].stops_ms.is_some();
        let is_unread =
            has_stopped && self.at == to && self.link == Some(link) && self.executed.is_none();
        let end = if is_unread { ChannelEnd::Closed } else { ChannelEnd::Broken };
        let unanswered = match &self.command {
            it if it.blocks() => {
                Unanswered::Blocked(Waiting { resumes: true, is_cancelled: false })
            }
            it if it.is_repeatable() => Unanswered::Repeatable,
            _ => Unanswered::Writes,
        };
        let step = retries.channel_ended(end, unanswered, MonoMs::new(world.now_ms), SEARCH_MS);
        (self.at, self.retries, self.arrives_ms) = (at, retries, world.now_ms);
        (self.link, self.search, self.executed) = (None, None, None);
        (self.has_counts, self.written) = (false, None);
        (self.stage, orphan.caller) = match step {
            RetryStep::Resend { pause_ms, search } => {
                (self.search, self.arrives_ms) = (Some(search), world.now_ms + pause_ms);
                (Stage::Routing, Caller::Withdrawn)
            }
            RetryStep::Refuse => {
                (Stage::Returning(Some(Outcome::Refused(target))), Caller::Withdrawn)
            }
            RetryStep::Resume => (Stage::Returning(None), Caller::Gone),
            RetryStep::Unknown => (Stage::Returning(Some(Outcome::Closed)), Caller::Gone),
            RetryStep::Unblock | RetryStep::LoseWatch => unreachable!("no client asks for these"),
        };
        if W::IS_BY_CLASS {
            orphan.closing = Some((link, world.now_ms + world.delay_ms(link)));
        }
        Some(orphan)
    }
}

/// Sends a machine's verdicts, and returns the requests that put missed elements back.
pub fn settle_pops(world: &mut Cluster, at: usize) -> Vec<Request> {
    let (now_ms, mono_ms) = (world.now_ms, world.now(at).mono_ms);
    let Some(role) = world.awake(at).map(|node| node.engine.leadership.primary_role().clone())
    else {
        return Vec::new();
    };
    if !world.servers[at].pops.is_empty() {
        let digest = world.process(at).engine.leadership.roster().digest();
        world.servers[at].pops.note_roster(digest);
    }
    for group in world.servers[at].pops.groups() {
        let node = match group == world.nodes[at].group {
            true => role.followed(),
            false => world.roster(at).and_then(|it| it.first_of(&group, RosterEntry::is_online)),
        };
        let is_reached =
            |to: &usize| world.way_of(world.link(at, *to)) == Way::Open && world.is_awake(*to);
        let Some(to) = node.map(|id| id.get() as usize - 1).filter(is_reached) else { continue };
        let verdicts = world.servers[at].pops.verdicts(&group);
        verdicts
            .iter()
            .for_each(|it| world.servers[to].pops.receive(*it, &group, MonoMs::new(now_ms)));
        world.servers[at].pops.confirm(&group, &verdicts);
    }
    if role.serves(mono_ms) { reclaim_pops(world, at) } else { Vec::new() }
}

/// Has a primary act on the verdicts for its group.
fn reclaim_pops(world: &mut Cluster, at: usize) -> Vec<Request> {
    let group = world.group_of(at);
    let (mut missed, delivered): (Vec<Verdict>, Vec<Verdict>) =
        world.servers[at].pops.verdicts(group).into_iter().partition(|it| it.is_missed);
    let tickets = |verdicts: &[Verdict]| Vec::from_iter(verdicts.iter().map(|it| it.ticket));
    let pops = world.operate(at, |engine, keyspace, now| {
        let (records, now_ms) = (keyspace.pop_records(), now.wall_ms.get());
        assert!(delivered.is_empty() || records.delete(&tickets(&delivered), now_ms));
        if !missed.is_empty() {
            keyspace.pop_records().retain_recorded(&mut missed, |it| it.ticket, now_ms);
        }
        engine.leadership.reclaim_pops(
            keyspace,
            &tickets(&missed),
            engine.membership.slot_map(),
            now,
        )
    });
    world.servers[at].pops.confirm(group, &delivered);
    let request = |pop: ReclaimedPop| {
        let source = &pop.elements.first()?.source;
        let PopSource::List { value, .. } = source else { unreachable!("no sorted set") };
        let verdict = *missed.iter().find(|it| it.ticket == pop.ticket)?;
        let stage = Stage::Reclaimed(world.request_probe(at), verdict);
        let request = Request::new(world, at, "queue", Command::Push(number(value)));
        Some(Request { caller: Caller::Primary, stage, reclaimed: vec![pop], ..request })
    };
    pops.expect("a node").expect("a primary").into_iter().filter_map(request).collect()
}
