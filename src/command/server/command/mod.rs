//! COMMAND: describes the commands, based on the command table.

pub mod arguments;
mod describe;
mod docs;
pub mod facts;
mod fixed_reply;
mod keys;
mod list;

use super::{ALWAYS, BASE, HELP};
use crate::registry;
use crate::table::Command;
use crate::{Call, CommandError};

pub(crate) const COMMAND: Command = Command {
    name: "command",
    arity: -1,
    flags: ALWAYS,
    since: "2.8.13",
    summary: "Shows the arity, flags and key positions of every command.",
    complexity: "O(N) for N known commands",
    categories: &["connection"],
    tips: &["nondeterministic_output_order"],
    subcommands: &[
        COUNT,
        docs::DOCS,
        keys::GETKEYS,
        keys::GETKEYSANDFLAGS,
        Command { since: "5.0.0", ..HELP },
        describe::INFO,
        list::LIST,
    ],
    run: describe::all,
    ..BASE
};

const COUNT: Command = Command {
    name: "count",
    arity: 2,
    flags: ALWAYS,
    since: "2.8.13",
    summary: "Replies with how many commands the server knows.",
    run: count,
    ..BASE
};

fn count(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    call.reply.integer(registry::commands().count() as i64);
    Ok(())
}
