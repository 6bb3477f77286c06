//! CLIENT PAUSE and CLIENT UNPAUSE.

use super::ADMIN_FLAGS;
use crate::connection::BASE;
use crate::table::Command;
use crate::{Call, CommandError, subcommand_refused};
use headcount_base::number::parse_i64;
use headcount_node::{PauseMode, clock};

pub(crate) const PAUSE: Command = Command {
    name: "pause",
    arity: -3,
    flags: ADMIN_FLAGS,
    since: "2.9.50",
    summary: "Holds back the commands of clients, or only their writes, for some milliseconds.",
    syntax: "timeout [WRITE | ALL]",
    run: pause,
    ..BASE
};

pub(crate) const UNPAUSE: Command = Command {
    name: "unpause",
    arity: 2,
    flags: ADMIN_FLAGS,
    since: "6.2.0",
    summary: "Ends a CLIENT PAUSE early.",
    complexity: "O(N) for N paused clients",
    run: unpause,
    ..BASE
};

fn pause(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    if call.args.len() > 4 {
        return Err(subcommand_refused("CLIENT", &call.args[1]));
    }
    let mode = mode(call.args.get(3))?;
    let timeout_ms = timeout_ms(&call.args[2])?;
    let now_ms = clock::unix_ms();
    call.node.pause_clients(mode, now_ms.saturating_add(timeout_ms), now_ms);
    call.reply.ok();
    Ok(())
}

fn mode(word: Option<&[u8]>) -> Result<PauseMode, CommandError> {
    match word.map(<[u8]>::to_ascii_lowercase).as_deref() {
        None | Some(b"all") => Ok(PauseMode::All),
        Some(b"write") => Ok(PauseMode::Write),
        Some(_) => Err(CommandError::fixed("ERR CLIENT PAUSE mode must be WRITE or ALL")),
    }
}

fn timeout_ms(text: &[u8]) -> Result<u64, CommandError> {
    let not_integer = CommandError::fixed("ERR timeout is not an integer or out of range");
    let timeout_ms = parse_i64(text).ok_or(not_integer)?;
    u64::try_from(timeout_ms).map_err(|_| CommandError::fixed("ERR timeout is negative"))
}

fn unpause(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    call.node.unpause_clients();
    call.reply.ok();
    Ok(())
}
