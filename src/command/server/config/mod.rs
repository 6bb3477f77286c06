//! CONFIG: reads and changes the configuration of the running server.

pub(super) mod rewrite;
mod set;

use super::{ADMINISTRATION, BASE, HELP};
use crate::table::{Command, Reach};
use crate::{Call, CommandError};
use headcount_base::glob;
use headcount_node::ClientHandle;
use headcount_node::clients::flag;

pub(crate) const CONFIG: Command = Command {
    name: "config",
    since: "2.0.0",
    summary: "Commands that read and change the configuration.",
    complexity: "See each subcommand",
    subcommands: &[GET, Command { since: "5.0.0", ..HELP }, RESETSTAT, REWRITE, SET],
    ..BASE
};

const GET: Command = Command {
    name: "get",
    arity: -3,
    flags: ADMINISTRATION,
    since: "2.0.0",
    summary: "Shows the directives whose names fit glob patterns, with their current values.",
    complexity: "O(N) for N given directives",
    syntax: "parameter [parameter ...]",
    run: get,
    ..BASE
};

const SET: Command = Command {
    name: "set",
    arity: -4,
    flags: ADMINISTRATION,
    since: "2.0.0",
    summary: "Changes directives while the node runs.",
    complexity: "O(N) for N given directives",
    syntax: "parameter value [parameter value ...]",
    // Switching persistence on locks all keys.
    reach: Reach::Engine,
    tips: &["request_policy:all_nodes", "response_policy:all_succeeded"],
    redact: Some(set::hide_sensitive),
    run: set::set,
    ..BASE
};

const RESETSTAT: Command = Command {
    name: "resetstat",
    arity: 2,
    flags: ADMINISTRATION,
    since: "2.0.0",
    summary: "Zeroes the counters of INFO.",
    run: resetstat,
    ..BASE
};

const REWRITE: Command = Command {
    name: "rewrite",
    arity: 2,
    flags: ADMINISTRATION,
    since: "2.8.0",
    summary: "Updates the configuration file to the current values.",
    run: rewrite::rewrite,
    ..BASE
};

fn get(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let patterns: Vec<&[u8]> = call.args.from(2).iter().collect();
    let config = call.node.config();
    let found = config.get(&patterns, |pattern, name| glob::matches(pattern, name, true));
    call.reply.map(found.len());
    for (name, value) in found {
        call.reply.bulk(name);
        call.reply.bulk(&value);
    }
    Ok(())
}

/// Whether a client is connected from this machine, judging by its address.
pub(crate) fn is_local(client: &ClientHandle) -> bool {
    client.has(flag::UNIX_SOCKET)
        || client.addr.starts_with("127.")
        || client.addr.starts_with("[::1]:")
        || client.addr.starts_with("[::ffff:127.")
}

fn resetstat(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    call.node.stats.reset();
    call.node.clients.reset_evicted();
    call.node.cluster.iter().for_each(|cluster| cluster.cross_slot.reset());
    call.node.timer_stats.reset();
    call.node.keyspace.reset_stats();
    call.node.keyspace.deferred_frees.reset();
    call.reply.ok();
    Ok(())
}
