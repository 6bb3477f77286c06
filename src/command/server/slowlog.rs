//! SLOWLOG: the latest slow commands.

use super::{ALWAYS, BASE, HELP};
use crate::table::{Command, Flags};
use crate::{Call, CommandError, subcommand_refused};
use headcount_base::number::parse_i64;

pub(crate) const SLOWLOG: Command = Command {
    name: "slowlog",
    since: "2.2.12",
    summary: "Commands that report on slow requests.",
    complexity: "See each subcommand",
    subcommands: &[GET, Command { since: "6.2.0", ..HELP }, LEN, RESET],
    ..BASE
};

const FLAGS: Flags = ALWAYS.or(Flags::ADMIN);
/// Number of entries that SLOWLOG GET returns by default.
const COUNT_DEFAULT: usize = 10;

const GET: Command = Command {
    name: "get",
    flags: FLAGS,
    since: "2.2.12",
    summary: "Lists the latest slow requests, newest first.",
    complexity: "O(N) for N entries in the reply",
    syntax: "[count]",
    tips: &["request_policy:all_nodes", "nondeterministic_output"],
    run: get,
    ..BASE
};

const LEN: Command = Command {
    name: "len",
    arity: 2,
    flags: FLAGS,
    since: "2.2.12",
    summary: "Counts the recorded slow requests.",
    tips: &["request_policy:all_nodes", "response_policy:agg_sum", "nondeterministic_output"],
    run: len,
    ..BASE
};

const RESET: Command = Command {
    name: "reset",
    arity: 2,
    flags: FLAGS,
    since: "2.2.12",
    summary: "Discards the recorded slow requests.",
    complexity: "O(N) for N entries",
    tips: &["request_policy:all_nodes", "response_policy:all_succeeded"],
    run: reset,
    ..BASE
};

fn get(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let count = match call.args.len() {
        2 => COUNT_DEFAULT,
        3 => count(&call.args[2])?,
        _ => return Err(subcommand_refused("SLOWLOG", &call.args[1])),
    };
    let entries = call.node.slowlog.newest(count);
    call.reply.array(entries.len());
    for entry in entries {
        call.reply.array(6);
        call.reply.integer(entry.id.cast_signed());
        call.reply.integer(entry.unix_seconds.cast_signed());
        call.reply.integer(entry.duration_us.cast_signed());
        call.reply.array(entry.arguments.len());
        for argument in &entry.arguments {
            call.reply.bulk(argument);
        }
        call.reply.bulk(entry.client_addr.as_bytes());
        call.reply.bulk(entry.client_name.as_bytes());
    }
    Ok(())
}

fn count(text: &[u8]) -> Result<usize, CommandError> {
    match parse_i64(text) {
        Some(-1) => Ok(usize::MAX),
        Some(count @ 0..) => Ok(usize::try_from(count).unwrap_or(usize::MAX)),
        _ => Err(CommandError::fixed("ERR count should be greater than or equal to -1")),
    }
}

fn len(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    call.reply.integer(call.node.slowlog.len() as i64);
    Ok(())
}

fn reset(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    call.node.slowlog.reset();
    call.reply.ok();
    Ok(())
}
