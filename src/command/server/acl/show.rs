//! ACL LIST, ACL USERS and ACL GETUSER.

use super::{ADMINISTRATION, BASE};
use crate::request::permission::catalog;
use crate::table::Command;
use crate::{Call, CommandError};
use headcount_acl::Selector;

pub(crate) const LIST: Command = Command {
    name: "list",
    arity: 2,
    flags: ADMINISTRATION,
    since: "6.0.0",
    summary: "Shows every user as a line of `aclfile`.",
    complexity: "O(N) for N users",
    run: list,
    ..BASE
};

pub(crate) const USERS: Command =
    Command { name: "users", summary: "Names every user.", run: users, ..LIST };

pub(crate) const GETUSER: Command = Command {
    name: "getuser",
    arity: 3,
    flags: ADMINISTRATION,
    since: "6.0.0",
    summary: "Shows one user's flags, password hashes and permissions.",
    complexity: "O(N) for a user with N passwords and rules",
    syntax: "username",
    run: getuser,
    ..BASE
};

fn list(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let accounts = call.node.access.all();
    call.reply.array(accounts.len());
    for account in accounts {
        let rules = account.user().describe(catalog());
        call.reply.bulk(&[b"user ", &account.name[..], b" ", &rules].concat());
    }
    Ok(())
}

fn users(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let accounts = call.node.access.all();
    call.reply.array(accounts.len());
    accounts.iter().for_each(|account| call.reply.bulk(&account.name));
    Ok(())
}

fn getuser(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let Some(account) = call.node.access.get(&call.args[2]) else {
        call.reply.null();
        return Ok(());
    };
    let user = account.user();
    call.reply.map(6);
    call.reply.bulk(b"flags");
    let flags = user.flags();
    call.reply.set(flags.len());
    flags.iter().for_each(|flag| call.reply.bulk(flag.as_bytes()));
    call.reply.bulk(b"passwords");
    let hashes = user.password_hashes();
    call.reply.array(hashes.len());
    hashes.for_each(|hash| call.reply.bulk(hash.as_bytes()));
    let (root, selectors) = user.selectors();
    describe(call, root);
    call.reply.bulk(b"selectors");
    call.reply.array(selectors.len());
    for selector in selectors {
        call.reply.map(3);
        describe(call, selector);
    }
    Ok(())
}

/// Writes the three fields that describe a selector.
fn describe(call: &mut Call<'_, '_>, selector: &Selector) {
    let fields = [
        ("commands", selector.describe_commands(catalog())),
        ("keys", selector.describe_keys()),
        ("channels", selector.describe_channels()),
    ];
    for (name, rules) in fields {
        call.reply.bulk(name.as_bytes());
        call.reply.bulk(&rules);
    }
}
