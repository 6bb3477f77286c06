//! MODULE: reports that no modules are loaded, for tools that ask.

use super::{BASE, HELP};
use crate::table::{Command, Flags};
use crate::{Call, CommandError};

pub(crate) const MODULE: Command = Command {
    name: "module",
    since: "4.0.0",
    summary: "Commands about modules, which Headcount does not load.",
    complexity: "See each subcommand",
    subcommands: &[Command { since: "5.0.0", ..HELP }, LIST],
    ..BASE
};

const LIST: Command = Command {
    name: "list",
    arity: 2,
    flags: Flags::ADMIN.or(Flags::NOSCRIPT),
    since: "4.0.0",
    summary: "Replies with an empty list.",
    tips: &["nondeterministic_output_order"],
    run: list,
    ..BASE
};

fn list(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    call.reply.array(0);
    Ok(())
}
