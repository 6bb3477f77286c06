//! CLIENT: inspects and controls client connections.

mod all_nodes;
mod identity;
mod kill;
mod list;
mod modes;
mod pause;
mod tracking;

pub(crate) use identity::{INVALID_NAME, set_name, valid_attribute};

use super::BASE;
use crate::table::help::HELP;
use crate::table::{Command, CommandGroup, Flags};

pub(crate) const CLIENT: Command = Command {
    name: "client",
    arity: -2,
    since: "2.4.0",
    summary: "Commands that inspect and control connections.",
    complexity: "See each subcommand",
    subcommands: SUBCOMMANDS,
    ..BASE
};

/// Flags of the subcommands that concern only the calling connection.
const COMMON_FLAGS: Flags = Flags::NOSCRIPT.or(Flags::LOADING).or(Flags::STALE);
/// Flags of the subcommands that need the permission for `@admin`. Most of them affect other
/// connections.
const ADMIN_FLAGS: Flags = COMMON_FLAGS.or(Flags::ADMIN);

const SUBCOMMANDS: &[Command] = &[
    tracking::CACHING,
    tracking::GETREDIR,
    identity::GETNAME,
    Command { since: "5.0.0", group: CommandGroup::Connection, ..HELP },
    identity::ID,
    list::INFO,
    kill::KILL,
    list::LIST,
    modes::NO_EVICT,
    modes::NO_TOUCH,
    pause::PAUSE,
    modes::REPLY,
    identity::SETINFO,
    identity::SETNAME,
    tracking::TRACKING,
    tracking::TRACKINGINFO,
    kill::UNBLOCK,
    pause::UNPAUSE,
];
