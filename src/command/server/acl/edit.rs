//! ACL SETUSER and ACL DELUSER.

use super::{ADMINISTRATION, BASE};
use crate::request::redaction::hide;
use crate::request::shared_users;
use crate::request::users::{check_peers, lost_subscribers, rules};
use crate::table::Command;
use crate::{After, Call, CommandError};
use headcount_acl::{DEFAULT_USER, User, is_valid_name};
use headcount_node::{Account, ClientHandle};
use std::sync::Arc;

pub(crate) const SETUSER: Command = Command {
    name: "setuser",
    arity: -3,
    flags: ADMINISTRATION,
    since: "6.0.0",
    summary: "Applies rules to a user, who is added if unknown.",
    complexity: "O(N) for N given rules",
    syntax: "username [rule [rule ...]]",
    redact: Some(|words| hide(words, 2, usize::MAX)),
    run: setuser,
    ..BASE
};

pub(crate) const DELUSER: Command = Command {
    name: "deluser",
    arity: -3,
    flags: ADMINISTRATION,
    since: "6.0.0",
    summary: "Removes users and disconnects their clients.",
    complexity: "O(1) for a typical user",
    syntax: "username [username ...]",
    run: deluser,
    ..BASE
};

fn setuser(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    if !is_valid_name(&call.args[2]) {
        let text = "ERR Usernames can't contain spaces or null characters";
        return Err(CommandError::fixed(text));
    }
    shared_users::check(call)?;
    let name = &call.args[2];
    let words: Vec<&[u8]> = call.args.from(3).iter().collect();
    let (rules, config) = (rules(call.node), call.node.config());
    let change = |old: Option<&User>| -> Result<User, String> {
        let user = old.cloned().unwrap_or_else(|| User::new(rules.all_channels));
        let user = user.with_rules(&words, rules)?;
        if name == DEFAULT_USER {
            check_peers(&config, &user)?;
        }
        Ok(user)
    };
    let changed = call.node.access.change(name, change);
    let (account, old) =
        changed.map_err(|error| CommandError::text(format!("ERR {}", one_line(&error))))?;
    for client in
        old.iter().flat_map(|old| lost_subscribers(call.node, &account, old)).collect::<Vec<_>>()
    {
        close(call, &client);
    }
    shared_users::note(call, |edits| _ = edits.changed.insert(account.name.clone()));
    call.reply.ok();
    Ok(())
}

/// Replaces line breaks, which a quoted rule may contain but an error reply must not.
fn one_line(text: &str) -> String {
    text.replace(['\r', '\n'], " ")
}

fn deluser(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    if call.args.from(2).iter().any(|name| name == DEFAULT_USER) {
        return Err(CommandError::fixed("ERR The 'default' user cannot be removed"));
    }
    shared_users::check(call)?;
    let names = call.args.from(2);
    let deleted: Vec<_> = names.iter().filter_map(|name| call.node.access.remove(name)).collect();
    close_clients(call, &deleted);
    shared_users::note(call, |edits| {
        edits.changed.extend(deleted.iter().map(|it| it.name.clone()))
    });
    call.reply.integer(i64::try_from(deleted.len()).unwrap_or(i64::MAX));
    Ok(())
}

/// Closes the connections of deleted users. The caller's own connection is closed after its reply.
pub(crate) fn close_clients(call: &mut Call<'_, '_>, deleted: &[Arc<Account>]) {
    if deleted.is_empty() {
        return;
    }
    for client in call.node.clients.all() {
        if !deleted.iter().any(|account| client.is_of(account)) {
            continue;
        }
        close(call, &client);
    }
}

fn close(call: &mut Call<'_, '_>, client: &ClientHandle) {
    if client.id == call.session.client.id {
        call.session.after = After::Close;
    } else {
        client.kill();
    }
}
