//! Commands on linearizable keys: which ones are allowed, and how they become requests to the
//! consensus thread.

use crate::registry::CommandEntry;
use crate::request::key_positions::nested_command;
use crate::request::reservations::{self, Reservations};
use crate::session::Session;
use crate::shared::linearizable_command::{
    LinearizableCommand, LinearizableRequest, ReplyShape, integers,
};
use crate::shared::script_refusals::busy;
use crate::table::Reach;
use crate::{After, Args, CommandError, ResolvedRequest};
use headcount_base::Name;
use headcount_node::{Consensus, Node, ThreadStats};
use headcount_paxos::Outcome;
use headcount_paxos::operation::{Operation, Request};
use headcount_resp::{KnownError, ReplyWriter};
use headcount_store::{KeyRef, Mode};

const ONLY_DB_0: &str = "ERR linearizable keys are in database 0";
const ORDINARY_KEY: &str = "ERR an ordinary key has this linearizable name, because it was written \
    without linearizable-prefix. RENAME it to a name without the prefix, and then SET the value";

/// Commands of one connection that wait for their outcomes, in order.
#[derive(Default)]
pub struct PendingRequests {
    pub requests: Vec<(Name, Request)>,
    replies: Vec<PendingReply>,
    /// The last of the requests, if they are those of MLIMIT.
    reservations: Option<Reservations>,
}

enum PendingReply {
    /// The reply depends on the outcomes of the next `count` requests. `silent` is set if CLIENT
    /// REPLY has turned the reply off. `refusal_at` is as [`refusal_at`] returns it.
    Outcomes { count: usize, shape: ReplyShape, silent: bool, refusal_at: Option<usize> },
    /// The reply is already complete.
    Said(Vec<u8>),
}

impl PendingRequests {
    /// Adds a complete reply between those that are still awaited.
    pub(crate) fn say(&mut self, reply: Vec<u8>) {
        if !reply.is_empty() {
            self.replies.push(PendingReply::Said(reply));
        }
    }

    /// Whether a further command can join. After MLIMIT none can, as it would come between the two
    /// phases.
    pub(crate) fn is_open(&self) -> bool {
        self.reservations.is_none()
    }

    /// The requests that have to follow, given the outcomes of all so far.
    pub fn second_phase(&self, outcomes: &[Outcome]) -> Vec<(Name, Request)> {
        let Some(reservations) = &self.reservations else { return Vec::new() };
        reservations.second_phase(&outcomes[self.first_reservation(outcomes)..])
    }

    /// Updates the outcomes by those of the second phase.
    pub fn conclude(&self, outcomes: &mut [Outcome], second: Vec<Outcome>) {
        let first = self.first_reservation(outcomes);
        reservations::conclude(&mut outcomes[first..], second);
    }

    fn first_reservation(&self, outcomes: &[Outcome]) -> usize {
        outcomes.len().saturating_sub(self.reservations.as_ref().map_or(0, |it| it.0.len()))
    }

    fn ask(&mut self, asked: LinearizableCommand, silent: bool) {
        let LinearizableCommand { operations, shape, token } = asked;
        self.reservations = (shape == ReplyShape::Limits).then(|| Reservations(operations.clone()));
        let refusal_at = operations.iter().find_map(|(_, operation)| refusal_at(operation));
        self.replies.push(PendingReply::Outcomes {
            count: operations.len(),
            shape,
            silent,
            refusal_at,
        });
        let requests = operations.into_iter();
        self.requests.extend(
            requests.map(|(key, operation)| (key, Request { operation, token: token.clone() })),
        );
    }

    /// Writes all replies. Missing outcomes mean that the requests were not executed.
    pub fn write(
        self,
        outcomes: &[Outcome],
        node: &Node,
        thread_stats: &ThreadStats,
        reply: &mut ReplyWriter<'_>,
    ) {
        let mut outcomes = outcomes.iter().cloned();
        for awaited in self.replies {
            match awaited {
                PendingReply::Said(said) => reply.written(&said),
                PendingReply::Outcomes { count, shape, silent, refusal_at } => {
                    let next = || outcomes.next().unwrap_or(Outcome::NoQuorum);
                    let mine: Vec<Outcome> = std::iter::repeat_with(next).take(count).collect();
                    if let Some(is_allowed) = refusal_at.and_then(|at| is_allowed(&mine, at)) {
                        thread_stats.asked_limit(is_allowed);
                    }
                    let error = if silent { None } else { shape.write(&mine, reply) };
                    if let Some(error) = error {
                        node.stats.error(&error);
                    }
                }
            }
        }
    }
}

