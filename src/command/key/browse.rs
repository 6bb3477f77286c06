//! KEYS, SCAN, RANDOMKEY and DBSIZE.

use crate::shared::scan_options::{ScanOptions, parse_cursor, reply_page};
use crate::table::{Command, CommandGroup, Flags, Reach, Route};
use crate::{Call, CommandError};
use headcount_base::glob;

pub(crate) const KEYS: Command = Command {
    name: "keys",
    arity: 2,
    flags: Flags::READONLY.or(Flags::DANGEROUS),
    reach: Reach::Whole,
    since: "1.0.0",
    summary: "Lists, in one reply, the keys whose names fit a glob pattern.",
    complexity: "O(N) for N keys in the database, if names and pattern are short",
    syntax: "pattern",
    tips: &["request_policy:all_shards", "nondeterministic_output_order"],
    run: keys,
    ..Command::routed(Route::Local)
};

pub(crate) const SCAN: Command = Command {
    name: "scan",
    arity: -2,
    flags: Flags::READONLY,
    reach: Reach::Browse,
    since: "2.8.0",
    summary: "Lists the keys of the database in pages, by a cursor.",
    complexity: "O(1) per page, O(N) for all N keys",
    syntax: "cursor [MATCH pattern] [COUNT count] [TYPE type]",
    tips: &["nondeterministic_output", "request_policy:special"],
    run: scan,
    ..Command::routed(Route::Local)
};

pub(crate) const RANDOMKEY: Command = Command {
    name: "randomkey",
    arity: 1,
    flags: Flags::READONLY,
    reach: Reach::Browse,
    since: "1.0.0",
    summary: "Picks a key of the database at random.",
    tips: &["request_policy:all_shards", "nondeterministic_output"],
    run: randomkey,
    ..Command::routed(Route::Local)
};

pub(crate) const DBSIZE: Command = Command {
    name: "dbsize",
    arity: 1,
    flags: Flags::READONLY.or(Flags::FAST),
    reach: Reach::Browse,
    group: CommandGroup::Server,
    since: "1.0.0",
    summary: "Counts the keys of the selected database.",
    tips: &["request_policy:all_shards", "response_policy:agg_sum"],
    run: dbsize,
    ..Command::routed(Route::Local)
};

fn keys(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let pattern = &call.args[1];
    // The glob `*` does not match the empty name, but KEYS * must list it.
    let every = pattern == b"*";
    let deferred = call.reply.begin_deferred_array();
    let mut matching = 0;
    call.keys.for_each_name(call.session.db, &mut |name| {
        if every || glob::matches(pattern, name, false) {
            call.reply.bulk(name);
            matching += 1;
        }
    });
    call.reply.end_deferred(deferred, matching);
    Ok(())
}

fn scan(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let cursor = parse_cursor(&call.args[1])?;
    let options = ScanOptions::of_keys(call.args, 2)?;
    let mut wanted = |name: &[u8], kind| options.wants_key(name, kind);
    let page = call.keys.scan(call.session.db, cursor, options.count, &mut wanted);
    reply_page(&mut call.reply, page.cursor, &page.names, None);
    Ok(())
}

fn randomkey(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    match call.keys.random_name(call.session.db) {
        Some(name) => call.reply.bulk(&name),
        None => call.reply.null(),
    }
    Ok(())
}

fn dbsize(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let count = call.keys.len(call.session.db);
    call.reply.integer(count as i64);
    Ok(())
}
