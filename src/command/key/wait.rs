//! WAIT and WAITAOF.
//!
//! With REGIONS, the node that has executed the writes counts the regions other than its own. For
//! forwarded writes, the client's own region can therefore be among them.

use crate::registry::called;
use crate::table::{Command, Flags, Route};
use crate::{After, AwaitConfirmed, Call, CommandError};
use headcount_base::number::parse_i64;
use headcount_node::{Confirmation, Node};
use headcount_replication::Copies;
use headcount_resp::ReplyWriter;
use std::time::Duration;

pub(crate) const WAIT: Command = Command {
    name: "wait",
    arity: -3,
    flags: Flags::BLOCKING,
    since: "3.0.0",
    summary: "Waits until a number of other nodes or regions have this connection's earlier \
              writes, or until a timeout.",
    syntax: "numreplicas timeout [REGIONS]",
    categories: &["connection"],
    tips: &["request_policy:all_shards", "response_policy:agg_min"],
    run: wait,
    ..Command::routed(Route::Local)
};

pub(crate) const WAITAOF: Command = Command {
    name: "waitaof",
    arity: -4,
    since: "7.2.0",
    summary: "Waits until this connection's earlier writes are on disk, here and on a number of \
              other nodes or regions, or until a timeout.",
    syntax: "numlocal numreplicas timeout [REGIONS]",
    categories: &[],
    tips: &[],
    run: waitaof,
    ..WAIT
};

const NO_LOG: CommandError = CommandError::fixed(
    "ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled.",
);
const NOT_LOCAL: CommandError =
    CommandError::fixed("ERR value is out of range, value must between 0 and 1");
const NOT_POSITIVE: CommandError =
    CommandError::fixed("ERR value is out of range, must be positive");

const NO_REGION: CommandError = CommandError::fixed(
    "ERR REGIONS cannot be used, because this node has no region. Set cluster-region on all nodes",
);

/// Reads what is to be counted from the arguments after the first `usual` ones.
fn copies(call: &Call<'_, '_>, name: &str, usual: usize) -> Result<Copies, CommandError> {
    match call.args.get(usual) {
        None => Ok(Copies::Nodes),
        Some(word) if call.args.len() == usual + 1 && word.eq_ignore_ascii_case(b"regions") => {
            let has_region = !call.node.config().cluster_member.region().is_empty();
            if has_region { Ok(Copies::Regions) } else { Err(NO_REGION) }
        }
        // Redis has no options here, and so this error.
        Some(_) => Err(CommandError::arity(name)),
    }
}

fn wait(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let copies = copies(call, "wait", 3)?;
    // As in Redis, a negative number is satisfied at once, like 0.
    let count = usize::try_from(call.integer(1)?).unwrap_or(0);
    let timeout_ms = timeout_ms(&call.args[2], call.now_ms())?;
    await_confirmed(call, Confirmation::InMemory { count, copies }, timeout_ms);
    Ok(())
}

/// The peers of this node take the part of Redis's replicas.
fn waitaof(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let copies = copies(call, "waitaof", 4)?;
    let here = match call.integer(1)? {
        0 => false,
        1 => true,
        _ => return Err(NOT_LOCAL),
    };
    // Redis has a single error for non-numbers and negative numbers.
    let count = call.integer(2).ok().and_then(|count| usize::try_from(count).ok());
    let count = count.ok_or(NOT_POSITIVE)?;
    let timeout_ms = timeout_ms(&call.args[3], call.now_ms())?;
    if here && !(call.node.disk().is_some() && call.node.config().appendonly) {
        return Err(NO_LOG);
    }
    await_confirmed(call, Confirmation::OnDisk { here, count, copies }, timeout_ms);
    Ok(())
}

/// Replies at once if this connection's writes are already confirmed, or within a transaction.
/// Otherwise the connection waits.
fn await_confirmed(call: &mut Call<'_, '_>, what: Confirmation, timeout_ms: u64) {
    let silent = call.session.is_silent();
    let wait = AwaitConfirmed { what, timeout_ms, silent };
    let (wrote, has_written_elsewhere) =
        (call.session.drains.wrote, call.session.forwarding.has_written);
    let is_there = what.is_there(call.node, wrote) && !has_written_elsewhere;
    if !(call.session.execution.in_exec || is_there) {
        return call.session.after = After::AwaitConfirmed(wait);
    }
    let mut confirmed = wait.confirmed(call.node, wrote);
    if has_written_elsewhere {
        // A transaction cannot wait for the answers of other nodes.
        confirmed.fill(0);
    }
    wait.answer(&confirmed, &mut call.reply);
}

impl AwaitConfirmed {
    /// How many nodes or regions have confirmed the writes up to `drain`: one number for WAIT, two
    /// for WAITAOF.
    pub fn confirmed(&self, node: &Node, drain: u64) -> Vec<i64> {
        let count = |peers: usize| i64::try_from(peers).unwrap_or(i64::MAX);
        match self.what {
            Confirmation::InMemory { copies, .. } => vec![count(node.confirmed_by(drain, copies))],
            Confirmation::OnDisk { copies, .. } => {
                vec![i64::from(node.is_kept(drain)), count(node.kept_by(drain, copies))]
            }
        }
    }

    /// Returns the request with its timeout reduced by the time that the client has waited.
    pub fn after(self, waited: Duration) -> AwaitConfirmed {
        let waited_ms = u64::try_from(waited.as_millis()).unwrap_or(u64::MAX);
        let timeout_ms = match self.timeout_ms {
            0 => 0,
            timeout_ms => timeout_ms.saturating_sub(waited_ms).max(1),
        };
        AwaitConfirmed { timeout_ms, ..self }
    }

    /// Encodes the request for a node of another group.
    pub fn words(&self) -> Vec<String> {
        let timeout = self.timeout_ms.to_string();
        let (mut words, copies) = match self.what {
            Confirmation::InMemory { count, copies } => {
                (vec![called("wait").into(), count.to_string(), timeout], copies)
            }
            Confirmation::OnDisk { here, count, copies } => {
                let here = u8::from(here).to_string();
                (vec![called("waitaof").into(), here, count.to_string(), timeout], copies)
            }
        };
        words.extend((copies == Copies::Regions).then(|| "REGIONS".to_owned()));
        words
    }

    pub fn answer(&self, confirmed: &[i64], reply: &mut ReplyWriter<'_>) {
        if let Confirmation::OnDisk { .. } = self.what {
            reply.array(confirmed.len());
        }
        confirmed.iter().for_each(|count| reply.integer(*count));
    }
}

fn timeout_ms(text: &[u8], now_ms: u64) -> Result<u64, CommandError> {
    const NOT_INTEGER: CommandError =
        CommandError::fixed("ERR timeout is not an integer or out of range");
    const NEGATIVE: CommandError = CommandError::fixed("ERR timeout is negative");
    const TOO_LATE: CommandError = CommandError::fixed("ERR timeout is out of range");
    let timeout_ms = parse_i64(text).ok_or(NOT_INTEGER)?;
    let duration_ms = u64::try_from(timeout_ms).map_err(|_| NEGATIVE)?;
    timeout_ms.checked_add_unsigned(now_ms).map(|_| duration_ms).ok_or(TOO_LATE)
}
