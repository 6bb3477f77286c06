//! What a request waits for before and after its execution, as in `src/server/connection`.

use super::cluster::Cluster;
use super::requests::{Outcome, Request, Stage};
use super::work::Work;
use headcount_base::NodeId;
use headcount_replication::forwarding::Class;
use headcount_replication::{PeerStatus, QuorumOutcome, RosterEntry};

/// How long a node waits until another one has the writes of a client.
const DRAIN_MS: u64 = 3_000;
/// The pause before a request is routed again whose probe was not confirmed.
const SETTLING_MS: u64 = 5;

/// A wait until another node has a drain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DrainWait {
    node: NodeId,
    drain: u64,
    ends_ms: u64,
}

impl<W: Work> Request<W> {
    /// The outcome of a probe. Only a decision goes on waiting once its node is unserved (D6).
    pub(super) fn outcome(
        &self,
        world: &Cluster,
        drain: u64,
        class: Class,
    ) -> Option<QuorumOutcome> {
        let role = world.role(self.at.0)?;
        let gives_up = class != Class::Decision && role.is_unserved();
        role.confirmations.outcome(&(drain..=drain)).or(gives_up.then_some(QuorumOutcome::Unknown))
    }

    /// Waits for the probe that brings the counts of the other nodes (D1).
    pub(super) fn await_counts(&mut self, world: &Cluster, drain: u64) -> Option<Stage> {
        self.has_counts = self.outcome(world, drain, Class::Update)? == QuorumOutcome::Confirmed;
        if !self.has_counts {
            self.arrives_ms = world.now_ms + SETTLING_MS;
        }
        Some(Stage::Routing)
    }

    /// Waits for the probe that shows the request to the other nodes (D2). An update is answered
    /// whatever the outcome.
    pub(super) fn await_majority(&self, world: &mut Cluster, drain: u64) -> Option<Stage> {
        let (at, class) = (self.at.0, self.command.class());
        if self.outcome(world, drain, class)? == QuorumOutcome::Unknown && class == Class::Decision
        {
            return Some(Stage::Returning(Some(Outcome::Closed)));
        }
        let engine = world.engine(at)?;
        if engine.settings().syncs_before_sending && engine.handles().progress.durable() < drain {
            world.begin_sync(at);
            return None;
        }
        self.begin_reply(world)
    }

    /// Holds the reply back if the node that has sent the request lacks its writes (D2).
    pub(super) fn begin_reply(&self, world: &mut Cluster) -> Option<Stage> {
        let origin = self.path.last().filter(|_| W::IS_BY_CLASS);
        let origin = origin.map(|hop| NodeId::new(hop.at.0 as u32 + 1));
        let drain = self.written.map(|it| it.drain);
        match origin.zip(drain).and_then(|(node, drain)| self.begin_wait(world, node, drain)) {
            Some(wait) => Some(Stage::Showing(wait)),
            None => self.reply(),
        }
    }

    pub(super) fn reply(&self) -> Option<Stage> {
        Some(Stage::Returning(Some(Outcome::Answered(self.executed?.1))))
    }

    /// Holds a request back on the client's node if the `target` lacks the earlier writes of the
    /// client (D5).
    pub(super) fn begin_sending(&self, world: &mut Cluster, target: NodeId) -> Option<Stage> {
        let drain = self.earlier_drain.filter(|_| self.path.is_empty())?;
        self.begin_wait(world, target, drain).map(Stage::Sending)
    }

    /// Waits as [`Request::begin_sending`] has decided, until the target has the writes or is no
    /// longer the one to wait for. The request is then routed again.
    pub(super) fn await_target(&self, world: &Cluster, wait: DrainWait) -> Option<Stage> {
        let is_online =
            world.roster(self.at.0)?.member(wait.node).is_some_and(RosterEntry::is_online);
        let runs_here = world.role(self.at.0)?.is_unserved()
            && self.class_on(world, self.at) != Class::Decision;
        (!is_online || runs_here || self.is_over(world, wait)).then_some(Stage::Routing)
    }

    /// Waits as [`Request::begin_reply`] has decided. A silent node gets no reply without the
    /// writes.
    pub(super) fn await_origin(&self, world: &Cluster, wait: DrainWait) -> Option<Stage> {
        self.is_over(world, wait).then_some(())?;
        let engine = world.engine(self.at.0)?;
        let is_silent = |it: &PeerStatus| it.node == wait.node && it.is_silent();
        let is_unknown = engine.handles().progress.lacks(wait.node, wait.drain)
            && engine.status(world.now(self.at.0)).peers.iter().any(is_silent);
        if is_unknown { Some(Stage::Returning(Some(Outcome::Closed))) } else { self.reply() }
    }

    fn begin_wait(&self, world: &mut Cluster, node: NodeId, drain: u64) -> Option<DrainWait> {
        let wait = DrainWait { node, drain, ends_ms: world.now_ms + DRAIN_MS };
        if self.is_over(world, wait) {
            return None;
        }
        world.engine(self.at.0)?.handles().progress.note_awaited();
        world.rouse(self.at.0);
        Some(wait)
    }

    fn is_over(&self, world: &Cluster, wait: DrainWait) -> bool {
        let progress = world.process(self.at.0).engine.handles().progress;
        world.now_ms >= wait.ends_ms || !progress.lacks(wait.node, wait.drain)
    }
}
