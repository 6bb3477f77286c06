//! ACL LOAD and ACL SAVE.

use super::edit::close_clients;
use super::{ADMINISTRATION, BASE};
use crate::request::permission::catalog;
use crate::request::shared_users;
use crate::request::users::{digests_of_file, read_file, saved_users};
use crate::server::replace_file::{failure, replace_file};
use crate::table::Command;
use crate::{Call, CommandError};
use headcount_acl::{DEFAULT_USER, write_file};
use headcount_node::Node;
use std::path::PathBuf;

pub(crate) const LOAD: Command = Command {
    name: "load",
    arity: 2,
    flags: ADMINISTRATION,
    since: "6.0.0",
    summary: "Replaces all users by those in `aclfile`.",
    complexity: "O(N) for N users",
    run: load,
    ..BASE
};

pub(crate) const SAVE: Command =
    Command { name: "save", summary: "Writes all users to `aclfile`.", run: save, ..LOAD };

const NO_FILE: CommandError = CommandError::fixed(
    "ERR This Redis instance is not configured to use an ACL file. You may want to specify users via \
     the ACL SETUSER command and then issue a CONFIG REWRITE (assuming you have a Redis configuration \
     file set) in order to store users in the Redis configuration.",
);
const NOT_SAVED: &str = "ERR There was an error trying to save the ACLs. Please check the server logs for more information";

fn acl_file(call: &Call<'_, '_>) -> Result<PathBuf, CommandError> {
    call.node.config().users.file.clone().ok_or(NO_FILE)
}

const OUTDATED_PASSWORD: CommandError = CommandError::fixed(
    "ERR this node's requirepass is not the password that the cluster has, and loading would \
     bring it back. Run CONFIG SET requirepass with the present password first",
);

/// Whether a change that holds on all nodes has outdated this node's `requirepass`, for example
/// while the node was away.
fn has_outdated_password(node: &Node, is_default_in_file: bool) -> bool {
    let default = node.access.default_account().user();
    node.access.followed.lock().applied.contains_key(DEFAULT_USER)
        && default.is_enabled()
        && match &node.config().requirepass {
            Some(password) => !default.admits(password),
            None => !default.needs_no_password() && !is_default_in_file,
        }
}

fn load(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let path = acl_file(call)?;
    shared_users::check(call)?;
    let (users, digests) = read_file(call.node, &path)
        .map_err(|error| CommandError::text(format!("ERR {}", error.replace(['\r', '\n'], " "))))?;
    if has_outdated_password(call.node, digests.contains_key(DEFAULT_USER)) {
        return Err(OUTDATED_PASSWORD);
    }
    let accounts = call.node.access.all();
    let differing = accounts.iter().filter(|it| users.get(&it.name) != Some(&it.user()));
    let new = users.keys().filter(|name| call.node.access.get(name).is_none());
    let changed = Vec::from_iter(differing.map(|it| &it.name).chain(new).cloned());
    shared_users::note(call, |edits| {
        edits.changed.extend(changed);
        edits.lines = Some(digests);
    });
    let gone = call.node.access.replace_all(users);
    close_clients(call, &gone);
    call.reply.ok();
    Ok(())
}

fn save(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let path = acl_file(call)?;
    let users = saved_users(call.node);
    let named = users.iter().map(|(name, user)| (&name[..], user));
    let text = write_file(named, catalog());
    if let Err(error) = replace_file(&path, &text) {
        let reason = failure(&path, &error);
        tracing::warn!("ACL SAVE to {} failed: {reason}", path.display());
        return Err(CommandError::text(format!("{NOT_SAVED}: {reason}")));
    }
    shared_users::note(call, |edits| edits.lines = Some(digests_of_file(&text)));
    call.reply.ok();
    Ok(())
}
