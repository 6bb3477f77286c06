//! A client's connection to one node. It divides each pipeline as the node does, and judges whether
//! each part is answered, and how soon.

use super::operations::{Operation, Part, Watch};
use super::scene::{Scene, State, Verdict, demand};
use super::troubles::{Standing, Troubles};
use crate::primary::commands::Reply;
use crate::primary::requests::{Outcome, Request};
use crate::primary::work::Work;
use headcount_replication::PrimaryRoute;
use headcount_replication::forwarding::Class;

/// How long a fault may hold up a read or an update.
const WAIT_MS: u64 = 2_000;
/// A request may take the time of so many messages, one after the other, and of a few ticks.
const MESSAGES: u64 = 10;
const TICKS_MS: u64 = 30;

/// The name of a key, in two parts.
pub type Key = (&'static str, u64);

pub struct Connection<'s> {
    scene: &'s Scene,
    pub node: usize,
    boot: u32,
    /// The node's drain that has the last write which the node has executed for this connection.
    drain: Option<u64>,
    watch: Option<Watch>,
    /// Whether a request has ended in doubt, so that it may or may not take effect.
    pub is_in_doubt: bool,
}

impl<'s> Connection<'s> {
    /// Connects to a node as soon as that serves clients.
    pub async fn to(scene: &'s Scene, node: usize) -> Connection<'s> {
        let connect = |State { run, .. }: &mut State| {
            run.world.serves(node).then(|| run.world.servers[node].boots)
        };
        let boot = scene.until(connect).await;
        Connection { scene, node, boot, drain: None, watch: None, is_in_doubt: false }
    }

    /// Connects to any node that serves clients, as a pool behind a load balancer does.
    pub async fn from_pool(scene: &'s Scene) -> Connection<'s> {
        let choose = |State { run, .. }: &mut State| {
            let serving =
                Vec::from_iter((0..run.world.nodes.len()).filter(|it| run.world.serves(*it)));
            (!serving.is_empty()).then(|| run.world.random.pick(&serving))
        };
        Connection::to(scene, scene.until(choose).await).await
    }

    /// Sends one command. Returns `None` if it is refused or gets no reply.
    pub async fn call(&mut self, key: Key, operation: Operation) -> Result<Option<Reply>, String> {
        Ok(self.send(key, &[operation]).await?.map(|replies| replies[0]))
    }

    /// Sends a pipeline. Returns `None` unless all its commands are answered.
    pub async fn send(
        &mut self,
        key: Key,
        pipeline: &[Operation],
    ) -> Result<Option<Vec<Reply>>, String> {
        let mut replies = vec![None; pipeline.len()];
        let mut left = Vec::from_iter(0..pipeline.len());
        while let Some(part) = self.next_part(pipeline, &left) {
            let operations = part.iter().map(|index| pipeline[*index]).collect();
            let Some(answers) = self.send_part(key, operations).await? else { return Ok(None) };
            part.iter().zip(answers).for_each(|(index, reply)| replies[*index] = reply);
            left.retain(|index| !part.contains(index));
        }
        Ok(Some(replies))
    }

    /// Chooses which of the commands that are `left` run next. If the first one is forwarded, the
    /// node runs those at once that do not go along with it.
    fn next_part(&self, pipeline: &[Operation], left: &[usize]) -> Option<Vec<usize>> {
        let is_forwarded = |class| {
            self.scene.with(|State { run, .. }| {
                let mono_ms = run.world.now(self.node).mono_ms;
                let route = run.world.role(self.node).map(|role| role.route(class, 0, mono_ms));
                matches!(route, Some(PrimaryRoute::Forward(_)))
            })
        };
        let (first, later) = left.split_first()?;
        if !is_forwarded(pipeline[*first].class()) {
            return Some(vec![*first]);
        }
        let stays = |index: &&usize| !is_forwarded(pipeline[**index].class().behind_forwarded());
        Some(later.iter().find(stays).map_or(left.to_vec(), |index| vec![*index]))
    }

    async fn send_part(
        &mut self,
        (name, number): Key,
        operations: Vec<Operation>,
    ) -> Result<Option<Vec<Reply>>, String> {
        let (at, part) = (
            (self.node, self.boot),
            Part { number, operations, replies: Vec::new(), watch: self.watch },
        );
        let begin = |State { run, .. }: &mut State| {
            let is_open = run.world.runs(at) && run.world.serves(at.0);
            is_open.then(|| Request::new(&run.world, at.0, name, part))
        };
        let Some(mut request) = self.scene.with(begin) else { return Ok(None) };
        request.earlier_drain = self.drain;
        let advance = |state: &mut State| {
            state.orphans.extend(request.advance(&mut state.run.world));
            state.wake_at(request.arrives_ms);
            request.ended
        };
        let (ended_ms, outcome) = self.scene.until(advance).await;
        self.scene
            .with(|state| judge(&state.troubles, self.node, &request, (ended_ms, outcome)))?;
        self.is_in_doubt |= outcome == Outcome::Closed;
        self.drain = request.written.filter(|it| it.at == at).map(|it| it.drain).or(self.drain);
        self.watch = request.command.watch;
        Ok(request.answer().map(|_| request.command.replies))
    }
}

/// Judges whether a request had to be answered, and how long it could take.
fn judge(
    troubles: &Troubles,
    node: usize,
    request: &Request<Part>,
    (ended_ms, outcome): (u64, Outcome),
) -> Verdict {
    let (part, span) = (&request.command, || request.asked_ms..=ended_ms);
    let standing = troubles.standing(node, span());
    let usual_ms = MESSAGES * troubles.delay_ms(node, span()) + TICKS_MS;
    // A request that may not run twice stays in doubt if its primary has just failed.
    let may_be_in_doubt = troubles.meets_onset(span(), WAIT_MS);
    let class = if part.watch.is_some() { Class::Decision } else { part.class() };
    let (needs_reply, limit_ms) = match class {
        Class::Count => (true, 0),
        _ if part.blocks() || troubles.has_halted(node, span()) || troubles.meets_storm(span()) => {
            return Ok(());
        }
        _ if standing == Standing::Calm => (true, usual_ms),
        Class::Decision if standing == Standing::Apart => return Ok(()),
        Class::Decision => (!may_be_in_doubt, WAIT_MS + usual_ms),
        Class::Read | Class::Update => {
            (part.is_repeatable() || !may_be_in_doubt, WAIT_MS + usual_ms)
        }
    };
    let (is_answered, took_ms) =
        (matches!(outcome, Outcome::Answered(_)), ended_ms - request.asked_ms);
    demand((is_answered || !needs_reply) && took_ms <= limit_ms, || {
        let (operations, node) = (&part.operations, node + 1);
        format!("{operations:?} on n{node} ({standing:?}) ends as {outcome:?} after {took_ms} ms")
    })
}
