//! RENAME and RENAMENX.

use super::{FIRST, SECOND};
use crate::table::{Command, Flags, KeySpec, Route};
use crate::{Call, CommandError};
use headcount_store::{EventClasses, KeyRef};

pub(crate) const RENAME: Command = Command {
    name: "rename",
    arity: 3,
    flags: Flags::WRITE,
    keys: &[
        KeySpec { place: FIRST, access: &["RW", "access", "delete"] },
        KeySpec { place: SECOND, access: &["OW", "update"] },
    ],
    since: "1.0.0",
    summary: "Gives a key a new name, replacing any key of that name.",
    syntax: "key newkey",
    run: rename,
    ..Command::routed(Route::ByKey)
};

pub(crate) const RENAMENX: Command = Command {
    name: "renamenx",
    arity: 3,
    flags: Flags::WRITE.or(Flags::FAST),
    keys: &[
        KeySpec { place: FIRST, access: &["RW", "access", "delete"] },
        KeySpec { place: SECOND, access: &["OW", "insert"] },
    ],
    since: "1.0.0",
    summary: "Gives a key a new name unless that name is taken.",
    syntax: "key newkey",
    run: renamenx,
    ..Command::routed(Route::ByKey)
};

fn rename(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let (from, to) = (call.key(1), call.key(2));
    if !call.keys.exists(from)? {
        return Err(CommandError::NO_SUCH_KEY);
    }
    if from.name != to.name {
        rename_to(call, from, to);
    }
    call.reply.ok();
    Ok(())
}

fn rename_to(call: &mut Call<'_, '_>, from: KeyRef, to: KeyRef) {
    if call.keys.copies().rename(from, to) {
        call.keys.notify(EventClasses::GENERIC, "rename_from", from);
        call.keys.notify(EventClasses::GENERIC, "rename_to", to);
    }
}

/// Replies 1 if the key was renamed, or 0 if the new name is taken, even by the key itself.
fn renamenx(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let (from, to) = (call.key(1), call.key(2));
    if !call.keys.exists(from)? {
        return Err(CommandError::NO_SUCH_KEY);
    }
    let free = !call.keys.exists(to)?;
    if free {
        rename_to(call, from, to);
    }
    call.reply.integer(i64::from(free));
    Ok(())
}
