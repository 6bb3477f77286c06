//! READONLY, READWRITE and ASKING. Clients of Redis Cluster send them before they read from a
//! replica or follow a redirect. Every node accepts all commands, so they have no effect on
//! commands with keys.

use super::{BASE, cluster};
use crate::table::{Command, Flags, Reach};
use crate::{Call, CommandError};

pub(crate) const READONLY: Command = Command {
    name: "readonly",
    arity: 1,
    flags: Flags::LOADING.or(Flags::STALE).or(Flags::FAST),
    reach: Reach::Keys,
    summary: "Declares that this connection wants to read from replicas too.",
    categories: &["connection"],
    run: |call| set_read_only(call, true),
    ..BASE
};

pub(crate) const READWRITE: Command = Command {
    name: "readwrite",
    summary: "Undoes READONLY.",
    run: |call| set_read_only(call, false),
    ..READONLY
};

pub(crate) const ASKING: Command = Command {
    name: "asking",
    flags: Flags::FAST,
    summary: "Announces that the next command was redirected here by an ASK error.",
    run: reply_ok,
    ..READONLY
};

fn set_read_only(call: &mut Call<'_, '_>, read_only: bool) -> Result<(), CommandError> {
    reply_ok(call)?;
    call.session.modes.read_only = read_only;
    Ok(())
}

fn reply_ok(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    cluster(call)?;
    call.reply.ok();
    Ok(())
}
