//! SCRIPT: manages the script cache, and kills a running script.

use super::BASE;
use super::eval::known;
use crate::shared::lua::{digest, load};
use crate::table::help;
use crate::table::{Command, Flags, Group, Needs, Reach, Route};
use crate::{Call, CommandError, busy};
use headcount_node::NotKilled;
use headcount_node::scripts::Kind;

/// Defaults for the rows of the subcommands.
const ROW: Command = Command {
    arity: 2,
    flags: Flags::NOSCRIPT,
    keys: &[],
    route: Route::Local,
    reach: Reach::Keys,
    complexity: "O(1)",
    ..BASE
};

pub const SCRIPT: Command = Command {
    name: "script",
    arity: -2,
    flags: Flags::NONE,
    summary: "A container for Lua scripts management commands.",
    complexity: "Depends on subcommand.",
    subcommands: &[DEBUG, EXISTS, FLUSH, HELP, KILL, LOAD, SHOW],
    ..ROW
};

const DEBUG: Command = Command {
    name: "debug",
    arity: 3,
    since: "3.2.0",
    summary: "Sets the debug mode of server-side Lua scripts.",
    syntax: "<YES | SYNC | NO>",
    run: debug,
    ..ROW
};

const EXISTS: Command = Command {
    name: "exists",
    arity: -3,
    summary: "Determines whether server-side Lua scripts exist in the script cache.",
    complexity: "O(N) with N being the number of scripts to check (so checking a single script is an O(1) \
                 operation).",
    syntax: "sha1 [sha1 ...]",
    tips: &["request_policy:all_shards", "response_policy:agg_logical_and"],
    run: exists,
    ..ROW
};

const FLUSH: Command = Command {
    name: "flush",
    arity: -2,
    summary: "Removes all server-side Lua scripts from the script cache.",
    complexity: "O(N) with N being the number of scripts in cache",
    syntax: "[ASYNC | SYNC]",
    tips: &["request_policy:all_nodes", "response_policy:all_succeeded"],
    run: flush,
    route: Route::AllGroups(Needs::Own),
    ..ROW
};

const HELP: Command = Command { since: "5.0.0", group: Group::Scripting, ..help::HELP };

const KILL: Command = Command {
    name: "kill",
    flags: Flags::NOSCRIPT.or(Flags::ALLOW_BUSY),
    summary: "Terminates a server-side Lua script during execution.",
    tips: &["request_policy:all_shards", "response_policy:one_succeeded"],
    run: |call| kill_one(call, Kind::Script),
    route: Route::AllGroups(Needs::Any),
    ..ROW
};

const LOAD: Command = Command {
    name: "load",
    arity: 3,
    flags: Flags::NOSCRIPT.or(Flags::STALE),
    summary: "Loads a server-side Lua script to the script cache.",
    complexity: "O(N) with N being the length in bytes of the script body.",
    syntax: "script",
    tips: &["request_policy:all_nodes", "response_policy:all_succeeded"],
    run: script_load,
    route: Route::AllGroups(Needs::Own),
    ..ROW
};

const SHOW: Command = Command {
    name: "show",
    arity: 3,
    since: "8.0.0",
    summary: "Show server-side Lua script in the script cache.",
    syntax: "sha1",
    run: show,
    ..ROW
};

/// There is no debugger, so only disabling it succeeds.
fn debug(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let word = &call.args[2];
    if word.eq_ignore_ascii_case(b"no") {
        call.reply.ok();
        return Ok(());
    }
    if word.eq_ignore_ascii_case(b"yes") || word.eq_ignore_ascii_case(b"sync") {
        return Err(CommandError::fixed("ERR The debugger of scripts is not supported"));
    }
    Err(CommandError::fixed("ERR Use SCRIPT DEBUG YES/SYNC/NO"))
}

fn exists(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let scripts = &call.node.scripts;
    let words = call.args.from(2);
    call.reply.array(words.len());
    for word in words.iter() {
        let is_known = digest(word).is_some_and(|digest| scripts.find(&digest).is_some());
        call.reply.integer(i64::from(is_known));
    }
    Ok(())
}

/// Whether a word is an option of FLUSH. Both modes do the same here.
pub fn is_mode(word: &[u8]) -> bool {
    word.eq_ignore_ascii_case(b"async") || word.eq_ignore_ascii_case(b"sync")
}

fn flush(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    match call.args.len() {
        2 => {}
        3 if is_mode(&call.args[2]) => {}
        _ => {
            return Err(CommandError::fixed("ERR SCRIPT FLUSH only support SYNC|ASYNC option"));
        }
    }
    call.node.scripts.flush();
    call.reply.ok();
    Ok(())
}

/// Implements SCRIPT KILL and FUNCTION KILL.
pub fn kill_one(call: &mut Call<'_, '_>, kind: Kind) -> Result<(), CommandError> {
    match call.node.scripts.running.kill_one(kind) {
        Ok(()) => {
            call.reply.ok();
            Ok(())
        }
        Err(NotKilled::NoneRuns) => {
            Err(CommandError::fixed("NOTBUSY No scripts in execution right now."))
        }
        Err(NotKilled::OfOtherKind) => Err(CommandError::fixed(busy(call.node))),
        Err(NotKilled::HasWritten) => Err(CommandError::fixed(
            "UNKILLABLE Sorry the script already executed write commands against the dataset. You can either wait \
             the script termination or kill the server in a hard way using the SHUTDOWN NOSAVE command.",
        )),
    }
}

fn script_load(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let script = load(call.node, &call.args[2])?;
    call.reply.bulk(&script.digest);
    Ok(())
}

fn show(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let script = known(call, &call.args[2])?;
    call.reply.bulk(&script.body);
    Ok(())
}
