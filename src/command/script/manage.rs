//! SCRIPT: manages the script cache, and kills a running script.

use super::BASE;
use super::eval::known;
use crate::shared::lua::{digest, load};
use crate::shared::script_refusals::NOT_BUSY;
use crate::table::help;
use crate::table::{Command, CommandGroup, Flags, Needs, Reach, Route};
use crate::{After, Call, CommandError, busy};
use headcount_node::NotKilled;
use headcount_node::scripts::ScriptKind;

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

pub(crate) const SCRIPT: Command = Command {
    name: "script",
    arity: -2,
    flags: Flags::NONE,
    summary: "Commands that manage cached and running scripts.",
    complexity: "See each subcommand",
    subcommands: &[DEBUG, EXISTS, FLUSH, HELP, KILL, LOAD, SHOW],
    ..ROW
};

const DEBUG: Command = Command {
    name: "debug",
    arity: 3,
    since: "3.2.0",
    summary: "Accepts only NO, because there is no Lua debugger.",
    syntax: "<YES | SYNC | NO>",
    run: debug,
    ..ROW
};

const EXISTS: Command = Command {
    name: "exists",
    arity: -3,
    summary: "Tells for each SHA-1 digest whether its script is cached.",
    complexity: "O(N) for N given digests",
    syntax: "sha1 [sha1 ...]",
    tips: &["request_policy:all_shards", "response_policy:agg_logical_and"],
    run: exists,
    ..ROW
};

const FLUSH: Command = Command {
    name: "flush",
    arity: -2,
    summary: "Discards every cached script.",
    complexity: "O(N) for N cached scripts",
    syntax: "[ASYNC | SYNC]",
    tips: &["request_policy:all_nodes", "response_policy:all_succeeded"],
    run: flush,
    route: Route::AllGroups(Needs::Own),
    ..ROW
};

const HELP: Command = Command { since: "5.0.0", group: CommandGroup::Scripting, ..help::HELP };

const KILL: Command = Command {
    name: "kill",
    flags: Flags::NOSCRIPT.or(Flags::ALLOW_BUSY),
    summary: "Aborts the running script, unless it has written.",
    tips: &["request_policy:all_shards", "response_policy:one_succeeded"],
    run: |call| kill_one(call, ScriptKind::Script),
    ..ROW
};

const LOAD: Command = Command {
    name: "load",
    arity: 3,
    flags: Flags::NOSCRIPT.or(Flags::STALE),
    summary: "Caches a script for EVALSHA, and replies with its SHA-1 digest.",
    complexity: "O(N) for a script of N bytes",
    syntax: "script",
    tips: &["request_policy:all_nodes", "response_policy:all_succeeded"],
    run: script_load,
    route: Route::AllGroups(Needs::Own),
    ..ROW
};

const SHOW: Command = Command {
    name: "show",
    arity: 3,
    since: "valkey 8.0",
    summary: "Replies with the source of a cached script.",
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
pub(crate) fn is_mode(word: &[u8]) -> bool {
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
    call.node.flush_scripts();
    call.reply.ok();
    Ok(())
}

/// Kills the script of this node. If this node runs none, the other nodes are asked: behind a load
/// balancer, a client cannot choose the node that is busy.
pub(crate) fn kill_one(call: &mut Call<'_, '_>, kind: ScriptKind) -> Result<(), CommandError> {
    let asks_others = call.node.cluster.is_some()
        && !call.session.forwarding.is_forwarded
        && !call.session.execution.in_exec;
    match call.node.scripts.running.kill_one(kind) {
        Ok(()) => {
            call.reply.ok();
            Ok(())
        }
        Err(NotKilled::NoneRuns) if asks_others => {
            let (request, silent) = (Box::new(call.args.to_words()), call.session.is_silent());
            call.session.after = After::AwaitKill { request, silent };
            Ok(())
        }
        Err(NotKilled::NoneRuns) => Err(CommandError::fixed(NOT_BUSY)),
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
