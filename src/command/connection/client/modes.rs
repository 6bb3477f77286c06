//! CLIENT REPLY, NO-EVICT and NO-TOUCH.

use super::{ADMIN_FLAGS, COMMON_FLAGS};
use crate::connection::BASE;
use crate::table::Command;
use crate::{Call, CommandError, ReplyMode};
use headcount_node::clients::flag;

pub(crate) const REPLY: Command = Command {
    name: "reply",
    arity: 3,
    flags: COMMON_FLAGS,
    since: "3.2.0",
    summary: "Turns the replies on this connection on or off, or suppresses the next one.",
    syntax: "<ON | OFF | SKIP>",
    run: reply,
    ..BASE
};

pub(crate) const NO_EVICT: Command = Command {
    name: "no-evict",
    arity: 3,
    flags: ADMIN_FLAGS,
    since: "7.0.0",
    summary: "Exempts this connection from client eviction, or ends the exemption.",
    syntax: "<ON | OFF>",
    run: no_evict,
    ..BASE
};

pub(crate) const NO_TOUCH: Command = Command {
    name: "no-touch",
    arity: 3,
    flags: COMMON_FLAGS,
    since: "7.2.0",
    summary: "Lets this connection use keys without changing their access time and frequency.",
    syntax: "<ON | OFF>",
    run: no_touch,
    ..BASE
};

/// Implements CLIENT REPLY. Only CLIENT REPLY ON is itself replied to.
fn reply(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    match call.args[2].to_ascii_lowercase().as_slice() {
        b"on" => {
            call.session.modes.reply = ReplyMode::On;
            call.reply.ok();
        }
        b"off" => call.session.modes.reply = ReplyMode::Off,
        b"skip" if call.session.modes.reply == ReplyMode::Off => {}
        b"skip" => call.session.modes.reply = ReplyMode::SkipNext,
        _ => return Err(CommandError::SYNTAX),
    }
    Ok(())
}

fn no_evict(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let on = on_or_off(&call.args[2])?;
    call.session.client.set_flag(flag::NO_EVICT, on);
    call.reply.ok();
    Ok(())
}

fn no_touch(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    call.session.modes.no_touch = on_or_off(&call.args[2])?;
    call.session.client.set_flag(flag::NO_TOUCH, call.session.modes.no_touch);
    call.reply.ok();
    Ok(())
}

fn on_or_off(word: &[u8]) -> Result<bool, CommandError> {
    match word.to_ascii_lowercase().as_slice() {
        b"on" => Ok(true),
        b"off" => Ok(false),
        _ => Err(CommandError::SYNTAX),
    }
}
