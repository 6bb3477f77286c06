//! The cluster commands: CLUSTER and COUNTER.INFO.

mod counter_info;
mod each;
mod failover;
mod identity;
mod info;
mod leave;
mod links;
mod map;
mod membership;
mod moves;
mod nodes;
mod redirection;
mod slots;
mod voter;

use super::shared::cluster_members::has_tls_ports;
use super::table::{Command, CommandGroup, Flags, Reach, Route};
use super::{Call, CommandError};
use headcount_base::NodeId;
use headcount_node::Cluster;
use headcount_replication::Status;

pub(crate) const ROWS: &[Command] = &[
    redirection::ASKING,
    CLUSTER,
    counter_info::COUNTER_INFO,
    redirection::READONLY,
    redirection::READWRITE,
];

const CLUSTER: Command = Command {
    name: "cluster",
    since: "3.0.0",
    summary: "Commands that inspect and change the cluster.",
    complexity: "See each subcommand",
    subcommands: &[
        moves::CANCELSLOTMIGRATIONS,
        links::COUNT_FAILURE_REPORTS,
        slots::COUNTKEYSINSLOT,
        each::EACH,
        failover::FAILOVER,
        membership::FORGET,
        slots::GETKEYSINSLOT,
        moves::GETSLOTMIGRATIONS,
        HELP,
        info::INFO,
        slots::KEYSLOT,
        leave::LEAVE,
        links::LINKS,
        membership::MEET,
        moves::MIGRATESLOTS,
        moves::MIGRATION,
        identity::MYID,
        identity::MYSHARDID,
        nodes::NODES,
        links::REPLICAS,
        membership::RESET,
        map::SHARDS,
        links::SLAVES,
        map::SLOTS,
        voter::VOTER,
    ],
    ..BASE
};

/// Defaults for the rows of this family. These commands lock the replication engine.
const BASE: Command = Command {
    arity: -2,
    reach: Reach::Engine,
    group: CommandGroup::Cluster,
    since: "3.0.0",
    ..Command::routed(Route::Local)
};

/// Flags of the commands that client libraries call first. They also run while a node loads its
/// data, so that clients can find another node.
const ALWAYS: Flags = Flags::LOADING.or(Flags::STALE);

/// Flags of the commands that change the membership.
const ADMINISTRATION: Flags = Flags::ADMIN.or(Flags::STALE);

const HELP: Command =
    Command { since: "5.0.0", group: CommandGroup::Cluster, run: help, ..super::table::help::HELP };

fn help(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    cluster(call)?;
    super::table::help::reply_help(call)
}

/// Returns the node's cluster state, or Redis's error if clustering is disabled.
fn cluster<'c>(call: &Call<'c, '_>) -> Result<&'c Cluster, CommandError> {
    let disabled = CommandError::fixed("ERR This instance has cluster support disabled");
    call.node.cluster.as_deref().ok_or(disabled)
}

/// Returns the replication engine's status of this node and its peers.
fn status(call: &Call<'_, '_>) -> Result<Status, CommandError> {
    Ok(cluster(call)?.status_without_keys())
}

fn gets_tls_ports(call: &Call<'_, '_>) -> bool {
    has_tls_ports(call.node, call.session)
}

/// Formats a node id in Redis's 40 hexadecimal digits, of which only the last 8 are used.
fn long_id(node: NodeId) -> String {
    format!("{node:040x}")
}
