//! CLUSTER EACH: changes the configuration or the users of all nodes.
//!
//! Every node, the client's own included, gets a CONFIG command over a forwarding link. So no node
//! counts the client as local for `enable-protected-configs`.

use super::{ADMINISTRATION, BASE, cluster};
use crate::request::refusal::{Refusal, resolve};
use crate::request::{permission, redaction};
use crate::table::{Command, Flags};
use crate::{After, Call, CommandError, ResolvedRequest};

/// The commands that do no harm if they are repeated.
const ALLOWED: [&str; 7] = [
    "acl|deluser",
    "acl|load",
    "acl|save",
    "acl|setuser",
    "config|resetstat",
    "config|rewrite",
    "config|set",
];

const NOT_ALLOWED: CommandError = CommandError::fixed(
    "ERR CLUSTER EACH runs only CONFIG SET, REWRITE and RESETSTAT, and ACL SETUSER, DELUSER, LOAD \
     and SAVE",
);

pub(crate) const EACH: Command = Command {
    name: "each",
    arity: -4,
    flags: ADMINISTRATION.or(Flags::NOSCRIPT).or(Flags::NO_MULTI),
    since: "headcount 0.1",
    summary: "Runs a command that changes the configuration or the users on every node.",
    complexity: "O(N) for N nodes",
    syntax: "command subcommand [arg [arg ...]]",
    redact: Some(|shown| redaction::hide(shown, 4, usize::MAX)),
    run: each,
    ..BASE
};

fn each(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let (cluster, args) = (cluster(call)?, call.args.from(2));
    let entry = resolve(args, None).map_err(|(_, refusal)| match refusal {
        Refusal::Error(text) => CommandError::text(String::from_utf8_lossy(&text).into_owned()),
        Refusal::Attack => NOT_ALLOWED,
    })?;
    if !ALLOWED.contains(&entry.full_name.as_str()) {
        return Err(NOT_ALLOWED);
    }
    let (caller, context) = (call.session.caller(), permission::context(call.session));
    permission::permit(
        call.node,
        caller,
        &ResolvedRequest::new(entry, args),
        context,
        call.now_ms(),
    )
    .map_err(CommandError::text)?;
    // These commands change all nodes by themselves, except those of release 0.5.0.
    if ["acl|deluser", "acl|setuser"].contains(&&*entry.full_name)
        && !cluster.primary.has_old_member()
    {
        call.args = args;
        return (entry.command.run)(call);
    }
    cluster.list_all_members();
    let (request, silent) = (Box::new(args.to_words()), call.session.is_silent());
    call.session.after = After::AwaitEach { request, silent };
    Ok(())
}
