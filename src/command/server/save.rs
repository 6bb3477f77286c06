//! Snapshots: BGSAVE, SAVE, LASTSAVE and BGREWRITEAOF.

use super::{ALWAYS, BASE};
use crate::table::{Command, Flags};
use crate::{After, Call, CommandError};
use headcount_node::Snapshots;

const SAVING: Flags = Flags::ADMIN.or(Flags::NOSCRIPT).or(Flags::NO_ASYNC_LOADING);

pub(crate) const BGSAVE: Command = Command {
    name: "bgsave",
    arity: -1,
    flags: SAVING,
    since: "1.0.0",
    summary: "Starts a snapshot in the background.",
    syntax: "[SCHEDULE]",
    run: bgsave,
    ..BASE
};

pub(crate) const BGREWRITEAOF: Command = Command {
    name: "bgrewriteaof",
    arity: 1,
    flags: SAVING,
    since: "1.0.0",
    summary: "Starts to compact the log in the background.",
    run: bgrewriteaof,
    ..BASE
};

pub(crate) const SAVE: Command = Command {
    name: "save",
    arity: 1,
    flags: SAVING.or(Flags::NO_MULTI),
    since: "1.0.0",
    summary: "Writes a snapshot and replies when it is on disk.",
    complexity: "O(N) for N keys on the node",
    run: save,
    ..BASE
};

pub(crate) const LASTSAVE: Command = Command {
    name: "lastsave",
    arity: 1,
    flags: ALWAYS.or(Flags::FAST),
    since: "1.0.0",
    summary: "Replies with the Unix time at which the last snapshot was completed.",
    categories: &["admin", "dangerous"],
    tips: &["nondeterministic_output"],
    run: lastsave,
    ..BASE
};

const MEMORY_ONLY: CommandError =
    CommandError::fixed("ERR this node keeps its data in memory only: see appendonly");
const IN_PROGRESS: CommandError = CommandError::fixed("ERR Background save already in progress");
const REWRITING: CommandError =
    CommandError::fixed("ERR Background append only file rewriting already in progress");

fn snapshots<'n>(call: &Call<'n, '_>) -> Result<&'n Snapshots, CommandError> {
    Ok(&call.node.disk().ok_or(MEMORY_ONLY)?.snapshots)
}

/// Asks the disk thread to start a snapshot, and returns the snapshot's number.
fn begin(call: &Call<'_, '_>, in_progress: CommandError) -> Result<u64, CommandError> {
    let number = snapshots(call)?.request().ok_or(in_progress)?;
    call.node.disk().into_iter().for_each(|disk| disk.request_write());
    Ok(number)
}

/// Starts a snapshot. If one is already in progress, BGSAVE SCHEDULE starts another one after it.
fn bgsave(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let schedules = match call.args.len() {
        1 => false,
        2 if call.args[1].eq_ignore_ascii_case(b"schedule") => true,
        _ => return Err(CommandError::SYNTAX),
    };
    snapshots(call)?.want_rdb();
    match begin(call, IN_PROGRESS) {
        Ok(_) => call.reply.simple("Background saving started"),
        Err(error) if error == IN_PROGRESS && schedules => {
            snapshots(call)?.request_another();
            call.reply.simple("Background saving scheduled");
        }
        Err(error) => return Err(error),
    }
    Ok(())
}

/// Starts a snapshot, which is how this server compacts its log.
fn bgrewriteaof(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    begin(call, REWRITING)?;
    call.reply.simple("Background append only file rewriting started");
    Ok(())
}

/// Starts a snapshot, after the one that is in progress if there is one: that may be the server's
/// own, which compacts the log, and Redis saves during that too. Only the calling client waits,
/// while Redis blocks all clients.
fn save(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    snapshots(call)?.want_rdb();
    let number = snapshots(call)?.request_another();
    call.node.disk().into_iter().for_each(|disk| disk.request_write());
    let silent = call.session.is_silent();
    call.session.after = After::AwaitSnapshot { number, may_fail: false, silent };
    Ok(())
}

fn lastsave(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let saved_s = match call.node.disk() {
        Some(disk) => disk.snapshots.get().saved_s,
        None => call.node.started_ms.seconds(),
    };
    call.reply.integer(saved_s.cast_signed());
    Ok(())
}
