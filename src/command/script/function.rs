//! FUNCTION: manages libraries of functions.

use super::BASE;
use super::libraries::{delete, libraries, load, look_at_functions, names, read, replace};
use super::manage::{is_mode, kill_one};
use crate::table::help;
use crate::table::{Command, CommandGroup, Flags, Reach, Route};
use crate::{Call, CommandError, busy_with, subcommand_refused};
use headcount_base::glob;
use headcount_node::scripts::ScriptKind;
use headcount_rdb::{read_functions, write_functions};
use headcount_resp::KnownError;
use headcount_script::{Libraries, Library, LoadedLibrary, Registered};
use std::sync::Arc;

/// Defaults for the rows of the subcommands. Like scripts, they lock keys while they run: those of
/// the hidden database that stores the libraries.
const ROW: Command = Command {
    arity: 2,
    flags: Flags::NOSCRIPT,
    keys: &[],
    route: Route::Local,
    reach: Reach::Script,
    since: "7.0.0",
    complexity: "O(1)",
    ..BASE
};

const WRITES: Flags = Flags::NOSCRIPT.or(Flags::WRITE);

pub(crate) const FUNCTION: Command = Command {
    name: "function",
    arity: -2,
    flags: Flags::NONE,
    reach: Reach::Keys,
    summary: "Commands that manage libraries of Lua functions.",
    complexity: "See each subcommand",
    subcommands: &[DELETE, DUMP, FLUSH, HELP, KILL, LIST, LOAD, RESTORE, STATS],
    ..ROW
};

const DELETE: Command = Command {
    name: "delete",
    arity: 3,
    flags: WRITES,
    summary: "Removes one library of functions.",
    syntax: "library-name",
    tips: &["request_policy:all_shards", "response_policy:all_succeeded"],
    run: delete_one,
    ..ROW
};

const DUMP: Command = Command {
    name: "dump",
    summary: "Encodes every library in the format that FUNCTION RESTORE accepts.",
    complexity: "O(N) for N functions",
    run: dump,
    ..ROW
};

const FLUSH: Command = Command {
    name: "flush",
    arity: -2,
    flags: WRITES,
    summary: "Removes every library of functions.",
    complexity: "O(N) for N functions",
    syntax: "[ASYNC | SYNC]",
    tips: &["request_policy:all_shards", "response_policy:all_succeeded"],
    run: flush,
    ..ROW
};

const HELP: Command = Command { since: "7.0.0", group: CommandGroup::Scripting, ..help::HELP };

const KILL: Command = Command {
    name: "kill",
    flags: Flags::NOSCRIPT.or(Flags::ALLOW_BUSY),
    reach: Reach::Keys,
    summary: "Aborts the running function, unless it has written.",
    tips: &["request_policy:all_shards", "response_policy:one_succeeded"],
    run: |call| kill_one(call, ScriptKind::Function),
    ..ROW
};

const LIST: Command = Command {
    name: "list",
    arity: -2,
    summary: "Lists the libraries with their functions, and optionally their code.",
    complexity: "O(N) for N functions",
    syntax: "[LIBRARYNAME library-name-pattern] [WITHCODE]",
    tips: &["nondeterministic_output_order"],
    run: list,
    ..ROW
};

const LOAD: Command = Command {
    name: "load",
    arity: -3,
    flags: WRITES.or(Flags::DENYOOM),
    summary: "Runs the code of a library and keeps the functions that it registers.",
    complexity: "O(1), apart from compiling",
    syntax: "[REPLACE] function-code",
    tips: &["request_policy:all_shards", "response_policy:all_succeeded"],
    run: load_one,
    ..ROW
};

const RESTORE: Command = Command {
    name: "restore",
    arity: -3,
    flags: WRITES.or(Flags::DENYOOM),
    summary: "Loads the libraries that FUNCTION DUMP has encoded.",
    complexity: "O(N) for N functions",
    syntax: "serialized-value [FLUSH | APPEND | REPLACE]",
    tips: &["request_policy:all_shards", "response_policy:all_succeeded"],
    run: restore,
    ..ROW
};

