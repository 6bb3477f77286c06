//! MULTI, EXEC, DISCARD, WATCH and UNWATCH.
//!
//! The dispatcher (`dispatch/exec.rs`) queues the commands after MULTI and runs them at EXEC. The
//! functions here only handle what these five commands do outside of that.

use super::table::{Command, CommandGroup, Flags, KeyPositions, KeySpec, Reach, Route};
use super::{Call, CommandError};

pub(crate) const ROWS: &[Command] = &[DISCARD, EXEC, MULTI, UNWATCH, WATCH];

/// Defaults for the rows of this family.
const BASE: Command = Command {
    arity: 1,
    flags: FAST,
    group: CommandGroup::Transactions,
    ..Command::routed(Route::Local)
};

const BARE: Flags = Flags::NOSCRIPT.or(Flags::LOADING).or(Flags::STALE);
const FAST: Flags = BARE.or(Flags::FAST).or(Flags::ALLOW_BUSY);

const MULTI: Command = Command {
    name: "multi",
    flags: FAST.or(Flags::UNQUEUED),
    since: "1.2.0",
    summary: "Begins to queue this connection's commands for EXEC.",
    run: multi,
    ..BASE
};

const EXEC: Command = Command {
    name: "exec",
    flags: BARE.or(Flags::SKIP_SLOWLOG).or(Flags::UNQUEUED),
    reach: Reach::Transaction,
    since: "1.2.0",
    summary: "Runs the commands that were queued since MULTI, atomically.",
    complexity: "That of the queued commands",
    run: exec,
    ..BASE
};

const DISCARD: Command = Command {
    name: "discard",
    flags: FAST.or(Flags::UNQUEUED).or(Flags::ENDS_TRANSACTION),
    since: "2.0.0",
    summary: "Drops the commands that were queued since MULTI.",
    complexity: "O(N) for N queued commands",
    run: discard,
    ..BASE
};

const WATCH: Command = Command {
    name: "watch",
    arity: -2,
    flags: FAST.or(Flags::UNQUEUED),
    keys: &[KeySpec {
        place: KeyPositions::Range { first: 1, last: -1, step: 1 },
        access: &["RO"],
    }],
    since: "2.2.0",
    summary: "Makes the next EXEC fail if one of the keys changes before it.",
    complexity: "O(1) per key",
    syntax: "key [key ...]",
    run: watch,
    route: Route::ByKey,
    ..BASE
};

const UNWATCH: Command = Command {
    name: "unwatch",
    since: "2.2.0",
    summary: "Cancels every WATCH of this connection.",
    run: unwatch,
    ..BASE
};

fn multi(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    if !call.session.begin_transaction() {
        return Err(CommandError::fixed("ERR MULTI calls can not be nested"));
    }
    call.reply.ok();
    Ok(())
}

/// Replies to an EXEC without MULTI. The dispatcher handles every other EXEC.
fn exec(_call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    Err(CommandError::fixed("ERR EXEC without MULTI"))
}

fn discard(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    if !call.session.discard_transaction(&call.node.keyspace) {
        return Err(CommandError::fixed("ERR DISCARD without MULTI"));
    }
    call.reply.ok();
    Ok(())
}

/// Watches keys. A key that has already expired counts as missing, so that its removal later is no
/// change.
fn watch(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    if call.session.is_in_transaction() {
        return Err(CommandError::fixed("ERR WATCH inside MULTI is not allowed"));
    }
    for at in 1..call.args.len() {
        let key = call.key(at);
        let watched = call.keys.watchers().watch(key, &call.session.client.watch())?;
        watched.into_iter().for_each(|key| call.session.note_watched(key));
    }
    call.reply.ok();
    Ok(())
}

/// Removes all watches. Within a transaction there are none left, because EXEC has already checked
/// them.
fn unwatch(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    call.session.unwatch(&call.node.keyspace);
    call.reply.ok();
    Ok(())
}
