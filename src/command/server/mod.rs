//! Commands that inspect and administer the server.

pub(crate) mod acl;
pub mod command;
mod config;
mod debug;
mod failover;
mod hotkeys;
pub mod info;
mod latency;
mod lolwut;
mod module;
mod monitor;
mod replace_file;
mod replicaof;
mod role;
mod save;
mod shutdown;
mod slowlog;

pub use shutdown::SHUTDOWN_REFUSED;

use super::table::{Command, CommandGroup, Flags, Route};
use super::{Call, CommandError};
use headcount_node::clock;

pub(crate) const ROWS: &[Command] = &[
    acl::ACL,
    save::BGREWRITEAOF,
    save::BGSAVE,
    command::COMMAND,
    config::CONFIG,
    debug::DEBUG,
    failover::FAILOVER,
    hotkeys::HOTKEYS,
    info::INFO,
    save::LASTSAVE,
    latency::LATENCY,
    lolwut::LOLWUT,
    module::MODULE,
    monitor::MONITOR,
    replicaof::REPLICAOF,
    ROLE,
    save::SAVE,
    shutdown::SHUTDOWN,
    replicaof::SLAVEOF,
    slowlog::SLOWLOG,
    TIME,
];

/// Defaults for the rows of this family.
const BASE: Command =
    Command { arity: -2, group: CommandGroup::Server, ..Command::routed(Route::Local) };

/// Flags of the commands that work in every state of the server.
const ALWAYS: Flags = Flags::LOADING.or(Flags::STALE);
/// Flags of the commands for administrators.
const ADMINISTRATION: Flags = ALWAYS.or(Flags::ADMIN).or(Flags::NOSCRIPT);

/// Defaults for the HELP subcommands.
const HELP: Command = Command { group: CommandGroup::Server, ..super::table::help::HELP };

const TIME: Command = Command {
    name: "time",
    arity: 1,
    flags: ALWAYS.or(Flags::FAST),
    since: "2.6.0",
    summary: "Replies with the node's clock, as Unix seconds and microseconds.",
    tips: &["nondeterministic_output"],
    run: time,
    ..BASE
};

const ROLE: Command = Command {
    name: "role",
    arity: 1,
    flags: ALWAYS.or(Flags::NOSCRIPT).or(Flags::FAST),
    since: "2.8.12",
    summary: "Tells the role of this node: master, unless `report-replica-role` is set.",
    categories: &["admin", "dangerous"],
    run: role::role,
    ..BASE
};

fn time(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let now = clock::since_epoch();
    call.reply.array(2);
    call.reply.bulk_integer(now.as_secs().cast_signed());
    call.reply.bulk_integer(now.subsec_micros().into());
    Ok(())
}