const STATS: Command = Command {
    name: "stats",
    flags: Flags::NOSCRIPT.or(Flags::ALLOW_BUSY),
    reach: Reach::Keys,
    summary: "Shows the running function, and counts libraries and functions.",
    tips: &["nondeterministic_output", "request_policy:all_shards", "response_policy:special"],
    run: stats,
    ..ROW
};

fn delete_one(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let args = call.args;
    if !delete(call, &args[2]) && !has_several_primaries(call) {
        return Err(CommandError::fixed("ERR Library not found"));
    }
    // FUNCTION STATS never waits and reports the libraries that were loaded last, so they are
    // loaded now.
    libraries(call.node, call.keys)?;
    call.reply.ok();
    Ok(())
}

fn flush(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    match call.args.len() {
        2 => {}
        3 if is_mode(&call.args[2]) => {}
        3 => return Err(CommandError::fixed("ERR FUNCTION FLUSH only supports SYNC|ASYNC option")),
        _ => return Err(subcommand_refused("FUNCTION", &call.args[1])),
    }
    for name in names(call.node, call.keys) {
        delete(call, &name);
    }
    libraries(call.node, call.keys)?;
    call.reply.ok();
    Ok(())
}

fn load_one(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let (code, options) = (call.args.len() - 1, call.args.len() - 3);
    let mut replaces = false;
    for option in call.args.from(2).iter().take(options) {
        if !option.eq_ignore_ascii_case(b"replace") {
            let option = String::from_utf8_lossy(option);
            return Err(CommandError::text(format!("ERR Unknown option given: {option}")));
        }
        replaces = true;
    }
    let before = libraries(call.node, call.keys)?;
    let mut after = (*before).clone();
    let library = refused(Library::new(&call.args[code]))?;
    let name = library.name.clone();
    let is_known = before.get(&name).is_some_and(|known| *known.library.text == call.args[code]);
    if is_known && has_several_primaries(call) {
        call.reply.bulk(name.as_bytes());
        return Ok(());
    }
    if after.remove(&name).is_some() && !replaces {
        return Err(CommandError::text(format!(
            "ERR Library '{name}'{}",
            KnownError::AlreadyExists.text()
        )));
    }
    refused(load(call.node, library).and_then(|loaded| after.add(loaded)))?;
    replace(call, &before, after);
    call.reply.bulk(name.as_bytes());
    Ok(())
}

/// Whether cluster clients send this command to several nodes, one after the other. All nodes have
/// the same libraries, so another one may already have done what a client asks for.
fn has_several_primaries(call: &Call<'_, '_>) -> bool {
    call.node.cluster.as_ref().is_some_and(|cluster| cluster.slot_table.is_partial())
}

/// Adds the code ERR to an error of a library.
fn refused<T>(result: Result<T, String>) -> Result<T, CommandError> {
    result.map_err(|why| CommandError::text(format!("ERR {why}").replace(['\r', '\n'], " ")))
}

fn dump(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let libraries = libraries(call.node, call.keys)?;
    let texts = libraries.iter().map(|loaded| &*loaded.library.text);
    call.reply.bulk(&write_functions(texts));
    Ok(())
}

/// How FUNCTION RESTORE treats existing libraries.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Policy {
    Flush,
    Append,
    Replace,
}

fn restore(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let word = call.args.get(3).map(<[u8]>::to_ascii_lowercase);
    let policy = match (call.args.len(), word.as_deref()) {
        (5.., _) => return Err(subcommand_refused("FUNCTION", &call.args[1])),
        (_, None | Some(b"append")) => Policy::Append,
        (_, Some(b"flush")) => Policy::Flush,
        (_, Some(b"replace")) => Policy::Replace,
        _ => {
            return Err(CommandError::fixed(
                "ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.",
            ));
        }
    };
    let texts = refused(read_functions(&call.args[2]).map_err(str::to_owned))?;
    let before = libraries(call.node, call.keys)?;
    let after = refused(restored(call, &before, &texts, policy))?;
    replace(call, &before, after);
    call.reply.ok();
    Ok(())
}

