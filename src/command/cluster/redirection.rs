//! READONLY, READWRITE and ASKING. Clients of Redis Cluster send them before they read from a
//! replica or follow a redirect. Every node accepts all commands, so they have no effect.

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
    run: reply_ok,
    ..BASE
};

pub(crate) const READWRITE: Command =
    Command { name: "readwrite", summary: "Undoes READONLY.", ..READONLY };

pub(crate) const ASKING: Command = Command {
    name: "asking",
    flags: Flags::FAST,
    summary: "Announces that the next command was redirected here by an ASK error.",
    ..READONLY
};

fn reply_ok(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    cluster(call)?;
    call.reply.ok();
    Ok(())
}