/// If an operation asks a limit for an amount, returns the index of the integer in its reply that
/// is 0 unless the limit has refused.
fn refusal_at(operation: &Operation) -> Option<usize> {
    match operation {
        Operation::Take { request, .. } | Operation::Reserve { request, .. } => {
            (request.amount > 0).then_some(2)
        }
        Operation::Throttle(request) => (request.quantity > 0).then_some(0),
        _ => None,
    }
}

/// Whether all limits have let a request pass; `None` if the request has failed.
fn is_allowed(outcomes: &[Outcome], refusal_at: usize) -> Option<bool> {
    outcomes.iter().try_fold(true, |so_far, outcome| {
        let Outcome::Done(reply) = outcome else { return None };
        Some(integers(reply).nth(refusal_at)? == 0 && so_far)
    })
}

/// Returns the linearizable prefix of the first key that has one.
pub(crate) fn prefix<'e>(
    consensus: &'e Consensus,
    request: &ResolvedRequest<'_>,
) -> Option<&'e [u8]> {
    request.keys().find_map(|name| consensus.prefix_of(name))
}

/// Whether the request gives an ordinary key a name that is not linearizable.
pub(crate) fn renames_out(consensus: &Consensus, request: &ResolvedRequest<'_>) -> bool {
    request.entry.command.name == "rename" && consensus.prefix_of(&request.args[2]).is_none()
}

/// Checks a client's request, like [`refusal`]. A peer that runs without the prefix may have
/// written an ordinary key with a linearizable name. The request would not see its value, so only
/// RENAME is allowed on such a key.
pub(crate) fn permit(
    node: &Node,
    session: &Session,
    request: &ResolvedRequest<'_>,
    now_ms: u64,
) -> Result<(), String> {
    let Some(consensus) = &node.consensus else { return Ok(()) };
    let is_checked =
        |name: &&[u8]| consensus.prefix_of(name).is_some() && session.transaction.queue.is_none();
    for name in request.keys().filter(is_checked) {
        let key = KeyRef::new(session.db, name);
        let keys = node.keyspace.try_open(key, Mode::Exclusive, now_ms);
        if keys.ok_or_else(|| busy(node))?.exists(key) != Ok(true) {
            continue;
        }
        return match renames_out(consensus, request) {
            true => Ok(()),
            false => Err(ORDINARY_KEY.to_owned()),
        };
    }
    refusal(consensus, session, request).map_or(Ok(()), Err)
}

/// Returns the error for a command that is not allowed on linearizable keys, or `None` if it is
/// allowed.
pub(crate) fn refusal(
    consensus: &Consensus,
    session: &Session,
    request: &ResolvedRequest<'_>,
) -> Option<String> {
    let prefix = String::from_utf8_lossy(prefix(consensus, request)?).into_owned();
    if session.transaction.queue.is_some()
        || session.execution.in_exec
        || session.execution.in_script
    {
        // `headcount follow` recognises the first words.
        return Some(format!(
            "{}('{prefix}') cannot be used in transactions and scripts",
            KnownError::LinearizableKey.text()
        ));
    }
    // The dispatcher checks the command within SYNCED by itself.
    if request.entry.command.reach == Reach::Wrapped {
        return None;
    }
    // ONCE works on these keys if the command that it runs does.
    let run = nested_command(request.entry.command, request.args).unwrap_or(request.entry);
    if run.command.linearizable.is_none() {
        let name = &run.full_name;
        return Some(format!("ERR '{name}' does not work on linearizable keys ('{prefix}')"));
    }
    if request.keys().any(|name| consensus.prefix_of(name).is_none()) {
        return Some(format!(
            "ERR all keys of a command must be linearizable ('{prefix}'), or none"
        ));
    }
    (session.db != 0).then(|| ONLY_DB_0.to_owned())
}

/// Adds a command to the session's pending requests. `now_ms` is the time to which relative
/// deadlines are added. `silent` is set if CLIENT REPLY has turned the reply off.
pub(crate) fn ask(
    session: &mut Session,
    entry: &CommandEntry,
    args: Args<'_>,
    now_ms: u64,
    silent: bool,
) -> Result<(), CommandError> {
    let translate = entry.command.linearizable.ok_or(CommandError::SYNTAX)?;
    let asked = translate(&LinearizableRequest { args, now_ms, account: &session.account })?;
    submit(session, asked, silent);
    Ok(())
}

/// Adds operations to the session's pending requests.
pub(crate) fn submit(session: &mut Session, asked: LinearizableCommand, silent: bool) {
    let mut pending = match std::mem::take(&mut session.after) {
        After::AwaitLinearizable(pending) => pending,
        _ => PendingRequests::default(),
    };
    pending.ask(asked, silent);
    session.after = After::AwaitLinearizable(pending);
}
