//! Clients that increment, read and delete keys, and record the replies.

use crate::paxos::history::{self, End, Event};
use crate::paxos::world::{Profile, World};
use headcount_base::Name;
use headcount_paxos::configuration::Configuration;
use headcount_paxos::operation::{Operation, Request};
use headcount_paxos::tokens::Token;
use headcount_paxos::{OperationId, Outcome};

/// Names of the keys. All are in one range, so that their versions share a sequence.
const KEYS: [&str; 3] = ["{x}a", "{x}b", "{x}c"];

/// Time during which clients send operations.
pub const RUN_MS: u64 = 1200;
/// Time within which everything must then come to an end.
const CALM_MS: u64 = 5000;
const TIMEOUT_MS: u64 = 250;

#[derive(Default)]
struct Client {
    /// The operation that the client waits for.
    current: Option<Current>,
}

#[derive(Clone)]
struct Current {
    id: OperationId,
    key: usize,
    event: usize,
    node: usize,
    request: Request,
}

pub struct Run {
    world: World,
    clients: Vec<Client>,
    histories: Vec<Vec<Event>>,
    ids: u64,
    clock: u64,
}

/// Statistics of a run.
pub struct Ended {
    /// Number of acknowledged writes.
    pub acknowledged: usize,
    /// The number of the last configuration.
    pub configuration: u64,
}

/// Runs a schedule and checks it. An error describes a violated guarantee.
pub fn run(profile: Profile, seed: u64) -> Result<Ended, String> {
    let clients = (0..profile.clients).map(|_| Client::default()).collect();
    let histories = vec![Vec::new(); KEYS.len()];
    let mut run = Run { world: World::new(profile, seed), clients, histories, ids: 0, clock: 0 };
    while run.world.now_ms < RUN_MS {
        run.step(true);
    }
    run.world.calm = true;
    run.finish()?;
    for (key, history) in KEYS.iter().zip(&run.histories) {
        history::check(history).map_err(|wrong| format!("{key}: {wrong}\n{}", log(history)))?;
    }
    Ok(Ended {
        acknowledged: run.histories.iter().map(|history| history::acknowledged(history)).sum(),
        configuration: run.world.configuration().map_or(0, |last| last.number),
    })
}

fn log(history: &[Event]) -> String {
    history.iter().map(|event| format!("{event:?}\n")).collect()
}

impl Run {
    /// Lets all operations and membership changes end. Then each key is read once more, which must
    /// succeed.
    fn finish(&mut self) -> Result<(), String> {
        self.until("the last operations end, and all run", |run| {
            let nobody_waits = run.clients.iter().all(|client| client.current.is_none());
            nobody_waits && (0..run.world.nodes()).all(|node| run.world.runs(node))
        })?;
        self.until("a change of voters ends", |run| {
            run.world.configuration().is_none_or(Configuration::is_stable)
        })?;
        for key in 0..KEYS.len() {
            let node = key % self.world.nodes();
            let request = Request { operation: Operation::Get, token: None };
            let before = self.histories[key].len();
            self.submit(0, key, node, request, None);
            self.until("a last read ends", |run| run.clients[0].current.is_none())?;
            match &self.histories[key][before].end {
                End::Answered { .. } => {}
                other => return Err(format!("a last read, with all calm: {other:?}")),
            }
        }
        Ok(())
    }

    fn until(&mut self, what: &str, done: impl Fn(&Run) -> bool) -> Result<(), String> {
        let end_ms = self.world.now_ms + CALM_MS;
        while !done(self) {
            if self.world.now_ms > end_ms {
                return Err(format!("did not come to this: {what}"));
            }
            self.step(false);
        }
        Ok(())
    }

    fn step(&mut self, begins: bool) {
        for client in 0..self.clients.len() {
            if begins && self.clients[client].current.is_none() && self.world.random.permille(300) {
                self.begin(client);
            }
        }
        let crashed = self.world.step();
        for (id, outcome) in std::mem::take(&mut self.world.outcomes) {
            self.ended(id, &outcome);
        }
        // Clients of a crashed node get no reply.
        let is_gone = |client: &Client| {
            client
                .current
                .as_ref()
                .filter(|current| crashed.contains(&current.node))
                .map(|it| it.id)
        };
        let gone: Vec<_> = self.clients.iter().filter_map(is_gone).collect();
        gone.into_iter().for_each(|id| self.ended(id, &Outcome::Unknown));
    }

    fn begin(&mut self, client: usize) {
        let random = &mut self.world.random;
        let key = random.below(KEYS.len() as u64) as usize;
        let operation = match random.below(1000) {
            0..300 if self.world.profile.deletes => Operation::Del,
            0..650 => Operation::Add { by: 1 },
            _ => Operation::Get,
        };
        let rivalry = self.world.profile.rivalry;
        let node = if rivalry || random.permille(100) { random.next() } else { 0 };
        let node = (node % self.world.nodes() as u64) as usize;
        let name = (self.ids + 1).to_le_bytes();
        let is_increment = operation != Operation::Get;
        let token = (self.world.profile.tokens && is_increment)
            .then(|| Token { name: name[..].into(), command_hash: 1 });
        self.submit(client, key, node, Request { operation, token }, None);
    }

    /// Submits an operation, or another attempt of one.
    fn submit(
        &mut self,
        client: usize,
        key: usize,
        node: usize,
        request: Request,
        event: Option<usize>,
    ) {
        self.ids += 1;
        self.clock += 1;
        let id = OperationId(self.ids);
        let deadline_ms = self.world.now_ms + TIMEOUT_MS * if self.world.calm { 20 } else { 1 };
        let Some(engine) = self.world.engine(node) else {
            // No process runs on the node. If there was an earlier attempt, its outcome stays
            // unknown.
            return;
        };
        let name = Name::from_slice(KEYS[key].as_bytes());
        engine.submit(id, name, request.clone(), deadline_ms);
        let event = event.unwrap_or_else(|| {
            let operation = request.operation.clone();
            let event = Event { operation, invoked: self.clock, end: End::Unknown };
            self.histories[key].push(event);
            self.histories[key].len() - 1
        });
        self.clients[client].current = Some(Current { id, key, event, node, request });
    }

    fn ended(&mut self, id: OperationId, outcome: &Outcome) {
        let is_it = |client: &Client| client.current.as_ref().is_some_and(|it| it.id == id);
        let Some(client) = self.clients.iter().position(is_it) else { return };
        let Some(current) = self.clients[client].current.take() else { return };
        self.clock += 1;
        let is_first =
            current.request.token.as_ref().is_none_or(|token| *token.name == id.0.to_le_bytes());
        let end = match outcome {
            Outcome::Done(reply) => End::Answered { at: self.clock, reply: reply.clone() },
            // If there was an earlier attempt with this token, its outcome is unknown.
            Outcome::NoQuorum if is_first => End::Refused,
            Outcome::NoQuorum | Outcome::Unknown => End::Unknown,
        };
        let is_unknown = end == End::Unknown;
        self.histories[current.key][current.event].end = end;
        if is_unknown && current.request.token.is_some() {
            let node = self.world.random.below(self.world.nodes() as u64) as usize;
            self.submit(client, current.key, node, current.request, Some(current.event));
        }
    }
}
