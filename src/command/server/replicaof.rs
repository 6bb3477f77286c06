//! REPLICAOF and SLAVEOF, which are refused because every node is a master.

use super::BASE;
use crate::table::{Command, Flags};
use crate::{Call, CommandError};
use headcount_base::number::parse_i64;

pub(crate) const REPLICAOF: Command = Command {
    name: "replicaof",
    arity: 3,
    flags: Flags::ADMIN.or(Flags::NOSCRIPT).or(Flags::STALE).or(Flags::NO_ASYNC_LOADING),
    since: "5.0.0",
    summary: "Accepts only NO ONE, because every node accepts writes.",
    syntax: "<host port | NO ONE>",
    run: replicaof,
    ..BASE
};

pub(crate) const SLAVEOF: Command =
    Command { name: "slaveof", since: "1.0.0", summary: "The old name of REPLICAOF.", ..REPLICAOF };

const NO_REPLICAS: CommandError = CommandError::fixed(
    "ERR there are no replicas: every node takes writes. Give the nodes a cluster-port and say \
     CLUSTER MEET (or cluster-peer in the configuration), and they count together. `headcount follow` copies the \
     data of a Redis server, and then its changes",
);

/// Accepts only NO ONE, which asks the node to be a master.
fn replicaof(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let (host, port) = (&call.args[1], &call.args[2]);
    if host.eq_ignore_ascii_case(b"no") && port.eq_ignore_ascii_case(b"one") {
        call.reply.ok();
        return Ok(());
    }
    match parse_i64(port) {
        Some(0..=65535) => Err(NO_REPLICAS),
        _ => Err(CommandError::fixed("ERR Invalid master port")),
    }
}