fn restored(
    call: &Call<'_, '_>,
    before: &Libraries,
    texts: &[Vec<u8>],
    policy: Policy,
) -> Result<Libraries, String> {
    let mut new = Libraries::default();
    for text in texts {
        let loaded = read(call.node, text)?;
        if new.get(&loaded.library.name).is_some() {
            return Err(format!("Library '{}' already exists", loaded.library.name));
        }
        new.add(loaded)?;
    }
    if policy == Policy::Flush {
        return Ok(new);
    }
    let mut all = before.clone();
    for Library { name, .. } in new.iter().map(|loaded| &loaded.library) {
        if all.remove(name).is_some() && policy == Policy::Append {
            return Err(format!("Library {name} already exists"));
        }
    }
    new.iter().try_for_each(|loaded| all.add(loaded.clone())).map(|()| all)
}

#[derive(Default)]
struct FunctionListOptions {
    with_code: bool,
    pattern: Option<Vec<u8>>,
}

fn wanted(call: &Call<'_, '_>) -> Result<FunctionListOptions, CommandError> {
    let mut wanted = FunctionListOptions::default();
    let options = call.args.from(2);
    let mut words = options.iter();
    while let Some(word) = words.next() {
        if !wanted.with_code && word.eq_ignore_ascii_case(b"withcode") {
            wanted.with_code = true;
        } else if wanted.pattern.is_none() && word.eq_ignore_ascii_case(b"libraryname") {
            let pattern = words.next().ok_or("library name argument was not given".to_owned());
            wanted.pattern = Some(refused(pattern)?.to_vec());
        } else {
            let word = String::from_utf8_lossy(word);
            return Err(CommandError::text(format!("ERR Unknown argument {word}")));
        }
    }
    Ok(wanted)
}

fn list(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let FunctionListOptions { with_code, pattern } = wanted(call)?;
    let libraries = libraries(call.node, call.keys)?;
    let is_meant = |loaded: &&Arc<LoadedLibrary>| {
        let name = loaded.library.name.as_bytes();
        pattern.as_ref().is_none_or(|pattern| glob::matches(pattern, name, true))
    };
    let meant: Vec<_> = libraries.iter().filter(is_meant).collect();
    call.reply.array(meant.len());
    for loaded in meant {
        let Library { name, text, .. } = &loaded.library;
        call.reply.map(if with_code { 4 } else { 3 });
        call.reply.bulk(b"library_name");
        call.reply.bulk(name.as_bytes());
        call.reply.bulk(b"engine");
        call.reply.bulk(b"LUA");
        call.reply.bulk(b"functions");
        call.reply.array(loaded.functions.len());
        loaded.functions.iter().for_each(|function| describe(call, function));
        if with_code {
            call.reply.bulk(b"library_code");
            call.reply.bulk(text);
        }
    }
    Ok(())
}

fn describe(call: &mut Call<'_, '_>, function: &Registered) {
    call.reply.map(3);
    call.reply.bulk(b"name");
    call.reply.bulk(function.name.as_bytes());
    call.reply.bulk(b"description");
    match &function.description {
        Some(description) => call.reply.bulk(description),
        None => call.reply.null(),
    }
    call.reply.bulk(b"flags");
    call.reply.set(function.flags.names().count());
    function.flags.names().for_each(|name| call.reply.simple(name));
}

fn stats(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let (running, is_held_up) = (&call.node.scripts.running, call.node.keyspace.locks.is_held_up());
    let function = running.function().filter(|_| is_held_up);
    if is_held_up && function.is_none() {
        return Err(CommandError::fixed(busy_with(ScriptKind::Script)));
    }
    let libraries = look_at_functions(call.node, call.now_ms());
    call.reply.map(2);
    call.reply.bulk(b"running_script");
    match function {
        None => call.reply.null(),
        Some((function, elapsed)) => {
            call.reply.map(3);
            call.reply.bulk(b"name");
            call.reply.bulk(function.name.as_bytes());
            call.reply.bulk(b"command");
            call.reply.raw(&function.request);
            call.reply.bulk(b"duration_ms");
            call.reply.integer(i64::try_from(elapsed.as_millis()).unwrap_or(i64::MAX));
        }
    }
    call.reply.bulk(b"engines");
    call.reply.map(1);
    call.reply.bulk(b"LUA");
    call.reply.map(2);
    call.reply.bulk(b"libraries_count");
    call.reply.integer(libraries.len() as i64);
    call.reply.bulk(b"functions_count");
    call.reply.integer(libraries.functions_len() as i64);
    Ok(())
}
