//! SELECT, SWAPDB, FLUSHDB and FLUSHALL.

use super::index::{database, database_count, every_database, existing, number};
use crate::table::{Command, CommandGroup, Flags, Needs, Reach, Route};
use crate::{After, Args, Call, CommandError};

pub(crate) const SELECT: Command = Command {
    name: "select",
    arity: 2,
    flags: Flags::LOADING.or(Flags::STALE).or(Flags::FAST).or(Flags::SELECTS),
    group: CommandGroup::Connection,
    since: "1.0.0",
    summary: "Chooses the database that this connection uses.",
    syntax: "index",
    run: select,
    ..Command::routed(Route::Local)
};

pub(crate) const SWAPDB: Command = Command {
    name: "swapdb",
    arity: 3,
    flags: Flags::WRITE.or(Flags::FAST).or(Flags::DANGEROUS),
    reach: Reach::Whole,
    group: CommandGroup::Server,
    since: "4.0.0",
    summary: "Exchanges the contents of two databases.",
    complexity: "O(N) for N keys in the two databases",
    syntax: "index1 index2",
    run: swapdb,
    ..Command::routed(Route::Refused("the groups cannot swap their databases at the same moment"))
};

pub(crate) const FLUSHDB: Command = Command {
    name: "flushdb",
    arity: -1,
    flags: Flags::WRITE.or(Flags::DANGEROUS),
    reach: Reach::Whole,
    group: CommandGroup::Server,
    since: "1.0.0",
    summary: "Empties the selected database.",
    complexity: "O(N) for N keys in the database",
    syntax: "[ASYNC | SYNC]",
    tips: &["request_policy:all_shards", "response_policy:all_succeeded"],
    run: flushdb,
    ..Command::routed(Route::AllGroups(Needs::All))
};

pub(crate) const FLUSHALL: Command = Command {
    name: "flushall",
    arity: -1,
    flags: Flags::WRITE.or(Flags::DANGEROUS),
    reach: Reach::Whole,
    group: CommandGroup::Server,
    since: "1.0.0",
    summary: "Empties every database.",
    complexity: "O(N) for N keys on the node",
    syntax: "[ASYNC | SYNC]",
    tips: &["request_policy:all_shards", "response_policy:all_succeeded"],
    run: flushall,
    ..Command::routed(Route::AllGroups(Needs::All))
};

fn select(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let index = database(&call.args[1], database_count(call))?;
    call.session.select(index);
    call.reply.ok();
    Ok(())
}

fn swapdb(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let (first, second) = parse_swap(call.args, database_count(call))?;
    if first != second {
        call.keys.notify_all_changed();
        call.keys.databases().swap(first, second);
    }
    call.reply.ok();
    Ok(())
}

/// Parses the two databases of SWAPDB. As in Redis, both must be numbers before either is checked
/// for existence.
fn parse_swap(args: Args<'_>, databases: u32) -> Result<(u16, u16), CommandError> {
    const INVALID_FIRST: CommandError = CommandError::fixed("ERR invalid first DB index");
    const INVALID_SECOND: CommandError = CommandError::fixed("ERR invalid second DB index");
    let first = number(&args[1]).map_err(|_| INVALID_FIRST)?;
    let second = number(&args[2]).map_err(|_| INVALID_SECOND)?;
    Ok((existing(first, databases)?, existing(second, databases)?))
}

fn flushdb(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    choose_who_frees(call)?;
    call.keys.notify_all_changed();
    if flush(call, &[call.session.db], false) {
        call.reply.ok();
    }
    Ok(())
}

fn flushall(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    choose_who_frees(call)?;
    call.keys.notify_all_changed();
    let (all, saves) =
        (Vec::from_iter(every_database(call)), !call.node.config().save_points().is_empty());
    let is_done = flush(call, &all, saves);
    call.keys.external().clear_writers();
    if is_done {
        save_flushed(call);
    }
    Ok(())
}

/// Empties databases. Returns false if that takes several steps, which the reply waits for.
fn flush(call: &mut Call<'_, '_>, dbs: &[u16], saves: bool) -> bool {
    if call.session.execution.in_exec || call.session.execution.in_script {
        dbs.iter().for_each(|db| call.keys.databases().flush(*db));
    } else if call.keys.databases().flush_in_steps(dbs) {
        call.session.after = After::AwaitFlush { saves, silent: call.session.is_silent() };
        return false;
    }
    true
}

/// Replies to FLUSHALL. If there are save points, the empty databases are saved first, as in Redis:
/// without a log, a crash would otherwise bring the deleted keys back. While a snapshot is being
/// written everything is logged, so nobody has to wait for the next one.
fn save_flushed(call: &mut Call<'_, '_>) {
    let Some(disk) = call.node.disk().filter(|_| !call.node.config().save_points().is_empty())
    else {
        return call.reply.ok();
    };
    let is_logged = disk.snapshots.get().begun.is_some();
    let number = disk.snapshots.request_another();
    disk.request_write();
    if is_logged || call.session.execution.in_exec || call.session.execution.in_script {
        return call.reply.ok();
    }
    let silent = call.session.is_silent();
    call.session.after = After::AwaitSnapshot { number, may_fail: true, silent };
}

/// Selects whether the memory of flushed keys is freed in the background: by ASYNC or SYNC, or else
/// by the configuration. The keys disappear at once either way.
fn choose_who_frees(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let later = match (call.args.get(1), call.args.len()) {
        (None, _) => call.node.config().background.lazyfree_lazy.user_flush,
        (Some(option), 2) if option.eq_ignore_ascii_case(b"async") => true,
        (Some(option), 2) if option.eq_ignore_ascii_case(b"sync") => false,
        _ => return Err(CommandError::SYNTAX),
    };
    if later {
        call.keys.free_later();
    }
    Ok(())
}
